# Made from src/quorate/_aio/probe.py by tools/make_sync.py. Do not edit.
"""Notices when an agent stops responding although the connection is open: it is suspended, or has lost its network."""

from collections.abc import Callable
from contextlib import suppress

import grpc

from quorate import v1
from quorate._core.clock import now
from quorate._core.failure import Failure
from quorate._core.plan import EARLY, PROBE_INTERVAL
from quorate._sync import io
from quorate._sync.routine import Routine, Routines, call_until

REQUEST = v1.GetQuorumRequest(probe=True)
"""Asks for the state of an agent, which answers at once."""
_TIMEOUT = 1.25
"""The time that an agent has to answer, in seconds."""
_SLACK = 0.25
"""How many seconds late a probe may time out. If it is later, this program was paused, and may have missed the answer."""


class Probe:
    """The probe that all watches and waiting calls of a connection share. It runs only while it has users."""

    def __init__(self, endpoint: str, method: io.Method[v1.GetQuorumRequest, v1.GetQuorumResponse]) -> None:
        self.answer: v1.GetQuorumResponse | None = None
        """The last answer; ``None`` if that was an error, or if there is none yet."""
        self._endpoint = endpoint
        self._method = method
        self._guard = io.Guard()
        self._users: set[ProbeUser] = set()
        self._routine: Routine | None = None

    def join(self, routines: Routines, on_silence: Callable[[], object]) -> ProbeUser:
        """Has ``on_silence`` called whenever the agent is silent, until the result is closed. It must not block."""
        user = ProbeUser(self, on_silence)
        with self._guard:
            self._users.add(user)
            if not self._routine:
                self.answer = None
                self._routine = Routine(routines, self._run, f"quorate probe of {self._endpoint}")
        return user

    def leave(self, user: ProbeUser) -> None:
        """Removes a user. The last one waits until the probe has ended."""
        with self._guard:
            self._users.discard(user)
            if self._users:
                return
            routine, self._routine = self._routine, None
        if routine:
            routine.stop()

    def _run(self, routine: Routine) -> None:
        with suppress(io.Silence):
            while not routine.is_stopped:
                sent = now()
                try:
                    self.answer = call_until(routine.calls, self._method, REQUEST, _TIMEOUT)
                except grpc.RpcError as error:
                    self.answer, late = None, now() - sent - _TIMEOUT
                    if Failure(self._endpoint, error).is_silence and late >= -EARLY:
                        if late <= _SLACK:
                            self._tell_silence(routine)
                        continue
                routine.pause(PROBE_INTERVAL)

    def _tell_silence(self, routine: Routine) -> None:
        with self._guard:
            users = list(self._users) if routine is self._routine else []
        for user in users:
            user.on_silence()


class ProbeUser:
    """A watch or a call that needs a probe. Close it, or use it as a context manager."""

    def __init__(self, probe: Probe, on_silence: Callable[[], object]) -> None:
        self._probe = probe
        self.on_silence = on_silence

    def close(self) -> None:
        """Leaves the probe."""
        self._probe.leave(self)

    def __enter__(self) -> None:
        pass

    def __exit__(self, *_: object) -> None:
        self.close()
