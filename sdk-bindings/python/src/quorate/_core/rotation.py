"""The order in which endpoints are tried, and the pauses between attempts.

There is no pause within a round over all endpoints, because the next agent may answer at once. The pauses between rounds
grow, with jitter, so that many clients do not reconnect to a restarted cluster at the same time.
"""

import random
from dataclasses import dataclass

GOOD_AFTER = 2.0
"""After a stream that lasted this many seconds, the next attempt follows without a pause."""
_LEAST = 0.05
_MOST = 2.0


@dataclass(frozen=True)
class Step:
    """The next attempt."""

    index: int
    """Index of the endpoint."""
    pause: float
    """Seconds to wait before the attempt."""
    rounds_done: int
    """Number of completed rounds over all endpoints."""


class Rotation:
    """The endless order in which endpoints are tried, starting with ``first``."""

    def __init__(self, endpoints: int, first: int) -> None:
        self._endpoints = endpoints
        self._next = first
        self._attempts = 0
        self._pause = _LEAST

    def step(self) -> Step:
        index = self._next
        rounds, within = divmod(self._attempts, self._endpoints)
        pause = 0.0
        if rounds and not within:
            pause = self._pause * (1 + random.random())
            self._pause = min(self._pause * 2, _MOST)
        self._next = (index + 1) % self._endpoints
        self._attempts += 1
        return Step(index, pause, rounds)

    def jump(self, index: int) -> Step:
        """Returns an extra attempt, which has no pause and belongs to no round. The rotation continues after it."""
        self._next = (index + 1) % self._endpoints
        return Step(index, 0.0, 0)

    def reset(self) -> None:
        """Starts again without a pause, at the endpoint after the last one."""
        self._attempts = 0
        self._pause = _LEAST
