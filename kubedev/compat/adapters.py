"""Adapters for released calls and members that have changed by more than a name.

`kubedev.compat.renames` says where each one applies. An adapter of parameters takes the current function or class, and
returns what outside code gets instead. The others are members of a class.
"""

import json
import sys
from collections.abc import Callable, Mapping, Sequence
from functools import wraps
from typing import Any

from kubedev.compat.members import accepting, pairs, with_keywords

Arguments = tuple[tuple[Any, ...], dict[str, Any]]


def _converting(method: str, *old_names: str) -> Callable[[Callable[..., Arguments]], Callable[[Any], Any]]:
    """Make an adapter from a function that converts a call's arguments. `method` is "" for a plain function."""

    def decorate(convert: Callable[..., Arguments]) -> Callable[[Any], Any]:
        def adapt(current: Any) -> Any:
            function = getattr(current, method) if method else current

            @wraps(function)
            def wrapper(*args: Any, **kwargs: Any) -> Any:
                args, kwargs = convert(*args, **kwargs)
                return function(*args, **kwargs)

            if not method:
                return with_keywords(wrapper, *old_names)
            setattr(current, method, with_keywords(wrapper, *old_names))
            return current

        return adapt

    return decorate


def _named(names: str, args: Sequence[Any], kwargs: Mapping[str, Any], renamed: str = "") -> dict[str, Any]:
    """Return a call's arguments by name. `names` are those of the positional ones, and `renamed` is applied last."""
    named = dict(zip(names.split()[: len(args)], args, strict=True), **kwargs)
    old = {current: named.pop(name) for name, current in pairs(renamed).items() if name in named}
    return named | old


@_converting("", "limited")
def read_bytes(*args: Any, **kwargs: Any) -> Arguments:
    named = _named("path limit", args, kwargs, "limited=limit")
    if isinstance(named.get("limit"), bool):
        named["limit"] = None if named["limit"] else sys.maxsize
    return (), named


def read_object(values: Mapping[str, Any], known: Any, number: int, claims: bool) -> list[Any]:
    """Decode an object. If it only has a `generateName`, then `number` completes its name."""
    from kubedev.api.parsing.decode_object import decode_object

    metadata = values.get("metadata") or {}
    if not metadata.get("name") and metadata.get("generateName"):
        values = {**values, "metadata": {**metadata, "name": f"{metadata['generateName']}{number}"}}
    return list(decode_object(values, known, claims))


@_converting("", "numa")
def run_on_terminal(*args: Any, **kwargs: Any) -> Arguments:
    from kubedev.kubelet.config import KubeletConfig
    from kubedev.kubelet.config_file import KubeletConfiguration
    from kubedev.tools.kubelet.flags import with_numa_nodes

    named = _named(
        "directory configuration pod_resources plugins_registry", args, kwargs, "numa=configuration"
    )
    if isinstance(numa := named.get("configuration"), int):
        named["configuration"] = KubeletConfiguration(with_numa_nodes(KubeletConfig(), numa))
    return (), named


@_converting("")
def rpc_error(error: Any, socket: str = "") -> Arguments:
    return (error, socket), {}


@_converting("send", "plugin")
def memory_client(self: Any, devices: Any = (), plugin: Any = None) -> Arguments:
    plugin = plugin or devices
    return (self, plugin.state.devices if hasattr(plugin, "state") else devices), {}


def world(cls: Any) -> Any:
    """With `recorded`, `open` also resumes the operations that were in progress."""
    current = cls.open

    def open_and_resume(self: Any, post: Any, state: Any, recorded: Any = None) -> None:
        current(self, post, state)
        if recorded is not None:
            self.resume_operations(state, recorded)

    cls.open = open_and_resume
    return cls


def kubelet_config(cls: Any) -> Any:
    """Show the keyword that `kubedev.compat.arguments` accepts."""
    with_keywords(cls.__init__, "reserved_cpu")
    return cls


def branches(_: type) -> type:
    from kubedev.compat.lab_members import AnyBranches

    return AnyBranches


@_converting("__init__", "samples")
def panel(self: Any, lab: Any, *args: Any, samples: Any = None, **kwargs: Any) -> Arguments:
    if args and isinstance(args[0], Mapping):
        samples, args = args[0], args[1:]
    if samples is not None:
        lab._sample_texts = {name: path.read_text("utf-8") for name, path in samples.items()}
    return (self, lab, *args), kwargs


@_converting("__init__", "named")
def cell_layout(self: Any, *args: Any, **kwargs: Any) -> Arguments:
    has_pitch = "pitch" in kwargs or len(args) + len(kwargs) > 5
    names = f"size {'pitch' * has_pitch} rows row_height has_room_for_names groups"
    named = _named(names, args, kwargs, "named=has_room_for_names")
    return (self,), {"pitch": named.get("size"), **named}


@_converting("__init__", "what", "came", "cut")
def wait_result(self: Any, *args: Any, **kwargs: Any) -> Arguments:
    named = _named("name seconds reacted cut", args, kwargs, "what=name came=reacted")
    if named.pop("cut", False):
        raise ValueError(
            "a wait that was cut short has no result, so leave it out instead of passing cut=True"
        )
    return (self,), named


never_cut_short = property(lambda self: False)


@_converting("__init__", "alone", "needs")
def outline(self: Any, *args: Any, **kwargs: Any) -> Arguments:
    named = _named("name title minutes prerequisites summary sections", args, kwargs, "needs=summary")
    if isinstance(
        named.get("prerequisites"), int
    ):  # That position held the minutes for someone who works alone.
        named["alone"] = named.pop("prerequisites")
    if "alone" in named:
        named["minutes"] = named.pop("alone")
    return (self,), {"prerequisites": (), **named}


@_converting("__init__")
def limits_run(self: Any, *args: Any, **kwargs: Any) -> Arguments:
    if "peak" in kwargs or len(args) > 10:
        return (self, *args), kwargs
    named = _named(
        "ran wanted quota done free memory memory_limit killed cpu_words memory_words", args, kwargs
    )
    peak = max(named["memory"], default=0)
    return (self,), {"most": max(named["wanted"], default=0), "most_memory": peak, "peak": peak, **named}


def _directories(directory: Any, folder: str = "") -> Any:
    from kubedev.tools.check_plugin.directories import Directories

    return Directories(directory, folder=folder) if isinstance(directory, str) else directory


@_converting("__init__", "directory", "tell")
def fake_kubelet(self: Any, *args: Any, **kwargs: Any) -> Arguments:
    named = _named("directories post call_timeout", args, kwargs, "directory=directories tell=post")
    return (self,), named | {"directories": _directories(named.get("directories"))}


@_converting("__init__", "directory", "folder", "done", "says")
def plugin_observer(self: Any, *args: Any, **kwargs: Any) -> Arguments:
    has_folder = len(args) > 3 and isinstance(args[3], str)
    names = f"resource directories command {'folder' * has_folder} limits on_stage on_progress"
    named = _named(names, args, kwargs, "directory=directories done=on_stage says=on_progress")
    named["directories"] = _directories(named.get("directories"), named.pop("folder", ""))
    return (self,), named


def dump(cls: Any) -> Any:
    current = accepting(
        cls.__init__, pairs("whole=pod_documents versions=kubelet_versions maker=object_builder")
    )

    @wraps(current)
    def init(self: Any, *args: Any, _seen: Any = (), **kwargs: Any) -> None:
        current(self, *args, **kwargs)
        vars(self.skipped)["seen"] = dict(_seen)

    cls.__init__ = with_keywords(init, "_seen")
    return cls


def newer(self: Any, kind: str, key: str, version: str, source: str) -> bool:
    """Return whether a document replaces the one that this method last accepted for the same object."""
    seen = vars(self.skipped).setdefault("seen", {})  # A `Dump` has slots, so its counter keeps the versions.
    before = seen.get((kind, key))
    is_newer = before is None or not (before.isdigit() and version.isdigit()) or int(version) >= int(before)
    if before is not None:
        kept = "this copy" if is_newer else "the earlier copy"
        self.notes.append(f"{kind} {key.removeprefix('/')} appears twice ({source}), and {kept} is used")
    if is_newer:
        seen[kind, key] = version
    return is_newer


@property  # type: ignore[misc]
def providers(self: Any) -> Any:
    from kubedev.kubelet.topology.providers import PROVIDERS

    return PROVIDERS


def end_table(self: Any, verdicts: Any, words: Sequence[str]) -> None:
    self.finish(verdicts, words, "")


def follow(self: Any, number: int, socket: str, known: Any = None) -> None:
    """Open a ListAndWatch stream. Its first list isn't reported if it equals `known`."""
    expected = [known]

    def post(event: Any) -> None:
        is_known = expected and getattr(event, "devices", "") == expected.pop()
        (self.mark_handled if is_known else self._post)(event)

    if known is None:
        self.open_stream(number, socket)
    else:
        self._start_stream(number, self._newest_connection(socket), post)


def is_public_key(self: Any, key: str) -> bool:
    """Return whether a label key that the anonymizer has learned is kept as it is."""
    return anonymized_key(self, key) == key


def anonymized_key(self: Any, key: str) -> str:
    return str(self._copier.replacements("key", "resource").get(key, key))


def anonymized_label(self: Any, key: str, value: str) -> str:
    return str(self._copier.replacements(self._copier.rules.rule_for_label(key)).get(value, value))


def anonymized_text(self: Any, message: str) -> str:
    from kubedev.tools.anonymize.messages import anonymize_message

    keys, values = self._copier.replacements("key", "resource"), self._copier.replacements("value")
    return anonymize_message(message, self._names.replacements, keys, values)


def anonymized(self: Any, value: Any, field: str = "") -> Any:
    """Return the anonymized copy of objects, labels or a string that the anonymizer has learned."""
    from kubedev.tools.anonymize.anonymizer import is_on_allow_list

    if isinstance(value, str):
        is_key = field in ("key", "topologyKey")
        return self.key(value) if is_key else self.text(value) if field == "message" else self.name(value)
    if not isinstance(value, Mapping):
        return [anonymized(self, one, field) for one in value] if isinstance(value, Sequence) else value
    if field in ("labels", "matchLabels", "nodeSelector"):
        return {self.key(key): self.label(key, one) for key, one in value.items()}
    if "kind" not in value:
        raise ValueError(
            "written() needs the object's kind to know what is private, so pass the whole object"
        )
    copy = {"apiVersion": value.get("apiVersion", "v1"), "kind": value["kind"]}
    if is_on_allow_list(value):
        copy |= self._copier.rule(value["kind"])(dict(value))
    if self._names._unresolved:
        raise ValueError(
            "an object has names that weren't learned: pass all objects to a new Anonymizer's learn()"
        )
    return json.loads(self._names.fill(self._encode(copy)))
