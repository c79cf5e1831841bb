"""The parts of the SDK that need threads. `_aio/io.py` has the same parts for asyncio."""

import queue
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent import futures
from contextlib import AbstractContextManager, suppress
from functools import partial
from typing import Any, Self

import grpc

from quorate._core.clock import now
from quorate._core.plan import PROBE_INTERVAL
from quorate._core.transport import CallMetadata, Setup, channel_arguments, target, wrap_methods
from quorate.options import ClientOptions
from quorate.v1 import KeepAliveRequest

Channel = grpc.Channel
Method = grpc.UnaryUnaryMultiCallable
sleep = time.sleep
Guard = threading.Lock
Raised = BaseException
"""The exceptions of a program that are caught. This includes `SystemExit`, which would end a thread without a message."""
Abandoned = BaseException
"""The exceptions that end a call early: errors, and what a signal handler raises, such as `KeyboardInterrupt`."""


def open_channel(
    endpoint: str, options: ClientOptions, metadata: CallMetadata | None = None, setup: Setup | None = None
) -> Channel:
    """Makes the channel to an endpoint, which connects when it is first used."""
    setup = setup or Setup()
    arguments = channel_arguments(endpoint, options, setup)
    if setup.tls is None:
        channel = grpc.insecure_channel(target(endpoint, setup), arguments)
    else:
        channel = grpc.secure_channel(endpoint, setup.tls.credentials(), arguments)
    channel = grpc.intercept_channel(channel, *options.interceptors)
    wrap_methods(channel, metadata)
    _make_cancellable(channel)
    return channel


def _make_cancellable(channel: Channel) -> None:
    """Makes all response streams cancellable, also with the instrumentation of OpenTelemetry.

    For a call with a single request, the instrumentation returns a generator, which cannot be cancelled. For a stream of
    requests, it returns the call itself. Both kinds are the same on the wire.
    """
    one_way, both_ways = channel.unary_stream, channel.stream_stream

    def unary_stream(*method: Any, **named: Any) -> Callable[..., Any]:
        of_one, of_many = one_way(*method, **named), both_ways(*method, **named)

        def begin(request: Any, *rest: Any, **options: Any) -> Any:
            call = of_one(request, *rest, **options)
            return call if hasattr(call, "cancel") else of_many(iter((request,)), *rest, **options)

        return begin

    channel.unary_stream = unary_stream  # type: ignore[method-assign, assignment]


def is_connected(channel: Channel) -> bool:
    """Whether a channel has a connection for the next call."""
    # The public way, `subscribe`, polls in a thread that fails when the channel is closed. Each wrapper has a `_channel`.
    core: Any = channel
    while hasattr(core, "_channel"):
        core = core._channel
    try:
        return bool(core.check_connectivity_state(False) == grpc.ChannelConnectivity.READY.value[0])
    except AttributeError, ValueError:
        # The channel is of an unknown kind, or closed.
        return False


def wait_for(work: futures.Future[None], timeout: float) -> None:
    """Waits up to ``timeout`` seconds for the running work of another thread."""
    futures.wait({work}, timeout)


class Signal:
    """Wakes threads that wait for a change."""

    def __init__(self) -> None:
        self.version = 0
        """The number of changes."""
        self._changed = threading.Condition()

    def notify(self) -> None:
        """Reports a change."""
        with self._changed:
            self.version += 1
            self._changed.notify_all()

    def wait(self, version: int, timeout: float | None) -> None:
        """Waits up to ``timeout`` seconds until there is a change after ``version``."""
        with self._changed:
            self._changed.wait_for(lambda: self.version != version, timeout)


class Worker:
    """A background thread, which ends when its owner tells it to."""

    def __init__(self, run: Callable[[], None], name: str) -> None:
        self.thread = threading.Thread(target=run, name=name, daemon=True)
        self.thread.start()

    @property
    def is_over(self) -> bool:
        """Whether the thread has ended."""
        return not self.thread.is_alive()

    def wait(self, timeout: float) -> None:
        """Waits up to ``timeout`` seconds until the thread has ended."""
        self.thread.join(timeout)


def stop_all(workers: Sequence[Worker]) -> None:
    """Waits until the workers have ended. Returns at once in one of the workers: two of them would wait for each other."""
    threads = [worker.thread for worker in workers]
    if threading.current_thread() not in threads:
        for thread in threads:
            thread.join()


class Once:
    """A function that runs once, in the thread of the first caller."""

    def __init__(self, _: str) -> None:
        self._guard = threading.Lock()
        self._done: threading.Event | None = None
        self._error: Exception | None = None

    def do(self, run: Callable[[], None], workers: Sequence[Worker]) -> None:
        """Runs the function, or waits for the caller that runs it. All callers get the same error.

        ``workers`` do not wait, because the first caller may wait for them. After an interruption, the next caller runs the
        function.
        """
        with self._guard:
            done, first = self._done, self._done is None
            if done is None:
                done = self._done = threading.Event()
        if first:
            try:
                run()
            except Exception as error:
                self._error = error
                raise
            except BaseException:
                self._done = None
                raise
            finally:
                done.set()
        elif threading.current_thread() not in [worker.thread for worker in workers]:
            done.wait()
            if self._done is not done:
                self.do(run, workers)
            elif self._error:
                raise self._error


class Taker:
    """The thread that acquires a lock."""

    def __init__(self) -> None:
        self._thread = threading.current_thread()

    @property
    def is_here(self) -> bool:
        """Whether this is the current thread, or a thread that has ended and so cannot release anything."""
        return self._thread is threading.current_thread() or not self._thread.is_alive()


class Stop:
    """Ends the call of a worker."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._end: Callable[[], object] | None = None
        self._is_set = False

    def set(self) -> None:
        """Ends the current call, and all later ones."""
        with self._lock:
            self._is_set = True
            end = self._end
        if end:
            end()

    def ends(self, end: Callable[[], object] | None) -> None:
        """Sets the function that ends the current call."""
        with self._lock:
            self._end = end
            is_set = self._is_set
        if end and is_set:
            end()


type JoinProbe = Callable[[Callable[[], object]], AbstractContextManager[None]]


class Silence(Exception):
    """No message or answer came in time."""


class Reader[M]:
    """The messages of a stream from an agent. A read fails after ``idle`` seconds without a message."""

    def __init__(self, call: Any, idle: float) -> None:
        self._call = call
        self.idle = idle
        self._reading_since: float | None = None
        self.is_silent = False
        """Whether the stream was ended because its agent is silent."""
        self._ended = threading.Event()
        self._watchdog = threading.Thread(target=self._look, name="quorate watch", daemon=True)
        self._watchdog.start()

    def read(self) -> M | None:
        """Returns the next message; ``None`` at the end of the stream.

        Raises:
            grpc.RpcError: The stream failed.
            Silence: No message came in time.
        """
        self._reading_since = time.monotonic()
        try:
            return next(self._call, None)
        except grpc.RpcError:
            if self.is_silent:
                raise Silence from None
            raise
        finally:
            self._reading_since = None

    def _look(self) -> None:
        left = self.idle
        while not self._ended.wait(left):
            since = self._reading_since
            left = self.idle if since is None else since + self.idle - time.monotonic()
            if left <= 0:
                self.silence()
                return

    def silence(self) -> None:
        """Ends the stream because its agent is silent. Reads raise `Silence`."""
        self.is_silent = True
        self._call.cancel()

    def close(self) -> None:
        """Ends the stream."""
        self._ended.set()
        self._call.cancel()
        self._watchdog.join()


class _Outgoing[S](Iterator[S]):
    """The messages to an agent. gRPC reads them in a thread of its own."""

    def __init__(self) -> None:
        self._outgoing: queue.SimpleQueue[S | None] = queue.SimpleQueue()

    def give(self, message: S) -> None:
        self._outgoing.put(message)

    def end(self) -> None:
        self._outgoing.put(None)

    def __next__(self) -> S:
        message = self._outgoing.get()
        if message is None:
            raise StopIteration
        return message


class BidiStream[S, M](Reader[M]):
    """A stream in both directions. Messages are sent in order, without waiting for each one."""

    def __init__(self, method: Any, idle: float, stop: Stop) -> None:
        self._outgoing = _Outgoing[S]()
        self._stop = stop
        call = method(self._outgoing)
        super().__init__(call, idle)
        stop.ends(call.cancel)

    def send(self, message: S) -> None:
        """Sends a message. Does nothing after the end of the stream."""
        self._outgoing.give(message)

    def close(self) -> None:
        """Ends the stream."""
        self._stop.ends(None)
        self._outgoing.end()
        super().close()


class PhaseRun:
    """One run of a phase, which can be cancelled."""

    def __init__(self) -> None:
        self.changed = threading.Event()
        """Set when the phase is cancelled."""

    def cancel(self) -> None:
        """Sets `changed`. The phase ends by itself, because a thread cannot be cancelled."""
        self.changed.set()

    def do(self, run: Callable[[], None]) -> bool:
        """Runs the phase. Returns whether it was completed, and not cancelled."""
        run()
        return not self.changed.is_set()


class Race[S, A]:
    """Concurrent calls with the same request, which start at once. The first accepted answer wins."""

    def __init__(
        self, methods: Mapping[int, Method[S, A]], request: S, timeout: float, accept: Callable[[A], bool]
    ) -> None:
        self._accept = accept
        self._winner: int | None = None
        self._running = len(methods)
        self._changed = threading.Condition()
        self._calls = {key: method.future(request, timeout=timeout) for key, method in methods.items()}
        for key, call in self._calls.items():
            call.add_done_callback(partial(self._ended, key))
        self._end = time.monotonic() + timeout

    def _ended(self, key: int, call: Any) -> None:
        wins = not call.cancelled() and call.exception() is None and self._accept(call.result())
        with self._changed:
            self._running -= 1
            if wins and self._winner is None:
                self._winner = key
            self._changed.notify_all()

    def winner(self) -> int | None:
        """Returns the key of the winner; ``None`` if there is none."""
        with self._changed:
            self._changed.wait_for(lambda: self._winner is not None or not self._running, self._end - time.monotonic())
            return self._winner

    def close(self) -> None:
        """Ends the calls."""
        for call in self._calls.values():
            call.cancel()


class Call[A]:
    """A call that starts at once, and that another thread can end. Use it as a context manager."""

    def __init__[S](self, method: Method[S, A], request: S, timeout: float | None) -> None:
        self._call = method.future(request, timeout=timeout)

    def wait(self, timeout: float | None) -> bool:
        """Waits up to ``timeout`` seconds; returns whether the call has ended."""
        try:
            with suppress(grpc.RpcError, grpc.FutureCancelledError):
                self._call.result(timeout)
        except grpc.FutureTimeoutError:
            return False
        return True

    def result(self) -> A:
        """Waits for the answer.

        Raises:
            grpc.RpcError: The call failed.
            Silence: The call was cancelled.
        """
        try:
            return self._call.result()
        except grpc.FutureCancelledError:
            raise Silence from None

    def cancel(self) -> None:
        """Ends the call, unless it has its answer."""
        self._call.cancel()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.cancel()


def keep_alive(
    method: Any, token: str, pace: float, renewed: Callable[[float], None], join_probe: JoinProbe, stop: Stop
) -> None:
    """Sends keepalives to one agent until that fails. Calls ``renewed`` with the time at which each answered one was sent.

    While an answer is late, it uses the probe of the agent: ``join_probe`` takes the function to call on silence.

    Raises:
        grpc.RpcError: The stream failed or ended.
        Silence: A keepalive was not answered.
    """
    signs = _Outgoing[KeepAliveRequest]()
    call = method(signs)
    answers: queue.SimpleQueue[Exception | None] = queue.SimpleQueue()

    def read() -> None:
        try:
            for _ in call:
                answers.put(None)
            answers.put(call)
        except grpc.RpcError as error:
            answers.put(error)

    reader = threading.Thread(target=read, name="quorate keep-alive", daemon=True)
    reader.start()
    stop.ends(call.cancel)
    try:
        while True:
            sent = now()
            signs.give(KeepAliveRequest(session=token))
            _answered(answers, pace, join_probe)
            renewed(sent)
            try:
                # Any message before the next keepalive is the end of the stream: the session is over, or the agent is
                # stopping.
                _take(answers, pace)
            except Silence:
                continue
            raise Silence
    finally:
        stop.ends(None)
        signs.end()
        call.cancel()
        reader.join()


def _answered(answers: queue.SimpleQueue[Exception | None], limit: float, join_probe: JoinProbe) -> None:
    """Waits for an answer. Raises `Silence` when it is late, or when the agent does not respond at all."""
    try:
        _take(answers, min(limit, PROBE_INTERVAL))
    except Silence:
        if limit <= PROBE_INTERVAL:
            raise
        with join_probe(lambda: answers.put(Silence())):
            _take(answers, limit - PROBE_INTERVAL)


def _take(answers: queue.SimpleQueue[Exception | None], timeout: float) -> None:
    """Returns when the next answer comes. Raises the error with which the stream ended."""
    try:
        error = answers.get(timeout=timeout)
    except queue.Empty:
        raise Silence from None
    if error is not None:
        raise error
