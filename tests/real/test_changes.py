"""Run the same commands against kubedev and a real API server, and compare their messages and effects."""

import json
import re
from itertools import count

import pytest
import yaml

from kubedev import Cluster
from tests.real.comparing import assert_same, simulated, without_server_fields
from tests.support.kubectl_scenario import GPU, OBJECTS, WITH_DRA, manifest, pod, workload

NUMBERS = count()
GATED = {
    "schedulingGates": [{"name": "example.com/hold"}]
}  # keeps kubedev's scheduler away, as the real one is absent


class Both:
    """A simulated cluster and the real API server, with a fresh namespace in each."""

    def __init__(self, cluster, real):
        self.cluster, self.real, self.namespace = cluster, real, f"test-{next(NUMBERS)}"
        namespace = manifest("v1", "Namespace", {"name": self.namespace})
        cluster.kubectl("apply -f -", namespace)
        real.create(yaml.safe_load(namespace))
        real.add_service_account(self.namespace)

    def run(self, command, stdin=""):
        return assert_same(self.cluster, self.real, f"{command} -n {self.namespace}", stdin)

    def apply(self, text):
        return self.run("apply -f -", text)

    def rejections(self, text):
        """Apply a manifest that both reject, and return kubedev's message and the real one."""
        results = (
            simulated(self.cluster, f"apply -f - -n {self.namespace}", text),
            self.real.kubectl(["apply", "-f", "-", "-n", self.namespace], text),
        )
        assert [ok for ok, _ in results] == [False, False]
        return [message for _, message in results]

    def assert_same_field(self, what, field):
        self.run(f"get {what} -o jsonpath='{{{field}}}'")


@pytest.fixture
def both(real):
    with Cluster(transport="memory", config=WITH_DRA) as cluster:
        yield Both(cluster, real)


def test_objects_of_every_kind_are_created_and_deleted(both):
    job = workload("Job", "once")
    text = OBJECTS + job + workload("Deployment", "web") + workload("DaemonSet", "agent")
    assert both.apply(text)
    both.assert_same_field("resourceclaim spare", ".spec")
    both.assert_same_field("deploy web", ".spec")
    both.assert_same_field("ds agent", ".spec")
    assert both.run("delete --wait=false -f -", text)


def test_reapplying_reports_what_changed(both):
    assert both.apply(pod("web", {GPU: "1"}, {"app": "web", "tier": "front"}) + workload("Deployment", "api"))
    assert both.apply(pod("web", {GPU: "1"}, {"app": "web", "tier": "front"}) + workload("Deployment", "api"))
    assert both.run("label pod web owner=sam")
    assert both.apply(pod("web", {GPU: "1"}, {"app": "shop"}) + workload("Deployment", "api", replicas=3))
    both.assert_same_field("pod web", ".metadata.labels")


def test_mutable_pod_fields_can_be_changed(both):
    assert both.apply(pod("web", **GATED))
    assert both.apply(
        pod("web", container={"image": "example.com/app:2"}, nodeSelector={"zone": "a"}, **GATED)
    )
    both.assert_same_field("pod web", ".spec")


@pytest.mark.parametrize(
    "changed",
    [
        pod("web", {GPU: "1", "cpu": "2"}),
        pod("web", {GPU: "1"}, container={"command": ["sleep"]}),
        pod("web", {GPU: "1"}, restartPolicy="Never"),
    ],
    ids=["resources", "command", "restartPolicy"],
)
def test_immutable_pod_fields_are_rejected(both, changed):
    assert both.apply(pod("web", {GPU: "1"}))
    ours, theirs = both.rejections(changed)
    assert (
        ours.split("\n")[0] == theirs.split("\n")[0]
    )  # the rest is a diff, of YAML here and of Go values there


def test_changing_init_containers_a_priority_value_or_a_job_template_is_rejected(both):
    def priority_class(value):
        return manifest("scheduling.k8s.io/v1", "PriorityClass", {"name": "fixed"}, value=value)

    assert both.apply(pod("web") + priority_class(1) + workload("Job", "once"))
    assert not both.apply(pod("web", initContainers=[{"name": "setup", "image": "busybox"}]))
    assert not both.apply(priority_class(2))
    ours, theirs = both.rejections(workload("Job", "once", image="other"))
    start, end = ours.split("...")
    assert theirs.startswith(start)
    assert theirs.endswith(end)


REJECTED = {
    "request without limit": pod("web", container={"resources": {"requests": {GPU: 1}}}),
    "request differs from limit": pod(
        "web", container={"resources": {"requests": {GPU: 1}, "limits": {GPU: 2}}}
    ),
    "request above limit": pod(
        "web", container={"resources": {"requests": {"cpu": 2}, "limits": {"cpu": 1}}}
    ),
    "negative": pod("web", {"memory": "-1Gi"}),
    "bad quantity": pod("web", {"memory": "1GB"}),
    "unknown field": pod("web", container={"resources": {"limit": {GPU: 1}}}, nodeSelectr={"a": "b"}),
    "bad name": pod("Web_1"),
    "no image": pod("web", container={"image": ""}),
    "missing priority class": pod("web", priorityClassName="missing"),
    "other namespace": pod("web", namespace="elsewhere"),
    "wrong version": pod("web").replace("apiVersion: v1", "apiVersion: apps/v1"),
    "no version": pod("web").replace("apiVersion: v1", ""),
    "generateName": pod("web").replace("name: web", "generateName: web-"),
    "selector mismatch": workload("Deployment", "web", selector={"matchLabels": {"app": "other"}}),
    "empty": "# nothing\n",
}


@pytest.mark.parametrize("text", REJECTED.values(), ids=REJECTED)
def test_invalid_manifests_get_the_same_error(both, text):
    assert not both.apply(text)


REWORDED = {
    "fraction of a device": pod("web", {GPU: "500m"}),
    "resource without domain": pod("web", {"gpu": 1}),
    "wrong type": pod("web", nodeSelector={"gpu": True}),
    "number in args": pod("web", container={"args": ["--epochs", 10]}),
    "lowercase kind": pod("web").replace("kind: Pod", "kind: pod"),
}


@pytest.mark.parametrize("text", REWORDED.values(), ids=REWORDED)
def test_errors_match_except_for_go_types_and_values(both, text):
    def without_go_details(message):
        message = re.sub(r"Invalid value: .*: must", "must", message)
        return re.sub(r"(cannot be handled as a Pod): .*", r"\1", message)

    ours, theirs = both.rejections(text)
    assert without_go_details(ours) == without_go_details(theirs)


def test_missing_file_and_namespace_give_the_real_errors(both):
    assert not both.run("apply -f missing.yaml")
    assert not assert_same(both.cluster, both.real, "apply -f -", pod("web", namespace="nowhere"))


def test_delete_behaves_like_the_real_kubectl(both):
    assert both.apply("".join(pod(name, labels={"app": name}) for name in "abcde"))
    assert both.run("delete pod a")
    assert not both.run("delete pod a b")
    assert both.run("delete pod a --ignore-not-found")
    assert both.run("delete pod/c --force --grace-period=0")
    assert not both.run("delete pod d --force --grace-period=5")
    assert not both.run("delete pods")
    assert both.run("delete pods -l app=d")
    assert both.run("delete pods --all")
    assert both.run("delete pods --all")
    assert not assert_same(both.cluster, both.real, "delete namespace default")


def test_label_taint_and_cordon_behave_like_the_real_kubectl(both):
    both.real.create(json.loads(both.cluster.kubectl("get node gpu-node-1 -o json")))
    for command, succeeds in (
        ("label node gpu-node-1 zone=a rack=r1", True),
        ("label node gpu-node-1 zone=a", True),
        ("label node gpu-node-1 zone=b", False),
        ("label node/gpu-node-1 zone=b --overwrite", True),
        ("label nodes --all rack-", True),
        ("label node gpu-node-1 rack-", True),
        ("label node gpu-node-1 zone=a/b", False),
        ("label node gpu-node-1 a/b/c=d", False),
        ("label node gpu-node-1", False),
        ("label node nowhere zone=a", False),
        ("taint node gpu-node-1 gpu=true:NoSchedule", True),
        ("taint node gpu-node-1 gpu=false:NoSchedule", False),
        ("taint node gpu-node-1 gpu=false:NoSchedule --overwrite", True),
        ("taint node gpu-node-1 spot:NoExecute", True),
        ("taint node gpu-node-1 spot-", True),
        ("taint node gpu-node-1 spot:NoExecute-", False),
        ("cordon gpu-node-1", True),
        ("cordon gpu-node-1", True),
        ("uncordon node/gpu-node-1", True),
        ("uncordon gpu-node-1", True),
        ("cordon nowhere", False),
    ):
        assert both.run(command) == succeeds, command
    both.assert_same_field("node gpu-node-1", ".metadata.labels} {.spec")


def test_real_pod_manifests_are_stored_with_the_same_spec(both, real_manifests):
    compared = 0
    for path in sorted(real_manifests.glob("*.y*ml")):
        if "{{" in path.read_text("utf-8"):
            continue
        for values in yaml.safe_load_all(path.read_text("utf-8")):
            if not values or (values.get("apiVersion"), values.get("kind")) != ("v1", "Pod"):
                continue
            values = {
                **values,
                "metadata": {"name": f"pod-{compared}", "namespace": both.namespace},
                "status": None,
            }
            ok, _ = simulated(both.cluster, "apply -f -", json.dumps(values))
            if not ok or values["spec"].keys() & {"serviceAccountName", "runtimeClassName"}:
                both.cluster.kubectl(f"delete pod pod-{compared} -n {both.namespace} --ignore-not-found")
                continue
            _, stored = both.real.create(values)
            ours = json.loads(both.cluster.kubectl(f"get pod pod-{compared} -n {both.namespace} -o json"))
            if "nodeName" not in stored["spec"]:
                ours["spec"].pop("nodeName", None)
            assert without_server_fields(ours["spec"]) == without_server_fields(stored["spec"]), path.name
            compared += 1
    assert compared >= 10


@pytest.mark.parametrize("verb", ["apply", "create"])
def test_nulls_and_repeated_keys(both, verb):
    container = {"resources": {"limits": {"cpu": "1", "memory": None}}, "args": ["a", None]}
    text = pod("web", labels={"app": "web", "tier": None}, container=container, **GATED)
    assert both.run(f"{verb} -f -", text + "  hostname: first\n  hostname: last\n")
    for field in (".metadata.labels", "..args", "..limits", ".spec.hostname"):
        both.assert_same_field("pod web", field)


@pytest.mark.parametrize(
    "text",
    [
        workload("StatefulSet", "llama-3.1"),
        workload("Job", "llama-3.1", completionMode="Indexed", completions=2),
        manifest("v1", "Namespace", {"name": "big", "annotations": {"notes": "x" * 2**18}}),
        pod("big", container={"args": ["x" * 2**18]}),
    ],
    ids=["dots", "indexed job", "annotation", "last applied annotation"],
)
def test_names_and_sizes_that_are_rejected(both, text):
    assert not both.apply(text)
