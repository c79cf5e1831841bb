# Made from src/quorate/_aio/participation.py by tools/make_sync.py. Do not edit.
"""The connection of a participant to the agents. `phases.py` runs the phases."""

import time

import grpc

from quorate import v1
from quorate._core.fork import Origin
from quorate._core.log import LOG
from quorate._core.messages import introduction, phase_name
from quorate._core.rotation import GOOD_AFTER, Rotation
from quorate._sync import io
from quorate._sync.participant import Participant
from quorate._sync.phases import Order, OrderStream, PhaseRunner
from quorate._sync.pool import Pool
from quorate.errors import Refused, Tried
from quorate.notices import Away, Failed, Isolated, Joined, Notice
from quorate.options import ParticipantOptions


class Participation:
    """The participation of a program in recovery, until this object is closed. Use it as a context manager, or close it."""

    def __init__(self, pool: Pool, options: ParticipantOptions, program: Participant) -> None:
        self._origin = Origin("participation")
        self._pool = pool
        self._options = options
        self._program = program
        self._phases = PhaseRunner(program, self._failed)
        self._retry = pool.key_retry()
        self._joined = False
        """Whether the current agent has sent a message."""
        self._leaving = False
        """Whether the participation is to end."""
        self._over = False
        """Whether the program gets no more calls."""
        self._error: BaseException | None = None
        self._signal = io.Signal()
        self._stopping = io.Stop()
        name = f"quorate participant {options.name}"
        self._workers = [io.Worker(self._listen, name), io.Worker(self._work, name)]

    def wait(self) -> None:
        """Waits until the participation has ended: this object or the client was closed, or all agents refuse the program.

        The program was then told to prepare, unless this object was closed.

        Raises:
            BadRequest: The agents do not allow the options.
            Refused: Every agent would refuse the program.
        """
        while True:
            self._origin.check()
            version = self._signal.version
            if self._over:
                break
            self._signal.wait(version, None)
        if self._error:
            raise self._error

    def close(self) -> None:
        """Ends the participation at once. The program gets no further call. Closing it again does nothing.

        With asyncio, a running phase is cancelled. A thread cannot be cancelled: its ``changed`` is set, and this call
        waits until the phase has ended, unless a method of the program makes this call.
        """
        if self._origin.is_forked:
            return
        self._over = True
        self._phases.close()
        self._leave()
        io.stop_all(self._workers)

    def __enter__(self) -> Participation:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _leave(self, error: BaseException | None = None) -> None:
        """Ends the participation. The program is then told to prepare, if it took part and this object is not closed."""
        self._error = self._error or error
        self._leaving = True
        self._signal.notify()
        self._stopping.set()

    def _failed(self, notice: Failed) -> None:
        try:
            self._report(notice)
        except io.Raised as error:
            self._leave(error)

    def _report(self, notice: Notice) -> None:
        """Calls the notice method of the program, and logs its exceptions."""
        try:
            self._program.notice(notice)
        except Exception:
            LOG.exception("the notice method of %s failed: %s", self._options.name, notice)

    def _work(self) -> None:
        """Runs the phases that the agents order."""
        try:
            self._phases.run()
        finally:
            # Without this worker, nobody would carry out the orders of the agents.
            self._over = True
            self._leave()

    def _listen(self) -> None:
        """Receives the orders of one agent after the other."""
        try:
            self._take_part()
        except io.Raised as error:
            # When the client is closed, its connections fail with various errors.
            if not self._pool.closed:
                self._error = self._error or error
        finally:
            self._stop_using()
            self._phases.end()

    def _take_part(self) -> None:
        """Takes part through one agent after the other, until all of them refuse the program."""
        rotation = Rotation(len(self._pool.options.endpoints), self._pool.preferred)
        while True:
            step = rotation.step()
            self._pause(step.pause)
            if self._leaving or self._pool.closed:
                return
            begun = time.monotonic()
            tried, refused = self._take_part_at(step.index)
            if self._leaving or self._pool.closed:
                return
            self._report(Away(tried))
            if self._stop_using() and time.monotonic() - begun >= GOOD_AFTER:
                rotation.reset()
            if refused:
                raise refused

    def _take_part_at(self, index: int) -> tuple[Tried, Refused | None]:
        """Takes part through one agent until that fails. Returns the failure, and the refusal if every agent would repeat
        it.
        """
        try:
            stubs = self._pool.stubs(index, self._retry)
        except grpc.RpcError as error:
            return self._end_of(index, error)
        idle = self._options.idle_timeout
        first = min(idle, self._pool.options.call_timeout)
        stream: OrderStream = io.BidiStream(stubs.recovery.Participate, first, self._stopping)
        try:
            stream.send(introduction(self._options))
            while (told := stream.read()) is not None:
                stream.idle = idle
                if not self._joined:
                    self._joined = True
                    self._pool.preferred = index
                    self._report(Joined(stubs.endpoint))
                self._hand_on(told, stream)
        except io.Silence:
            return Tried(stubs.endpoint, "silent", silent=True), None
        except grpc.RpcError as error:
            return self._end_of(index, error)
        finally:
            stream.close()
        return Tried(stubs.endpoint, "the stream was ended"), None

    def _end_of(self, index: int, error: grpc.RpcError) -> tuple[Tried, Refused | None]:
        failure = self._retry.failure(self._pool.options.endpoints[index], error)
        return failure.tried(), failure.refused() if failure.is_final else None

    def _hand_on(self, told: v1.ParticipateResponse, stream: OrderStream) -> None:
        kind = told.WhichOneof("message")
        if kind == "order":
            # This version does not know the phases of later versions, so it does not acknowledge them.
            if phase_name(told.order.phase):
                self._phases.tell(Order(told.order.phase, told.order.epoch, stream))
        elif kind == "isolated":
            phase = told.isolated.phase
            self._report(Isolated(phase_name(phase) or str(phase)))

    def _stop_using(self) -> bool:
        """Tells the program to prepare if it took part. Returns whether it did."""
        joined, self._joined = self._joined, False
        if joined:
            self._phases.tell(Order(v1.PHASE_PREPARE, None, None))
        return joined

    def _pause(self, timeout: float) -> None:
        version = self._signal.version
        if timeout and not self._leaving:
            self._signal.wait(version, timeout)
