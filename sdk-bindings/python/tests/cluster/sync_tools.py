"""Helpers of the tests for threads. `aio_tools.py` has the same for asyncio."""

import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor

LIMIT = 60.0
sleep = time.sleep
_threads = ThreadPoolExecutor(thread_name_prefix="beside")


def run(scenario: Callable[[list[str]], None], endpoints: list[str]) -> None:
    """Runs a scenario."""
    _threads.submit(scenario, endpoints).result(LIMIT)


def until(condition: Callable[[], object]) -> None:
    """Waits until a condition holds."""
    end = time.monotonic() + 20
    while not condition():
        assert time.monotonic() < end
        sleep(0.01)


def beside[T](call: Callable[[], T]) -> Future[T]:
    """Starts a call in the background."""
    return _threads.submit(call)


def ahead[T](begun: Future[T]) -> T:
    """Returns the result of a call in the background."""
    return begun.result(LIMIT)
