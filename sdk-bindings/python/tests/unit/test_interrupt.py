"""Ctrl-C while a session is being closed."""

import _thread
import signal
import time
from collections.abc import Iterator
from types import FrameType

import pytest
from grpc import ServicerContext

from quorate import Client, Session, v1

from .agent import Mute, hang


class CtrlC:
    """Interrupts the main thread once, but not inside `threading`.

    There the exception can leave a lock of gRPC held, and the thread that later collects the channel would hang.
    """

    def __init__(self) -> None:
        self._is_raised = False

    def press(self) -> None:
        while not self._is_raised:
            _thread.interrupt_main()
            time.sleep(0.01)

    def handle(self, _: int, frame: FrameType | None) -> None:
        if not self._is_raised and frame and frame.f_globals["__name__"] != "threading":
            self._is_raised = True
            raise KeyboardInterrupt


@pytest.fixture
def ctrl_c() -> Iterator[CtrlC]:
    key = CtrlC()
    before = signal.signal(signal.SIGINT, key.handle)
    yield key
    signal.signal(signal.SIGINT, before)


def test_closing_is_done_again_after_an_interruption(ctrl_c: CtrlC) -> None:
    closed: list[str] = []

    def close(request: bytes, context: ServicerContext) -> v1.CloseSessionResponse:
        closed.append(v1.CloseSessionRequest.FromString(request).session)
        if len(closed) == 1:
            ctrl_c.press()
            next(hang(context), None)
        return v1.CloseSessionResponse()

    with Mute(CloseSession=close) as agent, Client([agent.endpoint]) as client:
        session = Session(client._pool, "1-2.3", "1-2", 600, time.monotonic() + 600)
        with pytest.raises(KeyboardInterrupt):
            session.close()
        session.close()
        session.close()
    assert closed == ["1-2.3"] * 2
