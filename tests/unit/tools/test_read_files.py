"""Paths that aren't regular files, and other bad input to commands, are reported without blocking."""

import argparse
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from kubedev import console
from kubedev.api.manifests import ManifestError
from kubedev.cluster.history import HistoryError
from kubedev.console import read_file
from kubedev.kubelet.config_file import KubeletConfigurationError
from kubedev.kubelet.cpu.cpuset import CPUSetError, parse_cpus
from kubedev.lab.session import Lab
from kubedev.tools import run
from kubedev.tools.kubelet.flags import add_flags, configuration_from_flags
from kubedev.tools.slides import deck
from kubedev.wire.rpc.go_errors import to_go_error
from tests.support.system import needs_grpc, needs_symlinks, needs_unix_files, needs_unix_sockets


@pytest.fixture(
    params=[
        pytest.param("pipe", marks=needs_unix_files),
        "folder",
        pytest.param("loop", marks=needs_symlinks),
        pytest.param("device", marks=needs_unix_files),
    ]
)
def special_file(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    path = tmp_path / "no.ipynb"
    if request.param == "pipe":
        os.mkfifo(path)
    elif request.param == "folder":
        path.mkdir()
    else:
        path.symlink_to(path if request.param == "loop" else "/dev/zero")
    return path


@needs_unix_sockets
def test_special_file_is_rejected_as_a_kubelet_configuration(
    special_file: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    from kubedev.tools.kubelet import command

    assert command.main(["--dir", str(tmp_path / "d"), "--config", str(special_file)]) == 1
    error = capsys.readouterr().err
    assert error.startswith(f"kubedev kubelet: --config: can't read the file: {special_file}: ")
    assert error.count("\n") == 1
    assert not (tmp_path / "d").exists()


@needs_unix_files
def test_shell_pipe_can_be_read() -> None:
    reading, writing = os.pipe()
    os.write(writing, b"text")
    os.close(writing)
    assert read_file(f"/dev/fd/{reading}") == "text"
    os.close(reading)


@pytest.mark.parametrize("flag", ["--dir", "--pod-resources"])
@needs_grpc
def test_empty_path_is_not_treated_as_the_current_directory(
    flag: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    from kubedev.tools.kubelet import command

    with pytest.raises(SystemExit) as end:
        command.main(["--dir", str(tmp_path / "d"), flag, ""])
    assert end.value.code == 2
    assert f"{flag}: expected a path, got an empty string" in capsys.readouterr().err
    assert not (tmp_path / "d").exists()


def test_unreadable_notebook_does_not_stop_the_others(
    special_file: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(run, "exit_on_signals", lambda text: None)
    bad = tmp_path / "bad.ipynb"
    bad.write_bytes(b"\xff")
    assert run.main([str(special_file), str(bad)]) == 1
    assert [line.split()[0] for line in capsys.readouterr().out.splitlines()] == [
        special_file.resolve().stem if special_file.exists() else "no",
        "bad",
    ]


def test_escape_sequences_in_a_cell_id_are_escaped(tmp_path: Path) -> None:
    line = run._format_outcome(run.Outcome("lab", 1.0, "\x1b[31m[red]", "ValueError: x"))
    assert "\x1b" not in line
    assert "\\x1b[31m\\[red]" in line


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("0-999999999999", 'invalid range "0-999999999999": expected at most 1048576 CPUs'),
        ("9223372036854775808", 'strconv.Atoi: parsing "9223372036854775808": value out of range'),
        ("0-" + "9" * 5000, f'strconv.Atoi: parsing "{"9" * 5000}": value out of range'),
    ],
)
def test_huge_cpu_ranges_are_rejected(text: str, error: str) -> None:
    with pytest.raises(CPUSetError) as caught:
        parse_cpus(text)
    assert str(caught.value) == error


def test_stopped_server_gives_the_same_error_as_in_go() -> None:
    error = to_go_error("Unavailable", "Stream removed (Cancelling all calls)", "/tmp/k.sock")
    assert str(error) == "rpc error: code = Unavailable desc = error reading from server: EOF"
    assert to_go_error("Unavailable", "Cancelling all calls", "/tmp/k.sock") == error


@needs_unix_sockets
def test_socket_without_permission_is_not_reported_as_missing(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    from kubedev.tools import devices

    def deny(path: str) -> None:
        raise PermissionError(13, "Permission denied", path)

    with monkeypatch.context() as patch:
        patch.setattr(devices.os, "stat", deny)
        code = devices.main(["--socket", "/closed/kubelet.sock"])
    assert code == 1
    assert "no permission to open" in capsys.readouterr().err


# Files passed to a cluster


@pytest.fixture
def lab() -> Iterator[Lab]:
    with Lab("files", nodes=1, transport="memory") as lab:
        yield lab


def test_cluster_rejects_a_special_file_and_changes_nothing(lab: Lab, special_file: Path) -> None:
    before = lab.state
    for given in (special_file, str(special_file)):
        with pytest.raises(ManifestError, match="Pass a file path"):
            lab.apply(given)
        for name in ("config", "scheduler"):
            with pytest.raises(ManifestError, match="Pass a file path"):
                Lab("others", nodes=1, transport="memory", **{name: given})
        with pytest.raises(HistoryError, match=f"{special_file.name}: "):
            lab.load(given)
    assert lab.state == before


@pytest.mark.parametrize("path", ["/dev/zero", "/proc/self/mem", "a\0b", "x" * 5000])
def test_cluster_rejects_unreadable_and_invalid_paths(lab: Lab, path: str) -> None:
    with pytest.raises(ManifestError, match="Pass a file path"):
        lab.apply(path)
    with pytest.raises(HistoryError, match="can't read"):
        lab.load(path)


def test_oversized_file_is_rejected(lab: Lab, tmp_path: Path) -> None:
    path = tmp_path / "huge.yaml"
    with open(path, "wb") as file:
        file.truncate(console.MAX_FILE_BYTES + 1)
    with pytest.raises(ManifestError, match="File too large: more than 64 MiB"):
        lab.apply(path)


@needs_unix_files
def test_oversized_pipe_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(console, "MAX_FILE_BYTES", 10)
    reading, writing = os.pipe()
    os.write(writing, b"12345678901")
    os.close(writing)
    with pytest.raises(OSError, match="File too large"):
        read_file(f"/dev/fd/{reading}")
    os.close(reading)


def test_history_that_is_not_utf8_is_rejected(lab: Lab, tmp_path: Path) -> None:
    path = tmp_path / "history.json"
    path.write_bytes(b"\xff")
    with pytest.raises(HistoryError, match=r"is not UTF-8 \(byte 0\)"):
        lab.load(path)


def test_special_file_is_rejected_as_a_slide_image(special_file: Path) -> None:
    warnings: list[str] = []
    assert "<img" not in deck.prose_html(f"![a]({special_file.name})", special_file.parent, warnings.append)
    assert [special_file.name in warning for warning in warnings] == [True]


# The kubelet's simulated machine


@pytest.mark.parametrize(("numa", "option"), [("8", None), ("9", "9"), ("64", "64")])
def test_numa_flag_raises_the_numa_node_limit_unless_the_file_sets_it(
    numa: str, option: str | None, tmp_path: Path
) -> None:
    parser = argparse.ArgumentParser()
    add_flags(parser)
    found = configuration_from_flags(parser.parse_args(["--numa", numa])).config
    assert len(found.numa.nodes) == int(numa)
    assert dict(found.topology_manager_policy_options).get("max-allowable-numa-nodes") == option
    file = tmp_path / "kubelet.yaml"
    kind = "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n"
    file.write_text(f"{kind}topologyManagerPolicyOptions: {{max-allowable-numa-nodes: '8'}}\n", "utf-8")
    given = parser.parse_args(["--numa", numa, "--config", str(file)])
    if option is None:
        assert (
            dict(configuration_from_flags(given).config.topology_manager_policy_options)[
                "max-allowable-numa-nodes"
            ]
            == "8"
        )
    else:
        with pytest.raises(
            KubeletConfigurationError, match="unsupported on machines with more than 8 NUMA Nodes"
        ):
            configuration_from_flags(given)
