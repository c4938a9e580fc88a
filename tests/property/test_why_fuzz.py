"""For any damaged dump, `kubedev why` and `kubedev anonymize` give either a result or a one-line error."""

import copy
import json
from collections.abc import Iterator
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from kubedev.__main__ import main
from kubedev.tools.dump import documents
from tests.bench import dump as large
from tests.support.why_world import node, pod

TERM = {"labelSelector": {"matchLabels": {"app": "x"}}, "topologyKey": "kubernetes.io/hostname"}
SPEC = {
    "affinity": {
        "nodeAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": {
                "nodeSelectorTerms": [{"matchExpressions": [{"key": "a", "operator": "In", "values": ["b"]}]}]
            }
        },
        "podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [TERM]},
    },
    "tolerations": [{"key": "x", "operator": "Exists"}],
    "topologySpreadConstraints": [{"maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule", **TERM}],
    "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "c"}}],
}
DUMP = {
    "apiVersion": "v1",
    "kind": "List",
    "items": [
        node("n1", {"taints": [{"key": "k", "effect": "NoSchedule"}]}, gpu="2"),
        node("n2"),
        pod("a", on="n1", gpu="2"),
        pod("p", spec=SPEC, gpu="1"),
        pod("r", on="n1", status={"phase": "Failed", "reason": "OutOfcpu", "message": "m"}),
        *large.objects(1, 1),
    ],
}
JUNK = (None, "", 0, -1, 1.5, True, [], {}, "x", [1], {"a": 1}, "9E99", "1" * 30, [None], [[]], {"": ""})


def paths(value: Any, at: tuple[Any, ...] = ()) -> Iterator[tuple[Any, ...]]:
    """Yield the path of every value in a JSON document."""
    yield at
    members = (
        value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    )
    for key, inner in members:
        yield from paths(inner, (*at, key))


PATHS = [path for path in paths(DUMP) if path]


@settings(max_examples=60, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(
    st.sampled_from(PATHS), st.sampled_from(JUNK), st.booleans(), st.one_of(st.none(), st.integers(0, 9000))
)
def test_damaged_dump_gives_a_result_or_a_one_line_error(
    tmp_path_factory: pytest.TempPathFactory,
    capsys: pytest.CaptureFixture[str],
    path: tuple[Any, ...],
    junk: Any,
    plain: bool,
    cut: int | None,
) -> None:
    dump: Any = copy.deepcopy(DUMP)
    parent = dump
    for key in path[:-1]:
        parent = parent[key]
    parent[path[-1]] = junk
    file = tmp_path_factory.getbasetemp() / "fuzzed.json"
    file.write_text(json.dumps(dump)[:cut], "utf-8")
    with pytest.MonkeyPatch.context() as patch:
        if plain:
            patch.setattr(documents, "fast_json", None)
        for arguments in (
            ["why", str(file), "default/p"],
            ["why", "--json", str(file)],
            ["anonymize", str(file)],
        ):
            code = main(arguments)
            output = capsys.readouterr()
            assert code in (0, 1, 2)
            if code == 2 or arguments[0] != "anonymize":  # anonymize also reports what it left out
                assert len(output.err.splitlines()) == (code == 2), output.err
            assert bool(output.out) == (code != 2)
