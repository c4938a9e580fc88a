"""Keep gRPC's own logs out of notebooks and command output."""

import os


def silence_grpc_logs() -> None:
    """Stop gRPC's C core from logging to stderr, which is only noise because failed calls raise errors anyway.

    This must run before grpc is imported. It affects the whole process and its children, so only call it when gRPC is
    going to be used.
    """
    os.environ.setdefault("GRPC_VERBOSITY", "NONE")
