# Made from tests/unit/test_closed_aio.py by tools/make_sync.py. Do not edit.
"""A client that is closed before its sessions."""

import time

from quorate import Client
from quorate._sync import io
from quorate._sync.session import Session

from ..cluster.sync_tools import run, until
from .agent import Mute


def test_keepalives_end_quietly_with_the_client() -> None:
    def scenario(endpoints: list[str]) -> None:
        with Client(endpoints) as client:
            session = Session(client._pool, "1-2.3", "1-2", 0.3, time.monotonic() + 0.3)
            io.sleep(0.15)
        until(lambda: all(worker.is_over for worker in session._workers))

    # An exception in a thread fails the test.
    with Mute() as agent:
        run(scenario, [agent.endpoint])
