"""Tests for the pod statuses, Events, logs and environments that kubectl shows."""

import json

import pytest
import yaml

from kubedev import Cluster
from kubedev.cluster.recorder import EVENT_TTL
from kubedev.kubectl import KubectlError
from kubedev.kubelet.config import KubeletConfig
from tests.support.kubectl_scenario import GPU, apply, manifest, pod, rows, statuses, workload


def events(cluster, about):
    return json.loads(cluster.kubectl(f"get events --field-selector involvedObject.name={about} -o json"))[
        "items"
    ]


def reasons(cluster, about):
    return [row["REASON"] for row in rows(cluster, f"events --for {about}")]


@pytest.mark.parametrize(
    ("name", "ready", "status"),
    [
        ("trainer", "1/1", "Running"),
        ("detailed", "2/2", "Running"),
        ("too-big", "0/1", "Pending"),
        ("gated", "0/1", "SchedulingGated"),
        ("rejected", "0/1", "OutOfcpu"),
        ("initializing", "0/1", "Init:0/1"),
        ("crashing", "0/1", "CrashLoopBackOff"),
        ("failed", "0/1", "Error"),
        ("stuck", "1/1", "Terminating"),
    ],
)
def test_get_pod_shows_the_ready_and_status_columns(busy, name, ready, status):
    (row,) = rows(busy, f"get pod {name}")
    assert (row["READY"], row["STATUS"]) == (ready, status)


def test_a_pod_goes_from_pending_to_running_to_deleted(cluster):
    apply(cluster, pod("trainer", {GPU: 1}))
    assert f"Insufficient {GPU}" in cluster.kubectl("events --for pod/trainer")
    cluster.start_plugin(GPU, devices=4)
    assert rows(cluster, "get pods -o wide")[0]["NODE"] == "gpu-node-1"
    description = [line.split() for line in cluster.kubectl("describe node gpu-node-1").splitlines()]
    assert [words[1:] for words in description if words[0].startswith(GPU)] == [["4"], ["4"], ["1", "1"]]
    cluster.kubectl("delete pod trainer")
    assert reasons(cluster, "pod/trainer") == [
        "FailedScheduling",
        "Scheduled",
        "Pulled",
        "Created",
        "Started",
        "Killing",
    ]


def test_rewinding_and_exported_runs_show_the_events_of_that_moment(cluster, tmp_path):
    apply(cluster, pod("trainer", {GPU: 1}) + workload("Deployment", "web"))
    step, pending = cluster.position, cluster.kubectl("events") + cluster.kubectl("get all")
    cluster.start_plugin(GPU)
    cluster.kubectl("delete deploy web")
    running = cluster.kubectl("events") + cluster.kubectl("get all")
    assert running != pending
    cluster.export(tmp_path / "run.json")
    cluster.seek(step)
    assert cluster.kubectl("events") + cluster.kubectl("get all") == pending
    with Cluster(transport="memory") as other:
        other.load(tmp_path / "run.json")
        assert other.kubectl("events") + other.kubectl("get all") == running


def test_repeated_events_are_counted_and_old_ones_expire(cluster):
    apply(cluster, pod("trainer", {GPU: 1}))
    cluster.advance(700)  # the scheduler retries an unschedulable pod every five minutes
    assert [event["count"] for event in events(cluster, "trainer")] == [3]
    assert "(x3 over 11m)" in cluster.kubectl("describe pod trainer")
    assert rows(cluster, "get pods")[0]["AGE"] == "11m"
    assert events(cluster, "gpu-node-1")
    cluster.advance(EVENT_TTL)
    assert not events(cluster, "gpu-node-1")


def test_describe_leaves_out_the_events_of_an_earlier_pod_with_the_same_name(cluster):
    apply(cluster, pod("trainer", {GPU: 1}))
    apply(cluster, pod("trainer"), "--force")
    assert "FailedScheduling" in cluster.kubectl("events --for pod/trainer")
    assert "FailedScheduling" not in cluster.kubectl("describe pod trainer")


def test_the_kubelet_rejects_pods_with_an_event():
    config = KubeletConfig(topology_manager_policy="single-numa-node")
    with Cluster(transport="memory", config=config) as cluster:
        apply(cluster, pod("no-plugin", {GPU: 1}, nodeName="gpu-node-1"))
        cluster.start_plugin(GPU, devices=4, numa=2)
        apply(cluster, pod("too-wide", {GPU: 3}))
        assert statuses(cluster)["too-wide"] == "TopologyAffinityError"
        assert reasons(cluster, "pod/too-wide") == ["Scheduled", "TopologyAffinityError"]
    with Cluster(transport="memory") as cluster:
        cluster.start_plugin(GPU, devices=1)
        apply(cluster, pod("greedy", {GPU: 2}, nodeName="gpu-node-1"))
        assert statuses(cluster) == {"greedy": "UnexpectedAdmissionError"}
        (event,) = events(cluster, "greedy")
        assert (event["type"], event["source"]) == ("Warning", {"component": "kubelet", "host": "gpu-node-1"})
        assert cluster.pod("greedy").message == f"Pod was rejected: {event['message']}"


def test_preempted_pod_gets_preempted_and_killing_events(cluster):
    apply(cluster, pod("batch", {"cpu": 10}))
    urgent = manifest("scheduling.k8s.io/v1", "PriorityClass", {"name": "urgent"}, value=10)
    apply(cluster, urgent + pod("serving", {"cpu": 10}, priorityClassName="urgent"))
    assert reasons(cluster, "pod/batch")[-2:] == ["Preempted", "Killing"]
    assert statuses(cluster) == {"serving": "Running"}


def test_eviction_under_memory_pressure_shows_in_kubectl(cluster):
    apply(cluster, pod("leaky"))
    cluster.set_usage("leaky", memory="64Gi")
    cluster.advance(10)
    apply(cluster, pod("late", nodeName="gpu-node-1"))
    assert statuses(cluster) == {"leaky": "Error", "late": "Evicted"}
    assert (
        cluster.kubectl("get pod leaky -o jsonpath={.status.reason},{..terminated.exitCode}") == "Evicted,143"
    )
    assert reasons(cluster, "pod/leaky")[-2:] == ["Evicted", "Killing"]
    assert {"EvictionThresholdMet", "NodeHasInsufficientMemory"} <= set(reasons(cluster, "node/gpu-node-1"))


@pytest.mark.parametrize("transport", ["memory", "grpc"])
@pytest.mark.parametrize(("reboot", "status", "code"), [(False, "Error", 143), (True, "Unknown", 255)])
def test_a_running_pod_that_is_rejected_shows_how_its_container_exited(transport, reboot, status, code):
    download = {"name": "download", "image": "example.com/download:1", "resources": {"limits": {GPU: 1}}}
    sidecar = {"name": "proxy", "image": "example.com/proxy:1", "restartPolicy": "Always"}
    with Cluster(transport=transport, plugins="thread") as cluster:
        cluster.start_plugin(GPU)
        apply(cluster, pod("inference", {GPU: 1}, initContainers=[download, sidecar]))
        cluster.restart_kubelet(reboot=reboot)
        for _ in range(2):  # the status outlasts the kubelet that rejected the pod
            assert statuses(cluster) == {"inference": status}
            description = " ".join(cluster.kubectl("describe pod inference").split())
            assert "Status: Failed Reason: UnexpectedAdmissionError" in description
            assert f"State: Terminated Reason: {status} Exit Code: {code}" in description
            cluster.restart_kubelet()
        assert cluster.kubectl("logs inference -c main")


def test_a_reboot_shows_in_the_events_and_the_last_state(cluster):
    cluster.start_plugin(GPU)
    exporter = yaml.safe_load(pod("exporter", {GPU: 1}))["spec"]
    template = {"metadata": {"labels": {"app": "exporter"}}, "spec": exporter}
    spec = {"selector": {"matchLabels": {"app": "exporter"}}, "template": template}
    apply(cluster, pod("web") + manifest("apps/v1", "DaemonSet", {"name": "exporter"}, spec=spec))
    cluster.restart_kubelet(reboot=True)
    assert cluster.kubectl("get pod web -o jsonpath={..lastState.terminated.reason}") == "Unknown"
    start = ["Pulled", "Created", "Started"]
    assert reasons(cluster, "pod/web") == ["Scheduled", *start, "SandboxChanged", *start]
    assert [reasons(cluster, "node/gpu-node-1").count(reason) for reason in ("Starting", "Rebooted")] == [
        2,
        1,
    ]
    assert "FailedDaemonPod" in reasons(cluster, "daemonset/exporter")


def test_a_scheduler_message_that_comes_back_gets_its_own_row(cluster):
    apply(cluster, pod("trainer", {GPU: 1}))
    for command in ("cordon", "uncordon"):
        cluster.kubectl(f"{command} gpu-node-1")
        cluster.advance(400)
    first, *cordoned, last = (event["message"] for event in events(cluster, "trainer"))
    assert first == last
    assert cordoned
    assert first not in cordoned


@pytest.mark.parametrize(
    ("container", "pulls"),
    [
        ({"image": "web"}, True),
        ({"image": "web:1"}, False),
        ({"image": "web:1", "imagePullPolicy": "Always"}, True),
        ({"image": "web", "imagePullPolicy": "IfNotPresent"}, False),
    ],
)
def test_the_pull_policy_decides_whether_the_kubelet_pulls(cluster, container, pulls):
    apply(cluster, pod("web", container=container))
    assert reasons(cluster, "pod/web") == ["Scheduled", *["Pulling"] * pulls, "Pulled", "Created", "Started"]


def test_a_disconnected_node_keeps_its_last_report_and_loses_its_pods(cluster):
    apply(cluster, pod("web", restartPolicy="Never"))
    cluster.silence_kubelet()
    cluster.kill_container("web")
    assert statuses(cluster) == {"web": "Running"}
    with pytest.raises(KubectlError):
        cluster.kubectl("logs web")
    cluster.advance(400)
    assert rows(cluster, "get nodes")[0]["STATUS"] == "NotReady"
    assert reasons(cluster, "node/gpu-node-1")[-1] == "NodeNotReady"
    assert reasons(cluster, "pod/web")[-1] == "TaintManagerEviction"
    assert statuses(cluster) == {"web": "Terminating"}
    cluster.kubectl("delete pod web --force --grace-period=0")
    assert not cluster.state.store.pods


def test_cordon_label_and_taint_change_where_pods_go(cluster):
    cluster.kubectl("cordon gpu-node-1")
    cluster.kubectl("taint node gpu-node-1 gpu:NoSchedule")
    apply(cluster, pod("web", nodeSelector={"zone": "a"}))
    assert rows(cluster, "get nodes")[0]["STATUS"] == "Ready,SchedulingDisabled"
    for command in ("uncordon gpu-node-1", "taint node gpu-node-1 gpu-", "label node gpu-node-1 zone=a"):
        assert statuses(cluster) == {"web": "Pending"}
        cluster.kubectl(command)
    assert statuses(cluster) == {"web": "Running"}
    assert reasons(cluster, "node/gpu-node-1")[-2:] == ["NodeNotSchedulable", "NodeSchedulable"]


def test_restarts_are_counted_and_the_previous_log_is_kept(cluster):
    apply(cluster, pod("web"))
    with pytest.raises(KubectlError, match="previous terminated container"):
        cluster.kubectl("logs web -p")
    cluster.kill_container("web")
    cluster.advance(30)
    assert rows(cluster, "get pods")[0]["RESTARTS"] == "1 (30s ago)"
    assert cluster.kubectl("get pod web -o jsonpath={..lastState.terminated.exitCode}") == "137"
    assert cluster.kubectl("logs web -p") == cluster.kubectl("logs web") == cluster.logs("web")
    assert cluster.kubectl("logs web --tail=1") == cluster.logs("web").splitlines()[-1]


@pytest.mark.parametrize("transport", ["memory", "grpc"])
def test_exec_shows_the_allocated_devices(transport):
    with Cluster(transport=transport, plugins="thread") as cluster:
        cluster.start_plugin(GPU, devices=2)
        apply(cluster, pod("trainer", {GPU: 2}, container={"env": [{"name": "RATE", "value": "0.1"}]}))
        variables = dict(
            line.split("=", 1) for line in cluster.kubectl("exec -it trainer -- env").splitlines()
        )
    assert list(variables) == [
        "PATH",
        "HOSTNAME",
        "KUBEDEV_NVIDIA_COM_GPU",
        "NVIDIA_VISIBLE_DEVICES",
        "RATE",
        "HOME",
    ]
    assert (variables["NVIDIA_VISIBLE_DEVICES"], variables["HOSTNAME"]) == ("d0,d1", "trainer")


def test_exec_resolves_the_downward_api_and_warns_about_secrets(busy):
    warning, *values = busy.kubectl("exec detailed -c main -- printenv POD CPUS").splitlines()
    assert values == ["detailed", "2"]  # a limit of 1500m is rounded up
    assert warning.startswith("Warning: ")
    assert "TOKEN" in warning
    assert busy.kubectl("logs detailed").startswith(
        'Defaulted container "main" out of: main, load (init), proxy (init)'
    )


@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("exec detailed -c load -- env", "container not found"),
        ("exec trainer -- printenv MISSING", "exit code 1"),
        ("exec trainer -- nvidia-smi", "nvidia-smi"),
        ("logs initializing -c main", "is waiting to start: PodInitializing"),
        ("logs rejected", "is not available"),
    ],
)
def test_logs_and_exec_say_why_they_failed(busy, command, message):
    with pytest.raises(KubectlError, match=message):
        busy.kubectl(command)
