# A pod with two containers, which ask for devices from two different plugins.
apiVersion: v1
kind: Pod
metadata:
  name: stream
spec:
  containers:
    - name: encoder
      image: example.com/encoder:1
      resources:
        limits: { example.com/encoder: 1, cpu: 1, memory: 200Mi }
    - name: network
      image: example.com/network:1
      resources:
        limits: { example.com/vf: 1, cpu: 1, memory: 200Mi }
