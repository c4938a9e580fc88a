"""The Kubernetes versions that kubedev models, and the names of the changes between them.

The simulator never compares version numbers. Instead, each version has a set of named features, `Version.gates`, and
code checks for the feature that it needs:

    gates = find_version("1.34").gates
    if POD_LEVEL_RESOURCES in gates: ...
    reason = message(VOLUME_NODE_CONFLICT, gates)

Each name is either a Kubernetes feature gate, or our own name for a change that has no gate. The set for 1.32 is
empty. You can pass such a set as any `gates` or `switches` argument.

`_RELEASES` only lists the changes that kubedev models, and `UNMODELED_SINCE` those that make `kubedev why` unsure.
The fields and feature gates that kubedev accepts have tables of their own, so follow CONTRIBUTING.md to add a version.
"""

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass

# Feature gates, under their Kubernetes names.
DYNAMIC_RESOURCE_ALLOCATION = "DynamicResourceAllocation"
DRA_ADMIN_ACCESS = "DRAAdminAccess"
DRA_PRIORITIZED_LIST = "DRAPrioritizedList"
IN_PLACE_RESIZE = "InPlacePodVerticalScaling"
NO_QUOTA_FOR_EXCLUSIVE_CPUS = "DisableCPUQuotaWithExclusiveCPUs"
POD_LEVEL_RESOURCES = "PodLevelResources"
POD_RESOURCES_ACTIVE_PODS = "KubeletPodResourcesListUseActivePods"
POD_RESOURCES_CLAIMS = "KubeletPodResourcesDynamicResources"
POD_RESOURCES_GET = "KubeletPodResourcesGet"
POP_FROM_BACKOFF_QUEUE = "SchedulerPopFromBackoffQ"
SPREAD_SELECTOR_MERGE = "MatchLabelKeysInPodTopologySpreadSelectorMerge"

# Changes without a feature gate. The numbers are pull requests in kubernetes/kubernetes.
BALANCE_SKIPS_BEST_EFFORT = "BalancedAllocationSkipsBestEffortPods"  # 130260
DELETE_NAMES_NAMESPACE = "KubectlDeleteNamesNamespace"
DESCRIBE_NAMES_PORTS = "KubectlDescribeNamesPorts"
DRA_ALL_BACKTRACKS = "DRAAllocationModeAllBacktracks"
DRA_ALL_NEEDS_A_DEVICE = "DRAAllocationModeAllNeedsADevice"
DRA_INVALID_POOL_FAILS_EARLY = "DRAInvalidPoolFailsEarly"  # even if no device in the pool matches
DRA_POST_FILTER_FOR_ALL_PODS = "DRAPostFilterRunsForAllPods"  # reverts DRA_POST_FILTER_NEEDS_CLAIMS
DRA_POST_FILTER_NEEDS_CLAIMS = "DRAPostFilterSkipsPodsWithoutClaims"
DRA_V1 = "DRAServesV1"
DRA_V1BETA2 = "DRAServesV1beta2"
MERGE_EVICTION_DEFAULTS = "KubeletReadsMergeDefaultEvictionSettings"
OMIT_NULL_CREATION_TIME = "OmitNullCreationTimestamp"
OVERSIZED_IS_UNRESOLVABLE = "OversizedRequestIsUnresolvable"  # 131345
QUOTA_AGE_COLUMN_LAST = "ResourceQuotaAgeColumnLast"
SIDECAR_HOST_PORTS = "SidecarHostPorts"  # 132040

# Fields that only newer API servers accept. Those servers still drop the fields, because the feature gates are off.
CONTAINER_RESTART_FIELDS = "AcceptsContainerRestartRules"
CSI_UPDATE_PERIOD_FIELD = "AcceptsNodeAllocatableUpdatePeriod"
HOSTNAME_OVERRIDE_FIELD = "AcceptsHostnameOverride"

# CPU manager policy options that reached a new stage.
FULL_CORES_OPTION_STABLE = "full-pcpus-only=stable"
NUMA_SPREAD_OPTION_BETA = "distribute-cpus-across-numa=Beta"
STRICT_RESERVATION_OPTION_BETA = "strict-cpu-reservation=Beta"
UNCORE_CACHE_OPTION_BETA = "prefer-align-cpus-by-uncorecache=Beta"

# Messages that were reworded. Pass one of these names to `message`.
READ_WRITE_ONCE_POD_CONFLICT = "ReadWriteOncePodMessage"
UNTOLERATED_TAINT = "UntoleratedTaintMessage"  # 134740
VOLUME_NODE_CONFLICT = "VolumeNodeConflictMessage"  # 129887

# Each row has a minor version, the patch release that we model, and the features added since the previous row.
_RELEASES: tuple[tuple[str, str, set[str]], ...] = (
    ("1.32", "v1.32.10", set()),
    (
        "1.33",
        "v1.33.4",
        {
            BALANCE_SKIPS_BEST_EFFORT,
            CSI_UPDATE_PERIOD_FIELD,
            FULL_CORES_OPTION_STABLE,
            NUMA_SPREAD_OPTION_BETA,
            STRICT_RESERVATION_OPTION_BETA,
            DRA_ALL_BACKTRACKS,
            DRA_ALL_NEEDS_A_DEVICE,
            DRA_INVALID_POOL_FAILS_EARLY,
            DRA_POST_FILTER_NEEDS_CLAIMS,
            DRA_V1BETA2,
            IN_PLACE_RESIZE,
            MERGE_EVICTION_DEFAULTS,
            NO_QUOTA_FOR_EXCLUSIVE_CPUS,
            POP_FROM_BACKOFF_QUEUE,
            QUOTA_AGE_COLUMN_LAST,
            VOLUME_NODE_CONFLICT,
        },
    ),
    (
        "1.34",
        "v1.34.3",
        {
            CONTAINER_RESTART_FIELDS,
            DELETE_NAMES_NAMESPACE,
            DESCRIBE_NAMES_PORTS,
            DRA_ADMIN_ACCESS,
            DRA_POST_FILTER_FOR_ALL_PODS,
            DRA_PRIORITIZED_LIST,
            DRA_V1,
            DYNAMIC_RESOURCE_ALLOCATION,
            HOSTNAME_OVERRIDE_FIELD,
            OMIT_NULL_CREATION_TIME,
            OVERSIZED_IS_UNRESOLVABLE,
            POD_LEVEL_RESOURCES,
            POD_RESOURCES_ACTIVE_PODS,
            POD_RESOURCES_CLAIMS,
            POD_RESOURCES_GET,
            READ_WRITE_ONCE_POD_CONFLICT,
            SIDECAR_HOST_PORTS,
            SPREAD_SELECTOR_MERGE,
            UNCORE_CACHE_OPTION_BETA,
            UNTOLERATED_TAINT,
        },
    ),
)

# Changes that kubedev doesn't model, so no version's `gates` has them.
DRA_LATER_FEATURES_ON = "DRALaterFeaturesOnByDefault"  # such as device taints and extended resources
DRA_SKIPS_UNUSABLE_POOLS = "DRASkipsUnusablePools"  # 134466
NEWER_POD_FIELDS = "AcceptsNewerPodFields"  # Pods and nodes have fields that `api.parsing` doesn't know.
NEWER_SCORING = (
    "ScoresNodesDifferently"  # It counts `firstAvailable` and image volumes, and 1.36 changed more.
)

UNMODELED_SINCE: Mapping[str, str] = {
    DRA_LATER_FEATURES_ON: "1.36",
    DRA_SKIPS_UNUSABLE_POOLS: "1.35",
    NEWER_POD_FIELDS: "1.35",
    NEWER_SCORING: "1.35",
}
"""The first version with each of those changes. A row for that version in `_RELEASES` doesn't remove the doubt."""

MESSAGES: Mapping[str, tuple[str, str]] = {
    READ_WRITE_ONCE_POD_CONFLICT: (
        "node has pod using PersistentVolumeClaim with the same name and ReadWriteOncePod access mode",
        "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already in-use "
        "by another pod",
    ),
    UNTOLERATED_TAINT: (
        "node(s) had untolerated taint {{{key}: {value}}}",
        "node(s) had untolerated taint(s)",
    ),
    VOLUME_NODE_CONFLICT: (
        "node(s) had volume node affinity conflict",
        "node(s) didn't match PersistentVolume's node affinity",
    ),
}
"""The text of each message before and after it was reworded, as `str.format` templates."""


@dataclass(frozen=True, slots=True)
class Version:
    """A Kubernetes version that kubedev models, such as `name="1.34"` with `release="v1.34.3"`.

    `gates` has the names of all the features and changes that this version has gained since 1.32.
    """

    name: str
    release: str
    gates: frozenset[str]

    def __str__(self) -> str:
        return self.name


VERSIONS: Mapping[str, Version] = {
    name: Version(name, release, frozenset(gate for _, _, new in _RELEASES[: row + 1] for gate in new))
    for row, (name, release, _) in enumerate(_RELEASES)
}
"""The modeled versions by name, oldest first."""

DEFAULT_VERSION = VERSIONS["1.32"]
OLDEST_VERSION, *_, NEWEST_VERSION = VERSIONS.values()

_VERSION = re.compile(r"v?([0-9]{1,4})\.([0-9]{1,4})(?:\.[0-9]+)?(?:[-+][0-9A-Za-z.+_-]*)?")


def parse_version(text: str) -> tuple[int, int] | None:
    """Return (major, minor) for a string such as "1.34" or "v1.34.3-eks-113cf36", or None if it isn't a version."""
    match = _VERSION.fullmatch(text.strip())
    return (int(match[1]), int(match[2])) if match else None


def find_version(version: str | Version) -> Version:
    """Return the version that a user asked for. Raise ValueError if kubedev doesn't model it."""
    if isinstance(version, Version):
        return version
    choices = ", ".join(VERSIONS)
    if not isinstance(version, str):
        raise TypeError(
            f'the Kubernetes version must be a string such as "{NEWEST_VERSION}", not {version!r}'
        )
    numbers = parse_version(version)
    if numbers is None:
        raise ValueError(f"{version!r} is not a Kubernetes version (choose from {choices})")
    name = "{}.{}".format(*numbers)
    if name not in VERSIONS:
        raise ValueError(f"kubedev doesn't model Kubernetes {name} (choose from {choices})")
    return VERSIONS[name]


def closest_version(text: str) -> Version | None:
    """Return the modeled version that is closest to a cluster's version string, or None if the string is invalid.

    A cluster that is newer than every modeled version gets the newest one, and an older cluster gets the oldest.
    """
    numbers = parse_version(text)
    if numbers is None:
        return None
    not_newer = [version for name, version in VERSIONS.items() if (parse_version(name) or numbers) <= numbers]
    return not_newer[-1] if not_newer else OLDEST_VERSION


def is_modeled(text: str) -> bool:
    """Return whether kubedev models the minor version in a cluster's version string."""
    closest = closest_version(text)
    return closest is not None and parse_version(closest.name) == parse_version(text)


def first_version_with(gate: str) -> Version | None:
    """Return the oldest version in which a feature is on by default, or None if no modeled version has it."""
    return next((version for version in VERSIONS.values() if gate in version.gates), None)


def message(name: str, gates: Collection[str] = (), **values: str) -> str:
    """Return a message as worded by the Kubernetes version that has these gates. `name` is a key of `MESSAGES`."""
    return MESSAGES[name][name in gates].format(**values)


def resource_api_versions(gates: Collection[str]) -> tuple[str, ...]:
    """Return the versions of the resource.k8s.io API that a cluster can serve, the preferred one first."""
    newer = (("v1", DRA_V1), ("v1beta2", DRA_V1BETA2))
    return (*(name for name, gate in newer if gate in gates), "v1beta1")
