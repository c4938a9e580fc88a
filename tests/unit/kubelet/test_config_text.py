"""A mistake in the text of a kubelet configuration is named."""

import json

import pytest
import yaml

from kubedev.kubelet.config_file import KubeletConfigurationError, load_kubelet_configuration

YAML = "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n"
JSON = json.dumps(yaml.safe_load(YAML), indent="\t") + "\n"


@pytest.mark.parametrize("start", [f"{YAML}...\n", f"---\n{YAML}...\n", JSON, f"\ufeff{JSON}"])
@pytest.mark.parametrize("rest", ["maxPods: 7", '{"maxPods": 7}'])
def test_ignored_text_gets_a_note_with_its_line(start, rest):
    (note,) = load_kubelet_configuration(start + rest).notes
    assert f"line {len(start.splitlines()) + 1} " in note
    assert not load_kubelet_configuration(f"{start}# the end\n---\n{rest}").notes


@pytest.mark.parametrize(
    ("text", "causes"),
    [
        (f"```yaml\n{YAML}```\n", ["Markdown"]),
        (f"Use this:\n\n~~~\n{YAML}~~~\n", ["Markdown"]),
        (f"{YAML}kubeReserved:\n\tcpu: 500m\n", ["tabs"]),
        (f"{YAML}kubeReserved:\n  cpu: 500m\n\tmemory: 1Gi\n", ["tabs"]),
        (f"  {YAML}", ["from line 2"]),
        (JSON.replace(",", ""), []),
        (f"{YAML}maxPods: [", []),
    ],
)
def test_an_error_names_only_its_own_cause(text, causes):
    with pytest.raises(KubeletConfigurationError) as caught:
        load_kubelet_configuration(text)
    assert [one for one in ("Markdown", "tabs", "from line 2") if one in str(caught.value)] == causes
