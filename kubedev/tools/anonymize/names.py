"""Choose a made-up replacement for every private string in a dump, which is a saved copy of a cluster's objects.

Each string is registered with a role, which says what kind of thing the string names. The role becomes the start of the
replacement, so a node might become `node07`.

Replacements must sort like the originals, so they can't be chosen until the whole dump has been read. Until then, each
string is represented by a placeholder such as `~17~`. That lets us serialize an object as soon as we have copied it.
"""

from collections.abc import Callable
from itertools import groupby, pairwise

from kubedev.tools.anonymize.public_names import DOMAINS

__all__ = ["PLACEHOLDER_DELIMITER", "Names", "NumberRanks"]

PLACEHOLDER_DELIMITER = "~"
"""The character on both sides of a placeholder. It never appears in a string that is kept."""
ORDERED_ROLES = ("node", "volume", "driver", "pool", "slice")
"""The scheduler breaks ties by sorting the names that have these roles. A different order could change its decision."""
ROLES = (
    *ORDERED_ROLES,
    *("namespace", "pod", "scheduler", "zone", "domain", "resource", "device", "attribute", "container"),
    *("name", "key", "value", "uid", "image"),
)
"""All roles. If a string has several, its replacement uses the one that comes first here."""


class Names:
    """A one-to-one mapping from private strings to made-up ones, such as `node07`.

    Most made-up names have only letters and digits, which makes them valid everywhere, even as CEL identifiers.
    `problems` lists the ways in which the renaming might change the scheduler's decision.
    """

    def __init__(self) -> None:
        self.replacements: dict[str, str] = {}
        self.has_regional_disks = False
        self.problems: list[str] = []
        self._roles: dict[str, set[str]] = {role: set() for role in ROLES}
        self._derived: dict[str, tuple[str, str, str]] = {}
        self._unresolved: list[str | Callable[[], str]] = []
        self._resolved: dict[str, str] = {}

    def placeholder(self, role: str, text: str) -> str:
        """Register a private string, and return a placeholder for its replacement."""
        self._roles[role].add(text)
        return self.deferred_placeholder(text)

    def deferred_placeholder(self, source: str | Callable[[], str]) -> str:
        """Return a new placeholder, and record where its text will come from once the names are chosen.

        `source` is either a registered string, whose replacement is used, or a function that returns the text.
        """
        self._unresolved.append(source)
        return f"{PLACEHOLDER_DELIMITER}{len(self._unresolved) - 1}{PLACEHOLDER_DELIMITER}"

    def register_derived_name(self, first: str, second: str, suffix: str = "") -> None:
        """Record that Kubernetes builds a name as `f"{first}-{second}{suffix}"`.

        The name's replacement is then built in the same way, from the replacements for `first` and `second`.
        """
        parts = (first, second, suffix)
        if self._derived.setdefault(f"{first}-{second}{suffix}", parts) != parts:
            self.problems.append(
                "Two generated volume claims have the same name, so one of them may not be found."
            )

    def choose(self) -> None:
        """Choose all the replacements. Call this once, after the last string has been registered."""
        groups: dict[str, set[str]] = {}
        for role, texts in self._roles.items():
            # Ordered roles that overlap, such as nodes and their pools, must be numbered together.
            overlapping = (other for other in groups if role in ORDERED_ROLES and groups[other] & texts)
            groups.setdefault(next(overlapping, role), set()).update(texts)
        for role, texts in groups.items():
            ordered = sorted(texts - self.replacements.keys() - (DOMAINS if role == "driver" else set()))
            width = len(str(len(ordered)))
            self.replacements.update(
                {text: f"{role}{number:0{width}}" for number, text in enumerate(ordered, 1)}
            )
        self._keep_driver_order()
        if self.has_regional_disks:
            self._group_zones()
        for text, (first, second, suffix) in sorted(self._derived.items(), key=lambda item: len(item[0])):
            self.replacements[text] = f"{self.name(first)}-{self.name(second)}{suffix}"
        for role in ORDERED_ROLES:
            if any(one >= other for one, other in pairwise(map(self.name, sorted(self._roles[role])))):
                self.problems.append(
                    f"The order of the {role} names changed, so ties may be broken differently."
                )
        self._resolved = {
            str(index): self.replacements[source] if isinstance(source, str) else source()
            for index, source in enumerate(self._unresolved)
        }
        self._unresolved.clear()

    def add_public_driver(self, text: str) -> None:
        """Register a well-known driver, which isn't renamed.

        A private driver that sorts before or after this one gets a replacement that sorts the same way.
        """
        self._roles["driver"].add(text)

    def _keep_driver_order(self) -> None:
        """Add prefixes so that renamed drivers still sort in the same order relative to the public drivers.

        The order matters because the allocator tries drivers in alphabetical order.
        """
        if self._roles["driver"] & DOMAINS:
            prefix = "a."
            for text in sorted(self._roles["driver"]):
                if text in DOMAINS:
                    prefix = f"{text}.then."
                else:
                    self.replacements[text] = prefix + self.replacements[text]

    def _group_zones(self) -> None:
        """Give zones in the same region a common prefix, as in `region-1-zone2`.

        Kubernetes finds the region of a regional GCE disk by dropping the last part of a name like `us-central1-a`.
        """
        zones = sorted(zone for zone in self._roles["zone"] if zone.count("-") == 2)
        for number, (_, members) in enumerate(groupby(zones, lambda zone: zone.rpartition("-")[0]), 1):
            for zone in members:
                self.replacements[zone] = f"region-{number}-{self.replacements[zone]}"

    def resolve(self, placeholder: str, text: str) -> None:
        """Set what a placeholder stands for, after the names have been chosen."""
        self._resolved[placeholder.strip(PLACEHOLDER_DELIMITER)] = text

    def name(self, text: str) -> str:
        """Return the replacement for a string, or the string itself if it has none."""
        return self.replacements.get(text, text)

    def fill(self, text: str) -> str:
        """Replace the placeholders in a string. The string may be JSON, because no replacement needs escaping."""
        parts = text.split(PLACEHOLDER_DELIMITER)
        parts[1::2] = map(self._resolved.__getitem__, parts[1::2])
        return "".join(parts)


class NumberRanks:
    """Replaces integers with their rank, so 500 and 9000 become 1 and 2.

    This hides values such as account numbers, but keeps the selector operators `Gt` and `Lt` working.
    """

    def __init__(self) -> None:
        self._texts: set[str] = set()
        self.replacements: dict[str, str] = {}

    def add(self, text: str) -> None:
        """Register an integer, written as a string."""
        self._texts.add(text)

    def choose(self) -> None:
        """Choose the replacements. `7` and `07` stay equal as numbers and different as strings."""
        for rank, (_, spellings) in enumerate(groupby(sorted(sorted(self._texts), key=int), int), 1):
            self.replacements.update({text: "0" * zeros + str(rank) for zeros, text in enumerate(spellings)})
