"""Collects the messages of a watch of values or names into whole snapshots and transactions."""

from typing import Any


class Batcher:
    """Holds messages back until one has a cursor. With ``exact``, it keeps only the value of that path."""

    def __init__(self, exact: str | None = None) -> None:
        self._exact = exact
        self._held: list[Any] = []
        self._in_snapshot = False

    def add(self, message: Any) -> list[Any]:
        """Takes the next message of the stream. Returns the messages that the program may see now."""
        kind = message.WhichOneof("message")
        if kind is None and not self._held:
            # A kind of a later version.
            return [message]
        if kind == "snapshot":
            # Agents before 0.4.0 do not set `first`.
            if message.snapshot.first or not self._in_snapshot:
                message.snapshot.first = True
                self._held = []
            self._in_snapshot = message.snapshot.more
        if self._exact is None or self._narrow(message, kind):
            self._held.append(message)
        if not message.cursor:
            return []
        batch, self._held = self._held, []
        return batch

    def discard(self) -> None:
        """Forgets the messages of a broken stream. The next stream sends them again."""
        self._held, self._in_snapshot = [], False

    def _narrow(self, message: Any, kind: str | None) -> bool:
        """Removes the other paths, which agents before 0.4.0 send. Returns whether the message is still needed."""
        if kind == "snapshot":
            kept = [value for value in message.snapshot.values if value.path == self._exact]
            message.snapshot.ClearField("values")
            message.snapshot.values.extend(kept)
        elif kind in ("put", "deleted") and getattr(message, kind).path != self._exact:
            message.bookmark.SetInParent()
            return bool(message.cursor)
        return True
