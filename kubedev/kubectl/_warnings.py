"""Sum up what kubedev ignores in a manifest, in a few lines however large the manifest is."""

import re
from collections.abc import Iterable, Iterator, Sequence

from kubedev.api._field_support import NOTES, Ignored
from kubedev.api._words import join_words
from kubedev.api.parsing.kinds import name_of
from kubedev.api.parsing.yaml_reader import DuplicateKeyError, YAMLError
from kubedev.kubectl.objects.values import Json
from kubedev.kubectl.resources import BY_KIND

MAX_NOTES = 3
"""The number of notes that are printed in full. One more line names what the others are about."""
CARRIAGE_RETURNS = (
    "The lines of {} end in carriage returns, so real kubectl would miss each --- after one and skip the objects "
    "that follow. kubedev read them all."
)


def ignored_warnings(ignored: Iterable[Ignored], skipped: Sequence[Json] = ()) -> Iterator[str]:
    """Yield the warnings about ignored fields and references, and about the objects that were skipped."""
    if skipped:
        yield skipped_warning(skipped)
    reported = {f'the {document["kind"]} "{name_of(document)}"' for document in skipped}
    by_note: dict[str, list[str]] = {}
    for note, what in sorted(dict.fromkeys(ignored), key=lambda one: NOTES.index(one.note)):
        if what not in reported:
            by_note.setdefault(note, []).append(what)
    notes = list(by_note)
    in_full = notes if len(notes) == MAX_NOTES + 1 else notes[:MAX_NOTES]
    yield from (f"kubedev ignores {listed(by_note[note], 3)}. {note}" for note in in_full)
    if others := [by_note[note][0] for note in notes[len(in_full) :]]:
        yield f"kubedev also ignores {listed(others, len(NOTES))}, which a real cluster acts on."


def skipped_warning(skipped: Sequence[Json]) -> str:
    """Return the warning about objects whose kinds aren't simulated."""
    # A custom resource can have the same kind as a built-in one, as Volcano's Job does.
    kinds = [
        f"{one['apiVersion']} {one['kind']}"
        if one["kind"] in BY_KIND and "/" in one["apiVersion"]
        else one["kind"]
        for one in skipped
    ]
    if len(skipped) == 1:
        return f'The {kinds[0]} "{name_of(skipped[0])}" was skipped, because kubedev doesn\'t simulate this kind.'
    names = [f'{kind} "{name_of(one)}"' for kind, one in zip(kinds, skipped, strict=True)]
    summary = listed(names if len(names) <= 3 else list(dict.fromkeys(kinds)), 10)
    return f"{len(skipped)} objects were skipped, because kubedev doesn't simulate their kinds: {summary}."


def duplicate_key_warnings(source: str, errors: Iterable[YAMLError]) -> Iterator[str]:
    """Yield one warning that names a file's repeated keys, if it has any."""
    keys = dict.fromkeys(
        f'"{error.key}"' + (f" (line {error.line})" if error.line else "")
        for error in errors
        if isinstance(error, DuplicateKeyError)
    )
    if keys:
        yield f"{source} repeats {listed(list(keys), 3)}. Like real kubectl, kubedev only uses a key's last value."


def merged_notes(notes: Iterable[tuple[str, str]]) -> Iterator[str]:
    """Yield one of the notes that only differ in their names. Each item has an object's name and a note about it."""
    alike: dict[str, list[str]] = {}
    for name, note in dict.fromkeys(notes):
        alike.setdefault(re.sub(r'".*"', "", note.replace(f" {name} ", " ", 1)), []).append(note)
    for first, *others in alike.values():
        yield f"{first.removesuffix('.')}. The same goes for {len(others)} more." if others else first


def listed(names: Sequence[str], limit: int) -> str:
    """Join names as in "a, b and 2 more"."""
    shown = [*names[:limit], f"{len(names) - limit} more"] if len(names) > limit else list(names)
    return join_words(shown)
