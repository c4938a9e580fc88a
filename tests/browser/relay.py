"""A TCP relay on loopback that loses bytes and resets its connections, as a bad Wi-Fi network does."""

import socket
import threading
from contextlib import suppress


class Relay:
    """Forwards `port` to `target`. The directions are "up" to the server and "down" to the browser.

    `lost` collects the discarded bytes. While `replies` is cleared, the server's WebSocket messages are held back.
    """

    def __init__(self, target):
        self._target = target
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        self.replies = threading.Event()
        self.replies.set()
        self.lost = b""
        self._network = ([], set())  # The open sockets, and the directions in which they lose bytes.
        self._lock = threading.Lock()
        threading.Thread(target=self._accept, daemon=True).start()

    def lose(self, *directions):
        """Discard everything in these directions until the next `reset`."""
        self.lost = b""
        self._network[1].update(directions)

    def reset(self):
        """Close every connection. New ones lose nothing."""
        with self._lock:
            (sockets, _), self._network = self._network, ([], set())
        for each in sockets:
            _shut_down(each)

    def close(self):
        _shut_down(self._listener)
        self._listener.close()
        self.reset()
        self.replies.set()

    def _accept(self):
        with suppress(OSError):
            while True:
                browser, _ = self._listener.accept()
                server = socket.create_connection(("127.0.0.1", self._target))
                with self._lock:
                    sockets, losing = self._network
                    sockets += browser, server
                threading.Thread(target=self._serve, args=(browser, server, losing), daemon=True).start()

    def _serve(self, browser, server, losing):
        with browser, server:
            up = threading.Thread(target=self._copy, args=(browser, server, "up", losing), daemon=True)
            up.start()
            self._copy(server, browser, "down", losing)
            up.join()

    def _copy(self, source, target, direction, losing):
        is_websocket = False
        with suppress(OSError):
            while data := source.recv(1 << 20):
                if is_websocket:
                    self.replies.wait()
                is_websocket |= data.startswith(b"HTTP/1.1 101")
                if direction in losing:
                    with self._lock:
                        self.lost += data
                else:
                    target.sendall(data)
        _shut_down(target)


def _shut_down(connection):
    with suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)
