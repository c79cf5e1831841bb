"""The endpoint of each attempt of a call or watch, and whether the attempt requires quorum.

A stale agent refuses an attempt that requires quorum. The client then searches for a current agent, and moves there. If
there is none, it falls back: it repeats the attempt at the stale agent, without the requirement.
"""

from quorate._core.rotation import Rotation, Step

SEARCH_TIME = 1.0
"""Maximum time for a search for a current agent, and minimum time between two searches after a fallback, in seconds."""


class Route:
    """A rotation with moves, which cost no round and no pause. A ``strict`` route never falls back."""

    def __init__(self, endpoints: int, first: int, strict: bool) -> None:
        self.rotation = Rotation(endpoints, first)
        self.strict = strict
        self.has_fallen_back = False
        """Whether the attempts accept stale data, because no current agent was found."""
        self.refusals = 0
        """The number of ``STALE`` refusals."""
        self._endpoints = endpoints
        self._index = first
        self._move: int | None = None

    @property
    def requires_quorum(self) -> bool:
        """Whether a stale agent must refuse the attempt."""
        return (self.strict or self._endpoints > 1) and not self.has_fallen_back

    @property
    def is_moving(self) -> bool:
        """Whether the next attempt is a move or a fallback."""
        return self._move is not None

    def step(self) -> Step:
        """Returns the next attempt."""
        step = self.rotation.step() if self._move is None else self.rotation.jump(self._move)
        self._index, self._move = step.index, None
        return step

    def repeat(self) -> None:
        """Makes the next attempt at the same endpoint."""
        self._move = self._index

    def refused(self) -> bool:
        """Records a ``STALE`` refusal. Returns whether to search for a current agent."""
        self.refusals += 1
        if self.refusals < self._endpoints:
            return True
        self.searched(None)
        return False

    def searched(self, found: int | None) -> None:
        """Records the result of a search: the index of a current agent, or ``None``."""
        if found is not None:
            self._move, self.has_fallen_back = found, False
        elif not self.strict and not self.has_fallen_back:
            self._move, self.has_fallen_back = self._index, True
