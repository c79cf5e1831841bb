"""Watches: streams that reconnect and resume automatically."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from typing import Any, Generic, Protocol, TypeVar

import grpc

from quorate._aio import io
from quorate._aio.pool import Pool, Search, Stubs
from quorate._core.checks import a_text
from quorate._core.failure import Failure
from quorate._core.plan import Resume
from quorate._core.route import SEARCH_TIME
from quorate._core.span import Span, timeout_of
from quorate._core.transport import Fallback
from quorate.errors import Tried


class Message(Protocol):
    """A message of a stream."""

    def HasField(self, field_name: Any, /) -> bool: ...  # noqa: N802


M = TypeVar("M", bound=Message)


class Watch(AsyncIterator[M], Generic[M]):
    """A stream of messages that continues at any agent: a snapshot first, then changes, and bookmarks while nothing
    changes.

    When the stream breaks, ends or is silent, the watch continues after its last message, at the next endpoint. The agent
    then sends a snapshot with a ``reason``: ``RESUMED`` means that there is no gap. ``LAGGED`` and ``HISTORY_DROPPED`` mean
    that changes are missing, and that the snapshot replaces them. ``ACCESS_CHANGED`` replaces the state, too: the client
    may now see other paths. The watch returns all of these messages.

    When its agent is cut off, the watch moves to a current one. If there is none, it stays, and :attr:`stale` is true.

    The watch raises an error only if every agent would answer the same, such as :class:`~quorate.errors.BadCursor`, or
    :class:`~quorate.errors.Unavailable` if ``give_up_after`` is set. A slow reader is held back by flow control, and gets a
    ``LAGGED`` snapshot if it falls too far behind. Close the watch, or use it as a context manager.
    """

    def __init__(
        self,
        pool: Pool,
        open_stream: Callable[[Stubs, str], Any],
        *,
        cursor: str = "",
        idle_timeout: float = 15.0,
        give_up_after: Span | None = None,
    ) -> None:
        self._pool = pool
        self._open_stream = open_stream
        self._idle = idle_timeout
        limit = timeout_of("give_up_after", give_up_after)
        strict = pool.options.require_quorum
        self._resume = Resume(pool.options.endpoints, pool.preferred, a_text("cursor", cursor), limit, strict=strict)
        self._search: Search | None = None
        self._reader: io.Reader[M] | None = None
        self._index = 0
        self._closed = False

    @property
    def cursor(self) -> str:
        """The position after the last message. Another watch, also in another process, can resume there. Empty at first."""
        return self._resume.cursor

    @property
    def endpoint(self) -> str | None:
        """The endpoint that sends the messages; ``None`` while the watch connects."""
        return self._pool.options.endpoints[self._index] if self._reader else None

    @property
    def stale(self) -> bool:
        """Whether the last message, which may be a bookmark, came from an agent that is cut off or has not joined."""
        return self._resume.stale

    def __aiter__(self) -> Watch[M]:
        return self

    async def __anext__(self) -> M:
        while not self._closed:
            if search := self._search:
                await self._finish(search)
                continue
            reader = self._reader or await self._open()
            endpoint = self._pool.options.endpoints[self._index]
            try:
                message = await reader.read()
            except grpc.RpcError as error:
                await self._drop()
                if not self._closed and self._resume.failed(Failure(endpoint, error)):
                    self._search = self._pool.search(self._index, SEARCH_TIME)
            except io.Silence:
                await self._drop()
                self._resume.ended(Tried(endpoint, "silent", silent=True))
            else:
                if message is not None:
                    self._received(message)
                    return message
                await self._drop()
                self._resume.ended(Tried(endpoint, "the stream was ended"))
        raise StopAsyncIteration

    def _received(self, message: Any) -> None:
        stale = message.header.stale
        if not stale:
            self._pool.preferred = self._index
        self._pool.note_staleness(self._index, stale)
        if self._resume.received(getattr(message, "cursor", ""), stale):
            self._search = self._pool.search(self._index, SEARCH_TIME)

    async def _finish(self, search: Search) -> None:
        """Waits for the result of a search. The search outlives a cancelled read, so that short reads make progress."""
        found = await search.winner()
        await search.close()
        if found is not None:
            self._pool.prefer(found)
            await self._drop()
        self._search = None
        self._resume.searched(found)

    async def _open(self) -> io.Reader[M]:
        attempt = self._resume.step()
        if attempt.pause:
            await io.sleep(attempt.pause)
        self._index = attempt.index
        with Fallback(self._resume.route.has_fallen_back):
            call = self._open_stream(self._pool.stubs[attempt.index], self._resume.cursor)
        self._resume.opened()
        self._reader = io.Reader(call, self._idle)
        return self._reader

    async def _drop(self) -> None:
        reader, self._reader = self._reader, None
        if reader:
            await reader.close()

    async def close(self) -> None:
        """Ends the watch."""
        self._closed = True
        if search := self._search:
            await search.close()
        await self._drop()

    async def __aenter__(self) -> Watch[M]:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
