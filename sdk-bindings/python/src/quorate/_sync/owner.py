# Made from src/quorate/_aio/owner.py by tools/make_sync.py. Do not edit.
"""What a lock, an election or a barrier uses of its session."""

from typing import Protocol

from quorate._core.fork import Origin
from quorate._sync import io
from quorate._sync.local_queue import LocalQueues
from quorate._sync.pool import Pool


class Owner(Protocol):
    """The session that a lock, an election or a barrier belongs to, which is a :class:`~quorate.Session`."""

    _origin: Origin
    _closed: bool
    """Whether the program has closed or detached the session."""

    @property
    def _pool(self) -> Pool: ...

    @property
    def _queues(self) -> LocalQueues: ...

    @property
    def id(self) -> str: ...

    @property
    def token(self) -> str: ...

    @property
    def is_over(self) -> bool: ...

    def is_valid(self) -> bool: ...

    def _check(self) -> None: ...

    def _add(self, worker: io.Worker) -> None: ...

    def _pause(self, timeout: float) -> None: ...
