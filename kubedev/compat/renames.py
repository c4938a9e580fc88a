"""Members and parameters that have been renamed since a release. `kubedev.compat.members` applies these tables."""

MEMBERS: dict[str, dict[str, str]] = {
    "kubedev.api.cel.semver": {"Semver": "order=sort_key"},
    "kubedev.api.field_reader": {"Fields": "at=path_of"},
    "kubedev.api.parsing.decode_object": {"InvalidObjectError": "label=heading"},
    "kubedev.api.parsing.yaml_reader": {"YAMLError": "syntax=is_syntax_error"},
    "kubedev.cluster.event_loop": {"Loop": "turn=run_queued"},
    "kubedev.cluster.simulation": {"World": "go_on=resume_operations"},
    "kubedev.compat.old_views.parts.arrows": {
        "InlineMessage": "short=short_text",
        "Arrow": "round=detour pill=message short=short_message number=message_number",
        "WithArrows": "ways=arrows",
    },
    "kubedev.compat.old_views.path.state": {
        "DeviceView": "gone=owner_deleted",
        "PathControls": "changing=can_change",
        "PathState": "cached=bound status=show_status",
    },
    "kubedev.console": {"ShutdownHandler": "of=set_callbacks asked=stop_requested"},
    "kubedev.core.custom_plugin": {"CustomPlugin": "unlisted=list_error"},
    "kubedev.core.plugin": {"Plugin": "own=custom"},
    "kubedev.deviceplugin.checks.observations": {
        "PluginExit": "words=last_output",
        "WaitResult": "what=name came=reacted cut=@never_cut_short",
    },
    "kubedev.kubelet.kubelet_state": {"KubeletState": "providers=@providers"},
    "kubedev.kubelet.topology.mask_constraints": {
        "Conditions": "without=drop_node",
        "SatisfiesCovers": "without=drop_node",
        "IsIntersection": "without=drop_node",
    },
    "kubedev.kubelet.topology.merge_by_search": {
        "SplitHints": "goes_anywhere=accepts_any_node",
        "WideMerge": "everywhere=all_nodes aim=target_size",
    },
    "kubedev.lab.controls.links": {"Links": "follow=sync_widgets"},
    "kubedev.lab.run.actions": {"Actor": "began=_begin_action done=_record_action"},
    "kubedev.lab.run.idle": {
        "ActivityTracker": "ask=suspend_if_idle begins=on_cell_start ends=on_cell_end seen=record_activity",
        "Suspendable": "rest=suspend",
    },
    "kubedev.lab.run.player": {"Player": "lab=cluster"},
    "kubedev.lab.run.scheduler_config": {"SchedulerConfigLoader": "beginning=initial_events"},
    "kubedev.scheduler.cache.node_list": {"NodesInOrder": "now=resolve"},
    "kubedev.scheduler.configuration.schema": {"Field": "always=always_written pointer=is_pointer"},
    "kubedev.scheduler.dra.constraints": {"MatchAttribute": "concerns=applies_to devices=num_devices"},
    "kubedev.scheduler.dra.selection": {"RequestData": "where=error_prefix all=all_matches"},
    "kubedev.scheduler.lazy": {
        "Lazy": "now=resolve",
        "LazyMapping": "now=resolve",
        "LazySequence": "now=resolve",
        "LazyValue": "now=resolve",
    },
    "kubedev.scheduler.queue.queue_operation": {
        "QueueOperation": (
            "enter=move_to_active replay=replay_events retry=requeue_for_event "
            "see_in_flight=record_if_in_flight line=in_flight"
        )
    },
    "kubedev.scheduler.vectorized.affinity": {"FilterState": "now=resolve"},
    "kubedev.scheduler.vectorized.evaluator": {"VectorizedEvaluator": "looked=filtered"},
    "kubedev.scheduler.vectorized.lazy_results": {
        "LazyScores": "now=resolve",
        "FilteredRows": "refused=rejected kinds=statuses",
        "LazyNodeToStatus": "now=resolve kinds=statuses",
    },
    "kubedev.scheduler.vectorized.spread": {"HardState": "now=resolve"},
    "kubedev.scheduler.vectorized.table": {
        "Table": (
            "reckoned=computed_column remembered=cached show=sync summed=domain_sums of=source "
            "by_name=name_rank with_images=rows_with_images with_affinity=rows_with_affinity "
            "with_required_anti_affinity=rows_with_required_anti_affinity"
        )
    },
    "kubedev.scheduler.vectorized.verdict": {"Verdict": "kinds=statuses"},
    "kubedev.tools.anonymize.anonymizer": {
        "Anonymizer": (
            "is_public=@is_public_key key=@anonymized_key label=@anonymized_label "
            "text=@anonymized_text written=@anonymized"
        ),
    },
    "kubedev.tools.check_plugin.fake_kubelet": {
        "FakeKubelet": "appear=start die=crash follow=watch_devices answering=pending_registrations"
    },
    "kubedev.tools.check_plugin.observer": {"PluginObserver": "words=output seen=observed"},
    "kubedev.tools.check_plugin.report": {"ResultTable": "end=@end_table says=show_progress"},
    "kubedev.tools.check_plugin.supervisor": {"Supervisor": "words=output"},
    "kubedev.tools.course_outline": {"Outline": "alone=minutes needs=summary"},
    "kubedev.tools.dump.documents": {"Entry": "version=api_version item=decoded"},
    "kubedev.tools.dump.dump": {
        "Dump": "whole=pod_documents versions=kubelet_versions maker=object_builder newer=@newer"
    },
    "kubedev.tools.dump.fast_json": {
        "ObjectBuilder": "labels=_parse_labels time=_parse_time node=build_node pod=build_pod"
    },
    "kubedev.tools.dump.node_files": {"NodeFile": "holdings=assignments"},
    "kubedev.tools.dump.select_pods": {"SelectedPod": "more=identical_names"},
    "kubedev.tools.dump.sources": {"Progress": "says=show"},
    "kubedev.tools.why.kubelet_rejections": {
        "ResourceUsage": "asked=pod_request requested=total_requested",
        "Reason": "means=meaning next=next_step",
        "Rejection": "means=meaning next=next_step figures=usages now=current_rejection replacement=replacement_node",
    },
    "kubedev.tools.why.rejection_groups": {"Group": "sums=shortages"},
    "kubedev.tools.why.remedies.change": {
        "ProposedChange": "what=description how=instructions change=apply anew=recreates_pod"
    },
    "kubedev.tools.why.remedies.search": {
        "Remedy": "moves=changes wakes=requeues_pod woken_by=requeue_reason"
    },
    "kubedev.compat.old_views.layout": {
        "Card": "head=header holding=with_parts pads=padding high=min_height",
        "Row": "middle=center_vertically",
        "Grid": "across=max_columns",
        "MinHeight": "high=min_height",
        "Field": "head=heading shown=show_heading",
    },
    "kubedev.compat.old_views.part": {
        "ControlPart": "what=control",
        "Part": "lay=layout least=min_width wish=preferred_width says=cell_text about=alt_text",
        "Space": "high=height wide=width",
    },
    "kubedev.compat.old_views.parts.cells": {
        "Device": "lit=highlighted",
        "Legend": "upright=vertical",
        "DeviceCells": "high=area_height",
    },
    "kubedev.compat.old_views.parts.grid": {
        "CellLayout": "named=has_room_for_names",
        "CellGroup": "places=positions",
    },
    "kubedev.compat.old_views.parts.listing": {
        "ListingRow": "lit=highlighted quiet=dimmed",
        "Listing": "entries=rows mono=mono_columns heads=headings",
    },
    "kubedev.compat.old_views.parts.usage_bars": {
        "UsageBar": "taken=used room=capacity asked=requested short=overflows",
        "UsageBars": "fills=bars high=bar_height",
    },
    "kubedev.views.widgets.throttle": {"Throttle": "now=send_now soon=send_soon"},
    "kubedev.wire.backends": {
        "MemoryBackend": (
            "adopts=can_adopt plugin=create_plugin reply=reply_callback "
            "runtime=create_runtime server=create_server transport=create_transport"
        ),
        "RealBackend": (
            "adopts=can_adopt plugin=create_plugin reply=reply_callback "
            "runtime=create_runtime server=create_server transport=create_transport"
        ),
    },
    "kubedev.wire.backpressure": {"DeviceListQueue": "handled=mark_handled"},
    "kubedev.wire.kubelet_io": {
        "KubeletIO": "follow=@follow handled=mark_handled release=post_deferred_events",
        "Stream": "known=last_devices over=superseded",
    },
    "kubedev.wire.memory": {
        "MemoryTransport": "left=stale_sockets serving=servers",
        "MemoryServer": "followers=streaming_clients up=running waiting=deferred_calls",
    },
    "kubedev.wire.memory_plugin": {
        "MemoryPlugin": "registered=handle_register_reply followers=_server.streaming_clients up=_server.running"
    },
    "kubedev.wire.node": {
        "Backend": (
            "adopts=can_adopt plugin=create_plugin reply=reply_callback runtime=create_runtime "
            "server=create_server transport=create_transport"
        ),
        "Node": "own=custom_plugins wire=kubelet_io",
    },
    "kubedev.wire.processes.container_runtime": {
        "ContainerCallbacks": "started=on_start printed=on_output ended=on_exit"
    },
    "kubedev.wire.resume": {"PluginProgress": "ending=rejected"},
}
"""Current module -> class -> `old=current` pairs. `old=@name` is a member that `kubedev.compat.adapters` provides."""

PARAMETERS: dict[str, dict[str, str]] = {
    "kubedev.api.cel.checker": {"type_of_expression": "found=node"},
    "kubedev.api.cel.evaluation": {"evaluate_expression": "found=node"},
    "kubedev.api.cel.functions": {"are_equal": "one=left other=right"},
    "kubedev.api.cel.types": {
        "is_assignable": "known=bindings",
        "join_types": "one=first other=second",
        "substitute": "found=generic known=bindings",
    },
    "kubedev.api.field_errors": {"too_long": "most=limit", "too_many": "most=limit"},
    "kubedev.api.gocompat.json": {
        "int64": "over=existing where=path",
        "byte_slice": "over=existing where=path",
        "text": "over=existing where=path",
        "uint64": "over=existing where=path",
        "unmarshal": "over=existing",
    },
    "kubedev.api.gocompat.numbers": {"divide_float32": "by=divisor"},
    "kubedev.api.parsing.decode_object": {
        "InvalidObjectError": "label=heading",
        "object_notes": "claims=dra_enabled",
    },
    "kubedev.api.parsing.kinds": {"known_type": "claims=dra_enabled"},
    "kubedev.api.parsing.yaml_reader": {
        "YAMLError": "syntax=is_syntax_error",
        "parse_document": "twice=duplicate_keys",
    },
    "kubedev.api.types.workloads": {"validate_workload": "claims=dra_enabled"},
    "kubedev.api.validators.device_names": {
        "list_problems": "most=max_items problems=check_item",
        "too_many_problems": "most=max_items",
        "duplicate_problems": "below=suffix",
    },
    "kubedev.api.validators.resource_claims": {
        "default_device_object": "found=obj",
        "validate_device_object": "found=obj",
    },
    "kubedev.api.validators.resource_slices": {"slice_problems": "found=resource_slice"},
    "kubedev.api.validators.storage": {"default_storage": "found=obj", "validate_storage": "found=obj"},
    "kubedev.cluster.controllers.daemon": {"manage": "classes=policies"},
    "kubedev.compat.old_views.parts.arrows": {
        "InlineMessage": "short=short_text",
        "Arrow": "round=detour pill=message short=short_message number=message_number",
    },
    "kubedev.compat.old_views.path.node": {"with_message": "way=arrow pair=parties"},
    "kubedev.compat.old_views.path.scene": {"path_state": "status=show_status"},
    "kubedev.compat.old_views.path.state": {
        "DeviceView": "gone=owner_deleted",
        "PathControls": "changing=can_change",
        "PathState": "cached=bound status=show_status",
    },
    "kubedev.console": {
        "ShutdownHandler.of": "ask=request_stop at_last=final_cleanup",
        "read_bytes": "@read_bytes",
        "write": "stopping=should_stop",
    },
    "kubedev.core.endpoint": {"call_plugin": "answer=response_type", "transition": "what=event"},
    "kubedev.core.plugin": {"Plugin": "own=custom", "from_custom_plugin": "own=custom"},
    "kubedev.course.gpu_jobs": {"format_count": "number=count"},
    "kubedev.deviceplugin.checks.allocation": {"check_calls_succeeded": "asked=results seen=observed"},
    "kubedev.deviceplugin.checks.calls": {
        "make_calls": "conversation=calls",
        "any_timed_out": "answers=results",
    },
    "kubedev.deviceplugin.checks.check": {
        "failed": "seen=description",
        "passed": "seen=description",
        "not_tested": "why=reason",
        "warning": "seen=description",
    },
    "kubedev.deviceplugin.checks.observations": {
        "PluginExit": "words=last_output",
        "WaitResult": "@wait_result",
        "call_error": "asked=result",
    },
    "kubedev.kubelet.cgroups.oom": {"divide_truncating": "by=divisor"},
    "kubedev.kubelet.memory.memory_machine": {"check_block_is_valid": "who=container_label"},
    "kubedev.kubelet.pods": {"transition": "what=trigger"},
    "kubedev.kubelet.topology.hints": {
        "count_at_once": "places=nodes_by_id",
        "count_mask_by_mask": "places=nodes_by_id",
        "generate_topology_hints": "places=nodes_by_id",
        "wide_topology_hints": "places=nodes_by_id",
    },
    "kubedev.kubelet.topology.mask_constraints": {
        "Conditions.can_drop": "rest=undecided",
        "SatisfiesCovers.can_drop": "rest=undecided",
        "IsIntersection.can_drop": "rest=undecided",
    },
    "kubedev.kubelet.topology.merge_by_search": {"WideMerge": "everywhere=all_nodes aim=target_size"},
    "kubedev.lab.controls.links": {"Links.follow": "done=performed"},
    "kubedev.lab.panel": {"Panel": "@panel"},
    "kubedev.lab.progress_file": {"save_check": "cell=key good=passed", "save_prediction": "right=correct"},
    "kubedev.lab.run.actions": {"format_as_code": "of=variable"},
    "kubedev.lab.run.branches": {"Branches": "@branches"},
    "kubedev.lab.run.idle": {
        "ActivityTracker": "labs=running_clusters",
        "start_tracking": "labs=running_clusters",
    },
    "kubedev.lab.run.player": {"Player": "lab=cluster show=redraw"},
    "kubedev.scheduler.configuration.schema": {"Field": "always=always_written pointer=is_pointer"},
    "kubedev.scheduler.dra.selection": {
        "RequestData": "where=error_prefix all=all_matches",
        "find_selector_mismatch": "wanted=request_data found=candidate",
    },
    "kubedev.scheduler.plugins.topology.pod_affinity_counts": {
        "matching_anti_affinity_terms": "theirs=existing_terms",
        "weighted_terms": "theirs=existing_terms",
    },
    "kubedev.scheduler.plugins.volumes.disks": {"disks_conflict": "mine=volume theirs=other"},
    "kubedev.scheduler.queue.queue_operation": {"QueueOperation.requeue": "worth=decision"},
    "kubedev.scheduler.queue.queued_pod": {"remove_in_flight": "line=entries"},
    "kubedev.scheduler.queue.queueing_hints": {"HintResult.of": "worth=decision"},
    "kubedev.scheduler.vectorized.lazy_results": {
        "FilteredRows": "refused=rejected kinds=statuses",
        "LazyNodeToStatus": "kinds=statuses",
        "lazy_scores": "plain=reference nodes=num_nodes plugins=num_plugins",
        "lazy_statuses": "plain=reference looked=filtered",
    },
    "kubedev.scheduler.vectorized.table": {
        "Table.column": "of_row=compute_row of_node=node_only",
        "Table.reckoned": "of_row=compute_row of_node=node_only",
        "Table.remembered": "mend=update of_node=node_only",
        "Table.summed": "of_row=compute_row",
    },
    "kubedev.scheduler.vectorized.verdict": {
        "Verdict": "kinds=statuses",
        "Verdict.of": "refusals=rejections",
    },
    "kubedev.tools.check_plugin.fake_kubelet": {"FakeKubelet": "@fake_kubelet"},
    "kubedev.tools.check_plugin.observer": {"PluginObserver": "@plugin_observer"},
    "kubedev.tools.check_plugin.report": {"ResultTable.says": "what=step", "as_json": "words=output"},
    "kubedev.tools.check_plugin.stages": {"PluginCheck": "@plugin_observer"},
    "kubedev.tools.course_outline": {"Outline": "@outline"},
    "kubedev.tools.devices": {"by_numa_node": "there_is=allocatable", "format_table": "found=report"},
    "kubedev.tools.dump.documents": {"Entry": "version=api_version item=decoded"},
    "kubedev.tools.dump.dump": {"Dump": "@dump"},
    "kubedev.tools.dump.fast_json": {
        "ObjectBuilder.node": "found=decoded",
        "ObjectBuilder.pod": "found=decoded",
        "decode_values": "named=default_type",
    },
    "kubedev.tools.dump.node_files": {"NodeFile": "holdings=assignments"},
    "kubedev.tools.dump.scheduler_view": {"build_view": "asked=pods"},
    "kubedev.tools.dump.select_pods": {"SelectedPod": "more=identical_names"},
    "kubedev.tools.dump.sources": {"Progress": "shown=enabled", "Progress.says": "what=step"},
    "kubedev.tools.jupyter.kernels": {
        "exit_on_signals": "said=message",
        "private_folder": "here=set_environment",
    },
    "kubedev.tools.kubelet.runner": {"KubeletTool": "say=print_line"},
    "kubedev.tools.kubelet.terminal_view": {
        "run_on_terminal": "@run_on_terminal",
        "edit_line": "parts=chunks",
    },
    "kubedev.tools.place": {"as_json": "found=placement", "format_placement": "found=placement"},
    "kubedev.tools.why.amounts": {"describe_insufficient_resource": "lack=shortage"},
    "kubedev.tools.why.kubelet_rejections": {
        "ResourceUsage": "asked=pod_request requested=total_requested",
        "Reason": "means=meaning next=next_step",
        "Rejection": "means=meaning next=next_step figures=usages now=current_rejection replacement=replacement_node",
        "explain_rejection": "world=view",
    },
    "kubedev.tools.why.placement": {"place": "world=view"},
    "kubedev.tools.why.rejection_details": {
        "describe_volume_claims": "world=view",
        "volume_claim_names": "world=view",
        "describe_rejection": "world=view",
    },
    "kubedev.tools.why.rejection_groups": {
        "Group": "sums=shortages",
        "cause_of": "lack=shortage",
        "group_rejected_nodes": "world=view",
        "filter_statuses": "world=view",
    },
    "kubedev.tools.why.remedies.add_labels": {"propose_label_changes": "world=view"},
    "kubedev.tools.why.remedies.candidates": {"propose_changes": "world=view"},
    "kubedev.tools.why.remedies.change": {
        "ProposedChange": "what=description how=instructions change=apply anew=recreates_pod"
    },
    "kubedev.tools.why.remedies.evict_or_add_node": {
        "propose_adding_node": "world=view",
        "propose_removing_pods": "world=view",
    },
    "kubedev.tools.why.remedies.reduce_requests": {
        "rename_resource": "other=new_name",
        "cap_requests": "most=max_amounts",
    },
    "kubedev.tools.why.remedies.search": {
        "Remedy": "moves=changes wakes=requeues_pod woken_by=requeue_reason",
        "find_remedies": "world=view",
    },
    "kubedev.tools.why.report": {
        "build_report": "world=view asked=selected every_node=include_node_results says=show_progress",
        "explain_pod": "world=view asked=selected every_node=include_node_results",
    },
    "kubedev.tools.why.requeue_events": {"would_requeue": "happenings=events"},
    "kubedev.tools.why.text_report": {"format_report": "found=report coloured=colored listed=brief"},
    "kubedev.tools.why.wording": {"abbreviate": "most=limit"},
    "kubedev.views.controls": {"control_size": "what=control"},
    "kubedev.compat.old_views.layout": {
        "MinHeight": "high=min_height",
        "Card": "high=min_height",
        "Space": "high=height wide=width",
        "Card.holding": "top=header_height",
        "Field": "head=heading shown=show_heading",
        "Grid": "across=max_columns",
        "Row": "shares=weights middle=center_vertically",
        "build_picture": "sentence=caption",
    },
    "kubedev.compat.old_views.part": {"ControlPart": "what=control", "Space": "high=height wide=width"},
    "kubedev.compat.old_views.parts.cells": {
        "DeviceCells": "high=area_height",
        "Device": "lit=highlighted",
        "Device.cell": "labelled=labeled",
        "Legend": "wash=highlight_label tones=extra_entries upright=vertical",
    },
    "kubedev.compat.old_views.parts.grid": {
        "CellLayout": "@cell_layout",
        "CellGroup": "places=positions",
        "lay_out_cells": "first=preferred_sizes",
    },
    "kubedev.compat.old_views.parts.listing": {
        "ListingRow": "lit=highlighted quiet=dimmed",
        "Listing": "entries=rows mono=mono_columns heads=headings",
    },
    "kubedev.compat.old_views.parts.usage_bars": {
        "UsageBar": "taken=used room=capacity asked=requested short=overflows",
        "UsageBars": "fills=bars high=bar_height",
    },
    "kubedev.views.scheduling.bulk_placement": {"placing_picture": "placed=placed_count left=unplaced"},
    "kubedev.views.style": {"wrap_and_truncate": "lines=max_lines"},
    "kubedev.views.svg": {"inline_svg": "controls=show_controls", "standalone_svg": "controls=show_controls"},
    "kubedev.views.texts": {"templates": "room=prefix"},
    "kubedev.wire.backpressure": {"DeviceListQueue": "tell=on_list tell_end=on_end"},
    "kubedev.wire.effect_runner": {"World": "@world"},
    "kubedev.wire.kubelet_io": {
        "KubeletIO": "tell=post",
        "KubeletIO.drop_stream": "number=client_id",
        "Stream": "known=last_devices over=superseded",
    },
    "kubedev.wire.memory": {"MemoryClient": "@memory_client"},
    "kubedev.wire.node": {
        "Node.kill": "resource=name",
        "Node.set_health": "resource=name",
        "Node.set_listed": "resource=name",
    },
    "kubedev.wire.processes.container_program": {"output_lines": "stays=keep_running"},
    "kubedev.wire.processes.container_runtime": {
        "ContainerCallbacks": "started=on_start printed=on_output ended=on_exit",
        "MemoryRuntime.start": "stays=keep_running follower=callbacks",
        "ProcessRuntime.start": "stays=keep_running follower=callbacks",
        "Runtime.start": "stays=keep_running follower=callbacks",
    },
    "kubedev.wire.processes.plugin_runner": {"PluginRunner": "ahead=max_queued_commands looks=polls_devices"},
    "kubedev.wire.resume": {"PluginProgress": "ending=rejected"},
    "kubedev.wire.rpc.client": {"rpc_error": "@rpc_error"},
    "kubedev.wire.rpc.go_errors": {"connect_error": "number=error_number"},
    "kubedev.wire.rpc.server": {
        "RegistrationServer.start": "put=move_socket",
        "PendingReplies.wait": "ask=submit",
        "SocketServer.start": "put=move_socket",
    },
    "kubedev.wire.temp_dirs": {"remove_abandoned_folders": "own=include_own"},
    "kubedev.cluster.simulation": {"World": "@world"},
    "kubedev.kubelet.config": {"KubeletConfig": "@kubelet_config"},
    "kubedev.compat.old_lab.session": {"KubeletConfig": "@kubelet_config"},
    "kubedev.compat.old_views.node.limits": {"LimitsRun": "@limits_run"},
}
"""Current module -> function, class or method -> `old=current` pairs of parameters that mean the same.

Any other change is `@name`: a function in `kubedev.compat.adapters` that takes the current object and adapts it.
"""
