"""The client for asyncio. It has the classes of :mod:`quorate`, with ``await`` before each call."""

from quorate._aio.barrier import Barrier
from quorate._aio.cache import Cache
from quorate._aio.client import (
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
from quorate._aio.election import Election
from quorate._aio.lock import Lock
from quorate._aio.participant import Participant
from quorate._aio.participation import Participation
from quorate._aio.pool import Stubs
from quorate._aio.quorum_lease import QuorumLease
from quorate._aio.session import Session
from quorate._aio.values import Values
from quorate._aio.watch import Watch

__all__ = [
    "Barrier",
    "Barriers",
    "Cache",
    "Client",
    "Election",
    "Elections",
    "Events",
    "Lock",
    "Locks",
    "Membership",
    "Names",
    "Participant",
    "Participation",
    "Quorum",
    "QuorumLease",
    "Recovery",
    "Session",
    "Sessions",
    "Sites",
    "Stubs",
    "Values",
    "Watch",
]
