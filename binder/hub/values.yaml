# Values for Zero to JupyterHub (helm). labs/hub.md has the measurements behind these limits.
hub:
  config:
    JupyterHub:
      # Nobody can log in until you set a password or choose another authenticator, as labs/hub.md explains.
      # Don't remove this setting, because the chart's default lets anyone in.
      authenticator_class: shared-password
    SharedPasswordAuthenticator:
      # Don't write the password here, because this file is copied into the students' image.
      allow_all: true # any user name works with the password; other authenticators don't inherit this
singleuser:
  image:
    name: kubedev-lab # the image that you built from binder/hub/Dockerfile and pushed
    tag: "1" # give each build a new tag, so that all students get the same one
  defaultUrl: /lab/tree/labs/00-one-pod-one-gpu.ipynb
  memory:
    guarantee: 512M
    limit: 2G
  cpu:
    guarantee: 0.2
    limit: 2
  storage:
    type: none # edits are lost when a student's pod stops; an empty volume at /home/student would hide the labs
cull:
  enabled: true
  timeout: 14400 # seconds with no page open or the laptop asleep: longer than lunch, since nothing outlives the pod
  every: 60
