"""What the explorers show agrees with their controls, wherever those are."""

from itertools import product

import pytest

from kubedev.course import lab01, lab04, lab08, lab10, lab13, lab15, lab16, lab18
from kubedev.course.lab15.clusters import gpu_of


@pytest.mark.parametrize("replicas", range(2, 8))
def test_the_control_counts_the_pods_on_a_gpu_and_more_replicas_add_none(replicas):
    for in_use in range(9):
        explorer = lab16.explore("sharing", replicas=replicas, in_use=in_use, needed=1)
        for more in (replicas, 8):
            explorer.set(replicas=more)
            pods = {pod for _, _, pod in explorer.diagram.tables[0].rows} - {"free", "trainer"}
            assert len(pods) == explorer.values["in_use"] == min(in_use, replicas)


@pytest.mark.parametrize("gpus", [7, 32])
def test_taking_gpus_away_never_frees_one(gpus):
    free = {}
    for in_use, unhealthy in product((0, 10, 20, 25, 60, 100), repeat=2):
        graph = lab04.explore("large-node", gpus=gpus, in_use=in_use, unhealthy=unhealthy).graph
        sets = dict(graph.nodes(data="devices"))
        free[in_use, unhealthy] = sets.get("Available", set())
        assert len(sets.get("Unhealthy", ())) == gpus * unhealthy // 100
        if in_use + unhealthy <= 100:
            assert len(sets.get("In use", ())) == gpus * in_use // 100
    for low, high in product(free, repeat=2):
        if low[0] <= high[0] and low[1] <= high[1]:
            assert free[high] <= free[low]


@pytest.mark.parametrize(("count", "memory"), list(product((1, 2, 3), (0, 40, 80))))
def test_a_gpu_with_enough_partners_on_its_switch_passes_the_constraint(count, memory):
    def passing(same_switch):
        (table,) = lab15.explore("claim", count=count, memory=memory, same_switch=same_switch).diagram.tables
        return {(node, name) for node, name, _, failed, _ in table.rows if not failed}

    switches = {gpu: (gpu[0], gpu_of(*gpu).switch) for gpu in passing(False)}
    with_partners = {gpu for gpu, switch in switches.items() if [*switches.values()].count(switch) >= count}
    assert with_partners <= passing(True) <= switches.keys()


def test_the_strategy_only_matters_while_the_cluster_has_enough_free_gpus():
    for pods in range(3, 10):
        titles = {
            lab10.explore("strategies", pods=pods, strategy=one).diagram.title for one in lab10.STRATEGIES
        }
        assert (len(titles) == 1) == (24 - 2 * pods < 8)


@pytest.mark.parametrize(("pods", "one_first"), list(product((1, 2, 3), (False, True))))
def test_a_gang_works_exactly_while_it_has_all_its_pods(pods, one_first):
    for now in (0, 5, 10, 15, 50):
        rows = lab18.explore("gangs", pods=pods, one_first=one_first, now=now).diagram.tables[0].rows
        for job in ("vision", "speech"):
            working = [row[-1] == "works" for row in rows if row[0].startswith(job)]
            assert working == [len(working) == pods] * len(working)


def test_the_words_change_when_only_the_gpu_moves():
    far, near = (
        lab13.explore("options", topology_policy=one).diagram for one in ("none", "single-numa-node")
    )
    assert far.title != near.title
    assert far.caption != near.caption


def test_a_plugin_that_stays_away_does_not_change_the_past():
    before, _, after = lab08.explore("restart", plugin_returns=False).diagram.tables[0].rows
    assert (before[-1], after[-1]) == ("4", "0")


def test_the_table_never_shows_more_memory_than_the_limit():
    used = [row[-1] for row in lab01.explore("limits", memory="256Mi").diagram.tables[0].rows]
    used.remove("OOMKilled")
    assert max(int(amount.split()[0]) for amount in used) == 256
