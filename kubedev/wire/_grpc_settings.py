"""Settings for gRPC's C core, which it reads from the environment."""

import os


def configure_grpc() -> None:
    """Turn off gRPC's logs and its fork handlers, unless the user has set those variables.

    Call this before grpc is imported, or at the latest before its first channel or server is created. It affects the
    whole process and its children, so only call it when gRPC is going to be used.
    """
    # The logs are only noise, because failed calls raise errors anyway.
    os.environ.setdefault("GRPC_VERBOSITY", "NONE")
    # On macOS, `subprocess` uses fork(), and the handlers can crash the child before it has started its program.
    os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "0")
