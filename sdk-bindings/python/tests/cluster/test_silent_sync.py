# Made from tests/cluster/test_silent_aio.py by tools/make_sync.py. Do not edit.
"""An agent stops responding while calls wait there."""

import time

import pytest

from quorate import Client, errors

from .frozen import a_follower
from .sync_tools import ahead, beside, run, sleep


def waits(client: Client, path: str, count: int) -> None:
    """Waits until this number of sessions is in the queue of a lock."""
    while (client.locks.get(path)).waiting != count:
        sleep(0.01)


def silence(endpoints: list[str]) -> None:
    follower = a_follower(endpoints)
    with (
        Client(follower.others) as live,
        Client([follower.endpoint, *follower.others]) as client,
        Client([follower.endpoint]) as cut_off,
        live.open_session(ttl=60) as holder,
        client.open_session(ttl=60) as session,
        cut_off.open_session(ttl=60) as lonely,
        Client([follower.endpoint, *follower.others]) as fresh,
        fresh.open_session(ttl=60) as stale,
    ):
        taken = {name: holder.lock(f"py/silent/{name}") for name in ("moved", "given up", "late")}
        for lock in taken.values():
            lock.acquire()
        moved = session.lock("py/silent/moved")
        moving = beside(moved.acquire)
        given_up = lonely.lock("py/silent/given up")
        giving_up = beside(lambda: given_up.acquire(timeout=1))
        for name in ("moved", "given up"):
            waits(live, f"py/silent/{name}", 1)

        with follower.frozen():
            begun = time.monotonic()
            with pytest.raises(errors.DeadlineExceeded) as caught:
                ahead(giving_up)
            assert type(caught.value) is errors.DeadlineExceeded, "no agent has answered"
            assert time.monotonic() - begun < 2.5, "an answer is waited for 1 s at most"
            with pytest.raises(errors.DeadlineExceeded) as caught:
                lonely.lock("py/silent/given up").acquire(timeout=0.1)
            assert type(caught.value) is errors.DeadlineExceeded, "nobody else holds it for sure"
            with pytest.raises(errors.DeadlineExceeded):
                lonely.lock("py/silent/late").acquire(timeout=0.1)
            assert (live.locks.get("py/silent/given up")).waiting == 1
            with pytest.raises(errors.DeadlineExceeded):
                stale.lock("py/silent/stale").acquire(timeout=0.1)

            begun = time.monotonic()
            assert session.lock("py/silent/free").acquire()
            assert time.monotonic() - begun < 3, "a free lock is granted soon"
            taken["moved"].release()
            assert ahead(moving)
            assert time.monotonic() - begun < 4, "who waits goes on at the next agent"
            assert moved.is_valid()

        # By now, the agent has carried out the earlier request.
        cut_off.agent()
        assert not (live.locks.get("py/silent/stale")).holders
        waits(live, "py/silent/given up", 0)
        taken["given up"].release()
        assert given_up.acquire(timeout=30)
        taken["late"].release()
        assert session.lock("py/silent/late").acquire(timeout=30), "what was asked of the silent agent is void"


def test_sync(endpoints: list[str]) -> None:
    run(silence, endpoints)
