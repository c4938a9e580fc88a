"""Connect a lab to its JupyterLab page, which keeps the kernel alive, highlights YAML and scrolls to diagrams."""

import os
import sys
from functools import cache


@cache
def connect() -> None:
    """Send `notebook.js` to the page. This does nothing if there is no page, as in a script or in `kubedev run`."""
    if not (os.environ.get("JPY_SESSION_NAME") or sys.platform == "emscripten"):
        return
    import anywidget

    from kubedev.views.lesson.page import read_asset

    class NotebookPage(anywidget.AnyWidget):
        _esm = read_asset("../widgets/restored.js") + read_asset("../widgets/notebook.js")

    NotebookPage()  # ipywidgets keeps it alive. Its messages need no handler, because any message counts as activity.
