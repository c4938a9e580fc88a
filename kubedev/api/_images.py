"""The pull policy of container images. Go: `pkg/apis/core/v1/defaults.go: SetDefaults_Container`."""

from kubedev.api.objects import Container, Pod


def default_pull_policy(image: str) -> str:
    """Return the `imagePullPolicy` that the API server gives a container that has none."""
    name, _, digest = image.partition("@")
    tag = name.rpartition("/")[2].partition(":")[2]
    return "Always" if image and (tag == "latest" or not (tag or digest)) else "IfNotPresent"


def pull_policy(pod: Pod, container: Container) -> str:
    """Return the `imagePullPolicy` of one of a pod's containers."""
    spec = pod.manifest.get("spec") or {}
    for entry in (*(spec.get("initContainers") or ()), *(spec.get("containers") or ())):
        if entry.get("name") == container.name and entry.get("imagePullPolicy"):
            return str(entry["imagePullPolicy"])
    return default_pull_policy(container.image)
