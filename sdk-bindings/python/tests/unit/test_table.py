"""The contents of caches."""

from quorate import v1
from quorate._core.table import ValueTable


def test_reader_cannot_change_an_entry() -> None:
    table = ValueTable()
    table.apply(v1.WatchValuesResponse(put=v1.Value(path="a", value=b"1")))
    for entry in (table.get("a"), table.entries()["a"]):
        assert entry is not None
        entry.value = b"2"
    assert table.entries()["a"].value == b"1"
