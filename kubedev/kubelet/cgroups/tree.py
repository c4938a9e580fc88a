"""A node's cgroup v2 tree, with the files of each cgroup.

The top cgroup is named `kubepods` and contains all pods. Below it are the cgroups for QoS classes, pods and containers.
The tree shows how the requests and limits in pod specs turn into kernel settings.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from kubedev.api.names import MEMORY, is_huge_page_resource_name
from kubedev.api.objects import Node, Pod
from kubedev.api.qos import BEST_EFFORT, BURSTABLE, GUARANTEED, get_pod_qos
from kubedev.kubelet.cgroups.conversions import (
    HUGE_PAGE_SIZES,
    ResourceConfig,
    cgroup_config,
    cgroup_v2_files,
)
from kubedev.kubelet.cgroups.node_allocatable import NodeAllocatableConfig, node_allocatable_absolute
from kubedev.kubelet.cgroups.pod_cgroup import CgroupSettings, container_resources, resource_config_for_pod
from kubedev.kubelet.cgroups.qos_cgroups import CgroupTree, update_cgroups

__all__ = ["Cgroup", "cgroups_of_node"]


@dataclass(frozen=True, slots=True)
class Cgroup:
    """One cgroup in the tree. `kind` is `node`, the name of a QoS class, `pod`, or `container`.

    For a container, `path` is the path of its pod's cgroup. The container's own cgroup is one level below that, but its
    name is up to the container runtime.

    `files` maps each file name to its content. `oom_score_adj` is separate, because it is a property of the container's
    processes and not a cgroup file. Huge page files are omitted unless the pod requests huge pages.
    """

    kind: str
    name: str
    path: str
    files: Mapping[str, str]
    oom_score_adj: int | None = None
    children: tuple["Cgroup", ...] = field(default=())

    def walk(self) -> Iterator["Cgroup"]:
        """Yield this cgroup and all its descendants."""
        yield self
        for child in self.children:
            yield from child.walk()


def cgroups_of_node(
    node: Node,
    pods: Sequence[Pod],
    config: NodeAllocatableConfig,
    tree: CgroupTree | None = None,
    unthrottled: frozenset[tuple[str, str]] = frozenset(),
) -> Cgroup:
    """Build the cgroup tree for the pods running on a node. Guaranteed pods are direct children of kubepods.

    `unthrottled` has a (pod UID, container name) pair for each container with exclusive CPUs. Those containers get no
    CPU quota.
    """
    tree = tree or CgroupTree()
    memory = node.capacity[MEMORY].value() if MEMORY in node.capacity else 0
    settings = CgroupSettings(memory_capacity=memory, unthrottled=unthrottled)
    classes = update_cgroups(pods)
    by_class = {
        qos: tuple(_pod_cgroup(pod, settings, tree) for pod in pods if get_pod_qos(pod).qos_class == qos)
        for qos in (GUARANTEED, BURSTABLE, BEST_EFFORT)
    }
    qos_cgroups = tuple(
        Cgroup(qos, qos.lower(), tree.path(tree.of_class(qos)), _files(classes[qos]), children=by_class[qos])
        for qos in (BURSTABLE, BEST_EFFORT)
    )
    limits = cgroup_config(node_allocatable_absolute(node.capacity, config)) or ResourceConfig()
    children = by_class[GUARANTEED] + qos_cgroups
    return Cgroup("node", "kubepods", tree.path(tree.kubepods), _files(limits), children=children)


def _files(config: ResourceConfig) -> dict[str, str]:
    return cgroup_v2_files(config, {})


def _pod_cgroup(pod: Pod, settings: CgroupSettings, tree: CgroupTree) -> Cgroup:
    # Simulated pod UIDs look like namespace/name, which isn't a valid cgroup name.
    path = tree.path(tree.of_pod(replace(pod, uid=re.sub("[/_#]", "-", pod.uid))))
    containers = (*pod.init_containers, *pod.containers)
    uses_huge_pages = any(
        is_huge_page_resource_name(name) for container in containers for name in container.limits
    )
    resources = [(container.name, container_resources(pod, container, settings)) for container in containers]
    return Cgroup(
        "pod",
        pod.name,
        path,
        cgroup_v2_files(resource_config_for_pod(pod, settings), HUGE_PAGE_SIZES if uses_huge_pages else {}),
        children=tuple(
            Cgroup(
                "container",
                name,
                path,
                _files(linux_resources.config()),
                linux_resources.oom_score_adj,
            )
            for name, linux_resources in resources
        ),
    )
