"""`kubedev devices`: show which containers hold a node's devices, CPUs and memory.

The command calls the PodResources API of a real or simulated kubelet. On a real node, it needs permission to open
/var/lib/kubelet/pod-resources/kubelet.sock. A holder is a container that a resource is assigned to.
"""

import os
import stat
import sys
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from kubedev._errors import KubedevError
from kubedev.api.messages import RpcError
from kubedev.api.podresources import (
    AllocatableResourcesRequest,
    AllocatableResourcesResponse,
    ListPodResourcesRequest,
    ListPodResourcesResponse,
)
from kubedev.console import Parser, escape_control_chars, json_line, report_error
from kubedev.kubelet.cpu.cpuset import format_cpus
from kubedev.wire.rpc.pod_resources import UNDECODABLE, ask_pod_resources
from kubedev.wire.socket_dir import SocketDirectoryError, require_unix_sockets

__all__ = ["by_numa_node", "format_table", "main", "query_kubelet"]

DEFAULT_SOCKET = "/var/lib/kubelet/pod-resources/kubelet.sock"

SOCKET_HINT = (
    f"Pass a kubelet's PodResources socket to --socket. It is {DEFAULT_SOCKET} on a real node, and "
    "DIR/pod-resources/kubelet.sock for `kubedev kubelet --dir DIR`."
)
NO_RESOURCES_MESSAGE = (
    "The kubelet reports no devices, exclusive CPUs or pinned memory.\n"
    "Devices from DRA drivers appear only while a pod holds them, and by default only from Kubernetes 1.34 on."
)

Row = dict[str, Any]


class KubeletQueryError(KubedevError):
    """The kubelet can't be queried. The message says why and what to do about it."""


def query_kubelet(socket: str) -> tuple[ListPodResourcesResponse, AllocatableResourcesResponse | None]:
    """Return the pods' resources and the node's allocatable resources.

    The second value is None if the kubelet doesn't support GetAllocatableResources. Raises KubeletQueryError, or
    SocketDirectoryError if the path is too long for a socket.
    """
    path = socket.removeprefix("unix://")
    try:
        mode = os.stat(path).st_mode
    except PermissionError:
        raise KubeletQueryError(
            f"no permission to open {path}. Run the command as root or as the socket's owner."
        ) from None
    except (OSError, ValueError):
        raise KubeletQueryError(f"there is no socket at {path or 'an empty path'}. {SOCKET_HINT}") from None
    if not stat.S_ISSOCK(mode):
        kind = "a directory" if stat.S_ISDIR(mode) else "a file"
        raise KubeletQueryError(f"{path} is {kind}, not a socket. {SOCKET_HINT}")
    listed, allocatable = ask_pod_resources(path, ListPodResourcesRequest(), AllocatableResourcesRequest())
    if isinstance(listed, RpcError):
        raise KubeletQueryError(_describe_rpc_error(path, "List", listed))
    if isinstance(allocatable, RpcError):
        # A kubelet returns one of these two gRPC codes if the call is disabled, or if the kubelet is too old.
        if allocatable.code not in ("Unknown", "Unimplemented"):
            raise KubeletQueryError(_describe_rpc_error(path, "GetAllocatableResources", allocatable))
        return listed, None
    return listed, allocatable


def _describe_rpc_error(path: str, method: str, error: RpcError) -> str:
    """Return the error message for a failed call, with advice that fits its cause."""
    if error.message.startswith(UNDECODABLE):
        return (
            f"{path} responded to {method}, but the response can't be decoded ({error}). "
            "Either it is damaged, or one of its strings, such as a device ID, isn't valid UTF-8."
        )
    if error.code == "Unimplemented":
        return f"{path} doesn't serve the PodResources API ({error}). {SOCKET_HINT}"
    if error.code in ("Unavailable", "DeadlineExceeded"):
        return f"no kubelet answers at {path} ({error}). Is it running, and do you have permission to use it?"
    return f"the {method} call to {path} failed: {error}"


def by_numa_node(listed: ListPodResourcesResponse, allocatable: AllocatableResourcesResponse | None) -> Row:
    """Combine the responses of List and GetAllocatableResources into the data for `--json`.

    `numa_nodes` lists each NUMA node's devices and memory, with the containers that hold them. Devices without
    topology information are under a node whose ID is null. A device's `allocatable` is true if the kubelet lists the
    device as healthy, and false otherwise. The field is null if the kubelet doesn't support GetAllocatableResources.

    `cpus` is separate because the API doesn't report a CPU's NUMA node. `claims` is present only if a container uses
    a ResourceClaim.
    """
    devices: dict[tuple[int | None, str, str], Row] = {}
    memory: dict[tuple[tuple[int, ...], str], Row] = {}
    cpus: list[Row] = []
    default_allocatable = None if allocatable is None else False
    if allocatable:
        for device in allocatable.devices:
            for key in _device_keys(device):
                devices[key] = {"allocatable": True, "holders": []}
        for block in allocatable.memory:
            memory[block.numa_nodes, block.memory_type] = {"allocatable": block.size, "holders": []}
    for pod in listed.pod_resources:
        for container in pod.containers:
            holder_ref = {"namespace": pod.namespace, "pod": pod.name, "container": container.name}
            for device in container.devices:
                for key in _device_keys(device):
                    entry = devices.setdefault(key, {"allocatable": default_allocatable, "holders": []})
                    entry["holders"].append(holder_ref)
            for block in container.memory:
                memory_key = block.numa_nodes, block.memory_type
                entry = memory.setdefault(memory_key, {"allocatable": None, "holders": []})
                entry["holders"].append({**holder_ref, "size": block.size})
            if container.cpu_ids:
                cpus.append({**holder_ref, "cpus": format_cpus(frozenset(container.cpu_ids))})
    nodes = sorted(
        {node for node, _, _ in devices} | {n for group, _ in memory for n in group},
        key=lambda node: (node is None, node),
    )
    claims = _claims(listed)
    return {
        "numa_nodes": [
            {
                "id": node,
                "devices": [
                    {"resource": resource, "id": id_, **row}
                    for (device_node, resource, id_), row in sorted(
                        devices.items(), key=lambda item: _device_sort_key(*item[0])
                    )
                    if device_node == node
                ],
                "memory": [
                    {"type": type_, "numa_nodes": list(group), **row}
                    for (group, type_), row in sorted(memory.items())
                    if node in group
                ],
            }
            for node in nodes
        ],
        "cpus": {
            "allocatable": format_cpus(frozenset(allocatable.cpu_ids)) if allocatable else None,
            "holders": cpus,
        },
        **({"claims": claims} if claims else {}),
    }


def _claims(listed: ListPodResourcesResponse) -> list[Row]:
    """Return each ResourceClaim once, with its devices and all the containers that share it."""
    claims: dict[tuple[str, str], Row] = {}
    for pod in listed.pod_resources:
        for container in pod.containers:
            holder = {"namespace": pod.namespace, "pod": pod.name, "container": container.name}
            for claim in container.dynamic_resources:
                namespace, name = claim.claim_namespace, claim.claim_name
                devices = [
                    {
                        "driver": device.driver_name,
                        "pool": device.pool_name,
                        "device": device.device_name,
                        "cdi_devices": list(device.cdi_devices),
                    }
                    for device in claim.claim_resources
                ]
                row: Row = {"namespace": namespace, "name": name, "devices": devices, "holders": []}
                holders = claims.setdefault((namespace, name), row)["holders"]
                if holder not in holders:
                    holders.append(holder)
    return [row for _, row in sorted(claims.items())]


def _device_keys(device: Any) -> Iterator[tuple[int | None, str, str]]:
    """Yield (NUMA node, resource, device ID) for each device in an entry, once for each of its NUMA nodes."""
    for node in device.numa_nodes or (None,):
        for id_ in device.device_ids:
            yield node, device.resource_name, id_


def _device_sort_key(node: int | None, resource: str, id_: str) -> tuple[str, int, str]:
    """Return a sort key that puts d2 before d10."""
    return resource, len(id_), id_


def format_table(report: Row) -> str:
    """Format the result of `by_numa_node` as a table."""
    lines = []
    for node in report["numa_nodes"]:
        lines.append("No NUMA node" if node["id"] is None else f"NUMA node {node['id']}")
        rows = [
            (d["resource"], d["id"], _format_holders(d["holders"], d["allocatable"])) for d in node["devices"]
        ]
        for block in node["memory"]:
            shared = "" if len(block["numa_nodes"]) == 1 else f" with {_other_nodes_text(block, node['id'])}"
            total = "" if block["allocatable"] is None else f" of {_format_size(block['allocatable'])}"
            used = _format_size(sum(holder["size"] for holder in block["holders"]))
            rows.append((block["type"] + shared, f"{used}{total}", _format_holders(block["holders"], True)))
        lines += _align_columns(rows)
    for claim in report.get("claims", ()):
        lines.append(f"ResourceClaim {claim['namespace']}/{claim['name']}")
        holders = _format_holders(claim["holders"], True)
        lines += _align_columns(
            [(name, holders) for name in map(_claimed_device_name, claim["devices"])]
            or [("no devices", holders)]
        )
    cpus = report["cpus"]
    if cpus["allocatable"] or cpus["holders"]:
        lines.append("CPUs")
        lines += _align_columns([(holder["cpus"], _holder_name(holder)) for holder in cpus["holders"]])
        if cpus["allocatable"] is not None:
            lines.append(f"  allocatable (free or in use): {cpus['allocatable']}")
    return "\n".join(lines or [NO_RESOURCES_MESSAGE])


def _claimed_device_name(device: Row) -> str:
    """Return `driver/pool/device`, or the CDI device names if the kubelet doesn't report the device's name."""
    if not device["device"]:
        return ", ".join(device["cdi_devices"]) or "unnamed device"
    return f"{device['driver']}/{device['pool']}/{device['device']}"


def _other_nodes_text(block: Row, node: int) -> str:
    return "NUMA " + ", ".join(str(other) for other in block["numa_nodes"] if other != node)


def _format_holders(holders: Iterable[Row], allocatable: bool | None) -> str:
    names = ", ".join(map(_holder_name, holders))
    if allocatable is False:
        return f"{names} (unhealthy or no longer listed)"
    return names or "free"


def _holder_name(holder: Row) -> str:
    return f"{holder['namespace']}/{holder['pod']}/{holder['container']}"


def _format_size(size: int) -> str:
    """Format a number of bytes with the largest binary unit that divides it, such as `512Mi`."""
    for unit, name in ((1 << 40, "Ti"), (1 << 30, "Gi"), (1 << 20, "Mi"), (1 << 10, "Ki")):
        if size and size % unit == 0:
            return f"{size // unit}{name}"
    return str(size)


def _align_columns(rows: Sequence[tuple[str, ...]]) -> list[str]:
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return [
        "  " + "  ".join(cell.ljust(w) for cell, w in zip(row, widths, strict=True)).rstrip() for row in rows
    ]


def main(argv: Sequence[str] | None = None) -> int:
    """Query the kubelet and print the result. Return 1 if the query fails."""
    parser = Parser(
        "kubedev devices",
        description="Show which containers hold a node's devices, CPUs, memory and ResourceClaims.",
    )
    parser.add_argument(
        "--socket",
        default=DEFAULT_SOCKET,
        metavar="PATH",
        help=f"the kubelet's PodResources socket (default: {DEFAULT_SOCKET})",
    )
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    options = parser.parse_args(argv)
    try:
        require_unix_sockets()
        report = by_numa_node(*query_kubelet(options.socket))
    except (KubeletQueryError, SocketDirectoryError) as error:
        return report_error("kubedev devices", str(error))
    print(json_line(report, indent=2) if options.json else escape_control_chars(format_table(report)))
    return 0


if __name__ == "__main__":
    sys.exit(main())
