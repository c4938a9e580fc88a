"""The kubelet's part of Dynamic Resource Allocation (DRA), which passes claimed devices to containers.

The DRA driver is simulated by a plain function instead of a gRPC service. The simulated kubelet doesn't save the
driver's responses in a checkpoint file, because it can simply call that function again after a restart.

A container's *run options* are the environment variables, mounts, and devices that the runtime starts it with.

Source: `pkg/kubelet/cm/dra/manager.go: prepareResources, GetResources`.
"""

from collections.abc import Collection, Mapping
from itertools import groupby

from kubedev.api.gocompat.text import quote
from kubedev.api.immutable import replace
from kubedev.api.objects import Container, Pod
from kubedev.api.types.resource_claims import DeviceResult, ResourceClaim
from kubedev.core.run_options import DeviceRunContainerOptions
from kubedev.deviceplugin.dra_driver import prepare_devices

__all__ = ["PREPARE_FAILED", "add_claimed_devices"]

PREPARE_FAILED = "FailedPrepareDynamicResources"


def add_claimed_devices(
    options: DeviceRunContainerOptions | None,
    pod: Pod,
    container: Container,
    claims: Mapping[str, ResourceClaim],
    drivers: Collection[str],
) -> DeviceRunContainerOptions | None:
    """Add a container's claimed devices to its run options.

    `claims` is keyed by each claim's name in the pod spec, and `drivers` lists the registered DRA drivers.
    Raises ValueError if any of the pod's claims isn't ready.
    """
    results = {
        name: _ready_devices(pod, name, claims, drivers)
        for name in (entry.name for entry in pod.resource_claims)
    }
    for name, request in container.claims:
        requested = [
            device for device in results.get(name, ()) if request in ("", device.request.partition("/")[0])
        ]
        for driver, devices in groupby(requested, lambda device: device.driver):
            names, envs = prepare_devices(driver, name, list(devices))
            options = options or DeviceRunContainerOptions()
            options = replace(
                options, envs=(*options.envs, *envs), cdi_devices=(*options.cdi_devices, *names)
            )
    return options


def _ready_devices(
    pod: Pod, name: str, claims: Mapping[str, ResourceClaim], drivers: Collection[str]
) -> tuple[DeviceResult, ...]:
    """Return the devices allocated to one of the pod's claims.

    Raises ValueError if the claim isn't allocated, isn't reserved for the pod, or needs a driver that hasn't
    registered. The error messages are the real kubelet's.
    """
    pod_claim = next(entry for entry in pod.resource_claims if entry.name == name)
    claim_name = pod_claim.resource_claim_name or pod.resource_claim_statuses.get(name)
    if claim_name is None and name in pod.resource_claim_statuses:
        return ()  # the pod's status says that no ResourceClaim is needed
    if claim_name is None:
        pod_label = f'pod "{pod.namespace}/{pod.name}"'
        raise ValueError(f"prepare resource claim: {pod_label}: ResourceClaim not created yet")
    claim = claims.get(name)
    if claim is None:
        missing = f"resourceclaims.resource.k8s.io {quote(claim_name)} not found"
        raise ValueError(
            f"failed to fetch ResourceClaim {claim_name} referenced by pod {pod.name}: {missing}"
        )
    if all(consumer.uid != pod.uid for consumer in claim.reserved_for):
        claim_label = f"resource claim {claim.name}({claim.uid})"
        raise ValueError(f"pod {pod.name}({pod.uid}) is not allowed to use {claim_label}")
    if claim.allocation is None:
        raise ValueError(f"locked cache operation: claim {claim.key}: not allocated")
    for device in claim.allocation.devices:
        if device.driver not in drivers:
            missing = f"plugin name {device.driver} not found in the list of registered DRA plugins"
            raise ValueError(f"failed to get gRPC client for driver {device.driver}: {missing}")
    return claim.allocation.devices
