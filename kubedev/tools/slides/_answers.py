"""Read the answers to the repair exercises from the instructor's guide, for a talk's speaker notes."""

import re
from pathlib import Path

from kubedev.console import read_file
from kubedev.lab.teaching.lesson import STUDENT_MARKER
from kubedev.tools.slides.sections import split_blocks, without_links

_ANSWER = re.compile(r'\*\*Together: "(?P<title>.+?)"\.?\*\* (?P<text>.+)')


def find_answer(heading: str, folder: Path) -> str:
    """Return the note for an exercise, or "" unless the guide in `folder` has a paragraph for that heading."""
    try:
        guide = "" if (folder / STUDENT_MARKER).exists() else read_file(folder / "teaching.md")
    except (OSError, UnicodeDecodeError):
        return ""
    for block in split_blocks(guide):
        answer = _ANSWER.match(" ".join(block.split()))
        if answer and heading == f"Exercise: {answer['title']}":
            return f"**Answer.** {without_links(answer['text'])}"
    return ""
