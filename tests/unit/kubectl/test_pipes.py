"""Pipes to grep, head, tail and wc give the same output as the GNU programs."""

import shutil
import subprocess

import pytest

from kubedev.kubectl import KubectlError
from tests.support.kubectl_scenario import apply, pod
from tests.support.system import needs_linux_programs

PIPES = r"""
grep nvidia.com/gpu
grep -i NVIDIA | grep -v cpu | wc -l
grep -E 'cpu|memory' -n
grep 'cpu|memory'
grep 'cpu\|memory' -c
grep -A2 -B 1 -n -e Allocatable: -e pods:
grep -C1 -w cpu
grep -1 -m2 memory
grep -A0 cpu
grep -oE '[[:digit:]]+(Gi|%)'
grep -o -e cp -e cpu
grep '(0%)'
grep '^ \+\<pods\>'
grep -x 'Capacity:' --color=auto --after-context=3
grep -F '(.'
grep -e ---
grep -P '\d{3}'
grep -vc '^ '
egrep -i 'taints|unschedulable'
head
head -3 | tail -n 1
head -n -40
tail -2
tail -n +40
tail -n0
""".strip().splitlines()


@pytest.mark.parametrize("pipe", PIPES)
@needs_linux_programs
def test_output_is_the_same_as_in_a_shell(busy, pipe):
    if not shutil.which("grep") or b"(GNU grep)" not in subprocess.check_output(["grep", "--version"]):
        pytest.skip("GNU grep is not installed")
    text = busy.kubectl("describe node gpu-node-1") + "\n"
    command = pipe.replace("egrep", "grep -E")
    real = subprocess.run(command, shell=True, input=text, capture_output=True, text=True, check=False)
    assert not real.stderr
    assert busy.kubectl(f"describe node gpu-node-1|{pipe}") == real.stdout.removesuffix("\n")


@pytest.mark.parametrize(
    "pipe",
    [
        "",
        "| true",
        "grep",
        "grep a b",
        "grep -E '('",
        "grep -r a",
        "grep -A x a",
        "head -n x",
        "tail 3",
        "wc",
        "jq .",
    ],
)
def test_a_bad_pipe_stops_the_command_before_it_runs(cluster, pipe):
    before = cluster.state
    with pytest.raises(KubectlError):
        cluster.kubectl(f"cordon gpu-node-1 | {pipe}")
    assert cluster.state is before


def test_messages_on_standard_error_go_around_the_pipe(cluster):
    assert cluster.kubectl("get pods | wc -l").splitlines() == [
        "No resources found in default namespace.",
        "0",
    ]
    apply(cluster, pod("web"))
    with pytest.raises(KubectlError, match="missing") as caught:
        cluster.kubectl("get pods web missing | wc -l")
    assert caught.value.output == "2\n"
