"""The configuration of `kubedev kubelet`: a KubeletConfiguration file, and kubelet flags that override it."""

import argparse
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from kubedev.api.objects import Node
from kubedev.api.versions import DEFAULT_VERSION, VERSIONS, find_version
from kubedev.console import describe_error, read_file
from kubedev.kubelet.config import KubeletConfig
from kubedev.kubelet.config_file import (
    KubeletConfiguration,
    KubeletConfigurationError,
    load_kubelet_configuration,
)
from kubedev.kubelet.cpu.cpuset import CPUSetError, parse_cpus
from kubedev.kubelet.kubelet import new_kubelet
from kubedev.kubelet.topology.merge import NUMAInfo
from kubedev.kubelet.topology.topology import BEST_EFFORT, NONE

__all__ = ["MAX_NUMA_NODES", "add_flags", "configuration_from_flags", "with_numa_nodes"]

MAX_NUMA_NODES = 64
"""The maximum number of NUMA nodes. Kubernetes stores a set of NUMA nodes as a 64-bit mask."""

DEFAULT_MAX_NUMA_NODES = 8
"""The Topology Manager's limit on NUMA nodes, unless the policy option below raises it."""
MAX_NUMA_NODES_OPTION = "max-allowable-numa-nodes"

# The kubelet flags that each set one string field of KubeletConfig.
STRING_FLAGS: Mapping[str, str] = {
    "--topology-manager-policy": "topology_manager_policy",
    "--topology-manager-scope": "topology_manager_scope",
    "--cpu-manager-policy": "cpu_manager_policy",
    "--memory-manager-policy": "memory_manager_policy",
}


def add_flags(parser: argparse.ArgumentParser) -> None:
    """Add the flags that `configuration_from_flags` reads."""
    parser.add_argument(
        "--numa",
        type=int,
        default=0,
        metavar="N",
        help="simulate N NUMA nodes and align devices on them. The Topology Manager policy then defaults to "
        "best-effort, and max-allowable-numa-nodes is raised if N is more than 8",
    )
    parser.add_argument(
        "--config",
        metavar="FILE",
        help="read a KubeletConfiguration. Fields that aren't about devices, CPUs, memory, topology or "
        "reservations are reported and ignored",
    )
    parser.add_argument(
        "--kubernetes-version",
        default=DEFAULT_VERSION.name,
        metavar="VERSION",
        help=f"behave like the kubelet of this version: {', '.join(VERSIONS)} (default: {DEFAULT_VERSION})",
    )
    group = parser.add_argument_group("kubelet flags (these override --config)")
    for flag in STRING_FLAGS:
        group.add_argument(flag, metavar="NAME")
    group.add_argument(
        "--reserved-cpus", metavar="CPUS", help="the CPUs to reserve for the system, such as 0-1"
    )


def configuration_from_flags(options: argparse.Namespace) -> KubeletConfiguration:
    """Build the configuration from parsed flags. Raises KubeletConfigurationError if a kubelet would reject it."""
    try:
        version = find_version(getattr(options, "kubernetes_version", DEFAULT_VERSION))
    except ValueError as error:
        raise KubeletConfigurationError(f"--kubernetes-version: {error}") from None
    configuration = KubeletConfiguration(KubeletConfig(version=version.name))
    if options.config is not None:
        try:
            text = read_file(options.config)
        except (OSError, UnicodeDecodeError) as error:
            raise KubeletConfigurationError(
                f"--config: can't read the file: {_describe_read_error(options.config, error)}"
            ) from None
        configuration = load_kubelet_configuration(text, options.config, configuration.config)
    overrides: dict[str, Any] = {}
    for field in STRING_FLAGS.values():
        value = getattr(options, field)
        if value is not None:
            overrides[field] = value
    if options.reserved_cpus is not None:
        try:
            overrides["reserved_system_cpus"] = parse_cpus(options.reserved_cpus)
        except CPUSetError as error:
            raise KubeletConfigurationError(
                f"--reserved-cpus: expected a list of CPUs such as 0-3,8: {error}"
            ) from None
    config = replace(configuration.config, **overrides)
    if "topology_manager_policy" in overrides and overrides["topology_manager_policy"] == NONE:
        config = replace(config, numa=with_numa_nodes(config, options.numa).numa)
    else:
        config = with_numa_nodes(config, options.numa)
    try:
        topology_note = new_kubelet(Node("node"), "", config).topology.remark
    except ValueError as error:  # One of the resource managers rejected its settings.
        raise KubeletConfigurationError(f"the kubelet can't start: {error}") from None
    return replace(configuration, config=config, notes=(*configuration.notes, *filter(None, [topology_note])))


def _describe_read_error(path: str, error: OSError | UnicodeDecodeError) -> str:
    return describe_error(error) if isinstance(error, OSError) else f"{path} {describe_error(error)}"


def with_numa_nodes(config: KubeletConfig, numa: int) -> KubeletConfig:
    """Return a copy of `config` for a machine with `numa` NUMA nodes. If `numa` is 0, return `config` itself.

    The Topology Manager policy `none` ignores NUMA nodes, so it is changed to `best-effort`. The kubelet then tries to
    take a container's devices from as few NUMA nodes as possible.
    """
    if not numa:
        return config
    policy = BEST_EFFORT if config.topology_manager_policy == NONE else config.topology_manager_policy
    options = config.topology_manager_policy_options
    if numa > DEFAULT_MAX_NUMA_NODES and MAX_NUMA_NODES_OPTION not in dict(options):
        options = (*options, (MAX_NUMA_NODES_OPTION, str(numa)))
    return replace(
        config,
        numa=NUMAInfo(tuple(range(numa))),
        topology_manager_policy=policy,
        topology_manager_policy_options=options,
    )
