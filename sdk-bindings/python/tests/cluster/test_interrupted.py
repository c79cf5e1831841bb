"""Calls that are interrupted: cancelled tasks, an event loop that shuts down, Ctrl-C."""

import _thread
import asyncio
import signal
import threading
import time
from collections.abc import Iterator

import pytest

import quorate
from quorate import aio, errors

HELD = "py/interrupted"


@pytest.fixture
def client(endpoints: list[str]) -> Iterator[quorate.Client]:
    """A client with a session that holds a lock and an election."""
    with (
        quorate.Client(endpoints) as client,
        client.open_session() as session,
        session.lock(HELD),
        session.election(f"{HELD}/election"),
    ):
        yield client


def waiting(client: quorate.Client) -> int:
    return client.locks.get(HELD).waiting


def until_one_waits(client: quorate.Client) -> None:
    while not waiting(client):
        time.sleep(0.01)


def test_a_cancelled_task_leaves_the_queue(client: quorate.Client, endpoints: list[str]) -> None:
    async def scenario() -> None:
        async with aio.Client(endpoints) as waiter, await waiter.open_session() as session:
            lock, election = session.lock(HELD), session.election(f"{HELD}/election")
            gate = session.barrier(f"{HELD}/gate", count=2)
            for call in (lock.acquire, election.campaign, gate.enter):
                with pytest.raises(TimeoutError):
                    await asyncio.wait_for(call(), 0.3)
            with pytest.raises(TimeoutError):
                async with asyncio.timeout(0.3), lock:
                    raise AssertionError("somebody else holds it")
            [known] = [known async for known in waiter.sessions.list() if known.session_id == session.id]
            assert list(known.paths) == []
            assert waiting(client) == 0
            assert (await waiter.barriers.get(f"{HELD}/gate")).missing == 2

    asyncio.run(asyncio.wait_for(scenario(), 60))


def test_a_task_that_is_cancelled_twice_releases_and_closes(endpoints: list[str]) -> None:
    async def scenario() -> None:
        async with aio.Client(endpoints) as waiter, await waiter.open_session() as other:
            session = await waiter.open_session()
            inside = asyncio.Event()

            async def work() -> None:
                async with session, session.lock("py/twice"):
                    inside.set()
                    await asyncio.sleep(60)

            task = asyncio.create_task(work())
            await inside.wait()
            while not task.done():
                task.cancel()
                await asyncio.sleep(0)
            assert task.cancelled()
            assert await other.lock("py/twice").acquire(timeout=2)
            await session.close()
            with pytest.raises(errors.SessionEnded):
                await waiter.sessions.get(session.id)

    asyncio.run(asyncio.wait_for(scenario(), 60))


def test_an_event_loop_that_is_shut_down_leaves_the_queue(client: quorate.Client, endpoints: list[str]) -> None:
    async def scenario() -> None:
        waiter = aio.Client(endpoints)
        session = await waiter.open_session(ttl=60)
        left = asyncio.create_task(session.lock(HELD).acquire())
        await asyncio.to_thread(until_one_waits, client)
        assert not left.done()

    asyncio.run(asyncio.wait_for(scenario(), 60))
    assert waiting(client) == 0


def test_ctrl_c_leaves_the_queue(client: quorate.Client) -> None:
    signal.signal(signal.SIGINT, signal.default_int_handler)

    def interrupt() -> None:
        until_one_waits(client)
        _thread.interrupt_main()

    with client.open_session() as session:
        lock = session.lock(HELD)
        interrupting = threading.Thread(target=interrupt)
        interrupting.start()
        with pytest.raises(KeyboardInterrupt):
            lock.acquire()
        assert waiting(client) == 0
        interrupting.join()
        with pytest.raises(errors.NotGranted):
            lock.acquire(timeout=0)


def test_what_fails_inside_releases(endpoints: list[str]) -> None:
    with quorate.Client(endpoints) as client, client.open_session() as one, client.open_session() as two:
        for failure in (ZeroDivisionError, KeyboardInterrupt, SystemExit):
            with pytest.raises(failure), one.lock("py/fails"), one.election("py/fails/election"):
                raise failure
            assert two.lock("py/fails").acquire(timeout=0)
            two.lock("py/fails").release()
        gates = [session.barrier("py/fails/gate", count=2, double=True) for session in (one, two)]

        def fail() -> None:
            with pytest.raises(ZeroDivisionError), gates[0]:
                raise ZeroDivisionError

        failing = threading.Thread(target=fail)
        failing.start()
        with pytest.raises(quorate.errors.BarrierBroken, match="failed with ZeroDivisionError"), gates[1]:
            pass
        failing.join()
