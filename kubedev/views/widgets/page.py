"""The scripts and styles that widgets and static pages need, and the base class that lets widgets share them."""

import json
from functools import cache
from pathlib import Path

import anywidget
import ipywidgets
import traitlets

from kubedev.views.style import FONT
from kubedev.views.svg_style import style_sheet, theme_sheet

__all__ = ["SharedAssetsWidget", "frames_script", "loader_script", "page_script", "page_sheet"]

# Plotly ignores the page's theme. This filter inverts a chart's lightness and keeps its hues, and it lets the
# page's background show through.
_DARK_CHART = "filter:invert(1) hue-rotate(180deg);mix-blend-mode:screen"
_HERE = Path(__file__).parent
_SCRIPTS = ("picture.js", "live.js", "stage.js", "question.js", "restored.js")
_PAGE_RULES = f"""
.kubedev{{background:var(--kd-ground);color:var(--kd-ink);font-family:{FONT};font-size:15px;
 padding:14px 0;max-width:1320px}}
.kubedev .kd-title{{font-size:20px;font-weight:700;line-height:1.3}}
.kubedev p.kd-sentence{{color:var(--kd-muted);font-size:15px;line-height:1.45;margin:3px 0 12px;
 min-height:1.45em}}
.kubedev .kd-scroll{{overflow-x:auto}}
.kubedev [data-action]{{pointer-events:all}}.kubedev [data-handle]{{cursor:grab;touch-action:none}}
.kubedev svg{{display:block;width:100%;min-width:740px;height:auto}}
.kubedev details{{margin-top:10px;color:var(--kd-ink)}}
.kubedev summary{{cursor:pointer;color:var(--kd-muted)}}
.kubedev table{{border-collapse:collapse;margin:10px 0;font-size:14px;color:var(--kd-ink)}}
.kubedev caption{{text-align:left;font-weight:600;padding:4px 0;color:var(--kd-ink)}}
.kubedev th,.kubedev td{{text-align:left;padding:3px 16px 3px 0;border-bottom:1px solid var(--kd-line);
 background:none;vertical-align:top}}
.kubedev .kd-steps{{display:flex;gap:12px;align-items:center;margin-top:10px}}
.kubedev .kd-steps[hidden]{{display:none}}
.kubedev .kd-steps button{{font:inherit;padding:5px 12px;border-radius:8px;cursor:pointer;
 color:var(--kd-ink);background:var(--kd-card);border:1px solid var(--kd-edge)}}
.kubedev .kd-steps button:disabled{{opacity:.45;cursor:default}}
.kubedev .kd-steps input{{flex:1;max-width:420px}}
:is([data-jp-theme-light=false],.vscode-dark) .js-plotly-plot{{{_DARK_CHART}}}
@media(prefers-color-scheme:dark){{:root:not([data-jp-theme-light]) body:not([data-jp-theme-light])
 .js-plotly-plot{{{_DARK_CHART}}}}}
@media(forced-colors:active){{.kubedev .kd-scroll>svg{{forced-color-adjust:none;background:var(--kd-ground)}}
 .js-plotly-plot{{mix-blend-mode:normal!important}}}}
"""


@cache
def page_sheet() -> str:
    """Return the complete style sheet for a page that shows diagrams."""
    return theme_sheet() + style_sheet() + _PAGE_RULES.replace("\n", "")


def page_script() -> str:
    """Return the script that displays diagrams. It can also step through *frames*, which are a series of diagrams."""
    return _read("picture.js") + _read("live.js")


def frames_script() -> str:
    """Return the `<script>` element that shows recorded frames on a page that has no Jupyter kernel.

    The page holds the frames and a copy of `page_script` in compressed form. This script decompresses both, and then
    runs `page_script` to show the frames.
    """
    return f'<script type="module">{_read("frames.js")}</script>'


@cache
def _read(name: str) -> str:
    return (_HERE / name).read_text("utf-8")


def loader_script(*names: str) -> str:
    """Return JavaScript that loads some of the scripts that all widgets share. `names` says which scripts.

    Assign the result to a widget's `_esm`, which is the attribute where anywidget looks for the widget's JavaScript.
    """
    return f"const NAMES = {json.dumps([*names, 'restored.js'])};\n{_read('page.js')}"


class _SharedAssets(ipywidgets.Widget):
    """The scripts and styles for all of a kernel's widgets, so that the page receives them only once."""

    texts = traitlets.Dict().tag(sync=True)


class SharedAssetsWidget(anywidget.AnyWidget):
    """The base class for widgets that share their scripts and styles. Subclasses set `_esm` with `loader_script`."""

    shared = traitlets.Instance(ipywidgets.Widget).tag(sync=True, **ipywidgets.widget_serialization)
    _shared_assets: _SharedAssets | None = None

    @traitlets.default("shared")
    def _default_shared(self) -> _SharedAssets:
        # Closing all widgets also closes the shared widget's connection to the browser (`comm`). If that has happened,
        # create a new shared widget.
        if SharedAssetsWidget._shared_assets is None or SharedAssetsWidget._shared_assets.comm is None:
            style = page_sheet() + _read("stage.css") + _read("question.css")
            scripts = {name: _read(name) for name in _SCRIPTS}
            SharedAssetsWidget._shared_assets = _SharedAssets(texts={**scripts, "style": style})
        return SharedAssetsWidget._shared_assets
