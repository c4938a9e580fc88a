"""Find free GPUs that a pod can't use, because they come from another vendor or are offered in another way."""

import re
from collections.abc import Collection, Iterator
from contextlib import suppress
from itertools import islice

from kubedev.api.types.resource_claims import DeviceRequest, ResourceClaim
from kubedev.scheduler.dra.pools import PoolDevice, gather_pools
from kubedev.scheduler.dra.selection import RequestData, find_selector_mismatch
from kubedev.scheduler.dra.steps import AllocationError
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why.remedies.other_resources import free_by_node, whole_device_resource
from kubedev.tools.why.wording import abbreviate

GPU_RESOURCE = re.compile(
    r".*/.*gpu(?!.*(mem|core)).*|gpu\.intel\.com/(i915|xe)|(nvidia|amd)\.com/([a-z_-]+\d\d.*|(.*_)?[tlap]\d.*)"
    r"|.*/(gaudi|tpu|neuron|mlu|dcu|ascend)(?!.*mem).*|aliyun\.com/gpu-mem|tencent\.com/vcuda-core",
    re.IGNORECASE,
)
"""Matches the resources that count GPUs and other accelerators, including a model's name such as `nvidia.com/A100`."""
GPU_DRIVER = re.compile("gpu|gaudi|tpu|neuron")
"""Matches a part of the name of a DRA driver or a DeviceClass for such devices."""
MAX_DEVICES = 2000
"""How many free devices to test against each DeviceClass."""


def is_gpu(resource: str) -> bool:
    """Return whether a resource stands for GPUs or for parts of them."""
    return bool(GPU_RESOURCE.fullmatch(whole_device_resource(resource)))


def describe_free_gpu_resources(view: SchedulerView, requested: Collection[str]) -> Iterator[str]:
    """Yield a line for each GPU resource that has room, apart from the requested resources and their siblings.

    Other vendors' GPUs are only worth mentioning if the cluster has none from the vendor that the pod asks for.
    """
    known = set(map(whole_device_resource, requested))
    amounts = (pair for info in view.nodes for pair in info.allocatable.scalar_resources.items())
    offered = list(filter(is_gpu, sorted({name for name, amount in amounts if amount})))
    vendors = tuple(f"{name.partition('/')[0]}/" for name in requested)
    for name in [name for name in offered if name.startswith(vendors)] or offered:
        if whole_device_resource(name) not in known and (free := free_by_node(view, name)):
            yield f"{name}: {sum(free.values())} free on {abbreviate(list(free), 4)}"


def describe_free_device_classes(view: SchedulerView) -> Iterator[str]:
    """Yield a line for each DeviceClass that has unallocated GPUs, or for each driver if the input has no classes."""
    classes = view.state.listers.claims.classes
    devices = list(islice(_free_gpus(view), MAX_DEVICES))
    if not classes:
        for driver in sorted({device.slice.driver for _, device in devices}):
            nodes = dict.fromkeys(node for node, device in devices if device.slice.driver == driver)
            names = abbreviate(list(nodes), 4)
            yield f"The driver {driver} has devices on {names}, but the input has no DeviceClasses."
    for name in sorted(classes):
        request = RequestData(ResourceClaim(name), DeviceRequest(name), classes[name], "")
        free = {}
        for node, device in devices:
            with suppress(AllocationError):
                if find_selector_mismatch(request, device) is None:
                    free[device.id] = node
        if free:
            count = f"at least {len(free)}" if len(devices) == MAX_DEVICES else len(free)
            yield f"DeviceClass {name}: {count} free on {abbreviate(list(dict.fromkeys(free.values())), 4)}"


def _free_gpus(view: SchedulerView) -> Iterator[tuple[str, PoolDevice]]:
    claims = view.state.listers.claims
    slices, in_use = tuple(one for one in claims.offered() if GPU_DRIVER.search(one.driver)), claims.in_use()
    if not slices:
        return
    for info in view.nodes:
        with suppress(ValueError):  # an invalid node selector
            for pool in gather_pools(slices, info.node):
                yield from (
                    (info.name, one) for one in pool.devices if one.device.basic and one.id not in in_use
                )
