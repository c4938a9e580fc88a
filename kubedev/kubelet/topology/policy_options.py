"""Parsing of the Topology Manager's policy options and the CPU Manager's static policy options.

Both are configured as maps of strings. An alpha or beta option can be used only if the feature gate for its stage
is on. By default, the alpha gates are off and the beta gates are on.

Source: `pkg/kubelet/cm/topologymanager/policy_options.go`, `pkg/kubelet/cm/cpumanager/policy_options.go`.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal, Self

from kubedev._errors import KubedevError
from kubedev.api.gocompat.text import quote
from kubedev.api.versions import (
    FULL_CORES_OPTION_STABLE,
    NUMA_SPREAD_OPTION_BETA,
    STRICT_RESERVATION_OPTION_BETA,
    UNCORE_CACHE_OPTION_BETA,
)

__all__ = ["Gates", "PolicyOptionError", "StaticPolicyOptions", "TopologyPolicyOptions"]

DEFAULT_MAX_ALLOWABLE_NUMA_NODES = 8

_TRUE = ("1", "t", "T", "TRUE", "true", "True")
_FALSE = ("0", "f", "F", "FALSE", "false", "False")


class PolicyOptionError(KubedevError, ValueError):
    """An invalid option that stops the kubelet from starting. The message is Kubernetes' own."""


# Feature gates by name. A gate that is missing has its v1.32 default.
Gates = Mapping[str, bool]
_NO_GATES: Gates = {}
Stage = Literal["Alpha", "Beta", "stable"]


def _check_available(manager: str, stages: Mapping[str, Stage], name: str, gates: Gates) -> None:
    """Raise PolicyOptionError if an option is unknown or its feature gate is off. Go: `CheckPolicyOptionAvailable`."""
    stage = stages.get(name)
    if stage is None:
        raise PolicyOptionError(f"unknown {manager} Manager Policy option: {quote(name)}")
    gate = f"{manager.replace(' ', '')}ManagerPolicy{stage}Options"
    if stage != "stable" and not gates.get(gate, stage == "Beta"):
        raise PolicyOptionError(
            f"{manager} Manager Policy {stage}-level Options not enabled, but option {quote(name)} provided"
        )


def _boolean(name: str, value: str) -> bool:
    if value not in _TRUE + _FALSE:
        raise PolicyOptionError(
            f'bad value for option "{name}": strconv.ParseBool: parsing {quote(value)}: invalid syntax'
        )
    return value in _TRUE


def _integer(name: str, value: str) -> int:
    problem = "" if re.fullmatch(r"[+-]?[0-9]+", value) else "invalid syntax"
    if not problem and not -(2**63) <= int(value) < 2**63:
        problem = "value out of range"
    if problem:
        raise PolicyOptionError(
            f'unable to convert policy option to integer "{name}": '
            f"strconv.Atoi: parsing {quote(value)}: {problem}"
        )
    return int(value)


_TOPOLOGY_OPTION_STAGES: Mapping[str, Stage] = {
    "prefer-closest-numa-nodes": "stable",
    "max-allowable-numa-nodes": "Beta",
}


@dataclass(frozen=True, slots=True)
class TopologyPolicyOptions:
    """The Topology Manager's options.

    Attributes:
        prefer_closest_numa_nodes: Prefer NUMA nodes that are close together.
        max_allowable_numa_nodes: The kubelet won't start on a machine that has more NUMA nodes than this.
    """

    prefer_closest_numa_nodes: bool = False
    max_allowable_numa_nodes: int = DEFAULT_MAX_ALLOWABLE_NUMA_NODES

    @classmethod
    def parse(cls, options: Mapping[str, str], gates: Gates = _NO_GATES) -> Self:
        """Parse the options in alphabetical order. Raises PolicyOptionError for the first invalid one."""
        closest, max_nodes = False, DEFAULT_MAX_ALLOWABLE_NUMA_NODES
        for name, value in sorted(options.items()):
            _check_available("Topology", _TOPOLOGY_OPTION_STAGES, name, gates)
            if name == "prefer-closest-numa-nodes":
                closest = _boolean(name, value)
            else:
                max_nodes = _integer(name, value)
                if max_nodes < DEFAULT_MAX_ALLOWABLE_NUMA_NODES:
                    raise PolicyOptionError(
                        f'the minimum value of "{name}" should not be less than '
                        f"{DEFAULT_MAX_ALLOWABLE_NUMA_NODES}"
                    )
        return cls(closest, max_nodes)


@dataclass(frozen=True, slots=True)
class StaticPolicyOptions:
    """The options that control how the static policy chooses CPUs.

    Attributes:
        full_pcpus_only: Assign only whole physical cores, and reject the pod if that isn't possible.
        distribute_cpus_across_numa: If one NUMA node isn't enough, take the same number of CPUs from each of several.
        align_by_socket: Treat all the NUMA nodes of a socket as one.
        distribute_cpus_across_cores: Spread a container's CPUs (hardware threads) over different physical cores.
        strict_cpu_reservation: Keep the reserved CPUs out of the shared pool.
        prefer_align_cpus_by_uncorecache: Prefer CPUs that share a last-level cache, and take all the CPUs of a cache
            where possible.
    """

    full_pcpus_only: bool = False
    distribute_cpus_across_numa: bool = False
    align_by_socket: bool = False
    distribute_cpus_across_cores: bool = False
    strict_cpu_reservation: bool = False
    prefer_align_cpus_by_uncorecache: bool = False

    @classmethod
    def parse(cls, options: Mapping[str, str], gates: Gates = _NO_GATES) -> Self:
        """Parse the options in alphabetical order. Raises PolicyOptionError if one is invalid or two conflict."""
        given = {}
        stages = {
            **_STATIC_OPTION_STAGES,
            **{name: stage for gate, name, stage in _PROMOTIONS if gates.get(gate)},
        }
        for name, value in sorted(options.items()):
            _check_available("CPU", stages, name, gates)
            given[name] = _boolean(name, value)
        for one, other in _CONFLICTING_OPTIONS:
            if given.get(one) and given.get(other):
                raise PolicyOptionError(
                    f"static policy options {one} and {other} can not be used at the same time"
                )
        return cls(**{name.replace("-", "_"): value for name, value in given.items()})


_STATIC_OPTION_STAGES: Mapping[str, Stage] = {
    "full-pcpus-only": "Beta",
    "distribute-cpus-across-numa": "Alpha",
    "align-by-socket": "Alpha",
    "distribute-cpus-across-cores": "Alpha",
    "strict-cpu-reservation": "Alpha",
    "prefer-align-cpus-by-uncorecache": "Alpha",
}

# Later Kubernetes versions promoted these options to a new stage. Each entry is (gate, option, new stage). The gate is
# kubedev's own name for the promotion, and is on in every version that has the promotion (see `api.versions`).
_PROMOTIONS: tuple[tuple[str, str, Stage], ...] = (
    (FULL_CORES_OPTION_STABLE, "full-pcpus-only", "stable"),
    (NUMA_SPREAD_OPTION_BETA, "distribute-cpus-across-numa", "Beta"),
    (STRICT_RESERVATION_OPTION_BETA, "strict-cpu-reservation", "Beta"),
    (UNCORE_CACHE_OPTION_BETA, "prefer-align-cpus-by-uncorecache", "Beta"),
)

# Pairs of options that can't both be on.
_CONFLICTING_OPTIONS = (
    ("full-pcpus-only", "distribute-cpus-across-cores"),
    ("distribute-cpus-across-numa", "distribute-cpus-across-cores"),
    ("prefer-align-cpus-by-uncorecache", "distribute-cpus-across-cores"),
    ("prefer-align-cpus-by-uncorecache", "distribute-cpus-across-numa"),
)
