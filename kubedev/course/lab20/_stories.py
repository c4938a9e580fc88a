"""Tell the same random story to the reader's program and to the simulator, and find the first difference."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from random import Random
from typing import Any

from kubedev._errors import KubedevError
from kubedev.course import load_lesson
from kubedev.course.lab20._simulator import POLICIES, Numa, PodFacts, Simulator, gpus_on_numa_nodes
from kubedev.course.pod_manifest import GPU
from kubedev.lab import Exercise
from kubedev.lab.teaching.safe_call import call_safely

LENGTH = 24
_Step = tuple[str, str, tuple[Any, ...]]
"""A step's sentence, and the name and arguments of the method that performs it."""


@dataclass
class _Plugin:
    """A device plugin for the reader's kubelet that needs no socket."""

    numa: dict[str, int | None]
    health: dict[str, str]

    def allocate(self, devices: set[str]) -> dict[str, str]:
        return {}


class Program:
    """The reader's program, with the same methods as `Simulator`."""

    def __init__(self, pod_class: Any, kubelet_class: Any, settle: Callable[..., object]) -> None:
        self._pod_class, self._kubelet_class, self._settle = pod_class, kubelet_class, settle

    def begin(self, nodes: list[str], policy: str) -> None:
        """Start over with empty nodes."""
        self._policy = policy
        self._kubelets = {node: self._kubelet_class(policy) for node in nodes}
        self._pods: dict[str, Any] = {}
        self.plugins: dict[str, _Plugin] = {}

    def register(self, request: dict[str, str], sockets: dict[str, list[str]]) -> object:
        """Return a new kubelet's verdict on a `Register` request."""
        return self._kubelet_class(self._policy).register(request, sockets, _Plugin({}, {}))

    def _connect(self, node: str) -> None:
        request = {"version": "v1beta1", "resource": GPU, "socket": "gpu.sock"}
        sockets = {"gpu.sock": ["GetDevicePluginOptions", "ListAndWatch", "Allocate"]}
        if self._kubelets[node].register(request, sockets, self.plugins[node]) == "ok":
            self._send_list(node)

    def _send_list(self, node: str) -> None:
        plugin = self.plugins[node]
        self._kubelets[node].update(GPU, dict(plugin.health), dict(plugin.numa))

    def start_plugin(self, node: str, numa: Numa) -> None:
        self.plugins[node] = _Plugin(dict(numa), dict.fromkeys(numa, "Healthy"))
        self._connect(node)

    def kill_plugin(self, node: str) -> None:
        self._kubelets[node].disconnect(GPU, self.plugins.pop(node))

    def set_health(self, node: str, device: str, health: str) -> None:
        self.plugins[node].health[device] = health
        self._send_list(node)

    def remove_device(self, node: str, device: str) -> None:
        del self.plugins[node].numa[device], self.plugins[node].health[device]
        self._send_list(node)

    def create_pod(self, name: str, count: int, node: str | None = None) -> None:
        self._pods[name] = self._pod_class(name, GPU, count, node)

    def delete_pod(self, name: str) -> None:
        pod = self._pods.pop(name)
        if pod.node:
            self._kubelets[pod.node].release(pod)

    def restart_kubelet(self, node: str, plugin_returns: bool) -> None:
        self._kubelets[node] = self._kubelet_class(self._policy, self._kubelets[node].checkpoint())
        if plugin_returns:
            self._connect(node)
        else:
            del self.plugins[node]

    def nodes(self) -> dict[str, tuple[int, ...]]:
        statuses = {name: kubelet.status() for name, kubelet in self._kubelets.items()}
        return {name: tuple(status[GPU]) for name, status in statuses.items() if GPU in status}

    def pods(self) -> dict[str, PodFacts]:
        return {name: (pod.node, pod.status, set(pod.devices)) for name, pod in self._pods.items()}

    def perform(self, method: str, arguments: tuple[Any, ...]) -> tuple[dict[str, Any], dict[str, PodFacts]]:
        """Take one step, let the cluster settle, and return its nodes and pods."""
        getattr(self, method)(*arguments)
        self._settle(list(self._pods.values()), self._kubelets)
        return self.nodes(), self.pods()


@dataclass
class Story:
    """The steps that were told. If the two sides differ after the last one, `difference` has what each reported."""

    policy: str
    steps: list[str] = field(default_factory=list)
    difference: tuple[str, str] | None = None


def tell(program: Program, number: int) -> Story:
    """Tell the story with this number, and stop at the first difference."""
    random = Random(number)
    nodes = [f"gpu-node-{n}" for n in range(1, random.choice([1, 2, 2, 3]) + 1)]
    story = Story(POLICIES[number % len(POLICIES)])
    with Simulator(len(nodes), story.policy) as simulator:
        try:
            _call(program.begin, nodes, story.policy)
            story.difference = _compare_registration(program, random, story)
            for step in _random_steps(random, nodes, program, simulator):
                if story.difference:
                    break
                story.steps.append(step[0])
                story.difference = _compare_step(program, simulator, step)
        except _ProgramError as error:
            story.difference = str(error), "no error"
    return story


class _ProgramError(KubedevError):
    """The reader's program raised an exception, or never returned."""


def _call(function: Callable[..., Any], *arguments: Any) -> Any:
    result = call_safely(function, arguments)
    if result.error is not None:
        raise _ProgramError(f"{type(result.error).__name__}: {result.error}")
    return result.value


def _compare_registration(program: Program, random: Random, story: Story) -> tuple[str, str] | None:
    """Send a few of lab 02's `Register` requests, most of which have something wrong with them."""
    exercise = load_lesson("02").exercises["check_register"]()
    assert isinstance(exercise, Exercise)
    for case, expected in random.sample(exercise.cases, 6):
        story.steps[:] = [
            f"Another plugin calls `Register` with `{case['request']}`. It serves `{case['sockets']}`."
        ]
        verdict = _call(program.register, dict(case["request"]), dict(case["sockets"]))
        if verdict != expected:
            return str(verdict), expected
    story.steps[:] = ["Other plugins call `Register`, and some are rejected."]
    return None


def _compare_step(program: Program, simulator: Simulator, step: _Step) -> tuple[str, str] | None:
    _, method, arguments = step
    running = {name for name, (_, status, _) in simulator.pods().items() if status == "Running"}
    nodes, pods = _call(program.perform, method, arguments)
    simulator.prefer([device for name in pods.keys() - running for device in pods[name][2]])
    getattr(simulator, method)(*arguments)
    for ours, theirs, describe in ((nodes, simulator.nodes(), _node), (pods, simulator.pods(), _pod)):
        for name in sorted(ours.keys() | theirs.keys()):
            if ours.get(name) != theirs.get(name):
                return describe(name, ours.get(name)), describe(name, theirs.get(name))
    return None


def _node(name: str, status: Any) -> str:
    if status is None:
        return f"{name} reports no GPUs"
    return f"{name} has capacity {status[0]} and allocatable {status[-1]}"


def _pod(name: str, facts: Any) -> str:
    node, status, devices = facts
    held = f", with {' and '.join(sorted(map(str, devices)))}" if devices else ""
    return f"{name}: {status} on {node}{held}" if node else f"{name}: {status}"


def _random_steps(
    random: Random, nodes: list[str], program: Program, simulator: Simulator
) -> Iterator[_Step]:
    """Yield steps that are possible in the current state.

    At most one pod waits at a time, because the simulator's queue would retry several in a different order.
    """
    hardware = {
        n: gpus_on_numa_nodes(random.choice([4, 4, 6, 8]), reported=random.random() < 0.85) for n in nodes
    }
    for number in range(1, LENGTH):
        node, pods = random.choice(nodes), simulator.pods()
        options: list[tuple[int, _Step]] = []
        if plugin := program.plugins.get(node):
            device = random.choice(list(plugin.health))
            health = "Unhealthy" if plugin.health[device] == "Healthy" else "Healthy"
            restart = f"The kubelet on {node} restarts"
            options += [
                (5, (f"{device} on {node} becomes {health.lower()}.", "set_health", (node, device, health))),
                (1, (f"The plugin on {node} dies.", "kill_plugin", (node,))),
                (2, (f"{restart}, and its plugin registers again.", "restart_kubelet", (node, True))),
                (1, (f"{restart}, and its plugin doesn't come back.", "restart_kubelet", (node, False))),
            ]
            if len(plugin.health) > 3:
                options.append(
                    (2, (f"The plugin on {node} stops listing {device}.", "remove_device", (node, device)))
                )
        else:
            sentence = f"A plugin on {node} lists {len(hardware[node])} healthy GPUs."
            options.append((40, (sentence, "start_plugin", (node, hardware[node]))))
        if pods:
            name = random.choice(sorted(pods))
            options.append((5, (f"{name} is deleted.", "delete_pod", (name,))))
        if all(status != "Pending" for _, status, _ in pods.values()):
            name, count = f"job-{number}", random.choice([1, 1, 2, 2, 2, 3])
            asks = f"{name} asks for {count} {'GPU' if count == 1 else 'GPUs'}"
            options.append((18, (f"{asks}.", "create_pod", (name, count))))
            if plugin:
                options.append((2, (f"{asks}, with `nodeName: {node}`.", "create_pod", (name, count, node))))
        yield random.choices([step for _, step in options], [weight for weight, _ in options])[0]
