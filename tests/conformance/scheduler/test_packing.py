"""A real scheduler packs a Deployment on a large cluster, with the configuration that students copy from lab 10."""

import yaml

from tests.support.control_plane import running_control_plane
from tests.support.packing import MANY_NODES, lab_configuration
from tests.support.replicas import workload

REPLICAS = 6


def test_the_labs_configuration_packs_a_deployment_on_a_large_cluster(tmp_path):
    with running_control_plane("1.34", tmp_path) as real:

        def nodes_of_replicas():
            return [pod["spec"].get("nodeName") for pod in real.list("v1", "Pod")]

        real.add_service_account("default")
        for obj in (*MANY_NODES, workload("Deployment", REPLICAS)):
            real.create(obj)
        real.start_controller_manager("deployment", "replicaset")
        real.wait_for(lambda: len(nodes_of_replicas()) == REPLICAS, "the pods to be created")
        real.start_scheduler(**yaml.safe_load(lab_configuration()))
        real.wait_for(lambda: all(nodes_of_replicas()), "the pods to be bound")
        assert len(set(nodes_of_replicas())) == 1
