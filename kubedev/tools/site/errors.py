"""The error that stops a build of the site."""

__all__ = ["INSTALL_HINT", "SiteError"]

INSTALL_HINT = "In a checkout of the kubedev repository, run: pip install '.[site]'"


class SiteError(Exception):
    """The site can't be built. The message says why."""
