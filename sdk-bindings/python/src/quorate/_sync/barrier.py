# Made from src/quorate/_aio/barrier.py by tools/make_sync.py. Do not edit.
"""Barriers."""

from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple

from quorate import v1
from quorate._core.barrier_result import BarrierResult, LeaveResult
from quorate._core.checks import a_number, a_text, some_bytes
from quorate._core.failure import refusal
from quorate._core.log import LOG
from quorate._core.messages import request_id
from quorate._core.span import Span, timeout_of
from quorate._sync.local_queue import Hold
from quorate._sync.owner import Owner
from quorate._sync.waiting import GRACE, Withdrawal, wait_for_others
from quorate.errors import (
    BarrierBroken,
    BarrierNotThere,
    ClusterState,
    DeadlineExceeded,
    NotGranted,
    QuorateError,
    Refused,
    SessionError,
)

_AGAIN = 1.0
"""Maximum time to ask after a timeout whether the barrier was passed, or who is still inside, in seconds."""
_REASON_BYTES = 128


class _Arrival(NamedTuple):
    """The part of a request that may differ between two calls for the same barrier."""

    generation: int = 0
    value: bytes = b""
    with_participants: bool = False


class Barrier:
    """A barrier, which a set of sessions passes together or not at all. Each use is a generation, with a rising number.

    As a context manager, a double barrier is entered at the start and left at the end. If the body raises an
    exception, the generation is aborted instead, so that the others get :class:`~quorate.errors.BarrierBroken`.
    """

    def __init__(self, session: Owner, path: str, plan: v1.BarrierPlan, participant: str = "") -> None:
        self._session = session
        self._path = path
        self._plan = plan
        self._participant = participant
        self._arrival = _Arrival()
        """The arguments of the last :meth:`enter` or :meth:`meet`, to which its request id belongs."""
        self._ids: defaultdict[str, str] = defaultdict(request_id)
        """The ids of the requests to ``enter`` and to ``leave`` that have no answer yet."""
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
            NotGranted: Not all participants arrived in time. Without ``keep_place``, it names those known to be missing.
            DeadlineExceeded: No agent answered in time.
            BarrierBroken: The generation was broken, and nobody passed.
            BarrierMismatch: The barrier exists with different settings.
            BarrierNotThere: Another session with the same ``participant`` has taken over the place.
            SessionError: The session is over.
        """
        answer = self._pass(_Arrival(a_number("generation", generation)), timeout, keep_place)
        return answer.generation

    def meet(
        self,
        value: bytes = b"",
        *,
        rank_only: bool = False,
        timeout: Span | None = None,
        keep_place: bool = False,
        generation: int = 0,
    ) -> BarrierResult:
        """Enters the barrier as :meth:`enter` does, with a value for the others. Returns the result of the generation.

        Args:
            value: Data for the other participants: at most 64 KiB, and 1 MiB for all that wait.
            rank_only: Leaves the participants and their values out of this caller's result.
            timeout: As for :meth:`enter`.
            keep_place: As for :meth:`enter`. To continue to wait, give the same ``value`` and ``rank_only``.
            generation: As for :meth:`enter`.

        Raises:
            ClusterState: An agent is older than 0.5.0, or the generation passed too long ago to have a result. The text
                says if the barrier was passed nevertheless.
            QuorateError: The errors of :meth:`enter`.
        """
        arrival = _Arrival(a_number("generation", generation), some_bytes("value", value), not rank_only)
        answer = self._pass(arrival, timeout, keep_place)
        if not answer.HasField("result"):
            passed = f"generation {answer.generation} of the barrier {self._path!r} was passed, but has no result"
            raise refusal(ClusterState, f"{passed}: results need all agents at 0.5.0, or the generation is too old")
        return BarrierResult(answer.generation, answer.result)

    def _pass(self, arrival: _Arrival, timeout: Span | None, keep_place: bool) -> v1.EnterBarrierResponse:
        limit = timeout_of("timeout", timeout)
        if arrival != self._arrival:
            self._ids["enter"], self._arrival = request_id(), arrival
        with self._answered("enter", keep_place):
            try:
                return self._enter(arrival, limit, keep_place)
            except DeadlineExceeded as late:
                given_up = self._given_up
                if keep_place or given_up is None:
                    raise
                if not isinstance(given_up.refused, BarrierNotThere):
                    raise self._why_not_passed(late) from None
            # All participants may have arrived at the moment of the timeout. The same request then returns the generation.
            try:
                return self._enter(arrival, _AGAIN, keep_place)
            except DeadlineExceeded:
                raise self._why_not_passed(NotGranted("barrier", self._path, limit or 0.0)) from None

    def _why_not_passed(self, late: DeadlineExceeded) -> QuorateError:
        """The error of a wait that timed out, with what the agent answered to its withdrawal."""
        given_up = self._given_up
        # The agent reports a broken generation only once.
        if given_up and isinstance(given_up.refused, BarrierBroken):
            return given_up.refused
        if given_up and isinstance(given_up.answer, v1.LeaveBarrierResponse) and isinstance(late, NotGranted):
            return late._name_absent("missing", given_up.answer.absent)
        return late

    def _enter(self, arrival: _Arrival, timeout: float | None, keep_place: bool) -> v1.EnterBarrierResponse:
        session = self._session
        session._check()
        request = v1.EnterBarrierRequest(
            session=session.token,
            path=self._path,
            plan=self._plan,
            request_id=self._ids["enter"],
            participant=self._participant,
            generation=arrival.generation,
            value=arrival.value,
            with_participants=arrival.with_participants,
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
        return answer

    def _withdraw(self, hold: Hold) -> Withdrawal:
        request = v1.LeaveBarrierRequest(session=self._session.token, path=self._path, request_id=request_id())
        self._given_up = Withdrawal(
            self._session, hold, lambda stubs, timeout: stubs.barriers.LeaveBarrier(request, timeout=timeout)
        )
        return self._given_up

    def leave(self, *, timeout: Span | None = None) -> int:
        """Leaves a double barrier, and waits until all participants have left. Returns the generation.

        If the session still waits to enter the barrier, it gives up its place, and the call returns at once.

        Raises:
            DeadlineExceeded: Not all participants left in time. The call takes up to 1 s more to name those that are still
                inside. The same call continues to wait.
            BarrierBroken: A participant aborted, or its session ended inside and ``departure`` is ``abort``.
            BarrierNotThere: The session is not at the barrier.
            SessionError: The session is over.
        """
        result = self.leave_with_result(timeout=timeout)
        return result.generation

    def leave_with_result(self, *, timeout: Span | None = None) -> LeaveResult:
        """Leaves as :meth:`leave` does. Returns the generation, and the participants whose sessions ended inside."""
        limit = timeout_of("timeout", timeout)
        given_up, self._given_up = self._given_up, None
        if given_up and given_up.wait(GRACE) and isinstance(given_up.answer, v1.LeaveBarrierResponse):
            return LeaveResult(given_up.answer.generation, given_up.answer.absent)
        request = v1.LeaveBarrierRequest(session=self._session.token, path=self._path, request_id=self._ids["leave"])
        with self._answered("leave", True):
            try:
                answer = self._session._pool.wait(lambda stubs: stubs.barriers.LeaveBarrier, request, limit)
            except DeadlineExceeded as late:
                raise self._why_not_left(late) from None
        return LeaveResult(answer.generation, answer.absent)

    def _why_not_left(self, late: DeadlineExceeded) -> DeadlineExceeded:
        """The error of a timeout in :meth:`leave`. If the cluster has the request, the agent was not silent."""
        request = v1.GetBarrierRequest(path=self._path, consistency=v1.CONSISTENCY_LATEST)
        with suppress(QuorateError):
            answer = self._session._pool.call(
                lambda stubs, timeout: stubs.barriers.GetBarrier(request, timeout=timeout), limit=_AGAIN
            )
            if self._session.id in answer.barrier.leaving_session_ids:
                return DeadlineExceeded._of_leaving(self._path, late.limit, answer.barrier.absent)
        return late

    def abort(self, reason: str) -> int:
        """Breaks the current generation: nobody passes, and all waiting calls fail. Returns the generation.

        The call also closes a barrier that stays open, and any session may do that. Sessions that enter later wait again.

        Args:
            reason: Human-readable reason: at most 128 bytes.

        Raises:
            BarrierNotThere: The session does not wait, is not inside, and did not pass the last generation.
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
                self._ids.pop(what, None)
            raise
        # A request of the other kind that timed out is over, too. Its id would get the response of an earlier generation.
        self._ids.clear()

    def __enter__(self) -> Barrier:
        self.enter()
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if not self._plan.is_double or self._session._origin.is_forked:
            return
        if kind is None:
            self.leave()
            return
        # The caller gets the error of the ``with`` body.
        try:
            self.abort(_reason(kind))
        except BarrierBroken, BarrierNotThere, SessionError:
            pass
        except QuorateError as error:
            LOG.warning("cannot abort the barrier %s, so the others may still wait: %s", self._path, error)


def _reason(kind: type[BaseException]) -> str:
    """The reason to abort after an exception. It has only the type, because the text may hold secrets."""
    text = "".join(filter(str.isprintable, f"failed with {kind.__name__}"))
    return text.encode()[:_REASON_BYTES].decode(errors="ignore")
