"""Each story runs on the simulator and on a whole real cluster, and a reader sees the same on both.

The stories share one module, because starting a control plane costs more than most of them do.
"""

import json

from tests.conformance.cluster.manifests import container, gpu_quota, job, pod, workload
from tests.conformance.cluster.twins import comparable_lines

TAINTS = "custom-columns=NAME:.metadata.name,TAINTS:.spec.taints[*].key"
IMAGES = "custom-columns=PHASE:.status.phase,IMAGE:.spec.containers[0].image"
PLACES = "custom-columns=NAME:.metadata.name,PHASE:.status.phase,NODE:.spec.nodeName"
ROLLOUT = ("Replicas:", "RollingUpdateStrategy:", "Available", "NewReplicaSet:")
# A kubelet reports a rejection and the container's exit separately, and either report can come last. It may also
# remove the container before it has read how the container exited.
REJECTION_RACE = ("UnexpectedAdmissionError", "ContainerStatusUnknown")
FAILURE_REASON = "custom-columns=PHASE:.status.phase,REASON:.status.reason,MESSAGE:.status.message"
FAILURE = (
    "Status:",
    "Reason:",
    "Message:",
    "State:",
    "Exit Code:",
    "Ready",
    "Initialized",
    "DisruptionTarget",
)


def last_line(text):
    """Pick the result of a command that waits. The lines before it depend on the timing."""
    return text.splitlines()[-1:]


def drain_lines(text):
    """Pick the lines of a drain, with one line for each warning. kubectl joins its warnings in random order."""
    return comparable_lines(text.replace("; ", "\nWarning: "))


def quota_errors(text):
    """Pick the distinct quota errors. A real controller retries quickly, so it soon combines them into one Event."""
    lines = comparable_lines(text.replace("(combined from similar events): ", ""))
    return sorted({line for line in lines if "exceeded quota" in line})


# The labs


def test_lab_00_a_pod_waits_for_the_plugin_and_keeps_a_failed_gpu(start):
    both = start()
    both.apply(pod("trainer", gpus=1))
    both.compare_scheduling_message("trainer")
    both.compare("get pods")

    both.start_plugins(devices=2)
    assert "trainer 1/1 Running 0 AGE" in both.compare("get pods")
    both.compare_events("trainer", "Pulled", "Created", "Started")
    both.compare_description("node gpu-node-1", "nvidia.com/gpu")

    both.set_health_of_gpu_in("trainer", healthy=False)
    both.compare_gpu_counts(capacity=2, allocatable=1)
    both.apply(pod("notebook", gpus=1))
    both.compare_scheduling_message("notebook")
    assert "trainer 1/1 Running 0 AGE" in both.compare("get pods")

    both.run("delete pod trainer")
    both.let_time_pass(10)
    assert "notebook 1/1 Running 0 AGE" in both.compare("get pods")


def test_lab_03_a_dead_plugin_stops_new_pods_but_not_running_ones(start):
    both = start()
    both.start_plugins(devices=4)
    both.apply(pod("renderer", gpus=1))
    both.compare("get pods")

    both.kill_plugin()
    both.compare_gpu_counts(capacity=4, allocatable=0)
    both.apply(pod("waiting", gpus=1), pod("direct", gpus=1, nodeName="gpu-node-1"))
    both.compare_scheduling_message("waiting")
    both.compare_events("direct", "UnexpectedAdmissionError")
    both.compare_description("pod direct", *FAILURE)

    both.kill_container("renderer")
    assert "renderer 1/1 Running 1 (AGE ago) AGE" in both.compare("get pods")

    both.start_plugins(devices=4)
    both.let_time_pass(10)
    assert "direct 0/1 UnexpectedAdmissionError 0 AGE" in both.compare("get pods")


def test_lab_08_a_kubelet_restart_rejects_the_pod_with_a_finished_init_container(start):
    both = start()
    both.start_plugins(devices=4)
    download = container("download", "download", gpus=1, command=["sleep", "0"])
    both.apply(pod("survivor", gpus=2), pod("inference", gpus=1, initContainers=[download]))
    both.compare("get pods")
    both.compare_events("gpu-node-1", "Starting", "NodeHasSufficientMemory")

    with both.slow_plugin():
        both.restart_kubelet()
        both.compare_events("inference", "UnexpectedAdmissionError", "Killing")
    both.compare_gpu_counts(capacity=4, allocatable=4)
    assert both.compare_status("inference", or_else=REJECTION_RACE) == "Error"
    assert "survivor 1/1 Running 0 AGE" in both.compare("get pod survivor")
    assert len(both.compare_events("gpu-node-1", "Starting", "NodeHasSufficientMemory")) == 4


def test_lab_08_a_reboot_fails_gpu_pods_for_good(start):
    both = start(controllers=True)
    both.start_plugins(devices=4)
    both.apply(pod("finetune", gpus=2), pod("web"), workload("DaemonSet", "exporter", gpus=1))
    both.compare_events("web", "Pulled", "Created", "Started")
    both.compare("get pods -l 'app in (finetune, web)'")
    both.compare("get daemonsets")

    both.restart_kubelet(reboot=True)
    both.compare_events("gpu-node-1", "Rebooted")
    both.compare_events("finetune", "UnexpectedAdmissionError")
    both.compare_events("web", "SandboxChanged", "Pulled", "Created", "Started")
    both.compare_description("pod web", "Last State:", "Reason:", "Exit Code:", "Restart Count:")
    both.compare_events("exporter", "FailedDaemonPod", count_rows=False)

    both.start_plugins(devices=4)
    assert both.compare_status("finetune", or_else=REJECTION_RACE) == "Unknown"
    both.compare(f"get pod finetune -o {FAILURE_REASON}")
    assert "web 1/1 Running 1 (AGE ago) AGE" in both.compare("get pod web")

    both.run("delete pod finetune")
    both.apply(pod("finetune", gpus=2))
    assert "finetune 1/1 Running 0 AGE" in both.compare("get pod finetune")


def test_lab_12_memory_pressure_evicts_a_running_pod_and_keeps_new_ones_away(start):
    both = start()
    burstable = {"resources": {"requests": {"memory": "64Mi"}}}
    both.apply(pod("leaky", main=burstable))
    both.compare("get pods")

    both.run_low_on_memory()
    both.let_time_pass(30)
    # The kubelet may remove an evicted pod's container before it has read how the container exited.
    assert both.compare_status("leaky", or_else=["ContainerStatusUnknown"]) == "Error"
    both.compare(f"get pod leaky -o {FAILURE_REASON}")
    both.compare_description("pod leaky", "Status:", "State:", "Ready", "DisruptionTarget")
    both.compare_events("leaky", "Evicted", "Killing", count_rows=False)
    both.compare_events("gpu-node-1", "NodeHasInsufficientMemory", "EvictionThresholdMet")
    both.compare(f"get nodes -o {TAINTS}")

    both.apply(pod("report", main=burstable), pod("best-effort", nodeName="gpu-node-1"))
    both.compare_scheduling_message("report")
    assert "best-effort 0/1 Evicted 0 AGE" in both.compare("get pods report best-effort")
    both.compare_description("pod best-effort", *FAILURE)


# The controllers, and the commands that drive them


def test_controllers_replace_deleted_pods_and_follow_scale(start):
    both = start(controllers=True)
    both.start_plugins(devices=4)
    both.apply(
        workload("Deployment", "api", gpus=1, replicas=2),
        workload("StatefulSet", "db", gpus=1, serviceName="db"),
    )
    assert len(both.compare("get pods --no-headers")) == 3
    both.compare("get deployments,statefulsets")

    # If the next db-0 appears just before kubectl starts to watch the old one, kubectl waits forever.
    both.run("delete pods --all --wait=false")
    both.let_time_pass(10)
    assert len(both.compare("get pods --no-headers")) == 3
    both.compare_events("db", "SuccessfulCreate")

    both.run("scale deployment api --replicas=4")
    both.compare_scheduling_message("api")
    assert "api 3/4 4 3 AGE" in both.compare("get deployments")
    both.compare_events("api", "ScalingReplicaSet", count_rows=False)

    both.run("scale statefulset db --replicas=0")
    both.run("rollout status deployment/api", pick=last_line)
    both.compare("get pods")


def test_a_rolling_update_can_be_undone_and_restarted(start):
    both = start(controllers=True)
    both.run("create -f -", json.dumps(workload("Deployment", "chat", replicas=2)))
    both.run("create -f -", json.dumps(workload("Deployment", "chat")), fails=True)
    both.run("wait --for=condition=Available deployment/chat --timeout=100s")

    for command, image in (
        ("set image deployment/chat main=example.com/chat:2", "chat:2"),
        ("rollout undo deployment/chat", "chat:1"),
        ("rollout restart deployment/chat", "chat:1"),
    ):
        both.run(command)
        both.run("rollout status deployment/chat", pick=last_line)
        assert both.compare(f"get pods --no-headers -o {IMAGES}") == [f"Running example.com/{image}"] * 2
        both.compare("get replicasets")
    both.compare("rollout history deployment/chat")
    both.compare_description("deployment chat", *ROLLOUT, "Progressing")


def test_a_rollout_without_a_spare_gpu_is_stuck_until_its_strategy_is_patched(start):
    both = start(controllers=True)
    both.start_plugins(devices=1)
    both.apply(workload("Deployment", "llm", gpus=1))
    both.run("rollout status deployment/llm", pick=last_line)

    both.run("set image deployment/llm main=example.com/llm:2")
    both.compare_scheduling_message("llm")
    both.compare("get deployments,replicasets,pods")
    both.compare_events("llm", "ScalingReplicaSet", count_rows=False)
    both.compare_description("deployment llm", *ROLLOUT)
    # On a busy machine, the time can run out at an earlier stage, which has a different error message.
    both.run(
        "rollout status deployment/llm --timeout=1s",
        fails=True,
        pick=lambda text: last_line(text)[0].split()[:1],
    )

    strategy = {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}
    both.run(f"patch deployment llm -p '{json.dumps({'spec': {'strategy': strategy}})}'")
    both.run("rollout status deployment/llm", pick=last_line)
    assert both.compare(f"get pods --no-headers -o {IMAGES}") == ["Running example.com/llm:2"]


def test_a_suspended_job_frees_its_gpu_for_a_job_that_finishes(start):
    both = start(controllers=True)
    both.start_plugins(devices=1)
    both.apply(job("pretrain", gpus=1, seconds=3600))
    both.compare("get pods")
    both.apply(job("evaluate", gpus=1, seconds=1, completions=2))
    both.compare_scheduling_message("evaluate")
    both.compare("get jobs")

    both.run("""patch job pretrain --type=merge -p '{"spec": {"suspend": true}}'""")
    both.run("wait --for=condition=Complete job/evaluate --timeout=100s")
    assert both.compare("get pods --no-headers") == ["evaluate-* 0/1 Completed 0 AGE"] * 2
    both.compare("get jobs")
    both.compare_events("evaluate", "SuccessfulCreate", "Completed", count_rows=False)

    both.run(
        """patch job pretrain --type=json -p '[{"op": "replace", "path": "/spec/suspend", "value": false}]'"""
    )
    assert "pretrain-* 1/1 Running 0 AGE" in both.compare("get pods")
    both.compare_events("pretrain", "Suspended", "SuccessfulDelete", "Resumed", count_rows=False)


def test_a_quota_limits_gpu_requests(start):
    both = start(controllers=True)
    both.start_plugins(devices=4)
    both.apply(gpu_quota("team", gpus=2))
    both.compare("get resourcequotas")

    both.apply(workload("Deployment", "embed", gpus=1, replicas=3))
    assert "embed 2/3 2 2 AGE" in both.compare("get deployments")
    both.compare_description("resourcequota team", "requests.nvidia.com/gpu")
    both.compare(
        "get events --field-selector reason=FailedCreate -o custom-columns=MESSAGE:.message",
        pick=quota_errors,
    )
    both.run("create -f -", json.dumps(pod("extra", gpus=1)), fails=True)


def test_drain_moves_replicas_and_leaves_daemon_pods(start):
    both = start(nodes=2, controllers=True)
    both.run("cordon gpu-node-2")
    both.compare(f"get nodes -o {TAINTS}")
    both.apply(workload("Deployment", "search", replicas=2), workload("DaemonSet", "agent"), pod("scratch"))
    both.compare(f"get pods -o {PLACES}")
    both.run("uncordon gpu-node-2")

    # Each attempt has one problem, because kubectl would list several in random order.
    both.run("drain gpu-node-1 --force", fails=True)
    both.run("drain gpu-node-1 --ignore-daemonsets", fails=True)
    lines = both.run("drain gpu-node-1 --ignore-daemonsets --force", pick=drain_lines)
    assert sum(line.startswith("Warning: ") for line in lines) == 2
    assert (
        both.compare(f"get pods -l app=search --no-headers -o {PLACES}")
        == ["search-*-* Running gpu-node-2"] * 2
    )
    both.compare(f"get pods -o {PLACES}")
    both.compare(f"get nodes -o {TAINTS}")

    both.run("set image daemonset/agent main=example.com/agent:2")
    both.run("rollout status daemonset/agent", pick=last_line)
    assert (
        both.compare(f"get pods -l app=agent --no-headers -o {IMAGES}") == ["Running example.com/agent:2"] * 2
    )
