"""A real Kubernetes control plane on the loopback interface, and a real kubectl that can only reach it.

`ControlPlane` also runs in the kubelets' sandbox, which has few libraries. So a function that needs pytest or
kubedev imports it itself.
"""

import http.client
import json
import os
import secrets
import shutil
import socket
import ssl
import subprocess
import time
from contextlib import ExitStack, contextmanager
from pathlib import Path

VARIABLE = "KUBEDEV_KUBERNETES_DIR"
VERSIONS = ("1.32", "1.33", "1.34")
SERVER_PROGRAMS = ("etcd", "kube-apiserver", "kube-scheduler", "kube-controller-manager", "kubectl")
TIMEOUT = 240
MAX_IDLE_SECONDS = 20  # the API server closes an idle connection after 90 seconds


def find_binaries(version, programs=SERVER_PROGRAMS):
    """Return the folder with the programs of a version such as "1.34", or skip the test."""
    import pytest

    root = os.environ.get(VARIABLE)
    folders = (
        [*Path(root).glob(f"{version}/bin"), *sorted(Path(root).glob(f"{version}.*/bin"))] if root else []
    )
    for folder in folders:
        if all((folder / name).is_file() for name in programs):
            return folder.resolve()
    pytest.skip(f"{VARIABLE} doesn't name a folder where {version}.*/bin has {', '.join(programs)}")


@contextmanager
def running_control_plane(version, directory, *flags):
    """Run etcd and the API server of a version, with their files in `directory`. `flags` go to the API server."""
    import pytest

    binaries = find_binaries(version)
    if not shutil.which("openssl"):
        pytest.skip("openssl, which creates the API server's certificate, is not installed")
    control_plane = ControlPlane(binaries, directory)
    try:
        control_plane.start(*flags)
        yield control_plane
    finally:
        control_plane.stop()


def free_ports(count):
    """Return distinct loopback ports that are currently unused."""
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.socket()) for _ in range(count)]
        for one in sockets:
            one.bind(("127.0.0.1", 0))
        return [one.getsockname()[1] for one in sockets]


def collection_path(api_version, kind, namespace=None):
    """Return the URL path of all objects of a kind, in one namespace or in all of them."""
    from kubedev.kubectl.resources import BY_KIND

    plural = BY_KIND[kind].plural if kind in BY_KIND else kind.lower() + ("es" if kind[-1] == "s" else "s")
    root = "/api/v1" if api_version == "v1" else f"/apis/{api_version}"
    return f"{root}/namespaces/{namespace}/{plural}" if namespace else f"{root}/{plural}"


def object_path(obj):
    """Return the URL path of an object."""
    metadata = obj["metadata"]
    return f"{collection_path(obj['apiVersion'], obj['kind'], metadata.get('namespace'))}/{metadata['name']}"


class ControlPlane:
    """An API server that serves DRA. Objects stay as a test writes them until it starts more components."""

    def __init__(self, binaries, directory):
        self.binaries, self.directory = binaries, directory
        self.processes = {}
        self.connection, self.last_used = None, 0
        self.token = secrets.token_hex()
        self.environment = {"HOME": str(directory), "TZ": "UTC"}  # no proxy and no KUBECONFIG

    def start(self, *flags):
        """Start etcd and the API server, and set `version` to a string such as "v1.34.3"."""
        for attempts_left in (2, 1, 0):
            try:
                self._start_api_server(flags)
                break
            except RuntimeError as error:
                # Another test can take a port between the moment we choose it and the moment it is bound.
                if not attempts_left or "address already in use" not in str(error):
                    raise
                self.stop()
                shutil.rmtree(self.directory / "etcd", ignore_errors=True)
        self.version = self.request("GET", "/version")["gitVersion"]

    def start_scheduler(self, *flags, **settings):
        """Start or restart the scheduler. `settings` are fields of its KubeSchedulerConfiguration."""
        config = {
            "apiVersion": "kubescheduler.config.k8s.io/v1",
            "kind": "KubeSchedulerConfiguration",
            "leaderElection": {"leaderElect": False},
            "clientConnection": {"kubeconfig": "kubeconfig", "qps": 5000, "burst": 5000},
            "podMaxBackoffSeconds": 1,
        }
        (self.directory / "scheduler.json").write_text(json.dumps(config | settings), "utf-8")
        self._spawn("kube-scheduler", "--config=scheduler.json", "--secure-port=0", *flags)

    def start_controller_manager(self, *controllers, flags=()):
        """Start or restart the controller manager, with only the named controllers."""
        self._spawn(
            "kube-controller-manager",
            "--kubeconfig=kubeconfig",
            "--leader-elect=false",
            "--secure-port=0",
            "--kube-api-qps=1000",
            "--kube-api-burst=1000",
            "--feature-gates=DynamicResourceAllocation=true",
            f"--controllers={','.join(controllers)}",
            *flags,
        )

    def stop_program(self, name):
        """Stop one program, such as "kube-scheduler", if it is running."""
        if process := self.processes.pop(name, None):
            process.kill()
            process.wait()

    def stop(self):
        """Stop all programs, in the reverse of the order in which they started."""
        for name in reversed(list(self.processes)):
            self.stop_program(name)
        if self.connection:
            self.connection.close()

    def log_path(self, name):
        """Return the file that holds a program's output since it last started."""
        return self.directory / f"{name}.log"

    def wait_for(self, condition, what):
        """Return the first true value of `condition()`. Fail with the logs if a program exits first."""
        deadline, pause = time.monotonic() + TIMEOUT, 0.002
        while not (value := condition()):
            exited = [name for name, process in self.processes.items() if process.poll() is not None]
            if exited or time.monotonic() > deadline:
                logs = "\n".join(self.log_path(name).read_text("utf-8")[-2000:] for name in self.processes)
                problem = f"{exited[0]} exited" if exited else "timed out"
                raise RuntimeError(f"{problem} while waiting for {what}:\n{logs}")
            time.sleep(pause)
            pause = min(pause * 1.3, 0.2)
        return value

    def _start_api_server(self, flags):
        client_port, peer_port, port = free_ports(3)
        etcd, self.url = f"http://127.0.0.1:{client_port}", f"https://127.0.0.1:{port}"
        self._write_credentials()
        self._spawn(
            "etcd",
            "--data-dir=etcd",
            "--unsafe-no-fsync",
            f"--listen-client-urls={etcd}",
            f"--advertise-client-urls={etcd}",
            f"--listen-peer-urls=http://127.0.0.1:{peer_port}",
        )
        self._spawn(
            "kube-apiserver",
            f"--etcd-servers={etcd}",
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
            f"--secure-port={port}",
            "--endpoint-reconciler-type=none",
            "--tls-cert-file=crt",
            "--tls-private-key-file=key",
            "--token-auth-file=tokens",
            "--authorization-mode=RBAC",
            "--service-cluster-ip-range=10.96.0.0/16",
            f"--service-account-issuer={self.url}",
            "--service-account-key-file=crt",
            "--service-account-signing-key-file=key",
            "--disable-admission-plugins=TaintNodesByCondition,StorageObjectInUseProtection",
            "--feature-gates=DynamicResourceAllocation=true",
            "--runtime-config=resource.k8s.io/v1beta1=true",
            *flags,
        )
        context = ssl.create_default_context(cafile=self.directory / "crt")
        self.connection = http.client.HTTPSConnection("127.0.0.1", port, timeout=120, context=context)
        self.wait_for(self._is_ready, "the API server to start")

    def _write_credentials(self):
        certificate = (
            "req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=test -addext subjectAltName=IP:127.0.0.1"
        )
        command = ["openssl", *certificate.split(), "-keyout", "key", "-out", "crt"]
        subprocess.run(command, cwd=self.directory, check=True, capture_output=True)
        (self.directory / "tokens").write_text(f"{self.token},admin,admin,system:masters\n", "utf-8")
        kubeconfig = {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "test", "cluster": {"server": self.url, "certificate-authority": "crt"}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "current-context": "test",
        }
        (self.directory / "kubeconfig").write_text(json.dumps(kubeconfig), "utf-8")

    def _spawn(self, name, *arguments):
        self.stop_program(name)
        with self.log_path(name).open("w", encoding="utf-8") as log:
            command = [self.binaries / name, *arguments]
            self.processes[name] = subprocess.Popen(
                command, cwd=self.directory, env=self.environment, stdout=log, stderr=log
            )

    def _is_ready(self):
        try:
            for path in ("/readyz", "/api/v1/namespaces/default", "/api/v1/namespaces/kube-node-lease"):
                self.request("GET", path)
        except (OSError, http.client.HTTPException, AssertionError):
            self.connection.close()
            return False
        return True

    def request(self, method, path, body=None):
        """Send a request and return the response. A PATCH is a JSON merge patch."""
        content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": content_type}
        if time.monotonic() - self.last_used > MAX_IDLE_SECONDS:
            self.connection.close()  # the next request reconnects
        self.connection.request(method, path, None if body is None else json.dumps(body).encode(), headers)
        reply = self.connection.getresponse()
        text = reply.read()
        self.last_used = time.monotonic()
        if reply.status >= 400:
            raise AssertionError(f"{method} {path}: {text.decode()}")
        return json.loads(text) if text.startswith(b"{") else text

    def list(self, api_version, kind):
        """Return all objects of a kind, each with its `apiVersion` and `kind` as kubectl prints them."""
        items = self.request("GET", collection_path(api_version, kind))["items"]
        return [{"apiVersion": api_version, "kind": kind, **item} for item in items]

    def create(self, obj):
        """Create an object and then write its status. Return its path and what the API server stored."""
        collection = collection_path(obj["apiVersion"], obj["kind"], obj["metadata"].get("namespace"))
        stored = self.request("POST", f"{collection}?fieldValidation=Strict", obj)
        path = f"{collection}/{stored['metadata']['name']}"
        if obj.get("status"):
            stored = self.request(
                "PUT", f"{path}/status?fieldValidation=Strict", {**stored, "status": obj["status"]}
            )
        return path, stored

    def add_service_account(self, namespace, name="default"):
        """Let pods be created in a namespace, without the token volume that kubedev leaves out."""
        account = {"metadata": {"name": name}, "automountServiceAccountToken": False}
        self.request("POST", f"/api/v1/namespaces/{namespace}/serviceaccounts", account)

    def kubectl(self, words, stdin=""):
        """Run the real kubectl. Return whether it succeeded, and its output as a terminal would show it."""
        result = subprocess.run(
            [self.binaries / "kubectl", "--kubeconfig", self.directory / "kubeconfig", *words],
            input=stdin,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            cwd=self.directory,
            env=self.environment,
            timeout=120,
            check=False,
        )
        return result.returncode == 0, result.stdout.removesuffix("\n")
