"""Line icons, as SVG paths centered on (0, 0). Each is about 28 px wide, except "cpu" (48) and "memory" (68)."""

from typing import Literal

__all__ = ["ICONS", "Icon"]

Icon = Literal[
    "api-server",
    "check",
    "clock",
    "container",
    "cpu",
    "cross",
    "file",
    "kubelet",
    "memory",
    "node",
    "plugin",
    "pod",
    "restart",
    "scheduler",
    "socket",
    "star",
    "warning",
]


def _circle(x: float, y: float, radius: float) -> str:
    return f"M{x - radius:g} {y:g}a{radius} {radius} 0 1 0 {2 * radius} 0a{radius} {radius} 0 1 0 {-2 * radius} 0"


def _rect(x: float, y: float, width: float, height: float, r: float) -> str:
    across, down = width - 2 * r, height - 2 * r
    return (
        f"M{x + r:g} {y:g}h{across:g}q{r} 0 {r} {r}v{down:g}q0 {r} {-r} {r}"
        f"h{-across:g}q{-r} 0 {-r} {-r}v{-down:g}q0 {-r} {r} {-r}z"
    )


_CUBE = "M0 -13l11.5 6.5v13l-11.5 6.5l-11.5 -6.5v-13zM-11.5 -6.5l11.5 6.5l11.5 -6.5M0 0v13"

ICONS: dict[str, tuple[str, str]] = {
    "api-server": (
        "M-11 -8a11 4.5 0 0 0 22 0a11 4.5 0 0 0 -22 0v16a11 4.5 0 0 0 22 0v-16M-11 0a11 4.5 0 0 0 22 0",
        "",
    ),
    "check": ("M-7 0l5 5l9 -10", ""),
    "clock": (_circle(0, 0, 12) + "M0 -7v7l5 3", ""),
    "container": (_rect(-13, -9, 26, 18, 2.5) + "M-6 -4v8M0 -4v8M6 -4v8", ""),
    "cpu": (
        _rect(-20, -20, 40, 40, 5) + "".join(f"M{at} -24v4m0 40v4M-24 {at}h4m40 0h4" for at in (-8, 0, 8)),
        "".join(_rect(x, y, 11, 11, 2) for x in (-12, 1) for y in (-12, 1)),
    ),
    "cross": ("M-6 -6l12 12M6 -6l-12 12", ""),
    "file": ("M-9 -13h11l7 7v19h-18zM2 -13v7h7M-4 1h8M-4 7h8", ""),
    "kubelet": (
        _circle(0, 0, 9.5) + "M0 -3L0 -14M2.3 -1.9L10.9 -8.7M2.9 .7L13.6 3.1M1.3 2.7L6.1 12.6"
        "M-1.3 2.7L-6.1 12.6M-2.9 .7L-13.6 3.1M-2.3 -1.9L-10.9 -8.7",
        _circle(0, 0, 2.8),
    ),
    "memory": (
        _rect(-34, -12, 68, 22, 3),
        "".join(_rect(x, -7, 11.5, 12, 1.5) for x in (-27.5, -13, 1.5, 16)) + _rect(-30, 11, 60, 4, 1),
    ),
    "node": (
        _rect(-12, -11, 24, 9.5, 2.5) + _rect(-12, 2, 24, 9.5, 2.5),
        _circle(-7, -6.2, 1.4) + _circle(-7, 6.8, 1.4),
    ),
    "plugin": ("M-5 -13v7M5 -13v7M-10 -6h20v5a10 10 0 0 1 -20 0zM0 9v5", ""),
    "pod": (_CUBE, ""),
    "restart": ("M8 -8A11 11 0 1 0 11 1M9 -14v7h-7", ""),
    "scheduler": (
        "M-13 0h21M-6 0c6 0 4 -10 12 -10h2M-6 0c6 0 4 10 12 10h2"
        + _circle(11, -10, 2.8)
        + _circle(11, 10, 2.8),
        _circle(11, 0, 4),
    ),
    "socket": (_circle(0, 0, 12), _circle(-4.5, 0, 2) + _circle(4.5, 0, 2)),
    "star": ("", "M0 -10l2.7 6.5l6.9 .5l-5.3 4.5l1.6 6.7l-5.9 -3.7l-5.9 3.7l1.6 -6.7l-5.3 -4.5l6.9 -.5z"),
    "warning": ("M0 -12l13 23h-26zM0 -3v6", _circle(0, 7, 1.3)),
}
"""Maps each icon's name to two SVG paths. The first is drawn as an outline, and the second is filled."""
