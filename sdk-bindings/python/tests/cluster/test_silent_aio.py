"""An agent stops responding while calls wait there."""

import time

import pytest

from quorate import errors
from quorate.aio import Client

from .aio_tools import ahead, beside, run, sleep
from .frozen import a_follower


async def waits(client: Client, path: str, count: int) -> None:
    """Waits until this number of sessions is in the queue of a lock."""
    while (await client.locks.get(path)).waiting != count:
        await sleep(0.01)


async def silence(endpoints: list[str]) -> None:
    follower = a_follower(endpoints)
    async with (
        Client(follower.others) as live,
        Client([follower.endpoint, *follower.others]) as client,
        Client([follower.endpoint]) as cut_off,
        await live.open_session(ttl=60) as holder,
        await client.open_session(ttl=60) as session,
        await cut_off.open_session(ttl=60) as lonely,
        Client([follower.endpoint, *follower.others]) as fresh,
        await fresh.open_session(ttl=60) as stale,
    ):
        taken = {name: holder.lock(f"py/silent/{name}") for name in ("moved", "given up", "late")}
        for lock in taken.values():
            await lock.acquire()
        moved = session.lock("py/silent/moved")
        moving = beside(moved.acquire)
        given_up = lonely.lock("py/silent/given up")
        giving_up = beside(lambda: given_up.acquire(timeout=1))
        for name in ("moved", "given up"):
            await waits(live, f"py/silent/{name}", 1)

        with follower.frozen():
            begun = time.monotonic()
            with pytest.raises(errors.DeadlineExceeded) as caught:
                await ahead(giving_up)
            assert type(caught.value) is errors.DeadlineExceeded, "no agent has answered"
            assert time.monotonic() - begun < 2.5, "an answer is waited for 1 s at most"
            with pytest.raises(errors.DeadlineExceeded) as caught:
                await lonely.lock("py/silent/given up").acquire(timeout=0.1)
            assert type(caught.value) is errors.DeadlineExceeded, "nobody else holds it for sure"
            with pytest.raises(errors.DeadlineExceeded):
                await lonely.lock("py/silent/late").acquire(timeout=0.1)
            assert (await live.locks.get("py/silent/given up")).waiting == 1
            with pytest.raises(errors.DeadlineExceeded):
                await stale.lock("py/silent/stale").acquire(timeout=0.1)

            begun = time.monotonic()
            assert await session.lock("py/silent/free").acquire()
            assert time.monotonic() - begun < 3, "a free lock is granted soon"
            await taken["moved"].release()
            assert await ahead(moving)
            assert time.monotonic() - begun < 4, "who waits goes on at the next agent"
            assert moved.is_valid()

        # By now, the agent has carried out the earlier request.
        await cut_off.agent()
        assert not (await live.locks.get("py/silent/stale")).holders
        await waits(live, "py/silent/given up", 0)
        await taken["given up"].release()
        assert await given_up.acquire(timeout=30)
        await taken["late"].release()
        assert await session.lock("py/silent/late").acquire(timeout=30), "what was asked of the silent agent is void"


def test_aio(endpoints: list[str]) -> None:
    run(silence, endpoints)
