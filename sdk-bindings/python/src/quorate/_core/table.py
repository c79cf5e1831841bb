"""The contents of caches, and the effect of watch messages on them.

Entries are copied out of snapshots, because each would keep the memory of its whole message.
"""

import copy
from typing import Any, Protocol

from quorate import v1


class Table[E](Protocol):
    """Entries by path."""

    def apply(self, message: Any) -> None: ...

    def get(self, path: str) -> E | None: ...

    def entries(self) -> dict[str, E]: ...


class ValueTable:
    """Durable values by path."""

    def __init__(self) -> None:
        self._values: dict[str, v1.Value] = {}

    def apply(self, message: v1.WatchValuesResponse) -> None:
        match message.WhichOneof("message"):
            case "snapshot":
                if message.snapshot.first:
                    self._values.clear()
                self._values.update((value.path, copy.copy(value)) for value in message.snapshot.values)
            case "put":
                self._values[message.put.path] = message.put
            case "deleted":
                self._values.pop(message.deleted.path, None)

    def get(self, path: str) -> v1.Value | None:
        return copy.deepcopy(self._values.get(path))

    def entries(self) -> dict[str, v1.Value]:
        return {path: copy.deepcopy(value) for path, value in self._values.items()}


class NameTable:
    """Bindings by path and session."""

    def __init__(self) -> None:
        self._names: dict[str, dict[str, v1.Binding]] = {}

    def apply(self, message: v1.WatchNamesResponse) -> None:
        match message.WhichOneof("message"):
            case "snapshot":
                if message.snapshot.first:
                    self._names.clear()
                for binding in message.snapshot.bindings:
                    self._bind(copy.copy(binding))
            case "bound":
                self._bind(message.bound)
            case "unbound":
                self._unbind(message.unbound.binding)

    def _bind(self, binding: v1.Binding) -> None:
        self._names.setdefault(binding.path, {})[binding.session_id] = binding

    def _unbind(self, binding: v1.Binding) -> None:
        holders = self._names.get(binding.path, {})
        holders.pop(binding.session_id, None)
        if not holders:
            self._names.pop(binding.path, None)

    def get(self, path: str) -> tuple[v1.Binding, ...] | None:
        return tuple(map(copy.deepcopy, self._names.get(path, {}).values())) or None

    def entries(self) -> dict[str, tuple[v1.Binding, ...]]:
        return {path: tuple(map(copy.deepcopy, holders.values())) for path, holders in self._names.items()}
