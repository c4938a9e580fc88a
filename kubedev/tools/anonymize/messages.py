"""Anonymize the messages in a pod's status, word by word.

This is part of `kubedev anonymize`, which removes private names from a dump (a saved copy of a cluster's objects).
"""

import re
from collections.abc import Mapping

from kubedev.tools.anonymize import public_names as public

__all__ = ["REDACTED", "anonymize_message"]

REDACTED = "redacted"
MESSAGE_PIECE = re.compile(
    r"""\{(?P<key>[^\s{}]+):\ (?P<value>[^\s{}]*)\}
    |"(?P<quoted>[^"\s]*)"
    |(?P<amount>\b(?:requested|used|capacity):\ [0-9]+\b(?![.:][0-9]))
    |(?P<prefix>\b(?:request|class|Insufficient|resourceclaim)\ )?(?P<word>[^\s"(){}\[\],;]*[^\s"(){}\[\],;.:])
    |(?P<other>[^ (){}\[\],;.:])""",
    re.VERBOSE,
)
"""Matches one piece of a message. In order, the alternatives are:

- a taint, such as `{gpu: true}`
- a quoted name
- a resource amount, such as `requested: 4`
- a word with an optional prefix. The word after a prefix is usually a name, like `cpu` in `Insufficient cpu`.
- any other character, except for spaces and harmless punctuation
"""
COUNT = re.compile(r"[0-9]{1,4}(/[0-9]{1,5})?")
"""Matches a count of nodes, such as `3` or `0/24`."""
PUBLIC = public.VALUES | public.KEY_NAMES | public.ENUMS


def anonymize_message(
    message: str, names: Mapping[str, str], keys: Mapping[str, str], values: Mapping[str, str]
) -> str:
    """Keep Kubernetes' own words, replace the names that occur in the dump, and redact everything else.

    Each mapping goes from an original string to its replacement. `keys` has taint keys and resource names, `values`
    has taint values, and `names` has all the other strings.
    """

    def rename(text: str) -> str:
        if text in keys or text in names:
            return keys.get(text) or names[text]
        if text in PUBLIC or not text:
            return text
        parts = [names.get(part) or (part if part in PUBLIC else REDACTED) for part in text.split("/")]
        return "/".join(parts)

    def replace(match: re.Match[str]) -> str:
        if match["key"]:
            return f"{{{rename(match['key'])}: {values.get(match['value']) or rename(match['value'])}}}"
        if match["quoted"] is not None:
            return f'\\"{rename(match["quoted"])}\\"'  # the result goes straight into a JSON string
        if match["amount"]:
            return match[0]
        if match["other"]:
            return " "
        prefix, word = match["prefix"] or "", match["word"]
        is_name = bool(prefix) and (word in keys or word in names)
        if not is_name and (word in public.MESSAGE_WORDS or word in public.ENUMS or COUNT.fullmatch(word)):
            return prefix + word
        return prefix + rename(word)

    return MESSAGE_PIECE.sub(replace, message)
