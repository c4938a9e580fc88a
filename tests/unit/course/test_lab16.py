"""Lab 16's judge and diagram agree with the plugin, and its broken cluster accepts the repairs that its hints give."""

import json
from itertools import combinations

import pytest

from kubedev.course import lab16
from kubedev.course._gpu_apps import configure_plugin, gpu_cluster
from kubedev.course.lab16._exercises import judge_replicas
from kubedev.course.lab16._sharing_diagram import SharingCase
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.lab.progress_file import FILE
from tests.conftest import ROOT
from tests.notebooks.labs import read


def reachable(all_ids, free, needed, chosen=frozenset()):
    """Return every set of replicas that NVIDIA's greedy loop can end with, trying each tie both ways."""
    if len(chosen) == needed:
        return {chosen}
    left = set(free) - chosen

    def rank(replica):
        siblings = {each for each in all_ids if each[:2] == replica[:2]}
        return len(siblings - left), len(siblings & chosen)

    best = min(map(rank, left))
    return set().union(*(reachable(all_ids, free, needed, chosen | {r}) for r in left if rank(r) == best))


def test_the_judge_accepts_exactly_the_choices_that_the_plugin_could_make():
    for case, _ in lab16.lesson.exercises["pick_replicas"]().cases:
        accepted = {
            frozenset(ids)
            for ids in combinations(case["free_ids"], case["needed"])
            if judge_replicas(case, list(ids)) is None
        }
        assert accepted == reachable(*case.values()), case


@pytest.mark.parametrize(
    ("case", "phase"),
    [
        (SharingCase(in_use=0, needed=3), "Running"),
        (SharingCase(in_use=0, only_one=True), "Failed"),
        (SharingCase(in_use=0, renamed=True), "Pending"),
    ],
)
def test_the_sharing_diagram_agrees_with_a_cluster(case, phase):
    options = f"failRequestsGreaterThanOne: {case.only_one}, renameByDefault: {case.renamed}"
    resources = f"resources: [{{name: {GPU}, replicas: {case.replicas}}}]"
    with gpu_cluster(2) as cluster:
        configure_plugin(cluster, f"sharing: {{timeSlicing: {{{options}, {resources}}}}}")
        cluster.apply(pod_manifest("trainer", {GPU: case.needed}))
        assert (cluster.pod("trainer").phase or "Pending") == phase
        assert case.status == {"Failed": "Rejected"}.get(phase, phase)
        assert [f"d{gpu.index}" for gpu in cluster.gpus_of("trainer")] == sorted(
            {r[:2] for r in case.decide()}
        )


def test_the_broken_cluster_can_be_repaired_with_kubectl_edit():
    scenario = lab16.lesson.scenarios["repartitioned-node"]()
    with scenario.start() as cluster:

        def edit(target, old, new):
            cluster.kubectl("apply -f -", cluster.kubectl(f"edit {target}").replace(old, new))

        edit("-n kube-system configmap nvidia-device-plugin", "single", "mixed")
        cluster.kubectl("-n kube-system rollout restart daemonset nvidia-device-plugin")
        assert scenario.progress(cluster) == [True, False, True]
        assert "out of memory" in cluster.kubectl("logs deployment/chatbot")
        edit("deployment chatbot", "2g.20gb", "3g.40gb")
        assert all(scenario.progress(cluster))


def test_the_crash_in_the_question_is_the_one_that_the_notebook_shows():
    with gpu_cluster(2) as cluster:
        cluster.apply("nvidia-device-plugin-config")
        cluster.apply(lab_manifest("create-notebooks"))
        cluster.apply(lab_manifest("configure-time-slicing"))
        cluster.kubectl("-n kube-system rollout restart daemonset nvidia-device-plugin")
        cluster.kubectl("scale statefulset notebook --replicas=4")
        cluster.apply(lab_manifest("create-finetune"))
        cluster.kubectl("scale statefulset notebook --replicas=7")
        crashing = [
            row.split()[0] for row in cluster.kubectl("get pods").splitlines() if "Running" not in row
        ]
    assert crashing == ["NAME", *lab16.lesson.questions["out-of-memory"]().answer]


def lab_manifest(cell_id):
    (cell,) = (cell for cell in read(ROOT / "labs/16-sharing-a-gpu.ipynb").cells if cell.id == cell_id)
    return cell.source.partition("\n")[2]


def test_someone_who_finished_the_lab_without_the_crash_question_keeps_the_credit(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    done = [
        "ask:two-replicas",
        "ask:more-than-one",
        "ask:seventh-slice",
        "pick_replicas-check",
        "repartitioned-node-check",
    ]
    FILE.write_text(json.dumps({"progress": {f"16:{key}": True for key in done}}), "utf-8")
    assert "finished 1 of" in repr(lab16.progress())


@pytest.mark.parametrize(
    "order",
    [lambda size, starts: size, lambda size, starts: -size, lambda size, starts: (len(starts), -size)],
    ids=["smallest first", "largest first", "fewest positions first"],
)
def test_a_placement_that_never_backtracks_fails_in_any_order(order, tmp_path, monkeypatch):
    def place_instances(shapes, used):
        placed = {}
        for index in sorted(range(len(shapes)), key=lambda index: order(*shapes[index])):
            size, starts = shapes[index]
            free = [start for start in starts if used.isdisjoint(range(start, start + size))]
            if not free:
                return None
            placed[index] = free[0]
            used.update(range(free[0], free[0] + size))
        return [placed[index] for index in range(len(shapes))]

    monkeypatch.chdir(tmp_path)
    assert not lab16.check(place_instances).passed
