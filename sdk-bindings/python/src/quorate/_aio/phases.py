"""The phases that a program runs to take part in recovery, one at a time. The newest order replaces older ones."""

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field

from quorate import v1
from quorate._aio import io
from quorate._aio.participant import Participant
from quorate._core.messages import phase_name
from quorate.notices import Failed

type OrderStream = io.BidiStream[v1.ParticipateRequest, v1.ParticipateResponse]


@dataclass
class Order:
    """An order to run a phase."""

    phase: v1.Phase.ValueType
    epoch: int | None
    """The epoch of the order; ``None`` if the SDK gave it, because the agent was gone."""
    stream: OrderStream | None
    """The stream on which the phase is acknowledged; ``None`` if the SDK gave the order."""
    run: io.PhaseRun = field(default_factory=io.PhaseRun)

    def overtake(self) -> None:
        """Cancels the phase because a newer order has come. Only ``prepare`` continues to its end."""
        if self.phase != v1.PHASE_PREPARE:
            self.run.cancel()

    def acknowledge(self) -> None:
        """Acknowledges the phase, unless the agent is gone."""
        if self.stream and self.epoch is not None:
            done = v1.PhaseDone(epoch=self.epoch, phase=self.phase)
            self.stream.send(v1.ParticipateRequest(done=done))


class PhaseRunner:
    """Runs the phases of a program in the order of :meth:`tell`."""

    def __init__(self, program: Participant, failed: Callable[[Failed], None]) -> None:
        self._program = program
        self._failed = failed
        """Called for each phase that raised an exception."""
        self._orders: deque[Order] = deque()
        self._under_way: Order | None = None
        self._ended = False
        self._closed = False
        self._signal = io.Signal()

    def tell(self, order: Order) -> None:
        """Adds an order, which replaces all orders before it."""
        self._orders.append(order)
        self._overtake()

    def end(self) -> None:
        """Ends :meth:`run` after the last order."""
        self._ended = True
        self._signal.notify()

    def close(self) -> None:
        """Ends :meth:`run` at once."""
        self._closed = True
        self._overtake()

    def _overtake(self) -> None:
        under_way = self._under_way
        if under_way:
            under_way.overtake()
        self._signal.notify()

    async def run(self) -> None:
        """Runs the phases until :meth:`end` or :meth:`close`."""
        while not self._closed:
            version, ended = self._signal.version, self._ended
            order = self._newest()
            if order:
                await self._do(order)
            elif ended:
                return
            else:
                await self._signal.wait(version, None)

    def _newest(self) -> Order | None:
        newest = None
        while self._orders:
            newest = self._orders.popleft()
        return newest

    async def _do(self, order: Order) -> None:
        # This must come before the check for newer orders, so that each later order cancels the phase.
        self._under_way = order
        try:
            if self._orders or self._closed:
                return
            if await order.run.do(lambda: self._perform(order)):
                order.acknowledge()
        except io.Raised as error:
            if not order.run.changed.is_set():
                self._failed(Failed(phase_name(order.phase) or "", order.epoch, error))
        finally:
            self._under_way = None

    async def _perform(self, order: Order) -> None:
        changed = order.run.changed
        if order.epoch is None or order.phase == v1.PHASE_PREPARE:
            await self._program.prepare(order.epoch)
        elif order.phase == v1.PHASE_RECOVER:
            await self._program.recover(order.epoch, changed)
        else:
            await self._program.resume(order.epoch, changed)
