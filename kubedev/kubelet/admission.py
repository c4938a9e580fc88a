"""Pod admission, in which the kubelet decides whether to run a pod that is bound to its node.

The admission handlers run in the same order as in Kubernetes:

1. The eviction manager rejects some or all pods while the node is under pressure.
2. The Topology Manager allocates devices, CPUs, and memory to each container.
3. The kubelet repeats the scheduler's checks against the node's allocatable resources.

So if a pod requests too many of a plugin's devices, it fails in step 2, with UnexpectedAdmissionError.
The `OutOf...` errors of step 3 appear only for resources that no plugin allocates.

`admit` may have to call device plugins, so it is a `Conversation`. That is a generator that yields each call and
receives the plugin's answer (see `kubedev.api.messages`).

Source: `pkg/kubelet/kubelet.go: canAdmitPod`, `pkg/kubelet/lifecycle/predicate.go: Admit`,
`pkg/kubelet/cm/admission/errors.go`.
"""

from collections.abc import Sequence

from kubedev.api.immutable import replace
from kubedev.api.messages import Conversation
from kubedev.api.objects import Pod
from kubedev.api.requests import Resource
from kubedev.core.capacity import update_plugin_resources
from kubedev.kubelet.kubelet_state import KubeletState
from kubedev.kubelet.pods import Admission
from kubedev.kubelet.predicates import admit_by_predicates
from kubedev.kubelet.pressure.eviction import admit_under_pressure
from kubedev.kubelet.pressure.messages import EVICTED
from kubedev.kubelet.topology import topology as topology_manager
from kubedev.kubelet.topology.providers import PROVIDERS

__all__ = ["admit", "check_predicates"]


def admit(state: KubeletState, pod: Pod) -> Conversation[KubeletState, Admission]:
    """Run the admission handlers in order, and stop at the first one that rejects the pod.

    `pod` must already be in `state.pods`, because the real kubelet adds it to the pod manager before admission.
    """
    pressure = state.look.state.conditions if state.look is not None else ()
    if message := admit_under_pressure(pressure, pod):
        return state, Admission(False, EVICTED, message)
    state, topology = yield from topology_manager.admit(state.topology, state, pod, PROVIDERS)
    if topology.refusal is not None:
        return state, Admission(False, topology.refusal.reason, topology.refusal.message, topology)
    others = [p for p in state.active_pods() if p.uid != pod.uid]
    return state, replace(check_predicates(state, pod, others), topology=topology)


def check_predicates(state: KubeletState, pod: Pod, others: Sequence[Pod]) -> Admission:
    """Repeat the scheduler's checks for a new pod.

    `others` holds the pods that are already admitted. A critical pod may preempt some of them.
    """
    scalars = Resource.of(state.node.allocatable).scalar_resources
    allocatable = update_plugin_resources(state.devices, pod.uid, scalars)
    result = admit_by_predicates(state.node, pod, others, allocatable, state.config.all_switches)
    return Admission(
        result.admit,
        result.reason,
        result.message,
        insufficient=result.insufficient,
        preemption=result.preemption,
    )
