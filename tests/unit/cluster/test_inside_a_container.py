"""What `kubectl exec` shows in a container."""

import json

import pytest

from kubedev import Cluster, Server
from kubedev.kubectl import KubectlError
from tests.support.gpu_pods import apply, exit_code, gpu_cluster, pod

PLUGIN = "-n kube-system exec ds/nvidia-device-plugin"
SOCKETS = "/var/lib/kubelet/device-plugins"


@pytest.fixture
def cluster():
    with gpu_cluster() as made:
        yield made


def query(cluster, name, fields):
    text = cluster.kubectl(f"exec {name} -- nvidia-smi --query-gpu={fields} --format=csv,noheader,nounits")
    return [line.split(", ") for line in text.splitlines()]


def gpu_files(cluster, name):
    files = cluster.kubectl(f"exec {name} -- ls /dev").splitlines()
    return [file for file in files if file.removeprefix("nvidia").isdigit()]


def test_a_query_has_a_header_and_units(cluster):
    apply(cluster, pod("train", command=["gpu-workload", "--memory", "2Gi"]))
    text = cluster.kubectl("exec train -- nvidia-smi --format=csv --query-gpu=index,gpu_name,memory.used")
    assert text.splitlines() == ["index, name, memory.used [MiB]", "0, NVIDIA A100-SXM4-80GB, 2048 MiB"]
    assert query(cluster, "train", "uuid,memory.free") == [[*cluster.devices_of("train"), str(78 * 1024)]]


@pytest.mark.parametrize(
    "arguments", ["--query-gpu=fan.speed --format=csv", "--query-gpu=name", "-q", "topo"]
)
def test_arguments_that_are_not_simulated_are_refused(cluster, arguments):
    with pytest.raises(KubectlError, match="can't run"):
        cluster.kubectl(f"{PLUGIN} -- nvidia-smi {arguments}")


def test_the_topology_matches_the_numa_nodes(cluster):
    rows = [line.split() for line in cluster.kubectl(f"{PLUGIN} -- nvidia-smi topo -m").splitlines()[1:5]]
    assert [row[1:5] for row in rows[1:3]] == [["NODE", "X", "SYS", "SYS"], ["SYS", "SYS", "X", "NODE"]]
    assert [row[6] for row in rows] == ["0", "0", "1", "1"]
    assert rows[0][5] == rows[1][5] != rows[2][5]


def test_the_topology_follows_the_server():
    server = Server(cpus=8, threads_per_core=1, numa=4, devices={"nvidia.com/gpu": [3, 0, 3, None]})
    with gpu_cluster(server=server) as cluster:
        rows = [line.split() for line in cluster.kubectl(f"{PLUGIN} -- nvidia-smi topo -m").splitlines()[1:5]]
    assert rows[0][1:4] == ["X", "SYS", "NODE"]
    assert [row[5:7] for row in rows] == [["6-7", "3"], ["0-1", "0"], ["6-7", "3"], ["N/A", "N/A"]]


def test_a_container_has_only_the_files_of_its_gpus(cluster):
    apply(cluster, pod("first"), pod("second", 2), pod("plain", 0, image="ubuntu"))
    assert gpu_files(cluster, "second") == [f"nvidia{gpu.index}" for gpu in cluster.gpus_of("second")]
    assert len({*gpu_files(cluster, "first"), *gpu_files(cluster, "second")}) == 3
    assert "nvidiactl" in cluster.kubectl("exec first -- ls /dev")
    assert "nvidia" not in cluster.kubectl("exec plain -- ls /dev")


def test_under_runc_a_pod_holds_a_gpu_without_its_file():
    with Cluster(gpus={"count": 2, "runtime": "runc"}, transport="memory") as cluster:
        cluster.start_plugin("nvidia.com/gpu", devices=2)
        apply(cluster, pod("train"))
        assert cluster.devices_of("train")
        assert not gpu_files(cluster, "train")


def test_exec_runs_a_script_with_the_containers_variables_and_device_files(cluster):
    apply(cluster, pod("first"), pod("train"))
    (gpu,) = cluster.gpus_of("train")
    assert (
        cluster.kubectl("exec train -- sh -c 'echo $(hostname) $NVIDIA_VISIBLE_DEVICES'") == f"train {gpu.id}"
    )
    (row,) = cluster.kubectl("exec train -- sh -c 'ls -l /dev/nvidia*' | grep 'nvidia[0-9]'").splitlines()
    assert row.split()[4:6] == ["195,", str(gpu.index)]
    assert row.endswith(f" /dev/nvidia{gpu.index}")


@pytest.mark.parametrize(
    ("command", "error"),
    [
        ("ls /dev/nvidia*", "exit code 2"),
        ("sh -c 'ls /dev/nvidia[1-3]'", "exit code 2"),
        (f"ls {SOCKETS}", "exit code 2"),
        ("sh -c 'exit 3'", "exit code 3"),
        ("'echo hello'", "executable file not found"),
        *(
            (command, "can't run")
            for command in ("bash", "sleep 5", "gpu-workload", "ls /dev/shm", "ls /dev/dri")
        ),
    ],
)
def test_exec_fails_as_the_command_would_or_says_that_it_cannot_run_it(cluster, command, error):
    apply(cluster, pod("train"))
    with pytest.raises(KubectlError, match=error):
        cluster.kubectl(f"exec train -- {command}")


def test_the_plugins_pod_sees_the_kubelets_folder(cluster):
    files = cluster.kubectl(f"{PLUGIN} -- ls {SOCKETS}").split()
    assert files == ["kubelet.sock", "kubelet_internal_checkpoint", "nvidia-gpu.sock"]


@pytest.mark.parametrize(("revision", "code"), [(1, None), (2, 0)])
@pytest.mark.parametrize("script", ["cat /sys/fs/cgroup/cpu.max", "ls /dev/nvidia*"])
def test_a_containers_command_reads_files_except_in_an_older_run(cluster, tmp_path, script, revision, code):
    (tmp_path / "run.json").write_text(
        json.dumps(json.loads(cluster.history.to_json()) | {"revision": revision}), "utf-8"
    )
    cluster.load(tmp_path / "run.json")
    apply(cluster, pod("job", command=["sh", "-c", script]), pod("train"))
    assert exit_code(cluster, "job") == code
    assert cluster.kubectl("exec train -- cat /sys/fs/cgroup/cpu.max") == "max 100000"


@pytest.mark.parametrize(
    ("image", "gpus", "is_guess"),
    [
        ("ollama/ollama", 0, True),
        ("rocm/pytorch", 0, True),
        ("ollama/ollama", 1, False),
        ("ubuntu", 0, False),
    ],
)
def test_gpus_that_follow_from_an_images_name_are_called_a_guess(cluster, caplog, image, gpus, is_guess):
    apply(cluster, pod("chat", gpus, image=image, command=["sh", "-c", "nvidia-smi -L; sleep 1h"]))
    cluster.gpus_of("chat")
    results = (
        cluster.kubectl("exec chat -- nvidia-smi", check=False),
        cluster.kubectl("logs chat"),
        caplog.text,
    )
    assert ["guess" in text for text in results] == [is_guess] * 3
    assert cluster.kubectl("exec chat -- hostname") == "chat"
