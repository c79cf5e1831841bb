# Made from src/quorate/_aio/watch.py by tools/make_sync.py. Do not edit.
"""Watches: streams that reconnect and resume automatically."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, Generic, Protocol, TypeVar

import grpc

from quorate._core.checks import a_text
from quorate._core.failure import Failure
from quorate._core.plan import Resume
from quorate._core.span import Span, timeout_of
from quorate._sync import io
from quorate._sync.pool import Pool, Stubs
from quorate.errors import Tried


class Message(Protocol):
    """A message of a stream."""

    def HasField(self, field_name: Any, /) -> bool: ...  # noqa: N802


M = TypeVar("M", bound=Message)


class Watch(Iterator[M], Generic[M]):
    """A stream of messages that continues at any agent: a snapshot first, then changes, and bookmarks while nothing
    changes.

    When the stream breaks, ends or is silent, the watch continues after its last message, at the next endpoint. The agent
    then sends a snapshot with a ``reason``: ``RESUMED`` means that there is no gap. ``LAGGED`` and ``HISTORY_DROPPED`` mean
    that changes are missing, and that the snapshot replaces them. ``ACCESS_CHANGED`` replaces the state, too: the client
    may now see other paths. The watch returns all of these messages.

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
        self._resume = Resume(pool.options.endpoints, pool.preferred, a_text("cursor", cursor), limit)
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

    def __iter__(self) -> Watch[M]:
        return self

    def __next__(self) -> M:
        while not self._closed:
            reader = self._reader or self._open()
            endpoint = self._pool.options.endpoints[self._index]
            try:
                message = reader.read()
            except grpc.RpcError as error:
                self._drop()
                if not self._closed:
                    self._resume.failed(Failure(endpoint, error))
            except io.Silence:
                self._drop()
                self._resume.ended(Tried(endpoint, "silent", silent=True))
            else:
                if message is not None:
                    self._pool.preferred = self._index
                    self._resume.received(getattr(message, "cursor", ""))
                    return message
                self._drop()
                self._resume.ended(Tried(endpoint, "the stream was ended"))
        raise StopIteration

    def _open(self) -> io.Reader[M]:
        attempt = self._resume.step()
        if attempt.pause:
            io.sleep(attempt.pause)
        self._index = attempt.index
        call = self._open_stream(self._pool.stubs[attempt.index], self._resume.cursor)
        self._resume.opened()
        self._reader = io.Reader(call, self._idle)
        return self._reader

    def _drop(self) -> None:
        reader, self._reader = self._reader, None
        if reader:
            reader.close()

    def close(self) -> None:
        """Ends the watch."""
        self._closed = True
        self._drop()

    def __enter__(self) -> Watch[M]:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
