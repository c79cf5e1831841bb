"""The steps and answers of a driver, with threads. `aio_lines.py` does the same with asyncio."""

import queue
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from lines import answer, failed, read


def within[T](timeout: float, call: Callable[[], T]) -> T:
    """Returns the result of a call; raises an error if it takes longer than `timeout` seconds."""
    outcome: queue.SimpleQueue[tuple[T | None, Exception | None]] = queue.SimpleQueue()

    def run() -> None:
        try:
            outcome.put((call(), None))
        except Exception as error:
            outcome.put((None, error))

    threading.Thread(target=run, daemon=True).start()
    try:
        value, error = outcome.get(timeout=timeout)
    except queue.Empty:
        raise TimeoutError from None
    if error is not None:
        raise error
    return value  # type: ignore[return-value]


class Told:
    """A queue of messages for the scenario."""

    def __init__(self) -> None:
        self._told: queue.SimpleQueue[Any] = queue.SimpleQueue()

    def put(self, told: Any) -> None:
        """Adds a message."""
        self._told.put(told)

    def get(self, timeout: float) -> Any:
        """Returns the next message; raises an error if none comes in time."""
        try:
            return self._told.get(timeout=timeout)
        except queue.Empty:
            raise TimeoutError from None

    def get_until(self, changed: threading.Event | None) -> Any:
        """Returns the next message; ``None`` when nobody needs it any more."""
        while changed is None or not changed.is_set():
            with suppress(queue.Empty):
                return self._told.get(timeout=0.02)
        return None


def serve(driver: Any) -> None:
    """Carries out all steps, each in a thread of its own."""
    for line in sys.stdin.buffer:
        threading.Thread(target=_step, args=(driver, line), daemon=True).start()


def _step(driver: Any, line: bytes) -> None:
    number, op, args = read(line)
    try:
        answer(number, driver.do(op, args))
    except Exception as error:
        failed(number, error)
