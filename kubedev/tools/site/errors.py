"""The error that stops a build of the site."""

__all__ = ["INSTALL_HINT", "SiteError"]

INSTALL_HINT = "In a copy of the repository, run: pip install '.[site]'"


class SiteError(Exception):
    """The site can't be built. The message says why."""
