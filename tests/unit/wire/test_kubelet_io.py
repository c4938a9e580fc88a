"""Tests for when the kubelet opens and closes its connections to plugins."""

from dataclasses import dataclass, field
from itertools import count

from kubedev.api.messages import Answer, Call, Empty
from kubedev.kubelet.events import Answered, Ask, KubeletEvent, OpenStream
from kubedev.wire.kubelet_io import KubeletIO
from kubedev.wire.transport import Listener, OnAnswer, OnEnd, OnList, OnPodResources, OnRegister

SOCKET = "/plugins/gpu.sock"


@dataclass
class FakeClient:
    """A client whose calls are answered only when the test answers them."""

    waiting: list[OnAnswer] = field(default_factory=list)
    closed: bool = False

    def ask(self, call: Call, on_answer: OnAnswer) -> None:
        self.waiting.append(on_answer)

    def call(self, call: Call) -> Answer:
        raise NotImplementedError

    def list_and_watch(self, on_list: OnList, on_end: OnEnd) -> None:
        pass

    def close(self) -> None:
        self.closed = True


class FakeListener:
    def stop(self) -> None:
        pass

    def abandon(self) -> None:
        pass


@dataclass
class FakeTransport:
    """A transport that records the clients it creates."""

    directory: str = "/plugins"
    threaded: bool = False
    clients: list[FakeClient] = field(default_factory=list)

    def listen(self, on_register: OnRegister) -> Listener:
        return FakeListener()

    def serve_pod_resources(self, on_request: OnPodResources) -> Listener:
        return FakeListener()

    def connect(self, socket: str) -> FakeClient:
        self.clients.append(FakeClient())
        return self.clients[-1]


def test_second_dial_to_a_socket_does_not_close_one_in_progress() -> None:
    fake_transport, received = FakeTransport(), list[KubeletEvent]()
    wire = KubeletIO(fake_transport, received.append, "/plugins", count(1))

    def dial(number: int) -> FakeClient:
        wire.carry_out(Ask(number, Call("a.b/c", SOCKET, "Dial")))
        return fake_transport.clients[-1]

    def answer_dial(client: FakeClient) -> None:
        client.waiting.pop()(Empty())
        wire.mark_handled(received[-1])

    first, second = dial(1), dial(2)
    assert (first.closed, second.closed) == (False, False)
    answer_dial(first)
    assert received == [Answered(1, Empty())]
    answer_dial(second)
    wire.carry_out(OpenStream(7, "a.b/c", SOCKET))
    third = dial(3)
    assert (first.closed, second.closed, third.closed) == (True, False, False), "the stream is on the second"
    wire.close()
    assert second.closed
    assert third.closed
