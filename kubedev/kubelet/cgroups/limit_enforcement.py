"""A simple model of how the Linux kernel enforces a container's CPU and memory limits.

A CPU limit is a quota of CPU time per 100 ms period. A container that uses up its quota is throttled until the
next period. A container that exceeds its memory limit is killed. This module has no counterpart in Kubernetes.
"""

import math
from dataclasses import dataclass

from kubedev.api.quantity import Quantity
from kubedev.kubelet.cgroups.conversions import QUOTA_PERIOD, milli_cpu_to_quota

__all__ = ["MIB", "PERIOD_MS", "LimitsRun", "WorkloadNeeds", "simulate_limits"]

MIB = 2**20
PERIOD_MS = QUOTA_PERIOD // 1000
"""The length of a CPU quota period, in milliseconds."""


@dataclass(frozen=True, slots=True)
class WorkloadNeeds:
    """The CPU and memory needs of a workload.

    Attributes:
        work: The total CPU time that it needs, in milliseconds.
        threads: The number of threads that it can run on.
        step: The amount by which its memory use grows in each period, in MiB.
        peak: The memory use at which the growth stops, in MiB.
        periods: The number of periods for which to report CPU and memory use. The workload may run longer than that.
    """

    work: int = 1200  # milliseconds of CPU time
    threads: int = 4
    step: int = 64  # MiB
    peak: int = 512  # MiB
    periods: int = 16


@dataclass(frozen=True, slots=True)
class LimitsRun:
    """The result of running a workload under limits. Times are in milliseconds, and memory is in MiB.

    `ran`, `wanted` and `memory` cover only the first `WorkloadNeeds.periods` periods. `cut` says whether the run goes
    on after that. Don't rename these attributes, because notebooks from earlier releases may read them.

    Attributes:
        ran: The CPU time that the container got in each period.
        wanted: The CPU time that it could have used in each period.
        most: The most CPU time that its threads can use in one period.
        quota: The CPU time allowed per period, or None if there is no limit.
        done: The time at which the work finishes.
        free: The time at which the work would finish without the CPU limit.
        memory: The memory in use at the end of each period.
        most_memory: The memory that the workload would reach without a limit.
        memory_limit: The memory limit, or None if there is no limit.
        peak: The most memory that the workload actually uses.
        killed: The index of the period in which the container is killed, or None.
        cpu_words, memory_words: The two limits as the user wrote them, such as `500m` and `256Mi`.
    """

    ran: tuple[float, ...]
    wanted: tuple[float, ...]
    most: float
    quota: float | None
    done: int
    free: int
    memory: tuple[int, ...]
    most_memory: int
    memory_limit: int | None
    peak: int
    killed: int | None
    cpu_words: str = ""
    memory_words: str = ""

    @property
    def cut(self) -> bool:
        """Whether the run continues past the last reported period."""
        last = len(self.ran)
        grows = self.killed is None and max(self.memory, default=0) < self.peak
        return self.done > last * PERIOD_MS or grows or (self.killed or 0) >= last > 0


def simulate_limits(wants: WorkloadNeeds, cpu_limit: str, memory_limit: str) -> LimitsRun:
    """Run a workload under a CPU limit and a memory limit.

    `wants` describes the workload. Each limit is a quantity such as `500m` or `256Mi`, and `none` or 0 means no limit.
    """
    max_per_period = wants.threads * PERIOD_MS
    quota = _quota(cpu_limit)
    limit_mib = 0 if memory_limit == "none" else Quantity.parse(memory_limit).value() / MIB
    allowed = min(quota or max_per_period, max_per_period)
    killed = None if not limit_mib or limit_mib >= wants.peak else int(limit_mib // wants.step)
    remaining_work = [wants.work - allowed * period for period in range(wants.periods)]
    return LimitsRun(
        ran=tuple(max(min(work, allowed), 0) for work in remaining_work),
        wanted=tuple(max(min(work, max_per_period), 0) for work in remaining_work),
        most=max_per_period,
        quota=quota,
        done=math.ceil(wants.work / allowed) * PERIOD_MS,
        free=math.ceil(wants.work / max_per_period) * PERIOD_MS,
        memory=tuple(_memory_in_use(wants, period, killed) for period in range(wants.periods)),
        most_memory=wants.peak,
        memory_limit=int(limit_mib) or None,
        peak=wants.peak if killed is None else _memory_in_use(wants, killed, killed),
        killed=killed,
        cpu_words=cpu_limit,
        memory_words=memory_limit,
    )


def _quota(limit: str) -> float | None:
    """Return the CPU quota in milliseconds per period (at least 1), or None if there is no limit."""
    milli = 0 if limit == "none" else Quantity.parse(limit).milli_value()
    return milli_cpu_to_quota(milli, QUOTA_PERIOD) / 1000 or None


def _memory_in_use(workload: WorkloadNeeds, period: int, killed: int | None) -> int:
    """Return the MiB in use at the end of a period, or 0 if the container was killed in an earlier one."""
    alive = killed is None or period <= killed
    return min(workload.step * (period + 1), workload.peak) if alive else 0
