"""Slides draw the formulas in Markdown, and leave every other dollar sign alone."""

import subprocess
import sys
from pathlib import Path

import nbformat
import pytest
from bs4 import BeautifulSoup

from kubedev.tools.slides.deck import deck_html, markdown_html
from kubedev.tools.slides.talk import plan_talk
from kubedev.tools.slides.talk_html import talk_html
from tests.conftest import ROOT
from tests.support.system import needs_quickjs
from tests.unit.tools.test_talk import code, notebook, text

HERE = Path(__file__).parent


def formulas(html):
    return [svg["aria-label"] for svg in BeautifulSoup(html, "html.parser").select(".formula > svg")]


def talk(*cells):
    """Return the HTML and the warnings of a talk."""
    plan = plan_talk(notebook(*cells), HERE)
    return talk_html(plan.slides), plan.warnings


def whole(*cells):
    """Return the HTML and the warnings of a deck that shows the whole notebook."""
    warnings = []
    return deck_html(notebook(*cells), {}, HERE, warn=warnings.append), warnings


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("$a_i * b_i * c_i$ and _$x$_", ["a_i * b_i * c_i", "x"]),
        ("the $n$th of $ k + 1 $ nodes, ($m$) or $8$?", ["n", "k + 1", "m", "8"]),
        (r"2$\times$4 in 5 $\mu$s, CO$_2$", [r"\times", r"\mu", "_2"]),
        (r"It costs $5 for $2^n$ masks, or $10 for $\alpha$.", ["2^n", r"\alpha"]),
        (
            "$2 * cpus + 1$, $f(x)$, $-1$, $a < b$, $[0, 1)$",
            ["2 * cpus + 1", "f(x)", "-1", "a < b", "[0, 1)"],
        ),
        (r"At $3/h, $\frac{1}{2}$ is idle, and at $5/day,$\rho$ is low", [r"\frac{1}{2}", r"\rho"]),
        (r"Is it $ k + 1 $? It is $k + 2 $, or $\beta $-fair.", ["k + 1", "k + 2", r"\beta"]),
        (r"$\binom{n}{k_{req}}$ and ${n \choose k}$", [r"\binom{n}{k_{req}}", r"{n \choose k}"]),
        (r"$\text{Größe}$ and $$x \tag{1}$$", [r"\text{Größe}", r"x \tag{1}"]),
        ("有$n$个", ["n"]),
        ("| a | b |\n| - | - |\n| $|x|$ | $3 |\n| $4 | $y$ |", ["|x|", "y"]),
        ("$$\na\n- b\n$$", ["a\n- b"]),
        ("$$ |x| = 1 $$ $$y$$", ["|x| = 1", "y"]),
        (r"$$\text{free\_cpu < 5\% \& \$3}$$", [r"\text{free\_cpu < 5\% \& \$3}"]),
        (r"\\(a\\) and \\[b\\]", ["a", "b"]),
        ("> $$\n> a > b\n> $$", ["a > b"]),
        ("`$` and $x$ and `$`", ["x"]),
    ],
)
@needs_quickjs
def test_formulas_are_drawn(source, expected):
    assert formulas(markdown_html(source)) == expected


@pytest.mark.parametrize("name", ["align", "align*", "aligned", "eqnarray", "cases", "pmatrix"])
@needs_quickjs
def test_an_environment_is_drawn_without_its_labels(name):
    source = f"\\begin{{{name}}}\na &= 1 \\label{{a}} \\\\ % the first\nb &= 2 \\nonumber\n\\end{{{name}}}"
    html, warnings = whole(text(source))
    assert (formulas(html), warnings) == ([source], [])


@pytest.mark.parametrize(
    ("source", "same"),
    [
        (r"\text{if $y>0$ holds}", r"\text{if }y>0\text{ holds}"),
        (r"\mathop{\mathrm{fit}}", r"\mathrm{fit}"),
        (r"a \not= b", r"a \neq b"),
        (r"\operatorname*{max}_n s", r"\max_n s"),
        (r"\begin{align}a&=1\\[4pt]b&=2\end{align}", r"\begin{aligned}a&=1\\b&=2\end{aligned}"),
    ],
)
@needs_quickjs
def test_two_ways_to_write_a_formula_have_the_same_shapes(source, same):
    first, second = (BeautifulSoup(markdown_html(f"$${each}$$"), "html.parser") for each in (source, same))
    assert [path["d"] for path in first("path")] == [path["d"] for path in second("path")] != []


def height(latex):
    svg = BeautifulSoup(markdown_html(f"$${latex}$$"), "html.parser").svg
    return float(svg["viewbox"].split()[-1])


@pytest.mark.parametrize("content", [r"\sum_i x_i", r"\frac{\prod_i x_i}{n}", r"\bigcup_i D_i"])
@pytest.mark.parametrize("template", [r"\left(%s\right)", r"\begin{cases}\displaystyle %s\end{cases}"])
@needs_quickjs
def test_brackets_are_about_as_tall_as_their_content(template, content):
    assert height(content) <= height(template % content) < 1.5 * height(content)


@needs_quickjs
def test_a_line_break_outside_an_environment_starts_a_new_line():
    assert height(r"a = 1 \\ b = 2") > 2 * height("a = 1, b = 2")


@needs_quickjs
def test_a_formula_does_not_depend_on_the_ones_before_it():
    cells = [r"$$\def\pi{3} \def\own{1} \pi \label{a}$$", r"$$\pi + 1 \label{a}$$", r"$$\own$$"]
    html, (warning,) = whole(*map(text, cells))
    assert r"\own" in warning
    assert len(BeautifulSoup(html, "html.parser").select(f"[data-c='{ord('𝜋'):X}']")) == 1


@pytest.mark.parametrize(
    "source",
    [
        "An A100 costs $3/h, and an H100 $8/h.",
        "From $5-$10, or $5 to $10, or $5/$10.",
        "5 $ or 10 $, 5$ or 10$, and $ 5 or $ 10",
        "It is US$5, or $7 in CA$.",
        "Cost ($) and price ($), in $/h or $/day",
        "Set $HOME/$USER, $PATH:$HOME, $A$B, ${a}/${b} and $(pwd)/$(date).",
        'Pass "$HOME" and "$@", then read $? and $$.',
        "echo ${NVIDIA_VISIBLE_DEVICES} and $?",
        "It prints $#, then $!",
        "Export $KUBECONFIG=a.yaml and $_ or ${A}:$@ too",
        "Print $1, $@ and $HOME, $?",
        "$ kubectl get pods\n$ kubectl get nodes",
        "Cheap is $, fair is $$ and dear is $$$.",
        "Kubernetes expands $(A), but not $$(B) or $$(C).",
    ],
)
def test_prices_and_shell_variables_stay_text(source):
    assert BeautifulSoup(markdown_html(source), "html.parser").text.strip() == source
    assert formulas(markdown_html(source)) == []
    assert whole(text(source))[1] == []


@pytest.mark.parametrize(
    "template", ["`{}`", "`` {} ` ``", "```sh\n{}\n```", "~~~\n{}\n~~~", "    {}", "<code>{}</code>"]
)
def test_code_stays_as_it_is(template):
    html = markdown_html(template.format("echo $a$ $$b$$"))
    assert formulas(html) == []
    assert "echo $a$ $$b$$" in BeautifulSoup(html, "html.parser").text


def test_markdown_works_between_prices_and_an_escaped_dollar_is_a_dollar():
    assert (
        markdown_html(r"$5 **or** $10, \$x\$ or \\$y\\$").strip()
        == "<p>$5 <strong>or</strong> $10, $x$ or $y$</p>"
    )


def test_the_course_has_no_formula():
    cells = [cell for lab in ROOT.glob("labs/*.ipynb") for cell in nbformat.read(lab, 4).cells]
    sources = [cell.source for cell in cells if cell.cell_type == "markdown" and "$" in cell.source]
    assert sources
    assert [formula for source in sources for formula in formulas(markdown_html(source))] == []


@pytest.mark.parametrize("build", [talk, whole])
@needs_quickjs
def test_formulas_are_drawn_in_headings_notes_and_outputs(build):
    output = code("Math('e')")
    output.outputs = [nbformat.v4.new_output("display_data", {"text/latex": r"$\displaystyle e$"})]
    cells = (
        text("# On $a$\n\nAbout $b$."),
        text("## Of $c$\n\n$$d$$"),
        text("Say $f! + 1$.", slide="notes"),
        output,
    )
    html, warnings = build(*cells)
    assert (set(formulas(html)), warnings) == ({"a", "b", "c", "d", "e", "f! + 1"}, [])


@pytest.mark.parametrize("build", [talk, whole])
@pytest.mark.parametrize("slide", ["-", "notes"])
@pytest.mark.parametrize(
    "source",
    [
        r"$\nosuch{x}$",
        r"$$\frac{1}$$",
        r"$\frac{1}{2$",
        r"$\alpha and so on",
        r"\begin{tikzcd}x\end{tikzcd}",
        r"$\left( a \\ b \right)$",
        r"$\def\loop{\loop}\loop$",
        r"$\nosuch <b>x</b>$",
    ],
)
def test_a_formula_that_cannot_be_drawn_is_named_and_shown_as_written(build, slide, source):
    cell = text(f"- {source}", slide=slide)
    html, (warning,) = build(text("# Talk"), cell)
    assert cell.id in warning
    assert source in BeautifulSoup(html, "html.parser").select_one(".slides").text


def test_a_deck_is_built_with_a_warning_if_formulas_cannot_be_drawn_here(monkeypatch):
    monkeypatch.setitem(sys.modules, "quickjs", None)
    html, (warning,) = whole(text("$never + drawn_1$"))
    assert "pip install" in warning
    assert "$never + drawn_1$" in html


@pytest.mark.parametrize(("columns", "line", "count"), [("cc", "", 0), ("c|c", "", 1), ("c|c", r"\hline", 2)])
@needs_quickjs
def test_an_array_keeps_its_lines(columns, line, count):
    html = markdown_html(rf"$$\begin{{array}}{{{columns}}} |a| & b \\ {line} c & d \end{{array}}$$")
    assert len(BeautifulSoup(html, "html.parser").select("line[stroke-width]")) == count


DRAW_IN_THREADS = r"""
import threading
from concurrent.futures import ThreadPoolExecutor
from kubedev.tools.slides._mathjax import draw_formula

def draw(number):
    return draw_formula(rf"\frac{{a}}{{{number}}}", is_displayed=True)

one_by_one = list(map(draw, range(12)))
draw_formula.cache_clear()
with ThreadPoolExecutor(3) as pool:
    assert list(pool.map(draw, range(12))) == one_by_one
assert threading.stack_size() == 0
"""


@needs_quickjs
def test_several_threads_can_draw_formulas_at_once():
    """This takes its own process, because a failure is a segmentation fault."""
    done = subprocess.run([sys.executable, "-c", DRAW_IN_THREADS], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
