"""Messages for the log of a program that takes part in recovery; see ``Client.participate``."""

from dataclasses import dataclass

from quorate.errors import Tried


@dataclass(frozen=True)
class Joined:
    """The program takes part at this agent from now on."""

    endpoint: str
    """The endpoint, as ``host:port``."""

    def __str__(self) -> str:
        return f"takes part at {self.endpoint}"


@dataclass(frozen=True)
class Away:
    """The agent is gone, or another agent cannot be reached. The SDK tries the next one."""

    tried: Tried
    """The endpoint, and what went wrong there."""

    def __str__(self) -> str:
        return f"no agent: {self.tried}"


@dataclass(frozen=True)
class Isolated:
    """The program missed the deadline of this phase. The cluster continues without the program until the phase is done."""

    phase: str
    """The phase: ``prepare``, ``recover`` or ``resume``."""

    def __str__(self) -> str:
        return f"was late: {self.phase}"


@dataclass(frozen=True)
class Failed:
    """The program raised an exception in this phase. The phase is not acknowledged."""

    phase: str
    """The phase: ``prepare``, ``recover`` or ``resume``."""
    epoch: int | None
    """The epoch of the phase; ``None`` if the agent was gone."""
    error: BaseException
    """The exception."""

    def __str__(self) -> str:
        return f"failed to {self.phase}: {self.error}"


Notice = Joined | Away | Isolated | Failed
"""One of the messages."""
