"""The question about a GPU pod whose volume is in another zone than the free GPUs."""

import json

from kubedev.course.lab09.clusters import TRAINER, make_requests, start_cluster
from kubedev.course.pod_manifest import pod_manifest
from kubedev.lab import Choice, Question

_ZONE = "topology.kubernetes.io/zone"
_VOLUME = f"""
apiVersion: v1
kind: PersistentVolume
metadata: {{name: dataset}}
spec:
  capacity: {{storage: 500Gi}}
  accessModes: [ReadWriteOnce]
  csi: {{driver: disk.example.com, volumeHandle: dataset}}
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{{key: {_ZONE}, operator: In, values: [zone-a]}}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: dataset}}
spec:
  accessModes: [ReadWriteOnce]
  resources: {{requests: {{storage: 500Gi}}}}
"""


def volume_in_another_zone() -> Question:
    """Ask whether a pod follows the free GPUs or its volume."""
    trainer = json.loads(pod_manifest("trainer", TRAINER))
    trainer["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "dataset"}}]
    busy = pod_manifest("fine-tune", make_requests(4, 16, 4), node="gpu-node-1")
    with start_cluster([busy, _VOLUME], nodes=2) as cluster:
        cluster.kubectl(f"label node gpu-node-1 {_ZONE}=zone-a")
        cluster.kubectl(f"label node gpu-node-2 {_ZONE}=zone-b")
        cluster.apply(json.dumps(trainer))
        pod = cluster.pod("trainer")
    message = pod.conditions[0].message.partition(" preemption:")[0]
    return Question(
        "Where does trainer run?",
        context="In this cluster, `trainer` needs 2 GPUs and the volume `dataset`, which is a disk in zone-a. "
        "Both nodes have plenty of CPU and memory.",
        data="NODE         ZONE     FREE GPUS\ngpu-node-1   zone-a   0\ngpu-node-2   zone-b   4",
        choices=[
            Choice("gpu-node-1", "On gpu-node-1", "It can reach the disk, but it fails Fits."),
            Choice("gpu-node-2", "On gpu-node-2", "It has the GPUs, but Kubernetes never moves a volume."),
            Choice("", "Nowhere"),
        ],
        answer=pod.node_name,
        explanation="**A volume ties its pod to a zone, even if all of the free GPUs are elsewhere.** `trainer` waits "
        "until zone-a has room, or until you copy the data to a volume in zone-b.\n\nFor a new volume, use a "
        "StorageClass with `volumeBindingMode: WaitForFirstConsumer`. The disk is then created after the scheduler "
        "has picked a node, in that node's zone. The first pod that uses the volume determines its zone, so if a "
        "separate pod downloads the data, run it in a zone with GPUs.",
        after=message.replace(": ", ":\n  ").replace(", ", ",\n  "),
    )
