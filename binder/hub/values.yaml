# Values for Zero to JupyterHub (helm). Limits come from what was measured: see labs/hub.md.
hub:
  config:
    JupyterHub:
      authenticator_class: dummy # choose your own before anybody else can reach the hub
singleuser:
  image:
    name: kubedev-lab # where you have put the image that binder/hub/Dockerfile builds
    tag: latest
  defaultUrl: /lab/tree/labs/00-one-pod-one-gpu.ipynb
  memory:
    guarantee: 512M
    limit: 2G
  cpu:
    guarantee: 0.2
    limit: 2
  storage:
    type: none # what is done in a lab goes with its pod; an empty volume at /home/student would hide the labs
cull:
  enabled: true
  timeout: 3600 # seconds without an open page: longer than a break, since nothing outlives the pod
  every: 60
