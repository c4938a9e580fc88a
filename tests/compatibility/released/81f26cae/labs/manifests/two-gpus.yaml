# A pod with one container that asks for two GPUs.
apiVersion: v1
kind: Pod
metadata:
  name: web
spec:
  containers:
    - name: main
      image: example.com/web:1
      resources:
        limits:
          nvidia.com/gpu: 2
