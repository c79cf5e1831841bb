# Made from src/quorate/_aio/election.py by tools/make_sync.py. Do not edit.
"""Elections."""

from quorate import v1
from quorate._core.checks import some_bytes
from quorate._core.messages import Token, request_id
from quorate._core.span import Span, timeout_of
from quorate._sync.grant import Grant
from quorate._sync.owner import Owner
from quorate._sync.waiting import GRACE, Ask
from quorate.errors import AccessDenied, NotGranted


class Election(Grant):
    """An election that a session can join. As a context manager, it is won at the start and resigned at the end.

    The candidate that joined first leads, with a fencing :attr:`token`. When it resigns or its session ends, the next one
    leads.
    """

    _kind = "election"

    def __init__(self, session: Owner, path: str, value: bytes) -> None:
        super().__init__(session, path)
        self._value = some_bytes("value", value)

    def is_leader(self) -> bool:
        """Whether the session leads and may act as the leader now. Never returns ``True`` for too long."""
        return self._is_valid()

    def campaign(self, *, timeout: Span | None = None, keep_place: bool = False) -> Token:
        """Joins the election, and waits up to ``timeout`` until the session leads.

        After a timeout or a cancellation, the session leaves the election before this call returns, which takes up to 1 s
        more. Election objects of one session for the same path wait for each other. An object that already leads gets the
        same token again.

        Args:
            timeout: Maximum time to wait, as :data:`~quorate.Span`: seconds, ``"10s"`` or a timedelta. 0 does not wait
                while another session leads.
            keep_place: Stays a candidate after a timeout or a cancellation. The session may then lead while no call waits
                for it. The same call continues to wait, and :meth:`resign` leaves the election.

        Raises:
            NotGranted: Another session led all the time.
            DeadlineExceeded: No agent answered in time.
            SessionError: The session is over.
            NameMismatch: The path has another use, such as a lock.
        """
        limit = timeout_of("timeout", timeout)
        if limit is not None and limit <= 0 and not keep_place:
            if self._is_led_by_another():
                raise NotGranted(self._kind, self._path, 0.0)
            return self._campaign(GRACE, queue=False)
        return self._campaign(limit, keep_place=keep_place)

    def _is_led_by_another(self) -> bool:
        request = v1.GetLeaderRequest(path=self._path, consistency=v1.CONSISTENCY_LATEST)
        try:
            answer = self._session._pool.ask(lambda stubs, timeout: stubs.elections.GetLeader(request, timeout=timeout))
        except AccessDenied:
            # Without the right `see`, only a short campaign can tell.
            return False
        return answer.HasField("leader") and answer.leader.session_id != self._session.id

    def proclaim(self, value: bytes) -> None:
        """Changes the value that others can read while this session leads. The call is safe to repeat.

        Raises:
            NameNotHeld: The session does not lead.
        """
        some_bytes("value", value)
        request = v1.ProclaimRequest(session=self._session.token, path=self._path, value=value, request_id=request_id())
        self._session._pool.ask(lambda stubs, timeout: stubs.elections.Proclaim(request, timeout=timeout))
        self._value = value

    def resign(self) -> None:
        """Resigns, or leaves the election. The call is safe to repeat.

        When no agent answers in time, or the outcome is unknown, this raises, and the call continues in the background.
        Call it again to wait for that.

        Raises:
            NameNotHeld: The session neither leads nor is a candidate, or another election object of the session is.
        """
        self._give_up()

    def _campaign(
        self, timeout: float | None, *, keep_place: bool = False, scoped: bool = False, queue: bool = True
    ) -> Token:
        request = v1.CampaignRequest(
            session=self._session.token, path=self._path, value=self._value, request_id=request_id()
        )
        return self._obtain(
            lambda stubs: stubs.elections.Campaign,
            request,
            timeout=timeout,
            keep_place=keep_place,
            scoped=scoped,
            queue=queue,
        )

    def _take(self) -> object:
        return self._campaign(None, scoped=True)

    def _release(self, _: Token | None) -> Ask:
        request = v1.ResignRequest(session=self._session.token, path=self._path, request_id=request_id())
        return lambda stubs, timeout: stubs.elections.Resign(request, timeout=timeout)
