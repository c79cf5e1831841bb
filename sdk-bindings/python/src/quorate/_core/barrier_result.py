"""What a barrier returns to its participants."""

from collections.abc import Sequence
from dataclasses import dataclass

from quorate import v1
from quorate._core.messages import Token


class BarrierResult:
    """The result of a generation that was passed. Only :attr:`rank` differs among its participants."""

    # Each field is converted when it is read: a program pays only for those that it uses.
    __slots__ = ("_generation", "_result", "_values")

    def __init__(self, generation: int, result: v1.BarrierResult) -> None:
        self._generation = generation
        self._result = result
        self._values: list[bytes] | None = None

    @property
    def generation(self) -> int:
        """The number of the generation."""
        return self._generation

    @property
    def token(self) -> Token:
        """A fencing token: higher than that of every earlier generation, also after a restart of all agents."""
        return Token.of(self._result.token)

    @property
    def rank(self) -> int | None:
        """The rank of the caller, from 0 to ``size - 1``; ``None`` if it was no participant, as at an open barrier.

        A participant of the previous generation keeps its rank if that is below :attr:`size`.
        """
        return self._result.rank if self._result.HasField("rank") else None

    @property
    def size(self) -> int:
        """The number of participants."""
        return self._result.size

    @property
    def participants(self) -> Sequence[v1.BarrierParticipant]:
        """The participants in the order of their ranks; empty with ``rank_only``."""
        return self._result.participants

    @property
    def values(self) -> list[bytes]:
        """The values of the participants in the order of their ranks; empty with ``rank_only``."""
        if self._values is None:
            # A slice makes all wrappers in one call. Iteration makes one call for each, and ends with an exception.
            self._values = [one.value for one in self._result.participants[:]]
        return self._values

    @property
    def absent(self) -> Sequence[v1.AbsentParticipant]:
        """Those that were expected, or took part in the previous generation, and are not in this one.

        At most 1,000, or 16 with ``rank_only``.
        """
        return self._result.absent

    @property
    def absent_total(self) -> int:
        """The number of absent participants, also of those that :attr:`absent` leaves out."""
        return self._result.absent_total

    def __repr__(self) -> str:
        fields = f"token={self.token}, rank={self.rank}, size={self.size}, absent_total={self.absent_total}"
        return f"BarrierResult(generation={self.generation}, {fields})"


@dataclass(frozen=True, slots=True)
class LeaveResult:
    """The result of leaving a barrier."""

    generation: int
    """The number of the generation that the caller left."""
    absent: Sequence[v1.AbsentParticipant]
    """The first 16 participants whose sessions ended inside. If the caller gave up its place: those that were missing."""
