"""The message log tells each thing once."""

import pytest

from kubedev import Cluster
from kubedev.course.pod_manifest import pod_manifest


@pytest.mark.parametrize("flags", ["", "--force --grace-period=0"])
def test_a_deleted_pod_is_removed_once(flags):
    with Cluster(transport="memory") as cluster:
        cluster.apply(pod_manifest("trainer", {"cpu": 1}))
        cluster.kubectl(f"delete pod trainer {flags}")
        assert str(cluster.messages()).count("API server removes") == 1
