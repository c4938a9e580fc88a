# A pod with one container that asks for one GPU.
apiVersion: v1
kind: Pod
metadata:
  name: trainer
spec:
  restartPolicy: Never
  containers:
    - name: main
      image: example.com/trainer:1
      command: [python, train.py] # The simulator doesn't run this command.
      resources:
        limits:
          nvidia.com/gpu: 1
