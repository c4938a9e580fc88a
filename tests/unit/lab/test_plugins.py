"""Two plugins for one resource, plugins that don't register again, and devices missing from a list."""

from collections.abc import Iterator
from typing import Literal

import pytest

from kubedev.api.manifests import load
from kubedev.api.switches import FIX_SUPERSEDED_CONNECTION
from kubedev.cluster import events as e
from kubedev.cluster.history import History
from kubedev.kubelet.config import KubeletConfig
from kubedev.lab.session import Lab
from tests.property.cluster_run import run_with_nodes

GPU = "example.com/gpu"
NODE = "gpu-node-1"
POD = f"""
apiVersion: v1
kind: Pod
metadata: {{name: NAME}}
spec: {{containers: [{{name: main, image: i, resources: {{limits: {{{GPU}: 2}}}}}}]}}
"""


@pytest.fixture(params=["memory", "grpc"])
def lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    transport: Literal["memory", "grpc"] = request.param
    with Lab("plugins", nodes=1, transport=transport, plugins="thread") as lab:
        yield lab
        assert lab.state.idle
        if transport == "memory":
            assert History.from_json(lab.history.to_json()).state == lab.history.state


def allocatable(lab: Lab) -> int:
    return lab.node().allocatable[GPU].value()


def apply(lab: Lab, name: str) -> str:
    lab.apply(POD.replace("NAME", name))
    return lab.pod(name).phase


def test_rolling_update_in_v132_ends_with_no_devices(lab: Lab) -> None:
    lab.plugin(GPU, 2)
    lab.plugin(GPU, 3, name="new")
    assert [p.phase for p in lab.state.plugins.values()] == ["registered", "registered"]
    assert allocatable(lab) == 3
    assert len({p.socket for p in lab.state.plugins.values()}) == 2
    lab.kill_plugin(GPU)
    assert allocatable(lab) == 0, "the old plugin's exit disconnects the new one"
    assert lab.state.plugins[NODE, f"{GPU}#new"].alive
    assert apply(lab, "web") == "Pending"


def test_rolling_update_keeps_its_devices_with_the_upstream_fix() -> None:
    config = KubeletConfig(switches=frozenset({FIX_SUPERSEDED_CONNECTION}))
    with Lab("plugins", nodes=1, transport="memory", config=config) as lab:
        lab.plugin(GPU, 2)
        lab.plugin(GPU, 3, name="new")
        lab.kill_plugin(GPU)
        assert allocatable(lab) == 3
        assert apply(lab, "web") == "Running"


def test_two_plugins_for_one_resource_are_addressed_by_name(lab: Lab) -> None:
    lab.plugin(GPU, 2)
    lab.plugin(GPU, 3, name="new")
    lab.set_health("d2", healthy=False, resource=f"{GPU}#new")
    assert allocatable(lab) == 2
    parties = {m.source for m in lab.state.messages if m.key == "register"}
    assert parties == {f"plugin/{NODE}/{GPU}", f"plugin/{NODE}/{GPU}#new"}
    lists = [m.source for m in lab.state.messages if m.kind == "stream" and m.source.startswith("plugin")]
    assert lists.count(f"plugin/{NODE}/{GPU}#new") == 2
    assert apply(lab, "web") == "Running"
    asked = next(m for m in lab.state.messages if m.key == "ask-allocate")
    assert asked.target == f"plugin/{NODE}/{GPU}#new"
    lab.restart_kubelet()
    assert [p.phase for p in lab.state.plugins.values()] == ["registered", "registered"]


def test_fork_at_any_step_of_a_rolling_update_settles() -> None:
    with Lab("plugins", nodes=1, transport="memory") as lab:
        lab.plugin(GPU, 2)
        lab.plugin(GPU, 3, name="new")
        lab.kill_plugin(GPU)
        end = lab.state
        for step in range(3, len(lab.history) - 1):
            lab.seek(step)
            lab.advance(1)
            assert lab.state.idle
            if lab.state.plugins.get((NODE, f"{GPU}#new")) and not lab.state.plugins[NODE, GPU].alive:
                assert allocatable(lab) == 0
            lab.back_to_live()
        assert lab.state == end


def test_kubelet_restart_does_not_wait_for_a_plugin_that_never_registers_again(lab: Lab) -> None:
    lab.plugin(GPU, 2, registers_again=False)
    assert allocatable(lab) == 2
    lab.restart_kubelet()
    assert (lab.state.plugins[NODE, GPU].phase, lab.state.plugins[NODE, GPU].alive) == ("forgotten", True)
    assert allocatable(lab) == 0
    lab.set_health("d0", healthy=False)
    lab.restart_kubelet()
    assert allocatable(lab) == 0
    lab.plugin(GPU, 2)
    assert allocatable(lab) == 2


def test_pod_keeps_a_device_that_the_plugin_stops_listing(lab: Lab) -> None:
    lab.plugin(GPU, 3)
    assert apply(lab, "web") == "Running"
    assert lab.devices_of("web") == ("d0", "d1")
    lab.leave_out("d0")
    assert (allocatable(lab), lab.devices_of("web"), lab.pod("web").phase) == (2, ("d0", "d1"), "Running")
    with pytest.raises(ValueError, match="no listed device"):
        lab.leave_out("d0")
    lab.leave_out("d0", listed=True)
    assert allocatable(lab) == 3
    assert {d.id for d in lab.state.plugins[NODE, GPU].devices} == {"d0", "d1", "d2"}


def test_recreated_pods_get_new_uids_without_growing_the_uid_table() -> None:
    run = run_with_nodes(1, KubeletConfig())
    pod = load(POD.replace("NAME", "web")).pods[0]
    seen = []
    for _ in range(5):
        run.post(e.PodCreated(pod))
        run.settle()
        (uid,) = run.state.store.pods
        seen.append(uid)
        run.post(e.PodDeletionRequested(uid, 0))
        run.settle()
    assert len(set(seen)) == 5
    assert len(run.state.store.uids) == 1


def test_unlisting_or_relisting_a_device_twice_is_idempotent(lab: Lab) -> None:
    """A user can click twice before the first click has been handled."""
    lab.plugin(GPU, 3)
    lab.do(e.DeviceListed(NODE, GPU, "d0", False), e.DeviceListed(NODE, GPU, "d0", False))
    assert allocatable(lab) == 2
    lab.do(e.DeviceListed(NODE, GPU, "d0", True), e.DeviceListed(NODE, GPU, "d0", True))
    assert allocatable(lab) == 3
