"""Make the diagrams in JupyterLab's HTML exports work offline.

A widget's output has two formats: the live widget and an HTML fallback. nbconvert prefers the live widget, which
needs scripts from the internet. This preprocessor makes nbconvert use the fallback instead. It also copies the
animation steps that were saved in the notebook into the fallback.

The configuration file `exported.json` enables the preprocessor for `kubedev lab` and Binder.
"""

from typing import Any

from nbconvert.preprocessors import Preprocessor

from kubedev.views.widgets.stage import with_saved_frames

__all__ = ["Recordings"]

_WIDGET_VIEW_MIME = "application/vnd.jupyter.widget-view+json"
_WIDGET_STATE_MIME = "application/vnd.jupyter.widget-state+json"


class Recordings(Preprocessor):
    """A preprocessor that replaces each widget with its HTML fallback, updated from the widget's saved state."""

    def preprocess(self, nb: Any, resources: Any) -> tuple[Any, Any]:
        """Modify the notebook in place, and return it."""
        models = nb.metadata.get("widgets", {}).get(_WIDGET_STATE_MIME, {}).get("state", {})
        for data in (o.get("data", {}) for cell in nb.cells for o in cell.get("outputs", ())):
            if _WIDGET_VIEW_MIME in data and "text/html" in data:
                view = data.pop(_WIDGET_VIEW_MIME)
                saved_state = models.get(view["model_id"], {}).get("state", {}).get("whole", {})
                if "steps" in saved_state:
                    data["text/html"] = with_saved_frames(data["text/html"], saved_state)
        return nb, resources
