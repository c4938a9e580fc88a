apiVersion: v1
kind: Pod
metadata: {name: notebook, namespace: default, uid: notebook}
spec:
  containers:
  - name: main
    image: example.com/app:1
    resources:
      requests: {cpu: '1', nvidia.com/gpu: '2'}
      limits: {nvidia.com/gpu: '2'}
  priority: 100
status: {phase: Pending}
