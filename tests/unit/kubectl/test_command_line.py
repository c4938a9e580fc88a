"""Parsing commands, refusing what isn't supported, and the notebook magics."""

import shlex

import pytest
from IPython.lib.pretty import pretty

from kubedev.kubectl import KubectlError
from kubedev.kubectl.command_line import split_words
from kubedev.kubectl.commands import COMMANDS
from kubedev.kubectl.printers.text import format_duration
from kubedev.kubectl.resources import RESOURCES
from tests.support.kubectl_scenario import apply, pod


@pytest.mark.parametrize(
    "command",
    [
        "get  pods -l 'app in (a, b)'",
        "get pods -o jsonpath='{range .items[*]}{.a\\.b}{\"|\\n\"}{end}'",
        'get pods -o "jsonpath={\\"a\\"}" \'\' a\\ b',
        "get pods  # a comment | with a pipe",
    ],
)
def test_words_are_split_as_in_a_shell(command):
    assert split_words(command) == shlex.split(command, comments=True)


@pytest.mark.parametrize(
    ("command", "named"),
    [
        ("get pods | less", "less"),
        ("get pods > pods.txt", ">"),
        ("get pods; get nodes", ";"),
        ("get pod $name", "$"),
        ("get pod 'web", "'"),
        ("get pods --watch", "--watch"),
        ("get pods -Aw", "-w"),
        ("get pods -o", "-o"),
        ("get pods -o go-template={{.kind}}", "go-template"),
        ("get pods -l 'app in web'", "app in web"),
        ("get pods --field-selector spec.priority=0", "spec.priority"),
        ("get pods -o jsonpath={.items[0,1]}", "[0,1]"),
        ("get pods --context other", "--context"),
        ("get pods --kubeconfig config", "--kubeconfig"),
        ("delete pod trainer --dry-run=client", "--dry-run"),
        ("delete pod trainer --grace-period=soon", "soon"),
        ("apply -f https://example.com/pod.yaml", "download"),
        ("describe storageclass local", "storageclasses"),
        ("taint deploy web a=b:NoSchedule", "deployments"),
        ("-A get pods", "flag -A"),
        ("delete pods -l ' '", "no name"),
        ("events trainer", "trainer"),
    ],
)
def test_unsupported_input_is_named_and_changes_nothing(busy, command, named):
    before = busy.state
    with pytest.raises(KubectlError) as caught:
        busy.kubectl(command)
    assert named in caught.value.message
    assert busy.state is before


def test_an_unsupported_command_lists_the_supported_ones(cluster):
    with pytest.raises(KubectlError, match="port-forward") as caught:
        cluster.kubectl("port-forward web 80")
    assert all(verb in str(caught.value) and verb in cluster.kubectl("help") for verb in COMMANDS)


def test_input_that_would_be_ignored_is_rejected(cluster):
    with pytest.raises(KubectlError, match="ignored"):
        cluster.kubectl("get pods", pod("web"))


def test_dra_types_need_their_feature_gate(cluster):
    with pytest.raises(KubectlError, match="DynamicResourceAllocation"):
        cluster.kubectl("get resourceclaims")


def test_flag_spellings_and_type_names_are_equivalent(busy):
    spellings = (
        "get pods -n research -o name",
        "kubectl -nresearch get po -oname",
        "get Pod --output=name -n=research",
    )
    assert {busy.kubectl(command) for command in spellings} == {"pod/notebook"}
    for resource in RESOURCES:
        by_short_name = busy.kubectl(f"get {resource.short_name or resource.kind} -o wide")
        assert by_short_name == busy.kubectl(f"get {resource.plural_name} -o wide")


@pytest.mark.parametrize(
    ("seconds", "text"),
    [
        (0, "0s"),
        (119, "119s"),
        (120, "2m"),
        (599, "9m59s"),
        (601, "10m"),
        (10799, "179m"),
        (10860, "3h1m"),
        (28860, "8h"),
    ],
)
def test_ages_keep_two_or_three_digits(seconds, text):
    assert format_duration(seconds) == text


def test_output_is_displayed_without_quotes_and_with_control_characters_escaped(cluster):
    apply(cluster, pod("web", container={"args": ["\x1b[2J"]}))
    output = cluster.kubectl("describe pod web")
    assert pretty(output) == output
    assert "\\x1b[2J" in output
    assert "\x1b" not in output


def test_magics_print_the_output_and_expand_nothing(cell):
    cell("kind = 'expanded'")
    text = pod("web", container={"args": ["{kind} $kind"]})
    assert cell(f"%%kubectl apply -f -\n{text}") == ("pod/web created\n", "")
    assert cell("%kubectl get pod web -o jsonpath='$kind {..args[0]}'") == ("$kind {kind} $kind\n", "")


def test_a_failed_magic_prints_to_stderr_and_the_cell_continues(cell):
    out, err = cell("%kubectl get node gpu-node-1 nowhere -o name\nprint('next')")
    assert out == "node/gpu-node-1\nnext\n"
    assert err == 'Error from server (NotFound): nodes "nowhere" not found\n'


def test_context_selects_a_variable(cell):
    cell("big = Cluster(nodes=2, transport='memory')")
    assert cell("%kubectl --context big get nodes -o name")[0].count("node/") == 2
    assert cell("%kubectl get nodes -o name --context=cluster")[0].count("node/") == 1
    for setup, command in (("", "--context typo"), ("cluster = 5", ""), ("del cluster", "")):
        out, err = cell(f"{setup}\n%kubectl {command} get nodes")
        assert not out
        assert "big" in err  # it suggests the cluster that exists
    cell("big.close()")
