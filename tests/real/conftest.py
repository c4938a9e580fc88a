"""Starts a real API server for the tests that compare kubedev with it."""

import os
import shutil
from pathlib import Path

import pytest

from tests.real.control_plane import ControlPlane

VARIABLE = "KUBEDEV_KUBERNETES_BIN"


@pytest.fixture(scope="module")
def real(tmp_path_factory):
    if not os.environ.get(VARIABLE):
        pytest.skip(f"{VARIABLE} doesn't name a folder with etcd, kube-apiserver and kubectl 1.32")
    if not shutil.which("openssl"):
        pytest.skip("openssl, which creates the API server's certificate, is not installed")
    control_plane = ControlPlane(
        Path(os.environ[VARIABLE]).resolve(), tmp_path_factory.mktemp("control-plane")
    )
    try:
        control_plane.start()
        yield control_plane
    finally:
        control_plane.stop()
