# Made from src/quorate/_aio/session.py by tools/make_sync.py. Do not edit.
"""Sessions, which hold the names, locks, elections and barriers of a program."""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

import grpc

from quorate import v1
from quorate._core.checks import a_number, a_text, some_bytes
from quorate._core.clock import CLOCK_CHECK, now
from quorate._core.failure import refusal
from quorate._core.fork import Origin
from quorate._core.log import LOG
from quorate._core.messages import Departure, Loss, Mode, plan, request_id
from quorate._core.rotation import Rotation
from quorate._core.span import Span, in_seconds
from quorate._sync import io
from quorate._sync.barrier import Barrier
from quorate._sync.election import Election
from quorate._sync.local_queue import LocalQueues
from quorate._sync.lock import Lock
from quorate._sync.pool import Pool
from quorate.errors import Refused, SessionEnded

_CLOSE = 5.0
"""Maximum time to close a session, in seconds."""


class Session:
    """A session, which the SDK keeps alive through any agent. Use it as a context manager, or close it.

    A session holds bindings, locks, elections, and places in queues and at barriers. It releases them when it ends: when it
    is closed, or when no keepalive has arrived for its time to live. It survives the loss of agents.

    Act on a lock only while the session :meth:`is_valid`. The time counts from when the last answered keepalive was *sent*,
    by a clock that includes suspensions of the machine. Nobody else gets the lock before that time has passed. Fencing
    tokens protect against a pause between the check and the write.

    A session belongs to the process that opened it. In a child after ``fork``, it is not valid, using it or its locks,
    elections and barriers raises :class:`~quorate.errors.Forked`, and closing it does nothing.
    """

    def __init__(self, pool: Pool, token: str, session_id: str, ttl: float, until: float) -> None:
        self._origin = Origin("session")
        self._unchecked_pool = pool
        self._ttl = ttl
        self._token = token
        self._id = session_id
        self._until = until
        self._ended: Refused | None = None
        self._closed = False
        self._signal = io.Signal()
        self._stopping = io.Stop()
        self._over = False
        """Whether this program closed the session."""
        self._detached = False
        """Whether the session continues without this object."""
        self._closing = io.Once(f"quorate session {session_id} closes")
        self._unchecked_queues = LocalQueues(self._check)
        self._guard: Any = io.Guard()
        self._workers = [io.Worker(self._keep, f"quorate session {session_id}")]

    @property
    def _pool(self) -> Pool:
        """The endpoints. All calls of the session and its objects pass here, so a child process can make none."""
        self._origin.check()
        return self._unchecked_pool

    @property
    def _queues(self) -> LocalQueues:
        self._origin.check()
        return self._unchecked_queues

    @property
    def id(self) -> str:
        """The public id of the session. It is not a secret."""
        return self._id

    @property
    def token(self) -> str:
        """The secret of the session. Anyone who has it can act for the session, and resume it."""
        return self._token

    @property
    def ttl(self) -> float:
        """Time to live in seconds. The session expires when no keepalive arrives for this long."""
        return self._ttl

    @property
    def left(self) -> float:
        """For how many seconds the session certainly lives if no further keepalive is answered; 0 if that is not known."""
        return 0.0 if self._ended or self._closed or self._origin.is_forked else max(0.0, self._until - now())

    def is_valid(self) -> bool:
        """Whether the program may act on the locks of the session now. Never returns ``True`` for too long."""
        return self.left > 0

    @property
    def is_over(self) -> bool:
        """Whether the session was closed or has ended, so that it holds nothing."""
        return self._over or self._ended is not None

    def wait_lost(self, margin: Span = 0.0) -> Loss:
        """Waits until the session is over, or until less than ``margin`` seconds of its time are left.

        Use the margin to stop work that needs the session. Two of three keepalives may fail before less than a third of the
        time is left. After a suspension of the machine, this call may return up to 1 s late; :meth:`is_valid` does not.
        """
        needed = in_seconds("margin", margin)
        while True:
            self._origin.check()
            version = self._signal.version
            if self._ended:
                return Loss(self._ended)
            left = self.left - needed
            if left <= 0:
                return Loss(None)
            self._signal.wait(version, min(left, CLOCK_CHECK))

    def on_lost(self, callback: Callable[[Loss], None], margin: Span = 0.0) -> None:
        """Calls ``callback`` once, when :meth:`wait_lost` would return. Does not call it if the program closes the session
        first.

        An exception of the callback is logged.
        """
        self._origin.check()
        if not callable(callback):
            raise TypeError(f"callback is {callback!r}, of type {type(callback).__name__}: expected a function")
        needed = in_seconds("margin", margin)

        def tell() -> None:
            loss = self.wait_lost(needed)
            if not self._closed:
                try:
                    callback(loss)
                except io.Raised:
                    LOG.exception("the on_lost callback of session %s failed", self._id)

        self._add(io.Worker(tell, f"quorate session {self._id} watched"))

    def lock(self, path: str, *, mode: Mode = "exclusive", limit: int = 0, value: bytes = b"", delay: Span = 0.0) -> Lock:
        """Makes a lock of this session. Sends nothing: acquire the lock to get it.

        Args:
            path: The path of the lock.
            mode: ``exclusive``, ``shared``, or ``counted`` for up to ``limit`` holders.
            limit: For ``counted``: the maximum number of holders. All sessions must give the same number.
            value: A value that others can read while the session holds the lock: at most 64 KiB.
            delay: How long the lock is kept free after the session expires: 0 to 60 seconds.
        """
        return Lock(self, a_text("path", path), mode=mode, limit=limit, value=value, delay=delay)

    def election(self, path: str, value: bytes = b"") -> Election:
        """Makes an election that this session can join, with a value that others can read while it leads. Sends nothing."""
        return Election(self, a_text("path", path), value)

    def barrier(
        self,
        path: str,
        *,
        count: int | None = None,
        members: Mapping[str, str] | None = None,
        group: str | None = None,
        least: int = 1,
        most: int | None = None,
        last_call: Span | None = None,
        double: bool = False,
        departure: Departure = "abort",
        deadline: Span | None = None,
        stays_open: bool = False,
        participant: str = "",
    ) -> Barrier:
        """Makes a barrier that this session can enter. Sends nothing. All participants must give the same settings.

        Args:
            path: The path of the barrier.
            count: Waits for this number of sessions. Further ones wait for the next generation.
            members: Waits for one session through each member that has these labels; ``{}`` for all members.
            group: Waits for all sessions of this group.
            least: The minimum number of sessions in the group, or in the rendezvous.
            most: Makes the barrier a rendezvous of ``least`` to ``most`` sessions. Each generation waits for the
                participants of the last one whose sessions live, and takes in newcomers. Further ones wait as spares.
            last_call: How long a rendezvous waits for further arrivals once ``least`` are there. It applies to the first
                generation, and after the loss of a participant.
            double: Whether the participants also wait for each other when they leave.
            departure: What happens if the session of a participant ends while it waits or is inside: ``abort`` breaks the
                generation, ``wait`` waits for another participant, and ``shrink`` waits for one participant fewer. With
                the last two, one that was inside counts as having left. A rendezvous ignores it, and goes on.
            deadline: Maximum duration of a generation, from the first arrival to the last. After it, the generation is
                broken, unless it is a rendezvous that can go on without the late.
            stays_open: Whether the barrier stays open after all participants have arrived. Sessions that enter later pass
                at once, until :meth:`Barrier.abort` closes the barrier or a majority of the voters restarts. Not allowed
                with ``double``.
            participant: A name of this program that outlives its session, such as ``"worker-3"``: at most 128 bytes, unique
                among the participants. After a restart, the program takes over the place of its earlier session, also
                inside a double barrier. So the restart does not break the barrier, and nobody is counted twice.
        """
        parties = plan(
            count=count,
            members=members,
            group=group,
            least=least,
            most=most,
            last_call=last_call,
            double=double,
            departure=departure,
            deadline=deadline,
            stays_open=stays_open,
        )
        return Barrier(self, a_text("path", path), parties, a_text("participant", participant))

    def bind(
        self, path: str, value: bytes = b"", *, shared: bool = False, expected_revision: int | None = None
    ) -> v1.BindNameResponse:
        """Binds a path to a value (at most 64 KiB), or changes the value of a binding of this session.

        If an attempt is repeated, the change is still made once.

        Args:
            path: The path.
            value: The value.
            shared: Whether other sessions may bind the path as well.
            expected_revision: Binds the path only if the session's binding was last changed at this revision. 0: only if
                the session has no binding.

        Raises:
            NameHeld: Another session has bound the path.
            NameDelayed: The path is kept free for a while.
            NameChanged: The binding was last changed at another revision.
            NameMismatch: The path has another use, such as a lock, or another mode.
        """
        request = v1.BindNameRequest(
            session=self._token,
            path=a_text("path", path),
            value=some_bytes("value", value),
            shared=shared,
            expected_revision=_revision(expected_revision),
            request_id=request_id(),
        )
        return self._pool.ask(lambda stubs, timeout: stubs.names.BindName(request, timeout=timeout))

    def unbind(self, path: str, *, expected_revision: int | None = None) -> None:
        """Removes a binding of the session. The call is safe to repeat.

        Raises:
            NameNotHeld: The session has no such binding.
        """
        request = v1.UnbindNameRequest(
            session=self._token,
            path=a_text("path", path),
            expected_revision=_revision(expected_revision),
            request_id=request_id(),
        )
        self._pool.ask(lambda stubs, timeout: stubs.names.UnbindName(request, timeout=timeout))

    def close(self) -> None:
        """Ends the session, and releases everything that it holds.

        This takes 5 s at most, and is completed even when the caller is cancelled. A second call waits for the first one,
        and has the same result.
        """
        if not self._origin.is_forked:
            self._closing.do(self._close, self._workers)

    def _close(self) -> None:
        self._closed = self._over = True
        self._queues.wake()
        self._stop()
        if self._ended or self._detached:
            return
        request = v1.CloseSessionRequest(session=self._token)
        limit = min(self._pool.options.call_timeout, _CLOSE)
        self._pool.call(lambda stubs, timeout: stubs.sessions.CloseSession(request, timeout=timeout), limit=limit)

    def detach(self) -> str:
        """Stops the keepalives, and returns the token. Another program can resume the session until its time to live is
        over.
        """
        self._origin.check()
        self._closed = self._detached = True
        self._stop()
        return self._token

    def __enter__(self) -> Session:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _check(self) -> None:
        """Raises the error of the session if the session is over."""
        self._origin.check()
        if self._ended:
            raise type(self._ended)(self._ended.answer)
        if self._over:
            raise refusal(SessionEnded, f"session {self._id} was closed")

    def _add(self, worker: io.Worker) -> None:
        """Adds a worker that is stopped with the session."""
        with self._guard:
            self._workers = [known for known in self._workers if not known.is_over] + [worker]

    def _stop(self) -> None:
        self._signal.notify()
        self._stopping.set()
        io.stop_all(self._workers)

    def _keep(self) -> None:
        """Sends keepalives until an agent reports that the session is over, or the client is closed."""
        try:
            self._keep_at_any_agent()
        except ValueError, grpc.aio.UsageError:
            # gRPC refuses a call on a closed channel.
            if not self._pool.closed:
                raise

    def _keep_at_any_agent(self) -> None:
        rotation = Rotation(len(self._pool.options.endpoints), self._pool.preferred)
        retry = self._pool.key_retry()
        pace = self._ttl / 3
        self._pause(pace)
        while not self._closed and not self._pool.closed:
            step = rotation.step()
            self._pause(min(step.pause, pace))
            endpoint = self._pool.options.endpoints[step.index]
            before = self._until
            try:
                stubs = self._pool.stubs(step.index, retry, pace)
                io.keep_alive(
                    stubs.sessions.KeepAlive,
                    self._token,
                    pace,
                    self._renewed,
                    partial(self._pool.join_probe, stubs),
                    self._stopping,
                )
            except io.Silence:
                LOG.info("%s does not respond, keeping session %s alive through the next agent", endpoint, self._id)
            except grpc.RpcError as error:
                failure = retry.failure(endpoint, error)
                if failure.is_final:
                    self._ended = failure.refused()
                    LOG.warning("session %s ended: %s", self._id, self._ended)
                    self._signal.notify()
                    self._queues.wake()
                    return
                if not self._closed:
                    LOG.debug("keeping session %s alive through the next agent: %s", self._id, failure.tried())
            if self._until != before:
                rotation.reset()

    def _pause(self, timeout: float) -> None:
        if timeout > 0 and not self._closed:
            self._signal.wait(self._signal.version, timeout)

    def _renewed(self, sent: float) -> None:
        self._until = sent + self._ttl
        self._signal.notify()


def _revision(expected: int | None) -> int | None:
    return None if expected is None else a_number("expected_revision", expected)
