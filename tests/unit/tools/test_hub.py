"""The JupyterHub files: pinned versions, memory limits, and shutting down idle kernels."""

import re
from typing import Any

import yaml

from tests.conftest import ROOT

HUB = ROOT / "binder" / "hub"
NOTE = (ROOT / "labs" / "hub.md").read_text("utf-8")
VALUES: dict[str, Any] = yaml.safe_load((HUB / "values.yaml").read_text("utf-8"))
UNITS = {"M": 1, "G": 1024}


def megabytes(text: str) -> float:
    return float(text[:-1]) * UNITS[text[-1]]


def test_image_uses_the_same_versions_as_binder() -> None:
    image = (HUB / "Dockerfile").read_text("utf-8")
    python = (ROOT / "binder" / "runtime.txt").read_text("utf-8").strip().removeprefix("python-")
    assert f"FROM python:{python}-slim" in image
    assert "pip install --no-cache-dir -r binder/requirements.txt" in image
    assert "pip install --no-cache-dir --no-deps ." in image
    for path in re.findall(r"\b(?:binder|kubedev)/[\w./]+\.(?:txt|json|py)", image):
        assert (ROOT / path).exists(), path
    hub = re.search(r"^ARG JUPYTERHUB_VERSION=([\d.]+)$", image, re.MULTILINE)
    assert hub
    assert len(hub[1].split(".")) == 3
    assert '"jupyterhub==$JUPYTERHUB_VERSION"' in image


def test_nobody_can_log_in_with_the_values_as_shipped() -> None:
    """JupyterHub's shared-password authenticator rejects every login until it has a password."""
    config = VALUES["hub"]["config"]
    assert config["JupyterHub"]["authenticator_class"] == "shared-password"
    assert not any("password" in key for section in config.values() for key in section)
    assert "Authenticator" not in config, (
        "an allow rule there would also apply to the instructor's authenticator"
    )


def test_memory_guarantee_exceeds_the_documented_usage() -> None:
    kernel = max(map(float, re.findall(r"(\d+) MB", re.search(r"^\| Memory.*", NOTE, re.M)[0])))
    server = float(re.search(r"JupyterLab server.*?(\d+) MB", NOTE, re.S)[1])
    memory = VALUES["singleuser"]["memory"]
    assert kernel + server < megabytes(memory["guarantee"]) < megabytes(memory["limit"])


def test_idle_kernel_is_culled_but_the_server_survives_a_break() -> None:
    class Settings:
        def __getattr__(self, name: str) -> "Settings":
            self.__dict__[name] = Settings()
            return self.__dict__[name]  # type: ignore[no-any-return]

    c = Settings()
    exec((HUB / "jupyter_server_config.py").read_text("utf-8"), {"get_config": lambda: c})
    assert c.MappingKernelManager.cull_idle_timeout == 600
    assert c.MappingKernelManager.cull_interval < 600
    assert VALUES["cull"]["enabled"]
    assert VALUES["singleuser"]["storage"]["type"] == "none"
    assert VALUES["cull"]["timeout"] >= 4 * 3600, "without storage, culling a server loses the student's work"


def test_default_url_points_to_an_existing_lab() -> None:
    """A server's root is the directory that it starts in. In the hub image, that is the repository root."""
    image = (HUB / "Dockerfile").read_text("utf-8")
    assert image.rindex("WORKDIR") < image.index("COPY . .")
    page = VALUES["singleuser"]["defaultUrl"]
    assert (ROOT / page.removeprefix("/lab/tree/")).is_file()
    alone = re.search(r"--LabApp\.default_url=/lab/tree/(\S+) labs\n", NOTE)
    assert alone
    assert (ROOT / "labs" / alone[1]).is_file()


def test_images_use_the_same_settings_as_kubedev_lab() -> None:
    for image in (HUB / "Dockerfile", ROOT / "binder" / "postBuild"):
        text = image.read_text("utf-8")
        assert "kubedev/tools/jupyter/overrides.json" in text
        assert "kubedev/tools/jupyter/exported.json" in text
        assert "jupyter lab workspaces import kubedev/tools/jupyter/workspace.json" in text
