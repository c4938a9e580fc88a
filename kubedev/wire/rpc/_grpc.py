"""The `grpc` package, with its logs turned off. The other modules import it from here."""

from kubedev.wire._grpc_logs import silence_grpc_logs

silence_grpc_logs()

import grpc as grpc  # noqa: E402
