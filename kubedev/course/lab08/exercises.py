"""Lab 08's exercises: restore allocations from a checkpoint, and repair a node after a reboot."""

import json
from collections.abc import Callable
from random import Random
from typing import Any

from kubedev.core import device_manager
from kubedev.core.checkpoint import CheckpointData, PodDevicesEntry, marshal_checkpoint
from kubedev.course.lab08.clusters import start_cluster
from kubedev.course.pod_manifest import GPU
from kubedev.lab import Exercise, Mistake

__all__ = ["restore_allocations", "restore_allocations_exercise"]

NIC = "example.com/nic"
Entries = list[dict[str, Any]]
"""The checkpoint's allocations. Each has a "PodUID", a "ResourceName" and its "DeviceIDs" by NUMA node."""
Registered = dict[str, list[str]]
"""The device IDs that the checkpoint lists for each resource."""
Restored = tuple[dict[str, set[str]], dict[str, set[str]]]
"""The allocated device IDs and the healthy device IDs, each by resource."""


def restore_allocations(entries: Entries, registered: Registered) -> Restored:
    """Return (allocated, healthy) for a kubelet that has just read its checkpoint."""
    allocated: dict[str, set[str]] = {}
    for entry in entries:
        devices = allocated.setdefault(entry["ResourceName"], set())
        for ids in entry["DeviceIDs"].values():
            devices.update(ids)

    # Keep each resource's name, but wait for its plugin to say which devices work.
    healthy: dict[str, set[str]] = {resource: set() for resource in registered}
    return allocated, healthy


def _ask_kubelet(entries: Entries, registered: Registered) -> Restored:
    """Turn the arguments into a checkpoint, start a device manager from it, and return (allocated, healthy)."""
    records = tuple(
        PodDevicesEntry(
            entry["PodUID"],
            "main",
            entry["ResourceName"],
            {int(node): tuple(ids) for node, ids in entry["DeviceIDs"].items()},
            b"",
        )
        for entry in entries
    )
    text = marshal_checkpoint(CheckpointData(records, {name: tuple(ids) for name, ids in registered.items()}))
    state = device_manager.restart(text, now=0)
    return (
        {resource: set(ids) for resource, ids in state.allocated_devices.items()},
        {resource: set(ids) for resource, ids in state.healthy_devices.items()},
    )


def _entry(pod: str, ids: dict[str, list[str]], resource: str = GPU) -> dict[str, object]:
    return {"PodUID": pod, "ResourceName": resource, "DeviceIDs": ids}


def _random_case(random: Random) -> dict[str, object]:
    entries, registered = [], {}
    for resource, prefix in [(GPU, "d"), (NIC, "nic")][: random.randint(1, 2)]:
        count = random.choice([2, 4, 6])
        registered[resource] = [f"{prefix}{n}" for n in range(count)]
        owners = [random.choice(["trainer", "inference", "", ""]) for _ in range(count)]
        for pod in sorted(set(owners) - {""}):
            ids: dict[str, list[str]] = {}
            for n in (n for n, owner in enumerate(owners) if owner == pod):
                ids.setdefault(str(2 * n // count), []).append(f"{prefix}{n}")
            entries.append(_entry(pod, ids, resource))
    return {"entries": entries, "registered": registered}


def _trusts_the_file(entries: Entries, registered: Registered) -> Restored:
    return restore_allocations(entries, registered)[0], {name: set(ids) for name, ids in registered.items()}


def _keeps_the_last_entry(entries: Entries, registered: Registered) -> Restored:
    return restore_allocations(list({entry["ResourceName"]: entry for entry in entries}.values()), registered)


def _reads_one_numa_node(entries: Entries, registered: Registered) -> Restored:
    truncated = [{**entry, "DeviceIDs": dict(list(entry["DeviceIDs"].items())[:1])} for entry in entries]
    return restore_allocations(truncated, registered)


def _judge(case: Any, actual: Any) -> str | None:
    """Return what is wrong with the student's result, or None if it is correct.

    The IDs can be in any kind of collection. `allocated` may also have an empty entry for a resource that no pod holds.
    """
    if not (
        isinstance(actual, tuple | list)
        and len(actual) == 2
        and all(isinstance(part, dict) for part in actual)
    ):
        return "Return two dicts, as in `return allocated, healthy`."
    for name, expected, given in zip(("allocated", "healthy"), _ask_kubelet(**case), actual, strict=True):
        for resource, ids in given.items():
            if not isinstance(ids, set | frozenset | list | tuple) or not all(
                isinstance(i, str) for i in ids
            ):
                return f"The value for `{resource}` in `{name}` should be a set of device IDs."
        if missing := sorted(expected.keys() - given.keys()):
            return f"Your dict `{name}` is missing the key `{missing[0]}`."
        unused = set(case["registered"]) - set(expected)
        if {key: set(ids) for key, ids in given.items() if ids or key not in unused} != expected:
            return f"Your `{name}` differs from the kubelet's."
    return None


def _restore_the_labs_node(restore: Callable[[Entries, Registered], Restored]) -> str:
    with start_cluster() as cluster:
        data = json.loads(cluster.checkpoint())["Data"]
    allocated, healthy = restore(data["PodDeviceEntries"], data["RegisteredDevices"])
    held = " and ".join(sorted(allocated[GPU]))
    return (
        f"Your function has read the checkpoint from the start of this lab. It keeps **{held}** "
        f"for `trainer`, so no other pod can get them. It counts **{len(healthy[GPU])} healthy GPUs**, which is what "
        "the node reports as allocatable until the plugin sends its list."
    )


def restore_allocations_exercise() -> Exercise:
    """Have the student rebuild the kubelet's two sets of devices from a checkpoint."""
    registered = {GPU: ["d0", "d1"]}
    return Exercise(
        solution=restore_allocations,
        reference=_ask_kubelet,
        random_case=_random_case,
        examples=[
            {"entries": entries, "registered": registered}
            for entries in (
                [],
                [_entry("trainer", {"0": ["d0"]})],
                [_entry("inference", {"1": ["d2"]})],  # d2 was unhealthy, but it is still allocated.
                [_entry("trainer", {"0": ["d0"], "1": ["d1"]})],
                [_entry("trainer", {"0": ["d0"]}), _entry("inference", {"1": ["d1"]})],
            )
        ],
        judge=_judge,
        after_pass=_restore_the_labs_node,
        judge_note="Lists work as well as sets.",
        sort_key=lambda case: (not case["entries"], len(str(case))),
        may_mutate=True,
        hints=[
            "Each entry's `\"DeviceIDs\"` is a dict of lists. Add all of their IDs to the resource's set.",
            "What did the kubelet know about healthy devices in step 3 of the tour?",
            "`healthy` needs a key for every resource in `registered`, and each value is an empty set.",
        ],
        mistakes=[
            Mistake(
                _trusts_the_file,
                "A GPU could have failed while the kubelet was down. Can the kubelet trust its old list?",
            ),
            Mistake(
                _keeps_the_last_entry,
                "Several pods can hold the same resource. Does one entry overwrite another?",
            ),
            Mistake(
                _reads_one_numa_node, 'A container can have devices under several keys of `"DeviceIDs"`.'
            ),
            Mistake(
                lambda entries, registered: (restore_allocations(entries, registered)[0], {}),
                "The kubelet doesn't trust the IDs in `registered`, but it does remember the resource names.",
            ),
        ],
    )
