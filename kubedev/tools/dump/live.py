"""Read a running cluster's objects for --live, using the user's own kubectl.

This module only runs `kubectl version`, `kubectl config view` and `kubectl get`, so nothing in the cluster changes.
"""

import json
import re
import shutil
import subprocess
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from kubedev.tools.dump.kinds import DRA_GROUP, KINDS, Kind, KubectlResult
from kubedev.tools.dump.sources import DumpError

__all__ = ["Kubectl", "LiveCluster", "fetch_cluster"]

# How long a kubectl process may run, in seconds. We don't use kubectl's --request-timeout, because that flag makes
# kubectl ignore the service account when it runs inside a pod.
CONNECT_TIMEOUT, LIST_TIMEOUT = 60, 600
PARALLEL_REQUESTS = 4
LOG_LINE = re.compile(r"[EWI]\d{4} \d\d:\d\d:\d\d|Warning:", re.IGNORECASE)
"""Matches the log lines and warnings that kubectl prints along with its error message."""


class KubectlError(DumpError):
    """A kubectl command failed. The message is usually kubectl's own."""

    @property
    def is_forbidden(self) -> bool:
        return "Error from server (Forbidden)" in str(self)  # a proxy's "Forbidden" isn't about permissions

    @property
    def is_unknown_kind(self) -> bool:
        return "doesn't have a resource type" in str(self)


@dataclass(frozen=True, slots=True)
class Kubectl:
    """The kubectl on the PATH, with the options that select a cluster."""

    context: str | None = None
    kubeconfig: str | None = None

    def run(self, *arguments: str, timeout: float, stdin: bytes = b"") -> bytes:
        """Return kubectl's standard output. Raises DumpError."""
        program = shutil.which("kubectl")
        if program is None:
            raise DumpError(
                "--live needs kubectl, which isn't on your PATH. "
                "Install it, or pass a dump instead (see `kubedev why --help`)."
            )
        options = {"context": self.context, "kubeconfig": self.kubeconfig}
        flags = [f"--{name}={value}" for name, value in options.items() if value is not None]
        try:
            result = subprocess.run(
                [program, *arguments, *flags],
                input=stdin,  # never our own standard input, which may hold the manifest for -f
                capture_output=True,
                timeout=timeout,
                check=False,
            )
        except subprocess.TimeoutExpired:
            raise KubectlError(f"timed out after {timeout:g} s") from None
        except OSError as error:
            raise DumpError(f"can't run {program}: {error.strerror}") from None
        if result.returncode:
            lines = result.stderr.decode(errors="replace").splitlines()
            message = " ".join(line.strip() for line in lines if line.strip() and not LOG_LINE.match(line))
            raise KubectlError(message or f"kubectl exited with status {result.returncode}")
        return result.stdout


@dataclass(frozen=True, slots=True)
class LiveCluster:
    """What kubectl reported: the server's version, the namespace in effect, and the result for each kind."""

    version: str
    namespace: str
    kubectl_results: Mapping[str, KubectlResult]


def fetch_cluster(
    kubectl: Kubectl, namespace: str = "", more_kinds: Mapping[str, Kind] | None = None
) -> LiveCluster:
    """List every kind that the user may read. Raises DumpError if nodes or pods can't be listed."""
    version = server_version(kubectl)
    namespace = namespace or current_namespace(kubectl)

    def fetch(kind: Kind) -> KubectlResult:
        return list_kind(kubectl, kind, namespace)

    # Fetch nodes and pods before the rest, so that an expired login fails once instead of once for every kind.
    kubectl_results = {}
    for name in ("Node", "Pod"):
        kubectl_result = kubectl_results[name] = fetch(KINDS[name])
        if not kubectl_result.data:
            raise DumpError(
                f"can't list {KINDS[name].plural}, which kubedev needs to run the scheduler: {kubectl_result.problem}. "
                "Ask an administrator for access or for a dump. "
                "Until then, `kubectl describe pod` shows the scheduler's own message."
            )
    others = {
        name: kind for name, kind in {**KINDS, **(more_kinds or {})}.items() if name not in kubectl_results
    }
    with ThreadPoolExecutor(PARALLEL_REQUESTS) as pool:
        kubectl_results.update(zip(others, pool.map(fetch, others.values()), strict=True))
    return LiveCluster(version, namespace, kubectl_results)


def server_version(kubectl: Kubectl) -> str:
    """Return the API server's version, or "" if it isn't available. Raises DumpError if kubectl can't connect."""
    try:
        return str(
            json.loads(kubectl.run("version", "--output=json", timeout=CONNECT_TIMEOUT))["serverVersion"][
                "gitVersion"
            ]
        )
    except KubectlError as error:
        if error.is_forbidden:
            return ""
        raise DumpError(
            "kubectl can't connect to the cluster. Check --context, --kubeconfig and your login. "
            f"kubectl says: {error}"
        ) from None
    except (json.JSONDecodeError, UnicodeDecodeError, KeyError, TypeError):
        return ""


def current_namespace(kubectl: Kubectl) -> str:
    """Return the namespace of the current context."""
    query = "--output=jsonpath={.contexts[0].context.namespace}"
    try:
        output = kubectl.run("config", "view", "--minify", query, timeout=CONNECT_TIMEOUT)
    except KubectlError:  # inside a pod, kubectl works without any context
        return "default"
    return output.decode(errors="replace").strip() or "default"


def list_kind(kubectl: Kubectl, kind: Kind, namespace: str) -> KubectlResult:
    """List the objects of one kind across the whole cluster. If that is forbidden, list them in one namespace."""

    def get(scope: str) -> bytes:
        if not (data := kubectl.run("get", kind.qualified, scope, "--output=json", timeout=LIST_TIMEOUT)):
            raise KubectlError("kubectl printed nothing")
        return data

    try:
        return KubectlResult(get("--all-namespaces"))
    except KubectlError as error:
        if error.is_unknown_kind and kind.group == DRA_GROUP:
            return KubectlResult(served=False)
        if not error.is_forbidden:
            return KubectlResult(problem=str(error).rstrip("."))
    if kind.namespaced:
        try:
            return KubectlResult(
                get(f"--namespace={namespace}"), f"forbidden outside namespace {namespace}", namespace
            )
        except KubectlError as error:
            if not error.is_forbidden:
                return KubectlResult(problem=str(error).rstrip("."))
    return KubectlResult(problem="forbidden")
