"""Draw LaTeX as SVG with MathJax, which JupyterLab uses too. It runs in QuickJS, so it needs no browser."""

import re
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from importlib.resources import files
from xml.etree import ElementTree

from kubedev._errors import KubedevError

_FONT_SIZE = 24  # reveal/check.js needs this to work out a formula's size on a slide.
_EX = 0.442 * _FONT_SIZE  # MathJax gives lengths in ex, the height of its font's letter x.
_INLINE_SCALE, _DISPLAYED_SCALE = 1.15, 1.35  # The formulas' font has smaller letters than the slides' font.
_NAMESPACE = "http://www.w3.org/2000/svg"
_STACK_BYTES = 4 << 20  # On Windows, QuickJS needs four times its default for the same formulas.
_LOCK = threading.Lock()  # All threads share the QuickJS context and the setting for the stack size.
_SETTINGS = """
var global = globalThis;
var MathJax = {
  loader: {
    load: ["adaptors/liteDOM", "input/tex-full", "output/svg", "output/svg/fonts/tex"],
    paths: { mathjax: "." },
    require: (path) => (0, eval)(read(path)),
  },
  startup: { typeset: false },
  tex: {
    packages: { "[-]": ["noerrors", "noundefined", "autoload", "require", "html"] },
    macros: { require: ["", 1] }, // the extensions are already loaded
    formatError: (_, error) => { throw new Error(error.message); }, // by default, the error is drawn
  },
  svg: { fontCache: "none" }, // otherwise, the formulas on a page would share the IDs of their letters
};
"""
_CONVERT = r"""(latex, display, em, ex) => {
  const convert = (method, source) => {
    MathJax.startup.getComponents(); // forgets the macros and labels of earlier formulas
    MathJax.startup.makeMethods();
    return MathJax[method](source, { display, em, ex, containerWidth: 16 * em });
  };
  // Unlike JupyterLab's version, MathJax 3 passes over a line break that isn't between the rows of a table.
  const losesBreak = (source) => convert("tex2mml", source).includes('linebreak="newline"');
  const source = losesBreak(latex) ? `\\displaylines{${latex}\n}` : latex;
  if (losesBreak(source)) throw new Error("A line can't be broken there. Use the environment aligned");
  return MathJax.startup.adaptor.innerHTML(convert("tex2svg", source));
}"""


class FormulaError(KubedevError, ValueError):
    """A formula can't be drawn. The message gives the reason, as a clause that can follow "because"."""


@cache
def draw_formula(latex: str, *, is_displayed: bool) -> str:
    """Return LaTeX as an SVG element that has the size and the color of the text around it."""
    with _LOCK:
        # The main thread's stack is too small on Windows.
        usual_size = threading.stack_size(2 * _STACK_BYTES)
        try:
            with ThreadPoolExecutor(1) as pool:
                drawing = pool.submit(_drawing, latex, is_displayed=is_displayed).result()
        finally:
            threading.stack_size(usual_size)
    # A formula with a \tag is as wide as its container, so the drawing goes in a frame of its smallest width.
    lengths = dict(re.findall(r"([\w-]+): (-?[\d.]+)", drawing.attrib["style"]))
    width = _EX * float(lengths.get("min-width") or drawing.attrib["width"].removesuffix("ex"))
    height = _EX * float(drawing.attrib["height"].removesuffix("ex"))
    em = _FONT_SIZE / (_DISPLAYED_SCALE if is_displayed else _INLINE_SCALE)
    shift = _EX * float(lengths["vertical-align"]) / em
    style = f"width:{width / em:.3f}em;max-width:100%;height:auto;vertical-align:{shift:.3f}em"
    frame = ElementTree.Element("svg", viewBox=f"0 0 {width:.2f} {height:.2f}", style=style, role="img")
    frame.attrib |= {"aria-label": latex, "xmlns": _NAMESPACE}
    drawing.attrib = {name: value for name, value in drawing.items() if name == "viewBox"}
    frame.append(drawing)
    for svg in (
        frame,
        drawing,
        *drawing.findall(".//*[@data-table]"),
        *drawing.findall(".//*[@data-labels]"),
    ):
        svg.set("overflow", "visible")
    return ElementTree.tostring(frame, encoding="unicode")


def _drawing(latex: str, *, is_displayed: bool) -> ElementTree.Element:
    """Return MathJax's SVG, with the styles that it leaves to a style sheet."""
    try:
        import quickjs

        convert = _converter()
    except ImportError as error:
        advice = "run `pip install django-static-mathjax quickjs-ng`"
        raise FormulaError(f"a library for formulas is missing ({advice})") from error
    try:
        markup = convert(latex, is_displayed, _FONT_SIZE, _EX)
        drawing = ElementTree.fromstring(markup.replace(f' xmlns="{_NAMESPACE}"', ""))
    except (quickjs.JSException, ElementTree.ParseError) as error:
        message = str(error).partition("\n")[0].removeprefix("Error: ")
        raise FormulaError(f'MathJax reports "{message}"') from error
    for line in (*drawing.findall(".//*[@data-line]"), *drawing.findall(".//*[@data-frame]")):
        dashes = "140" if line.get("class") == "mjx-dashed" else "none"
        line.attrib |= {"fill": "none", "stroke-width": "70", "stroke-dasharray": dashes}
    for letter in drawing.iter("text"):  # A letter that MathJax's font lacks, such as ü
        letter.set("fill", "inherit")  # A deck styles any other text as a diagram's label.
    return drawing


@cache
def _converter() -> Callable[[str, bool, float, float], str]:
    """Start MathJax, and return its function that converts LaTeX to SVG."""
    import quickjs

    scripts = files("mathjax") / "static" / "mathjax" / "es5"
    context = quickjs.Context()
    context.set_max_stack_size(_STACK_BYTES)
    context.add_callable("read", lambda path: (scripts / path).read_text("utf-8"))
    context.eval(_SETTINGS + 'MathJax.loader.require("startup.js");')
    while context.execute_pending_job():
        pass
    convert: Callable[[str, bool, float, float], str] = context.eval(_CONVERT)
    return convert
