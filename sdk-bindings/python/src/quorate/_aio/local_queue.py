"""Queues for the lock objects of one session with the same path.

Agents grant a lock to a session. Without these queues, all lock objects of that session would hold it at once.
"""

import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from quorate._aio import io
from quorate._core.messages import Token
from quorate.errors import DeadlineExceeded, NotGranted

type Key = tuple[str, str]
"""``lock``, ``election`` or ``barrier``, and the path."""


@dataclass(eq=False)
class Hold:
    """One acquisition: it waits in the local queue, then at the agents, then holds, and is released at the end."""

    key: Key
    user: object
    """The object that acquires, such as a `Lock`."""
    shares: bool = False
    """Whether other holds that also share are admitted at the same time."""
    scoped: bool = False
    """Whether a ``with`` statement acquired it."""
    token: Token | None = None
    """The fencing token; ``None`` until the lock is granted."""
    ending: bool = False
    """Whether its release is under way."""
    unanswered: bool = False
    """Whether an agent did not respond to that release."""
    taker: io.Taker = field(default_factory=io.Taker)
    """The thread or task that acquired it."""
    since: float = field(default_factory=time.monotonic)
    """When the wait began."""

    def left(self, timeout: float | None) -> float | None:
        """How much of a timeout is left, counted from the start of the wait."""
        return None if timeout is None else max(0.0, self.since + timeout - time.monotonic())


class LocalQueues:
    """First-in-first-out queues, one for each path, for all lock, election and barrier objects of a session."""

    def __init__(self, check: Callable[[], None]) -> None:
        self._check = check
        """Raises when the session is over."""
        self._guard: Any = io.Guard()
        self._signal = io.Signal()
        self._waiting: dict[Key, deque[Hold]] = {}
        self._inside: dict[Key, list[Hold]] = {}

    async def enter(self, hold: Hold, timeout: float | None) -> bool:
        """Waits until a hold is admitted; returns whether that happened within ``timeout`` seconds."""
        with self._guard:
            self._waiting.setdefault(hold.key, deque()).append(hold)
        try:
            while True:
                version = self._signal.version
                self._check()
                if self._admit(hold):
                    return True
                left = hold.left(timeout)
                if left == 0:
                    break
                await self._signal.wait(version, left)
        except BaseException:
            self.leave(hold)
            raise
        self.leave(hold)
        return False

    def _admit(self, hold: Hold) -> bool:
        with self._guard:
            waiting = self._waiting[hold.key]
            inside = self._inside.get(hold.key, [])
            if waiting[0] is not hold or any(not (hold.shares and other.shares) or other.ending for other in inside):
                return False
            waiting.popleft()
            if not waiting:
                del self._waiting[hold.key]
            self._inside[hold.key] = [*inside, hold]
        # The next hold in the queue may share the lock.
        self._signal.notify()
        return True

    def leave(self, hold: Hold) -> None:
        """Removes a hold that was released, or that stopped waiting."""
        with self._guard:
            waiting, inside = self._waiting.get(hold.key), self._inside.get(hold.key)
            if inside and hold in inside:
                inside.remove(hold)
                if not inside:
                    del self._inside[hold.key]
            elif waiting and hold in waiting:
                waiting.remove(hold)
                if not waiting:
                    del self._waiting[hold.key]
        self._signal.notify()

    def end(self, hold: Hold) -> bool:
        """Starts the release of a hold. Returns whether the agents must release it, too; call :meth:`leave` after that.

        While other holds of the session share the lock, the hold is removed at once, and the agents keep the lock.
        """
        with self._guard:
            others = [other for other in self._inside.get(hold.key, []) if other is not hold and not other.ending]
            if not others:
                hold.ending = True
                hold.token = None
        if others:
            self.leave(hold)
            hold.token = None
        return not others

    def holds(self, key: Key) -> list[Hold]:
        """The admitted holds of a path: those that are granted, and those that wait at the agents."""
        with self._guard:
            return list(self._inside.get(key, []))

    def timed_out(self, hold: Hold, timeout: float) -> DeadlineExceeded:
        """The error for a hold that was not admitted in time."""
        holds = self.holds(hold.key)
        if holds and all(other.unanswered for other in holds):
            return DeadlineExceeded(timeout, ())
        return NotGranted(*hold.key, timeout)

    def wake(self) -> None:
        """Makes all waiting holds check whether the session is over."""
        self._signal.notify()
