"""kubectl's warnings about valid manifests that would end differently on a real cluster, or that do nothing here."""

import pytest

from tests.support.gpu_pods import gpu_cluster
from tests.support.kubectl_scenario import apply, manifest, pod, workload

OWNER = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web", "uid": "1", "controller": True}
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}


def warnings(cluster, text):
    return "\n".join(line for line in apply(cluster, text) if line.startswith("Warning: "))


def mounting(path):
    mounts = [{"name": "host", "mountPath": "/host"}]
    return {"container": {"volumeMounts": mounts}, "volumes": [{"name": "host", "hostPath": {"path": path}}]}


def in_image(image, *command):
    """Return the fields of a pod that runs a command with the kubelet's socket folder mounted."""
    fields = mounting("/var/lib/kubelet/device-plugins")
    return fields | {"container": {**fields["container"], "image": image, "command": list(command)}}


def with_pages(medium, *sizes, mounted=True):
    mounts = [{"name": "pages", "mountPath": "/pages"}] if mounted else []
    return {
        "limits": {"memory": "1Gi", **{f"hugepages-{size}": "1Gi" for size in sizes}},
        "container": {"volumeMounts": mounts},
        "volumes": [{"name": "pages", "emptyDir": {"medium": medium}}],
    }


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (pod("web", container={"image": "docker.io/library/ubuntu:24.04"}), "CrashLoopBackOff"),
        (workload("Deployment", "web", "nvcr.io/nvidia/cuda:12.4.1-base-ubi9"), "CrashLoopBackOff"),
        (pod("web", container={"image": "app:1", "command": ["/bin/bash"]}), "CrashLoopBackOff"),
        (pod("web", initContainers=[{"name": "a", "image": "alpine", "restartPolicy": "Always"}]), "Crash"),
        (workload("DaemonSet", "web", "${IMAGE}"), "InvalidImageName"),
        (pod("web", container={"image": "gcr.io/PROJECT_ID/app:1"}), "InvalidImageName"),
        (pod("web", container={"image": "https://example.com/app"}), "InvalidImageName"),
        (pod("web", container={"image": "example.com/app:TAG"}), "placeholder"),
        (pod("web", {"memory": "512m"}), "512m"),
        (pod("web", {"memory": 4096}), "4096"),
        (pod("web", **mounting("/var/lib/kubelet/device-plugins/")), "start_plugin"),
        (pod("web", container={"image": "rocm/k8s-device-plugin"}), "start_plugin"),
        (pod("web", container={"image": "nvcr.io/nvidia/k8s-dra-driver-gpu:v25.3.0"}), "start_driver"),
        (pod("web", container={"image": "tensorflow/tensorflow:2.17.0-gpu"}), "CrashLoopBackOff"),
        (pod("web", container={"image": "mirror.example.org/library/python:3"}), "CrashLoopBackOff"),
        (pod("web", container={"image": "app:1\u200b"}), "app:1\\u200b"),
        (pod("web", **in_image("python:3.12", "python", "/code/plugin.py")), "start_plugin"),
        (pod("web", **with_pages("HugePages")), "hugepages-2Mi"),
        (pod("web", **with_pages("HugePages-1Gi", "2Mi")), "hugepages-1Gi"),
        (pod("web", **with_pages("HugePages", "2Mi", "1Gi")), "several"),
        (pod("web", nodeName="worker-17"), "worker-17"),
    ],
    ids=lambda value: value[:16],
)
def test_a_pod_that_would_not_work_gets_a_warning(cluster, text, expected):
    assert expected in warnings(cluster, text)
    assert not warnings(cluster, text)


@pytest.mark.parametrize(
    "fields",
    [
        {"container": {"image": "ubuntu", "command": ["sleep", "infinity"]}},
        {"container": {"image": "ubuntu", "stdin": True, "tty": True}},
        {"container": {"image": "ubuntu/nginx:1.24"}},
        {"container": {"image": "localhost:5000/a__b/c--d:V1.0-rc_1"}},
        {"container": {"image": "Registry.example.org/app@sha256:" + "0" * 64}},
        {"limits": {"memory": "512M"}},
        {"limits": {"memory": 0}},
        {"nodeName": "gpu-node-1"},
        mounting("/var/lib/kubelet"),
        {"container": {"image": "ghcr.io/team/python:4"}},
        {"container": {"image": "ghcr.io/team/pytorch/pytorch"}},
        {"container": {"image": "tensorflow/tensorflow:latest-gpu-jupyter"}},
        {"container": {"image": "tensorflow/serving"}},
        in_image("alpine:3", "sh", "-c", "while true; do ls /host; sleep 5; done"),
        with_pages("HugePages", "1Gi"),
        with_pages("HugePages-2048Ki", "2Mi", "1Gi"),
        with_pages("HugePages", mounted=False),
        with_pages("Memory"),
    ],
)
def test_a_pod_that_would_work_gets_no_warning(cluster, fields):
    assert not warnings(cluster, pod("web", **fields))


def test_an_owner_is_only_missing_if_the_manifest_lacks_it_too():
    spec = {"containers": [{"name": "main", "image": "example.com/app:1"}]}
    metadata = {"name": "copy", "labels": {"app": "web"}, "ownerReferences": [OWNER]}
    copy = manifest("v1", "Pod", metadata, spec=spec)
    with gpu_cluster() as cluster:
        assert "ownerReferences" in warnings(cluster, copy)
        assert "copy" not in cluster.kubectl("get pods")
        assert not warnings(cluster, workload("ReplicaSet", "web") + copy)


def test_the_advice_about_a_default_storage_class_binds_the_claim(cluster):
    def claim(name, **spec):
        return manifest("v1", "PersistentVolumeClaim", {"name": name}, spec=CLAIM | spec)

    key = "storageclass.kubernetes.io/is-default-class"
    assert not warnings(cluster, claim("static", storageClassName=""))
    assert key in warnings(cluster, claim("data"))
    metadata = {"name": "disk", "annotations": {key: "true"}}
    default = manifest("storage.k8s.io/v1", "StorageClass", metadata, provisioner="example.com/disk")
    assert not warnings(cluster, default + claim("later"))
    cluster.advance(30)
    assert cluster.kubectl("get pvc data later -o jsonpath={..phase}") == "Bound Bound"
