"""Write the student's plugin as a standalone program, with a Dockerfile and a DaemonSet."""

import base64
import re
import shlex
import sys
import textwrap
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from kubedev.api.names import is_extended_resource_name
from kubedev.deviceplugin.custom_plugin_source import program_source
from kubedev.wire.temp_dirs import folder_until_exit

__all__ = ["Package", "package"]

_MESSAGES = '''\
# The messages of the device plugin API, v1beta1. This is its compiled .proto file, so you don't need protoc.
_API = base64.b64decode("""
{descriptor}
""")
_MESSAGES = message_factory.GetMessages([descriptor_pb2.FileDescriptorProto.FromString(_API)])
{name} = SimpleNamespace(**{key.removeprefix("v1beta1."): value for key, value in _MESSAGES.items()})'''
_MESSAGE_IMPORTS = """\
import base64
from types import SimpleNamespace

from google.protobuf import descriptor_pb2, message_factory
"""

_DOCKERFILE = """\
FROM python:3.12-slim
RUN pip install --no-cache-dir "grpcio>=1.76,<2" "protobuf>=6.31.1,<8"
COPY plugin.py /plugin.py
ENTRYPOINT ["python", "-u", "/plugin.py"]
"""

_DAEMON_SET = """\
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {name}
  namespace: kube-system
spec:
  selector:
    matchLabels:
      app: {name}
  template:
    metadata:
      labels:
        app: {name}
    spec:
      priorityClassName: system-node-critical
      tolerations:
        - key: {resource}
          operator: Exists
          effect: NoSchedule
      containers:
        - name: plugin
          image: registry.example.com/{name}:1
          args: [/var/lib/kubelet/device-plugins]
          volumeMounts:
            - name: device-plugins
              mountPath: /var/lib/kubelet/device-plugins
      volumes:
        - name: device-plugins
          hostPath:
            path: /var/lib/kubelet/device-plugins
"""


@dataclass(frozen=True, repr=False)
class Package:
    """A packaged plugin. `files` maps each file's name to its contents, and `folder` is where they were written."""

    folder: Path
    resource: str
    files: dict[str, str]

    @property
    def check_command(self) -> str:
        """The shell command that tests the plugin. Its paths are absolute, so it works in any terminal."""
        plugin = [sys.executable, str(self.folder / "plugin.py"), "{dir}"]
        check = [sys.executable, "-m", "kubedev", "check-plugin", "--resource", self.resource]
        return shlex.join([*check, "--", *plugin])

    def __repr__(self) -> str:
        return f"{', '.join(self.files)} in {self.folder}"


def package(main: Callable[[], object], resource: str, folder: str | Path | None = None) -> Package:
    """Write three files for the plugin that serves `resource`: plugin.py, a Dockerfile and a DaemonSet.

    plugin.py contains `main` and everything that `main` uses. Without `folder`, the files go to a temporary folder that
    is deleted when Python exits.

    Raises ValueError if the code can't run without the notebook, or if `folder` already has one of these files with
    different contents. In both cases, nothing is written.
    """
    if not (isinstance(resource, str) and is_extended_resource_name(resource)):
        raise ValueError(f'the resource must be a name like "acme.example/npu", got {resource!r}')
    name = re.sub(r"[^a-z0-9]+", "-", resource.rpartition("/")[2].lower())[:40].strip("-") + "-device-plugin"
    files = {
        "plugin.py": _program(main, resource),
        "Dockerfile": _DOCKERFILE,
        "daemonset.yaml": _DAEMON_SET.format(name=name, resource=resource),
    }
    target = Path(folder_until_exit(), main.__name__) if folder is None else Path(folder)
    target = target.expanduser().absolute()
    if folder is not None:
        for file, text in files.items():
            if (target / file).exists() and (target / file).read_bytes() != text.encode():
                raise ValueError(f"{target / file} already exists. Delete it, or choose another folder")
    target.mkdir(parents=True, exist_ok=True)
    for file, text in files.items():
        (target / file).write_bytes(text.encode())
    return Package(target, resource, files)


def _program(main: Callable[[], object], resource: str) -> str:
    """Return the source of plugin.py. It embeds the API's protobuf messages, so it doesn't need kubedev."""
    from kubedev.wire.proto import v1beta1_pb2

    descriptor = textwrap.fill(base64.b64encode(v1beta1_pb2.DESCRIPTOR.serialized_pb).decode(), 100)
    code = program_source(main, {v1beta1_pb2: _MESSAGES.replace("{descriptor}", descriptor)})
    docstring = f'"""A device plugin for {resource}. Usage: python plugin.py SOCKET_DIRECTORY"""'
    return f"{docstring}\n\n{_MESSAGE_IMPORTS}\n{code}"
