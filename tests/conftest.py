"""Fixtures and hooks for all tests."""

import gc
import os
import signal
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.request import getproxies

import hypothesis
import psutil
import pytest

from kubedev.wire.socket_dir import create_private_directory
from kubedev.wire.temp_dirs import remove_folder
from tests.support.measurements import (  # noqa: F401 (pytest finds fixtures and hooks here)
    measure,
    pytest_addoption,
    pytest_configure,
    pytest_terminal_summary,
)

pytest_plugins = ["tests.support.quick_or_slow"]

ROOT = Path(__file__).parents[1]

# A shell starts background jobs with SIGINT ignored, and the tests' subprocesses would inherit that.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)

# A company's proxy can't reach the servers that the tests start.
os.environ["no_proxy"] = f"127.0.0.1,localhost,{getproxies().get('no', '')}".rstrip(",")

# By default, a worker spends a fifth of its time collecting garbage. Benchmarks don't use workers.
if os.environ.get("PYTEST_XDIST_WORKER"):
    gc.set_threshold(50_000)

# Turn off deadlines, because a busy machine is sometimes slow. CI is deterministic, while local runs try
# new examples each time.
hypothesis.settings.register_profile("kubedev", deadline=None, derandomize=bool(os.environ.get("CI")))
hypothesis.settings.load_profile("kubedev")


# Workers start with the slowest folders, so that short tests fill the gaps at the end.
LONGEST_FIRST = ("tests/browser/test_labs.py", "tests/browser", "tests/notebooks", "tests/contract", "tests")


def run_order(nodeid: str) -> int:
    """Return a test's position in LONGEST_FIRST."""
    return next(index for index, prefix in enumerate((*LONGEST_FIRST, "")) if nodeid.startswith(prefix))


def scope_of(nodeid: str) -> str:
    """Return the group that runs on one worker to share fixtures: a module, a class, or a class and
    parameter.
    """
    test, _, parameters = nodeid.partition("[")
    scope = test.rpartition("::")[0]
    return f"{scope}[{parameters}" if "::" in scope and parameters else scope


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    if os.environ.get("PYTEST_XDIST_WORKER"):
        items.sort(key=lambda item: run_order(item.nodeid))


def pytest_collection_finish() -> None:
    gc.freeze()  # Thousands of vectors live until the end, so don't let the collector rescan them.


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log: Any) -> Any:
    """Customize `--dist loadscope` to use `scope_of` and keep the collection order."""
    if config.getvalue("dist") != "loadscope":
        return None
    from xdist.scheduler import LoadScopeScheduling

    config.option.loadscopereorder = False

    class Scheduling(LoadScopeScheduling):  # type: ignore[misc]
        def _split_scope(self, nodeid: str) -> str:
            return scope_of(nodeid)

    return Scheduling(config, log)


@pytest.fixture(autouse=True)
def restore_signal_handlers() -> Iterator[None]:
    """Restore any signal handlers that a command replaced during the test."""
    names = ("SIGINT", "SIGTERM", "SIGHUP", "SIGTTIN")  # Windows lacks the last two
    numbers = [getattr(signal, name) for name in names if hasattr(signal, name)]
    before = [signal.getsignal(number) for number in numbers]
    yield
    for number, handler in zip(numbers, before, strict=True):
        if signal.getsignal(number) is not handler:
            signal.signal(number, handler)


@pytest.fixture(autouse=True)
def free_descriptors() -> None:
    """Stay below macOS's limit of 256 open files. There, a closed gRPC channel keeps some until it's collected."""
    if psutil.POSIX and psutil.Process().num_fds() > 100:
        gc.collect()


@pytest.fixture
def socket_folder() -> Iterator[Path]:
    """Return a temporary folder for sockets. On macOS, `tmp_path` is too long for them."""
    folder = create_private_directory()
    yield Path(folder)
    remove_folder(folder)


@pytest.fixture(scope="session")
def real_manifests() -> Path:
    """Return the folder of real-world manifests that KUBEDEV_REAL_MANIFESTS names, or skip the test."""
    folder = os.environ.get("KUBEDEV_REAL_MANIFESTS")
    if not folder:
        pytest.skip("KUBEDEV_REAL_MANIFESTS is not set")
    return Path(folder)
