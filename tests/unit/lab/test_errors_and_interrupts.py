"""What a script and a notebook see when an action fails or is interrupted."""

import signal

import pytest
from IPython.core.interactiveshell import InteractiveShell
from traitlets.config import Config

from kubedev import Cluster
from kubedev.cluster.event_loop import Loop
from kubedev.cluster.simulation import Simulation
from kubedev.tools.jupyter import _first_cell

GPU = "nvidia.com/gpu"
KILL = f'cluster.kill_plugin("{GPU}")'


@pytest.fixture
def cluster():
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)  # A background job ignores SIGINT.
    with Cluster(transport="memory") as cluster:
        cluster.start_plugin(GPU, devices=2)
        yield cluster
    signal.signal(signal.SIGINT, previous)


@pytest.fixture
def script(monkeypatch):
    monkeypatch.setattr("IPython.get_ipython", lambda: None)


@pytest.fixture
def shell(cluster, tmp_path, monkeypatch):
    config = Config({"HistoryManager": {"enabled": False}})
    shell = InteractiveShell(ipython_dir=str(tmp_path), colors="nocolor", config=config)
    monkeypatch.setattr("IPython.get_ipython", lambda: shell)
    shell.user_ns["cluster"] = cluster
    shell.run_cell("%load_ext kubedev")
    yield shell
    shell.restore_sys_module_state()


def interrupt_next(monkeypatch, owner, name):
    """Press Ctrl-C at the start of the next call of a method."""
    method = getattr(owner, name)

    def interrupted(*arguments, **options):
        monkeypatch.setattr(owner, name, method)
        signal.raise_signal(signal.SIGINT)
        return method(*arguments, **options)

    monkeypatch.setattr(owner, name, interrupted)


@pytest.mark.parametrize("moment", [(Simulation, "wait"), (Loop, "put")])
@pytest.mark.parametrize(
    "action",
    ["advance(10)", "restart_kubelet()", "kubectl('label node gpu-node-1 a=b')", "reset()", "go_live()"],
)
def test_an_action_lets_an_interrupt_through_and_the_cluster_still_works(
    cluster, script, monkeypatch, action, moment
):
    interrupt_next(monkeypatch, *moment)
    with pytest.raises(KeyboardInterrupt):
        eval(f"cluster.{action}")
    cluster.start_plugin(GPU, devices=2)
    cluster.apply("one-gpu")
    assert cluster.pod("trainer").phase == "Running"


def test_an_interrupted_wait_returns_in_a_script(cluster, script, monkeypatch, capsys):
    interrupt_next(monkeypatch, Simulation, "wait")
    cluster.wait()
    assert capsys.readouterr().out


def test_an_interrupted_wait_stops_a_cell(shell, monkeypatch):
    interrupt_next(monkeypatch, Simulation, "wait")
    assert isinstance(shell.run_cell("cluster.wait()\nfinished = True").error_in_exec, KeyboardInterrupt)
    assert "finished" not in shell.user_ns


def test_a_cell_that_fails_on_its_second_run_gets_a_short_error(shell, capsys):
    assert shell.run_cell(KILL).success
    assert type(shell.run_cell(KILL).error_in_exec) is ValueError
    shown = capsys.readouterr().out
    assert KILL in shown
    assert "already" in shown
    assert "find_plugin_key" not in shown
    shell.run_cell("%tb")
    assert "find_plugin_key" in capsys.readouterr().out


def test_a_short_error_keeps_the_readers_own_lines(shell, capsys):
    shell.run_cell("def tidy(name):\n    cluster.delete(name)\n\ntidy('typo')")
    shown = capsys.readouterr().out
    assert all(part in shown for part in ("tidy('typo')", "cluster.delete(name)", "KeyError"))
    assert "find_pod" not in shown


def test_an_error_is_shown_the_same_whether_or_not_its_cell_has_worked_before(shell, capsys):
    source, shown = "cluster.advance(seconds)", []
    for seconds in (-1, 1, -1):
        shell.user_ns["seconds"] = seconds
        assert shell.run_cell(source).success == (seconds > 0)
        shown.append(capsys.readouterr().out)
    assert shown[0] == shown[2]


@pytest.mark.parametrize(
    "cleanup", ["cluster.delete('typo')", "cluster.apply('kind: [')", "cluster.advance(-1)"]
)
def test_a_failed_cleanup_doesnt_hide_the_readers_own_error(shell, capsys, cleanup):
    shell.run_cell(f"try:\n    cluster.apply(manifets)\nfinally:\n    {cleanup}")
    assert "NameError" in capsys.readouterr().out


def test_an_errors_notes_are_shown(shell, capsys):
    shell.run_cell(
        "try:\n    cluster.delete('typo')\nexcept KeyError as error:\n    error.add_note('tidy'.upper())\n    raise"
    )
    assert "TIDY" in capsys.readouterr().out


def test_only_a_kernel_without_the_magics_is_told_to_start_over(shell, capsys, monkeypatch):
    monkeypatch.setattr(_first_cell, "get_ipython", lambda: shell)
    _first_cell.install()
    shell.run_cell("# List the pods\n%%kubectl get pods")
    assert _first_cell._HINT not in capsys.readouterr().err
    shell.extension_manager.loaded.remove("kubedev")
    del shell.magics_manager.magics["line"]["kubectl"]
    shell.run_cell("%kubectl get pods")
    assert _first_cell._HINT in capsys.readouterr().err


@pytest.mark.parametrize(
    "source",
    [
        "int('x')",
        "def check(state):\n    raise ValueError('mine')\n\ncluster.wait(check)",
        "cluster.advance(None)",  # kubedev doesn't raise this error on purpose.
    ],
)
def test_a_bug_keeps_its_traceback(shell, capsys, source):
    assert not shell.run_cell(source).success
    assert "Traceback" in capsys.readouterr().out
