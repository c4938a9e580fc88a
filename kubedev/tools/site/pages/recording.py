"""Run each lab once, and use the outputs for both its web page and its slides."""

from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from jupyter_client.kernelspec import NoSuchKernel
from nbformat import NotebookNode

from kubedev.console import describe_error
from kubedev.tools.site.errors import SiteError
from kubedev.tools.slides.command import BrokenLabError, Options, record, slides_html

__all__ = ["run_labs"]

_PARALLEL_KERNELS = 2


def run_labs(notebooks: Sequence[Path], *, student: bool) -> Iterator[tuple[NotebookNode, str]]:
    """Run the notebooks, and yield a pair for each one: the notebook with its outputs, and the HTML of its slides.

    If `student` is true, the slides have no speaker notes. Raises SiteError if a lab fails.
    """
    with ThreadPoolExecutor(_PARALLEL_KERNELS) as pool:
        yield from pool.map(lambda notebook: _run_lab(notebook, student=student), notebooks)


def _run_lab(notebook: Path, *, student: bool) -> tuple[NotebookNode, str]:
    try:
        document, pictures = record(notebook)
    except (BrokenLabError, NoSuchKernel, RuntimeError) as error:
        reason = describe_error(error).partition("\n")[0]
        raise SiteError(f"{notebook.stem} failed to run: {reason}") from error
    return document, slides_html(notebook, document, pictures, Options(notes=not student))
