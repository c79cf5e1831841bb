"""Calls that give up waiting for a lock, an election or a barrier, and locks of one session, which wait for each other."""

import time

import pytest

from quorate import errors
from quorate.aio import Client

from .aio_tools import ahead, beside, run, sleep


async def giving_up_leaves_the_queue(endpoints: list[str]) -> None:
    async with (
        Client(endpoints) as client,
        await client.open_session() as holder,
        await client.open_session() as session,
        await client.open_session() as other,
    ):
        held = holder.lock("py/queue")
        await held.acquire()
        lock = session.lock("py/queue")
        begun = time.monotonic()
        with pytest.raises(errors.NotGranted, match=r"waited 0\.5 s for the lock 'py/queue'") as caught:
            await lock.acquire(timeout=0.5)
        assert time.monotonic() - begun < 1.6
        assert isinstance(caught.value, errors.DeadlineExceeded | TimeoutError)
        assert (caught.value.path, caught.value.limit) == ("py/queue", 0.5)
        assert (await client.locks.get("py/queue")).waiting == 0
        await held.release()
        assert await other.lock("py/queue").try_acquire() is not None, "nobody else has got it"
        assert not lock.is_valid()
        await lock.release()
        with pytest.raises(errors.NameNotHeld):
            await lock.release()


async def a_place_is_kept_when_that_is_asked_for(endpoints: list[str]) -> None:
    async with Client(endpoints) as client, await client.open_session() as holder, await client.open_session() as session:
        held = holder.lock("py/kept")
        await held.acquire()
        lock = session.lock("py/kept")
        with pytest.raises(errors.NotGranted):
            await lock.acquire(timeout=0.2, keep_place=True)
        assert (await client.locks.get("py/kept")).waiting == 1
        await held.release()
        assert await holder.lock("py/kept").try_acquire() is None
        assert await lock.acquire(timeout=10)


async def a_candidate_that_gives_up_never_leads(endpoints: list[str]) -> None:
    async with Client(endpoints) as client, await client.open_session() as holder, await client.open_session() as session:
        leader = holder.election("py/candidate", b"first")
        await leader.campaign()
        with pytest.raises(errors.NotGranted, match="'py/candidate'"):
            await session.election("py/candidate", b"second").campaign(timeout=0.2)
        kept = session.election("py/candidate", b"kept")
        await leader.resign()
        assert await client.elections.leader("py/candidate") is None
        await leader.campaign()
        with pytest.raises(errors.NotGranted):
            await kept.campaign(timeout=0.2, keep_place=True)
        await leader.resign()
        found = await client.elections.leader("py/candidate")
        assert found is not None
        assert found.value == b"kept"


async def a_barrier_does_not_count_who_gave_up(endpoints: list[str]) -> None:
    async with (
        Client(endpoints) as client,
        await client.open_session() as one,
        await client.open_session() as two,
        await client.open_session() as three,
    ):
        gate = one.barrier("py/three", count=3)
        with pytest.raises(errors.NotGranted, match="barrier 'py/three'"):
            await gate.enter(timeout=0.2)
        entering = [beside(session.barrier("py/three", count=3).enter) for session in (two, three)]
        while (await client.barriers.get("py/three")).missing != 1:
            await sleep(0.01)
        assert not any(entered.done() for entered in entering)
        generation = await gate.enter(timeout=10)
        assert [await ahead(entered) for entered in entering] == [generation, generation]


async def locks_of_one_session_take_turns(endpoints: list[str]) -> None:
    async with Client(endpoints) as client, await client.open_session() as session, await client.open_session() as other:
        one, two = session.lock("py/turns"), session.lock("py/turns")
        first = await one.acquire()
        assert await one.acquire() == first, "who holds it gets the same token"
        assert await two.try_acquire() is None
        with pytest.raises(errors.NotGranted):
            await two.acquire(timeout=0.2)
        assert not two.is_valid()
        waiting = beside(two.acquire)
        await sleep(0.1)
        await one.release()
        second = await ahead(waiting)
        assert second > first
        assert two.is_valid()
        assert not one.is_valid()
        assert await other.lock("py/turns").try_acquire() is None
        await two.release()
        assert await other.lock("py/turns").acquire(timeout=2)
        assert (one.is_valid(), two.is_valid()) == (False, False)


async def one_at_a_time_is_inside(endpoints: list[str]) -> None:
    async with Client(endpoints) as client, await client.open_session() as session:
        shared = session.lock("py/inside")
        inside: list[int] = []
        most: list[int] = []

        async def work(number: int) -> None:
            async with shared if number % 2 else session.lock("py/inside") as lock:
                inside.append(number)
                most.append(len(inside))
                assert lock.is_valid()
                await sleep(0.02)
                inside.remove(number)

        def begin(number: int) -> object:
            return beside(lambda: work(number))

        for begun in [begin(number) for number in range(6)]:
            await ahead(begun)  # type: ignore[arg-type]
        assert most == [1] * 6


async def the_last_who_shares_releases(endpoints: list[str]) -> None:
    async with Client(endpoints) as client, await client.open_session() as session, await client.open_session() as other:
        one, two = session.lock("py/shared", mode="shared"), session.lock("py/shared", mode="shared")
        assert await one.acquire() == await two.acquire()
        await one.release()
        assert (one.is_valid(), two.is_valid()) == (False, True)
        writer = other.lock("py/shared")
        assert await writer.try_acquire() is None
        await two.release()
        assert await writer.try_acquire() is not None


async def a_closed_session_takes_nothing(endpoints: list[str]) -> None:
    async with Client(endpoints) as client, await client.open_session() as other, other.lock("py/closed/held"):
        session = await client.open_session()
        one, two = session.lock("py/closed"), session.lock("py/closed")
        await one.acquire()
        waiting = [beside(two.acquire), beside(session.lock("py/closed/held").acquire)]
        while not (await client.locks.get("py/closed/held")).waiting:
            await sleep(0.01)
        await session.close()
        await session.close()
        for waited in waiting:
            with pytest.raises(errors.SessionEnded):
                await ahead(waited)
        with pytest.raises(errors.SessionEnded) as caught:
            await session.lock("py/closed").acquire()
        assert caught.value.answer.endpoint == "", "no agent was asked"


async def what_a_task_has_acquired_its_with_takes_over(endpoints: list[str]) -> None:
    async with Client(endpoints) as client, await client.open_session() as session:
        lock = session.lock("py/over")
        await lock.acquire(timeout=5)
        async with lock:
            assert lock.is_valid()
        assert not lock.is_valid()
        await session.lock("py/over").acquire()
        await session.lock("py/over").release()
        assert (await client.locks.get("py/over")).holder_count == 0
        async with lock:
            await lock.release()
            assert not lock.is_valid()
            await lock.acquire()
        assert (await client.locks.get("py/over")).holder_count == 0
        with pytest.raises(errors.NameNotHeld):
            async with lock:
                await lock.release()


async def who_gave_up_releases_nobody_else(endpoints: list[str]) -> None:
    async with Client(endpoints) as client, await client.open_session() as session:
        one, two = session.lock("py/cleanup"), session.lock("py/cleanup")
        await one.acquire()
        with pytest.raises(errors.NotGranted):
            await two.acquire(timeout=0.1)
        await two.release()
        with pytest.raises(errors.NameNotHeld):
            await two.release()
        assert one.is_valid()
        assert (await client.locks.get("py/cleanup")).holder_count == 1


async def closing_a_client_ends_what_waits(endpoints: list[str]) -> None:
    async with Client(endpoints) as other, await other.open_session() as holder, holder.lock("py/ends"):
        client = Client(endpoints)
        session = await client.open_session(ttl=1)
        waiting = beside(session.lock("py/ends").acquire)
        while not (await other.locks.get("py/ends")).waiting:
            await sleep(0.01)
        await client.close()
        with pytest.raises(errors.ClientClosed):
            await ahead(waiting)
        await session.detach()


async def the_cases_that_users_have_met(endpoints: list[str]) -> None:
    async with (
        Client(endpoints[:1]) as client,
        await client.open_session(ttl=10) as session,
        await client.open_session(ttl=10) as other,
        await client.open_session(ttl=10) as holder,
    ):
        one, two = session.lock("py/x"), session.lock("py/x")
        await one.acquire()
        with pytest.raises(TimeoutError):
            await two.acquire(timeout=0.5)
        await one.release()
        assert await other.lock("py/x").acquire(timeout=2)
        assert not two.is_valid()
        held = holder.lock("py/y")
        await held.acquire()
        lock = session.lock("py/y")
        with pytest.raises(TimeoutError):
            await lock.acquire(timeout=1)
        await held.release()
        assert await other.lock("py/y").try_acquire() is not None
        assert not lock.is_valid()


async def who_does_not_want_to_wait_gets_what_is_free(endpoints: list[str]) -> None:
    async with Client(endpoints) as client, await client.open_session() as session, await client.open_session() as other:
        assert await session.lock("py/free").acquire(timeout=0)
        assert await session.election("py/free-election").campaign(timeout=0)
        with pytest.raises(errors.NotGranted):
            await other.lock("py/free").acquire(timeout=0)
        for rival in (session, other):
            with pytest.raises(errors.NotGranted, match="waited 0 s"):
                await rival.election("py/free-election").campaign(timeout=0)


@pytest.mark.parametrize(
    "scenario",
    [
        giving_up_leaves_the_queue,
        a_place_is_kept_when_that_is_asked_for,
        a_candidate_that_gives_up_never_leads,
        a_barrier_does_not_count_who_gave_up,
        locks_of_one_session_take_turns,
        one_at_a_time_is_inside,
        the_last_who_shares_releases,
        a_closed_session_takes_nothing,
        what_a_task_has_acquired_its_with_takes_over,
        who_gave_up_releases_nobody_else,
        closing_a_client_ends_what_waits,
        the_cases_that_users_have_met,
        who_does_not_want_to_wait_gets_what_is_free,
    ],
    ids=lambda s: s.__name__,
)
def test_aio(scenario, endpoints: list[str]) -> None:  # type: ignore[no-untyped-def]
    run(scenario, endpoints)
