"""Caches: local copies of values or names, which a watch keeps current."""

import time
from typing import Any, Self

from quorate._aio import io
from quorate._aio.pool import Pool
from quorate._aio.watch import Watch
from quorate._core.checks import a_number, a_text
from quorate._core.fork import Origin
from quorate._core.log import LOG
from quorate._core.span import Span, timeout_of
from quorate._core.table import Table
from quorate.errors import CacheClosed, ClientClosed, DeadlineExceeded


class Cache[E]:
    """A local copy of a prefix, which stays current in the background. Close it, or use it as a context manager.

    An entry is a durable value, or the bindings of a name. Each read returns a copy. Snapshots and
    transactions appear at once. During an outage of any length, the cache keeps its entries, is :attr:`stale`, and retries.
    """

    def __init__(self, pool: Pool, watch: Watch[Any], table: Table[E]) -> None:
        self._origin = Origin("cache")
        self._pool = pool
        self._watch = watch
        self._table = table
        self._revision = 0
        self._version = 0
        self._live = False
        """Whether the current stream has delivered a cursor."""
        self._closed = False
        self._error: Exception | None = None
        self._guard: Any = io.Guard()
        self._signal = io.Signal()
        self._worker = io.Worker(self._follow, "quorate cache")

    def get(self, path: str) -> E | None:
        """Returns the entry of a full path; ``None`` if there is none."""
        self._origin.check()
        with self._guard:
            return self._table.get(a_text("path", path))

    def entries(self) -> dict[str, E]:
        """Returns a copy of all entries at one revision, by path and in no particular order."""
        self._origin.check()
        with self._guard:
            return self._table.entries()

    @property
    def revision(self) -> int:
        """The revision of the cluster that the entries show."""
        return self._revision

    @property
    def version(self) -> int:
        """The number of snapshots and transactions that were applied, for :meth:`wait_changed`."""
        return self._version

    @property
    def stale(self) -> bool:
        """Whether the entries may be out of date: there is no stream, the agent is cut off, or the cache has ended."""
        return not self._live or self._watch.stale or self._closed or self._pool.closed or self._origin.is_forked

    @property
    def error(self) -> Exception | None:
        """The error that ended the updates, such as :class:`~quorate.errors.AccessDenied`; ``None`` if there is none."""
        return self._error

    async def wait_changed(self, version: int | None = None, *, timeout: Span | None = None) -> bool:
        """Waits for a change of the entries. Returns whether there was one within ``timeout``.

        Args:
            version: An earlier :attr:`version`; changes since then count, too. Read it before the entries to miss nothing.
            timeout: Maximum time to wait. Default: no limit.

        Raises:
            CacheClosed: The cache was closed.
            QuorateError: The :attr:`error` of the cache.
        """
        self._origin.check()
        known = self._version if version is None else a_number("version", version)
        limit = timeout_of("timeout", timeout)
        begun = time.monotonic()
        while True:
            signalled = self._signal.version
            if self._version != known:
                return True
            if self._error or self._closed:
                raise self._error or CacheClosed("the cache was closed")
            left = None if limit is None else begun + limit - time.monotonic()
            if left is not None and left <= 0:
                return False
            await self._signal.wait(signalled, left)

    async def close(self) -> None:
        """Ends the updates. The entries stay readable."""
        if self._origin.is_forked:
            return
        self._closed = True
        self._signal.notify()
        await self._watch.close()
        await io.stop_all([self._worker])

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def _follow(self) -> None:
        try:
            while not self._closed:
                batch = await self._watch._step()
                if batch and batch[-1].cursor:
                    self._apply(batch)
                elif self._watch.endpoint is None:
                    self._live = False
        except Exception as error:
            self._live = False
            if not (self._closed or self._origin.is_forked):
                # When the client is closed, its connections fail with various errors.
                self._error = ClientClosed() if self._pool.closed else error
                LOG.warning("a cache gets no more updates: %s", self._error)
                self._signal.notify()
        finally:
            self._live = False
            await self._watch.close()

    def _apply(self, batch: list[Any]) -> None:
        with self._guard:
            for message in batch:
                self._table.apply(message)
            self._revision = batch[-1].header.revision
            self._live = True
            self._version += any(message.WhichOneof("message") not in (None, "bookmark") for message in batch)
        self._signal.notify()


async def open_cache[E](pool: Pool, watch: Watch[Any], table: Table[E], timeout: Span | None) -> Cache[E]:
    """Returns a cache that has its first snapshot. Nothing keeps running after an error."""
    limit = pool.options.call_timeout if timeout is None else timeout_of("timeout", timeout)
    cache = Cache(pool, watch, table)
    try:
        if not await cache.wait_changed(0, timeout=limit):
            raise DeadlineExceeded(limit or 0.0, watch._tried())
    except io.Abandoned:
        await cache.close()
        raise
    return cache
