"""Translates gRPC errors into the errors that a Go client would report.

Python's gRPC is built on a C library (the C core), which words its errors differently than Go's gRPC. These errors end
up in pod statuses, events and logs, so they should read as they do on a real cluster. Only errors that the C core
generates itself are translated. A status that the plugin sent is passed through unchanged. We found the translations by
causing the same failures for a Go client and for a Python client.

Go source: `google.golang.org/grpc/internal/transport/http2_client.go, http_util.go`, `rpc_util.go`, `clientconn.go`.
"""

import errno
import http
import os
import re
from collections.abc import Callable
from dataclasses import dataclass

from kubedev.api.gocompat.text import quote
from kubedev.api.messages import RpcError

__all__ = [
    "CONNECTION_CLOSING",
    "DEADLINE_EXCEEDED",
    "MAX_MESSAGE_BYTES",
    "connect_error",
    "to_go_error",
    "too_large_message",
]

DEADLINE_EXCEEDED = "context deadline exceeded"
CONNECTION_CLOSING = "grpc: the client connection is closing"
MAX_MESSAGE_BYTES = 4 * 1024 * 1024
"""The largest message that a Go peer accepts, in bytes."""

_HTTP2_CODES = (
    "NO_ERROR",
    "PROTOCOL_ERROR",
    "INTERNAL_ERROR",
    "FLOW_CONTROL_ERROR",
    "SETTINGS_TIMEOUT",
    "STREAM_CLOSED",
    "FRAME_SIZE_ERROR",
    "REFUSED_STREAM",
    "CANCEL",
    "COMPRESSION_ERROR",
    "CONNECT_ERROR",
    "ENHANCE_YOUR_CALM",
    "INADEQUATE_SECURITY",
    "HTTP_1_1_REQUIRED",
)
_RST_STREAM_CODES = {3: "ResourceExhausted", 7: "Unavailable", 8: "Canceled", 11: "ResourceExhausted"} | {
    12: "PermissionDenied"
}
"""Go's status code for each HTTP/2 error code (an index into `_HTTP2_CODES`). All others become Internal."""
_CONNECT_ERRORS = (
    errno.ECONNREFUSED,
    errno.ENOENT,
    errno.EACCES,
    errno.EPERM,
    errno.ENOTDIR,
    errno.ELOOP,
    errno.ENAMETOOLONG,
    errno.EPROTOTYPE,
    errno.EAGAIN,
    errno.EMFILE,
    errno.ENFILE,
)


@dataclass(frozen=True, slots=True)
class _Rule:
    """One translation rule, for errors whose message matches `pattern` and whose code is `code` (None for any).

    `translate` takes the match and the socket path. It returns Go's code (None if unchanged) and Go's message.
    """

    code: str | None
    pattern: str
    translate: Callable[[re.Match[str], str], tuple[str | None, str]]


def _fixed_message(
    text: str, code: str | None = None
) -> Callable[[re.Match[str], str], tuple[str | None, str]]:
    return lambda match, socket: (code, text.format(*match.groups(), socket=socket))


def _goaway(match: re.Match[str], socket: str) -> tuple[str | None, str]:
    debug = f", debug data: {quote(match[2])}" if match[2] else ""
    return None, (
        'closing transport due to: connection error: desc = "error reading from server: EOF", '
        f"received prior goaway: code: {_http2_code(match[1])}{debug}"
    )


def _rst_stream(match: re.Match[str], socket: str) -> tuple[str | None, str]:
    text = f"stream terminated by RST_STREAM with error code: {_http2_code(match[1])}"
    return _RST_STREAM_CODES.get(int(match[1]), "Internal"), text


def _http_status(match: re.Match[str], socket: str) -> tuple[str | None, str]:
    status = int(match[1])
    phrase = http.HTTPStatus(status).phrase if status in set(http.HTTPStatus) else ""
    return None, f"unexpected HTTP status code received from server: {status} ({phrase})"


def _no_connection(match: re.Match[str], socket: str) -> tuple[str | None, str]:
    """Translate a failed connection attempt. Either nothing is listening, or the listener doesn't speak HTTP/2."""
    reason = match[1].replace(socket, "")
    for error_number in _CONNECT_ERRORS:
        if os.strerror(error_number) in reason:
            return None, connect_error(socket, error_number).message
    if "Connection reset" in reason:
        return None, (
            'connection error: desc = "error reading server preface: '
            f'read unix @->{socket}: read: connection reset by peer"'
        )
    cause = "http2: frame too large" if "http1" in reason else "EOF"
    return None, f'connection error: desc = "error reading server preface: {cause}"'


def _http2_code(number: str) -> str:
    index = int(number)
    return _HTTP2_CODES[index] if index < len(_HTTP2_CODES) else f"unknown error code 0x{index:x}"


_CONNECTION_RESET = "error reading from server: read unix @->{socket}: read: connection reset by peer"
_FRAME_TOO_LARGE = "error reading from server: http2: frame too large"
_MISSING_TRAILERS = "server closed the stream without sending trailers"

_RULES = (
    _Rule("DeadlineExceeded", "Deadline Exceeded", _fixed_message(DEADLINE_EXCEEDED)),
    _Rule("Canceled", "Channel closed!", _fixed_message(CONNECTION_CLOSING)),
    _Rule("Canceled", "Locally cancelled by application!", _fixed_message("context canceled")),
    _Rule(
        "Unavailable",
        "Socket closed|Cancelling all calls|sendmsg: ?Broken pipe.*",
        _fixed_message("error reading from server: EOF"),
    ),
    _Rule(
        "Unavailable", "(?:recvmsg|sendmsg): ?Connection reset by peer.*", _fixed_message(_CONNECTION_RESET)
    ),
    _Rule("Unavailable", r"Socket closed \(GOAWAY received; Error code: (\d+); Debug Text: (.*)\)", _goaway),
    _Rule("Unavailable", "GOAWAY received.*", _fixed_message("the connection is draining")),
    _Rule("Unavailable", "failed to connect to all addresses; last error: (.*)", _no_connection),
    _Rule(
        "ResourceExhausted",
        r"(?:CLIENT: )?Received message larger than max \((\d+) vs\. (\d+)\)",
        _fixed_message("grpc: received message larger than max ({0} vs. {1})"),
    ),
    _Rule(None, r"(?:RST_STREAM \()?Received RST_STREAM with error code (\d+)\)?", _rst_stream),
    _Rule(
        "Unknown", "Data frame with END_STREAM flag received", _fixed_message(_MISSING_TRAILERS, "Internal")
    ),
    _Rule("Unknown", "No status received", _fixed_message("")),
    _Rule(None, r"Received http2 header with status: (\d+)", _http_status),
    _Rule(
        "Internal", "Error parsing 'grpc-status' metadata", _fixed_message("transport: malformed grpc-status")
    ),
    _Rule(
        "Internal",
        "Compression bit set but no encoding configured",
        _fixed_message("grpc: compressed flag set with identity or empty encoding"),
    ),
    _Rule("Unknown", r"Failed parsing HTTP/2 \(.*", _fixed_message(_FRAME_TOO_LARGE, "Unavailable")),
)


def to_go_error(code: str, details: str, socket: str) -> RpcError:
    """Translate the error of a failed call to `socket` into the error that a Go client would report.

    `details` is the C core's message. `code` is the status code in Go's spelling, such as `DeadlineExceeded`.
    """
    wrapped = re.fullmatch(r"Stream removed \((.*)\)", details, re.DOTALL)
    message = wrapped[1] if wrapped else details
    for rule in _RULES:
        if rule.code in (None, code) and (match := re.fullmatch(rule.pattern, message, re.DOTALL)):
            go_code, text = rule.translate(match, socket)
            return RpcError(go_code or code, text)
    return RpcError(code, details)


def connect_error(socket: str, error_number: int) -> RpcError:
    """Return the Go client's error for a failure to connect to `socket`. `error_number` is the errno."""
    dialing = f"dial unix {socket}: connect: {os.strerror(error_number).lower()}"
    return RpcError("Unavailable", f'connection error: desc = "transport: Error while dialing: {dialing}"')


def too_large_message(length: int, limit: int) -> str:
    """Return Go's error text for a gRPC message of `length` bytes that exceeds `limit`."""
    return f"grpc: received message larger than max ({length} vs. {limit})"
