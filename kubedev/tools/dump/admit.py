"""Run API server admission on pods that were written by hand.

Admission applies the PriorityClasses, RuntimeClasses, and LimitRanges from a dump, which is a saved copy of a cluster's
objects. This module calls those three kinds of objects *policies*.
"""

from collections.abc import Iterable, Sequence

from kubedev.api.defaults import SYSTEM_PRIORITY_CLASSES, AdmissionError, PriorityError
from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.api.parsing.pasted_text import Remarks
from kubedev.api.types.admission_policies import AdmissionPolicy
from kubedev.api.types.cluster_objects import PriorityClass
from kubedev.api.validators.admission import admit_pod, missing_runtime_class
from kubedev.tools.dump.sources import DumpError

__all__ = ["admit_pods"]


def admit_pods(pods: Iterable[Pod], policies: Sequence[AdmissionPolicy], remarks: Remarks) -> list[Pod]:
    """Return the pods as the API server would store them. Raises DumpError if it would reject one.

    A missing RuntimeClass or a problem with the priority isn't an error, because the dump may just be incomplete.
    In those cases, a warning is added to `remarks` instead.
    """
    admitted = []
    priority_problems: dict[str, Pod] = {}
    for pod in pods:
        if name := missing_runtime_class(pod, policies):
            remarks.doubt(
                f"RuntimeClass {name} isn't in the dump. It can add overhead, a node selector, and tolerations to "
                "a pod. If the RuntimeClass doesn't exist in the cluster, the API server rejects the pod."
            )
        try:
            try:
                admitted.append(admit_pod(pod, policies))
            except PriorityError as error:
                admitted.append(_admit_anyway(pod, policies))
                priority_problems.setdefault(str(error), admitted[-1])
        except AdmissionError as error:
            raise DumpError(
                f'the API server would reject a pod: pods "{pod.name}" is forbidden: {error}'
            ) from None
    has_classes = any(isinstance(one, PriorityClass) for one in policies)
    for problem, pod in priority_problems.items():
        if not has_classes and problem.startswith("no PriorityClass"):
            remarks.doubt(
                f"The input has no PriorityClasses, so kubedev can't look up {pod.priority_class_name} for pod "
                f"{pod.namespace}/{pod.name}. kubedev assumes priority {pod.priority or 0}."
            )
            continue
        remarks.doubt(
            f"Judging by the PriorityClasses in the dump, the API server would reject pod {pod.namespace}/{pod.name} "
            f"({problem}). kubedev assumes priority {pod.priority or 0}."
        )
    return admitted


def template_key(pod: Pod) -> object:
    """Return a key that is equal for the new pods that come from the same template."""
    return pod.namespace, pod.owner_references or pod.name, id(pod.manifest.get("spec"))


def _admit_anyway(pod: Pod, policies: Sequence[AdmissionPolicy]) -> Pod:
    """Admit a pod whose priority conflicts with its PriorityClass, or whose class isn't in the dump.

    If the class exists, its priority wins. Otherwise, the pod keeps the priority in its own spec.
    """
    known = {one.name for one in (*policies, *SYSTEM_PRIORITY_CLASSES) if isinstance(one, PriorityClass)}
    if pod.priority_class_name and pod.priority_class_name not in known:
        policy = pod.preemption_policy or "PreemptLowerPriority"
        policies = [
            *policies,
            PriorityClass(pod.priority_class_name, pod.priority or 0, preemption_policy=policy),
        ]
    return admit_pod(replace(pod, priority=None, preemption_policy=None), policies)
