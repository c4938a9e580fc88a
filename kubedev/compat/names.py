"""Functions, classes and constants that have been renamed or moved since a release."""

__all__ = ["PATCHED", "RENAMED"]

RENAMED: dict[str, dict[str, str]] = {
    "kubedev.lab.run.dra": {"Claims": "DRAActions"},
    "kubedev.lab.run.idle": {"Resting": "Suspendable"},
    "kubedev.lab.run.nodes": {"Nodes": "NodeActions"},
    "kubedev.lab.run.queries": {"Watched": "kubedev.compat.lab_members:OldLabMembers"},
    "kubedev.lab.run.resource_usage": {"Usages": "ResourceUsageActions"},
    "kubedev.core.capacity": {
        "list_and_watch": "kubedev.core.list_and_watch:list_and_watch",
        "pods_to_update": "kubedev.core.list_and_watch:pods_to_update",
        "with_plugin": "kubedev.core.list_and_watch:with_plugin",
    },
    "kubedev.deviceplugin.checks": {"Seen": "Observations"},
    "kubedev": {"converse": "run_to_completion"},
    "kubedev.api.field_errors": {"invalids": "invalid_each"},
    "kubedev.api.immutable": {"Same": "IdentityKey"},
    "kubedev.api.messages": {"converse": "run_to_completion"},
    "kubedev.cluster.simulation": {"Cluster": "Simulation"},
    "kubedev.cluster.state": {"then": "enqueue"},
    "kubedev.console": {
        "Ending": "ShutdownHandler",
        "flushed": "flush_stdout",
        "prepared": "setup_streams",
        "reason": "describe_error",
        "told": "report_error",
        "visible": "escape_control_chars",
    },
    "kubedev.core.endpoint": {"moved": "transition"},
    "kubedev.core.plugin": {"obey": "apply_command", "unlisted": "list_error"},
    "kubedev.deviceplugin.checks.observations": {"Seen": "Observations"},
    "kubedev.kubelet.events": {"FiguresTaken": "StatsCollected"},
    "kubedev.kubelet.kubelet_state": {"Talk": "PendingConversation"},
    "kubedev.kubelet.pods": {"moved": "transition"},
    "kubedev.kubelet.topology.providers": {"within": "lift_to_kubelet_state"},
    "kubedev.lab.run.actions": {"Done": "RecordedAction", "carry_out": "perform_action"},
    "kubedev.scheduler.dra.steps": {
        "ConstraintSaysNo": "ConstraintMismatch",
        "SelectorSaysNo": "SelectorMismatch",
    },
    "kubedev.scheduler.filtering": {
        "Found": "FilterResult",
        "OneByOne": "SequentialEvaluator",
        "Way": "Evaluator",
    },
    "kubedev.scheduler.lazy": {"Later": "Lazy", "MadeLater": "LazyValue"},
    "kubedev.scheduler.queue.queueing_hints": {"Asked": "HintResult"},
    "kubedev.scheduler.vectorized.evaluator": {"OverColumns": "VectorizedEvaluator"},
    "kubedev.tools.check_plugin.fake_kubelet": {"LetIn": "RegisterReceived", "ListCame": "ListReceived"},
    "kubedev.tools.dump.scheduler_view": {"World": "SchedulerView"},
    "kubedev.tools.notebooks": {"shipped": "packaged_labs_dir"},
    "kubedev.tools.site.lazy_imports": {"Later": "LazyPackageFinder"},
    "kubedev.tools.why.wording": {"some": "abbreviate"},
    "kubedev.views.controls": {"act": "make_action"},
    "kubedev.views.formatting": {"natural": "natural_sort_key"},
    "kubedev.views.parts.arrows": {"Way": "Arrow"},
    "kubedev.views.texts": {"say": "ui_text"},
    "kubedev.wire.timeout": {"within": "with_timeout"},
    # Names that only commit 9a68219 had
    "kubedev.compat.first_release.allocation": {
        "decide": "kubedev.lab.devices.allocation_scene:decide",
        "edge_of_alignment": "kubedev.lab.devices.allocation_scene:edge_of_alignment",
        "first_question": "kubedev.lab.devices.allocation_scene:first_question",
        "plugins_side_by_side": "kubedev.lab.devices.allocation_scene:plugins_side_by_side",
        "steps": "kubedev.lab.devices.allocation_scene:steps",
    },
    "kubedev.compat.first_release.merge": {
        "admitted": "kubedev.lab.node.hint_merge:admitted",
        "draw_affinity": "kubedev.lab.node.hint_merge:draw_lists",
        "draw_merge": "kubedev.lab.node.hint_merge:draw_merge",
        "draw_policies": "kubedev.lab.node.hint_merge:draw_policies",
        "draw_scopes": "kubedev.lab.node.hint_merge:draw_scopes",
        "explosion_figure": "kubedev.views.charts:explosion_figure",
    },
    "kubedev.compat.first_release.numa": {
        "POLICIES": "kubedev.lab.node.machine:POLICIES",
        "on": "kubedev.lab.node.machine:on",
        "pod_asking": "kubedev.lab.node.machine:pod_asking",
        "admits": "kubedev.lab.node.machine_checks:admits",
        "one_change": "kubedev.lab.node.machine_checks:one_change",
        "only_preferred": "kubedev.lab.node.machine_checks:only_preferred",
        "two_holders": "kubedev.lab.node.machine_checks:two_holders",
        "ANSWERS": "kubedev.lab.node.numa:ANSWERS",
        "PLACES": "kubedev.lab.node.numa:PLACES",
        "VERDICTS": "kubedev.lab.node.numa:VERDICTS",
        "answer": "kubedev.lab.node.numa:answer",
        "draw_count": "kubedev.lab.node.numa:draw_count",
        "draw_hints": "kubedev.lab.node.numa:draw_hints",
        "hints_map": "kubedev.lab.node.numa:hints_map",
        "verdicts": "kubedev.lab.node.numa:verdicts",
    },
    "kubedev.compat.first_release.requests": {
        "Hunger": "kubedev.kubelet.cgroups.limit_enforcement:Wants",
        "as_in_2021": "kubedev.lab.pods:as_in_2021",
        "draw_against_limits": "kubedev.lab.pods:draw_limits",
        "draw_life": "kubedev.lab.pods:draw_life",
        "life": "kubedev.lab.pods:life",
        "pod_text": "kubedev.lab.pods:manifest",
        "quantities": "kubedev.lab.pods:quantities",
        "try_apply": "kubedev.lab.pods:apply",
    },
    "kubedev.compat.first_release.timeline": {
        "chart": "kubedev.lab.devices.streams:chart",
        "lists": "kubedev.lab.devices.streams:lists",
        "numbers": "kubedev.lab.devices.streams:numbers",
        "timeline": "kubedev.lab.devices.streams:timeline",
    },
    "kubedev.lab.devices.device_checks": {
        "capacity_kept": "kubedev.lab.devices.streams:capacity_kept",
        "check_list": "kubedev.lab.devices.stream_ends:check_list",
        "holds": "kubedev.lab.check:holds",
    },
}
"""Current module -> old name -> replacement.

The replacement is a name in the same module, `other.module:name`, or `other.module:` for a whole module.
"""

PATCHED: dict[str, str] = {
    "kubedev.kubelet.config": "add_reserved_cpu",
    "kubedev.tools.plugin": "add_child_flag",
}
"""Current module -> the function in `kubedev.compat.arguments` that restores its released arguments."""
