"""Tracks whether a failed call may have changed something."""

import copy
import re
from contextvars import ContextVar
from dataclasses import replace
from typing import Any

import grpc

from quorate._core.clock import now
from quorate._core.failure import UNCERTAIN
from quorate.errors import OutcomeUnknown, QuorateError, Refused

_READS = re.compile("Get|List|Count|Watch|Observe|Explain|Read(?!mit)|Backup|KeepAlive|RenewLease")
"""Prefixes of the methods that only read or renew."""
_CONCLUSIVE = ("VALUE_CHANGED", "LEASE_NOT_FOUND", "EVICTION_STATE", "NAME_", "BARRIER_", "SESSION_")
"""Prefixes of the reasons that the cluster gives only after it has looked for an earlier attempt."""

CURRENT: ContextVar[Outcome | None] = ContextVar("quorate outcome", default=None)
"""The outcome of the call under way. Channels report their requests to it, which also covers ``Client.call``."""


def is_change(method: str) -> bool:
    """Whether a method changes something, given its gRPC path."""
    return not _READS.match(method.rpartition("/")[2])


class Outcome:
    """The outcome of all attempts of a call. Each attempt is a ``with`` block."""

    def __init__(self) -> None:
        self._changes: bool | None = None
        """Whether the call changes something; ``None`` until a channel has reported a request."""
        self._started = 0.0
        self._uncertain_since: float | None = None

    def __enter__(self) -> None:
        self._started = now()
        self._outer = CURRENT.get()
        CURRENT.set(self)

    def __exit__(self, *_: object) -> None:
        CURRENT.set(self._outer)

    @property
    def is_unknown(self) -> bool:
        """Whether an attempt may have changed something."""
        return self._uncertain_since is not None and self._changes is not False

    def prepare(self, request: Any, changes: bool) -> Any:
        """Records a request, and returns the one to send: after an uncertain attempt, a copy with ``request_age``."""
        self._changes = self._changes or changes
        if self._uncertain_since is None or not (hasattr(request, "request_age") and request.request_id):
            return request
        retry = copy.copy(request)
        age = round((now() - self._uncertain_since) * 1e9)
        retry.request_age.FromNanoseconds(request.request_age.ToNanoseconds() + age)
        return retry

    def mark_uncertain(self) -> None:
        """Records that an agent may have carried out the last attempt."""
        if self._uncertain_since is None:
            self._uncertain_since = self._started

    def error(self, last: QuorateError) -> QuorateError:
        """Returns the error of the whole call, given the error that ended it."""
        if not self.is_unknown:
            return last
        if isinstance(last, Refused):
            if last.code is grpc.StatusCode.INVALID_ARGUMENT or (last.reason or "").startswith(_CONCLUSIVE):
                return last
            if last.reason and last.reason not in UNCERTAIN:
                text = f"a retry was refused with {last.reason}: {last.answer.message}"
                code = grpc.StatusCode.UNAVAILABLE
                last = OutcomeUnknown(replace(last.answer, code=code, message=text, reason="OUTCOME_UNKNOWN"))
        return last._mark_unknown()
