"""The objects that the stories apply. Each pod has the label `app`, with its own name or its workload's."""

from tests.conformance.cluster.real_cluster import GPU


def container(name, image, gpus=0, **fields):
    resources = {"limits": {GPU: str(gpus)}} if gpus else {}
    return {"name": name, "image": f"example.com/{image}:1", "resources": resources, **fields}


def pod(name, gpus=0, main=None, **spec):
    """Return a pod. `main` holds more fields for its container."""
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "labels": {"app": name}},
        "spec": {"containers": [container("main", name, gpus, **(main or {}))], **spec},
    }


def workload(kind, name, gpus=0, **spec):
    """Return a Deployment, StatefulSet or DaemonSet."""
    template = {"metadata": {"labels": {"app": name}}, "spec": pod(name, gpus)["spec"]}
    spec = {"selector": {"matchLabels": {"app": name}}, "template": template, **spec}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def job(name, gpus, seconds, **spec):
    pod_spec = pod(name, gpus, {"command": ["sleep", str(seconds)]}, restartPolicy="Never")["spec"]
    spec = {"template": {"metadata": {"labels": {"app": name}}, "spec": pod_spec}, **spec}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": spec}


def gpu_quota(name, gpus):
    spec = {"hard": {f"requests.{GPU}": str(gpus)}}
    return {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": name}, "spec": spec}
