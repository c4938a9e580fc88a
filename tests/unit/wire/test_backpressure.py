"""Tests for device lists that arrive faster than the kubelet can handle them."""

import threading

from kubedev.api.messages import Device
from kubedev.wire.backpressure import MAX_QUEUED_LISTS, DeviceListQueue


class Loop:
    """Records what is delivered to it, and marks it as handled only when the test asks."""

    def __init__(self) -> None:
        self.delivered: list[object] = []
        self.inflow = DeviceListQueue(
            lambda devices: self.delivered.append(devices[0].id), self.delivered.append
        )

    def put(self, *numbers: int) -> None:
        for number in numbers:
            self.inflow.put((Device(f"d{number}"),))

    def handle(self) -> None:
        before = -1
        while before != len(self.delivered):
            before = len(self.delivered)
            self.inflow.mark_handled()


def test_lists_are_delivered_one_at_a_time_in_order() -> None:
    loop = Loop()
    loop.put(1, 2, 3)
    assert loop.delivered == ["d1"]
    loop.inflow.mark_handled()
    assert loop.delivered == ["d1", "d2"]
    loop.handle()
    assert loop.delivered == ["d1", "d2", "d3"]


def test_every_list_of_a_short_burst_is_delivered() -> None:
    loop = Loop()
    loop.put(*range(MAX_QUEUED_LISTS))  # the first one is delivered immediately
    loop.handle()
    assert loop.delivered == [f"d{i}" for i in range(MAX_QUEUED_LISTS)]


def test_stream_end_is_delivered_after_the_queued_lists() -> None:
    loop = Loop()
    loop.put(1, 2)
    loop.inflow.end("EOF")
    assert loop.delivered == ["d1"]
    loop.handle()
    assert loop.delivered == ["d1", "d2", "EOF"]


def test_flood_blocks_the_reader_and_skips_to_the_latest_list() -> None:
    loop = Loop()
    sent = [0]

    def flood() -> None:
        for number in range(MAX_QUEUED_LISTS + 50):
            loop.put(number)
            sent[0] = number

    reader = threading.Thread(target=flood, daemon=True)
    reader.start()
    while sent[0] < MAX_QUEUED_LISTS:
        pass
    reader.join(0.2)
    assert reader.is_alive(), "it waits for room"
    assert sent[0] == MAX_QUEUED_LISTS
    assert loop.delivered == ["d0"]
    loop.inflow.mark_handled()
    reader.join(10)
    assert loop.delivered == ["d0", f"d{MAX_QUEUED_LISTS}"]
    loop.handle()
    assert loop.delivered[-1] == f"d{MAX_QUEUED_LISTS + 49}"


def test_closing_the_stream_unblocks_the_reader_and_drops_queued_lists() -> None:
    loop = Loop()
    loop.put(*range(MAX_QUEUED_LISTS))
    reader = threading.Thread(target=lambda: loop.put(MAX_QUEUED_LISTS, MAX_QUEUED_LISTS + 1), daemon=True)
    reader.start()
    loop.inflow.close()
    reader.join(10)
    assert not reader.is_alive()
    loop.inflow.end("closed")
    assert loop.delivered == ["d0", "closed"]


def test_only_a_few_large_lists_are_queued():
    delivered, skips = [], []
    inflow = DeviceListQueue(delivered.append, delivered.append, on_skip=lambda: skips.append(1))
    lists = [(Device(name),) * 20_000 for name in "abcd"]
    for devices in lists[:3]:
        inflow.put(devices)
    reader = threading.Thread(target=inflow.put, args=(lists[3],), daemon=True)
    reader.start()
    reader.join(0.1)
    assert reader.is_alive(), "the reader waits for room"
    inflow.mark_handled()
    reader.join()
    inflow.mark_handled()
    assert [devices[0].id for devices in delivered] == ["a", "c", "d"]
    assert len(skips) == 1


def test_a_flood_is_paused_between_lists(monkeypatch):
    timers = []
    monkeypatch.setattr(threading.Timer, "start", lambda timer: timers.append(timer))
    delivered = []
    inflow = DeviceListQueue(lambda devices: delivered.append(devices[0].id), delivered.append, flood_pause=1)
    for number in range(MAX_QUEUED_LISTS + 1):
        inflow.put((Device(f"d{number}"),))
    inflow.mark_handled()
    inflow.put((Device("skipped"),))
    inflow.put((Device("last"),))
    inflow.end("EOF")
    inflow.mark_handled()
    assert delivered == ["d0", f"d{MAX_QUEUED_LISTS}"]
    timers.pop().function()
    inflow.mark_handled()
    timers.pop().function()
    assert delivered == ["d0", f"d{MAX_QUEUED_LISTS}", "last", "EOF"]
