# One container, one device.
apiVersion: v1
kind: Pod
metadata:
  name: trainer
spec:
  restartPolicy: Never
  containers:
    - name: main
      image: example.com/trainer:1
      command: [python, train.py] # never executed here: a lab's container runs kubedev's own small program
      resources:
        limits:
          nvidia.com/gpu: 1
