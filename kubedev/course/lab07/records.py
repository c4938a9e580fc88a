"""Two diagrams of the kubelet's allocation records, which say which container has which device.

One compares the records with what the kubelet reports to monitoring agents. The other shows when the kubelet clears
`devicesToReuse`. The kubelet uses that map to track the devices of a pod's init containers, so that later containers in
the same pod can reuse those devices.
"""

from collections.abc import Collection, Sequence

from kubedev.api.podresources import ListPodResourcesRequest, ListPodResourcesResponse
from kubedev.core.holdings import who_holds
from kubedev.course.lab07.pods import ContainerSpec, trainer_manifest
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.kubelet import pod_resources
from kubedev.kubelet.kubelet_state import KubeletState
from kubedev.lab import Cluster, Step
from kubedev.views.drawing import WIDTH, Canvas, DeviceMark, Diagram, Table
from kubedev.views.formatting import natural_list

__all__ = ["WARMUP_POD", "cleanup_steps", "draw_pod_resources", "start_trainer"]

WARMUP_POD = (ContainerSpec("warmup", "init", 3), ContainerSpec("main", "app", 1))

_Rows = Sequence[tuple[str, Collection[str]]]
_RECORDS_HEADING = "The kubelet's allocation records"


def start_trainer(containers: Sequence[ContainerSpec], gpus: int = 4, name: str = "cluster") -> Cluster:
    """Start a node with GPUs, and create the pod `trainer`."""
    cluster = Cluster(nodes=1, name=name, transport="memory")
    cluster.start_plugin(GPU, devices=gpus, preferred_allocation=False)
    cluster.apply(trainer_manifest(containers))
    return cluster


def _records(kubelet: KubeletState) -> _Rows:
    """Return a ("pod / container", device IDs) row for each container that has devices."""
    rows: dict[str, list[str]] = {}
    for holding in who_holds(kubelet.devices):
        rows.setdefault(f"{kubelet.pods[holding.pod_uid].pod.name} / {holding.container}", []).append(
            holding.device
        )
    return list(rows.items())


def _draw_panels(title: str, caption: str, *panels: tuple[str, _Rows, DeviceMark]) -> Diagram:
    """Draw two panels side by side. Each is given as (heading, rows, the style in which to draw its devices)."""
    canvas, width = Canvas(height=150), (WIDTH - 20) / 2
    tables = []
    for index, (heading, rows, mark) in enumerate(panels):
        box = canvas.panel(index * (width + 20), 0, width, 150, heading, icon="file")
        for row, (owner, devices) in enumerate(rows):
            y = 72 + 44 * row
            canvas.text(box.x + 20, y, owner, mono=True)
            for n, device in enumerate(sorted(devices)):
                canvas.device(box.x + 210 + 42 * n, y, device, mark)
            if not devices:
                canvas.text(box.x + 195, y, "no devices", color="muted")
        listed = tuple((owner, natural_list(tuple(devices))) for owner, devices in rows)
        tables.append(Table(heading, ("Owner", "Devices"), listed))
    return Diagram(canvas, title, caption, tables=tables)


def draw_pod_resources() -> Diagram:
    """Compare the kubelet's records with what its PodResources API reports to a monitoring agent."""
    with start_trainer(WARMUP_POD) as cluster:
        (kubelet,) = cluster.state.kubelets.values()
    _, response = pod_resources.handle_request(kubelet, ListPodResourcesRequest())
    assert isinstance(response, ListPodResourcesResponse)
    reported = [
        (f"{pod.name} / {container.name}", [id_ for entry in container.devices for id_ in entry.device_ids])
        for pod in response.pod_resources
        for container in pod.containers
    ]
    allocated, listed = (
        {device for _, devices in rows for device in devices} for rows in (_records(kubelet), reported)
    )
    return _draw_panels(
        f"The pod holds {len(allocated)} GPUs, but monitoring sees {len(listed)}",
        f"The PodResources API leaves out regular init containers, "
        f"so {' and '.join(sorted(allocated - listed))} look free.",
        (_RECORDS_HEADING, _records(kubelet), "taken"),
        ("The PodResources API's answer", reported, "taken"),
    )


def cleanup_steps() -> list[Step]:
    """Show `devicesToReuse` before and after the kubelet admits another pod."""

    def draw(cluster: Cluster, title: str, caption: str) -> Diagram:
        (kubelet,) = cluster.state.kubelets.values()
        reusable = [
            (kubelet.pods[uid].pod.name, resources.get(GPU, ()))
            for uid, resources in kubelet.devices.devices_to_reuse.items()
        ]
        panels: tuple[tuple[str, _Rows, DeviceMark], ...] = (
            (_RECORDS_HEADING, _records(kubelet), "taken"),
            ("devicesToReuse", reusable, "reusable"),
        )
        return _draw_panels(title, caption, *panels)

    with start_trainer(WARMUP_POD) as cluster:
        before = draw(
            cluster,
            "After `trainer` is admitted, two GPUs are left over",
            "Every container in the pod already has its GPUs, so none of them will reuse these two.",
        )
        cluster.apply(pod_manifest("web", {"cpu": 1}))
        after = draw(
            cluster,
            "Admitting `web` deletes the leftover entry, but frees no GPUs",
            "`web` doesn't even ask for a GPU. The allocation records haven't changed, so `trainer` keeps all three.",
        )
    return [Step("One pod", before), Step("Another pod", after)]
