"""A cluster with GPUs, in which NVIDIA's plugin is a pod."""

import itertools
import json
import shlex
from pathlib import Path

import pytest
import yaml

from kubedev import Cluster
from kubedev.api.manifests import ManifestError
from kubedev.cluster._nvidia.mig import place_instances, profiles_of
from kubedev.cluster._nvidia.runtime import visible_gpus
from kubedev.cluster._nvidia.sharing import pick_replicas
from kubedev.kubectl import KubectlError
from tests.conftest import ROOT

GPU, NODE = "nvidia.com/gpu", "gpu-node-1"
CUDA, VARIABLE = "nvidia/cuda:12.4.1-base-ubuntu22.04", "NVIDIA_VISIBLE_DEVICES"
MANIFESTS = ROOT / "labs/manifests"
TRANSPORTS = ["memory", pytest.param("grpc", marks=pytest.mark.slow)]


@pytest.fixture
def make():
    clusters = []

    def make(gpus=2, nodes=1, transport="memory"):
        clusters.append(Cluster(nodes=nodes, gpus=gpus, transport=transport))
        return clusters[-1]

    yield make
    for cluster in clusters:
        cluster.close()


def apply(cluster, *objects):
    return cluster.kubectl("apply -f -", "\n---\n".join(map(json.dumps, objects)))


def plugin_objects(config=None, **spec):
    config_map, daemon_set = yaml.safe_load_all(
        (MANIFESTS / "nvidia-device-plugin-config.yaml").read_text("utf-8")
    )
    if config is not None:
        config_map["data"]["config.yaml"] = config if isinstance(config, str) else yaml.safe_dump(config)
    daemon_set["spec"]["template"]["spec"].update(spec)
    return config_map, daemon_set


def install(cluster, config=None, **spec):
    apply(cluster, *plugin_objects(config, **spec))
    return cluster


def restart_plugin(cluster):
    cluster.kubectl("-n kube-system delete pods --all")


def plugin_log(cluster):
    return cluster.kubectl("-n kube-system logs ds/nvidia-device-plugin")


def sliced(replicas, **options):
    return {"sharing": {"timeSlicing": {"resources": [{"name": GPU, "replicas": replicas}], **options}}}


def run(cluster, name, limits=None, command="gpu-workload", image=CUDA, env=None, **spec):
    container = {
        "name": "main",
        "image": image,
        "command": command.split() if isinstance(command, str) else command,
        "resources": {"limits": {GPU: 1} if limits is None else limits},
        "env": [{"name": key, "value": value} for key, value in (env or {}).items()],
    }
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}}
    apply(cluster, {**pod, "spec": {"containers": [container], **spec}})


def counts(cluster, resource=GPU, node=""):
    found = cluster.node(node)
    return tuple(
        amounts[resource].value() if resource in amounts else None
        for amounts in (found.capacity, found.allocatable)
    )


def status(cluster, name=""):
    return cluster.kubectl(f"get pods {name or '-n kube-system'} --no-headers").split()[2]


@pytest.mark.parametrize("transport", TRANSPORTS)
def test_the_plugin_lives_and_dies_with_its_pod(make, transport):
    cluster = make(4, transport=transport)
    assert counts(cluster) == (None, None)
    cluster.apply("nvidia-device-plugin")
    assert counts(cluster) == (4, 4)
    assert "Registered device plugin for 'nvidia.com/gpu'" in plugin_log(cluster).splitlines()[-1]
    run(cluster, "trainer", {GPU: 2})
    listed = cluster.kubectl("exec trainer -- nvidia-smi -L").splitlines()
    assert [line.rpartition(" ")[2].rstrip(")") for line in listed] == list(cluster.devices_of("trainer"))
    for _ in range(3):
        restart_plugin(cluster)
        assert counts(cluster) == (4, 4)
    cluster.kubectl("-n kube-system delete ds nvidia-device-plugin")
    assert counts(cluster) == (4, 0)
    assert cluster.state.sockets[NODE] == ("kubelet.sock",)
    assert [gpu.works for gpu in cluster.gpus_of("trainer")] == [True, True]


def test_the_public_manifest_works_and_crashes_on_a_node_without_gpus(make, real_manifests):
    cluster = make([4, 0], nodes=2)
    cluster.kubectl(shlex.join(["apply", "-f", f"{real_manifests}/nvidia-device-plugin-ds.yml"]))
    assert counts(cluster) == (4, 4)
    reasons = {pod.node_name: pod.reason for pod in cluster.state.store.pods.values()}
    assert reasons == {NODE: "", "cpu-node-1": "CrashLoopBackOff"}


def test_each_node_has_its_own_gpus(make):
    cluster = install(make([4, {"count": 1, "model": "T4"}, 0], nodes=3))
    assert [counts(cluster, node=name)[0] for name in cluster.state.store.nodes] == [4, 1, None]
    assert cluster.node("gpu-node-2").labels["nvidia.com/gpu.product"] == "Tesla-T4"
    assert [device.numa_nodes for device in cluster.state.plugins[NODE, GPU].devices] == [
        (0,),
        (0,),
        (1,),
        (1,),
    ]


@pytest.mark.parametrize(
    "gpus",
    [-1, 17, True, "4", [1, 2], {"model": "T4"}, {"count": 1, "model": "X"}, {"count": 1, "runtime": "x"}],
)
def test_invalid_gpus_are_rejected(gpus):
    with pytest.raises(ValueError, match=r"GPU|gpus|count|runtime"):
        Cluster(gpus=gpus, transport="memory")


def test_a_taint_or_a_selector_keeps_the_plugin_off_a_node(make):
    cluster = make()
    cluster.taint("team=ml:NoSchedule")
    install(cluster, nodeSelector={"pool": "gpu"})
    cluster.label("pool=gpu")
    assert not cluster.state.store.pods
    install(cluster, nodeSelector={"pool": "gpu"}, tolerations=[{"operator": "Exists"}])
    assert counts(cluster) == (2, 2)


@pytest.mark.parametrize(
    ("path", "expected", "message"),
    [
        (None, "CrashLoopBackOff", "failed to create FS watcher"),
        ("/var/lib/elsewhere", "Running", "Could not register device plugin"),
    ],
)
def test_the_plugin_needs_the_kubelets_directory(make, path, expected, message):
    cluster, (config_map, daemon_set) = make(), plugin_objects()
    spec = daemon_set["spec"]["template"]["spec"]
    if path is None:
        spec["containers"][0]["volumeMounts"].pop()
    else:
        spec["volumes"][1]["hostPath"]["path"] = path
    apply(cluster, config_map, daemon_set)
    assert (status(cluster), counts(cluster)) == (expected, (None, None))
    assert message in plugin_log(cluster)
    restart_plugin(install(cluster))
    assert counts(cluster) == (2, 2)


def test_under_runc_the_plugin_and_the_workload_need_a_runtime_class(make):
    cluster = install(make({"count": 2, "runtime": "runc"}))
    assert status(cluster) == "CrashLoopBackOff"
    assert "Failed to initialize NVML" in plugin_log(cluster)
    restart_plugin(install(cluster, runtimeClassName="nvidia"))
    run(cluster, "plain", command="sleep infinity")
    assert cluster.kubectl(f"exec plain -- printenv {VARIABLE}") == cluster.devices_of("plain")[0]
    assert cluster.gpus_of("plain") == ()
    with pytest.raises(KubectlError, match="executable file not found"):
        cluster.kubectl("exec plain -- nvidia-smi")
    run(cluster, "trainer", runtimeClassName="nvidia")
    assert [gpu.allocated for gpu in cluster.gpus_of("trainer")] == [True]


@pytest.mark.parametrize("strategy", ["cdi-cri", "cdi-annotations"])
def test_cdi_works_under_runc_and_overrides_the_variable(make, strategy):
    config = {"flags": {"plugin": {"deviceListStrategy": strategy}}}
    cluster = install(make({"count": 2, "runtime": "runc"}), config, runtimeClassName="nvidia")
    run(cluster, "trainer", env={VARIABLE: "all"})
    assert cluster.kubectl(f"exec trainer -- printenv {VARIABLE}") == "void"
    assert tuple(gpu.id for gpu in cluster.gpus_of("trainer")) == cluster.devices_of("trainer")


def test_a_cuda_image_sees_every_gpu_without_a_request(make):
    cluster = install(make())
    run(cluster, "notebook", {}, "gpu-workload --memory 70Gi")
    assert [(gpu.used, gpu.allocated) for gpu in cluster.gpus_of("notebook")] == [(70 * 1024, False)] * 2
    assert f"{VARIABLE}=all" in cluster.kubectl("exec notebook -- env")
    run(cluster, "trainer", command="gpu-workload --memory 20Gi")
    assert "CUDA error: out of memory" in cluster.kubectl("logs trainer")
    cluster.delete("notebook")
    cluster.advance(30)
    assert "20480MiB /  81920MiB" in cluster.kubectl("exec trainer -- nvidia-smi")


@pytest.mark.parametrize(
    ("command", "image", "env", "exit_code", "text"),
    [
        ("gpu-workload", "ubuntu", None, 1, "CUDA driver version is insufficient"),
        ("gpu-workload", CUDA, {VARIABLE: "none"}, 1, "no CUDA-capable device is detected"),
        ("gpu-workload", CUDA, {VARIABLE: "7"}, 128, "unknown device"),
        ("nvidia-smi -L", CUDA, {VARIABLE: "1"}, 0, "GPU 0: NVIDIA A100"),
        ("nvidia-smi", "ubuntu", None, 128, "executable file not found"),
        (["sh", "-c", "nvidia-smi && sleep 60"], "ubuntu", None, 127, "nvidia-smi: not found"),
    ],
)
def test_a_command_that_uses_gpus_exits_with_its_result(make, command, image, env, exit_code, text):
    cluster = make()
    run(cluster, "test", {}, command, image, env, restartPolicy="Never")
    assert cluster.state.containers["default/test", "main"].exit_code == exit_code
    assert text in cluster.kubectl("logs test")


@pytest.mark.parametrize("transport", TRANSPORTS)
def test_a_fault_belongs_to_the_gpu(make, transport):
    cluster = install(make(transport=transport), sliced(2))
    run(cluster, "trainer")
    cluster.set_gpu_health(cluster.devices_of("trainer")[0], healthy=False)
    assert "uncorrectable ECC error" in cluster.kubectl("logs trainer")
    assert status(cluster, "trainer") == "CrashLoopBackOff"
    cluster.delete("trainer")
    run(cluster, "trainer")
    assert [(gpu.index, gpu.works) for gpu in cluster.gpus_of("trainer")] == [(1, True)]
    for disturb in (
        lambda: None,
        lambda: restart_plugin(cluster),
        lambda: cluster.kill_plugin(GPU),
        cluster.restart_kubelet,
        lambda: (cluster.suspend(), cluster.resume()),
        lambda: cluster.restart_kubelet(reboot=True),
        lambda: cluster.set_gpu_health(0, healthy=True),
    ):
        disturb()
        assert counts(cluster) == (4, 2)
        assert "Xid=48" in plugin_log(cluster)
    restart_plugin(cluster)
    assert counts(cluster) == (4, 4)


def test_set_health_acts_on_the_gpu(make):
    cluster = install(make())
    device = cluster.state.plugins[NODE, GPU].devices[0].id
    cluster.set_health(device, False)
    restart_plugin(cluster)
    assert counts(cluster) == (2, 1)
    cluster.set_health(device, True)
    assert counts(cluster) == (2, 2)
    with pytest.raises(ValueError, match="no GPU 2"):
        cluster.set_gpu_health(2, False)


def test_an_old_pod_keeps_its_config(make):
    cluster = install(install(make()), sliced(4))
    assert counts(cluster) == (2, 2)
    restart_plugin(cluster)
    assert counts(cluster) == (8, 8)
    assert cluster.node().labels["nvidia.com/gpu.product"] == "NVIDIA-A100-SXM4-80GB-SHARED"
    restart_plugin(install(cluster, sliced(3, renameByDefault=True)))
    assert (counts(cluster)[1], counts(cluster, f"{GPU}.shared")) == (0, (6, 6))
    assert cluster.node().labels["nvidia.com/gpu.product"] == "NVIDIA-A100-SXM4-80GB"


def test_a_new_pod_reads_the_config_from_the_same_manifest(make):
    cluster = install(make())
    cluster.kubectl("-n kube-system delete ds --all")
    assert counts(install(cluster, sliced(3))) == (6, 6)


def test_time_slicing_shares_memory(make):
    cluster = install(make(1), sliced(4))
    run(cluster, "first", {GPU: 2}, "gpu-workload --memory 50Gi")
    assert len(cluster.gpus_of("first")) == 1
    run(cluster, "second", command="gpu-workload --memory 50Gi")
    assert "out of memory" in cluster.kubectl("logs second")


def test_the_kubelet_rejects_a_request_for_two_replicas(make):
    cluster = install(make(), sliced(4, failRequestsGreaterThanOne=True))
    run(cluster, "greedy", {GPU: 2})
    assert cluster.pod("greedy").reason == "UnexpectedAdmissionError"
    assert "maximum request size for shared resources is 1; found 2" in cluster.pod("greedy").message


@pytest.mark.parametrize(
    ("config", "message"),
    [
        (sliced(1), "number of replicas must be >= 2"),
        (sliced("4"), "cannot unmarshal string into Go value of type int"),
        (sliced(10**9), "at most"),
        ({"sharing": {"timeSlicing": {}}}, "no resources specified"),
        ({"sharing": {"timeSlicing": {"resources": [{"name": GPU}]}}}, "no replicas specified"),
        ({"sharing": {"mps": {"resources": []}}}, "MPS"),
        ({"version": "v2"}, "unknown version: v2"),
        ({"flags": {"migStrategy": "both"}}, "unknown MIG strategy: both"),
        ({"flags": {"plugin": {"deviceListStrategy": "cdi"}}}, "invalid strategy: cdi"),
        ("a: [", "error converting YAML to JSON"),
        ("text", "cannot unmarshal string"),
    ],
)
def test_an_invalid_config_crashes_the_plugin(make, config, message):
    cluster = install(make(), config)
    assert status(cluster) == "CrashLoopBackOff"
    assert message in plugin_log(cluster).splitlines()[-1]


def entry(**fields):
    return {"sharing": {"timeSlicing": {"resources": [{"name": GPU, "replicas": 2, **fields}]}}}


def install_with(cluster, env=None, config=None, **container):
    config_map, daemon_set = plugin_objects(config)
    spec = daemon_set["spec"]["template"]["spec"]["containers"][0]
    spec["env"] += [
        {"name": name, "value" if isinstance(value, str) else "valueFrom": value}
        for name, value in (env or {}).items()
    ]
    spec.update(container)
    apply(cluster, config_map, daemon_set)
    return cluster


def warnings_in_log(cluster):
    return "\n".join(line for line in plugin_log(cluster).splitlines() if line.startswith("W"))


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"env": {"FAIL_ON_INIT_ERROR": "no"}}, 'could not parse "no" as bool value'),
        ({"env": {"MIG_STRATEGY": ""}}, "unknown MIG strategy"),
        ({"env": {"DEVICE_ID_STRATEGY": "name"}}, "invalid --device-id-strategy option: name"),
        ({"args": ["--mig-stratgy=mixed"]}, "flag provided but not defined: -mig-stratgy"),
        ({"args": ["--mig-strategy"]}, "flag needs an argument: -mig-strategy"),
        ({"args": ["--pass-device-specs=yes"]}, 'invalid boolean value "yes"'),
        ({"config": {"flags": {"migStrategy": ["mixed"]}}}, "cannot unmarshal array"),
        ({"config": {"flags": {"plugin": {"passDeviceSpecs": "true"}}}}, "cannot unmarshal string"),
        ({"config": {"flags": {"plugin": {"deviceListStrategy": "envvar,cdi-cri"}}}}, "invalid strategy"),
        ({"config": "sharing:\n  timeSlicing:\n  resources: []"}, "no resources specified"),
        ({"config": entry(replicas=0)}, "number of replicas must be >= 2"),
        ({"config": entry(replicas=2.5)}, "cannot unmarshal number 2.5"),
        ({"config": entry(devices="0,1")}, "the only valid string input is 'all'"),
        ({"config": entry(devices=0)}, "a count of devices must be > 0"),
        ({"config": entry(devices=["first"])}, "unsupported type for device in devices list: first"),
        ({"config": entry(rename="Shared GPU")}, "incorrect format for resource name"),
    ],
)
def test_a_setting_that_the_real_plugin_rejects_crashes_ours(make, settings, message):
    cluster = install_with(make(), **settings)
    assert status(cluster) == "CrashLoopBackOff"
    assert message in plugin_log(cluster).splitlines()[-1]


@pytest.mark.parametrize(
    ("settings", "capacity", "named"),
    [
        ({"config": entry(name="nvidia.com/gpus")}, 2, "nvidia.com/gpus"),
        ({"config": entry(name="mig-1g.10gb")}, 2, "nvidia.com/mig-1g.10gb"),
        ({"config": entry(renameByDefault=True)}, 4, "sharing.timeSlicing.renameByDefault"),
        ({"config": entry(devices=[0])}, 4, "'devices' field"),
        ({"config": entry(rename="all")}, 4, "'rename' field"),
        ({"config": {"sharing": {"time-slicing": {}}}}, 2, "sharing.time-slicing"),
        ({"config": {"flags.migStrategy": "mixed"}}, 2, "flags.migStrategy"),
        ({"config": {"imex": {"required": True}}}, 2, "imex"),
        ({"config": {"flags": {"plugin": {"deviceIDStrategy": "index"}}}}, 2, "deviceIDStrategy"),
        ({"config": "flags: {}\nflags: {}"}, 2, "flags"),
        ({"config": sliced(0, resources=[{"name": "gpu", "replicas": n} for n in (3, 2)])}, 6, GPU),
        ({"env": {"MIG_STRATEGIE": "mixed"}}, 2, "MIG_STRATEGY"),
        ({"env": {"DP_DISABLE_HEALTHCHECKS": "all"}}, 2, "DP_DISABLE_HEALTHCHECKS"),
        ({"env": {"MIG_STRATEGY": {"secretKeyRef": {"name": "a", "key": "b"}}}}, 2, "MIG_STRATEGY"),
        ({"args": ["--fail-on-init-error", "false", "--mig-strategy=x"]}, 2, "false --mig-strategy=x"),
    ],
)
def test_the_log_names_each_setting_that_has_no_effect(make, settings, capacity, named):
    cluster = install_with(make(), **settings)
    assert counts(cluster) == (capacity, capacity)
    assert named in warnings_in_log(cluster)


@pytest.mark.parametrize(
    "settings",
    [
        {"config": {"Flags": {"migstrategy": "mixed"}}},  # Go ignores the case of a struct's fields.
        {"config": {"flags": {"migStrategy": "mixed", "plugin": {"deviceIDStrategy": "uuid"}}}},
        {"env": {"MIG_STRATEGY": "single"}, "args": ["-mig-strategy", "mixed"]},
        {"env": {"MIG_STRATEGY": "mixed"}, "args": ["--mig-strategy=$(MIG_STRATEGY)"]},
        {"command": ["/usr/bin/nvidia-device-plugin", "--mig-strategy=mixed"]},
    ],
)
def test_settings_that_work_get_no_warning(make, settings):
    cluster = install_with(make(), **settings)
    assert cluster.node().labels["nvidia.com/mig.strategy"] == "mixed"
    assert not warnings_in_log(cluster)


@pytest.mark.parametrize("field", [{"args": "--mig-strategy=mixed"}, {"command": [1]}, {"envFrom": [3]}])
def test_apply_rejects_a_container_field_of_the_wrong_type(make, field):
    cluster, objects = make(), plugin_objects()
    objects[1]["spec"]["template"]["spec"]["containers"][0].update(field)
    with pytest.raises(ManifestError, match=next(iter(field))):
        cluster.apply(yaml.safe_dump_all(objects))
    assert not cluster.state.store.config_maps


def test_another_program_from_the_plugins_image_offers_no_gpus(make):
    cluster = install_with(make(), command=["gpu-feature-discovery"])
    assert (status(cluster), counts(cluster)) == ("Running", (None, None))
    assert "kubedev" in plugin_log(cluster)


@pytest.mark.parametrize("gpus", [1, 0, {"count": 1, "model": "T4"}])
def test_an_event_explains_each_mig_layout_that_isnt_applied(make, gpus):
    cluster, layouts = make(gpus), ["all-enabled", "all-1g.5gb", "all-enabled"]
    for layout in layouts:
        cluster.label(f"nvidia.com/mig.config={layout}")
        cluster.advance(20)
    assert cluster.node().labels.get("nvidia.com/mig.config.state") == ("failed" if gpus else None)
    events = json.loads(cluster.kubectl("get events --field-selector reason=MIGConfigFailed -o json"))[
        "items"
    ]
    found = {layout: event["count"] for event in events for layout in layouts if layout in event["message"]}
    assert found == {"all-enabled": 2, "all-1g.5gb": 1}


@pytest.mark.parametrize("manifest", ["nvidia-device-plugin", "nvidia-device-plugin-config"])
@pytest.mark.parametrize(("gpus", "warns"), [(None, True), (0, True), (2, False)])
def test_installing_the_plugin_without_gpus_logs_a_warning(make, caplog, manifest, gpus, warns):
    output = make(gpus).kubectl(shlex.join(["apply", "-f", f"{MANIFESTS / manifest}.yaml"]))
    assert caplog.text.count("Cluster(gpus=") == warns
    assert "Cluster(gpus=" not in output


def test_start_plugin_warns_if_its_devices_arent_the_nodes_gpus(make, caplog):
    make(None).start_plugin(GPU)
    cluster = make(4)
    cluster.start_plugin("example.com/nic")
    cluster.start_plugin(GPU, devices=4)
    assert not caplog.messages
    cluster.start_plugin(GPU)
    assert counts(cluster) == (8, 8)
    assert "devices=4" in caplog.text
    install(cluster).start_plugin(GPU, devices=4)
    assert len(caplog.messages) == 2


@pytest.mark.parametrize("transport", TRANSPORTS)
def test_mig_isolates_memory_and_needs_idle_gpus(make, transport):
    cluster = install(make(1, transport=transport), {"flags": {"migStrategy": "mixed"}})
    run(cluster, "holder", command="sleep infinity")
    cluster.label("nvidia.com/mig.config=all-balanced")
    assert (cluster.node().labels["nvidia.com/mig.config.state"], counts(cluster)) == ("failed", (1, 1))
    assert "MIGConfigFailed" in cluster.kubectl("describe node")
    cluster.delete("holder")
    assert cluster.node().labels["nvidia.com/mig.config.state"] == "success"
    resources = [GPU, *(f"nvidia.com/mig-{profile}" for profile in ("1g.10gb", "2g.20gb", "3g.40gb"))]
    assert [counts(cluster, resource)[1] for resource in resources] == [0, 2, 1, 1]
    run(cluster, "greedy", {resources[1]: 1}, "gpu-workload --memory 12Gi")
    run(cluster, "modest", {resources[1]: 1}, "gpu-workload --memory 8Gi")
    assert (status(cluster, "greedy"), status(cluster, "modest")) == ("CrashLoopBackOff", "Running")
    assert "MIG 1g.10gb" in cluster.kubectl("exec modest -- nvidia-smi -L")


def test_the_mig_strategies_single_and_none(make):
    cluster = install(make(), {"flags": {"migStrategy": "single"}})
    cluster.label("nvidia.com/mig.config=all-1g.10gb")
    assert counts(cluster) == (14, 14)
    assert cluster.node().labels["nvidia.com/gpu.product"].endswith("-MIG-1g.10gb")
    cluster.label("nvidia.com/mig.config=all-balanced")
    assert "more than one MIG device type present on node" in plugin_log(cluster)
    assert cluster.node().labels["nvidia.com/gpu.product"].endswith("-MIG-INVALID")
    restart_plugin(install(cluster))
    run(cluster, "trainer")
    assert counts(cluster) == (2, 2)
    assert "no CUDA-capable device" in cluster.kubectl("logs trainer")


def test_a_pod_waits_for_its_config_map(make):
    cluster, (config_map, daemon_set) = make(), plugin_objects()
    apply(cluster, daemon_set)
    assert status(cluster) == "ContainerCreating"
    assert 'configmap "nvidia-device-plugin" not found' in cluster.kubectl("-n kube-system get events")
    apply(cluster, config_map)
    assert counts(cluster) == (2, 2)
    assert "migStrategy" in cluster.kubectl(
        "-n kube-system exec ds/nvidia-device-plugin -- cat /config/config.yaml"
    )


def test_the_plugin_reads_variables_from_a_config_map(make):
    cluster, (config_map, daemon_set) = make(), plugin_objects()
    config_map["data"]["MIG_STRATEGY"] = "mixed"
    reference = {"configMapRef": {"name": "nvidia-device-plugin"}}
    daemon_set["spec"]["template"]["spec"]["containers"][0]["envFrom"] = [reference]
    apply(cluster, config_map, daemon_set)
    assert cluster.node().labels["nvidia.com/mig.strategy"] == "mixed"
    assert cluster.kubectl("-n kube-system exec ds/nvidia-device-plugin -- printenv MIG_STRATEGY") == "mixed"


def test_a_node_without_gpus_has_no_nvidia_runtime(make):
    cluster = make(0)
    run(cluster, "trainer", {}, runtimeClassName="nvidia")
    assert 'no runtime for "nvidia" is configured' in cluster.kubectl("describe pod trainer")


@pytest.mark.parametrize(
    "change",
    [{"data": {"a": 1}}, {"data": {"a/b": ""}}, {"dat": {}}, {"apiVersion": "apps/v1"}, {"data": {"a": "2"}}],
)
def test_an_invalid_config_map_changes_nothing(make, change):
    cluster = make()
    original = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"a": "1"}}
    apply(cluster, {**original, "immutable": True})
    with pytest.raises(KubectlError):
        apply(cluster, {**original, "immutable": True, **change})
    assert cluster.kubectl("get cm a -o jsonpath={.data.a}") == "1"
    cluster.kubectl("delete configmap a")
    assert not cluster.state.store.config_maps


def test_a_missing_runtime_class_is_rejected(make):
    with pytest.raises(KubectlError, match='RuntimeClass "nvida" not found'):
        run(make(), "trainer", runtimeClassName="nvida")


def test_with_controllers_the_repairs_are_rollouts():
    template = {
        "metadata": {"labels": {"app": "a"}},
        "spec": {
            "restartPolicy": "Never",
            "containers": [
                {
                    "name": "main",
                    "image": CUDA,
                    "command": ["gpu-workload", "--seconds", "30", "--wait-for-peers"],
                    "resources": {"limits": {GPU: 1}},
                }
            ],
        },
    }
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "train"}}
    with Cluster(gpus=1, controllers=True, transport="memory") as cluster:
        install(install(cluster), sliced(2))
        apply(cluster, {**job, "spec": {"parallelism": 2, "completions": 2, "template": template}})
        waiting = cluster.kubectl("logs job/train").splitlines()[-1]
        cluster.advance(60)
        assert cluster.kubectl("logs job/train").splitlines()[-1] == waiting
        cluster.kubectl("-n kube-system rollout restart ds/nvidia-device-plugin")
        cluster.advance(60)
        assert counts(cluster) == (2, 2)
        assert cluster.kubectl("get job train -o jsonpath={.status.succeeded}") == "2"
        assert cluster.kubectl("logs job/train").splitlines()[-1] != waiting


def test_start_plugin_still_works(make):
    cluster = make()
    cluster.start_plugin(GPU, devices=2)
    run(cluster, "trainer")
    assert (cluster.devices_of("trainer"), len(cluster.gpus_of("trainer"))) == (("d0",), 1)


def test_a_fork_at_any_step_settles_in_the_same_state(make):
    cluster = install(make(), sliced(2))
    start = cluster.position
    restart_plugin(cluster)
    for step in range(start, cluster.position):
        cluster.back_to_live()
        cluster.seek(step)
        cluster.set_gpu_health(0, healthy=False)
        assert counts(cluster) == (4, 2), step


@pytest.mark.parametrize("transport", TRANSPORTS)
def test_an_exported_run_continues(make, transport, tmp_path: Path):
    original = install(make(transport=transport), sliced(2))
    run(original, "trainer")
    original.set_gpu_health(1, healthy=False)
    original.export(tmp_path / "run.json")
    with Cluster(transport=transport) as cluster:
        cluster.load(tmp_path / "run.json")
        cluster.go_live()
        assert plugin_log(cluster) == plugin_log(original)
        assert cluster.gpus_of("trainer") == original.gpus_of("trainer")
        run(cluster, "second")
        assert [(gpu.index, gpu.used) for gpu in cluster.gpus_of("second")] == [(0, 2048)]


def test_a_rewound_cluster_with_controllers_repeats_its_history(tmp_path: Path):
    commands = [
        "label node gpu-node-2 nvidia.com/mig.config=all-enabled",
        "drain gpu-node-2 --ignore-daemonsets",
        "label node gpu-node-2 nvidia.com/mig.config=all-balanced --overwrite",
        "-n kube-system rollout restart ds/nvidia-device-plugin",
    ]
    with Cluster(nodes=2, gpus=1, controllers=True, transport="memory") as cluster:
        install(install(cluster), {"flags": {"migStrategy": "mixed"}, **sliced(2)})
        start, results = cluster.position, []
        for _ in range(2):
            for command in commands:
                cluster.kubectl(command)
            results.append(cluster.kubectl("get pods,nodes -A --show-labels"))
            assert counts(cluster) == counts(cluster, "nvidia.com/mig-1g.10gb", "gpu-node-2") == (2, 2)
            cluster.export(tmp_path / "run.json")
            cluster.load(tmp_path / "run.json")
            cluster.seek(start)
            cluster.go_live()
        assert results[0] == results[1]


def test_replicas_come_from_the_least_used_gpu():
    ids = [f"{gpu}::{n}" for gpu in "ab" for n in range(4)]
    assert pick_replicas(ids, ids, 2).gpus == ("a", "b")
    assert pick_replicas(ids, ids[2:], 2).gpus == ("b",)
    assert pick_replicas(ids, ids[2:], 2, packed=True).gpus == ("a",)
    assert pick_replicas(ids, ids[1:], 2).gpus == ("b", "a")  # The tie goes to the GPU that it hasn't used.


def test_mig_profiles_fit_an_empty_gpu_exactly_if_their_slices_do():
    profiles = profiles_of()
    fitting = 0
    for size in range(1, 8):
        for names in itertools.combinations_with_replacement(profiles, size):
            compute = sum(profiles[name].compute_slices for name in names)
            memory = sum(profiles[name].memory_slices for name in names)
            fits = place_instances(names).starts is not None
            assert fits == (compute <= 7 and memory <= 8)
            fitting += fits
    assert fitting == 77
    assert place_instances(["3g.40gb"], used={0, 1, 5}).starts is None


def test_the_manifest_overrides_the_plugin_which_overrides_the_image():
    image, plugin, pod = ({VARIABLE: value} for value in ("all", "b", "0"))
    assert visible_gpus("ab", "nvidia", image, {}, {}).gpus == ("a", "b")
    assert visible_gpus("ab", "nvidia", image, plugin, {}).gpus == ("b",)
    assert visible_gpus("ab", "nvidia", image, plugin, pod).gpus == ("a",)
    assert visible_gpus("ab", "runc", image, plugin, pod).gpus == ()


def test_a_string_is_not_taken_for_true():
    with pytest.raises(ValueError, match="controllers"):
        Cluster(transport="memory", controllers="no")
    with Cluster(transport="memory", gpus=1) as cluster, pytest.raises(ValueError, match="healthy"):
        cluster.set_gpu_health(0, "no")
