"""The Job controller, which runs pods until enough of them have succeeded or too many have failed.

The messages are Kubernetes' own. Go: `pkg/controller/job/job_controller.go: syncJob, manageJob`.
"""

from itertools import islice

from kubedev.api.immutable import replace
from kubedev.api.objects import Container, Pod
from kubedev.cluster import _revisions
from kubedev.cluster.controllers._workloads.new_pods import job_labels, new_pod
from kubedev.cluster.controllers._workloads.records import DeleteObject
from kubedev.cluster.controllers._workloads.sync import NORMAL, WARNING, Sync, in_deletion_order

INDEX = "batch.kubernetes.io/job-completion-index"
FIRST_BACK_OFF, MAX_BACK_OFF = 10.0, 600.0
"""The seconds before a failed pod is replaced. The delay doubles with each failure in a row."""
BATCH_SIZE, BATCH_SECONDS = 100, 5.0
"""After this many pods have succeeded, the next ones wait until this much time has passed.

Otherwise, a Job whose pods take no time would run to its end in one step. A real controller sends 20 requests a second.
"""


def sync_job(sync: Sync) -> None:
    """Count the pods that have finished, and then finish the Job or adjust its active pods."""
    settings, active = sync.settings, sync.owned.active
    if not any(sync.progress.condition(name).status for name in ("Complete", "Failed")):
        _count_finished(sync)
        _follow_suspension(sync)
        if settings.completion_mode == "Indexed" and sync.turn.state._revision >= _revisions.INDEXED_JOBS:
            active = _drop_removed_indexes(sync)
        if failure := _failure(sync, active):
            sync.delete(active)
            sync.progress = replace(sync.progress, failed=sync.progress.failed + len(active))
            _finish(sync, ("FailureTarget", "Failed"), *failure)
            sync.record(WARNING, *failure)
        elif not active and len(sync.progress.succeeded) >= _completions(sync):
            message = "Reached expected number of succeeded pods"
            _finish(sync, ("SuccessCriteriaMet", "Complete"), "CompletionsReached", message)
            sync.record(NORMAL, "Completed", "Job completed")
        else:
            _manage_pods(sync, active)
            return
    finished_at = sync.progress.conditions[-1].last_transition_time or 0.0
    if (ttl := settings.ttl_seconds_after_finished) is not None and sync.turn.has_come(finished_at + ttl):
        sync.request(DeleteObject(sync.workload))


def wanted_pods(sync: Sync) -> int:
    """Return how many of a Job's pods should be active."""
    settings, succeeded = sync.settings, len(sync.progress.succeeded)
    if settings.suspend:
        return 0
    if settings.completions is None:  # The pods share a queue of work, so one success means that it is empty.
        return len(sync.owned.active) if succeeded else settings.parallelism
    return max(min(settings.parallelism, settings.completions - succeeded), 0)


def _completions(sync: Sync) -> int:
    return 1 if sync.settings.completions is None else sync.settings.completions


def _index_of(pod: Pod) -> int:
    text = pod.annotations.get(INDEX, "")
    return int(text) if text.isdecimal() else 0


def _count_finished(sync: Sync) -> None:
    """Count each pod once. A pod that is deleted counts as failed, unless the controller itself deleted it."""
    progress, pods = sync.progress, sync.turn.state.store.pods
    active = dict.fromkeys(pod.uid for pod in sync.owned.active)
    gone = [pods.get(uid) for uid in progress.tracked if uid not in active]
    succeeded = [_index_of(pod) for pod in gone if pod is not None and pod.phase == "Succeeded"]
    failed = len(gone) - len(succeeded)
    sync.progress = replace(
        progress,
        tracked=tuple(active),
        succeeded=(*progress.succeeded, *succeeded),
        failed=progress.failed + failed,
        failures_in_a_row=(0 if succeeded else progress.failures_in_a_row) + failed,
        failed_at=sync.now if failed else progress.failed_at,
    )


def _drop_removed_indexes(sync: Sync) -> list[Pod]:
    """Forget the indexes that a resized Job has lost, and delete their pods. Return the other active pods."""
    count = _completions(sync)
    sync.delete(pod for pod in sync.owned.active if _index_of(pod) >= count)
    kept = [pod for pod in sync.owned.active if _index_of(pod) < count]
    succeeded = tuple(index for index in sync.progress.succeeded if index < count)
    sync.progress = replace(sync.progress, succeeded=succeeded, tracked=tuple(pod.uid for pod in kept))
    return kept


def _follow_suspension(sync: Sync) -> None:
    was_suspended = sync.progress.condition("Suspended").status == "True"
    if sync.settings.suspend and not was_suspended:
        sync.set_condition("Suspended", "True", "JobSuspended", "Job suspended")
        sync.record(NORMAL, "Suspended", "Job suspended")
    elif was_suspended and not sync.settings.suspend:
        sync.set_condition("Suspended", "False", "JobResumed", "Job resumed")
        sync.record(NORMAL, "Resumed", "Job resumed")
    if not sync.settings.suspend and (was_suspended or sync.progress.start_time is None):
        sync.progress = replace(sync.progress, start_time=sync.now)


def _failure(sync: Sync, active: list[Pod]) -> tuple[str, str] | None:
    """Return the reason and message if the Job has failed."""
    settings, containers = sync.settings, sync.turn.state.containers
    restarts = sum(
        containers[key].attempt
        for pod in active
        if pod.restart_policy == "OnFailure"
        for container in (*pod.init_containers, *pod.containers)
        if (key := (pod.uid, container.name)) in containers
    )
    if sync.progress.failed > settings.backoff_limit or restarts >= max(settings.backoff_limit, 1):
        return "BackoffLimitExceeded", "Job has reached the specified backoff limit"
    deadline, start = settings.active_deadline_seconds, sync.progress.start_time
    if (
        deadline is not None
        and start is not None
        and not settings.suspend
        and sync.turn.has_come(start + deadline)
    ):
        return "DeadlineExceeded", "Job was active longer than specified deadline"
    return None


def _finish(sync: Sync, conditions: tuple[str, str], reason: str, message: str) -> None:
    for name in conditions:
        sync.set_condition(name, "True", reason, message)


def _manage_pods(sync: Sync, active: list[Pod]) -> None:
    job, progress = sync.workload, sync.progress
    missing = wanted_pods(sync) - len(active)
    if missing < 0:
        ordered = in_deletion_order(active)
        sync.delete(ordered[:-missing])
        sync.progress = replace(progress, tracked=tuple(pod.uid for pod in ordered[-missing:]))
        return
    if sync.settings.waits_for_terminating:
        missing -= sync.owned.unfinished - len(active)
    back_off = min(FIRST_BACK_OFF * 2 ** min(progress.failures_in_a_row - 1, 10), MAX_BACK_OFF)
    if missing <= 0 or (progress.failures_in_a_row and not sync.turn.has_come(progress.failed_at + back_off)):
        return
    if sync.turn.state._revision >= _revisions.JOB_BATCHES and _batch_is_full(sync):
        return
    pod = new_pod(job, job_labels(job))
    if sync.settings.completion_mode != "Indexed":
        sync.wanted += [(pod, f"{job.name}-")] * missing
        return
    taken = {*progress.succeeded, *map(_index_of, active)}
    for index in islice((i for i in range(_completions(sync)) if i not in taken), missing):
        sync.wanted.append((_with_index(sync, pod, str(index)), f"{job.name}-{index}-"))


def _batch_is_full(sync: Sync) -> bool:
    """Return whether the Job has to wait before it creates more pods. Start a new batch if its time has come."""
    progress = sync.progress
    if sync.now >= progress.batch_began + BATCH_SECONDS:
        sync.progress = replace(progress, batch_began=sync.now, before_batch=len(progress.succeeded))
        return False
    is_full = len(progress.succeeded) - progress.before_batch >= BATCH_SIZE
    return is_full and not sync.turn.has_come(progress.batch_began + BATCH_SECONDS)


def _with_index(sync: Sync, pod: Pod, index: str) -> Pod:
    def with_variable(containers: tuple[Container, ...]) -> tuple[Container, ...]:
        return tuple(replace(c, envs=(*c.envs, ("JOB_COMPLETION_INDEX", index))) for c in containers)

    if sync.turn.state._revision >= _revisions.INDEXED_JOBS:
        manifest = {
            **pod.manifest,
            "spec": {**pod.manifest["spec"], "hostname": f"{sync.workload.name}-{index}"},
        }
        pod = replace(pod, manifest=manifest, init_containers=with_variable(pod.init_containers))
    labels, annotations = {**pod.labels, INDEX: index}, {**pod.annotations, INDEX: index}
    return replace(pod, labels=labels, annotations=annotations, containers=with_variable(pod.containers))
