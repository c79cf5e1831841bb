"""Helpers of the tests for asyncio. `sync_tools.py` has the same for threads."""

import asyncio
import time
from collections.abc import Callable, Coroutine
from typing import Any

LIMIT = 60.0
sleep = asyncio.sleep


def run(scenario: Callable[[list[str]], Coroutine[Any, Any, None]], endpoints: list[str]) -> None:
    """Runs a scenario. No task may be left after it."""

    async def whole() -> None:
        async with asyncio.timeout(LIMIT):
            await scenario(endpoints)
        left = asyncio.all_tasks() - {asyncio.current_task()}
        assert not [task for task in left if task.get_name().startswith("quorate ")], "no task is left"

    asyncio.run(whole())


async def until(condition: Callable[[], object]) -> None:
    """Waits until a condition holds."""
    end = time.monotonic() + 20
    while not condition():
        assert time.monotonic() < end
        await sleep(0.01)


def beside[T](call: Callable[[], Coroutine[Any, Any, T]]) -> asyncio.Task[T]:
    """Starts a call in the background."""
    return asyncio.create_task(call())


async def ahead[T](begun: asyncio.Task[T]) -> T:
    """Returns the result of a call in the background."""
    async with asyncio.timeout(LIMIT):
        return await begun
