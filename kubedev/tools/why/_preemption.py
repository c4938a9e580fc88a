"""Read the result of preemption. `kubedev place` needs this without the remedies, which are slow to import."""

from collections.abc import Iterable
from typing import Any

from kubedev.api.objects import Pod
from kubedev.scheduler.cycle import Decision
from kubedev.scheduler.preemption.preemption import Preemption
from kubedev.scheduler.queue.queued_pod import key_of


def preemption_of(decision: Decision) -> Preemption | None:
    """Return the DefaultPreemption plugin's result, or None if it didn't run."""
    plugin_results = decision.post_filter.accounts if decision.post_filter else ()
    return next((one for one in plugin_results if isinstance(one, Preemption)), None)


def victims_to_json(pods: Iterable[Pod]) -> list[dict[str, Any]]:
    """List the names and priorities of the pods that would be evicted."""
    return [{"pod": key_of(one), "priority": one.priority or 0} for one in pods]
