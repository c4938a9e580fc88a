"""What a pod's program does with its GPUs and its time, and what its log and status then say."""

import json

import pytest

from kubedev import Cluster
from kubedev.api.objects import Pod
from kubedev.cluster._programs.notes import program_notes
from kubedev.cluster.history import History
from kubedev.kubectl import KubectlError
from tests.support.gpu_pods import GPU, apply, exit_code, get, gpu_cluster, job, pod

VECTOR_ADD = "nvcr.io/nvidia/k8s/cuda-sample:vectoradd-cuda12.5.0"
PLUGIN = "nvcr.io/nvidia/k8s-device-plugin:v0.20.0"
PRIVILEGED = {"privileged": True}


@pytest.fixture
def cluster():
    with gpu_cluster() as made:
        yield made


def script(text):
    return ["sh", "-c", text]


def readings(cluster, field):
    """Return a number for each of the node's GPUs."""
    smi = f"nvidia-smi --query-gpu={field} --format=csv,noheader,nounits"
    return [
        float(n) for n in cluster.kubectl(f"-n kube-system exec ds/nvidia-device-plugin -- {smi}").split()
    ]


# GPUs


@pytest.mark.parametrize("controllers", [False, True])
def test_vectoradd_completes_and_frees_its_gpu(controllers):
    with gpu_cluster(gpus=1, controllers=controllers) as cluster:
        for name in ("first", "second"):
            apply(cluster, pod(name, image=VECTOR_ADD))
            assert cluster.pod(name).phase == "Succeeded"
            assert "Test PASSED" in cluster.kubectl(f"logs {name}")


@pytest.mark.parametrize(
    ("options", "error"),
    [
        (
            {
                "gpus": 0,
                "image": "registry.k8s.io/cuda-vector-add:v0.1",
                "env": {"NVIDIA_VISIBLE_DEVICES": ""},
            },
            "driver",
        ),
        ({"env": {"CUDA_VISIBLE_DEVICES": ""}}, "no CUDA-capable device"),
        ({"gpus": 0}, "ECC error"),
    ],
)
def test_vectoradd_fails_without_a_working_gpu(cluster, options, error):
    cluster.set_gpu_health(0, healthy=False)
    apply(cluster, pod("test", **{"image": VECTOR_ADD, **options}))
    assert exit_code(cluster, "test") == 1
    assert error in cluster.kubectl("logs test")


def test_a_privileged_container_sees_every_gpu_but_holds_only_its_own(cluster):
    apply(cluster, pod("bench", securityContext=PRIVILEGED), pod("other", 3))
    assert cluster.kubectl("exec bench -- nvidia-smi -L").count("UUID") == 4
    assert sorted(gpu.allocated for gpu in cluster.gpus_of("bench")) == [False, False, False, True]
    assert cluster.pod("other").phase == "Running"


def test_privileges_give_the_device_files_but_not_the_driver(cluster):
    apply(cluster, pod("shell", 0, image="ubuntu", securityContext=PRIVILEGED))
    assert "nvidia3" in cluster.kubectl("exec shell -- ls /dev")
    with pytest.raises(KubectlError, match="executable file not found"):
        cluster.kubectl("exec shell -- nvidia-smi")


@pytest.mark.parametrize(
    ("value", "used"),
    [("2", [2]), ("3,1", [1, 3]), ("0,2,-1,1", [0, 2]), ("GPU-1", [1]), ("4", []), ("", []), ("1,1", [])],
)
def test_cuda_visible_devices_narrows_a_program_but_not_nvidia_smi(cluster, value, used):
    command = script("nvidia-smi -L; gpu-workload")
    apply(cluster, pod("train", 4, env={"CUDA_VISIBLE_DEVICES": value}, command=command))
    assert [n for n, memory in enumerate(readings(cluster, "memory.used")) if memory] == used
    assert exit_code(cluster, "train") == (None if used else 1)
    assert "GPU 3: " in cluster.kubectl("logs train")


def test_cuda_numbers_the_containers_own_gpus(cluster):
    for name, value in (("zero", "0"), ("also-zero", "0"), ("two", "2")):
        apply(cluster, pod(name, command=script(f"CUDA_VISIBLE_DEVICES={value} gpu-workload")))
    assert [exit_code(cluster, name) for name in ("zero", "also-zero", "two")] == [None, None, 1]


def test_a_failed_gpu_only_ends_the_program_that_uses_it(cluster):
    apply(cluster, pod("train", 4, command=script("CUDA_VISIBLE_DEVICES=1 gpu-workload || exit 7")))
    cluster.set_gpu_health(0, healthy=False)
    assert exit_code(cluster, "train") is None
    cluster.set_gpu_health(1, healthy=False)
    assert exit_code(cluster, "train") == 7


def test_a_script_only_has_gpu_memory_while_its_workload_runs(cluster):
    apply(cluster, pod("train", command=script("sleep 10; gpu-workload --seconds 10 --memory 2Gi; sleep 10")))
    for expected in (0, 2048, 0):
        assert sum(readings(cluster, "memory.used")) == expected
        cluster.advance(10)
    assert exit_code(cluster, "train") == 0


def test_gpus_are_idle_while_a_job_waits_for_its_peers(cluster):
    idle = readings(cluster, "power.draw")
    worker = pod("x", 2, command=["gpu-workload", "--wait-for-peers", "--seconds", "60"])
    apply(cluster, pod("blocker", 2))
    apply(cluster, job("train", worker, parallelism=2))
    assert sum(readings(cluster, "memory.used")) == 2048
    assert (readings(cluster, "utilization.gpu"), readings(cluster, "power.draw")) == ([0] * 4, idle)
    cluster.delete("blocker")
    cluster.advance(20)
    assert readings(cluster, "utilization.gpu") == [100] * 4


def test_the_utilization_of_programs_on_one_gpu_adds_up(cluster):
    for name, percent, total in (("a", "5", 5), ("b", "20%", 25), ("c", "90", 100)):
        apply(cluster, pod(name, 0, command=["gpu-workload", "--utilization", percent]))
        assert readings(cluster, "utilization.gpu") == [total] * 4


# The Helm chart's config-manager


def helm_plugin(**env):
    config = "version: v1\nsharing: {timeSlicing: {resources: [{name: nvidia.com/gpu, replicas: %d}]}}"
    data = {"three": config % 3, "five": config % 5}
    folders = {
        "configs": "/available-configs",
        "config": "/config",
        "sockets": "/var/lib/kubelet/device-plugins",
    }
    mounts = [{"name": name, "mountPath": path} for name, path in folders.items()]
    volumes = [
        {"name": "configs", "configMap": {"name": "configs"}},
        {"name": "config", "emptyDir": {}},
        {"name": "sockets", "hostPath": {"path": folders["sockets"]}},
    ]
    env |= {"CONFIG_FILE_SRCDIR": "/available-configs", "CONFIG_FILE_DST": "/config/config.yaml"}
    init = pod("x", 0, env=env, image=PLUGIN, command=["config-manager"], volumeMounts=mounts)
    spec = {"volumes": volumes, "initContainers": [init["spec"]["containers"][0] | {"name": "init"}]}
    plugin = pod("plugin", 0, spec, {"CONFIG_FILE": "/config/config.yaml"}, image=PLUGIN, volumeMounts=mounts)
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "configs"}, "data": data}, plugin


@pytest.mark.parametrize(
    ("label", "env", "offered"),
    [
        ("", {"DEFAULT_CONFIG": "three"}, "6"),
        ("five", {"DEFAULT_CONFIG": "three"}, "10"),
        ("", {"FALLBACK_STRATEGIES": "named,single,empty"}, "2"),
        ("", {"FALLBACK_STRATEGIES": "named,single"}, None),
        ("seven", {"DEFAULT_CONFIG": "three"}, None),
    ],
)
def test_the_plugin_reads_the_config_that_config_manager_selects(label, env, offered):
    with Cluster(gpus=2, transport="memory") as cluster:
        cluster.kubectl(f"label node gpu-node-1 nvidia.com/device-plugin.config={label}")
        apply(cluster, *helm_plugin(**env))
        assert get(cluster, "node gpu-node-1")["status"]["allocatable"].get(GPU) == offered
        assert cluster.pod("plugin").phase == ("Running" if offered else "Failed")


# Starting and ending


@pytest.mark.parametrize("command", [["nvidia-smi"], ["sleep 60"], ["exit", "1"]])
def test_a_missing_program_is_an_error_of_the_runtime(cluster, command):
    apply(cluster, pod("check", 0, image="ubuntu", command=command))
    assert exit_code(cluster, "check") == 128
    events = {
        event["reason"]: event["message"]
        for event in get(cluster, "events")["items"]
        if event["involvedObject"]["name"] == "check"
    }
    assert f'exec: "{command[0]}": executable file not found in $PATH' in events["Failed"]
    assert "Started" not in events


def test_a_script_can_handle_a_missing_program(cluster):
    apply(cluster, pod("check", 0, image="ubuntu", command=script("nvidia-smi 2>/dev/null || echo none $?")))
    assert (exit_code(cluster, "check"), cluster.kubectl("logs check")) == (0, "none 127")


@pytest.mark.parametrize(
    ("command", "controllers", "phase"),
    [
        ("wget model", True, "Running"),
        ("sleep 5; wget model", True, "Running"),
        ("sleep 5", False, "Running"),
        ("sleep infinity", True, "Pending"),
        ("nvidia-smi && exit 1", False, "Failed"),
    ],
)
def test_an_init_container_only_blocks_a_pod_if_its_command_says_so(command, controllers, phase):
    init = {"name": "prepare", "image": "busybox", "command": script(command)}
    with gpu_cluster(controllers=controllers) as cluster:
        apply(cluster, pod("app", spec={"initContainers": [init]}))
        cluster.advance(10)
        assert cluster.pod("app").phase == phase


@pytest.mark.parametrize(
    "options", [{}, {"controllers": True}, pytest.param({"transport": "grpc"}, marks=pytest.mark.slow)]
)
def test_a_deadline_fails_a_pod_and_frees_its_gpus(options):
    with Cluster(**{"transport": "memory", **options}) as cluster:
        cluster.start_plugin(GPU, devices=2)
        apply(cluster, pod("notebook", 2, {"activeDeadlineSeconds": 60, "restartPolicy": "Always"}))
        apply(cluster, pod("next", 2, {"activeDeadlineSeconds": 30}))
        cluster.advance(59)
        assert [cluster.pod(name).phase for name in ("notebook", "next")] == ["Running", "Pending"]
        cluster.advance(16)
        assert (cluster.pod("notebook").phase, cluster.pod("notebook").reason) == (
            "Failed",
            "DeadlineExceeded",
        )
        assert cluster.pod("next").phase == "Running"  # Its own deadline only counts from its start.
        assert "longer than the specified deadline" in cluster.kubectl("events --for pod/notebook")
        assert "running" not in cluster.kubectl("logs notebook")


def test_a_distant_deadline_is_met_on_time_in_a_quiet_cluster(cluster):
    apply(cluster, pod("crasher", 0, {"restartPolicy": "Always"}, command=["false"]))
    apply(cluster, pod("notebook", 1, {"activeDeadlineSeconds": 86400}))
    cluster.advance(3 * 86400)
    state = get(cluster, "pod notebook")["status"]["containerStatuses"][0]["state"]
    assert state["terminated"]["finishedAt"] == "2025-01-02T00:00:00Z"


# Logs


@pytest.mark.parametrize("options", [{}, {"gpus": 1}])
def test_the_log_has_the_values_that_exec_prints(options):
    env = {
        "NODE": {"fieldRef": {"fieldPath": "spec.nodeName"}},
        "URL": "http://$(NODE):80",
        "TOKEN": {"secretKeyRef": {"name": "hub", "key": "token"}},
    }
    with Cluster(transport="memory", **options) as cluster:
        apply(cluster, pod("probe", 0, env=env))
        logged = [line for line in cluster.kubectl("logs probe").splitlines() if "=" in line]
        assert logged == ["NODE=gpu-node-1", "URL=http://gpu-node-1:80"]
        assert set(logged) <= set(cluster.kubectl("exec probe -- env").splitlines())


def test_the_log_of_a_program_that_did_not_run_says_so(cluster):
    always = {"restartPolicy": "Always"}
    apply(cluster, pod("loop", 1, always, command=["bash", "-c", "--", "while true; do nbody; done"]))
    apply(cluster, pod("notebook", 1, always, image="tensorflow/tensorflow:latest-gpu-jupyter"))
    assert "while true" in cluster.kubectl("logs loop")
    assert "kubedev" in cluster.kubectl("logs notebook")


def test_variables_that_keep_doubling_stay_small(cluster):
    apply(cluster, pod("big", 0, env={"V0": "x"} | {f"V{n + 1}": f"$(V{n})$(V{n})" for n in range(60)}))
    assert len(cluster.kubectl("exec big -- env")) < 2_000_000


def test_a_finished_jobs_log_is_what_its_command_printed(cluster):
    apply(cluster, job("greet", pod("x", 0, env={"WHO": "you"}, command=["echo", "hello", "$(WHO)"])))
    assert cluster.kubectl("logs job/greet") == "hello you"


def test_logs_can_be_limited_and_stamped_by_time(cluster):
    apply(cluster, pod("train", command=script("echo start; sleep 90.5; echo middle; sleep 60; echo end")))
    cluster.advance(100)
    assert cluster.kubectl("logs train --since=1m") == "middle"
    cluster.advance(100)
    assert cluster.kubectl("logs train --since-time=2025-01-01T00:01:00Z --timestamps").splitlines() == [
        "2025-01-01T00:01:30.500000000Z middle",
        "2025-01-01T00:02:30.500000000Z end",
    ]
    assert cluster.kubectl("logs train --since=5s") == ""


def test_the_previous_log_keeps_its_times(cluster):
    apply(cluster, pod("flaky", 0, {"restartPolicy": "Always"}, command=script("sleep 20; echo bye; exit 1")))
    cluster.advance(25)
    assert cluster.kubectl("logs flaky -p --timestamps") == "2025-01-01T00:00:20.000000000Z bye"


@pytest.mark.parametrize(
    "flags", ["--since=5", "--since=-1m", "--since-time=noon", "--since=1m --since-time=2025-01-01T00:00:00Z"]
)
def test_logs_rejects_a_bad_time(cluster, flags):
    with pytest.raises(KubectlError):
        cluster.kubectl(f"-n kube-system logs ds/nvidia-device-plugin {flags}")


# Notes


@pytest.mark.parametrize(
    ("manifest", "options", "named"),
    [
        (pod("p", command=["python", "train.py"]), {"controllers": True}, "python train.py"),
        (pod("p", command=script("echo hi && pip install torch")), {"controllers": True}, "pip install"),
        (pod("p", image="nvidia/samples:nbody"), {"controllers": True}, "keep running"),
        (pod("p", command=["sleep", "60"]), {"gpus": 1}, "controllers=True"),
        (pod("p", image=VECTOR_ADD), {}, "gpus="),
        (pod("p", image=VECTOR_ADD), {"gpus": 1}, None),
        (pod("p", command=["sleep", "60"]), {"controllers": True}, None),
        (pod("p", command=["sleep", "infinity"]), {}, None),
        (
            pod("p", spec={"restartPolicy": "Always"}, command=["python", "serve.py"]),
            {"controllers": True},
            None,
        ),
        (pod("p", image="example.com/trainer:1"), {}, None),
    ],
)
def test_only_a_pod_that_wont_finish_as_it_should_gets_a_note(manifest, options, named):
    with Cluster(transport="memory", **options) as cluster:
        notes = list(program_notes(Pod.parse(manifest), cluster.state))
    assert [named in note for note in notes] == ([True] if named else [])


# Exported runs


@pytest.mark.slow
def test_scripts_end_the_same_way_with_real_processes():
    init = {"name": "prepare", "image": "busybox", "command": script("echo ready; sleep 5")}
    results = []
    for transport in ("memory", "grpc"):
        with gpu_cluster(transport=transport, plugins="thread") as cluster:
            apply(cluster, pod("sample", image=VECTOR_ADD), pod("missing", 0, command=["sleep 5"]))
            apply(
                cluster, pod("train", 1, {"initContainers": [init]}, command=script("echo a; sleep 5; false"))
            )
            cluster.advance(7)
            cluster.suspend()
            cluster.advance(7)
            results.append(
                [(exit_code(cluster, name), cluster.logs(name)) for name in ("sample", "missing", "train")]
            )
    assert results[0] == results[1]
    assert [code for code, _ in results[1]] == [0, 128, 1]
    assert results[1][2][1].split() == ["ready", "a"]


def test_a_run_with_scripts_replays_to_the_same_state(cluster):
    apply(
        cluster,
        pod("train", 1, {"activeDeadlineSeconds": 30}, command=script("gpu-workload --seconds 9; sleep 1h")),
    )
    cluster.advance(60)
    assert History.from_json(cluster.history.to_json()).state.containers == cluster.state.containers


def test_a_run_of_an_earlier_release_keeps_its_outcomes(cluster, tmp_path):
    file = json.loads(cluster.history.to_json())
    del file["revision"]
    (tmp_path / "run.json").write_text(json.dumps(file), "utf-8")
    cluster.load(tmp_path / "run.json")
    apply(
        cluster,
        pod("sample", 1, {"activeDeadlineSeconds": 5}, image=VECTOR_ADD, securityContext=PRIVILEGED),
        pod("strict", 0, command=["sh", "-ec", "false; sleep 5"]),
        pod("train", 1, env={"CUDA_VISIBLE_DEVICES": "2"}, command=["gpu-workload"]),
    )
    cluster.advance(60)
    assert [exit_code(cluster, name) for name in ("sample", "strict", "train")] == [None, 0, None]
    assert len(cluster.gpus_of("sample")) == 1
    cluster.set_gpu_health(cluster.devices_of("train")[0], healthy=False)
    assert exit_code(cluster, "train") == 1
