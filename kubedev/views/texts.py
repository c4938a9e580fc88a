"""Look up user-facing text by key.

The text is in `texts/en.toml`. Text that only notebooks from earlier releases need is in `compat/texts.toml`.
"""

import tomllib
import warnings
from pathlib import Path

__all__ = ["TEXTS", "MissingTextWarning", "templates", "ui_text"]

FILE = Path(__file__).parents[1] / "texts" / "en.toml"
COMPAT_FILE = Path(__file__).parents[1] / "compat" / "texts.toml"

TEXTS: dict[str, str] = {
    key: text for file in (COMPAT_FILE, FILE) for key, text in tomllib.loads(file.read_text("utf-8")).items()
}
"""The templates by key, in the syntax of `str.format`."""


class MissingTextWarning(UserWarning):
    """A key has no text, so the key itself is shown."""


def ui_text(key: str, **values: object) -> str:
    """Return the text for `key` with `values` filled in.

    For an unknown key, issue a warning and return the key itself, with spaces instead of dots and hyphens.
    """
    template = TEXTS.get(key)
    if template is None:
        warnings.warn(f"no text {key!r} in {FILE}", MissingTextWarning, stacklevel=2)
        return key.replace(".", " ").replace("-", " ")
    return template.format(**values)


def templates(prefix: str) -> dict[str, str]:
    """Return the templates that share a key prefix, keyed by the rest of the key.

    For example, the prefix "stage" selects "stage.still" and returns it under the key "still".
    """
    return {
        key.removeprefix(f"{prefix}."): text for key, text in TEXTS.items() if key.startswith(f"{prefix}.")
    }
