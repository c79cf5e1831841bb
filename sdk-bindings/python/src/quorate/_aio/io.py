"""The parts of the SDK that need asyncio. `_sync/io.py` has the same parts for threads."""

import asyncio
import os
import threading
from collections import deque
from collections.abc import AsyncIterator, Callable, Coroutine, Mapping, Sequence
from concurrent import futures
from contextlib import AbstractAsyncContextManager, nullcontext, suppress
from typing import Any, Self
from weakref import WeakSet

import grpc
import grpc.aio

from quorate._core.clock import now
from quorate._core.plan import PROBE_INTERVAL
from quorate._core.transport import CallMetadata, Setup, channel_arguments, target, wrap_methods
from quorate.errors import Forked
from quorate.options import ClientOptions
from quorate.v1 import KeepAliveRequest

Channel = grpc.aio.Channel
Method = grpc.aio.UnaryUnaryMultiCallable
sleep = asyncio.sleep
Guard = nullcontext
"""Tasks switch only where they await, so asyncio needs no lock."""
Raised = Exception
"""The exceptions of a program that are caught. The others end tasks, or the event loop."""
Abandoned = (Exception, asyncio.CancelledError)
"""The exceptions that end a call early: errors, and the cancellation of the task."""
_CHANNELS: dict[int, WeakSet[Channel]] = {}
"""The channels by process id. While one exists, all of `grpc.aio` depends on a thread that no fork survives."""


def open_channel(
    endpoint: str, options: ClientOptions, metadata: CallMetadata | None = None, setup: Setup | None = None
) -> Channel:
    """Makes the channel to an endpoint, which connects when it is first used."""
    if any(channels and pid != os.getpid() for pid, channels in _CHANNELS.copy().items()):
        raise Forked("gRPC for asyncio does not survive a fork: make no asyncio client before it, or spawn the process")
    setup = setup or Setup()
    arguments = channel_arguments(endpoint, options, setup)
    interceptors = options.interceptors
    if setup.tls is None:
        channel = grpc.aio.insecure_channel(target(endpoint, setup), arguments, interceptors=interceptors)
    else:
        channel = grpc.aio.secure_channel(endpoint, setup.tls.credentials(), arguments, interceptors=interceptors)
    wrap_methods(channel, metadata)
    _CHANNELS.setdefault(os.getpid(), WeakSet()).add(channel)
    return channel


def is_connected(channel: Channel) -> bool:
    """Whether a channel has a connection for the next call."""
    return channel.get_state() is grpc.ChannelConnectivity.READY


async def wait_for(work: futures.Future[None], timeout: float) -> None:
    """Waits up to ``timeout`` seconds for the running work of another thread."""
    waiting = asyncio.wrap_future(work)
    try:
        await asyncio.wait({waiting}, timeout=timeout)
    finally:
        waiting.cancel()


class Signal:
    """Wakes tasks that wait for a change."""

    def __init__(self) -> None:
        self.version = 0
        """The number of changes."""
        self._waiting: set[asyncio.Future[None]] = set()

    def notify(self) -> None:
        """Reports a change."""
        self.version += 1
        for waiting in self._waiting:
            if not waiting.done():
                waiting.set_result(None)

    async def wait(self, version: int, timeout: float | None) -> None:
        """Waits up to ``timeout`` seconds until there is a change after ``version``."""
        if self.version != version:
            return
        change = asyncio.get_running_loop().create_future()
        self._waiting.add(change)
        try:
            async with asyncio.timeout(timeout):
                await change
        except TimeoutError:
            pass
        finally:
            self._waiting.discard(change)


class Worker:
    """A background task, which ends with its owner."""

    def __init__(self, run: Callable[[], Coroutine[Any, Any, None]], name: str) -> None:
        self._task = asyncio.create_task(run(), name=name)

    @property
    def is_over(self) -> bool:
        """Whether the task has ended."""
        return self._task.done()

    async def wait(self, timeout: float) -> None:
        """Waits up to ``timeout`` seconds until the task has ended. Cancelling the caller does not cancel the task."""
        await asyncio.wait({self._task}, timeout=timeout)

    async def stop(self) -> None:
        """Cancels the task and waits until it has ended, unless the task itself makes this call."""
        if self._task is asyncio.current_task():
            return
        if not self._task.cancelling():
            self._task.cancel()
        await asyncio.wait({self._task})


async def stop_all(workers: Sequence[Worker]) -> None:
    """Cancels the workers, and waits until they have ended."""
    for worker in workers:
        await worker.stop()


class Once:
    """A function that runs once, and is completed even when the caller is cancelled."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._task: asyncio.Task[None] | None = None

    async def do(self, run: Callable[[], Coroutine[Any, Any, None]], _: Sequence[Worker]) -> None:
        """Runs the function, or waits for the caller that runs it. All callers get the same error."""
        if self._task is None:
            self._task = asyncio.create_task(run(), name=self._name)
        await asyncio.shield(self._task)


class Taker:
    """The task that acquires a lock."""

    def __init__(self) -> None:
        self._task = asyncio.current_task()

    @property
    def is_here(self) -> bool:
        """Whether this is the current task, or a task that has ended and so cannot release anything."""
        return self._task is None or self._task is asyncio.current_task() or self._task.done()


class Stop:
    """Ends the stream of a worker. Cancelling the worker ends everything else."""

    def __init__(self) -> None:
        self._end: Callable[[], object] | None = None

    def set(self) -> None:
        """Ends the stream."""
        if self._end:
            self._end()

    def ends(self, end: Callable[[], object] | None) -> None:
        """Sets the function that ends the current stream."""
        self._end = end


type JoinProbe = Callable[[Callable[[], object]], AbstractAsyncContextManager[None]]


class Silence(Exception):
    """No message or answer came in time."""


class Reader[M]:
    """The messages of a stream from an agent. A read fails after ``idle`` seconds without a message.

    A task reads a few messages ahead. This is faster, and a reader that gives up loses no message: cancelling a read would
    end the stream.
    """

    _AHEAD = 16

    def __init__(self, call: grpc.aio.UnaryStreamCall[Any, M], idle: float) -> None:
        self._call = call
        self.idle = idle
        self.is_silent = False
        """Whether the stream was ended because its agent is silent."""
        self._messages: deque[M] = deque()
        self._told = Signal()
        self._room = asyncio.Event()
        self._ended = False
        self._error: grpc.RpcError | None = None
        self._reading = asyncio.create_task(self._read_ahead(), name="quorate watch")

    async def read(self) -> M | None:
        """Returns the next message; ``None`` at the end of the stream.

        Raises:
            grpc.RpcError: The stream failed.
            Silence: No message came in time.
        """
        if not self._messages and not self._ended:
            await self._told.wait(self._told.version, self.idle)
        if self._messages:
            self._room.set()
            return self._messages.popleft()
        if self._error:
            raise self._error
        if self.is_silent or not self._ended:
            raise Silence
        return None

    def silence(self) -> None:
        """Ends the stream because its agent is silent. Reads raise `Silence` after the messages that have arrived."""
        self.is_silent = self._ended = True
        self._call.cancel()
        self._told.notify()

    async def _read_ahead(self) -> None:
        try:
            while (message := await self._call.read()) is not grpc.aio.EOF:
                self._messages.append(message)  # type: ignore[arg-type]
                self._told.notify()
                if len(self._messages) >= self._AHEAD:
                    self._room.clear()
                    await self._room.wait()
        except grpc.RpcError as error:
            self._error = error
        finally:
            self._ended = True
            self._told.notify()

    async def close(self) -> None:
        """Ends the stream."""
        self._call.cancel()
        self._reading.cancel()
        await asyncio.wait({self._reading})


class BidiStream[S, M](Reader[M]):
    """A stream in both directions. Messages are sent in order, without waiting for each one."""

    def __init__(self, method: Any, idle: float, stop: Stop) -> None:
        self._says: asyncio.Queue[S | None] = asyncio.Queue()
        self._stop = stop
        call = method(self._outgoing())
        super().__init__(call, idle)
        stop.ends(call.cancel)

    def send(self, message: S) -> None:
        """Sends a message. Does nothing after the end of the stream."""
        self._says.put_nowait(message)

    async def _outgoing(self) -> AsyncIterator[S]:
        while (message := await self._says.get()) is not None:
            yield message

    async def close(self) -> None:
        """Ends the stream, and the task in which gRPC sends messages, which does not end with the stream."""
        self._stop.ends(None)
        self._says.put_nowait(None)
        await super().close()


class PhaseRun:
    """One run of a phase, which can be cancelled."""

    def __init__(self) -> None:
        self.changed = threading.Event()
        """Set when the phase is cancelled."""
        self._task: asyncio.Task[None] | None = None

    def cancel(self) -> None:
        """Cancels the phase. Only the first call has an effect, so that the program can clean up."""
        if self.changed.is_set():
            return
        self.changed.set()
        if self._task:
            self._task.cancel()

    async def do(self, run: Callable[[], Coroutine[Any, Any, None]]) -> bool:
        """Runs the phase. Returns whether it was completed, and not cancelled."""
        self._task = asyncio.create_task(run(), name="quorate phase")
        try:
            await asyncio.wait({self._task})
        except asyncio.CancelledError:
            self.cancel()
            await asyncio.wait({self._task})
            raise
        if not self._task.cancelled():
            self._task.result()
        elif not self.changed.is_set():
            raise RuntimeError("it was cancelled")
        return not self.changed.is_set()


class Race[S, A]:
    """Concurrent calls with the same request, which start at once. The first accepted answer wins."""

    def __init__(
        self, methods: Mapping[int, Method[S, A]], request: S, timeout: float, accept: Callable[[A], bool]
    ) -> None:
        self._accept = accept
        self._winner: int | None = None
        self._tasks = [
            asyncio.create_task(self._call(key, method, request, timeout), name="quorate search")
            for key, method in methods.items()
        ]

    async def _call(self, key: int, method: Method[S, A], request: S, timeout: float) -> None:
        with suppress(grpc.RpcError, grpc.aio.UsageError):
            if self._accept(await method(request, timeout=timeout)) and self._winner is None:
                self._winner = key

    async def winner(self) -> int | None:
        """Returns the key of the winner; ``None`` if there is none. Cancelling the caller does not end the calls."""
        while self._winner is None and (running := [task for task in self._tasks if not task.done()]):
            await asyncio.wait(running, return_when=asyncio.FIRST_COMPLETED)
        return self._winner

    async def close(self) -> None:
        """Ends the calls."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)


class Call[A]:
    """A call that starts at once, and that another task can end. Use it as a context manager."""

    def __init__[S](self, method: Method[S, A], request: S, timeout: float | None) -> None:
        self._call = method(request, timeout=timeout)
        self._answer = asyncio.create_task(self._receive(), name="quorate call")

    async def _receive(self) -> A:
        return await self._call

    async def wait(self, timeout: float | None) -> bool:
        """Waits up to ``timeout`` seconds; returns whether the call has ended."""
        if not self._answer.done():
            await asyncio.wait({self._answer}, timeout=timeout)
        return self._answer.done()

    async def result(self) -> A:
        """Waits for the answer.

        Raises:
            grpc.RpcError: The call failed.
            Silence: The call was cancelled, or its channel was closed.
        """
        await self.wait(None)
        if self._answer.cancelled():
            raise Silence
        return self._answer.result()

    def cancel(self) -> None:
        """Ends the call, unless it has its answer."""
        self._call.cancel()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        if not self._answer.done():
            self.cancel()
            self._answer.cancel()
            await self.wait(None)
        if not self._answer.cancelled():
            # Read its exception, or the event loop would report one that was never retrieved.
            self._answer.exception()


async def keep_alive(
    method: Any,
    token: str,
    pace: float,
    renewed: Callable[[float], None],
    join_probe: JoinProbe,
    _: Stop,
) -> None:
    """Sends keepalives to one agent until that fails. Calls ``renewed`` with the time at which each answered one was sent.

    While an answer is late, it uses the probe of the agent: ``join_probe`` takes the function to call on silence.

    Raises:
        grpc.RpcError: The stream failed or ended.
        Silence: A keepalive was not answered.
    """
    call = method()
    reading: asyncio.Future[Any] | None = None
    try:
        while True:
            sent = now()
            try:
                await call.write(KeepAliveRequest(session=token))
            except asyncio.InvalidStateError:
                # The stream has just ended.
                await _fail(call)
            reading = reading or asyncio.ensure_future(call.read())
            await _answered(reading, pace, join_probe)
            if reading.result() is grpc.aio.EOF:
                await _fail(call)
            renewed(sent)
            # Any message before the next keepalive is the end of the stream: the session is over, or the agent is stopping.
            reading = asyncio.ensure_future(call.read())
            await asyncio.wait({reading}, timeout=pace)
            if reading.done():
                reading.result()
                await _fail(call)
    finally:
        call.cancel()
        if reading is not None:
            reading.cancel()
            await asyncio.wait({reading})


async def _answered(reading: asyncio.Future[Any], limit: float, join_probe: JoinProbe) -> None:
    """Waits for an answer. Raises `Silence` when it is late, or when the agent does not respond at all."""
    await asyncio.wait({reading}, timeout=min(limit, PROBE_INTERVAL))
    if not reading.done() and limit > PROBE_INTERVAL:
        async with join_probe(reading.cancel):
            await asyncio.wait({reading}, timeout=limit - PROBE_INTERVAL)
    if not reading.done() or reading.cancelled():
        raise Silence


async def _fail(call: Any) -> None:
    """Raises the error with which a stream ended."""
    raise grpc.aio.AioRpcError(
        await call.code(), await call.initial_metadata(), await call.trailing_metadata(), await call.details() or ""
    )
