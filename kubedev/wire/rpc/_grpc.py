"""The `grpc` package, with kubedev's settings. The other modules import it from here."""

from kubedev.wire._grpc_settings import configure_grpc

configure_grpc()

import grpc as grpc  # noqa: E402
