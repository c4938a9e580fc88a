"""A real etcd and kube-apiserver on the loopback interface, and a real kubectl that can only reach them."""

import json
import secrets
import socket
import ssl
import subprocess
import time
import urllib.error
import urllib.request
from contextlib import ExitStack

from kubedev.kubectl.resources import BY_KIND

START_TIMEOUT = 240


def free_ports(count):
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.socket()) for _ in range(count)]
        for one in sockets:
            one.bind(("127.0.0.1", 0))
        return [one.getsockname()[1] for one in sockets]


class ControlPlane:
    """An API server without a scheduler, controllers or kubelets, so objects stay exactly as a test writes them."""

    def __init__(self, binaries, directory):
        self.binaries, self.directory = binaries, directory
        self.processes = []
        self.token = secrets.token_hex()
        self.environment = {"HOME": str(directory), "TZ": "UTC"}  # no proxy and no KUBECONFIG

    def start(self):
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
        )
        self._wait_until_ready()

    def stop(self):
        for process in reversed(self.processes):
            process.kill()
            process.wait()

    def _write_credentials(self):
        certificate = (
            "req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=test -addext subjectAltName=IP:127.0.0.1"
        )
        command = ["openssl", *certificate.split(), "-keyout", "key", "-out", "crt"]
        subprocess.run(command, cwd=self.directory, check=True, capture_output=True)
        (self.directory / "tokens").write_text(f"{self.token},admin,admin,system:masters\n")
        kubeconfig = {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "test", "cluster": {"server": self.url, "certificate-authority": "crt"}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "current-context": "test",
        }
        (self.directory / "kubeconfig").write_text(json.dumps(kubeconfig))
        https = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.directory / "crt"))
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), https)

    def _spawn(self, name, *arguments):
        with (self.directory / f"{name}.log").open("w") as log:
            command = [self.binaries / name, *arguments]
            self.processes.append(
                subprocess.Popen(command, cwd=self.directory, env=self.environment, stdout=log, stderr=log)
            )

    def _wait_until_ready(self):
        deadline = time.monotonic() + START_TIMEOUT
        while time.monotonic() < deadline and all(process.poll() is None for process in self.processes):
            try:
                for path in ("/readyz", "/api/v1/namespaces/default", "/api/v1/namespaces/kube-node-lease"):
                    self.request("GET", path)
            except (OSError, AssertionError):
                time.sleep(0.2)
            else:
                return
        logs = "\n".join(path.read_text()[-2000:] for path in self.directory.glob("*.log"))
        raise RuntimeError(f"the API server didn't start:\n{logs}")

    def request(self, method, path, body=None):
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        data = None if body is None else json.dumps(body).encode()
        try:
            with self.opener.open(
                urllib.request.Request(self.url + path, data, headers, method=method), timeout=60
            ) as reply:
                text = reply.read()
        except urllib.error.HTTPError as error:
            with error:
                raise AssertionError(f"{method} {path}: {error.read().decode()}") from None
        return json.loads(text) if text.startswith(b"{") else text

    def create(self, obj):
        """Create an object and then write its status. Return its path and what the API server stored."""
        version, namespace = obj["apiVersion"], obj["metadata"].get("namespace")
        plural = BY_KIND[obj["kind"]].plural if obj["kind"] in BY_KIND else f"{obj['kind'].lower()}s"
        root = "/api/v1" if version == "v1" else f"/apis/{version}"
        collection = f"{root}/namespaces/{namespace}/{plural}" if namespace else f"{root}/{plural}"
        stored = self.request("POST", f"{collection}?fieldValidation=Strict", obj)
        path = f"{collection}/{stored['metadata']['name']}"
        if obj.get("status"):
            stored = self.request(
                "PUT", f"{path}/status?fieldValidation=Strict", {**stored, "status": obj["status"]}
            )
        return path, stored

    def add_service_account(self, namespace, name="default"):
        """Let pods be created in a namespace, without the token volume that kubedev leaves out."""
        metadata = {"name": name, "namespace": namespace}
        self.create(
            {
                "apiVersion": "v1",
                "kind": "ServiceAccount",
                "metadata": metadata,
                "automountServiceAccountToken": False,
            }
        )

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
