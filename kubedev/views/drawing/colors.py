"""Named colors that follow the page's light or dark theme."""

import re
from functools import cache

from kubedev.views.style import PALETTE, Theme

__all__ = ["COLORS", "Color", "paint_value", "resolve_colors", "theme_variables"]

Color = str
"""A key of `COLORS`, or "none"."""


def _mix(color: str, background: str, share: float) -> str:
    channels = zip(bytes.fromhex(color[1:]), bytes.fromhex(background[1:]), strict=True)
    return "#" + bytes(round(front * share + back * (1 - share)) for front, back in channels).hex()


def _with_tints(base: dict[str, tuple[str, str]]) -> dict[str, tuple[str, str]]:
    colors = dict(base)
    light_card, dark_card = base["card"]
    for name, (light, dark) in base.items():
        if name not in ("line", "panel", "card", "ground", "wash", "on-accent", "control"):
            for suffix, share in (("soft", 0.11), ("flow", 0.27)):
                colors[f"{name}-{suffix}"] = _mix(light, light_card, share), _mix(dark, dark_card, share)
    return colors


COLORS = _with_tints({**PALETTE, "other": ("#a9b3bf", "#5b6776")})
"""Maps each color's name to its (light, dark) values.

Most colors have two tints. NAME-soft is a pale background for text, and NAME-flow is a stronger one for the
wide bands in flow diagrams.
"""


def paint_value(color: Color) -> str:
    """Return the value of a `fill` or `stroke` attribute for a color name."""
    if color == "none":
        return color
    if color not in COLORS:
        plain = ", ".join(name for name in COLORS if not name.endswith(("-soft", "-flow")))
        raise ValueError(f"unknown color {color!r} (choose from {plain}; most also have -soft and -flow)")
    return f"var(--kd-{color})"


def resolve_colors(svg: str, theme: Theme) -> str:
    """Replace the theme variables in SVG attributes with the colors of one theme."""
    if theme not in ("light", "dark"):
        raise ValueError(f"unknown theme {theme!r} (choose from light, dark)")
    return re.sub(r'="var\(--kd-([a-z-]+)\)"', lambda found: f'="{COLORS[found[1]][theme == "dark"]}"', svg)


@cache
def theme_variables() -> str:
    """Return CSS that defines every color.

    In JupyterLab or VS Code, the colors follow the editor's light or dark theme. Elsewhere, they follow the operating
    system's theme.
    """
    light, dark = (
        f"color-scheme:{scheme};" + ";".join(f"--kd-{name}:{pair[index]}" for name, pair in COLORS.items())
        for index, scheme in enumerate(("light", "dark"))
    )
    return (
        f".kdl{{{light}}}@media(prefers-color-scheme:dark){{.kdl{{{dark}}}}}"
        f"[data-jp-theme-light=true] .kdl,.vscode-light .kdl{{{light}}}"
        f"[data-jp-theme-light=false] .kdl,.vscode-dark .kdl{{{dark}}}"
    )
