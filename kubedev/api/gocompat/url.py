"""Find the socket that a Go gRPC client really connects to when it is given a path.

The client parses the path as a URL, so characters such as `%` and `?` change it.

Go source: `google.golang.org/grpc/clientconn.go: initParsedTargetAndResolverBuilder`, `resolver.go: Endpoint`, and
`net/url/url.go: Parse`.
"""

import re

from kubedev._errors import KubedevError
from kubedev.api.gocompat.text import quote

__all__ = ["URLError", "dial_address"]

_CONTROL = re.compile("[\0-\x1f\x7f]")
_ESCAPE = re.compile(b"%(.{0,2})", re.DOTALL)
_HEX = re.compile(b"[0-9a-fA-F]{2}")


class URLError(KubedevError, ValueError):
    """A path that can't be parsed as a URL. The message is Go's."""


def dial_address(path: str) -> str:
    """Return the path that Go's gRPC client dials when it is given this absolute path.

    `%41` becomes `A`, and everything from `?` or `#` on is dropped. Raises URLError for a control character, or for a
    percent sign that isn't followed by two hexadecimal digits.
    """
    target = f"passthrough:///{path}"
    location, _, fragment = target.partition("#")
    if _CONTROL.search(location):
        raise URLError(f"parse {quote(location)}: net/url: invalid control character in URL")
    address = _unescape(location.partition("?")[0], location)
    _unescape(fragment, target)
    return address.removeprefix("passthrough:///")


def _unescape(text: str, url: str) -> str:
    """Decode percent escapes byte by byte, because the result may not be valid UTF-8."""

    def resolve(escape: re.Match[bytes]) -> bytes:
        if not _HEX.fullmatch(escape[1]):
            bad_escape = escape[0].decode(errors="surrogateescape")
            raise URLError(f"parse {quote(url)}: invalid URL escape {quote(bad_escape)}")
        return bytes((int(escape[1], 16),))

    octets = _ESCAPE.sub(resolve, text.encode(errors="surrogateescape"))
    return octets.decode(errors="surrogateescape")
