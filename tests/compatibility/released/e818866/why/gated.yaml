apiVersion: v1
kind: Node
metadata:
  name: n1
  labels: {kubernetes.io/hostname: n1}
spec: {}
status:
  capacity: {cpu: '8', memory: 32Gi, pods: '110', nvidia.com/gpu: '2'}
  allocatable: {cpu: '8', memory: 32Gi, pods: '110', nvidia.com/gpu: '2'}
  nodeInfo: {kubeletVersion: v1.32.10}
---
apiVersion: v1
kind: Pod
metadata: {name: trainer, namespace: default, uid: trainer}
spec:
  containers:
  - name: main
    image: example.com/app:1
    resources:
      requests: {cpu: '1', nvidia.com/gpu: '1'}
      limits: {nvidia.com/gpu: '1'}
  schedulingGates:
  - {name: example.com/quota}
status: {phase: Pending}
