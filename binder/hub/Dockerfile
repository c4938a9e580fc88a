# One student's JupyterLab with the labs, for a JupyterHub or on its own. Build it from the repository's root:
#   docker build -f binder/hub/Dockerfile -t kubedev-lab .
FROM python:3.11-slim
# This must match the hub that starts the image. Version 4.4.0 of the Helm chart has JupyterHub 5.5.0.
ARG JUPYTERHUB_VERSION=5.5.0
RUN useradd --create-home --uid 1000 student
WORKDIR /home/student/kubedev
COPY binder/requirements.txt binder/requirements.txt
RUN pip install --no-cache-dir -r binder/requirements.txt "jupyterhub==$JUPYTERHUB_VERSION"
COPY . .
RUN pip install --no-cache-dir --no-deps . \
 && mkdir -p /usr/local/share/jupyter/lab/settings /usr/local/etc/jupyter/jupyter_server_config.d \
 && cp kubedev/tools/jupyter/overrides.json /usr/local/share/jupyter/lab/settings/overrides.json \
 && cp kubedev/tools/jupyter/exported.json /usr/local/etc/jupyter/jupyter_server_config.d/kubedev.json \
 && cp binder/hub/jupyter_server_config.py /usr/local/etc/jupyter/ \
 && install -D -m 644 kubedev/tools/jupyter/kernel_startup.py /usr/local/etc/ipython/startup/50-kubedev.py \
 && kubedev lab --help >/dev/null \
 && sh binder/use-student-labs \
 && chown -R student /home/student
USER student
RUN jupyter lab workspaces import kubedev/tools/jupyter/workspace.json
EXPOSE 8888
CMD ["jupyterhub-singleuser"]
