"""The exercise for lab 14 in which the student writes a device plugin for a made-up accelerator card.

Each check takes the student's class. It returns None if the class passes, and otherwise a sentence that says what
is wrong.
"""

from collections.abc import Callable, Mapping
from copy import deepcopy
from typing import Any

from kubedev.api.names import is_extended_resource_name
from kubedev.cluster.check_plugin import run_in_memory_checks
from kubedev.core.custom_plugin import CustomPlugin
from kubedev.core.plugin import from_custom_plugin
from kubedev.lab import Checklist, Requirement
from kubedev.lab.teaching.source import format_value

__all__ = ["AcmePlugin", "Cards", "format_as_code", "make_cards", "plugin_checklist"]

Cards = dict[str, dict[str, str]]
"""The device file ("path") and the "status" of each card, by serial number."""
_PluginClass = Callable[[Cards], Any]


class AcmePlugin:
    resource = "acme.example/npu"

    def __init__(self, cards: Cards) -> None:
        self.cards = cards

    def get_device_plugin_options(self) -> dict[str, bool]:
        return {}

    def list_and_watch(self) -> list[dict[str, str]]:
        return [
            {"id": serial, "health": "Healthy" if card["status"] == "ok" else "Unhealthy"}
            for serial, card in self.cards.items()
        ]

    def allocate(self, device_ids: list[str]) -> dict[str, Any]:
        # An unknown ID raises KeyError here.
        paths = [self.cards[serial]["path"] for serial in device_ids]
        return {
            "envs": {"ACME_VISIBLE_DEVICES": ",".join(device_ids)},
            "devices": [{"host_path": path, "container_path": path, "permissions": "rw"} for path in paths],
        }


def make_cards() -> Cards:
    """Return the cards to test with. They differ from the notebook's cards, so that a hard-coded answer fails."""
    statuses = {"K7": "ok", "B2": "overheated", "M5": "ok", "C9": "no link", "F4": "ok"}
    return {
        serial: {"path": f"/dev/acme{3 * number % 5}", "status": status}
        for number, (serial, status) in enumerate(statuses.items())
    }


def format_as_code(value: object) -> str:
    """Format a value from the student's code as inline code for a sentence, shortened to 300 characters."""
    text = format_value(value, 10_000).replace("`", "'")
    if len(text) > 300:
        text = f"{text[:300]}…"
    return f"`{text}`"


def _check_resource(cls: _PluginClass) -> str | None:
    resource = getattr(cls(make_cards()), "resource", None)
    if isinstance(resource, str) and is_extended_resource_name(resource):
        return None
    return f"`resource` is {format_as_code(resource)}, which the kubelet would reject."


def _check_options(cls: _PluginClass) -> str | None:
    options = cls(make_cards()).get_device_plugin_options()
    optional = ("pre_start_required", "get_preferred_allocation_available")
    if isinstance(options, dict) and all(
        key in optional and enabled is False for key, enabled in options.items()
    ):
        return None
    return f"`get_device_plugin_options()` returned {format_as_code(options)}, but it should return `{{}}`."


def _list_problem(plugin: Any, cards: Cards, *, check_health: bool) -> str | None:
    """Describe what is wrong with the plugin's device list, or return None if nothing is."""
    listed = plugin.list_and_watch()
    if hasattr(listed, "__next__"):
        return "`list_and_watch()` is a generator. Use `return`, not `yield`."
    if not isinstance(listed, list) or not all(
        isinstance(device, dict) and device.keys() == {"id", "health"} for device in listed
    ):
        return (
            f"`list_and_watch()` returned {format_as_code(listed)}, but it should return a list of dicts "
            'with the keys `"id"` and `"health"`.'
        )
    ids = [device["id"] for device in listed]
    if sorted(ids, key=str) != sorted(cards):
        return f"The node has the cards {format_as_code(list(cards))}, but you listed {format_as_code(ids)}."
    if not check_health:
        return None
    for device in listed:
        status = cards[device["id"]]["status"]
        expected = "Healthy" if status == "ok" else "Unhealthy"
        if device["health"] != expected:
            return (
                f"Card {device['id']} has the status {format_as_code(status)}. "
                f"You reported {format_as_code(device['health'])} instead of {format_as_code(expected)}."
            )
    return None


def _check_health_changes(cls: _PluginClass) -> str | None:
    cards = make_cards()
    plugin = cls(cards)
    first = plugin.list_and_watch()
    snapshot = deepcopy(first) if isinstance(first, list) else first
    cards["K7"]["status"], cards["B2"]["status"] = "overheated", "ok"
    if problem := _list_problem(plugin, cards, check_health=True):
        return f"We made K7 fail and B2 recover. {problem}"
    return None if first == snapshot else "The second call changed the list that the first call had returned."


def _response_problem(plugin: Any, ids: list[str], key: str) -> str | None:
    """Describe what is wrong with one part ("envs" or "devices") of the response to `allocate(ids)`, if anything."""
    response, call_text = plugin.allocate(list(ids)), f"`allocate({format_value(ids)})`"
    if not isinstance(response, dict) or not {key} <= response.keys() <= {"envs", "devices"}:
        return (
            f"{call_text} returned {format_as_code(response)}, "
            'but it should return a dict with `"envs"` and `"devices"`.'
        )
    actual, expected = response[key], AcmePlugin(make_cards()).allocate(ids)[key]
    if key == "envs":
        if isinstance(actual, Mapping) and all(isinstance(t, str) for pair in actual.items() for t in pair):
            visible = actual.get("ACME_VISIBLE_DEVICES", "")
            if sorted(visible.split(",")) == sorted(ids):
                return None
    elif (
        isinstance(actual, list) and len(actual) == len(ids) and all(device in actual for device in expected)
    ):
        return None
    return f'For {call_text}, `"{key}"` is {format_as_code(actual)}. We expected {format_as_code(expected)}.'


def _check_allocate_response(cls: _PluginClass, key: str) -> str | None:
    problems = (_response_problem(cls(make_cards()), ids, key) for ids in (["M5"], ["F4", "K7"]))
    return next(filter(None, problems), None)


def _check_repeated_allocation(cls: _PluginClass) -> str | None:
    plugin = cls(make_cards())
    problems = (_response_problem(plugin, ["K7"], key) for key in ("envs", "devices", "envs"))
    return next(filter(None, problems), None)


def _check_unknown_id(cls: _PluginClass) -> str | None:
    plugin = cls(make_cards())
    plugin.allocate(["K7"])  # Try a valid ID first, so that a plugin that always raises doesn't pass.
    try:
        response = plugin.allocate(["K7", "Z0"])
    except Exception:
        return None
    return f"The node has no card Z0, but `allocate()` returned {format_as_code(response)} for it."


def _check_with_kubelet(cls: _PluginClass) -> str | None:
    verdicts, _ = run_in_memory_checks(from_custom_plugin(CustomPlugin(lambda: cls(make_cards()))))
    failed = (verdict for verdict in verdicts if verdict.outcome == "broken")
    return next(
        (f"The check `{failure.duty.key}` failed: {format_as_code(failure.seen)}" for failure in failed), None
    )


class _HidesFailedCards(AcmePlugin):
    def list_and_watch(self) -> list[dict[str, str]]:
        return [device for device in super().list_and_watch() if device["health"] == "Healthy"]


class _CopiesTheCards(AcmePlugin):
    def __init__(self, cards: Cards) -> None:
        self.cards = deepcopy(cards)


class _UsesOnlyTheFirstCard(AcmePlugin):
    def allocate(self, device_ids: list[str]) -> dict[str, Any]:
        return super().allocate(device_ids[:1])


def plugin_checklist() -> Checklist:
    """Return the requirements for the student's class, in the order in which the student writes the methods."""
    return Checklist(
        solution=AcmePlugin,
        requirements=[
            Requirement(
                "`resource` is a valid resource name.",
                _check_resource,
                "It needs a lowercase domain, a slash and a name, such as `acme.example/npu`.",
            ),
            Requirement(
                "`get_device_plugin_options` asks for no optional calls.",
                _check_options,
                "Return an empty dict.",
            ),
            Requirement(
                "`list_and_watch` lists every card by its serial number.",
                lambda cls: _list_problem(cls(make_cards()), make_cards(), check_health=False),
                "Loop over `self.cards.items()`. Should a failed card be missing, or listed as unhealthy?",
            ),
            Requirement(
                "Each card is `Healthy` or `Unhealthy`.",
                lambda cls: _list_problem(cls(make_cards()), make_cards(), check_health=True),
                'Only the status `"ok"` means healthy. `Healthy` and `Unhealthy` are case-sensitive.',
            ),
            Requirement(
                "The list changes when a card fails or recovers.",
                _check_health_changes,
                "Build a new list from `self.cards` on every call.",
            ),
            Requirement(
                "`allocate` sets `ACME_VISIBLE_DEVICES`.",
                lambda cls: _check_allocate_response(cls, "envs"),
                "An environment variable holds one string. How can you join the IDs with commas?",
            ),
            Requirement(
                "`allocate` gives the container each card's device file.",
                lambda cls: _check_allocate_response(cls, "devices"),
                'The path of a card is `self.cards[serial]["path"]`. Use it both on the host and in the container.',
            ),
            Requirement(
                "A card can be allocated again.",
                _check_repeated_allocation,
                "Does the plugin ever find out that a pod has finished with a card?",
            ),
            Requirement(
                "`allocate` raises an exception for an unknown ID.",
                _check_unknown_id,
                "What happens if you look the ID up with `self.cards[serial]`?",
            ),
            Requirement("A simulated kubelet can register and use the plugin.", _check_with_kubelet),
        ],
        mistakes=[_HidesFailedCards, _CopiesTheCards, _UsesOnlyTheFirstCard],
    )
