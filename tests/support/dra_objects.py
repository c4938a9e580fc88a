"""Manifests of resource.k8s.io/v1 objects."""

from tests.support.builders import pod_document

API, DRIVER = "resource.k8s.io/v1", "gpu.example.com"
ADMIN_NAMESPACE = {
    "apiVersion": "v1",
    "kind": "Namespace",
    "metadata": {"name": "admin", "labels": {"resource.kubernetes.io/admin-access": "true"}},
}


def manifest_of(kind, name, spec, namespace=None, api=API):
    """Return a manifest of any kind. The API version defaults to resource.k8s.io/v1."""
    metadata = {"name": name, **({"namespace": namespace} if namespace else {})}
    return {"apiVersion": api, "kind": kind, "metadata": metadata, "spec": spec}


def selectors(*expressions):
    """Return a CEL selector for each expression."""
    return [{"cel": {"expression": expression}} for expression in expressions]


def device_class(name="gpu", driver=DRIVER, **spec):
    """Return a DeviceClass that selects all of a driver's devices."""
    return manifest_of("DeviceClass", name, {"selectors": selectors(f"device.driver == '{driver}'"), **spec})


def gpu(gigabytes=40, numa=0, **fields):
    """Return a device for `resource_slice`, with a memory capacity and a NUMA node attribute."""
    return {
        "attributes": {"numa": {"int": numa}},
        "capacity": {"memory": {"value": f"{gigabytes}Gi"}},
        **fields,
    }


def memory_at_least(gigabytes):
    """Return a CEL expression that matches devices with at least this much memory."""
    return f"device.capacity['{DRIVER}'].memory.compareTo(quantity('{gigabytes}Gi')) >= 0"


def resource_slice(node, *devices, driver=DRIVER, **spec):
    """Return a node's ResourceSlice. The devices are named d0, d1, and so on."""
    named = [{"name": f"d{number}", **device} for number, device in enumerate(devices)]
    pool = {"name": node, "generation": 1, "resourceSliceCount": 1}
    body = {"driver": driver, "nodeName": node, "pool": pool, "devices": named, **spec}
    return manifest_of("ResourceSlice", f"{node}-{driver}", body)


def subrequest(name, *expressions, **fields):
    """Return one alternative for `first_available`, which asks for a GPU that matches the CEL expressions."""
    return {"name": name, "deviceClassName": "gpu", "selectors": selectors(*expressions), **fields}


def request(name, *expressions, **fields):
    """Return an `exactly` request for a GPU that matches the CEL expressions."""
    body = subrequest(name, *expressions, **fields)
    return {"name": body.pop("name"), "exactly": body}


def first_available(name, *subrequests):
    """Return a request that gets the first of its subrequests that can be satisfied."""
    return {"name": name, "firstAvailable": list(subrequests)}


def claim(name, *requests, namespace="default", **fields):
    """Return a ResourceClaim. Keywords such as `constraints` become fields of `spec.devices`."""
    return manifest_of("ResourceClaim", name, {"devices": {"requests": list(requests), **fields}}, namespace)


def template(name, *requests, namespace="default"):
    """Return a ResourceClaimTemplate that generates claims with these requests."""
    return manifest_of("ResourceClaimTemplate", name, {"spec": claim(name, *requests)["spec"]}, namespace)


def pod_with_claim(name, source, namespace="default", field="resourceClaimName"):
    """Return a pod that uses the claim called `source`. To use a template instead, set `field`."""
    container = {"resources": {"claims": [{"name": "gpu"}]}}
    claims = [{"name": "gpu", field: source}]
    return pod_document(name, namespace=namespace, container=container, resourceClaims=claims)
