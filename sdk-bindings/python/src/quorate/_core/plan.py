"""The attempts of one call: which endpoint comes next, and which error ends the call.

A plan does no IO. The caller gets the next attempt from :meth:`Plan.step`, and reports errors to :meth:`Plan.failed`.
"""

import math
import time
from collections.abc import Sequence
from dataclasses import dataclass

from quorate._core.failure import Failure
from quorate._core.rotation import GOOD_AFTER
from quorate._core.route import SEARCH_TIME, Route
from quorate.errors import ConnectionLost, DeadlineExceeded, Tried, Unavailable
from quorate.options import ClientOptions

PROBE_INTERVAL = 0.5
"""Time between an answer and the next probe of an agent, and how long a call waits before it is probed for, in seconds."""
_LASTED = 0.5
"""An attempt that is cut after this many seconds costs no round and no pause."""
EARLY = 0.1
"""An agent may end an attempt this many seconds before its timeout."""


@dataclass(frozen=True)
class Attempt:
    """The next attempt."""

    index: int
    """Index of the endpoint."""
    pause: float
    """Seconds to wait before the attempt."""
    timeout: float | None
    """Maximum time for the attempt, in seconds; ``None`` for no limit."""


class Plan:
    """The attempts of a call. Its ``limit`` counts from the first attempt; without one, the call has no deadline."""

    def __init__(
        self, options: ClientOptions, first: int, *, limit: float | None, share: bool = True, repeat: bool = True
    ) -> None:
        self._options = options
        self.route = Route(len(options.endpoints), first, options.require_quorum)
        self._limit = limit
        self._end: float | None = None
        self._share = options.share(limit) if limit is not None and share else None
        self._repeat = repeat
        self._tried: dict[str, Tried] = {}
        self._started = 0.0
        self._timeout = math.inf
        self._was_cut = False

    @property
    def search_time(self) -> float:
        """Maximum time for a search for a current agent, in seconds. It leaves time for the attempt after it."""
        return SEARCH_TIME if self._end is None else max(0.0, min(SEARCH_TIME, (self._end - time.monotonic()) / 2))

    def step(self) -> Attempt:
        """Returns the next attempt.

        Raises:
            Unavailable: Each endpoint was tried as often as the options allow.
            DeadlineExceeded: The deadline has passed.
        """
        step = self.route.step()
        self._started = time.monotonic() + step.pause
        if self._limit is None:
            return Attempt(step.index, step.pause, None)
        if self._end is None:
            self._end = self._started + self._limit
        left = self._end - self._started
        if left <= 0 or step.rounds_done >= self._options.rounds:
            tried = tuple(self._tried.values())
            if left <= 0 and (not tried or self._was_cut or any(one.silent for one in tried)):
                raise DeadlineExceeded(self._limit, tried)
            raise Unavailable(tried)
        self._timeout = min(left, self._share or left)
        return Attempt(step.index, step.pause, self._timeout)

    def failed(self, failure: Failure) -> bool:
        """Records a failed attempt. Returns whether to search for a current agent, and to tell :attr:`route` the result.

        Raises:
            Refused: Every other endpoint would answer the same.
            ConnectionLost: The call is not safe to repeat, and may have been carried out.
        """
        lasted = time.monotonic() - self._started
        self._was_cut = failure.is_cut and failure.was_sent and _LASTED <= lasted < self._timeout - EARLY
        if failure.is_key_renewed:
            self.route.repeat()
            return False
        if failure.is_stale and self.route.requires_quorum:
            if self.route.strict:
                self._note(failure.tried())
            return self.route.refused()
        if not (failure.may_pass or (self._repeat and failure.is_cut)):
            raise failure.refused()
        if not self._repeat and failure.was_sent:
            raise ConnectionLost(failure.tried())
        self._note(failure.tried())
        if self._was_cut:
            self.route.rotation.reset()
        return False

    def silent(self, endpoint: str) -> None:
        """Records that an agent stopped responding while a call waited there. This does not count as a round."""
        self._note(Tried(endpoint, "silent", silent=True))
        self.route.rotation.reset()

    def _note(self, tried: Tried) -> None:
        # The last entry must be the last attempt.
        self._tried.pop(tried.endpoint, None)
        self._tried[tried.endpoint] = tried


class Resume:
    """The state of a watch between its streams: its cursor, the next endpoint, and since when it has had no message."""

    def __init__(
        self, endpoints: Sequence[str], first: int, cursor: str, give_up_after: float | None, *, strict: bool = False
    ) -> None:
        self.cursor = cursor
        """The position after the last message; empty at first."""
        self.stale = False
        """Whether the last message came from a stale agent, or an agent was silent since then."""
        self.route = Route(len(endpoints), first, strict)
        self._give_up_after = give_up_after
        self._tried: dict[str, Tried] = {}
        self._cut_off = time.monotonic()
        self._opened = 0.0
        self._endpoints = len(endpoints)
        self._openings = 0
        """The number of streams that were opened since the last complete batch."""
        self._searched = -math.inf

    @property
    def tried(self) -> tuple[Tried, ...]:
        """The endpoints that have failed since the last message."""
        return tuple(self._tried.values())

    def step(self) -> Attempt:
        """Returns the next attempt to open a stream.

        Raises:
            Unavailable: No message has come for the maximum time.
        """
        limit = None if self.route.is_moving else self._give_up_after
        step = self.route.step()
        if limit is not None and self._tried and time.monotonic() + step.pause >= self._cut_off + limit:
            raise Unavailable(self.tried)
        return Attempt(step.index, step.pause, None)

    def opened(self) -> bool:
        """Records that a stream is being opened. Returns whether to probe the agent from the start.

        That is so only in the first round over the endpoints, so that a slow link still delivers a batch in the second.
        """
        self._opened = time.monotonic()
        self._openings += 1
        return self._openings <= self._endpoints

    def delivered(self) -> None:
        """Records that a batch of messages is complete."""
        self._openings = 0

    def received(self, cursor: str, stale: bool = False) -> bool:
        """Records a message. ``cursor`` is empty if the message has none. Returns whether to search for a current agent."""
        self._tried.clear()
        self.route.refusals = 0
        self.stale = stale
        if cursor:
            self.cursor = cursor
        return stale and self.route.has_fallen_back and time.monotonic() - self._searched >= SEARCH_TIME

    def searched(self, found: int | None) -> None:
        """Records the result of a search: the index of a current agent, or ``None``."""
        self._searched = time.monotonic()
        self.route.searched(found)

    def failed(self, failure: Failure) -> bool:
        """Records that a stream failed, or could not be opened. Returns whether to search for a current agent.

        Raises:
            Refused: Every other endpoint would answer the same.
        """
        if failure.is_final:
            raise failure.refused()
        if failure.is_key_renewed:
            self.route.repeat()
            return False
        is_refusal = failure.is_stale and self.route.requires_quorum
        if self.route.strict or not is_refusal:
            self.ended(failure.tried())
        return is_refusal and self.route.refused()

    def ended(self, tried: Tried) -> None:
        """Records that an agent ended the stream without an error."""
        now = time.monotonic()
        if not self._tried:
            self._cut_off = now
        if now - self._opened >= GOOD_AFTER:
            self.route.rotation.reset()
        self.route.has_fallen_back = False
        self.stale = self.stale or tried.silent
        self._tried[tried.endpoint] = tried
