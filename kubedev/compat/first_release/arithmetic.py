"""Stand in for `kubedev.views.arithmetic`: how a pod's requests add up."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from kubedev.api.quantity import Quantity
from kubedev.api.requests import PodArithmetic, Role
from kubedev.compat.old_views.charts import _figure
from kubedev.compat.old_views.node import pod_requests
from kubedev.views.picture import Picture
from kubedev.views.style import Theme, theme_color
from kubedev.views.texts import ui_text

if TYPE_CHECKING:
    from plotly.graph_objects import Figure

arithmetic_picture = pod_requests.arithmetic_picture
Part = pod_requests.Need


@dataclass(frozen=True, slots=True)
class Moment:
    """A moment of the pod's life: an init container runs (with the sidecars before it), or all the others."""

    title: str
    parts: tuple[Part, ...]

    @property
    def total(self) -> Quantity:
        """What is needed in this moment."""
        return sum((part.amount for part in self.parts), Quantity())


@dataclass(frozen=True, slots=True)
class Life:
    """One of several pods side by side: what is said of it, and what it asks for."""

    title: str
    arithmetic: PodArithmetic


def moments(arithmetic: PodArithmetic, resource: str) -> tuple[Moment, ...]:
    """Return the moments of a pod's life in order, the last one being when all its containers run."""
    return tuple(Moment(one.title, one.needs) for one in pod_requests.moments(arithmetic, resource))


def arithmetic_figure(arithmetic: PodArithmetic, resource: str, theme: Theme = "light") -> "Figure":
    """Return a stacked bar for each moment of the pod's life, and the request as a line above them."""
    figure = _figure(ui_text("arithmetic.title", resource=resource), theme, 420)
    life = moments(arithmetic, resource)
    titles = [moment.title for moment in life]
    tones = {Role.CONTAINER: "accent", Role.SIDECAR: "muted", Role.INIT: "card"}
    for container, role in {(part.container, part.role): None for moment in life for part in moment.parts}:
        amounts = [
            sum(p.amount.milli_value() for p in moment.parts if p.container == container) / 1000
            for moment in life
        ]
        marker = {
            "color": theme_color(tones[role], theme),
            "line": {"color": theme_color("accent", theme), "width": 1.5},
        }
        figure.add_bar(x=titles, y=amounts, name=f"{container} ({role})", marker=marker)
    total = arithmetic.total.get(resource)
    if total is not None:
        words = f"{ui_text('arithmetic.request')} {total}"
        line = {"color": theme_color("accent", theme), "width": 2.5}
        figure.add_hline(y=total.milli_value() / 1000, line=line, annotation_text=words)
    figure.update_layout(barmode="stack")
    figure.update_xaxes(title=ui_text("arithmetic.axis"))
    figure.update_yaxes(title=resource)
    return figure


def lives_picture(lives: Sequence[Life], resource: str) -> Picture:
    """Draw several pods on one scale, each with its own request."""
    return pod_requests.lives_picture({life.title: life.arithmetic for life in lives}, resource)
