"""An instructor's own talk: slides from one or more labs, with their own title, headlines, footer and link."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from kubedev.tools.slides.visuals import Slide
from kubedev.views.drawing.markup import strip_markup


@dataclass(frozen=True)
class Wording:
    """The words that an instructor adds to a talk. Empty strings change nothing.

    Each of `headlines` is a pair: some words from a slide's present headline, and the headline to use instead.
    """

    title: str = ""
    subtitle: str = ""
    footer: str = ""
    link: str = ""
    headlines: tuple[tuple[str, str], ...] = ()


def combine(talks: Sequence[Sequence[Slide]]) -> list[Slide]:
    """Join several talks under one title slide. Each talk's own title slide introduces its part."""
    if len(talks) == 1:
        return list(talks[0])
    return [Slide("title", "How Kubernetes manages GPUs"), *(slide for talk in talks for slide in talk)]


def reword(slides: Sequence[Slide], wording: Wording) -> list[Slide]:
    """Return the slides with an instructor's wording. Raises RuntimeError if a headline to replace isn't found."""
    headlines = {_find_headline(slides, words): headline for words, headline in wording.headlines}
    result = [replace(slide, headline=headlines.get(slide.headline, slide.headline)) for slide in slides]
    if wording.title or wording.subtitle or wording.link:
        first = result.pop(0) if result[0].kind == "title" else Slide("title", "kubedev")
        title, lead = wording.title or first.headline, wording.subtitle or first.lead
        result.insert(0, replace(first, headline=title, lead=lead, link=wording.link))
    if wording.link:
        result.append(Slide("title", "Try the labs", link=wording.link))
    return result


def _find_headline(slides: Sequence[Slide], words: str) -> str:
    """Return the one headline that is, or else contains, the given words."""
    wanted = strip_markup(words).casefold()
    texts = {slide.headline: strip_markup(slide.headline).casefold() for slide in slides}
    found = [headline for headline, text in texts.items() if wanted == text]
    found = found or [headline for headline, text in texts.items() if wanted in text]
    if not found:
        raise RuntimeError(
            f"--headline: no headline in this talk contains {words!r}. Quote a few words from one"
        )
    if len(found) > 1:
        raise RuntimeError(
            f"--headline: {words!r} is in several headlines, so quote more words: {'; '.join(found)}"
        )
    return found[0]
