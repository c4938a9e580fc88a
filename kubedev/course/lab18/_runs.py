"""Run jobs on the simulator, with or without a queue, and record who holds each GPU over time."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any

from kubedev.course._repairs import is_working
from kubedev.course.lab18._jobs import (
    Job,
    free_gpus,
    pods_of,
    start_plain_cluster,
    suspended_jobs,
)
from kubedev.lab import Cluster

TICK = 5
"""The seconds between two snapshots of the cluster. Every job arrives and finishes at a multiple of this."""


@dataclass(frozen=True)
class Holder:
    """A running pod. `gpus` has the positions of its GPUs on its node."""

    job: str
    index: int
    node: str
    gpus: tuple[int, ...]
    working: bool


@dataclass(frozen=True)
class Moment:
    """The running pods and the finished jobs, from `time` until the next moment."""

    time: int
    holders: tuple[Holder, ...]
    finished: frozenset[str]


@dataclass(frozen=True)
class Run:
    """What happened to some jobs. In the last moment, they have all finished or nothing can change anymore."""

    jobs: tuple[Job, ...]
    nodes: tuple[str, ...]
    queued: bool
    moments: tuple[Moment, ...]

    def started(self, job: str) -> int | None:
        """Return the time at which a job began its work, or None if it never did."""
        times = (m.time for m in self.moments if any(h.job == job and h.working for h in m.holders))
        return next(times, None)


def two_jobs(pod_count: int, gpus_per_pod: int) -> tuple[Job, ...]:
    """Return the lab's two training jobs."""
    return tuple(Job(name, pod_count, gpus_per_pod, seconds=TICK) for name in ("vision", "speech"))


def run_jobs(
    jobs: Sequence[Job],
    nodes: int,
    place: Callable[..., Any] | None = None,
    *,
    strict: bool = False,
    in_turn: bool = True,
    extra: str = "",
) -> Run:
    """Run jobs until nothing changes anymore.

    With `place`, they start out suspended, and a queue resumes each one that this function finds room for. A `strict`
    queue stops at the first job that doesn't fit. Jobs that arrive together create their pods `in_turn`, or else one
    job after the other. `extra` is a manifest to apply first.
    """
    moments: list[Moment] = []
    with start_plain_cluster(nodes) as cluster:
        if extra:
            cluster.apply(extra)
        for time in range(0, max(job.arrives for job in jobs) + sum(job.seconds for job in jobs) + 1, TICK):
            manifests = [job.manifest(suspend=place is not None) for job in jobs if job.arrives == time]
            for manifest in ["".join(manifests)] if in_turn and manifests else manifests:
                cluster.apply(manifest)
            if place is not None:
                _resume_jobs(cluster, place, strict)
            moment = _snapshot(cluster, jobs, time)
            if not moments or replace(moments[-1], time=time) != moment:
                moments.append(moment)
            if time >= jobs[-1].arrives and not any(holder.working for holder in moment.holders):
                break
            cluster.advance(TICK)
        return Run(tuple(jobs), tuple(cluster.state.store.nodes), place is not None, tuple(moments))


def _resume_jobs(cluster: Cluster, place: Callable[..., Any], strict: bool) -> None:
    for job in suspended_jobs(cluster):
        if place(free_gpus(cluster), job.pod_count, job.gpus_per_pod) is not None:
            cluster.kubectl(f"""patch job {job.name} -p '{{"spec": {{"suspend": false}}}}'""")
        elif strict:
            break


def _snapshot(cluster: Cluster, jobs: Sequence[Job], time: int) -> Moment:
    holders = tuple(
        Holder(
            pod.labels["job-name"],
            int(pod.labels["batch.kubernetes.io/job-completion-index"]),
            pod.node_name,
            tuple(int(device.removeprefix("d")) for device in cluster.devices_of(pod.name)),
            is_working(cluster, pod),
        )
        for pod in cluster.state.store.pods.values()
        if pod.phase == "Running"
    )
    finished = (
        job.name for job in jobs if any(pod.phase == "Succeeded" for pod in pods_of(cluster, job.name))
    )
    return Moment(time, holders, frozenset(finished))
