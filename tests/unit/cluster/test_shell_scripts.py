"""A script that kubedev understands has the output and the exit code that a real shell gives it."""

import json
import random
import shutil
import subprocess

import pytest

from tests.support.gpu_pods import apply, exit_code, gpu_cluster, pod
from tests.support.system import needs_linux_programs

ENV = {"GREETING": "hello  there", "EMPTY": ""}
COMMANDS = [
    *(
        "true",
        "false",
        "false",
        ":",
        "/bin/false",
        "exit",
        "exit 3",
        "exit 260",
        "exec false",
        "exec echo bye",
    ),
    *("set -e", "set +e", "set -o errexit", "sleep 0.001", "sleep 0 0.001s", "sleep soon 2>/dev/null"),
    *(
        "echo a",
        "echo $?",
        "echo 'a; b' \"c && d\" e\\ f",
        "echo -n part",
        "echo",
        "echo a#b # comment\ntrue",
    ),
    *("echo $GREETING", 'echo "$GREETING!"', "echo '$GREETING' \\$X", 'echo x $EMPTY y "$EMPTY" z'),
    *("X=1", "X=$GREETING", "X=2 Y=$X", "export X", "export Y=$X", "echo ${X}s $Y", "X=5 printenv X"),
    *("printenv X", "printenv GREETING NONE", "GREETING=hi", "$EMPTY", "echo 'a\\nb'", 'echo "one\ntwo"'),
    *("echo hidden >/dev/null", "echo err >&2", "echo gone > /dev/null 2>&1", "echo long \\\n line"),
    *("X=$(false)", "X=$(echo in; exit 4)", 'echo "at $(echo noon)"', "Y=$(sleep 0.001; echo late)"),
    *("sh -c 'exit 5'", "sh -ec 'false; echo no'", "sh -c 'echo $X; X=9; false; true'"),
]


def random_scripts(seed, count):
    rng = random.Random(seed)
    for _ in range(count):
        parts = [(rng.choice(COMMANDS), rng.choice(["; ", "\n", " && ", " || ", " &&\n"])) for _ in range(6)]
        flags = rng.choice([["-c"], ["-c"], ["-ec"], ["-e", "-c"], ["-o", "errexit", "-c", "--"]])
        yield [*flags, "".join(command + operator for command, operator in parts) + rng.choice(COMMANDS)]


def compare(shell, scripts):
    with gpu_cluster() as cluster:
        apply(
            cluster, *(pod(f"s{n}", 0, env=ENV, command=[shell], args=each) for n, each in enumerate(scripts))
        )
        cluster.advance(1)
        for number, arguments in enumerate(scripts):
            real = subprocess.run(
                [shell, *arguments],
                env={**ENV, "PATH": "/usr/bin:/bin"},
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
            )
            ours = exit_code(cluster, f"s{number}"), cluster.kubectl(f"logs s{number}")
            assert ours == (real.returncode, real.stdout.removesuffix("\n")), arguments


@needs_linux_programs
@pytest.mark.parametrize("shell", ["dash", "bash"])
def test_random_scripts_agree_with_a_real_shell(shell):
    if not shutil.which(shell) or not shutil.which("sh"):
        pytest.skip(f"{shell} isn't installed")
    compare(shell, list(random_scripts(54, 80)))


@needs_linux_programs
@pytest.mark.parametrize("shell", ["dash", "bash"])
def test_substitutions_and_plain_punctuation_agree_with_a_real_shell(shell):
    if not shutil.which(shell):
        pytest.skip(f"{shell} isn't installed")
    compare(shell, [["-ec", "X=$(false; echo y); echo $X"], ["-c", "echo [INFO] ready? a~b {x} '{a,b}'"]])


@pytest.mark.parametrize(("read_only", "code"), [(False, 0), (True, None)])
def test_a_write_to_tmp_only_succeeds_if_the_root_is_writable(read_only, code):
    job = pod("job", 0, command=["sh", "-c", "echo a > /tmp/a"])
    job["spec"]["containers"][0]["securityContext"] = {"readOnlyRootFilesystem": read_only}
    with gpu_cluster() as cluster:
        cluster.apply(json.dumps(job))
        assert exit_code(cluster, "job") == code


@needs_linux_programs
def test_common_scripts_agree_with_a_real_shell():
    scripts = [
        "false; echo x",
        "false || echo rescued",
        "false && echo no; echo yes",
        "true || python a.py",
        "",
    ]
    compare("sh", [[flags, script] for script in scripts for flags in ("-c", "-ec", "-xc")])


@pytest.mark.parametrize(
    "rest",
    [
        "python train.py",
        "false && for i in 1 2; do echo $i; done",
        "false | true",
        "sleep 1 &",
        "echo 'open",
        "echo `date`",
        "exit $((1 + 1))",
        "exit $TOKEN",
        "echo x > /no/such/file",
        "true &&",
        "echo ~/data",
        "echo {1..3}",
        "echo /etc/nvidia[0-9]",
        "IFS=,",
        "export A='" + ":;" * 200 + "' B='" + 'sh -c "$A";' * 200 + "'; " + 'sh -c "$B";' * 200,
        "A=ab; " + "A=$A$A; " * 60,
        'export S=\'sh -c "$S"\'; sh -c "$S"',
    ],
    ids=lambda text: text[:30],
)
def test_a_script_stops_where_it_is_not_understood(rest):
    secret = {"TOKEN": {"secretKeyRef": {"name": "hub", "key": "token"}}}
    with gpu_cluster() as cluster:
        cluster.apply(json.dumps(pod("job", 0, env=secret, command=["sh", "-c", f"echo first\n{rest}"])))
        cluster.advance(60)
        assert exit_code(cluster, "job") is None
        first, note = cluster.kubectl("logs job").splitlines()
        assert first == "first"
        assert "kubedev" in note
