"""Client of the Quorate cluster agent.

It has sessions, locks, elections, barriers, names, durable values, watches, and programs that take part in recovery. Each
call fails over among the agents of a cluster.

This module is synchronous, and safe to use from several threads. :mod:`quorate.aio` has the same classes for asyncio.
Requests and responses are the generated types of the schema, in :mod:`quorate.v1`. The errors are in :mod:`quorate.errors`.
"""

from quorate import errors, notices, v1
from quorate._core.barrier_result import BarrierResult, LeaveResult
from quorate._core.messages import Loss, Token
from quorate._core.span import Span
from quorate._sync.barrier import Barrier
from quorate._sync.cache import Cache
from quorate._sync.client import (
    Barriers,
    Client,
    Elections,
    Events,
    Locks,
    Membership,
    Names,
    Quorum,
    Recovery,
    Sessions,
    Sites,
)
from quorate._sync.election import Election
from quorate._sync.lock import Lock
from quorate._sync.participant import Participant
from quorate._sync.participation import Participation
from quorate._sync.pool import Stubs
from quorate._sync.quorum_lease import QuorumLease
from quorate._sync.session import Session
from quorate._sync.values import Values
from quorate._sync.watch import Watch
from quorate.options import ClientOptions, ParticipantOptions, TlsOptions

__all__ = [
    "Barrier",
    "BarrierResult",
    "Barriers",
    "Cache",
    "Client",
    "ClientOptions",
    "Election",
    "Elections",
    "Events",
    "LeaveResult",
    "Lock",
    "Locks",
    "Loss",
    "Membership",
    "Names",
    "Participant",
    "ParticipantOptions",
    "Participation",
    "Quorum",
    "QuorumLease",
    "Recovery",
    "Session",
    "Sessions",
    "Sites",
    "Span",
    "Stubs",
    "TlsOptions",
    "Token",
    "Values",
    "Watch",
    "errors",
    "notices",
    "v1",
]
