# Made from src/quorate/_aio/lock.py by tools/make_sync.py. Do not edit.
"""Locks."""

from quorate import v1
from quorate._core.messages import Mode, Token, claim, request_id
from quorate._core.span import Span, timeout_of
from quorate._sync.grant import Grant
from quorate._sync.owner import Owner
from quorate._sync.waiting import Ask
from quorate.errors import NameDelayed, NameHeld, NotGranted


class Lock(Grant):
    """A lock of a session. As a context manager, it is acquired at the start and released at the end.

    Sessions get the lock in the order in which they asked for it. Every grant has a fencing :attr:`token`. The lock is lost
    when the session is lost, so check :meth:`is_valid` before you act.
    """

    _kind = "lock"

    def __init__(self, session: Owner, path: str, *, mode: Mode, limit: int, value: bytes, delay: Span) -> None:
        super().__init__(session, path, shares=mode == "shared")
        self._claim = claim(path, mode, limit, value, delay)

    def is_valid(self) -> bool:
        """Whether this object holds the lock and the program may act on it now. Never returns ``True`` for too long."""
        return self._is_valid()

    def acquire(self, *, timeout: Span | None = None, keep_place: bool = False) -> Token:
        """Acquires the lock, and waits for it up to ``timeout``.

        After a timeout or a cancellation, the session leaves the queue before this call returns, which takes up to 1 s
        more. Lock objects of one session for the same path wait for each other. An object that already holds the lock gets
        the same token again.

        Args:
            timeout: Maximum time to wait, as :data:`~quorate.Span`: seconds, ``"10s"`` or a timedelta. 0 does not wait.
            keep_place: Keeps the place in the queue after a timeout or a cancellation. The session may then get the lock
                while no call waits for it. The same call continues to wait, and :meth:`release` leaves the queue.

        Raises:
            NotGranted: Another session held the lock all the time.
            DeadlineExceeded: No agent answered in time.
            SessionError: The session is over.
            NameMismatch: The path has another use, such as an election, or another mode.
            LimitReached: The queue is full.
        """
        limit = timeout_of("timeout", timeout)
        if limit is not None and limit <= 0 and not keep_place:
            token = self.try_acquire()
            if token is None:
                raise NotGranted(self._kind, self._path, 0.0)
            return token
        return self._acquire(self._claim, limit, keep_place=keep_place)

    def try_acquire(self) -> Token | None:
        """Acquires the lock if it is free, and returns its token. Otherwise returns ``None``, without joining the queue."""
        at_once = v1.LockClaim()
        at_once.CopyFrom(self._claim)
        at_once.no_wait = True
        try:
            return self._acquire(at_once, self._session._pool.options.call_timeout, queue=False)
        except NameHeld, NameDelayed, NotGranted:
            return None

    def release(self) -> None:
        """Releases the lock, or leaves the queue. The call is safe to repeat.

        When no agent answers in time, or the outcome is unknown, this raises, and the release continues in the background.
        Call it again to wait for that.

        Raises:
            NameNotHeld: The session does not hold the lock, or another lock object of the session holds it.
            SessionError: The session is over, and has lost the lock: another session may hold it already.
        """
        self._give_up()

    def _acquire(
        self,
        wanted: v1.LockClaim,
        timeout: float | None,
        *,
        keep_place: bool = False,
        scoped: bool = False,
        queue: bool = True,
    ) -> Token:
        request = v1.AcquireLockRequest(session=self._session.token, claim=wanted, request_id=request_id())
        return self._obtain(
            lambda stubs: stubs.locks.AcquireLock,
            request,
            timeout=timeout,
            keep_place=keep_place,
            scoped=scoped,
            queue=queue,
        )

    def _take(self) -> object:
        return self._acquire(self._claim, None, scoped=True)

    def _release(self, token: Token | None) -> Ask:
        request = v1.ReleaseLockRequest(
            session=self._session.token,
            path=self._path,
            token=token.to_proto() if token else None,
            request_id=request_id(),
        )
        return lambda stubs, timeout: stubs.locks.ReleaseLock(request, timeout=timeout)
