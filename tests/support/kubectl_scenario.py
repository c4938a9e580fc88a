"""Manifests and a busy cluster for the kubectl tests."""

import re

import yaml

from kubedev import Cluster
from kubedev.kubelet.config import KubeletConfig
from tests.support.builders import pod_document

GPU = "nvidia.com/gpu"
WITH_DRA = KubeletConfig(switches=frozenset({"DynamicResourceAllocation"}))


def pod(name, limits=None, labels=None, namespace=None, container=None, **spec):
    """Return the manifest of a pod with one container."""
    container = {"image": "example.com/app:1", **(container or {})}
    document = pod_document(name, labels, namespace=namespace, limits=limits, container=container, **spec)
    return "---\n" + yaml.safe_dump(document)


def workload(kind, name, image="example.com/app:1", **spec):
    """Return the manifest of a Deployment, Job or other workload."""
    template = {
        "metadata": {"labels": {"app": name}},
        "spec": {"containers": [{"name": "main", "image": image}]},
    }
    if kind == "Job":
        template["spec"]["restartPolicy"] = "Never"
        return manifest("batch/v1", kind, {"name": name}, spec={"template": template, **spec})
    spec = {"selector": {"matchLabels": {"app": name}}, "template": template, **spec}
    return manifest("apps/v1", kind, {"name": name}, spec=spec)


def manifest(version, kind, metadata, **fields):
    """Return a YAML document that can be joined to others with `+`."""
    metadata = {key: value for key, value in metadata.items() if value}
    return "---\n" + yaml.safe_dump({"apiVersion": version, "kind": kind, "metadata": metadata, **fields})


OBJECTS = """
apiVersion: v1
kind: Namespace
metadata: {name: research, labels: {team: ml}}
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: urgent}
value: 1000
description: For jobs that can't wait.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec: {minAvailable: 1, selector: {matchLabels: {app: web}}}
status: {disruptionsAllowed: 0}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk}
spec: {capacity: {storage: 10Gi}, accessModes: [ReadWriteOnce], storageClassName: local, local: {path: /mnt/disk},
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/os, operator: Exists}]}]}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], storageClassName: local, resources: {requests: {storage: 5Gi}}}
---
apiVersion: resource.k8s.io/v1beta1
kind: DeviceClass
metadata: {name: fpga.example.com}
spec: {selectors: [{cel: {expression: 'device.driver == "fpga.example.com"'}}]}
---
apiVersion: resource.k8s.io/v1beta1
kind: ResourceClaimTemplate
metadata: {name: one-fpga}
spec: {spec: {devices: {requests: [{name: fpga, deviceClassName: fpga.example.com}]}}}
---
apiVersion: resource.k8s.io/v1beta1
kind: ResourceClaim
metadata: {name: spare}
spec: {devices: {requests: [{name: fpga, deviceClassName: fpga.example.com, count: 2}]}}
---
apiVersion: v1
kind: Pod
metadata:
  name: detailed
  labels: {app: detailed, tier: "1", enabled: "yes"}
  annotations:
    note: "first line\\nsecond line\\n"
    long: This sentence is long enough that YAML has to fold it, because it is wider than eighty columns of text.
spec:
  priorityClassName: urgent
  nodeSelector: {kubernetes.io/hostname: gpu-node-1}
  tolerations: [{key: dedicated, value: ml, effect: NoSchedule}, {key: spot, operator: Exists}]
  affinity:
    nodeAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - {weight: 5, preference: {matchExpressions: [{key: zone, operator: In, values: [a]}]}}
  topologySpreadConstraints:
    - {maxSkew: 1, topologyKey: zone, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {app: web}}}
  initContainers:
    - {name: load, image: busybox, command: [sh, -c, "echo one\\necho two"], resources: {limits: {cpu: "3"}}}
    - {name: proxy, image: "envoy:1", restartPolicy: Always, resources: {requests: {cpu: 100m, memory: 64Mi}}}
  containers:
    - name: main
      image: example.com/trainer:latest
      args: [--epochs, "10"]
      ports: [{containerPort: 80, name: http}, {containerPort: 53, hostPort: 5353, protocol: UDP}]
      env:
        - {name: RATE, value: "1e3"}
        - {name: EMPTY, value: ""}
        - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: CPUS, valueFrom: {resourceFieldRef: {resource: limits.cpu}}}
        - {name: TOKEN, valueFrom: {secretKeyRef: {name: api, key: token}}}
      envFrom: [{configMapRef: {name: settings}}]
      resources: {requests: {cpu: "0.5", memory: 1024Mi}, limits: {cpu: 1500m, memory: 2Gi, nvidia.com/gpu: 1}}
      livenessProbe: {httpGet: {path: /healthz, port: 80}, initialDelaySeconds: 3}
      readinessProbe: {exec: {command: [cat, /tmp/ready]}}
      volumeMounts: [{name: shm, mountPath: /dev/shm}, {name: data, mountPath: /data, readOnly: true}]
  volumes:
    - {name: shm, emptyDir: {medium: Memory}}
    - {name: data, persistentVolumeClaim: {claimName: data}}
    - {name: plugins, hostPath: {path: /var/lib/kubelet/device-plugins}}
    - {name: settings, configMap: {name: settings}}
"""


def busy_cluster():
    """Return a cluster with an object of most kinds, and pods in many different states."""
    cluster = Cluster(nodes=3, transport="memory", config=WITH_DRA)
    cluster.start_plugin(GPU, devices=4)
    cluster.start_plugin("example.com/fpga", devices=2)
    cluster.start_driver(
        "example.com/fpga", attributes={"model": "x1", "numa": [0, 1]}, capacity={"memory": "8Gi"}
    )
    init = {"initContainers": [{"name": "setup", "image": "busybox"}]}
    missing_claim = {"resourceClaims": [{"name": "fpga", "resourceClaimName": "missing"}]}
    cluster.kubectl(
        "apply -f -",
        OBJECTS
        + pod("trainer", {GPU: 2}, {"app": "trainer"})
        + pod("too-big", {GPU: 8}, {"app": "trainer"})
        + pod("notebook", {"cpu": "2", "memory": "1Gi"}, namespace="research")
        + pod("rejected", {"cpu": 100}, nodeName="gpu-node-1")
        + pod("gated", schedulingGates=[{"name": "example.com/quota"}])
        + pod("crashing", nodeName="gpu-node-1")
        + pod("failed", nodeName="gpu-node-1", restartPolicy="Never")
        + pod("initializing", nodeName="gpu-node-2", **init, **missing_claim)
        + pod("stuck", nodeName="gpu-node-3")
        + pod(
            "accelerated",
            container={"resources": {"claims": [{"name": "fpga"}]}},
            resourceClaims=[{"name": "fpga", "resourceClaimTemplateName": "one-fpga"}],
        )
        + workload("Deployment", "web", replicas=2)
        + workload("StatefulSet", "db", serviceName="db")
        + workload("ReplicaSet", "cache")
        + workload("DaemonSet", "agent"),
    )
    cluster.kill_container("failed")
    cluster.silence_kubelet("gpu-node-3")
    cluster.kubectl("delete pod stuck")
    cluster.kubectl("cordon gpu-node-2")
    cluster.kubectl("taint node gpu-node-2 dedicated=ml:PreferNoSchedule")
    cluster.kubectl("label node gpu-node-1 node-role.kubernetes.io/worker= zone=a")
    cluster.kill_container("crashing")
    cluster.kill_container("crashing")
    return cluster


def apply(cluster, text, flags=""):
    """Apply a manifest and return the lines of the output."""
    return cluster.kubectl(f"apply {flags} -f -", text).splitlines()


def rows(cluster, command):
    """Return the rows of a table as dicts from heading to cell."""
    headings, *lines = (re.split(" {3,}", line) for line in cluster.kubectl(command).splitlines())
    return [dict(zip(headings, line, strict=True)) for line in lines]


def statuses(cluster):
    """Return the STATUS column of `kubectl get pods` by pod name."""
    return {row["NAME"]: row["STATUS"] for row in rows(cluster, "get pods")}
