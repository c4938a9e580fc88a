"""The cpu_manager_state checkpoint file, which preserves CPU assignments across kubelet restarts.

If the file is corrupt or was written under a different policy, the kubelet won't start until an operator deletes
the file. The device manager, by contrast, ignores a corrupt checkpoint.

Source: `pkg/kubelet/cm/cpumanager/state/{checkpoint,state_checkpoint}.go`.
"""

from collections.abc import Mapping
from typing import Any

from kubedev._errors import KubedevError
from kubedev.api.gocompat.json import JSONError, Reader, map_of, struct, text, uint64, unmarshal
from kubedev.api.gocompat.json import quote as json_quote
from kubedev.api.gocompat.text import fnv_32a, quote
from kubedev.kubelet.cpu.cpuset import CPUSet, CPUSetError, format_cpus, parse_cpus

__all__ = ["CPU_MANAGER_STATE_PATH", "Assignments", "CPUManagerError", "read_state", "write_state"]

CPU_MANAGER_STATE_PATH = "/var/lib/kubelet/cpu_manager_state"

# Each container's exclusive CPUs, by pod UID and container name.
Assignments = Mapping[str, Mapping[str, CPUSet]]


class CPUManagerError(KubedevError, ValueError):
    """A CPU Manager error that stops the kubelet from starting. The message is Kubernetes' own."""


# Writing


def write_state(policy: str, default: CPUSet, assignments: Assignments) -> str:
    """Return the content of the checkpoint file."""
    entries = {
        uid: {container: format_cpus(cpus) for container, cpus in containers.items()}
        for uid, containers in assignments.items()
    }
    members = [f'"policyName":{json_quote(policy)}', f'"defaultCpuSet":{json_quote(format_cpus(default))}']
    if entries:
        members.append(f'"entries":{_json(entries)}')
    members.append(f'"checksum":{_checksum(policy, format_cpus(default), entries, _V2_ENTRIES_TYPE)}')
    return f"{{{','.join(members)}}}"


def _json(value: Mapping[str, Any] | str) -> str:
    if isinstance(value, str):
        return json_quote(value)
    return f"{{{','.join(f'{json_quote(key)}:{_json(value[key])}' for key in sorted(value))}}}"


# The checksum. Kubernetes prints the data with Go's spew library and hashes that text, Go type names included.

_V2_ENTRIES_TYPE = "map[string]map[string]string"
_V1_ENTRIES_TYPE = "map[string]string"


def _checksum(policy: str, default: str, entries: Mapping[str, Any] | None, go_type: str) -> int:
    return fnv_32a(
        f"(*state.CPUManagerCheckpoint){{PolicyName:(string){policy} DefaultCPUSet:(string){default} "
        f"Entries:({go_type}){_spew(entries)} Checksum:(checksum.Checksum)0}}"
    )


def _spew(value: Mapping[str, Any] | str | None) -> str:
    if value is None:
        return "<nil>"
    if isinstance(value, str):
        return value
    return f"map[{' '.join(f'{key}:{_spew(value[key])}' for key in sorted(value))}]"


# Reading


def read_state(
    source: str,
    policy: str,
    path: str = CPU_MANAGER_STATE_PATH,
    containers: Mapping[str, tuple[str, str]] | None = None,
) -> tuple[CPUSet, Assignments]:
    """Parse a checkpoint into the shared CPUs and the assignments. Raises CPUManagerError if it is invalid.

    `containers` maps the runtime's container IDs to (pod UID, container name). It is needed for files written by
    Kubernetes 1.17 or earlier, which were keyed by container ID.
    """
    try:
        return _restore(source, policy, containers or {})
    except (CPUManagerError, JSONError) as error:
        raise CPUManagerError(
            f"could not restore state from checkpoint: {error}, please drain this node and delete the CPU "
            f"manager checkpoint file {quote(path)} before restarting Kubelet"
        ) from None


def _restore(
    source: str, policy: str, containers_by_id: Mapping[str, tuple[str, str]]
) -> tuple[CPUSet, Assignments]:
    """Parse a checkpoint in either format version, and check its policy. Go: `restoreState`."""
    try:
        document = _parse_and_verify(source, map_of(_text_in_map), _V1_ENTRIES_TYPE)
    except (CPUManagerError, JSONError):
        document = _parse_and_verify(source, map_of(map_of(_text_in_map)), _V2_ENTRIES_TYPE)
    entries = document["entries"] or {}
    if any(isinstance(cpus, str) for cpus in entries.values()):
        entries = _migrate_entries(entries, containers_by_id)
    saved_policy = document["policyName"]
    if saved_policy != policy:
        raise CPUManagerError(
            f"configured policy {quote(policy)} differs from state checkpoint policy {quote(saved_policy)}"
        )
    default = _parse_saved_cpus("default cpu set", document["defaultCpuSet"])
    assignments = {
        uid: {
            name: _parse_saved_cpus("cpuset", cpus, f" for container {quote(name)} in pod {quote(uid)}")
            for name, cpus in (containers or {}).items()
        }
        for uid, containers in entries.items()
    }
    return default, assignments


def _migrate_entries(
    entries: Mapping[str, str], containers_by_id: Mapping[str, tuple[str, str]]
) -> dict[str, dict[str, str]]:
    """Key the entries by pod UID and container name, not by container ID. Go: `migrateV1CheckpointToV2Checkpoint`."""
    pods: dict[str, dict[str, str]] = {}
    for container_id, cpus in sorted(entries.items()):
        if container_id not in containers_by_id:
            raise CPUManagerError(
                "error migrating v1 checkpoint state to v2 checkpoint state: "
                f"containerID '{container_id}' not found in initial containers list"
            )
        uid, name = containers_by_id[container_id]
        pods.setdefault(uid, {})[name] = cpus
    return pods


def _parse_and_verify(source: str, entries: Reader, go_type: str) -> dict[str, Any]:
    """Parse the file in one format version and verify its checksum. A missing or zero checksum is accepted."""
    fields = {"policyName": text, "defaultCpuSet": text, "entries": entries, "checksum": uint64}
    empty = {"policyName": "", "defaultCpuSet": "", "entries": {}, "checksum": 0}
    document: dict[str, Any] = unmarshal(source, struct(fields), empty)
    actual = _checksum(document["policyName"], document["defaultCpuSet"], document["entries"], go_type)
    if document["checksum"] not in (0, actual):
        raise CPUManagerError("checkpoint is corrupted")
    return document


def _text_in_map(value: Any, existing: Any, path: str) -> Any:
    """Read a string in a map. Go starts each map entry from the empty string, so the previous value is ignored."""
    return text(value, "", path)


def _parse_saved_cpus(label: str, cpus: str, location: str = "") -> CPUSet:
    try:
        return parse_cpus(cpus)
    except CPUSetError as error:
        raise CPUManagerError(f"could not parse {label} {quote(cpus)}{location}: {error}") from None
