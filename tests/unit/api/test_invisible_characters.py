"""An error names the invisible character that causes it, and no other."""

import pytest

from kubedev import Cluster, cluster_from
from kubedev.api.manifests import load
from kubedev.kubelet.config_file import load_kubelet_configuration
from kubedev.scheduler.configuration.loading import load_configuration

POD = """apiVersion: v1  # copied\u00a0from the web
kind: Pod
metadata:
  name: web
  annotations: {note: "10\u00a0km\u200b"}
spec:
  containers:
    - name: main
      image: example.com/app:1
      resources:
        limits:
          memory: 1Gi
"""


def kubectl(text, verb="apply"):
    with Cluster(transport="memory") as cluster:
        return cluster.kubectl(f"{verb} -f -", text)


@pytest.mark.parametrize("read", [kubectl, load])
@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("kind: Pod", "kind:\u00a0Pod", r"Line 2 .*column 6 .*U\+00A0"),
        ("  name: web", "\u2003\u2003name: web", r"Line 4 .*U\+2003"),
        ("name: web", "name: web\u2060", r"Line 4 .*U\+2060"),
        ("name: main", "name:\ufeffmain", r"Line 8 .*U\+FEFF.*ordinary space"),
        ("limits", "lim\u00adits", r"Line 11 .*U\+00AD"),
        ("1Gi", "1Gi\u200b", r"Line 12 .*U\+200B"),
    ],
)
def test_the_character_that_causes_an_error_is_named(read, old, new, expected):
    with pytest.raises(ValueError, match=expected):
        read(POD.replace(old, new))


@pytest.mark.parametrize("read", [kubectl, load])
@pytest.mark.parametrize("mistake", ["limit:", "limits: ["])
def test_characters_in_comments_and_strings_are_harmless(read, mistake):
    assert read(POD)
    with pytest.raises(ValueError, match=r"limit|yaml") as caught:
        read(POD.replace("limits:", mistake))
    assert "U+" not in str(caught.value)


def test_a_generated_name_does_not_hide_the_line():
    with pytest.raises(ValueError, match=r"Line 12 .*U\+200B"):
        kubectl(POD.replace("name: web", "generateName: web-").replace("1Gi", "1Gi\u200b"), "create")


@pytest.mark.parametrize(
    ("read", "version", "kind", "line"),
    [
        (
            load_kubelet_configuration,
            "kubelet.config.k8s.io/v1beta1",
            "Kubelet",
            "cpuManagerPolicy: none\u200b",
        ),
        (load_configuration, "kubescheduler.config.k8s.io/v1", "KubeScheduler", "parallelism\u200b: 4"),
    ],
)
def test_configuration_files_get_the_same_hint(read, version, kind, line, tmp_path):
    text = f"apiVersion: {version}\nkind: {kind}Configuration\n{line}\n"
    (tmp_path / "config.yaml").write_text(text, "utf-8")
    with pytest.raises(ValueError, match=r"Line 3 .*U\+200B") as raised:
        read(text)
    assert "U+200B" in str(raised.value)  # `match` also searches the notes, which print(error) leaves out.
    with pytest.raises(ValueError, match=r"Line 3 .*U\+200B"):
        cluster_from(tmp_path / "config.yaml")


def test_a_kubelet_that_cant_start_names_the_setting_that_it_ignored():
    header = "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n"
    config = header + "cpuManagerPolicy: static\nkubeReserved:\n\u00a0\u00a0cpu: 500m\n"
    with pytest.raises(ValueError, match=r"(?s)reserved CPU.*u00a0cpu.*invisible"):
        Cluster(config=config, transport="memory")
