# A node with two devices, and three pods that skip the scheduler because they set nodeName.
apiVersion: v1
kind: Node
metadata:
  name: crowded
status:
  capacity: { cpu: "8", memory: 32Gi, pods: "110", nvidia.com/gpu: "2" }
  allocatable: { cpu: "8", memory: 32Gi, pods: "110", nvidia.com/gpu: "2" }
---
apiVersion: v1
kind: Pod
metadata:
  name: first
spec:
  nodeName: crowded
  containers:
    - { name: main, image: example.com/a:1, resources: { limits: { nvidia.com/gpu: 1 } } }
---
apiVersion: v1
kind: Pod
metadata:
  name: second
spec:
  nodeName: crowded
  containers:
    - { name: main, image: example.com/a:1, resources: { limits: { nvidia.com/gpu: 1 } } }
---
apiVersion: v1
kind: Pod
metadata:
  name: third
spec:
  nodeName: crowded
  containers:
    - { name: main, image: example.com/a:1, resources: { limits: { nvidia.com/gpu: 1 } } }
