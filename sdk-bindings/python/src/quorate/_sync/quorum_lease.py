# Made from src/quorate/_aio/quorum_lease.py by tools/make_sync.py. Do not edit.
"""Leases on the quorum of one node."""

import math
from dataclasses import dataclass
from typing import Self

import grpc

from quorate import v1
from quorate._core.clock import CLOCK_CHECK, now
from quorate._core.failure import Failure
from quorate._core.fork import Origin
from quorate._core.key_retry import KeyRetry
from quorate._core.log import LOG
from quorate._core.messages import seconds
from quorate._core.span import Span, in_seconds
from quorate._sync import io
from quorate._sync.pool import Pool
from quorate._sync.routine import Routine, call_until
from quorate.errors import ClientClosed, DeadlineExceeded, Tried

_POLL = 0.1
"""Time between two questions to a node that has no quorum, and the least time that it has to answer, in seconds."""
_LEAST_RENEWAL = 0.01
"""Shortest time between two renewals, in seconds."""


@dataclass(frozen=True)
class _Promise:
    """What an answer with quorum guarantees."""

    until: float
    epoch: int


class QuorumLease:
    """The promise that one node has quorum, which the SDK renews at that node. Use it as a context manager, or close it.

    Act only while the lease :meth:`is_valid`. The time counts from when the last granted request was *sent*, by a clock
    that includes suspensions of the machine. No view without the node has quorum before that time has passed.

    A lease that has run out or was closed is over for good: call :meth:`Client.await_quorum` for a new one. In a child
    after ``fork``, it is not valid.
    """

    def __init__(self, pool: Pool, retry: KeyRetry, first: _Promise) -> None:
        self._origin = Origin("quorum lease")
        self._pool = pool
        self._retry = retry
        self._promise = first
        self._guard = io.Guard()
        """Keeps a renewal from reviving a lease that another thread has seen run out."""
        self._routine = Routine(pool.routines, self._keep, "quorate quorum lease")

    @property
    def epoch(self) -> int:
        """The epoch of the last renewal. It may rise while the lease lasts."""
        return self._promise.epoch

    @property
    def left(self) -> float:
        """For how many seconds the node certainly has quorum if no further renewal is granted; 0 if the lease is over."""
        return 0.0 if self._origin.is_forked or self._routine.is_stopped else self._promised()

    def is_valid(self) -> bool:
        """Whether the node has quorum now. Never returns ``True`` for too long."""
        return self.left > 0

    def wait_lost(self, margin: Span = 0.0) -> None:
        """Waits until the lease is over, or until less than ``margin`` seconds of its time are left.

        After a suspension of the machine, this call may return up to 1 s late; :meth:`is_valid` does not.
        """
        self._origin.check()
        needed = max(in_seconds("margin", margin), 0.0)
        while (left := self.left - needed) > 0:
            self._routine.pause(min(left, CLOCK_CHECK))

    def close(self) -> None:
        """Ends the lease. The node keeps its quorum."""
        self._routine.stop()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _promised(self) -> float:
        with self._guard:
            return max(0.0, self._promise.until - now())

    def _keep(self, routine: Routine) -> None:
        while True:
            routine.pause(max(self._promised() / 3, _LEAST_RENEWAL))
            if routine.is_stopped:
                return
            if not (left := self._promised()):
                LOG.warning("the lease on the quorum of %s has run out", self._pool.options.endpoints[0])
                return
            if isinstance(answer := _ask(self._pool, self._retry, left, routine.calls), _Promise):
                self._extend(answer)

    def _extend(self, granted: _Promise) -> None:
        with self._guard:
            if self._promise.until > now():
                self._promise = _Promise(max(self._promise.until, granted.until), granted.epoch)


def await_quorum(pool: Pool, limit: float | None) -> QuorumLease:
    """Waits up to ``limit`` seconds until the node of the first endpoint has quorum."""
    end = math.inf if limit is None else now() + limit
    retry = pool.key_retry(endpoints=1)
    while not pool.closed:
        answer = _ask(pool, retry, min(max(end - now(), _POLL), pool.options.call_timeout), io.Stop())
        if isinstance(answer, _Promise):
            return QuorumLease(pool, retry, answer)
        if isinstance(answer, Failure) and answer.is_final:
            raise answer.refused()
        io.sleep(min(max(end - now(), 0.0), _POLL))
        if now() >= end:
            raise DeadlineExceeded(limit or 0.0, (answer.tried() if isinstance(answer, Failure) else answer,))
    raise ClientClosed


def _ask(pool: Pool, retry: KeyRetry, timeout: float, stop: io.Stop) -> _Promise | Failure | Tried:
    """Asks the first endpoint once. Returns a promise that still lasts, or why there is none."""
    endpoint = pool.options.endpoints[0]
    try:
        stubs = pool.stubs(0, retry, timeout)
        sent = now()
        answer = call_until(stop, stubs.quorum.GetQuorum, v1.GetQuorumRequest(), timeout)
    except grpc.RpcError as error:
        return retry.failure(endpoint, error)
    except io.Silence:
        return Tried(endpoint, "the call was ended")
    if not answer.quorum.granted:
        return Tried(endpoint, f"no quorum: {answer.quorum.text}")
    until = sent + seconds(answer.quorum.valid_duration)
    if until <= now():
        return Tried(endpoint, "the promise of quorum was over when it arrived")
    return _Promise(until, answer.quorum.epoch)
