"""What the name of a container image says about it.

Go: `pkg/apis/core/v1/defaults.go: SetDefaults_Container`, and the grammar in `github.com/distribution/reference`.
"""

import re

from kubedev.api.objects import Container, Pod

_HOST_PART, _PATH_PART = "[a-zA-Z0-9]+(-+[a-zA-Z0-9]+)*", "[a-z0-9]+(([._]|__|-+)[a-z0-9]+)*"
_REFERENCE = re.compile(
    rf"(({_HOST_PART}(\.{_HOST_PART})*|\[[a-fA-F0-9:]+\])(:[0-9]+)?/)?{_PATH_PART}(/{_PATH_PART})*"
    r"(:\w[\w.-]{0,127})?(@sha(256|384|512):[a-f0-9]{64,128})?",
    re.ASCII,
)
_BASE_IMAGE = re.compile(
    r"((docker\.io/|(.+/)?library/)?"
    r"(ubuntu|debian|alpine|busybox|centos|fedora|rockylinux|almalinux|amazonlinux|python)"
    r"|registry\.(access\.redhat\.com|redhat\.io)/ubi[0-9]+(/ubi)?"
    r"|(docker\.io/|nvcr\.io/)?nvidia/(cuda|pytorch|tensorflow)"
    r"|(docker\.io/)?pytorch/pytorch)([:@][^/]*)?"
)
_TENSORFLOW_IMAGE = re.compile(r"(docker\.io/)?tensorflow/tensorflow(:[^/]*)?")


def is_valid_reference(image: str) -> bool:
    """Return whether a kubelet can parse an image's name."""
    return bool(_REFERENCE.fullmatch(image))


def has_placeholder(image: str) -> bool:
    """Return whether a valid name has a part in capitals that was probably meant to be replaced."""
    return bool(re.search(r"^[A-Z-]+[./]|:[A-Z_]*(TAG|VERSION)$", image))


def is_base_image(image: str) -> bool:
    """Return whether an image is a well-known one that others are built on."""
    return bool(_BASE_IMAGE.fullmatch(image))


def has_no_program(image: str) -> bool:
    """Return whether an image is known to start only a prompt."""
    return is_base_image(image) or bool(_TENSORFLOW_IMAGE.fullmatch(image) and "jupyter" not in image)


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
