"""Watches: streams that reconnect and resume automatically."""

import time
from collections import deque
from collections.abc import AsyncIterator, Callable
from typing import Any, Protocol

import grpc

from quorate._aio import io
from quorate._aio.pool import Pool, Search, Stubs
from quorate._aio.probe import ProbeUser
from quorate._core.batch import Batcher
from quorate._core.checks import a_text
from quorate._core.fork import Origin
from quorate._core.plan import Resume
from quorate._core.route import SEARCH_TIME
from quorate._core.span import Span, timeout_of
from quorate._core.transport import Fallback
from quorate.errors import Tried


class Message(Protocol):
    """A message of a stream."""

    def HasField(self, field_name: Any, /) -> bool: ...  # noqa: N802


class Watch[M: Message](AsyncIterator[M]):
    """A stream of messages that continues at any agent: a snapshot first, then changes, and bookmarks while nothing
    changes.

    When the stream breaks or ends, the watch continues after its last message, at the next endpoint. It does so within 2 s
    when its agent stops responding, and after 15 s without a message from an agent that responds otherwise. The next agent
    sends a snapshot with a ``reason``: ``RESUMED`` means that there is no gap. ``LAGGED`` and ``HISTORY_DROPPED`` mean
    that changes are missing, and that the snapshot replaces them. ``ACCESS_CHANGED`` replaces the state, too: the client
    may now see other paths. The watch returns all of these messages.

    Watches of values and names return a snapshot or a transaction only after all its messages have arrived, and only once.
    The last of them has a ``cursor``. A snapshot begins with the message that has ``first``.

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
        batcher: Batcher | None = None,
    ) -> None:
        self._origin = Origin("watch")
        self._pool = pool
        self._open_stream = open_stream
        self._idle = idle_timeout
        limit = timeout_of("give_up_after", give_up_after)
        strict = pool.options.require_quorum
        self._resume = Resume(pool.options.endpoints, pool.preferred, a_text("cursor", cursor), limit, strict=strict)
        self._next: tuple[int, float] | None = None
        """The endpoint and time of the next attempt. It outlives a cancelled read, so that short reads make progress."""
        self._search: Search | None = None
        self._reader: io.Reader[M] | None = None
        self._stubs: Stubs | None = None
        """Keeps the channel of the stream open."""
        self._probe_user: ProbeUser | None = None
        self._retry = pool.key_retry()
        self._index = 0
        self._closed = False
        self._closing = io.Signal()
        self._batcher = batcher
        self._ready: deque[M] = deque()
        self._cursor = self._resume.cursor
        """The position of the program, which is behind that of the stream while messages are ready."""

    @property
    def cursor(self) -> str:
        """The position after the last message. Another watch, also in another process, can resume there. Empty at first."""
        return self._cursor

    @property
    def endpoint(self) -> str | None:
        """The endpoint that sends the messages; ``None`` while the watch connects."""
        return self._pool.options.endpoints[self._index] if self._reader else None

    @property
    def stale(self) -> bool:
        """Whether the last message, which may be a bookmark, came from an agent that is cut off or has not joined.

        It is also true from when the agent stops responding until the next message.
        """
        reader = self._reader
        return bool(reader and reader.is_silent) or self._resume.stale or self._origin.is_forked

    def __aiter__(self) -> Watch[M]:
        return self

    async def __anext__(self) -> M:
        self._origin.check()
        while not self._closed:
            if self._ready:
                message = self._ready.popleft()
                self._cursor = getattr(message, "cursor", "") or self._cursor
                return message
            self._ready.extend(await self._step())
        raise StopAsyncIteration

    async def _step(self) -> list[M]:
        """Finishes a search, opens a stream, or reads from it. Returns the messages that the program may see now."""
        self._origin.check()
        if search := self._search:
            await self._finish(search)
        elif not (reader := self._reader):
            await self._open()
        elif (message := await self._read(reader)) is not None:
            self._received(message)
            if batch := self._batcher.add(message) if self._batcher else [message]:
                self._resume.delivered()
                if not self._probe_user:
                    await self._join_probe()
            return batch
        return []

    async def _read(self, reader: io.Reader[M]) -> M | None:
        """Returns the next message of the stream; ``None`` when the stream has ended."""
        endpoint = self._pool.options.endpoints[self._index]
        try:
            message = await reader.read()
        except grpc.RpcError as error:
            await self._drop()
            self._failed(error)
        except io.Silence:
            self._resume.ended(Tried(endpoint, "silent", silent=True))
            await self._drop()
        else:
            if message is not None:
                return message
            await self._drop()
            self._resume.ended(Tried(endpoint, "the stream was ended"))
        return None

    def _failed(self, error: grpc.RpcError) -> None:
        endpoint = self._pool.options.endpoints[self._index]
        if not self._closed and self._resume.failed(self._retry.failure(endpoint, error)):
            self._search = self._pool.search(self._index, SEARCH_TIME)

    def _tried(self) -> tuple[Tried, ...]:
        """The endpoints that have not delivered the next message, for an error."""
        endpoint = self._pool.options.endpoints[self._index]
        return self._resume.tried or (Tried(endpoint, "silent", silent=True),)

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

    async def _open(self) -> None:
        if not self._next:
            attempt = self._resume.step()
            self._next = (attempt.index, time.monotonic() + attempt.pause)
        index, due = self._next
        if (pause := due - time.monotonic()) > 0:
            await self._closing.wait(0, pause)
        self._next = None
        if self._closed:
            return
        if self._batcher:
            self._batcher.discard()
        self._index = index
        is_probed = self._resume.opened()
        try:
            self._stubs = stubs = await self._pool.stubs(index, self._retry)
        except grpc.RpcError as error:
            self._failed(error)
            return
        if self._closed:
            return
        with Fallback(self._resume.route.has_fallen_back):
            call = self._open_stream(stubs, self._resume.cursor)
        self._reader = io.Reader(call, self._idle)
        if is_probed:
            await self._join_probe()
        await self._drop_if_closed()

    async def _join_probe(self) -> None:
        """Has the stream end when its agent is silent."""
        if (reader := self._reader) and (stubs := self._stubs):
            self._probe_user = self._pool.join_probe(stubs, reader.silence)
            await self._drop_if_closed()

    async def _drop_if_closed(self) -> None:
        # Another thread may have closed the watch, and missed what was just made.
        if self._closed:
            await self._drop()

    async def _drop(self) -> None:
        reader, self._reader, self._stubs = self._reader, None, None
        user, self._probe_user = self._probe_user, None
        try:
            if reader:
                await reader.close()
        finally:
            if user:
                await user.close()

    async def close(self) -> None:
        """Ends the watch."""
        if self._origin.is_forked:
            return
        self._closed = True
        self._closing.notify()
        if search := self._search:
            await search.close()
        await self._drop()

    async def __aenter__(self) -> Watch[M]:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
