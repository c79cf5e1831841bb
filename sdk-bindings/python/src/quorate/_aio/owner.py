"""What a lock, an election or a barrier uses of its session."""

from typing import Protocol

from quorate._aio import io
from quorate._aio.local_queue import LocalQueues
from quorate._aio.pool import Pool
from quorate._core.fork import Origin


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

    async def _pause(self, timeout: float) -> None: ...
