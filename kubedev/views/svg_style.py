"""The CSS for the shapes (marks) that `svg.py` renders. In `_RULES`, `$name` stands for a color of the palette."""

from kubedev.views.style import (
    FONT,
    MONO,
    PALETTE,
    SIZE_HEADING,
    SIZE_TEXT,
    SIZE_TITLE,
    Theme,
    theme_color,
)

__all__ = ["style_sheet", "theme_sheet"]

_RULES = f"""
.kd text{{font-family:{FONT};font-size:{SIZE_TEXT}px;fill:$ink}}
.kd .b{{font-weight:600}}.kd .m{{font-family:{MONO}}}
.kd .h{{font-size:{SIZE_HEADING}px}}.kd .x{{font-size:{SIZE_TITLE}px}}
.kd .panel{{fill:$panel}}
.kd .box{{fill:$card;stroke:$line;stroke-width:1.2}}
.kd .lit{{stroke:$accent;stroke-width:2.5}}
.kd .mask{{stroke:$mask;stroke-width:3}}
.kd .preferred{{stroke:$preferred;stroke-width:2}}
.kd .dead,.kd .impossible{{stroke:$muted;stroke-dasharray:5 4;fill:none}}
.kd .muted{{fill:none}}
.kd .cell{{fill:$card;stroke-width:2}}
.kd .free{{stroke:$free}}.kd .unhealthy,.kd .unhealthy-in-use{{stroke:$unhealthy}}
.kd .allocated{{fill:$allocated;stroke:$allocated}}
.kd .reusable{{stroke:$reusable;stroke-dasharray:4 3}}
.kd .hatch{{stroke:$unhealthy;stroke-width:1.6;opacity:.6;fill:none}}
.kd .ring{{fill:none;stroke:$accent;stroke-width:2.5}}
.kd .star{{fill:$preferred;stroke:$card;stroke-width:1.5;paint-order:stroke}}
.kd .again{{fill:none;stroke:$reusable;stroke-width:1.8}}
.kd .quiet{{fill:none;stroke:$edge;stroke-width:1.4}}
.kd .way{{fill:none;stroke:$accent;stroke-width:2.6}}
.kd .strong{{fill:none;stroke:$accent;stroke-width:2.5}}
.kd .faint,.kd .rule{{fill:none;stroke:$line;stroke-width:1.2}}
.kd .dots{{stroke-linecap:round}}.kd .dash{{stroke-dasharray:5 4}}
.kd .head-quiet{{fill:$edge}}.kd .head-lit,.kd .head-strong{{fill:$accent}}.kd .head-faint{{fill:$line}}
.kd .ctl{{fill:$card;stroke:$control;stroke-width:1.2}}.kd .primary{{fill:$accent;stroke:$accent}}
.kd .off{{opacity:.55}}.kd .chevron{{fill:none;stroke:$muted;stroke-width:1.6}}
.kd [tabindex]{{cursor:pointer}}
.kd [tabindex]:focus-visible{{outline:3px solid $mask;outline-offset:3px}}
"""


def theme_sheet() -> str:
    """Return the colors as CSS variables that follow the theme of JupyterLab, VS Code or the operating system."""
    light = ";".join(f"--kd-{name}:{pair[0]}" for name, pair in sorted(PALETTE.items()))
    dark = ";".join(f"--kd-{name}:{pair[1]}" for name, pair in sorted(PALETTE.items()))
    return (
        f".kd{{{light}}}@media(prefers-color-scheme:dark){{.kd{{{dark}}}}}"
        f"[data-jp-theme-light=true] .kd{{{light}}}"
        f"[data-jp-theme-light=false] .kd,.vscode-dark .kd{{{dark}}}"
    )


def style_sheet(theme: Theme | None = None) -> str:
    """Return the CSS for all marks in a theme's colors. Without a theme, use the variables from `theme_sheet`."""
    names = sorted(PALETTE, reverse=True)
    rules = _RULES + "".join(
        f".kd .t-{name}{{fill:${name}}}.kd .o-{name}{{stroke:${name}}}" for name in names
    )
    for name in names:
        value = f"var(--kd-{name})" if theme is None else theme_color(name, theme)
        rules = rules.replace(f"${name}", value)
    # A picture can embed SVG that a `Canvas` drew. That SVG sets its own text sizes and colors, so our text rule must
    # skip any text that has a `fill` attribute. That SVG also needs the color accent-soft, so we define it here.
    if theme is None:
        rules = rules.replace(".kd text{", ".kd text:where(:not([fill])){")
        rules += ".kd{--kd-accent-soft:color-mix(in srgb,var(--kd-accent) 11%,var(--kd-card))}"
    return rules.replace("\n", "")
