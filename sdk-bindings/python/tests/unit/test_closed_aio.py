"""A client that is closed before its sessions."""

import time

from quorate._aio import io
from quorate._aio.session import Session
from quorate.aio import Client

from ..cluster.aio_tools import run, until
from .agent import Mute


def test_keepalives_end_quietly_with_the_client() -> None:
    async def scenario(endpoints: list[str]) -> None:
        async with Client(endpoints) as client:
            session = Session(client._pool, "1-2.3", "1-2", 0.3, time.monotonic() + 0.3)
            await io.sleep(0.15)
        await until(lambda: all(worker.is_over for worker in session._workers))

    # An exception in a thread fails the test.
    with Mute() as agent:
        run(scenario, [agent.endpoint])
