"""Functions, classes and constants that have been renamed or moved since a release."""

__all__ = ["RENAMED"]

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
    "kubedev.views.images.intros": {"First": "IntroAnimation"},
    "kubedev.views.parts.arrows": {"Way": "Arrow"},
    "kubedev.views.texts": {"say": "ui_text"},
    "kubedev.wire.timeout": {"within": "with_timeout"},
}
"""Current module -> old name -> replacement.

The replacement is a name in the same module, `other.module:name`, or `other.module:` for a whole module.
"""
