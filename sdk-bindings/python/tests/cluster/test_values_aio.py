"""Listings, leases and caches."""

import uuid

import pytest

from quorate import errors
from quorate.aio import Client

from .aio_tools import run, until


async def listing_shows_one_revision(endpoints: list[str]) -> None:
    async with Client(endpoints) as client:
        for block in range(10, 22):
            await client.values.change(put={f"ledger/{block}{number:02}": b"1" for number in range(100)})
        total = 0
        async for value in client.values.list("ledger/"):
            if not total:
                await client.values.change(put={"ledger/1000": b"0", "ledger/2199": b"2"})
            total += int(value.value)
        assert total == 1200
        assert (await client.values.delete_prefix("ledger/")).deleted == 1200


async def values_of_lease_leave_cache_together(endpoints: list[str]) -> None:
    prefix = f"leased/{uuid.uuid4().hex}/"
    async with Client(endpoints) as client, await client.values.cache(prefix) as cache:
        lease = await client.values.grant_lease("10m")
        await client.values.change(put={f"{prefix}a": b"", f"{prefix}b": b""}, lease=lease.id)
        await cache.wait_changed(1)
        assert [value.lease_id for value in cache.entries().values()] == [lease.id] * 2
        await client.values.revoke_lease(lease.id)
        await cache.wait_changed(2)
        assert not cache.entries()
        with pytest.raises(errors.LeaseNotFound):
            await client.values.renew_lease(lease.id)


async def cache_has_all_bindings_of_shared_name(endpoints: list[str]) -> None:
    async with Client(endpoints) as client, await client.open_session() as first, await client.open_session() as second:
        await first.bind("cached/a", shared=True)
        async with await client.names.cache("cached/") as cache:

            def holders() -> set[str]:
                return {binding.session_id for binding in cache.get("cached/a") or ()}

            await second.bind("cached/a", shared=True)
            await until(lambda: holders() == {first.id, second.id})
            await first.close()
            await until(lambda: holders() == {second.id})
            await second.close()
            await until(lambda: not cache.entries())


@pytest.mark.parametrize(
    "scenario",
    [listing_shows_one_revision, values_of_lease_leave_cache_together, cache_has_all_bindings_of_shared_name],
    ids=lambda s: s.__name__,
)
def test_aio(scenario, endpoints: list[str]) -> None:  # type: ignore[no-untyped-def]
    run(scenario, endpoints)
