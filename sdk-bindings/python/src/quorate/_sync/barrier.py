# Made from src/quorate/_aio/barrier.py by tools/make_sync.py. Do not edit.
"""Barriers."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress

from quorate import v1
from quorate._core.checks import a_number, a_text
from quorate._core.messages import request_id
from quorate._core.span import Span, timeout_of
from quorate._sync.local_queue import Hold
from quorate._sync.owner import Owner
from quorate._sync.waiting import GRACE, Withdrawal, wait_for_others
from quorate.errors import BarrierNotThere, DeadlineExceeded, NotGranted, QuorateError, Refused

_AGAIN = 1.0
"""Maximum time to ask whether the barrier was passed at the moment of the timeout, in seconds."""


class Barrier:
    """A barrier, which a set of sessions passes together or not at all. Each use is a generation, with a rising number.

    As a context manager, a double barrier is entered at the start and left at the end.
    """

    def __init__(self, session: Owner, path: str, plan: v1.BarrierPlan, participant: str = "") -> None:
        self._session = session
        self._path = path
        self._plan = plan
        self._participant = participant
        self._generation = 0
        """The ``generation`` argument of the last :meth:`enter`, to which its request id belongs."""
        self._ids = {"enter": request_id(), "leave": request_id()}
        self._given_up: Withdrawal | None = None
        """The withdrawal after the last timeout or cancellation, until the next :meth:`enter`."""

    @property
    def path(self) -> str:
        """The path of the barrier."""
        return self._path

    def enter(self, *, timeout: Span | None = None, keep_place: bool = False, generation: int = 0) -> int:
        """Enters the barrier, and waits up to ``timeout`` until all participants have arrived. Returns the generation.

        After a timeout or a cancellation, the session leaves the barrier before this call returns, which takes up to 2 s
        more. The other participants continue to wait.

        Args:
            timeout: Maximum time to wait, as :data:`~quorate.Span`: seconds, ``"10s"`` or a timedelta.
            keep_place: Stays at the barrier after a timeout or a cancellation, so that others can pass it. The same call
                continues to wait, and returns at once if all have arrived in the meantime. :meth:`leave` leaves the
                barrier.
            generation: The generation to pass: one more than the last one that this program passed. If all have arrived for
                it in the meantime, as during a restart of this program, the call returns at once. 0: the current
                generation.

        Raises:
            NotGranted: Not all participants arrived in time.
            DeadlineExceeded: No agent answered in time.
            BarrierBroken: The generation was broken, and nobody passed.
            BarrierMismatch: The barrier exists with different settings.
            BarrierNotThere: Another session with the same ``participant`` has taken over the place.
            SessionError: The session is over.
        """
        limit = timeout_of("timeout", timeout)
        if a_number("generation", generation) != self._generation:
            self._ids["enter"], self._generation = request_id(), generation
        with self._answered("enter", keep_place):
            try:
                return self._enter(limit, keep_place)
            except DeadlineExceeded:
                given_up = self._given_up
                if keep_place or given_up is None or not isinstance(given_up.refused, BarrierNotThere):
                    raise
            # All participants may have arrived at the moment of the timeout. The same request then returns the generation.
            try:
                return self._enter(_AGAIN, keep_place)
            except DeadlineExceeded:
                raise NotGranted("barrier", self._path, limit or 0.0) from None

    def _enter(self, timeout: float | None, keep_place: bool) -> int:
        session = self._session
        session._check()
        request = v1.EnterBarrierRequest(
            session=session.token,
            path=self._path,
            plan=self._plan,
            request_id=self._ids["enter"],
            participant=self._participant,
            generation=self._generation,
        )
        hold = Hold(("barrier", self._path), self, shares=True)
        if not session._queues.enter(hold, timeout):
            raise session._queues.timed_out(hold, timeout or 0.0)
        self._given_up = None
        answer = wait_for_others(
            session,
            hold,
            lambda stubs: stubs.barriers.EnterBarrier,
            request,
            timeout=timeout,
            withdraw=None if keep_place else lambda _: self._withdraw(hold),
        )
        session._queues.leave(hold)
        return answer.generation

    def _withdraw(self, hold: Hold) -> Withdrawal:
        request = v1.LeaveBarrierRequest(session=self._session.token, path=self._path, request_id=request_id())
        self._given_up = Withdrawal(
            self._session, hold, lambda stubs, timeout: stubs.barriers.LeaveBarrier(request, timeout=timeout)
        )
        return self._given_up

    def leave(self, *, timeout: Span | None = None) -> int:
        """Leaves a double barrier, and waits until all participants have left or have ended. Returns the generation.

        If the session still waits to enter the barrier, it gives up its place, and the call returns at once.

        Raises:
            DeadlineExceeded: Not all participants left in time. The same call continues to wait.
            BarrierNotThere: The session is not at the barrier.
            SessionError: The session is over.
        """
        limit = timeout_of("timeout", timeout)
        given_up, self._given_up = self._given_up, None
        if given_up and given_up.wait(GRACE) and isinstance(given_up.answer, v1.LeaveBarrierResponse):
            return given_up.answer.generation
        request = v1.LeaveBarrierRequest(session=self._session.token, path=self._path, request_id=self._ids["leave"])
        with self._answered("leave", True):
            answer = self._session._pool.wait(lambda stubs: stubs.barriers.LeaveBarrier, request, limit)
        return answer.generation

    def abort(self, reason: str) -> int:
        """Breaks the current generation: nobody passes, and all waiting calls fail. Returns the generation.

        The call also closes a barrier that stays open, and any session may do that. Sessions that enter later wait again.

        Args:
            reason: Human-readable reason: at most 128 bytes.

        Raises:
            BarrierNotThere: The session has not entered the barrier.
        """
        request = v1.AbortBarrierRequest(
            session=self._session.token, path=self._path, reason=a_text("reason", reason), request_id=request_id()
        )
        answer = self._session._pool.ask(lambda stubs, timeout: stubs.barriers.AbortBarrier(request, timeout=timeout))
        return answer.generation

    @contextmanager
    def _answered(self, what: str, keeps: bool) -> Iterator[None]:
        """Changes the request id after a call, unless the next call must continue the same request."""
        try:
            yield
        except BaseException as error:
            if not keeps or (isinstance(error, Refused) and not error.outcome_unknown):
                self._ids[what] = request_id()
            raise
        self._ids[what] = request_id()

    def __enter__(self) -> Barrier:
        self.enter()
        return self

    def __exit__(self, error: object, *_: object) -> None:
        if self._plan.is_double and not self._session._origin.is_forked:
            if error is None:
                self.leave()
            else:
                # The others do not wait for this participant. The caller gets the error of the ``with`` body.
                with suppress(QuorateError):
                    self.leave(timeout=GRACE)
