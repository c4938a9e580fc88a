"""The cluster of an incident: three GPU nodes, a CPU node, other teams' workloads, and a few weeks of history.

A fault edits a `Site`, which is only a plan. `Site.start` then plays the whole story on a cluster.
"""

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from random import Random
from typing import Any

from kubedev.cluster.events import NodePatched
from kubedev.course._gpu_apps import PLUGIN
from kubedev.course.pod_manifest import GPU
from kubedev.kubelet.config import KubeletConfig
from kubedev.lab import Cluster

MINUTE, HOUR, DAY = 60, 3600, 86400

_SERVICES = ("inference", "ranker", "translator", "captioner", "recommender", "summarizer", "chat", "ocr")
_MORE_SERVICES = ("embedder", "reranker", "speech", "tagger", "upscaler", "detector", "moderation", "search")
_TRAINERS = ("finetune", "pretrain", "distill", "trainer")
_TOOLS = ("preprocess", "thumbnails", "tokenizer", "transcoder")
_OLD_JOBS = ("sweep", "backfill", "ablation", "export")
_NAMESPACES = ("default", "research", "vision")

Step = Callable[[Cluster], object]


@dataclass(frozen=True)
class App:
    """A workload or a bare pod. `memory` is in GiB on each GPU, and 0 means that it doesn't use CUDA."""

    name: str
    gpus: int = 1
    kind: str = "Deployment"
    replicas: int = 1
    memory: int = 8
    version: int = 1
    namespace: str = "default"
    arguments: tuple[str, ...] = ()
    pod_spec: Mapping[str, Any] = field(default_factory=dict)

    @property
    def image(self) -> str:
        return f"example.com/{self.name}:1.{self.version}" + ("-cuda12" if self.memory else "")

    @property
    def command(self) -> list[str]:
        if not self.memory:
            return ["python", "main.py"]
        return ["gpu-workload", "--memory", f"{self.memory}Gi", *self.arguments]

    def manifest(self) -> dict[str, Any]:
        """Return the object to apply."""
        resources: dict[str, Any] = {"requests": {"cpu": "1", "memory": "4Gi"}}
        resources |= {"limits": {GPU: self.gpus}} if self.gpus else {}
        container = {"name": "main", "image": self.image, "command": self.command, "resources": resources}
        pod: dict[str, Any] = {"containers": [container], **self.pod_spec}
        labels = {"app": self.name}
        metadata = {"name": self.name, "namespace": self.namespace, "labels": labels}
        template = {"metadata": {"labels": dict(labels)}, "spec": pod}
        if self.kind == "Pod":
            version, spec = "v1", pod
        elif self.kind == "Job":
            pod["restartPolicy"] = "Never"
            version, spec = "batch/v1", {"parallelism": self.replicas, "completions": self.replicas}
            spec["template"] = template
        else:
            version, spec = "apps/v1", {"replicas": self.replicas, "selector": {"matchLabels": dict(labels)}}
            spec["template"] = template
        return {"apiVersion": version, "kind": self.kind, "metadata": metadata, "spec": spec}


def apply(cluster: Cluster, *objects: Mapping[str, Any]) -> None:
    """Apply objects as one manifest."""
    cluster.kubectl("apply -f -", "\n---\n".join(map(json.dumps, objects)))


def patch(what: str, change: Any) -> str:
    """Return the command for a strategic patch of an object such as `deployment web`."""
    return f"patch {what} -p '{json.dumps(change)}'"


def patch_pods(what: str, **pod_spec: Any) -> str:
    """Return the command that changes a workload's pod template."""
    return patch(what, {"spec": {"template": {"spec": pod_spec}}})


class Site:
    """The plan of a cluster. Without a fault, every GPU is in use, and the ticket's workload isn't submitted yet.

    Attributes:
        size: The number of GPUs on each GPU node.
        nodes: The GPU nodes in random order. A fault that needs a node takes the first, `node`.
        targets: The workloads that the ticket is about. They are submitted last.
        movable, tool: A workload with one GPU and one with none. Every ticket lets the reader change them.
        decoy: A workload that the reader may move instead of `movable`. It's too large to fit anywhere else.
        old_jobs: Two Jobs that every ticket lets the reader stop. Those in `finished_jobs` ran weeks ago.
        residents: The workloads to start on each node, in order. Other teams' workloads then fill the node.
        free: How many GPUs of each node to leave unfilled.
        before, after: The steps to take before and after the targets are submitted.
    """

    decoy: App

    def __init__(self, number: int, seed: int) -> None:
        self.random = random = Random(f"{number}/{seed}")
        # A released number and seed must keep their cluster, so nothing more may be drawn from `random`.
        self._later_random = Random(f"{number}/{seed}/later")
        self.size = random.choice((4, 8))
        self.nodes = random.sample([f"gpu-node-{n}" for n in (1, 2, 3)], 3)
        self.node = self.nodes[0]
        self.minutes = random.randrange(20, 45, 5)
        self._names = random.sample(_SERVICES + _MORE_SERVICES, len(_SERVICES + _MORE_SERVICES))
        self.job_names = random.sample(_TRAINERS, 2)
        self.targets = [self.new_app(random.choice((1, 2)))]
        self.movable, self.tool = self.new_app(1), App(random.choice(_TOOLS), 0, memory=0)
        self.old_jobs = [
            App(f"{name}-{random.randint(11, 99)}", kind="Job", arguments=("--seconds", "1500"))
            for name in random.sample(_OLD_JOBS, 2)
        ]
        self.finished_jobs = list(self.old_jobs)
        self.residents: dict[str, list[App]] = {node: [] for node in self.nodes}
        self.free = dict.fromkeys(self.nodes, 0)
        self.runtimes = dict.fromkeys(self.nodes, "nvidia")
        self.config = KubeletConfig()
        self.needs_own_gpus = True
        self.before: list[Step] = []
        self.after: list[Step] = []

    @property
    def target(self) -> App:
        return self.targets[0]

    @property
    def flexible(self) -> list[App]:
        """The other workloads that the ticket lets the reader change."""
        return [self.movable, self.decoy, self.tool]

    def change_target(self, **changes: Any) -> App:
        """Change the ticket's workload, and return it."""
        self.targets[0] = replace(self.target, **changes)
        return self.target

    def new_app(self, gpus: int) -> App:
        """Return a healthy workload with an unused name."""
        return App(
            self._names.pop(), gpus, memory=self.random.choice((8, 12)), version=self.random.randint(2, 9)
        )

    def fill(self) -> None:
        """Finish the plan by giving the remaining GPUs to other teams."""
        for app, node in ((self.movable, self.nodes[2]), (self.tool, self.random.choice(self.nodes))):
            if not any(app in apps for apps in self.residents.values()):
                self.residents[node].append(app)
        others = []
        for node, apps in self.residents.items():
            while left := self.size - self.free[node] - sum(app.gpus for app in apps):
                kind = self.random.choice(("Deployment", "Deployment", "StatefulSet"))
                app = self.new_app(min(left, self.size // 2))
                apps.append(replace(app, kind=kind, namespace=self.random.choice(_NAMESPACES)))
                others.append(apps[-1])
        # The decoy should look like `movable`, which is a Deployment in the default namespace.
        large = [app for app in others if app.gpus == self.size // 2]
        self._later_random.shuffle(large)
        self.decoy = min(large, key=lambda app: (app.namespace != "default", app.kind != "Deployment"))

    def start(self) -> Cluster:
        """Build the cluster as the reader finds it."""
        gpus: list[dict[str, int | str]] = [
            {"count": self.size, "runtime": self.runtimes[node]} for node in sorted(self.nodes)
        ]
        cluster = Cluster(nodes=4, gpus=[*gpus, 0], controllers=True, transport="memory", config=self.config)
        ages = Random(self.target.image)
        for name in _NAMESPACES[1:]:
            apply(cluster, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
        # A Node doesn't report its default runtime, so this cluster's administrators keep a label for it.
        cluster.do(
            *(NodePatched(node, labels={"default-runtime": name}) for node, name in self.runtimes.items())
        )
        cluster.apply(f"{PLUGIN}-config")
        if "runc" in self.runtimes.values():
            cluster.kubectl(patch_pods(f"-n kube-system daemonset {PLUGIN}", runtimeClassName="nvidia"))
        cluster.advance(ages.randint(20, 60) * DAY)
        self._place(cluster, "cpu-node-1", App("gateway", 0, replicas=2, memory=0))
        for job in self.finished_jobs:
            self._place(cluster, self.nodes[1], job)
            cluster.advance(DAY)
        for node, apps in self.residents.items():
            for app in apps:
                self._place(cluster, node, app)
                cluster.advance(ages.randint(10, 50) * HOUR)
        for step in self.before:
            step(cluster)
        apply(cluster, *(app.manifest() for app in self.targets))
        for step in self.after:
            step(cluster)
        cluster.advance(self.minutes * MINUTE)
        return cluster

    def _place(self, cluster: Cluster, node: str, app: App) -> None:
        """Start a workload on a node, without leaving a trace of that choice in its manifest."""
        others = [name for name in cluster.state.store.nodes if name != node]
        cluster.do(*(NodePatched(name, unschedulable=True) for name in others))
        apply(cluster, app.manifest())
        cluster.do(*(NodePatched(name, unschedulable=False) for name in others))


def run(command: str) -> Step:
    """Return a step that runs a kubectl command."""
    return lambda cluster: cluster.kubectl(command)


def wait(seconds: float) -> Step:
    """Return a step that lets time pass."""
    return lambda cluster: cluster.advance(seconds)
