"""The rules for anonymizing each kind of string in a dump, which is a saved copy of a cluster's objects.

Each rule is a method of `Rules`, and `allow_list.py` refers to it by name. For example, the entry `nodeName:node` means
that `Rules.node` handles the field `nodeName`. A rule either keeps a string or returns a placeholder. After the whole
dump has been read, each placeholder is replaced by a made-up name.

Some rules keep part of a string because `kubedev why` needs it. That command reads a dump and explains why a pod can't
be scheduled.
"""

import re
from collections.abc import Callable
from typing import Any

from kubedev._errors import KubedevError
from kubedev.api.gocompat.int64 import fits_int64
from kubedev.api.names import label_value_problems, qualified_name_problems
from kubedev.scheduler.plugins.image_locality import normalized_image_name
from kubedev.tools.anonymize import public_names as public
from kubedev.tools.anonymize.names import Names, NumberRanks

__all__ = ["INTEGER", "Rules", "WrongValueError"]

INTEGER = re.compile(r"[+-]?[0-9]{1,40}")
TIME = re.compile(r"\d{4}-\d\d-\d\d([T ][\d:.]+(Z|[+-][\d:]+)?)?", re.ASCII)
AMOUNT = re.compile(r"[+-]?(\d+\.?\d*|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?", re.ASCII)
SETTING = re.compile(
    rf"{AMOUNT.pattern}|[\d.]+%|([\d.]+(ns|us|ms|s|m|h))+|\d{{1,4}}([-,] ?\d{{1,4}})*|", re.ASCII
)
HARDWARE = re.compile(
    r"hugepages-\d{1,4}[KMG]i|mig-(\d+c\.)?\d{1,2}g\.\d{1,3}gb(\.me)?|[sdtqc]px(_nps\d)?", re.ASCII
)
"""Matches resource names that only describe hardware, such as `hugepages-2Mi` and `mig-1g.5gb`. They are kept."""
VERSION = re.compile(r"v?\d{1,5}\.\d{1,5}\.\d{1,5}(?!\d)", re.ASCII)
EBS_VOLUME = re.compile(r"aws://[^/]*/+(vol-[^/]*)/*")
CONTROL_PLANE = "kube-(?:scheduler|apiserver)"
ZONE_KEYS = ("/zone", "/region")
INVALID_SUFFIX = "!"
"""Appended to the replacement for an invalid key or value, so that Kubernetes would still reject it."""
DEVICE_WORDS = public.VALUES | public.KEY_NAMES | public.CEL_WORDS
LARGE_LABEL = 10_000_000
"""The limit for a label that describes hardware, such as a GPU count.

A value that is at least this large might be an identifier, so it is replaced.
"""
LARGE_ATTRIBUTE = 100_000
"""An integer device attribute is replaced if it is at least this large, because it might be a serial number."""


class WrongValueError(KubedevError, ValueError):
    """A value has the wrong type or format, and the message says what was expected.

    Each enclosing object adds its field name to the front of `path` as the error propagates.
    """

    def __init__(self, expected: str) -> None:
        super().__init__(expected)
        self.path: list[str] = []


class Rules:
    """The rules. Each takes a nonempty string and returns the anonymized string, which may contain placeholders.

    The caller caches the results, so a rule runs only once for each distinct string.
    """

    def __init__(self, names: Names) -> None:
        self.names = names
        self.label_numbers = NumberRanks()
        self._masked_numbers: dict[int, int] = {}
        self._address_count = 0

    def _rename(self, role: str, text: str, kept: frozenset[str] = public.OBJECT_NAMES) -> str:
        """Return a placeholder for the string, unless it is empty or is one of the well-known strings in `kept`.

        `role` says what kind of string it is, such as "pod" or "namespace".
        """
        return text if text in kept or not text else self.names.placeholder(role, text)

    # Names of objects

    def name(self, text: str) -> str:
        """Rename a string. This is the general rule, for fields that don't need a specific one."""
        return self._rename("name", text)

    def node(self, text: str) -> str:
        """Rename a node."""
        return self.names.placeholder("node", text)

    def volume(self, text: str) -> str:
        """Rename a PersistentVolume."""
        return self.names.placeholder("volume", text)

    def slice(self, text: str) -> str:
        """Rename a ResourceSlice."""
        return self.names.placeholder("slice", text)

    def pool(self, text: str) -> str:
        """Rename a pool of devices."""
        return self.names.placeholder("pool", text)

    def driver(self, text: str) -> str:
        """Rename a DRA driver."""
        if text in public.DOMAINS:
            self.names.add_public_driver(text)
        return self._rename("driver", text, DEVICE_WORDS)

    def namespace(self, text: str) -> str:
        """Rename a namespace.

        A namespace's name is also the value of its `kubernetes.io/metadata.name` label, so both get the same new name.
        """
        return self.value(text) if INTEGER.fullmatch(text) else self._rename("namespace", text, public.VALUES)

    def pod(self, text: str) -> str:
        """Rename a pod.

        A name that starts with `kube-scheduler` or `kube-apiserver` keeps that prefix, because `kubedev why` uses these
        pods to detect the Kubernetes version.
        """
        match = re.match(CONTROL_PLANE, text)
        return (f"{match[0]}-" if match else "") + self._rename("pod", text)

    def container(self, text: str) -> str:
        """Rename a container."""
        return self._rename("container", text)

    def scheduler(self, text: str) -> str:
        """Rename a scheduler."""
        return self._rename("scheduler", text)

    def device(self, text: str) -> str:
        """Rename a device."""
        return self._rename("device", text)

    def uid(self, text: str) -> str:
        """Replace a UID."""
        return self.names.placeholder("uid", text)

    def replica_set(self, text: str) -> str:
        """Rename a ReplicaSet.

        A name of the form `DEPLOYMENT-HASH` keeps that form, so that kubedev can still recognize a rolling update.
        """
        deployment, _, suffix = text.rpartition("-")
        return f"{self.name(deployment)}-{self.value(suffix)}" if deployment and suffix else self.name(text)

    def request_path(self, text: str) -> str:
        """Rename a reference to a request in a ResourceClaim. It has the form `REQUEST` or `REQUEST/SUBREQUEST`."""
        return "/".join(map(self.name, text.split("/")))

    def image(self, text: str) -> str:
        """Rename an image on a node. The new name always has a tag, so that the scheduler doesn't append `:latest`."""
        match = re.search(rf"(?:^|/)({CONTROL_PLANE})[a-z0-9-]*:({VERSION.pattern})", text, re.ASCII)
        # `kubedev why` uses the kube-proxy image to notice that the system pods are missing from a dump.
        ending = "/kube-proxy:tag" if "kube-proxy" in text else ":tag"
        return self.names.placeholder("image", text) + (f"/{match[1]}:{match[2]}" if match else ending)

    def pod_image(self, text: str) -> str:
        """Rename a container's image. If a node's status lists the same image, both get the same new name."""
        return self.image(normalized_image_name(text))

    def volume_id(self, text: str) -> str:
        """Rename a disk. `aws://ZONE/vol-1` and `vol-1` are the same disk, and a malformed URL stays malformed."""
        if match := EBS_VOLUME.fullmatch(text):
            return self.name(match[1])
        return f"aws:///{self.name(text)}" if text.startswith("aws://") else self.name(text)

    def url(self, text: str) -> str:
        """Replace an extender's URL."""
        return f"http://{self.name(text)}.invalid"

    def address(self, text: str) -> str:
        """Replace a host port's IP address with one from a range that is reserved for tests."""
        if text == "0.0.0.0":
            return text
        self._address_count += 1
        return f"198.18.{self._address_count // 256 % 256}.{self._address_count % 256}"

    # Keys and values

    def domain(self, text: str) -> str:
        """Rename the part of a key before the slash. A `kubernetes.io` suffix stays, because it has special meaning."""
        suffix = ".kubernetes.io" if text.endswith("kubernetes.io") and text not in public.DOMAINS else ""
        return self._rename("domain", text, public.DOMAINS) + suffix

    def _rename_qualified(self, role: str, text: str) -> str:
        """Rename a `domain/name` string, but keep the prefixes and suffixes that affect scheduling."""
        domain, slash, name = text.rpartition("/")
        prefix = "attachable-volumes-" if name.startswith("attachable-volumes-") else ""
        suffix = ".shared" if name.endswith(".shared") else ""
        name = name.removeprefix(prefix).removesuffix(suffix)
        if not HARDWARE.fullmatch(name):
            name = self._rename(role, name, public.KEY_NAMES)
        invalid = INVALID_SUFFIX if qualified_name_problems(text) else ""
        return f"{self.domain(domain)}{slash}{prefix}{name}{suffix}{invalid}"

    def key(self, text: str) -> str:
        """Rename the key of a label or taint. Its domain and its name are kept or renamed separately."""
        return self._rename_qualified("key", text)

    def resource(self, text: str) -> str:
        """Rename a resource."""
        return self._rename_qualified("resource", text)

    def quota_key(self, text: str) -> str:
        """Rename what a ResourceQuota limits, such as `requests.nvidia.com/gpu`."""
        prefix = next(filter(text.startswith, ("requests.", "limits.", "count/")), "")
        return prefix + self.resource(text.removeprefix(prefix))

    def finalizer(self, text: str) -> str:
        """Rename a finalizer, unless it is the one that the scheduler adds to claims."""
        return text if text == "resource.kubernetes.io/delete-protection" else self.key(text)

    def provisioner(self, text: str) -> str:
        """Rename a provisioner, which is either a CSI driver or a name such as `kubernetes.io/aws-ebs`."""
        return self.key(text) if "/" in text else self.name(text)

    def provisioners(self, text: str) -> str:
        """Rename a comma-separated list of provisioners."""
        return ",".join(map(self.provisioner, text.split(",")))

    def value(self, text: str, role: str = "value") -> str:
        """Rename the value of a label or taint."""
        invalid = INVALID_SUFFIX if label_value_problems(text) else ""
        if INTEGER.fullmatch(text) and fits_int64(int(text)):
            self.label_numbers.add(text)
            return self.names.deferred_placeholder(lambda: self.label_numbers.replacements[text]) + invalid
        return self._rename(role, text, public.VALUES) + invalid

    def zone(self, text: str) -> str:
        """Rename a zone or region. A volume's label can list several, separated by `__`."""
        self.names.has_regional_disks |= "__" in text
        return "__".join(self.value(zone, "zone") for zone in text.split("__"))

    def hardware_number(self, text: str) -> str:
        """Keep a number that describes hardware, such as a GPU count. Replace it if it is implausibly large."""
        if not (text.isascii() and text.isdigit() and len(text) < 19):
            return self.value(text)
        if int(text) < LARGE_LABEL:
            return text
        self.label_numbers.add(text)
        return self.names.deferred_placeholder(
            lambda: str(LARGE_LABEL + int(self.label_numbers.replacements[text]))
        )

    def rule_for_label(self, key: str) -> str:
        """Return the name of the rule for a label's values."""
        if key in public.NUMERIC_LABELS:
            return "hardware_number"
        return "zone" if key.endswith(ZONE_KEYS) else "value"

    # Devices

    def device_word(self, text: str, role: str = "value") -> str:
        """Rename a string that appears in a device's attributes or in a CEL selector."""
        return self._rename(role, text, DEVICE_WORDS)

    def attribute(self, text: str) -> str:
        """Rename a device's attribute or capacity."""
        domain, slash, name = text.rpartition("/")
        return f"{self.device_word(domain, 'domain')}{slash}{self.device_word(name, 'attribute')}"

    def attribute_version(self, text: str) -> str:
        """Keep the `MAJOR.MINOR.PATCH` part of a device's version attribute, and rename any suffix."""
        match = VERSION.match(text)
        rest = text[match.end() :] if match else text
        if match and rest[:1] in ("", "-", "+"):
            return match[0] + rest[:1] + (self.names.placeholder("value", rest) if rest else "")
        return self.names.placeholder("value", text)

    def mask_large_number(self, number: int) -> int:
        """Return a small integer unchanged. Replace a large one, because it might be a serial number.

        The same number always gets the same replacement.
        """
        return (
            number
            if abs(number) < LARGE_ATTRIBUTE
            else self._masked_numbers.setdefault(number, LARGE_ATTRIBUTE + len(self._masked_numbers))
        )

    # Strings that Kubernetes defines

    def enum(self, text: str) -> str:
        """Keep a value that Kubernetes defines, such as `NoSchedule`. Rename any other value."""
        return self._rename("name", text, public.ENUMS)

    def reason(self, text: str) -> str:
        """Keep a pod's `status.reason`. If it is `OutOf` plus a private resource name, rename that resource."""
        if text.startswith("OutOf") and text != "OutOf":
            return "OutOf" + self.resource(text.removeprefix("OutOf"))
        return self.enum(text)

    def api_version(self, text: str) -> str:
        """Keep the API version of a built-in kind."""
        return text if text in public.API_VERSIONS else f"{self.name(text)}.example/v1"

    def kubelet_version(self, text: str) -> str:
        """Keep a kubelet's version number, and `-gke` or `-eks`. `v1.32.1-gke.100` becomes `v1.32.1-gke`."""
        match = VERSION.match(text) or re.match(r"v?\d\.\d{1,3}(?!\d)", text, re.ASCII)
        vendor = re.search(r"-(gke|eks)\b", text)
        return match[0] + (vendor[0] if vendor else "") if match else self.name(text)

    def time(self, text: str) -> str:
        """Keep a timestamp."""
        return _require_format(TIME.fullmatch, text, "a timestamp")

    def amount(self, text: str) -> str:
        """Keep a quantity."""
        return _require_format(AMOUNT.fullmatch, text.strip(), "a quantity such as 500m or 2Gi")

    def digits(self, text: str) -> str:
        """Keep a revision number."""
        return text if text.isascii() and text.isdigit() else self.name(text)

    def setting(self, text: str) -> str:
        """Keep a quantity, percentage, duration or list of CPUs in a configuration."""
        return text if SETTING.fullmatch(text) else self.enum(text)


def _require_format(matches: Callable[[str], Any], text: str, expected: str) -> str:
    """Return the text if it has the expected format, and raise WrongValueError otherwise."""
    if not matches(text):
        raise WrongValueError(expected)
    return text
