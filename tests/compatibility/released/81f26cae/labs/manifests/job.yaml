# A Job, which creates a pod from its template.
apiVersion: batch/v1
kind: Job
metadata:
  name: render
spec:
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: frame
          image: example.com/render:1
          resources:
            limits:
              nvidia.com/gpu: "1"
