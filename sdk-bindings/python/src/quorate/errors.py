"""Errors of this package.

Each error is a :class:`QuorateError`. When an agent refuses a call, the error is a :class:`Refused`, with one class for
each documented reason. Catch the class, such as :class:`NameHeld`, and do not compare texts.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Self

import grpc

from quorate import v1

_UNKNOWN = "the change may have been made"
_NO_CHANGE = re.compile(r"[;:,.]? *nothing was changed", re.IGNORECASE)
_NAMED = 16
"""Maximum number of participants in the text of an error."""
_ABSENCES = {v1.ABSENCE_REASON_DIED: " (died)", v1.ABSENCE_REASON_LEFT: " (left)"}


class QuorateError(Exception):
    """Base class of all errors of this package."""

    _unknown = False

    @property
    def outcome_unknown(self) -> bool:
        """Whether the call may have made its change, or may still make it.

        A read does not settle it: a delayed attempt may arrive afterwards. Give a change an ``expected_revision``, and
        repeat it with the same one, so that only one attempt can succeed.
        """
        return self._unknown

    def _mark_unknown(self) -> Self:
        """Sets :attr:`outcome_unknown`, and removes from the text what agents have promised about single attempts."""
        text = _NO_CHANGE.sub("", str(self))
        self.args = (text if _UNKNOWN in text else f"{text}; {_UNKNOWN}",)
        self._unknown = True
        return self

    @property
    def reason(self) -> str | None:
        """The documented reason that an agent gave, such as ``"NAME_HELD"``; ``None`` if no agent gave one."""
        return None


class OptionsError(QuorateError, ValueError):
    """An option has a value that is not allowed. Nothing was sent. Do not retry: correct the option."""


class Forked(QuorateError):
    """A child process used an object that belongs to its parent. Nothing was sent. Make a new object in the child."""


class CacheClosed(QuorateError):
    """The cache was closed before or during the wait."""


@dataclass(frozen=True)
class Tried:
    """An endpoint that was tried, and what went wrong there."""

    endpoint: str
    """The endpoint, as ``host:port``."""
    what: str
    """Human-readable text of what went wrong."""
    reason: str | None = None
    """The documented reason; ``None`` if the agent gave none."""
    silent: bool = False
    """Whether the agent got the request and did not answer in time."""

    def __str__(self) -> str:
        return f"{self.endpoint}: {self.what}"


def _list(tried: tuple[Tried, ...]) -> str:
    return "; ".join(str(one) for one in tried) or "none was tried"


class _TriedError(QuorateError):
    def __init__(self, text: str, tried: tuple[Tried, ...]) -> None:
        super().__init__(f"{text}: {_list(tried)}")
        self.tried = tried
        """Every endpoint that was tried, with its last error."""

    @property
    def reason(self) -> str | None:
        """The first documented reason that an agent gave; ``None`` if no agent gave one.

        With :attr:`outcome_unknown`, ``OUTCOME_UNKNOWN`` takes the place of that reason.
        """
        first = next((one.reason for one in self.tried if one.reason), None)
        return "OUTCOME_UNKNOWN" if first and self._unknown else first


class Unavailable(_TriedError):
    """No agent answered, or no agent can serve the call now. Retry later.

    :attr:`outcome_unknown` tells whether the change may have been made.
    """

    def __init__(self, tried: tuple[Tried, ...]) -> None:
        super().__init__("no endpoint could serve the call", tried)


class DeadlineExceeded(_TriedError, TimeoutError):
    """The deadline passed. :attr:`outcome_unknown` tells whether the change may have been made."""

    absent: Sequence[v1.AbsentParticipant] = ()
    """At a barrier: the participants that are known not to have arrived, or not to have left."""

    def __init__(self, limit: float, tried: tuple[Tried, ...]) -> None:
        super().__init__(f"no answer within {limit:g} s", tried)
        self.limit = limit
        """The deadline of the call, in seconds."""

    @staticmethod
    def _of_leaving(path: str, limit: float, inside: Sequence[v1.AbsentParticipant]) -> DeadlineExceeded:
        """The error of a participant that waited in vain for the others to leave a barrier."""
        error = DeadlineExceeded(limit, ())
        error.args = (f"waited {limit:g} s to leave the barrier {path!r}: not all participants have left",)
        return error._name_absent("still inside", inside)

    def _name_absent(self, what: str, absent: Sequence[v1.AbsentParticipant]) -> Self:
        """Sets :attr:`absent`, and adds the names to the text."""
        self.absent = tuple(absent)
        if absent:
            more = f" and {len(absent) - _NAMED} more" if len(absent) > _NAMED else ""
            self.args = (f"{self}; {what}: {', '.join(map(_absent_name, absent[:_NAMED]))}{more}",)
        return self


def _absent_name(one: v1.AbsentParticipant) -> str:
    return (one.name or one.node_name or one.session_id or "unknown") + _ABSENCES.get(one.reason, "")


class NotGranted(DeadlineExceeded):
    """The wait timed out: another session held the lock or led, or participants were missing at the barrier."""

    def __init__(self, kind: str, path: str, limit: float) -> None:
        why = "not all have come" if kind == "barrier" else "others hold it" if kind == "lock" else "others lead"
        QuorateError.__init__(self, f"waited {limit:g} s for the {kind} {path!r}: {why}")
        self.tried = ()
        self.limit = limit
        self.path = path
        """The path of the lock, election or barrier."""


class ClientClosed(QuorateError, ValueError):
    """The client was closed before or during the call."""

    def __init__(self) -> None:
        super().__init__("the client was closed")


class ConnectionLost(_TriedError):
    """The connection was lost during a call that is not safe to repeat. The change may have been made."""

    def __init__(self, tried: Tried) -> None:
        super().__init__("the call may have been carried out", (tried,))


@dataclass(frozen=True)
class Answer:
    """The response of an agent that refused a call."""

    endpoint: str
    """The endpoint that answered."""
    code: grpc.StatusCode
    """The canonical gRPC code."""
    message: str
    """Human-readable text of the response."""
    reason: str | None = None
    """The documented reason; ``None`` if the response did not come from an agent, but from a proxy, for example."""
    metadata: Mapping[str, str] = field(default_factory=dict)
    """Details of the reason, such as ``session_id`` for ``NAME_HELD``."""


class Refused(QuorateError):
    """An agent refused the call. Nothing was changed, unless :attr:`outcome_unknown` or the method says otherwise.

    The subclasses are the documented reasons. This class itself is raised for reasons that this version does not know.
    """

    def __init__(self, answer: Answer) -> None:
        text = answer.message or answer.code.value[1]
        super().__init__(f"{text} ({answer.reason})" if answer.reason else text)
        self.answer = answer
        """The response of the agent."""

    @property
    def reason(self) -> str | None:
        """The documented reason, such as ``"NAME_HELD"``; ``None`` if the response did not come from an agent."""
        return self.answer.reason

    @property
    def code(self) -> grpc.StatusCode:
        """The canonical gRPC code."""
        return self.answer.code

    @property
    def metadata(self) -> Mapping[str, str]:
        """Details of the reason, such as ``session_id`` for ``NAME_HELD``."""
        return self.answer.metadata


class BadRequest(Refused):
    """A field of the request is missing, malformed or out of range. Do not retry: correct the request."""


class NodeNotFound(Refused):
    """The answering node knows no node of that name."""


class NoView(Refused):
    """The answering node has had no view since it started. Retry, or ask another agent."""


class Stopping(Refused):
    """The agent is stopping or leaving the cluster. Ask another agent."""


class BadCursor(Refused):
    """The cursor cannot be read, or belongs to another cluster. Start without a cursor."""


class BadPageToken(Refused):
    """The page token cannot be read, or belongs to another listing. Start from the first page."""


class LimitReached(Refused):
    """A limit was reached; the metadata ``limit_of`` names it. Retry with backoff."""


class EvictionState(Refused):
    """The node is already evicted or, for a readmission, is not evicted."""


class ViewChanged(Refused):
    """The view changed before the call was finished. Read the new view and retry."""


class Internal(Refused):
    """A fault of the agent itself. See the log of the agent."""


class QuorumLost(Refused):
    """The cluster database has no leader, or the leader no majority. Nothing was changed. Retry when there is quorum."""


class OutcomeUnknown(Refused):
    """An attempt got no answer, and no retry found out its result. The change may have been made, or may still be made."""


class ClusterState(Refused):
    """The state of the cluster does not allow the call; the metadata ``state`` names the state. Nothing was changed."""


class BadBackup(Refused):
    """The file is no backup, or is damaged, of a later version or of another cluster. Nothing was changed. Do not retry."""


class Conflict(Refused):
    """Another client made the same kind of change at the same time. Nothing was changed. Read the new state and retry."""


class NotServed(Refused):
    """Coordination is unavailable: there is no leader, or this agent is still syncing.

    Nothing was changed. Retry when there is quorum, or ask another agent.
    """


class SessionError(Refused):
    """Base class of the errors about sessions."""


class SessionRequired(SessionError):
    """The call needs a session. Open one."""


class SessionUnknown(SessionError):
    """This cluster never had such a session. Open one."""


class SessionEnded(SessionError):
    """The session was closed, has expired, or was ended by an operator. It holds nothing any more. Open another session."""


class SessionLost(SessionError):
    """The session was lost with everything that it held, because most voters restarted at once. Open another session."""


class SessionTokenWrong(SessionError):
    """The secret in the request is not that of the session. Use :attr:`Session.token <quorate.Session.token>`."""


class NameHeld(Refused):
    """Another session holds the name; the metadata ``session_id`` has its id. Nothing was changed."""


class NameDelayed(Refused):
    """The name is kept free for a while, because its holder expired. Retry later, or wait in the queue."""


class NameNotHeld(Refused):
    """The session does not hold the name, or holds it with another fencing token. Nothing was changed."""


class NameChanged(Refused):
    """The binding was last changed at another revision than expected. Nothing was changed. Read the binding and retry."""


class NameMismatch(Refused):
    """The name has another use (binding, lock or election), or another mode. Nothing was changed."""


class BarrierMismatch(Refused):
    """The barrier exists with different settings. Nothing was changed."""


class BarrierNotThere(Refused):
    """The barrier is empty, or this session has not joined it."""


class BarrierBroken(Refused):
    """This generation of the barrier was broken, so nobody passed, or nobody left without an error.

    The :attr:`metadata` has ``generation``; ``why``: ``aborted``, ``overdue``, ``departed``, ``late`` or ``forgotten``;
    ``participant``, if one aborted or ended; and ``missing``, a JSON array of the first 8 names.
    """


class RequestIdUsed(Refused):
    """The request id was already used for a different request. Nothing was changed."""


class ServiceInvalid(Refused):
    """The definitions of services are not valid. The text lists everything that is wrong. Nothing was changed. Do not
    retry.
    """


class ServiceNotFound(Refused):
    """There is no service or instance of that name. Nothing was changed."""


class CannotMove(Refused):
    """The instance cannot run on that node, or would not stay there. The text says why. Nothing was changed."""


class HostNotAllowed(Refused):
    """The agent does not allow the host name of the request, or the origin of the web page. Nothing was changed."""


class ValueChanged(Refused):
    """A condition on a durable value does not hold. Nothing was changed. Read the value and retry.

    The metadata ``path`` names the value, and ``modified_revision`` has its revision, or 0 if the value does not exist.
    """


class AccessDenied(Refused):
    """The access rules do not allow the call. Do not retry: show another credential, or change the rules.

    The metadata ``account`` names the caller, and ``lacks`` what it needs.
    """


class BadKey(Refused):
    """The access key is unknown, revoked or expired, or would go to another machine without TLS.

    Do not retry: the client has already looked for a new key in its key file.
    """


class Stale(Refused):
    """The agent is cut off or has not joined, and the call requires quorum. Ask another agent.

    The client does that itself. With ``require_quorum``, it then raises :class:`Unavailable` with this reason.
    """


class RevisionCompacted(Refused):
    """The history of values no longer has this revision; the metadata ``oldest_revision`` has the oldest one."""


class LeaseNotFound(Refused):
    """The lease has expired, was revoked, never existed, or belongs to another account. Nothing was changed."""


class RequestForgotten(Refused):
    """A retry came too late for the cluster to tell whether the change was made.

    See :attr:`QuorateError.outcome_unknown` for a safe repetition.
    """


REASONS: Mapping[str, type[Refused]] = {
    "BAD_REQUEST": BadRequest,
    "NODE_NOT_FOUND": NodeNotFound,
    "NO_VIEW": NoView,
    "STOPPING": Stopping,
    "BAD_CURSOR": BadCursor,
    "BAD_PAGE_TOKEN": BadPageToken,
    "LIMIT_REACHED": LimitReached,
    "EVICTION_STATE": EvictionState,
    "VIEW_CHANGED": ViewChanged,
    "INTERNAL": Internal,
    "QUORUM_LOST": QuorumLost,
    "OUTCOME_UNKNOWN": OutcomeUnknown,
    "CLUSTER_STATE": ClusterState,
    "BAD_BACKUP": BadBackup,
    "CONFLICT": Conflict,
    "NOT_SERVED": NotServed,
    "SESSION_REQUIRED": SessionRequired,
    "SESSION_UNKNOWN": SessionUnknown,
    "SESSION_ENDED": SessionEnded,
    "SESSION_LOST": SessionLost,
    "SESSION_TOKEN_WRONG": SessionTokenWrong,
    "NAME_HELD": NameHeld,
    "NAME_DELAYED": NameDelayed,
    "NAME_NOT_HELD": NameNotHeld,
    "NAME_CHANGED": NameChanged,
    "NAME_MISMATCH": NameMismatch,
    "BARRIER_MISMATCH": BarrierMismatch,
    "BARRIER_NOT_THERE": BarrierNotThere,
    "BARRIER_BROKEN": BarrierBroken,
    "REQUEST_ID_USED": RequestIdUsed,
    "SERVICE_INVALID": ServiceInvalid,
    "SERVICE_NOT_FOUND": ServiceNotFound,
    "CANNOT_MOVE": CannotMove,
    "HOST_NOT_ALLOWED": HostNotAllowed,
    "VALUE_CHANGED": ValueChanged,
    "ACCESS_DENIED": AccessDenied,
    "BAD_KEY": BadKey,
    "STALE": Stale,
    "REVISION_COMPACTED": RevisionCompacted,
    "LEASE_NOT_FOUND": LeaseNotFound,
    "REQUEST_FORGOTTEN": RequestForgotten,
}
"""The class for each documented reason."""
