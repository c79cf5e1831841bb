# Made from src/quorate/_aio/waiting.py by tools/make_sync.py. Do not edit.
"""Calls that wait for other sessions. When a call gives up, the session leaves the queue, so that it gets nothing later."""

from collections.abc import Callable
from contextlib import suppress

import grpc

from quorate._core.failure import Failure, is_answer
from quorate._core.log import LOG
from quorate._core.rotation import Rotation
from quorate._core.transport import Fallback
from quorate._sync import io
from quorate._sync.local_queue import Hold
from quorate._sync.owner import Owner
from quorate._sync.pool import Stubs
from quorate.errors import DeadlineExceeded, NameNotHeld, NotGranted, Refused

type Ask = Callable[[Stubs, float], object]
"""Calls one agent, with a timeout in seconds."""

GRACE = 1.0
"""How long a call that gives up waits until an agent confirms the withdrawal, in seconds."""
_FIRST_ATTEMPT, _LAST_ATTEMPT = 0.5, 2.0
_LEAST = 0.1
"""Shortest timeout of a call in seconds, so that a free lock is granted even with a timeout of 0."""


class Release:
    """A call that releases a grant. It keeps its request until the cluster has forgotten that, and then makes a new one.

    A new request cannot end a later grant, because the path stays in the local queue until the release has ended.
    """

    def __init__(self, make: Callable[[], Ask]) -> None:
        self._make = make
        self._ask = make()

    def __call__(self, stubs: Stubs, timeout: float) -> object:
        try:
            return self._ask(stubs, timeout)
        except grpc.RpcError as error:
            if Failure(stubs.endpoint, error).is_forgotten:
                self._ask = self._make()
            raise


class Withdrawal:
    """Releases a lock or leaves its queue in the background, until an agent answers or the session is over."""

    def __init__(self, session: Owner, hold: Hold, ask: Ask, again: Ask | None = None) -> None:
        self._session = session
        self._hold = hold
        self._ask = ask
        self._again = again
        """The call that gave up, with its request id."""
        self.answer: object = None
        """The response of the agent; ``None`` after a refusal, or while there is no answer."""
        self.refused: Refused | None = None
        """The refusal of the agent, such as NameNotHeld."""
        self.was_free = False
        """Whether the repeated call was granted, so that the session had not waited for others."""
        self._retry = session._pool.key_retry()
        self._worker = io.Worker(self._run, f"quorate session {session.id} releases {hold.key[1]}")
        session._add(self._worker)

    def wait(self, timeout: float) -> bool:
        """Waits up to ``timeout`` seconds; returns whether the withdrawal has ended."""
        self._session._origin.check()
        self._worker.wait(timeout)
        return self._worker.is_over

    def _run(self) -> None:
        try:
            self._insist()
        except io.Abandoned:
            # The event loop is shutting down and the session is still open: try once more.
            if not self._is_void:
                self._attempt(self._session._pool.preferred, GRACE)
                raise
        finally:
            self._session._queues.leave(self._hold)

    @property
    def _is_void(self) -> bool:
        """Whether the session or the client was closed, so that there is nothing to withdraw."""
        return self._session.is_over or self._session._pool.closed

    def _insist(self) -> None:
        pool = self._session._pool
        rotation = Rotation(len(pool.options.endpoints), pool.preferred)
        while not self._is_void:
            step = rotation.step()
            self._session._pause(step.pause)
            limit = min(_FIRST_ATTEMPT * (1 + step.rounds_done), _LAST_ATTEMPT)
            # The first round is the search for a current agent.
            with Fallback(step.rounds_done > 0 and not pool.options.require_quorum):
                if self._attempt(step.index, limit) or self._session._closed:
                    return

    def _attempt(self, index: int, limit: float) -> bool:
        pool = self._session._pool
        try:
            stubs = pool.stubs(index, self._retry, limit)
            self.answer = self._ask(stubs, limit)
        except grpc.RpcError as error:
            failure = self._retry.failure(pool.options.endpoints[index], error)
            LOG.debug("cannot release %s yet: %s", self._hold.key[1], failure.tried())
            if not failure.is_final or failure.is_forgotten:
                self._hold.unanswered = True
                return False
            self.refused = failure.refused()
            if self._again and isinstance(self.refused, NameNotHeld):
                return self._settle(self._again, index)
        return True

    def _settle(self, again: Ask, index: int) -> bool:
        """Repeats the call that gave up, and then releases the lock.

        An agent that does not respond may still have the request, and execute it later. The repeated request has the same
        id, so the late one then changes nothing.
        """
        self._again = None
        with suppress(grpc.RpcError):
            stubs = self._session._pool.stubs(index, self._retry, GRACE)
            again(stubs, GRACE)
            self.was_free = True
        return self._attempt(index, GRACE)


def wait_for_others[Q, A](
    session: Owner,
    hold: Hold,
    method: Callable[[Stubs], io.Method[Q, A]],
    request: Q,
    *,
    timeout: float | None,
    withdraw: Callable[[Ask], Withdrawal] | None,
) -> A:
    """Makes a call that waits for other sessions. After an error, the hold is removed from the local queue.

    Args:
        session: The session that waits.
        hold: Its hold, which the local queue has admitted.
        method: The method to call.
        request: The request.
        timeout: How long to wait in seconds, counted from the start of the hold.
        withdraw: Leaves the queue at the agents, given the call that gives up; ``None`` to keep the place there.

    Raises:
        NotGranted: Agents answer, and other sessions hold the lock.
    """
    left = hold.left(timeout)
    try:
        return session._pool.wait(method, request, None if left is None else max(left, _LEAST))
    except io.Abandoned as error:
        if is_answer(error):
            session._queues.leave(hold)
            # If the session was closed in the meantime, that is the reason for any refusal.
            session._check()
            raise
        if withdraw is None:
            session._queues.leave(hold)
            others_have_it = isinstance(error, DeadlineExceeded) and session._pool.answers(error)
        elif session._queues.end(hold):
            withdrawal = withdraw(lambda stubs, limit: method(stubs)(request, timeout=limit))
            others_have_it = withdrawal.wait(GRACE) and withdrawal.answer is not None and not withdrawal.was_free
        else:
            # Other holds of the session still use the place.
            others_have_it = True
        if not isinstance(error, DeadlineExceeded):
            raise
        limit = timeout or 0.0
        if others_have_it:
            raise NotGranted(*hold.key, limit) from None
        late = DeadlineExceeded(limit, error.tried)
        raise (late._mark_unknown() if error.outcome_unknown else late) from None
