"""A bounded queue between a plugin's ListAndWatch stream and the event loop that applies its device lists.

The loop gets one list at a time, and gets the next one only after it has applied the previous one. When the queue is
full, the thread that reads the stream blocks, and HTTP/2 flow control slows the plugin down.

A plugin that fills the queue, or exceeds `FLOOD_RATE`, is flooding the kubelet. During a flood, the queue delivers only
its newest list and skips the older ones. That is safe because each list replaces the one before.
"""

import threading
import time
from collections import deque
from collections.abc import Callable

from kubedev.api.messages import Device

__all__ = ["MAX_QUEUED_LISTS", "DeviceListQueue"]

MAX_QUEUED_LISTS = 100
"""How many lists can be queued. This is more than a burst of ordinary health changes would produce."""
MAX_QUEUED_BYTES = 8_000_000
"""The queue is also full once its lists take about this much memory, which equals two lists of 20,000 devices."""
FLOOD_RATE = 200
"""The number of lists per second above which a plugin is flooding, even if the loop keeps up."""
_BYTES_PER_DEVICE = 200
"""A rough size of one `Device` object, not counting its strings."""

Devices = tuple[Device, ...]


class DeviceListQueue:
    """The queue of device lists for one stream.

    The thread that reads the stream calls `put` and `end`, and the event loop calls `mark_handled`. Any thread may
    call `close`.

    Args:
        on_list: Delivers a device list to the event loop.
        on_end: Delivers the error message with which the stream ended.
        flood_pause: The seconds to wait between two lists during a flood, so that the loop has time for other work.
        on_skip: Called whenever lists are skipped.
    """

    def __init__(
        self,
        on_list: Callable[[Devices], None],
        on_end: Callable[[str], None],
        flood_pause: float = 0.0,
        on_skip: Callable[[], None] = lambda: None,
    ) -> None:
        self._on_list, self._on_end, self._on_skip = on_list, on_end, on_skip
        self._flood_pause = flood_pause
        self._condition = threading.Condition()
        self._queue: deque[tuple[Devices, int]] = deque()
        self._queued_bytes = 0
        self._arrival_times: deque[float] = deque(maxlen=FLOOD_RATE)
        self._delivering = False
        self._flooding = False
        self._closed = False
        self._end_error: str | None = None

    def put(self, devices: Devices) -> None:
        """Add a list, blocking while the queue is full."""
        size = sum([_BYTES_PER_DEVICE + len(device.id) + len(device.health) for device in devices])
        with self._condition:
            self._condition.wait_for(lambda: not self._is_full() or self._closed)
            if self._closed:
                return
            self._queue.append((devices, size))
            self._queued_bytes += size
            self._arrival_times.append(time.monotonic())
        self._deliver_next()

    def end(self, error: str) -> None:
        """Record that the stream has ended. The loop is notified after it has received the queued lists."""
        with self._condition:
            self._end_error = error
        self._deliver_next()

    def mark_handled(self) -> None:
        """Record that the loop has applied the most recent list, so that the next one can be delivered."""
        if not self._flooding:
            self._resume()
            return
        timer = threading.Timer(self._flood_pause, self._resume)
        timer.daemon = True
        try:
            timer.start()
        except RuntimeError:  # Python 3.12 can't start threads during shutdown.
            self.close()

    def close(self) -> None:
        """Discard the queued lists, so that the end of the stream is delivered immediately."""
        with self._condition:
            self._closed = True
            self._queue.clear()
            self._condition.notify_all()
        self._resume()

    def _is_full(self) -> bool:
        return len(self._queue) >= MAX_QUEUED_LISTS or self._queued_bytes >= MAX_QUEUED_BYTES

    def _resume(self) -> None:
        with self._condition:
            self._delivering = False
        self._deliver_next()

    def _deliver_next(self) -> None:
        with self._condition:
            if self._delivering:
                return
            if not self._queue:
                end_error, self._end_error, self._flooding = self._end_error, None, False
                if end_error is not None:
                    self._on_end(end_error)
                return
            skip = len(self._queue) > 1 and (self._flooding or self._is_full())
            self._flooding = self._flood_pause > 0 and (skip or self._arrives_too_fast())
            if skip:
                devices, _ = self._queue.pop()
                self._queue.clear()
                self._queued_bytes = 0
                self._on_skip()
            else:
                devices, size = self._queue.popleft()
                self._queued_bytes -= size
            self._delivering = True
            self._condition.notify_all()
            self._on_list(devices)

    def _arrives_too_fast(self) -> bool:
        too_fast = (
            len(self._arrival_times) == FLOOD_RATE and self._arrival_times[-1] - self._arrival_times[0] < 1
        )
        if too_fast:
            self._arrival_times.clear()
        return too_fast
