"""The error that stops a build of the site."""

from kubedev._errors import KubedevError

__all__ = ["INSTALL_HINT", "SiteError"]

INSTALL_HINT = "In a checkout of the kubedev repository, run: pip install '.[site]'"


class SiteError(KubedevError):
    """The site can't be built. The message says why."""
