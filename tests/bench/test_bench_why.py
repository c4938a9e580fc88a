"""The CPU time and memory of `kubedev why` on large dumps."""

import json
import os
import subprocess
import sys
from typing import NamedTuple

import pytest
import yaml

from kubedev.api.parsing.limits import MAX_YAML_BYTES
from kubedev.scheduler.plugins.volumes.volume_binding import SELECTED_NODE
from tests.bench import dump
from tests.bench.release import LABEL, release_folder
from tests.support import why_world
from tests.support.measurements import Baseline
from tests.unit.tools.why.test_volume_waits import CLASSES, claim

PARSE_JSON = "import json, sys; json.loads(open(sys.argv[1], 'rb').read())"

# On Linux, a child's peak memory starts at its parent's size, so a small process must start it instead of pytest.
LAUNCHER = """
import resource, subprocess, sys
code = subprocess.call([sys.executable, *sys.argv[1:]], stdout=subprocess.DEVNULL)
usage = resource.getrusage(resource.RUSAGE_CHILDREN)
print([usage.ru_utime + usage.ru_stime, usage.ru_maxrss * 1024, code])
"""


class Cost(NamedTuple):
    """The CPU seconds, peak memory in bytes and exit code of a process."""

    seconds: float
    memory: int
    code: int


def run_python(*arguments: str, cwd=None) -> Cost:
    """Run a new Python process with these arguments, and return its cost."""
    return Cost(*json.loads(subprocess.check_output([sys.executable, "-c", LAUNCHER, *arguments], cwd=cwd)))


@pytest.mark.benchmark(group="why")
def test_explaining_a_large_dump(benchmark, measure, tmp_path):
    path = str(tmp_path / "dump.json")
    dump.write(path, *((5_000, 50_000) if benchmark.enabled else (50, 500)))
    command = ("-m", "kubedev", "why", path, "pending/trainer")
    cost = benchmark.pedantic(run_python, args=command, rounds=1)
    assert cost.code == 1
    parsing = run_python("-c", PARSE_JSON, path)
    assert parsing.code == 0
    label = "why: {} for a dump of 5,000 nodes and 50,000 pods"
    measure(label.format("time"), cost.seconds, Baseline("json.loads", parsing.seconds), at_most=0.5)
    file_size = Baseline("the size of the dump", os.path.getsize(path))
    measure(label.format("memory"), cost.memory, file_size, unit="bytes", at_most=2)


@pytest.mark.benchmark(group="why")
@pytest.mark.parametrize(
    ("variant", "layout", "newline"),
    [
        ("", "apiVersion: v1\n{items}", "\n"),
        (", with Windows line endings", "apiVersion: v1\n{items}", "\r\n"),
        (", after a prompt", "$ kubectl get nodes -o yaml\napiVersion: v1\n{items}", "\n"),
        (", after a comment and ---", "# The nodes\n---\napiVersion: v1\n{items}", "\n"),
        (", with its items first", "{items}apiVersion: v1\n", "\n"),
    ],
    ids=["plain", "windows", "prompt", "comment", "items-first"],
)
def test_rejecting_a_yaml_dump_that_is_too_large(benchmark, measure, tmp_path, variant, layout, newline):
    if benchmark.disabled:
        pytest.skip("only runs with --benchmark-enable")
    item = yaml.safe_dump([dump.node(0)])
    small, large = tmp_path / "small.yaml", tmp_path / "large.yaml"
    for path, count in ((small, 1), (large, MAX_YAML_BYTES // len(item) + 1)):
        text = layout.format(items=f"items:\n{item * count}") + "kind: List\nmetadata: {}\n"
        path.write_text(text, "utf-8", newline=newline)
    cost = benchmark.pedantic(run_python, args=("-m", "kubedev", "why", str(large)), rounds=1)
    reading = run_python("-m", "kubedev", "why", str(small))
    assert (cost.code, reading.code) == (2, 0)
    baseline = Baseline("a dump of one node", reading.seconds)
    measure(f"why: reject a YAML dump that is over the limit{variant}", cost.seconds, baseline, at_most=4)


def waiting_pod(number):
    """Return a pod that needs more GPUs than any node has free.

    No two pods have the same labels, but they come in seven sizes, and half of them can preempt the running pods.
    """
    pod = dump.pod(number, "", gpu=1 + number % 7)
    pod["spec"]["priority"] = 100 * (number % 2)
    pod["metadata"] |= {"name": f"trainer-{number}", "uid": dump.uid(6, number)}
    return pod


@pytest.mark.timeout(900)
@pytest.mark.benchmark(group="why")
@pytest.mark.parametrize("nodes", [1_000, 4_000])
def test_listing_every_waiting_pod(benchmark, measure, tmp_path, nodes):
    if benchmark.disabled:
        pytest.skip("only runs with --benchmark-enable")
    waiting, path = nodes // 5, tmp_path / "dump.json"
    *running, _ = dump.objects(nodes, 10 * nodes)
    items = [*running, *map(waiting_pod, range(waiting))]
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}), "utf-8")
    command = ("-m", "kubedev", "why", str(path))
    cost = benchmark.pedantic(run_python, args=command, rounds=1)
    before = run_python(*command, cwd=release_folder())
    assert cost.code == before.code == 1
    label = f"why: list {waiting} waiting pods on {nodes:,} nodes"
    measure(label, cost.seconds, Baseline(LABEL, before.seconds), at_most=1 / 3)


@pytest.mark.benchmark(group="why")
def test_listing_pods_that_wait_for_volumes(benchmark, measure, tmp_path):
    if benchmark.disabled:
        pytest.skip("only runs with --benchmark-enable")
    items = [*CLASSES, *(why_world.node(f"n{number}", cpu="64") for number in range(20))]
    for number in range(500):
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": f"data-{number}"}}]
        items.append(why_world.pod(f"db-{number}", spec={"volumes": volumes}))
        items.append(claim(f"data-{number}", annotations={SELECTED_NODE: f"n{number % 20}"}))
    items.append(why_world.pod("web"))  # This pod is checked against the others.
    command = ("-m", "kubedev", "why", why_world.dump(tmp_path, *items))
    cost = benchmark.pedantic(lambda: min(run_python(*command) for _ in range(3)), rounds=1)
    before = min(run_python(*command, cwd=release_folder("fb3f4783")) for _ in range(3))
    assert cost.code == before.code == 0
    baseline = Baseline("the release fb3f4783, which ignores the room that they hold", before.seconds)
    measure("why: list 500 pods that wait for volumes on 20 nodes", cost.seconds, baseline, at_most=2)
