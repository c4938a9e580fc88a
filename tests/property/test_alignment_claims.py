"""On random servers, each kind of sentence in `Cluster.alignment` is true of the kubelet, or of a new cluster."""

import re
from collections import Counter
from copy import deepcopy
from dataclasses import dataclass, replace
from random import Random

import pytest

from kubedev import Server
from tests.support.admissions import DAEMON_SET, GPU, NIC, STATIC_MEMORY, apply, container, pod, start

NODE, PAGES = "gpu-node-1", "hugepages-1Gi"
POLICIES = ["none", *["best-effort", "restricted", "single-numa-node"] * 3]


@dataclass(frozen=True)
class Case:
    """A pod that arrives after some others."""

    server: Server
    settings: dict
    earlier: list
    pod: dict
    unhealthy: tuple = ()
    has_nic_plugin: bool = True

    @property
    def name(self):
        return self.pod["metadata"]["name"]

    def start(self):
        cluster = start(self.server, **self.settings)
        for device in self.unhealthy:
            cluster.set_health(device, False)
        if not self.has_nic_plugin:
            cluster.kill_plugin(NIC)
        return cluster

    def run(self, deleted=None):
        cluster = self.start()
        for each in self.earlier:
            apply(cluster, each)
        if deleted:
            cluster.kubectl(f"delete pod {deleted}")
        return apply(cluster, self.pod)

    def is_daemon(self, name):
        return any(
            each["metadata"].get("ownerReferences")
            for each in self.earlier
            if each["metadata"]["name"] == name
        )

    def without_init_containers(self):
        return replace(self, pod={**self.pod, "spec": {**self.pod["spec"], "initContainers": []}})

    def record(self, cluster):
        return cluster.state.kubelets[NODE].pods[cluster.pod(self.name).uid]


def random_cases(random):
    numa, per_node = random.choice([2, 2, 3, 4]), random.choice([8, 16])
    slots = [*range(numa)] * 6 + [None]
    devices = {GPU: random.choices(slots, k=random.randint(3, 8)), NIC: random.choices(slots, k=3)}
    pages = random.choice([{}, {"1Gi": 4 * numa}])
    server = Server(
        cpus=numa * per_node, numa=numa, memory=f"{32 * numa}Gi", devices=devices, huge_pages=pages
    )
    settings = {"policy": random.choice(POLICIES), "scope": random.choice(["container", "container", "pod"])}
    settings |= STATIC_MEMORY if random.random() < 0.5 else {}
    settings |= {
        "reservedSystemCPUs": random.choice(["0", ",".join(map(str, range(0, numa * per_node // 2, 4)))])
    }

    def make(name, **fields):
        cpu = random.choice([2, 4, 6, "500m", per_node, random.randint(1, per_node + 4)])
        gpu, nic = random.choice([None, None, 1, 1, 2, 3]), random.choice([None, None, None, 1])
        limits = {PAGES: random.choice([None, "1Gi", "3Gi", "5Gi"])} if pages else {}
        memory = random.choice(["1Gi", "1Gi", "8Gi", "20Gi", "40Gi"])
        return container(name, cpu, gpu, nic, memory, limits=limits, **fields)

    pods = []
    for name in ("web", "cache", "trainer", "encoder"):
        init = random.choice([[]] * 4 + [[container("setup")], [make("proxy", restartPolicy="Always")]])
        apps = [make(each) for each in random.choice([["main"]] * 3 + [["main", "loader"]])]
        if random.random() < 0.1:
            apps[-1]["resources"]["requests"] = {"memory": "512Mi"}
        pods.append(pod(name, *apps, init=init, nodeName=NODE))
    if random.random() < 0.3:
        pods[0]["metadata"]["ownerReferences"] = [DAEMON_SET]
    gpus = [f"d{index}" for index in range(len(devices[GPU]))]
    faults = tuple(random.choice([[]] * 6 + [gpus[:2], gpus])), random.random() < 0.85
    return [Case(server, settings, pods[:index], each, *faults) for index, each in enumerate(pods)]


def holdings(cluster, name, container_name):
    """Return the NUMA nodes of a container's exclusive CPUs, of its devices and of its pinned memory."""
    kubelet, uid = cluster.state.kubelets[NODE], cluster.pod(name).uid
    infos, listed = kubelet.config.cpus_of_machine.details.infos, kubelet.devices.all_devices
    held = kubelet.devices.pod_devices.get(uid, {}).get(container_name, {})
    return (
        {infos[cpu].numa_node for cpu in kubelet.cpus.assigned(uid, container_name) or ()},
        {(listed[r][device].numa_nodes or [None])[0] for r, info in held.items() for device in info.devices},
        {node for block in kubelet.memory.blocks(uid, container_name) or () for node in block.numa_affinity},
    )


def check_alignment(case, cluster):
    spec = case.pod["spec"]
    names = [
        each["name"] for each in (*spec["initContainers"], *spec["containers"]) if each["name"] != "setup"
    ]
    held = {name: holdings(cluster, case.name, name) for name in names}
    places = {frozenset(set().union(*nodes) - {None}) for nodes in held.values()} - {frozenset()}
    for name, (cpus, devices, memory) in held.items():
        diagram = cluster.alignment(case.name, name)
        if found := re.search(r"has everything on NUMA node (\d+)", diagram.title):
            assert cpus == memory == {int(found[1])} >= devices
            yield "everything"
        if found := re.search(r"has its CPUs( and devices)? on NUMA node (\d+)", diagram.title):
            assert cpus == {int(found[2])}
            assert devices == (cpus if found[1] else set())
            yield "CPUs"
        assert bool(re.search("memory isn't aligned|Linux, not the kubelet", diagram.caption)) == (not memory)
        assert {
            node for node in range(case.server.numa) if diagram.graph.nodes[f"RAM {node}"]["color"]
        } == memory
        assert ("on different NUMA nodes" in diagram.caption) == (len(places) > 1)
    yield from ["split"] * (len(places) > 1)


def check_cause(case, cluster):
    admitted, text = case.record(cluster).admission.admit, cluster.alignment(case.name).alt
    shown = re.search(r"the container `(\w+)` on", cluster.alignment(case.name).caption)

    def goes_well(other):
        admission = case.record(other).admission
        merges = (m for m in admission.topology.alignments if not shown or m.container in (None, shown[1]))
        return admission.admit and (not admitted or all(merge.decision.hint.preferred for merge in merges))

    alone = replace(case, earlier=[])
    assert not text.partition(". ")[2].startswith("An empty server"), text
    assert not re.search(", the pod would (be admitted|get)", text), (
        "the kubelet never decides on a pod again"
    )
    if "memorymanager" in cluster.pod(case.name).message:
        assert re.search("memory|hugepages", text.partition("An empty server")[0]), text
    if found := re.search(r"If (\w+) were deleted|Without (\w+), a new", text):
        assert goes_well(case.run(deleted=found[1] or found[2])), text
        assert case.is_daemon(found[1] or found[2]) == bool(found[2]), text
        yield "daemon" if found[2] else "blocker"
    if "An empty server would" in text:
        assert not goes_well(alone.run()), text
        yield "hopeless"
    elif "On an empty server" in text or found:
        assert goes_well(alone.run()), text
    there = alone if "on an empty server" in text else case
    if found := re.search(r"Without its init container (\w+)", text):
        assert [init["name"] for init in case.pod["spec"]["initContainers"]] == [found[1]]
        assert goes_well(there.without_init_containers().run()), text
        yield "init container"
    elif not admitted and not case.earlier and case.pod["spec"]["initContainers"]:
        is_named = re.search("setup|proxy", f"{text} {shown and shown[1]}")
        assert is_named or not goes_well(case.without_init_containers().run()), text
    if "If every device were healthy" in text:
        assert case.unhealthy
        if not there.earlier:  # With more GPUs, the earlier pods would be placed differently.
            assert goes_well(replace(there, unhealthy=()).run()), text
            yield "unhealthy"
    if found := re.search(r"reports (\d+) GPUs? as unhealthy", text):
        assert int(found[1]) == len(case.unhealthy)
    if "device plugin" in text:
        assert not case.has_nic_plugin, text
        assert NIC in text
        yield "no plugin"


def resized(case, sizes):
    changed = replace(case, pod=deepcopy(case.pod))
    spec = changed.pod["spec"]
    containers = {each["name"]: each["resources"] for each in (*spec["initContainers"], *spec["containers"])}
    for amount, resource, name, old in sizes:
        amounts = containers[name or "main"]
        field = "requests" if resource in amounts.get("requests", {}) else "limits"
        assert amounts[field][resource or "cpu"] == old
        amounts[field][resource or "cpu"] = amount
    return changed


def check_fix(case, cluster):
    fix = cluster.alignment(case.name, fix=True).alt.partition("A fix that works")[2]
    changed, deleted = case, None
    if sizes := re.findall(r"(\d+\w*) (?:CPUs?|of (\S+))(?: in (\w+))? instead of (\w+)", fix):
        changed = resized(case, sizes)
        yield from (f"resize {resource or 'cpu'}" for _, resource, _, _ in sizes)
        for spare in sizes if len(sizes) > 1 else ():
            fewer = resized(case, [size for size in sizes if size != spare])
            assert fewer.run().pod(case.name).phase != "Running", fix
            yield "needed"
    elif found := re.search(r"Move (\w+) ", fix):
        deleted = found[1]
        assert not case.is_daemon(deleted), fix
        yield "move"
    elif (found := re.search(r"topologyManager(Scope|Policy) to ([-a-z]+)", fix)) and not case.earlier:
        # A new cluster with this setting would place the earlier pods differently.
        changed = replace(case, settings={**case.settings, found[1].lower(): found[2]})
        yield "setting"
    else:
        return
    assert changed.run(deleted).pod(case.name).phase == "Running", fix


def check(seeds):
    """Check every pod of some random runs, and count the kinds of sentences that came up."""
    seen = Counter()
    for seed in seeds:
        cases = random_cases(Random(seed))
        cluster = cases[0].start()
        for case in cases:
            admitted = apply(cluster, case.pod).pod(case.name).phase == "Running"
            seen.update(check_cause(case, cluster))
            seen.update((check_alignment if admitted else check_fix)(case, cluster))
    return seen


@pytest.mark.slow
def test_every_kind_of_sentence_is_true():
    kinds = {"everything", "CPUs", "split", "blocker", "hopeless", "move", "setting"}
    kinds |= {"daemon", "init container", "unhealthy", "no plugin", "needed"}
    assert check(range(30)).keys() >= kinds | {f"resize {resource}" for resource in ("cpu", "memory", PAGES)}
