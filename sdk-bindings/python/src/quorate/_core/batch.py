"""Collects the messages of a watch of values or names into whole snapshots and transactions."""

from typing import Any


class Batcher:
    """Holds messages back until one has a cursor."""

    def __init__(self) -> None:
        self._held: list[Any] = []

    def add(self, message: Any) -> list[Any]:
        """Takes the next message of the stream. Returns the messages that the program may see now."""
        kind = message.WhichOneof("message")
        if kind is None and not self._held:
            # A kind of a later version.
            return [message]
        if kind == "snapshot" and message.snapshot.first:
            self._held = []
        self._held.append(message)
        if not message.cursor:
            return []
        batch, self._held = self._held, []
        return batch

    def discard(self) -> None:
        """Forgets the messages of a broken stream. The next stream sends them again."""
        self._held = []
