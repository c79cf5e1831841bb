"""The steps and answers of a driver, with asyncio. `sync_lines.py` does the same with threads."""

import asyncio
import sys
import threading
from collections.abc import Callable, Coroutine
from typing import Any

from lines import answer, failed, read


async def within[T](timeout: float, call: Callable[[], Coroutine[Any, Any, T]]) -> T:
    """Returns the result of a call; raises an error if it takes longer than `timeout` seconds."""
    return await asyncio.wait_for(call(), timeout)


class Told:
    """A queue of messages for the scenario."""

    def __init__(self) -> None:
        self._told: asyncio.Queue[Any] = asyncio.Queue()

    def put(self, told: Any) -> None:
        """Adds a message."""
        self._told.put_nowait(told)

    async def get(self, timeout: float) -> Any:
        """Returns the next message; raises an error if none comes in time."""
        return await asyncio.wait_for(self._told.get(), timeout)

    async def get_until(self, _: threading.Event | None) -> Any:
        """Returns the next message. The task is cancelled when nobody needs it any more."""
        return await self._told.get()


def serve(driver: Any) -> None:
    """Carries out all steps, each in a task of its own."""
    asyncio.run(_serve(driver))


async def _serve(driver: Any) -> None:
    loop = asyncio.get_running_loop()
    reader = asyncio.StreamReader(limit=1 << 20)
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
    steps: set[asyncio.Task[None]] = set()

    async def step(line: bytes) -> None:
        number, op, args = read(line)
        try:
            answer(number, await driver.do(op, args))
        except Exception as error:
            failed(number, error)

    while line := await reader.readline():
        task = asyncio.create_task(step(line))
        steps.add(task)
        task.add_done_callback(steps.discard)
