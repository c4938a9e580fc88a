"""Apply random actions to a cluster whose pods use ResourceClaims, and check its invariants once it is idle."""

from collections.abc import Sequence
from functools import cache

from hypothesis import given, settings
from hypothesis import strategies as st

from kubedev.api.manifests import Manifests, load
from kubedev.api.messages import HEALTHY, UNHEALTHY, DevicePluginOptions
from kubedev.api.objects import Pod
from kubedev.api.switches import CLAIMS_GATE
from kubedev.api.types.resource_claims import ResourceClaim
from kubedev.cluster import events as e
from kubedev.core.plugin import make_devices
from kubedev.deviceplugin.dra_driver import with_attributes
from kubedev.scheduler.configuration.loading import load_configuration
from kubedev.scheduler.context import Context
from kubedev.scheduler.plugins.dynamic_resources import DynamicResources
from tests.support.builders import to_yaml
from tests.support.claims_world import CONFIG, GPU, a_claim, a_class, a_pod, a_template, claim_spec

from .cluster_run import run_with_nodes

HEADER = "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n"
RESOURCE = "example.com/gpu"
NODES = ("n1", "n2")
TEMPLATES = ("one", "pair", "all", "strong")
SHARED = ("shared-1", "shared-2")
steps = st.sampled_from((0, 1, 3, 8, 1000, 1000))


@cache
def manifests() -> Manifests:
    strong = claim_spec(1, f'{GPU}.model == "strong"')
    specs = {"one": claim_spec(), "pair": claim_spec(2, switch=True), "all": claim_spec(0), "strong": strong}
    documents = [a_class(), *(a_template(name, specs[name]) for name in TEMPLATES)]
    documents += [a_claim(SHARED[0], claim_spec()), a_claim(SHARED[1], claim_spec(2, switch=True))]
    return load(to_yaml(*documents), gates=[CLAIMS_GATE])


@cache
def pod_of(kind: str) -> Pod:
    named = {"claim": kind} if kind in SHARED else {"template": kind}
    return load(to_yaml(a_pod("p", **named)), gates=[CLAIMS_GATE]).pods[0]


class Walk:
    """A cluster of two nodes with two devices each, and the actions to apply to it."""

    def __init__(self) -> None:
        self.run = run_with_nodes(2, CONFIG)
        self.made = 0
        self.run.post(e.SchedulerConfigured(load_configuration(HEADER, gates=[CLAIMS_GATE]).profiles))
        for obj in manifests().objects:
            self.run.post(e.ObjectApplied(obj))
        for node, model in zip(NODES, ("weak", "strong"), strict=True):
            devices = make_devices(2, 0)
            self.run.post(e.PluginLaunched(node, RESOURCE, devices, DevicePluginOptions()))
            offered = with_attributes(devices, {"model": model, "switch": 0}, {"memory": "40Gi"})
            self.run.post(e.DriverLaunched(node, RESOURCE, offered))
        self.run.settle()

    def do(self, action: str, which: int) -> None:
        pods = list(self.run.state.store.pods.values())
        node = NODES[which % 2]
        if action in (*TEMPLATES, *SHARED):
            self.made += 1
            name = f"p{self.made}"
            pod = pod_of(action)
            self.run.post(e.PodCreated(Pod.parse({**pod.manifest, "metadata": {"name": name}})))
        elif action in ("delete", "force") and pods:
            uid = pods[which % len(pods)].uid
            self.run.post(e.PodDeletionRequested(uid, 0 if action == "force" else None))
        elif action in ("unhealthy", "healthy"):
            health = UNHEALTHY if action == "unhealthy" else HEALTHY
            self.run.post(e.HealthSet(node, RESOURCE, f"d{which % 2}", health))
        elif action == "restart":
            self.run.post(e.KubeletStopped(node))
        elif action == "clock":
            self.run.post(e.ClockAdvanced(which))

    def settle(self) -> None:
        """Process all events and let every backoff expire, but stop before the five-minute retry of all pods."""
        self.run.settle()
        for _ in range(3):
            self.run.post(e.ClockAdvanced(11))
            self.run.settle()

    def check(self) -> None:
        state = self.run.state
        claims = list(state.store.resource_claims.values())
        taken = [one.id for claim in claims if claim.allocation for one in claim.allocation.devices]
        assert len(taken) == len(set(taken)), "a device belongs to two claims"
        for claim in claims:
            self.check_claim(claim)
        scheduler = state.scheduler
        assert not scheduler.claim_bindings
        assert not scheduler.listers.claims.in_flight
        assert dict(scheduler.listers.claims.claims) == dict(state.store.resource_claims)
        for pod in state.store.pods.values():
            self.check_pod(pod)

    def check_claim(self, claim: ResourceClaim) -> None:
        pods = self.run.state.store.pods
        assert all(one.uid in pods for one in claim.reserved_for), "reserved for a deleted pod"
        assert (claim.allocation is None) == (not claim.reserved_for), "allocated, but not reserved"
        assert all(owner.uid in pods for owner in claim.owner_references), "the claim outlived its pod"

    def check_pod(self, pod: Pod) -> None:
        state = self.run.state
        (named,) = pod.resource_claims
        name = named.resource_claim_name or pod.resource_claim_statuses[named.name]
        claim = state.store.resource_claims[f"default/{name}"]
        if pod.node_name:
            assert pod.phase == "Running"
            assert claim.allocation is not None
            assert pod.uid in [one.uid for one in claim.reserved_for]
            names = tuple(f"k8s.gpu.example.com/gpu={one.device}" for one in claim.allocation.devices)
            assert state.containers[pod.uid, "main"].cdi_devices == names
            assert {one.pool for one in claim.allocation.devices} == {pod.node_name}
            return
        plugin = next(one for one in state.scheduler.framework.plugins if isinstance(one, DynamicResources))
        found, status, _ = plugin.pre_filter(pod, (), Context())
        assert status.is_success
        infos = state.scheduler.cache.snapshot()
        full = [len(info.pods) >= 5 for info in infos]
        fits = [plugin.filter(found, pod, info).is_success for info in infos]
        assert not any(fit and not no for fit, no in zip(fits, full, strict=True)), (
            "the pod fits, but wasn't requeued"
        )


CREATED = (*TEMPLATES, *SHARED)
OTHERS = ("delete", "delete", "delete", "force", "unhealthy", "healthy", "restart", "clock")
actions = st.tuples(st.sampled_from((*CREATED, *CREATED, *OTHERS)), st.integers(0, 11), steps)


@settings(max_examples=25, deadline=None)
@given(st.lists(actions, min_size=6, max_size=16))
def test_claims_stay_consistent_and_every_pod_that_fits_is_scheduled(
    done: Sequence[tuple[str, int, int]],
) -> None:
    walk = Walk()
    for action, which, then in done:
        walk.do(action, which)
        for _ in range(then):
            if not walk.run.step():
                break
    walk.settle()
    walk.check()


def test_walk_can_leave_a_pod_pending() -> None:
    walk = Walk()
    for action in ("one", "pair", "shared-1", "shared-1", "all", "strong"):
        walk.do(action, 0)
    walk.settle()
    walk.check()
    assert any(not pod.node_name for pod in walk.run.state.store.pods.values())
