"""The exercises for lab 13: count each container's exclusive CPUs, and fix a pod that gets none.

An *exclusive CPU* is one that no other container may use. The kubelet assigns such CPUs only if its CPU Manager uses
the `static` policy.
"""

from collections.abc import Callable, Mapping
from random import Random

from kubedev.api.objects import Container, Pod
from kubedev.api.qos import get_pod_qos
from kubedev.api.quantity import Quantity
from kubedev.course._repairs import latest_pod
from kubedev.course.lab13.nodes import (
    NEIGHBORS,
    NODE,
    exclusive_cpus_of,
    limits_only,
    pod_with_containers,
    start_node,
)
from kubedev.course.pod_manifest import GPU
from kubedev.kubelet.cpu.cpu_manager import guaranteed_cpus
from kubedev.lab import Cluster, Exercise, Goal, Mistake, Scenario
from kubedev.lab.teaching.scenario import hints_while

__all__ = ["exclusive_cpus", "exclusive_cpus_exercise", "unpinned_server"]

Resources = dict[str, dict[str, int]]
"""A container's "requests" and "limits". CPU is in millicores, and memory is in GiB."""
Containers = dict[str, Resources]


def exclusive_cpus(containers: dict[str, dict[str, dict[str, int]]]) -> dict[str, int]:
    """Return the number of exclusive CPUs that each container gets."""
    guaranteed = all(
        name in resources["limits"] and resources["requests"].get(name) == resources["limits"][name]
        for resources in containers.values()
        for name in ("cpu", "memory")
    )
    counts = {}
    for name, resources in containers.items():
        cpu = resources["requests"].get("cpu", 0)
        counts[name] = cpu // 1000 if guaranteed and cpu % 1000 == 0 else 0
    return counts


def _ask_cpu_manager(containers: Containers) -> dict[str, int]:
    def quantities(amounts: Mapping[str, int]) -> dict[str, Quantity]:
        return {name: Quantity.parse(f"{n}{'m' if name == 'cpu' else 'Gi'}") for name, n in amounts.items()}

    container_objects = tuple(
        Container(name, requests=quantities(resources["requests"]), limits=quantities(resources["limits"]))
        for name, resources in containers.items()
    )
    return {
        container.name: guaranteed_cpus(Pod("trainer", containers=container_objects), container)
        for container in container_objects
    }


def _guaranteed_resources(cpu: int, memory: int = 8) -> Resources:
    return {"requests": {"cpu": cpu, "memory": memory}, "limits": {"cpu": cpu, "memory": memory}}


def _random_case(random: Random) -> dict[str, Containers]:
    containers = {}
    for name in ("main", "proxy", "logger")[: random.choice([1, 2, 2, 3])]:
        resources = _guaranteed_resources(
            random.choice([100, 500, 1000, 1500, 2000, 4000]), random.choice([1, 2, 8])
        )
        resource, roll = random.choice(["cpu", "memory"]), random.random()
        if roll < 0.1:
            resources["limits"][resource] *= 2
        elif roll < 0.25:
            del resources["limits"][resource]
            if roll < 0.17:
                del resources["requests"][resource]
        containers[name] = resources
    return {"containers": containers}


def _pin_the_labs_pods(count: Callable[[Containers], dict[str, int]]) -> str:
    proxies: dict[str, Containers] = {
        "no proxy": {},
        "a proxy without limits": {"proxy": {"requests": {"cpu": 100, "memory": 1}, "limits": {}}},
        "a proxy whose limits equal its requests": {"proxy": _guaranteed_resources(100, 1)},
    }
    results = [
        f"With {label}, `main` gets **{count({'main': _guaranteed_resources(4000, 16), **proxy})['main']}**."
        for label, proxy in proxies.items()
    ]
    return " ".join(["Your function has handed out exclusive CPUs to three versions of `trainer`.", *results])


def exclusive_cpus_exercise() -> Exercise:
    """Have the student write the static policy's test for exclusive CPUs."""

    def judges_containers_alone(containers: Containers) -> dict[str, int]:
        return {name: exclusive_cpus({name: resources})[name] for name, resources in containers.items()}

    def wrong_solution(
        passes: Callable[[Resources], bool], *, require_whole_cpus: bool = True
    ) -> Callable[[Containers], object]:
        """Return a solution that uses `passes` to decide whether a container meets the conditions for Guaranteed.

        If `require_whole_cpus` is false, the solution rounds a fractional request down instead of giving the container
        no exclusive CPUs.
        """

        def count(containers: Containers) -> dict[str, int]:
            guaranteed = all(map(passes, containers.values()))
            cpus = {name: resources["requests"].get("cpu", 0) for name, resources in containers.items()}
            return {
                name: n // 1000 if guaranteed and not (require_whole_cpus and n % 1000) else 0
                for name, n in cpus.items()
            }

        return count

    return Exercise(
        solution=exclusive_cpus,
        reference=_ask_cpu_manager,
        random_case=_random_case,
        examples=[
            {"containers": {"main": _guaranteed_resources(2000)}},
            {"containers": {"main": _guaranteed_resources(1500)}},
            {"containers": {"main": {"requests": {"cpu": 2000}, "limits": {"cpu": 2000}}}},
            {"containers": {"main": {**_guaranteed_resources(2000), "limits": {"cpu": 2000, "memory": 16}}}},
            {"containers": {"main": _guaranteed_resources(2000), "proxy": {"requests": {}, "limits": {}}}},
            {"containers": {"main": _guaranteed_resources(2000), "proxy": _guaranteed_resources(100, 1)}},
        ],
        after_pass=_pin_the_labs_pods,
        may_mutate=True,
        hints=[
            "One condition is about the whole pod, and the other is about a single container. Which is which?",
            "First loop over all containers and over `cpu` and `memory`. The pod isn't Guaranteed if a limit is "
            "missing, or if a request differs from its limit.",
            "In a Guaranteed pod, a container gets `cpu // 1000` CPUs if `cpu % 1000 == 0`, and otherwise 0.",
        ],
        mistakes=[
            Mistake(judges_containers_alone, "Does the QoS class belong to a container or to the whole pod?"),
            Mistake(
                wrong_solution(
                    lambda spec: len(spec["limits"]) == 2 and spec["requests"] == spec["limits"],
                    require_whole_cpus=False,
                ),
                "Does a request of 1500 count as a whole number of CPUs?",
            ),
            Mistake(
                wrong_solution(lambda spec: spec["requests"] == spec["limits"]),
                "Requests and limits are also equal if both are missing. Which limits does a Guaranteed pod need?",
            ),
            Mistake(
                wrong_solution(
                    lambda spec: "cpu" in spec["limits"] and spec["requests"]["cpu"] == spec["limits"]["cpu"]
                ),
                "Is CPU the only resource that counts toward the QoS class?",
            ),
        ],
    )


def _server_manifest(cpu: int | str, metrics: Mapping[str, Mapping[str, int | str]] | None) -> str:
    others = {} if metrics is None else {"metrics": metrics}
    return pod_with_containers("model-server", main=limits_only(cpu, "8Gi", gpus=1), **others)


def _containers(cluster: Cluster) -> dict[str, Container]:
    pod = latest_pod(cluster, "model-server")
    sidecars = [container for container in pod.init_containers if container.restartable]
    return {container.name: container for container in (*sidecars, *pod.containers)}


def _runs_with_gpu_and_metrics(cluster: Cluster) -> bool:
    containers = _containers(cluster)
    is_running = cluster.pod("model-server").phase == "Running"
    return is_running and "metrics" in containers and bool(containers["main"].limits.get(GPU))


def _has_whole_cores(cluster: Cluster) -> bool:
    cpus = cluster.state.kubelets[NODE].config.cpus_of_machine.details
    exclusive = exclusive_cpus_of(cluster, "model-server")
    return bool(exclusive) and cpus.cpus_in("core", *cpus.keep_only(exclusive).ids("core")) == exclusive


def _requests_whole_cores(container: Container) -> bool:
    return "cpu" in container.requests and container.requests["cpu"].milli_value() % 2000 == 0


def _prevents_guaranteed(container: Container) -> bool:
    return get_pod_qos(Pod("alone", containers=(container,))).qos_class != "Guaranteed"


def unpinned_server() -> Scenario:
    """Have the student find the two reasons why a pod has no exclusive CPUs."""
    without_limits = {"requests": {"cpu": "100m", "memory": "128Mi"}}

    def solution(broken: Cluster) -> None:
        # The metrics container needs limits to make the pod Guaranteed.
        # The main container needs an even number of CPUs to fill whole cores.
        manifest = """
        apiVersion: v1
        kind: Pod
        metadata:
          name: model-server
        spec:
          containers:
            - name: main
              image: example.com/model-server:1
              resources:
                limits:
                  cpu: 4
                  memory: 8Gi
                  nvidia.com/gpu: 1
            - name: metrics
              image: example.com/metrics:1
              resources:
                limits:
                  cpu: 100m
                  memory: 128Mi
        """
        broken.kubectl("apply --force -f -", stdin=manifest)

    def recreate(manifest: str) -> Callable[[Cluster], object]:
        return lambda broken: broken.kubectl("apply --force -f -", manifest)

    return Scenario(
        start=lambda: start_node([*NEIGHBORS, _server_manifest("2500m", without_limits)], name="broken"),
        goals=[
            Goal(
                "`model-server` is running with its GPU and both containers.",
                _runs_with_gpu_and_metrics,
            ),
            Goal(
                "`main` has at least 3 exclusive CPUs.",
                lambda cluster: len(exclusive_cpus_of(cluster, "model-server")) >= 3,
            ),
            Goal(
                "`main` has whole cores.",
                _has_whole_cores,
            ),
            Goal(
                "`metrics` stays in the shared pool.",
                lambda cluster: (
                    "metrics" in _containers(cluster)
                    and not exclusive_cpus_of(cluster, "model-server", "metrics")
                ),
            ),
        ],
        needs=[f"Node {NODE}"],
        replaceable=["Pod model-server"],
        hints=[
            *hints_while(
                lambda cluster: not {"main", "metrics"} <= _containers(cluster).keys(),
                "Keep both containers and their names, `main` and `metrics`.",
            ),
            *hints_while(
                lambda cluster: exclusive_cpus_of(cluster, "model-server", "metrics"),
                "A container of a Guaranteed pod can still request a fraction of a CPU.",
            ),
            *hints_while(
                lambda cluster: (
                    not guaranteed_cpus(latest_pod(cluster, "model-server"), _containers(cluster)["main"])
                ),
                "There are two conditions for exclusive CPUs. Which of them does the pod meet?",
            ),
            *hints_while(
                lambda cluster: get_pod_qos(cluster.pod("model-server")).qos_class != "Guaranteed",
                "`%kubectl describe pod model-server` shows the QoS class. Why isn't it Guaranteed?",
            ),
            *hints_while(
                lambda cluster: _prevents_guaranteed(_containers(cluster)["metrics"]),
                "Give `metrics` limits for CPU and memory that equal its requests.",
            ),
            *hints_while(
                lambda cluster: not _requests_whole_cores(_containers(cluster)["main"]),
                "Each core has two CPUs. Which numbers of CPUs fill whole cores?",
                "Give `main` an even number of CPUs.",
            ),
        ],
        solution=solution,
        mistakes=[
            recreate(_server_manifest(4, without_limits)),
            recreate(_server_manifest("2500m", limits_only("100m", "128Mi"))),
            recreate(_server_manifest(3, limits_only("100m", "128Mi"))),
            recreate(_server_manifest(4, limits_only(1, "128Mi"))),
            recreate(_server_manifest(4, None)),
        ],
        after_pass=lambda _: (
            "`metrics` had no limits, so the pod wasn't Guaranteed, and `main` requested a fraction of a CPU. Either "
            "is enough to keep `main` in the shared pool. Now it meets both conditions, and its even number of CPUs "
            "fills whole cores, which other pods can't use even while it's idle."
        ),
    )
