"""Lab 14: the checks, the gRPC code in the notebook, and the packaged plugin."""

import json
import os
import runpy
import subprocess
import threading
import time
from pathlib import Path

import nbformat
import pytest
import yaml

from kubedev import Cluster
from kubedev.course import lab14 as lab
from kubedev.course.lab14._registration import stay_registered
from kubedev.course.lab14.plugin_class import AcmePlugin, make_cards
from kubedev.course.lab14.stream import device_updates
from kubedev.course.pod_manifest import pod_manifest
from kubedev.lab.teaching.source import solution_source
from tests.conftest import ROOT
from tests.support.system import needs_grpc, needs_unix_sockets

RESOURCE = "my-company.example/Tensor_Unit"
CELLS = {
    cell.id: cell.source for cell in nbformat.read(ROOT / "labs/14-write-your-own-plugin.ipynb", 4).cells
}


@pytest.fixture(autouse=True)
def _own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def load(tmp_path, *sources):
    file = tmp_path / "notebook.py"
    file.write_text("\n\n".join(sources), "utf-8")
    namespace = {"__name__": "notebook"}
    exec(compile(file.read_text("utf-8"), str(file), "exec"), namespace)
    return namespace


@pytest.fixture
def solved(tmp_path):
    """The notebook's definitions, with its exercises solved under the reader's own resource name."""
    return load(
        tmp_path,
        solution_source(AcmePlugin).replace(AcmePlugin.resource, RESOURCE),
        solution_source(device_updates),
        solution_source(stay_registered),
        *(CELLS[name] for name in ("hardware", "grpc-imports", "serve-function", "register-function")),
        CELLS["first-program"].partition("if lab.ready")[0],
        CELLS["run-function"],
        CELLS["package"].partition("if lab.ready")[0],
    )


def changed(**members):
    return type("AcmePlugin", (AcmePlugin,), members)


@pytest.mark.parametrize(
    ("name", "answer"), [("careful-plugin", "Failed"), ("one-list", (4, 0)), ("two-names", "Running")]
)
def test_answers_follow_the_kubelets_rules(name, answer):
    assert lab.ask(name).question.answer == answer


def test_the_checks_turn_green_as_the_stub_is_filled_in(tmp_path):
    stub = load(tmp_path, CELLS["acme-plugin"].partition("lab.check")[0])["AcmePlugin"]
    assert lab.check(stub).status == "unfinished"
    counts = [0]
    for member in ("resource", "get_device_plugin_options", "list_and_watch", "allocate"):
        setattr(stub, member, getattr(AcmePlugin, member))
        counts.append(sum(met for _, met in lab.check(stub).goals))
    assert counts == sorted(set(counts))
    assert lab.check(stub).passed


def yields(self):
    yield AcmePlugin.list_and_watch(self)


def loops(self):
    while True:
        pass


@pytest.mark.parametrize(
    ("members", "expected"),
    [
        ({"resource": "npu"}, '"npu"'),
        ({"list_and_watch": yields}, "not yield"),
        ({"list_and_watch": loops}, "loop forever"),
        ({"list_and_watch": lambda self: self.card}, "lambda self: self.card"),
        ({"list_and_watch": lambda self: [{"id": "A1", "health": "Healthy"}]}, "K7"),
        ({"list_and_watch": lambda self: [{"id": s, "health": "healthy"} for s in self.cards]}, '"healthy"'),
        ({"allocate": lambda self, ids: {"envs": {"ACME_VISIBLE_DEVICES": ids}}}, '["M5"]'),
        ({"get_device_plugin_options": lambda self: {"pre_start_required": True}}, "pre_start_required"),
    ],
)
def test_a_wrong_class_is_explained(members, expected):
    result = lab.check(changed(**members))
    assert result.status == "failed"
    assert expected in repr(result)


def test_a_stream_that_ignores_the_disconnect_fails_only_that_check():
    def device_updates(plugin, wait):
        sent = None
        while True:
            if sent != plugin.list_and_watch():
                yield (sent := plugin.list_and_watch())
            wait()

    assert [met for _, met in lab.check(device_updates).goals] == [True, True, True, False]


def test_later_cells_wait_for_the_exercises(capsys, monkeypatch):
    monkeypatch.setattr(lab, "have_grpc", lambda: True)
    assert not lab.ready(changed(resource=""))
    assert "AcmePlugin" in capsys.readouterr().out
    assert not lab.ready(AcmePlugin, lambda plugin, wait: None)
    assert "device_updates" in capsys.readouterr().out
    assert lab.ready(AcmePlugin, device_updates)
    assert not lab.ready(AcmePlugin, device_updates, lambda connect, socket_exists, wait: None)
    assert "stay_registered" in capsys.readouterr().out
    assert lab.ready(AcmePlugin, device_updates, stay_registered)


def nested_loops(connect, socket_exists, wait):
    while True:
        registered = connect()
        while True:
            if not wait():
                return
            if not (registered and socket_exists()):
                break


def waits_first(connect, socket_exists, wait):
    registered = False
    while wait():
        registered = (registered and socket_exists()) or connect()


def retries_without_waiting(connect, socket_exists, wait):
    while wait():
        while not socket_exists() and not connect():
            pass


def gives_up_after_a_failure(connect, socket_exists, wait):
    while (socket_exists() or connect()) and wait():
        pass


def never_stops(connect, socket_exists, wait):
    stay_registered(connect, socket_exists, lambda: wait() or True)


@pytest.mark.parametrize(
    ("loop", "passes"),
    [
        (nested_loops, True),
        (waits_first, True),
        (retries_without_waiting, False),
        (gives_up_after_a_failure, False),
        (never_stops, False),
    ],
)
def test_any_loop_that_stays_registered_passes(loop, passes):
    assert lab.check(loop, "stay_registered").passed == passes


def test_a_served_object_allocates_and_follows_its_cards():
    cards = make_cards()
    with Cluster(transport="memory") as cluster:
        served = cluster.serve_plugin(AcmePlugin(cards))
        cluster.apply(pod_manifest("inference", {AcmePlugin.resource: 3}))
        assert set(cluster.devices_of("inference")) == {s for s in cards if cards[s]["status"] == "ok"}
        cards["K7"]["status"] = "overheated"
        served.refresh()
        assert cluster.node().allocatable[AcmePlugin.resource].value() == 2


@pytest.mark.parametrize(
    ("members", "message"),
    [
        ({"resource": "npu"}, "'npu'"),
        ({"get_device_plugin_options": None}, "GetDevicePluginOptions"),
        ({"list_and_watch": lambda self: 1 / 0}, "AcmePlugin.list_and_watch: ZeroDivisionError"),
    ],
)
def test_serving_a_broken_object_starts_nothing(members, message):
    with Cluster(transport="memory") as cluster:
        with pytest.raises(ValueError, match=message):
            cluster.serve_plugin(changed(**members)(make_cards()))
        assert not cluster.state.plugins


@needs_unix_sockets
def test_the_notebooks_loop_registers_again_after_a_kubelet_restart(solved, capsys):
    plugin, stop = solved["AcmePlugin"](solved["find_cards"]()), threading.Event()
    with Cluster(plugins="thread") as live:
        thread = threading.Thread(target=solved["run"], args=(plugin, live.directories["gpu-node-1"], stop))
        thread.start()
        try:
            lab.wait_for_list(live, plugin, timeout=120)
            live.restart_kubelet()
            lab.wait_for_list(live, plugin, timeout=120)
        finally:
            stop.set()
            thread.join()
    assert capsys.readouterr().out.count(f"{RESOURCE}: capacity 4, allocatable 3") == 2


@pytest.mark.slow
def test_the_packaged_plugin_passes_check_plugin_without_kubedev(solved, tmp_path):
    package = lab.package(solved["main"], RESOURCE, tmp_path / "it's my $plugin")
    (tmp_path / "sitecustomize.py").write_text(
        "import sys\nif sys.orig_argv[1].endswith('/plugin.py'):\n    sys.modules['kubedev'] = None\n",
        "utf-8",
    )
    command = package.check_command.replace(" --resource ", " --json --resource ")
    environment = {**os.environ, "PATH": os.defpath, "PYTHONPATH": str(tmp_path)}
    ran = subprocess.run(command, shell=True, env=environment, capture_output=True, text=True)
    assert ran.returncode == 0, ran.stdout + ran.stderr
    report = json.loads(ran.stdout)
    assert report["resource"] == RESOURCE
    assert {check["key"] for check in report["duties"] if check["outcome"] == "ok"} >= {
        "registers",
        "version",
    }


@needs_grpc
def test_packaging_the_final_program_keeps_the_one_that_registers_once(solved):
    packages = [lab.package(solved[name], RESOURCE) for name in ("register_once", "main")]
    programs = [(package.folder / "plugin.py").read_text("utf-8") for package in packages]
    assert ["def stay_registered" in program for program in programs] == [False, True]


@needs_grpc
def test_the_daemon_set_is_valid_and_mounts_the_directory_that_it_passes(solved, tmp_path):
    manifest = lab.package(solved["main"], RESOURCE, tmp_path).files["daemonset.yaml"]
    with Cluster(transport="memory") as cluster:
        cluster.taint(f"{RESOURCE}=present:NoSchedule")
        cluster.kubectl("apply -f -", manifest)
        assert [pod.phase for pod in cluster.state.store.pods.values()] == ["Running"]
    (container,) = yaml.safe_load(manifest)["spec"]["template"]["spec"]["containers"]
    assert container["args"] == [mount["mountPath"] for mount in container["volumeMounts"]]


@needs_grpc
def test_packaging_keeps_a_file_that_the_reader_edited(solved, tmp_path):
    folder = tmp_path / "plugin"
    lab.package(solved["main"], RESOURCE, folder)
    lab.package(solved["main"], RESOURCE, folder)
    (folder / "plugin.py").unlink()
    (folder / "daemonset.yaml").write_text("edited", "utf-8")
    with pytest.raises(ValueError, match="already exists"):
        lab.package(solved["main"], RESOURCE, folder)
    assert (folder / "daemonset.yaml").read_text("utf-8") == "edited"
    assert not (folder / "plugin.py").exists()


@pytest.mark.parametrize(
    ("setup", "message"),
    [
        ("from kubedev import Cluster as thing", "thing"),
        ("import kubedev as thing", "part of kubedev"),
        ("thing = object()", "in the notebook"),
        ("", "isn't defined"),
    ],
)
def test_code_that_needs_the_notebook_is_not_packaged(setup, message, tmp_path):
    main = load(tmp_path, setup, "def main():\n    print(thing)")["main"]
    with pytest.raises(ValueError, match=message):
        lab.package(main, RESOURCE, "out")
    assert not Path("out").exists()


def test_helpers_and_constants_are_packaged(tmp_path, capsys):
    source = (
        "from math import sqrt\nSIDE = 9\ndef side():\n    return sqrt(SIDE)\ndef main():\n    print(side())"
    )
    package = lab.package(load(tmp_path, source)["main"], RESOURCE, "out")
    runpy.run_path(str(package.folder / "plugin.py"), run_name="__main__")
    assert capsys.readouterr().out == "3.0\n"


def test_the_time_limit_of_a_served_plugin_is_named_as_kubedevs(monkeypatch):
    class Frozen:
        resource = "example.com/card"

        def get_device_plugin_options(self):
            return {}

        def list_and_watch(self):
            return ["c0"]

        def allocate(self, device_ids):
            while True:
                time.sleep(0.01)

    monkeypatch.setattr("kubedev.lab.run.plugins._METHOD_TIMEOUT", 5)
    with Cluster(transport="memory") as cluster:
        cluster.serve_plugin(Frozen())
        cluster.apply(pod_manifest("render", {Frozen.resource: 1}))
        assert "DeadlineExceeded" in cluster.pod("render").message
        assert "kubedev" in cluster.pod("render").message
