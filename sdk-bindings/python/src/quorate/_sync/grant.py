# Made from src/quorate/_aio/grant.py by tools/make_sync.py. Do not edit.
"""What locks and elections have in common: a session holds a path with a fencing token."""

from collections.abc import Callable
from contextlib import suppress
from typing import ClassVar, Protocol

from quorate import v1
from quorate._core.failure import is_answer, refusal
from quorate._core.messages import Token
from quorate._sync import io
from quorate._sync.local_queue import Hold
from quorate._sync.owner import Owner
from quorate._sync.pool import Stubs
from quorate._sync.waiting import GRACE, Ask, Release, Withdrawal, wait_for_others
from quorate.errors import (
    AccessDenied,
    BadKey,
    DeadlineExceeded,
    NameNotHeld,
    NotGranted,
    QuorateError,
    RequestForgotten,
    SessionError,
)


class Granted(Protocol):
    """A response that grants a path."""

    @property
    def token(self) -> v1.Token: ...


class Grant:
    """A lock or an election of a session. As a context manager, it is acquired at the start and released at the end.

    Objects of one session for the same path wait for each other, like those of different sessions.
    """

    _kind: ClassVar[str]
    """``lock`` or ``election``."""

    def __init__(self, session: Owner, path: str, *, shares: bool = False) -> None:
        self._session = session
        self._path = path
        self._shares = shares
        self._asked = False
        """Whether this object has ever tried to acquire."""
        self._gave_up = False
        """Whether the last attempt gave up waiting. A release after that succeeds, although the place is gone already."""
        self._given_up: Withdrawal | None = None
        """The withdrawal of that attempt, or a release that no agent has answered yet."""
        self._released_early = 0
        """How many ``with`` bodies released the lock before their end."""

    @property
    def path(self) -> str:
        """The path of the lock or election."""
        return self._path

    @property
    def token(self) -> Token | None:
        """The fencing token of the grant; ``None`` if this object holds none."""
        if self._session._origin.is_forked:
            return None
        return next((hold.token for hold in self._holds() if hold.user is self and hold.token), None)

    def condition(self) -> v1.ValueCondition:
        """Returns a condition for changes of durable values: the grant is still held with its current :attr:`token`.

        The agents check the token with each change. So a program that was suspended and lost the grant changes nothing.

        Raises:
            NameNotHeld: This object holds no grant.
        """
        self._session._origin.check()
        token = self.token
        if token is None:
            raise refusal(NameNotHeld, f"this {self._kind} object does not hold {self._path!r}")
        return v1.ValueCondition(path=self._path, held_under=token.to_proto())

    def _is_valid(self) -> bool:
        return self.token is not None and self._session.is_valid()

    def _holds(self) -> list[Hold]:
        """The holds of the session for this path, also those of other objects."""
        return self._session._queues.holds((self._kind, self._path))

    def _release(self, token: Token | None) -> Ask:
        """The call that releases the grant, with one request id for all attempts. Without a token, it also leaves the
        queue.
        """
        raise NotImplementedError

    def _obtain[Q, A: Granted](
        self,
        method: Callable[[Stubs], io.Method[Q, A]],
        request: Q,
        *,
        timeout: float | None,
        keep_place: bool = False,
        scoped: bool = False,
        queue: bool = True,
    ) -> Token:
        """Waits in the local queue, and then at the agents. Without ``queue``, it does not wait for other objects."""
        session = self._session
        session._check()
        own = self._own(scoped)
        if own:
            return self._confirm_hold(own, method, request, timeout, scoped)
        hold = Hold((self._kind, self._path), self, shares=self._shares, scoped=scoped)
        self._asked, self._gave_up = True, False
        try:
            if not session._queues.enter(hold, timeout if queue else 0.0):
                if queue:
                    raise session._queues.timed_out(hold, timeout or 0.0)
                raise NotGranted(self._kind, self._path, 0.0)
            self._given_up = None
            withdraw = None if keep_place else lambda again: self._withdraw(hold, again)
            answer = wait_for_others(session, hold, method, request, timeout=timeout, withdraw=withdraw)
        except io.Abandoned as error:
            self._gave_up = not (keep_place or is_answer(error))
            raise
        hold.token = Token.of(answer.token)
        return hold.token

    def _own(self, scoped: bool) -> Hold | None:
        """The hold of this object whose token the next acquisition gets again.

        A ``with`` statement takes over only a hold that the same task or thread has acquired, and queues otherwise.
        """
        for hold in self._holds():
            if hold.user is self and hold.token:
                same = hold.taker.is_here
                if (same and not hold.scoped) if scoped else (same or not (hold.scoped or self._shares)):
                    return hold
        return None

    def _confirm_hold[Q, A: Granted](
        self, hold: Hold, method: Callable[[Stubs], io.Method[Q, A]], request: Q, timeout: float | None, scoped: bool
    ) -> Token:
        """Asks the agents for the token of a lock that this object holds."""
        try:
            answer = self._session._pool.wait(method, request, timeout)
        except io.Abandoned:
            if scoped:
                with suppress(QuorateError):
                    self._end(hold)
            raise
        hold.scoped = hold.scoped or scoped
        hold.token = token = Token.of(answer.token)
        return token

    def _withdraw(self, hold: Hold, again: Ask) -> Withdrawal:
        self._given_up = Withdrawal(self._session, hold, Release(lambda: self._release(None)), again)
        return self._given_up

    def _give_up(self) -> None:
        """Releases the grant, or leaves the queue."""
        hold = self._to_release()
        if hold:
            self._released_early += hold.scoped
            self._end(hold)
            return
        given_up, self._given_up = self._given_up, None
        gave_up, self._gave_up = self._gave_up, False
        if given_up:
            self._confirm(given_up)
        elif gave_up:
            return
        elif any(hold.user is not self and not hold.ending for hold in self._holds()):
            raise refusal(NameNotHeld, f"another {self._kind} object of the session holds it, or waits for it")
        else:
            ask = self._release(None)
            self._session._pool.ask(lambda stubs, timeout: ask(stubs, timeout or 0.0))

    def _to_release(self) -> Hold | None:
        """The hold to release: that of this object or, if this object never acquired one, that of the same task."""
        held = [hold for hold in self._holds() if hold.token]
        own = [hold for hold in held if hold.user is self and (not hold.scoped or hold.taker.is_here)]
        if not (own or self._asked):
            own = [hold for hold in held if not hold.scoped and hold.taker.is_here]
        return min(own, key=lambda hold: not hold.taker.is_here, default=None)

    def _leave_scope(self) -> None:
        """Releases the hold of a ``with`` statement, which may end in another thread than it began."""
        own = [hold for hold in self._holds() if hold.token and hold.user is self]
        here = [hold for hold in own if hold.taker.is_here]
        hold = next((hold for hold in here if hold.scoped), None)
        if not hold and self._released_early:
            # The body released the lock, and may have acquired it again.
            self._released_early -= 1
            hold = next(iter(here), None)
        elif not hold:
            hold = next((hold for hold in own if hold.scoped), None)
        if not hold:
            raise refusal(NameNotHeld, "it was released before the end of the with statement")
        self._end(hold)

    def _end(self, hold: Hold) -> None:
        """Releases a hold. Without a definite answer, the release continues in the background."""
        token = hold.token
        if not self._session._queues.end(hold):
            return
        ask = Release(lambda: self._release(token))
        try:
            self._session._pool.ask(lambda stubs, timeout: ask(stubs, timeout or 0.0))
        except io.Abandoned as error:
            if is_answer(error) and not isinstance(error, RequestForgotten):
                self._session._queues.leave(hold)
                raise
            self._given_up = Withdrawal(self._session, hold, ask)
            if not isinstance(error, QuorateError):
                self._given_up.wait(GRACE)
            raise
        self._session._queues.leave(hold)

    def _confirm(self, given_up: Withdrawal) -> None:
        limit = self._session._pool.options.call_timeout
        if not given_up.wait(limit):
            self._given_up = given_up
            raise DeadlineExceeded(limit, ())._mark_unknown()
        if isinstance(given_up.refused, SessionError | AccessDenied | BadKey):
            raise given_up.refused

    def _take(self) -> object:
        """Acquires the lock or election for a ``with`` statement."""
        raise NotImplementedError

    def __enter__[G: Grant](self: G) -> G:
        self._take()
        return self

    def __exit__(self, error: object, *_: object) -> None:
        if self._session._origin.is_forked:
            return
        if error is None:
            self._leave_scope()
        else:
            # The caller gets the error of the ``with`` body.
            with suppress(QuorateError):
                self._leave_scope()
