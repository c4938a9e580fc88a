"""The shortcuts of `place` and `why` give the same results as a whole scheduling cycle for each pod."""

from dataclasses import replace
from random import Random
from unittest.mock import patch

import pytest

from kubedev.scheduler.cache.cache import Cache
from kubedev.scheduler.plugins.default_plugins import default_framework
from kubedev.scheduler.preemption.nominator import Nominator
from kubedev.scheduler.queue.queue import SchedulingQueue
from kubedev.scheduler.scheduler_state import SchedulerState
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why import placement
from kubedev.tools.why._replicas import Ranking
from kubedev.tools.why.remedies.search import preemption_of
from tests.support.builders import GPU, a_node, a_pod

TERM = {"labelSelector": {"matchLabels": {"app": "web"}}, "topologyKey": "zone"}
IN_ZONE_A = {"matchExpressions": [{"key": "zone", "operator": "In", "values": ["a"]}]}
ALONE = {**TERM, "topologyKey": "kubernetes.io/hostname"}


def preferred(kind, **term):
    return {"affinity": {kind: {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 50, **term}]}}}


LOCAL_RULES = [
    {},
    {"nodeSelector": {"zone": "a"}},
    {"tolerations": [{"operator": "Exists"}]},
    {"ports": [{"containerPort": 80, "hostPort": 80}]},
]
OTHER_RULES = [
    preferred("nodeAffinity", preference=IN_ZONE_A),
    preferred("podAffinity", podAffinityTerm=TERM),
    {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [ALONE]}}},
    {"topologySpreadConstraints": [{**TERM, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}]},
    {"topologySpreadConstraints": [{**TERM, "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway"}]},
    {"schedulingGates": [{"name": "quota"}]},
]


def replicas(random, name, count, rules):
    requests = {"cpu": str(random.randint(1, 4)), "memory": "8Gi", GPU: str(random.randint(0, 2))}
    pod = a_pod(name, {"app": "web"}, requests=requests, priority=random.randint(0, 2), **rules)
    return [replace(pod, name=f"{name}-{number}", uid=f"{name}-{number}") for number in range(count)]


def random_view(random, size):
    """Return a cluster with a few kinds of nodes, some running pods and one nominated pod."""
    kinds = [
        a_node(
            allocatable={"cpu": str(random.choice([4, 8, 16])), GPU: str(random.choice([0, 2, 4, 4]))},
            taints=[{"key": "spot", "effect": effect}] if effect else [],
            status={"images": [{"names": ["app:latest"], "sizeBytes": 2**30}] * random.randint(0, 1)},
        ).node
        for effect in (None, None, None, random.choice(["NoSchedule"] * 3 + ["PreferNoSchedule"]))
    ]
    names = [f"node-{number}" for number in random.sample(range(1000), size)]
    labels = {name: {"kubernetes.io/hostname": name, "zone": random.choice("ab")} for name in names}
    nodes = [replace(random.choice(kinds), name=name, labels=labels[name]) for name in names]
    running = [
        *replicas(random, "old", size // 2, {}),
        *replicas(random, "older", 2, random.choice(LOCAL_RULES * 2 + OTHER_RULES[1:3])),
    ]
    bound = [replace(pod, node_name=random.choice(names)) for pod in running]
    nominated = replace(replicas(random, "nominated", 1, {})[0], nominated_node_name=names[0])
    queue = SchedulingQueue(default_framework(), nominator=Nominator().add(nominated))
    return SchedulerView(SchedulerState(queue, Cache.of(nodes, bound)))


@pytest.mark.parametrize("seed", range(30))
def test_ranking_places_replicas_where_whole_cycles_do(seed):
    random = Random(seed)
    view = random_view(random, random.choice([3, 12, 130, 260]))  # above 100, the scheduler samples the nodes
    pods = [
        *replicas(random, "web", 20, (LOCAL_RULES + OTHER_RULES)[seed % 10]),
        *replicas(random, "single", 1, {}),
        *replicas(random, "trainer", 25, random.choice(LOCAL_RULES)),
    ]
    with patch.object(placement, "MIN_REPLICAS_TO_RANK", 2):
        fast = placement.place(view, pods)
    with patch.object(placement, "MIN_REPLICAS_TO_RANK", len(pods) + 1):
        reference = placement.place(view, pods)
    assert list(fast.placed.items()) == list(reference.placed.items())
    assert (fast.left, fast.resources) == (reference.left, reference.resources)
    assert fast.after.nodes == reference.after.nodes


@pytest.mark.parametrize("rules", LOCAL_RULES)
def test_ranking_applies_to_pods_whose_rules_concern_one_node(rules):
    nodes = [a_node(name, labels={"zone": "a"}).node for name in ("n1", "n2")]
    view = SchedulerView(SchedulerState(SchedulingQueue(default_framework()), Cache.of(nodes, [])))
    assert Ranking(view, a_pod(**rules)).choose(0) == ("n1", 0)


@pytest.mark.parametrize("seed", range(10))
def test_shared_preemption_trials_match_those_of_a_fresh_snapshot(seed):
    random = Random(seed)
    view = random_view(random, 6)
    fillers = [replace(pod, priority=0) for pod in replicas(random, "filler", 30, LOCAL_RULES[2])]
    view = placement.place(view, fillers).after
    # The pods of one size differ only in their rules, so a cache that overlooked a rule would mix them up.
    sizes = [random.random() for _ in range(4)]
    all_rules = LOCAL_RULES + OTHER_RULES
    pods = [
        pod for size in sizes for rules in all_rules for pod in replicas(Random(size), "waiting", 2, rules)
    ]
    for pod, shared in zip(pods, [view.decide(pod) for pod in pods], strict=True):
        fresh = replace(view).decide(pod)
        assert (shared.node_name, shared.message) == (fresh.node_name, fresh.message)
        assert preemption_of(shared) == preemption_of(fresh)
