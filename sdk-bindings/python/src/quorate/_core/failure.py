"""Errors of single attempts."""

from collections.abc import Iterable

import grpc
from google.rpc import error_details_pb2, status_pb2

from quorate.errors import REASONS, Answer, Refused, Tried

DOMAIN = "quorate.v1"
_DETAILS = "grpc-status-details-bin"

_FINAL = frozenset(
    {
        grpc.StatusCode.INVALID_ARGUMENT,
        grpc.StatusCode.NOT_FOUND,
        grpc.StatusCode.ALREADY_EXISTS,
        grpc.StatusCode.FAILED_PRECONDITION,
        grpc.StatusCode.OUT_OF_RANGE,
        grpc.StatusCode.PERMISSION_DENIED,
        grpc.StatusCode.UNAUTHENTICATED,
        grpc.StatusCode.UNIMPLEMENTED,
    }
)

_SILENCE = frozenset({grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.CANCELLED})
_CUT = _SILENCE | {grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.INTERNAL, grpc.StatusCode.UNKNOWN}
_CODEC = ("Exception serializing request", "Exception deserializing response")
"""The starts of the messages of errors that gRPC makes in this process. Another attempt would fail in the same way."""
_UNCONNECTED = ("failed to connect to all addresses", "errors resolving ", "DNS resolution failed for ")
"""The starts of the messages for a call that gRPC could assign to no connection. It has no typed error for that.

A call under way cannot get them: the retries of gRPC are off, so it is never assigned again.
"""
UNCERTAIN = frozenset({"OUTCOME_UNKNOWN", "INTERNAL", "REQUEST_FORGOTTEN"})
"""The reasons that leave open whether an attempt made its change."""


class NotConnected(grpc.RpcError):
    """The SDK has not passed an attempt to gRPC."""

    def code(self) -> grpc.StatusCode:
        return grpc.StatusCode.UNAVAILABLE

    def details(self) -> str:
        return str(self)

    def trailing_metadata(self) -> tuple[()]:
        return ()


class Failure:
    """The error of an attempt at one endpoint."""

    def __init__(self, endpoint: str, error: grpc.RpcError) -> None:
        code = error.code() or grpc.StatusCode.UNKNOWN
        message = error.details() or ""
        info = _error_info(error)
        metadata = dict(info.metadata) if info else {}
        self.answer = Answer(endpoint, code, message, info.reason if info else None, metadata)
        self.is_key_renewed = False
        """Whether the agent refused the key, and the client has another one by now."""
        self._is_unconnected = isinstance(error, NotConnected) or (
            code is grpc.StatusCode.UNAVAILABLE and message.startswith(_UNCONNECTED)
        )

    @property
    def is_silence(self) -> bool:
        """Whether the agent did not answer in time.

        If the agent notices the deadline first, its error is ``CANCELLED``.
        """
        return self.answer.code in _SILENCE and self.answer.reason is None

    @property
    def is_stale(self) -> bool:
        """Whether the agent refused the call because it is cut off or has not joined."""
        return self.answer.reason == "STALE"

    @property
    def is_forgotten(self) -> bool:
        """Whether the cluster no longer knows the outcome of the request, and will not execute it."""
        return self.answer.reason == "REQUEST_FORGOTTEN"

    @property
    def is_cut(self) -> bool:
        """Whether the error may be that of a lost connection. Proxies end idle calls with any of these codes."""
        return self.answer.code in _CUT and self.answer.reason is None and not self.answer.message.startswith(_CODEC)

    @property
    def may_pass(self) -> bool:
        """Whether another agent, or the same one a little later, may serve the call."""
        return self.answer.code is grpc.StatusCode.UNAVAILABLE or self.is_silence

    @property
    def is_final(self) -> bool:
        """Whether every agent would refuse the call in the same way, now and later."""
        return _is_final(self.answer) and not self.is_key_renewed

    @property
    def was_sent(self) -> bool:
        """Whether the request may have left this process, and no agent has answered it."""
        return self.answer.reason is None and not self._is_unconnected

    @property
    def is_uncertain(self) -> bool:
        """Whether an agent may have carried out the request."""
        # UNIMPLEMENTED has no reason, but the method has not run.
        is_unanswered = self.was_sent and self.answer.code is not grpc.StatusCode.UNIMPLEMENTED
        return is_unanswered or self.answer.reason in UNCERTAIN

    def refused(self) -> Refused:
        """The error to raise if this attempt ends the call."""
        return REASONS.get(self.answer.reason or "", Refused)(self.answer)

    def tried(self) -> Tried:
        """The entry of this endpoint in the error of a call that failed everywhere."""
        what = "silent" if self.is_silence else self.answer.message
        return Tried(self.answer.endpoint, what, self.answer.reason, self.is_silence)


def _error_info(error: grpc.RpcError) -> error_details_pb2.ErrorInfo | None:
    # The type annotations of gRPC do not say that these are pairs.
    pairs: Iterable[tuple[str, str | bytes]] = error.trailing_metadata() or ()  # type: ignore[assignment]
    for key, value in pairs:
        if key == _DETAILS and isinstance(value, bytes):
            info = error_details_pb2.ErrorInfo()
            for detail in status_pb2.Status.FromString(value).details:
                if detail.Unpack(info) and info.domain == DOMAIN:
                    return info
    return None


def is_answer(error: BaseException) -> bool:
    """Whether every agent would refuse the call in the same way."""
    return isinstance(error, Refused) and _is_final(error.answer)


def _is_final(answer: Answer) -> bool:
    # The code of a broken barrier is ABORTED, which otherwise invites a retry.
    return answer.code in _FINAL or answer.reason == "BARRIER_BROKEN"


def refusal[R: Refused](kind: type[R], message: str) -> R:
    """A refusal that the SDK raises itself, as if an agent had sent it."""
    reason = next(reason for reason, known in REASONS.items() if known is kind)
    return kind(Answer("", grpc.StatusCode.FAILED_PRECONDITION, message, reason))
