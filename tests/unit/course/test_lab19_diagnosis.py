"""Lab 19's diagnoses, its surprise ticket, and what guessing earns."""

import json
import re
from collections import Counter
from itertools import product

import pytest

from kubedev.course import lab19 as lab
from kubedev.course.lab19._chain import LINKS
from kubedev.course.lab19._diagnosis import BROKEN_LINKS, CAUSE_CHOICES
from kubedev.course.lab19._faults import DAEMON_SET
from kubedev.course.lab19._incident import INCIDENT_OF, INCIDENTS, Commands
from kubedev.course.lab19._site import patch_pods
from kubedev.lab.progress_file import FILE, load_result

pytestmark = pytest.mark.slow

ANSWERS = {
    1: ("Plugin", "A GPU node has no plugin pod"),
    2: ("GPU", "A GPU has failed"),
    3: ("Manifest", "The old version holds the GPUs"),
    4: ("Runtime", "Another pod uses the same GPU"),
    5: ("API server", "The GPU quota is used up"),
    6: ("Manifest", "The pod's selector matches no node"),
    7: ("Plugin", "A plugin pod keeps crashing"),
    8: ("kubelet", "The plugin was late after a reboot"),
    9: ("API server", "The GPU quota is used up"),
    10: ("Plugin", "The GPU resource has another name"),
    11: ("Runtime", "The ticket's pod starts without a driver or GPU"),
    12: ("Scheduler", "The free GPUs are on different nodes"),
    13: ("Scheduler", "Half-started Jobs block each other"),
    14: ("kubelet", "The NUMA policy can't be met"),
    15: ("Plugin", "A plugin pod keeps crashing"),
}


@pytest.fixture(autouse=True)
def answers_in_a_temporary_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def repair(cluster):
    INCIDENT_OF[cluster].scenario().solution(cluster)
    return lab.check(cluster)


def assert_evidence_is_real(cluster, feedback, outputs):
    command, *lines = feedback.split("\n\n")[1].removeprefix("$ kubectl ").splitlines()
    if command not in outputs:
        outputs[command] = cluster.kubectl(command, check=False)
    assert lines
    assert all(line in outputs[command] for line in lines), feedback


def run_blind_recipe(cluster, names):
    """Change every setting of the plugin that could help, and delete whatever is Pending or has one of the names."""
    cluster.kubectl(f"set env {DAEMON_SET} DEVICE_LIST_STRATEGY=cdi-cri")
    cluster.kubectl(patch_pods(DAEMON_SET, runtimeClassName="nvidia", tolerations=[{"operator": "Exists"}]))
    cluster.kubectl("delete pods --field-selector status.phase=Pending", check=False)
    for name in names:
        what = f"job {name}" if re.search(r"-\d+$", name) else f"pods -A -l app={name}"
        cluster.kubectl(f"delete {what}")


def test_only_a_real_diagnosis_earns_full_credit():
    """Try all 144 diagnoses on every incident, and then the blind recipes."""
    full_credit, resolved = Counter(), Counter()
    for number in range(1, len(INCIDENTS) + 1):
        with lab.incident(number, seed=3) as cluster:
            incident, card, start, outputs = INCIDENT_OF[cluster], lab.diagnose(cluster), cluster.position, {}
            card.answer(*ANSWERS[number])
            assert load_result(f"19:diagnose:incident-{number}") is True
            accepted = []
            for diagnosis in product(BROKEN_LINKS, CAUSE_CHOICES):
                if "$ kubectl" in (feedback := card.answer(*diagnosis)):
                    assert_evidence_is_real(cluster, feedback, outputs)
                else:
                    accepted.append(diagnosis)
                    assert f"the {LINKS[diagnosis[0]][0]} ".lower() in feedback.lower()
            assert len({cause for _, cause in accepted}) == len(incident.faults)

            site, ticket = incident.site, repr(incident.ticket())
            names = [app.name for app in (*site.old_jobs, site.movable, site.decoy, site.tool, *site.targets)]
            assert all(name in ticket for name in names)
            for recipe, spared in (("everything", ""), ("a lucky pick", site.decoy.name)):
                cluster.back_to_live()
                cluster.seek(start)
                run_blind_recipe(cluster, [name for name in names if name != spared])
                if lab.check(cluster).passed:
                    resolved[recipe] += 1
                    full_credit.update((recipe, diagnosis) for diagnosis in accepted)
    assert resolved["everything"] == 0
    assert resolved["a lucky pick"] > 2, "the recipe has to work, or this test shows nothing"
    assert max(full_credit.values()) <= 2


def test_the_first_diagnosis_counts_apart_from_the_repair():
    with lab.incident(2) as cluster:
        card = lab.diagnose(cluster)
        with pytest.raises(ValueError, match="unknown cause"):
            card.answer("GPU", "gremlins")
        assert not FILE.exists()
        card.answer("Runtime", "Another pod uses the same GPU")
        card.answer(*ANSWERS[2])
        assert repair(cluster).passed
    with lab.incident(3) as cluster:
        lab.diagnose(cluster).answer(*ANSWERS[3])
    assert json.loads(FILE.read_text("utf-8"))["progress"] == {
        "19:diagnose:incident-2": False,
        "19:incident-2-check": True,
        "19:diagnose:incident-3": True,
    }
    assert {"1 of 5 repaired", "1 of 5 diagnosed on the first try"} <= set(repr(lab.progress()).splitlines())


@pytest.mark.parametrize(("asked", "saved"), [(True, False), (False, None)])
def test_a_diagnosis_that_comes_after_the_debrief_earns_nothing(asked, saved):
    with lab.incident(6) as cluster:
        if asked:
            lab.diagnose(cluster)
        assert repair(cluster).passed
    with lab.incident(6) as cluster:
        lab.diagnose(cluster).answer(*ANSWERS[6])
    assert load_result("19:diagnose:incident-6") is saved


def test_older_results_keep_the_lab_finished_and_were_not_asked():
    progress = {f"19:incident-{number}-check": True for number in range(1, 6)}
    FILE.write_text(
        json.dumps({"progress": progress | {"19:ask:who-complains": True, "19:ask:free-gpus": False}}),
        "utf-8",
    )
    card = repr(lab.progress())
    assert "finished lab 19" in card
    assert "5 not asked" in card


@pytest.mark.parametrize(("number", "second"), [(5, ANSWERS[12]), (15, ANSWERS[11])])
def test_the_evidence_moves_on_to_the_second_fault(number, second):
    with lab.incident(number) as cluster:
        card = lab.diagnose(cluster)
        Commands(INCIDENT_OF[cluster].faults[0].repair)(cluster)
        cluster.advance(600)
        for cause in ("full", "evicted", "too-big"):
            assert_evidence_is_real(cluster, card.answer("manifest", cause), {})
        assert "$ kubectl" not in card.answer(*second)


def test_the_card_is_the_same_for_every_incident_and_rejects_other_clusters():
    with lab.incident(2) as one, lab.incident(9) as other:
        assert lab.diagnose(one)._html(live=True) == lab.diagnose(other)._html(live=True)
    with pytest.raises(ValueError, match="pass the cluster"):
        lab.diagnose("cluster")


def test_the_debrief_of_a_topology_rejection_shows_the_alignment():
    with lab.incident(14) as cluster:
        pod = cluster.kubectl("get pods --field-selector status.phase=Failed -o name").split()[0]
        title = cluster.alignment(pod.removeprefix("pod/")).title
        debrief = repair(cluster).after_pass
    assert debrief.close_up.title.split("`")[-1] == title.split("`")[-1]
    assert debrief.close_up.drawing_html() in debrief._repr_html_()
    assert "single-numa-node" in debrief.drawing_html()


def test_too_large_a_limit_gets_a_hint_about_the_number():
    with lab.incident(4) as cluster:
        tool = INCIDENT_OF[cluster].site.tool.name
        cluster.kubectl(f"set resources deployment {tool} --limits=nvidia.com/gpu=2")
        assert "2 GPUs" in lab.check(cluster).hints[0]
        cluster.kubectl(f"set resources deployment {tool} --limits=nvidia.com/gpu=1")
        assert lab.check(cluster).passed


def test_a_deleted_bare_pod_can_be_created_again_from_the_manifest_that_the_hint_names():
    with lab.incident(8) as cluster:
        name = INCIDENT_OF[cluster].site.target.name
        manifest = cluster.kubectl(f"edit pod {name}")
        cluster.kubectl(f"delete pod {name}")
        assert f"edit pod {name}" in lab.check(cluster).hints[0]
        cluster.kubectl("apply -f -", re.sub(r" *nodeName:.*\n", "", manifest))
        assert lab.check(cluster).passed


def test_surprise_tickets_differ_unless_they_have_a_seed(monkeypatch):
    monkeypatch.setattr(
        lab, "_open_ticket", lambda name, seed: lab.lesson.scenarios[name](seed=seed).incident
    )
    assert len({lab.surprise().number for _ in range(11)}) == 11
    assert {lab.surprise(seed).number for seed in range(150)} == set(ANSWERS)
    assert repr(lab.surprise(7).ticket()) == repr(lab._surprise.__wrapped__(7).incident.ticket())


def test_a_surprise_ticket_never_shows_its_number_and_can_be_started_over(capsys):
    with lab.surprise(seed="Ada") as cluster:
        incident, pods = INCIDENT_OF[cluster], cluster.kubectl("get pods -A -o wide")
        ticket = capsys.readouterr().out
        shown = [ticket, incident.ticket().svg(), lab.check(cluster)._repr_html_()]
        shown += [lab.diagnose(cluster).answer(*ANSWERS[incident.number]), repair(cluster)._repr_html_()]
    assert not re.search(r"incident.\d", "".join([*shown, FILE.read_text("utf-8")]), re.I)
    assert load_result("19:diagnose:surprise") is load_result("19:surprise-check") is True
    with lab.surprise(seed=int(re.search(r"seed=(\d+)", ticket)[1])) as again:
        assert again.kubectl("get pods -A -o wide") == pods


@pytest.mark.parametrize(
    ("cause", "old"),
    [("selector", "The pod's selector matches no node"), ("taint", "The pod doesn't tolerate a taint")],
)
def test_a_choice_that_can_be_true_of_another_pod_names_the_ticket_and_keeps_its_old_label(cause, old):
    assert "ticket" in CAUSE_CHOICES[cause]
    with lab.incident(1) as cluster:
        card = lab.diagnose(cluster)
        card.answer("Manifest", cause)  # Only the first answer is saved.
        assert card.answer("Manifest", old) == card.answer("Manifest", CAUSE_CHOICES[cause])


@pytest.mark.parametrize("number", [1, 3, 7, 8, 10, 15])
def test_a_node_without_gpus_doesnt_rule_out_a_failed_one(number):
    with lab.incident(number) as cluster:
        verdict = INCIDENT_OF[cluster].diagnose(cluster, "gpu", "failed-gpu")
    empty = [line.split()[0] for line in verdict.evidence.lines if line.split()[1:] == ["0", "0"]]
    assert bool(empty) is (number in (1, 7, 15))
    assert ("rules it out" in verdict.message) is not bool(empty)
    assert re.findall(r"gpu-node-\d", verdict.evidence.clue.remark) == empty
