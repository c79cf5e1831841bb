# Made from tests/cluster/test_values_aio.py by tools/make_sync.py. Do not edit.
"""Listings, leases and caches."""

import uuid

import pytest

from quorate import Client, errors

from .sync_tools import run, until


def listing_shows_one_revision(endpoints: list[str]) -> None:
    with Client(endpoints) as client:
        for block in range(10, 22):
            client.values.change(put={f"ledger/{block}{number:02}": b"1" for number in range(100)})
        total = 0
        for value in client.values.list("ledger/"):
            if not total:
                client.values.change(put={"ledger/1000": b"0", "ledger/2199": b"2"})
            total += int(value.value)
        assert total == 1200
        assert (client.values.delete_prefix("ledger/")).deleted == 1200


def values_of_lease_leave_cache_together(endpoints: list[str]) -> None:
    prefix = f"leased/{uuid.uuid4().hex}/"
    with Client(endpoints) as client, client.values.cache(prefix) as cache:
        lease = client.values.grant_lease("10m")
        client.values.change(put={f"{prefix}a": b"", f"{prefix}b": b""}, lease=lease.id)
        cache.wait_changed(1)
        assert [value.lease_id for value in cache.entries().values()] == [lease.id] * 2
        client.values.revoke_lease(lease.id)
        cache.wait_changed(2)
        assert not cache.entries()
        with pytest.raises(errors.LeaseNotFound):
            client.values.renew_lease(lease.id)


def cache_has_all_bindings_of_shared_name(endpoints: list[str]) -> None:
    with Client(endpoints) as client, client.open_session() as first, client.open_session() as second:
        first.bind("cached/a", shared=True)
        with client.names.cache("cached/") as cache:

            def holders() -> set[str]:
                return {binding.session_id for binding in cache.get("cached/a") or ()}

            second.bind("cached/a", shared=True)
            until(lambda: holders() == {first.id, second.id})
            first.close()
            until(lambda: holders() == {second.id})
            second.close()
            until(lambda: not cache.entries())


@pytest.mark.parametrize(
    "scenario",
    [listing_shows_one_revision, values_of_lease_leave_cache_together, cache_has_all_bindings_of_shared_name],
    ids=lambda s: s.__name__,
)
def test_sync(scenario, endpoints: list[str]) -> None:  # type: ignore[no-untyped-def]
    run(scenario, endpoints)
