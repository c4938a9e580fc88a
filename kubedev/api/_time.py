"""Format times as Kubernetes does."""

from datetime import UTC, datetime

EPOCH = datetime(2025, 1, 1, tzinfo=UTC).timestamp()
"""The Unix time at which the simulated clock reads zero."""


def timestamp(seconds: float | None) -> str | None:
    """Format a time on the simulated clock as an RFC 3339 timestamp.

    A value of 10^9 or more is a real Unix time from a manifest, so it isn't shifted by `EPOCH`.
    """
    if seconds is None:
        return None
    moment = min(seconds + EPOCH if seconds < 1e9 else seconds, 253402300799)  # the end of the year 9999
    return datetime.fromtimestamp(moment, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
