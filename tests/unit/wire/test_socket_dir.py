"""Checks that the socket directory is validated before use, and that only sockets are removed."""

import os
import shutil
import socket
import stat
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from kubedev.wire import socket_dir
from kubedev.wire.socket_dir import SocketDirectoryError, prepare_directory
from kubedev.wire.transport import endpoint_name
from tests.support.system import needs_unix_sockets

pytestmark = needs_unix_sockets


@pytest.fixture
def directory() -> Iterator[Path]:
    path = Path(socket_dir.create_private_directory())
    yield path
    shutil.rmtree(path)


def listening(path: Path) -> socket.socket:
    server = socket.socket(socket.AF_UNIX)
    server.bind(str(path))
    server.listen()
    return server


def test_private_directory_has_a_short_path_and_owner_only_access(
    directory: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert stat.S_IMODE(directory.stat().st_mode) == 0o700
    longest = directory / endpoint_name(f"example.com/{'x' * 63}")
    assert len(os.fsencode(longest)) <= (103 if sys.platform == "darwin" else 107)
    listening(longest).close()
    monkeypatch.setattr(tempfile, "gettempdir", lambda: "/" + "x" * 80)
    short = socket_dir.create_private_directory()
    os.rmdir(short)
    assert short.startswith("/tmp/kubedev-")


def test_socket_path_at_the_limit_is_accepted_and_a_longer_one_is_rejected(directory: Path) -> None:
    room = socket_dir.MAX_SOCKET_PATH - len(f"{directory}//kubelet.sock")
    prepare_directory(str(directory / ("x" * room)))
    with pytest.raises(SocketDirectoryError, match=r"(107 bytes.* 108|103 bytes.* 104).*shorter path"):
        prepare_directory(str(directory / ("x" * (room + 1))))
    assert [path.name for path in directory.iterdir()] == ["x" * room]


def test_path_length_is_counted_in_bytes(directory: Path) -> None:
    room = socket_dir.MAX_SOCKET_PATH - len(f"{directory}//kubelet.sock")
    with pytest.raises(SocketDirectoryError, match=r"10[37] bytes"):
        prepare_directory(str(directory / ("é" * room)))


def test_directory_that_cannot_be_created_is_rejected(directory: Path) -> None:
    (directory / "file").touch()
    for wrong in (directory / "file", directory / "file" / "below", Path("/proc/kubedev")):
        with pytest.raises(SocketDirectoryError, match=r"create this directory|not writable"):
            prepare_directory(str(wrong))


def test_read_only_directory_is_rejected(directory: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    if os.geteuid() != 0:
        directory.chmod(0o500)
    else:  # root may write anywhere
        monkeypatch.setattr(os, "access", lambda *_: False)
    with pytest.raises(SocketDirectoryError, match="not writable"):
        prepare_directory(str(directory))
    directory.chmod(0o700)


def test_running_kubelet_is_left_alone(directory: Path) -> None:
    with listening(directory / "kubelet.sock"), listening(directory / "gpu.sock"):
        with pytest.raises(SocketDirectoryError, match="a kubelet is already running here"):
            prepare_directory(str(directory))
        assert {path.name for path in directory.iterdir()} == {"kubelet.sock", "gpu.sock"}
    prepare_directory(str(directory))
    assert list(directory.iterdir()) == []


def test_only_top_level_sockets_are_removed(directory: Path) -> None:
    (directory / socket_dir.CHECKPOINT).write_text("{}", "utf-8")
    (directory / "below").mkdir()
    listening(directory / "below" / "other.sock").close()
    with listening(directory / "gpu.sock"):
        prepare_directory(str(directory))
    assert {path.name for path in directory.iterdir()} == {socket_dir.CHECKPOINT, "below"}
    assert (directory / "below" / "other.sock").exists()


@pytest.mark.parametrize("names", [["notes.txt"], ["a", "b", "c", "d"], [".hidden"]])
def test_directory_with_other_files_is_rejected(directory: Path, names: list[str]) -> None:
    listening(directory / "gpu.sock").close()
    for name in names:
        (directory / name).touch()
    with pytest.raises(
        SocketDirectoryError, match="neither sockets nor kubelet_internal_checkpoint: "
    ) as error:
        prepare_directory(str(directory))
    assert names[0] in str(error.value)
    assert {path.name for path in directory.iterdir()} == {"gpu.sock", *names}


def test_symlink_to_a_socket_is_not_treated_as_a_socket(directory: Path) -> None:
    (directory / "below").mkdir()
    target = directory / "below" / "gpu.sock"
    listening(target).close()
    (directory / "gpu.sock").symlink_to(target)
    with pytest.raises(SocketDirectoryError, match=r"neither sockets.*gpu\.sock"):
        prepare_directory(str(directory))
    assert target.exists()


def test_missing_directory_is_created(directory: Path) -> None:
    prepare_directory(str(directory / "a" / "b"))
    assert (directory / "a" / "b").is_dir()


def test_error_without_unix_sockets_suggests_the_memory_transport(
    directory: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """See https://github.com/grpc/grpc/issues/35880"""
    assert socket_dir.have_unix_sockets()
    monkeypatch.setattr(sys, "platform", "win32")
    assert not socket_dir.have_unix_sockets()
    with pytest.raises(SocketDirectoryError, match="in memory"):
        prepare_directory(str(directory / "a"))
    assert not (directory / "a").exists()


def test_grpc_is_reported_unavailable_if_it_cannot_be_imported(monkeypatch: pytest.MonkeyPatch) -> None:
    assert socket_dir.have_grpc()
    monkeypatch.setitem(sys.modules, "grpc", None)  # makes `import grpc` fail
    assert not socket_dir.have_grpc()
