"""Loops in the background that end with their client at the latest."""

from collections.abc import Awaitable, Callable

from quorate._aio import io
from quorate._core.fork import Origin


class Routines:
    """The routines of a client. It has no mutex, because that could stay locked after a fork."""

    def __init__(self) -> None:
        self.running: set[Routine] = set()
        self.closed = False

    async def close(self) -> None:
        """Stops all routines, also those that start later."""
        self.closed = True
        for routine in self.running.copy():
            await routine.stop()


class Routine:
    """A worker whose pauses and calls end when it is stopped."""

    def __init__(self, routines: Routines, run: Callable[[Routine], Awaitable[None]], name: str) -> None:
        self._origin = Origin("routine")
        self._routines = routines
        self._stopped = io.Signal()
        self.calls = io.Stop()
        """Ends the call of the routine."""
        self._workers: list[io.Worker] = []

        async def whole() -> None:
            try:
                await run(self)
            finally:
                routines.running.discard(self)

        routines.running.add(self)
        self._workers.append(io.Worker(whole, name))

    @property
    def is_stopped(self) -> bool:
        """Whether the routine must end."""
        return self._stopped.version > 0 or self._routines.closed

    async def pause(self, timeout: float) -> None:
        """Waits for ``timeout`` seconds, or until the routine is stopped."""
        if not self.is_stopped:
            await self._stopped.wait(0, timeout)

    async def stop(self) -> None:
        """Ends the routine, and waits for that. Does nothing after a fork."""
        if not self._origin.is_forked:
            self._stopped.notify()
            self.calls.set()
            try:
                await io.stop_all(self._workers)
            finally:
                # A task that is cancelled before its start runs nothing.
                self._routines.running.discard(self)


async def call_until[Q, A](stop: io.Stop, method: io.Method[Q, A], request: Q, timeout: float) -> A:
    """Makes a call that ``stop`` can end.

    Raises:
        grpc.RpcError: The call failed.
        Silence: The call was ended.
    """
    async with io.Call(method, request, timeout) as call:
        stop.ends(call.cancel)
        return await call.result()
