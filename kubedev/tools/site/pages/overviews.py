"""The pages that cover the whole course: the landing page, the list of slides, the solutions and the search."""

from collections.abc import Sequence
from itertools import groupby

from kubedev.course import lab_numbers, load_lesson
from kubedev.lab.teaching.source import solution_source
from kubedev.tools.course_outline import Outline
from kubedev.tools.site.pages.article import short_title
from kubedev.tools.site.pages.illustrations import STEP_CAPTIONS, draw_part, draw_step
from kubedev.tools.site.pages.page import Page, fenced
from kubedev.views.drawing import Canvas

__all__ = ["by_part", "landing_page", "search_page", "slides_page", "solutions_page"]


def by_part(labs: Sequence[Outline]) -> dict[str, list[Outline]]:
    """Group labs by the part of the course that they belong to."""
    return {part: list(members) for part, members in groupby(labs, lambda lab: lab.part)}


def landing_page(labs: Sequence[Outline], *, student: bool = False) -> Page:
    """Return the landing page, which `home.html` lays out."""
    parts = [
        {
            "title": part,
            "picture": _svg(draw_part(members[0].number)),
            "labs": [{"number": lab.number, "name": lab.name, "title": short_title(lab)} for lab in members],
        }
        for part, members in by_part(labs).items()
    ]
    steps = [
        {"caption": caption, "picture": _svg(draw_step(step))} for step, caption in enumerate(STEP_CAPTIONS)
    ]
    meta = {"template": "home.html", "search": {"exclude": True}, "parts": parts, "steps": steps}
    return Page("index.md", {**meta, "shows_solutions": not student})


def _svg(canvas: Canvas) -> str:
    return (
        f'<svg viewBox="0 0 {canvas.width:g} {canvas.height:g}" aria-hidden="true">{canvas.content()}</svg>'
    )


def slides_page(labs: Sequence[Outline], *, student: bool) -> Page:
    """Return the page that links to each lab's deck."""
    intro = "Each lab is also a short talk. Use the arrow keys to move through the slides."
    page = Page("slides/index.md")
    page.blocks += ["# Slides", intro if student else f"{intro} Press `S` to see the speaker notes."]
    for part, members in by_part(labs).items():
        page.blocks += [f"## {part}", "\n".join(f"- [{lab.title}]({lab.name}.html)" for lab in members)]
    return page


def solutions_page(labs: Sequence[Outline]) -> Page:
    """Return the page with the solution to every coding exercise."""
    page = Page("solutions.md")
    page.blocks += [
        "# The course in code",
        "In each lab you write a small piece of Kubernetes yourself. This page collects our solutions, so you can "
        "read in one sitting how the kubelet and the scheduler make their decisions. Each solution passes its "
        "lab's check.",
        "If you plan to do the exercises, come back to this page afterward.",
    ]
    for lab in labs:
        exercises = load_lesson(lab.number).exercises if lab.number in lab_numbers() else {}
        if exercises:
            page.blocks += [f"## {lab.title}", f"{lab.summary} [Read the lab](labs/{lab.name}.md)."]
            page.blocks += [
                fenced(solution_source(build().solution), "python") for build in exercises.values()
            ]
    return page


def search_page() -> Page:
    """Return the search page. No other page loads the search index, which would double a lab page's size."""
    meta = {"has_search": True, "search": {"exclude": True}}
    text = "Type in the search box at the top to search the labs and the manual."
    return Page("search.md", dict(meta), ["# Search", text])
