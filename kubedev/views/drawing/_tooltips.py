"""Tooltips for diagrams that use a device's mark to show only its health."""


def health_tooltip(label: str, mark: str) -> str:
    """Return a device's tooltip in a list that only shows health, or "" if the default tooltip is right.

    Such a list draws every healthy device with the mark "free", although a pod may hold it.
    """
    if mark != "free":
        return ""
    return f"{label}: healthy" if label else "healthy"
