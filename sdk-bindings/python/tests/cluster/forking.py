"""Programs that fork while they hold something: forking.py PROGRAM ENDPOINT..."""

import asyncio
import faulthandler
import os
import signal
import sys
import warnings
from collections.abc import Callable
from contextlib import AsyncExitStack
from inspect import isawaitable
from typing import Any
from unittest.mock import Mock

import pytest

from quorate import Client, Participant, ParticipantOptions, aio
from quorate.errors import Forked

PATH = f"fork/{os.getpid()}"


def is_child() -> bool:
    """Forks. The parent returns after the child has succeeded."""
    if pid := os.fork():
        assert os.waitpid(pid, 0)[1] == 0
        return False
    faulthandler.register(signal.SIGALRM, chain=True)
    signal.alarm(30)
    return True


async def check_inherited(session: Any, lock: Any, election: Any, barrier: Any, cache: Any, *more: Any) -> None:
    assert (session.is_valid(), lock.is_valid(), election.is_leader(), lock.token, cache.stale) == (
        False,
        False,
        False,
        None,
        True,
    )
    uses: list[Callable[[], object]] = [
        *(session.wait_lost, session.detach, lambda: session.bind(PATH), lambda: session.on_lost(id)),
        *(lock.acquire, lock.try_acquire, lock.release, lock.condition, session.lock("other").acquire),
        *(election.campaign, election.resign, lambda: election.proclaim(b"")),
        *(barrier.enter, barrier.leave, lambda: barrier.abort("")),
        *(cache.entries, cache.wait_changed, lambda: cache.get(PATH)),
        *more,
    ]

    async def call(use: Callable[[], object]) -> None:
        if isawaitable(result := use()):
            await result

    for use in uses:
        with pytest.raises(Forked, match="fork"):
            await call(use)


def threads(endpoints: list[str]) -> None:
    """The child leaves all `with` blocks. Those of the parent raise if it has released anything."""
    with (
        Client(endpoints) as client,
        client.open_session() as session,
        session.lock(f"{PATH}/lock") as lock,
        session.election(f"{PATH}/election") as election,
        session.barrier(f"{PATH}/barrier", count=1, double=True) as barrier,
        client.values.cache(PATH) as cache,
        client.values.watch(PATH) as watch,
        client.participate(ParticipantOptions("forking"), Mock(Participant)) as participation,
    ):
        next(watch)
        if is_child():
            asyncio.run(check_inherited(session, lock, election, barrier, cache, watch.__next__, participation.wait))
            return
        client.values.put(PATH, b"", conditions=[lock.condition(), election.condition()])
        assert cache.wait_changed(1, timeout=30)


def tasks(endpoints: list[str]) -> None:
    """The same for asyncio. The child has its own event loop."""
    run, stack = asyncio.new_event_loop().run_until_complete, AsyncExitStack()

    async def connect() -> aio.Client:
        return aio.Client(endpoints)

    def enter(manager: Any) -> Any:
        return run(stack.enter_async_context(manager))

    client = enter(run(connect()))
    session = enter(run(client.open_session()))
    lock, election = enter(session.lock(f"{PATH}/lock")), enter(session.election(f"{PATH}/election"))
    barrier = enter(session.barrier(f"{PATH}/barrier", count=1, double=True))
    cache, watch = enter(run(client.values.cache(PATH))), enter(client.values.watch(PATH))
    run(anext(watch))
    if is_child():
        asyncio.run(check_inherited(session, lock, election, barrier, cache, watch.__anext__, client.agent, connect))
        asyncio.run(stack.aclose())
        return
    run(client.values.put(PATH, b"", conditions=[lock.condition(), election.condition()]))
    assert run(cache.wait_changed(1, timeout=30))
    run(stack.aclose())


def preloaded(endpoints: list[str]) -> None:
    """Children use the client of the parent, which has no stream: its session is too long for a keepalive."""
    warnings.simplefilter("error", RuntimeWarning)
    with Client(endpoints) as client:
        client.agent()
        if is_child():
            with client.open_session() as own, own.lock(PATH) as lock:
                client.values.put(PATH, b"", conditions=[lock.condition()])
            return
        assert client.values.delete(PATH)
        with client.open_session(ttl="1h"):
            if is_child():
                with pytest.raises(RuntimeWarning, match="fork"):
                    client.agent()


if __name__ == "__main__":
    {"threads": threads, "tasks": tasks, "preloaded": preloaded}[sys.argv[1]](sys.argv[2:])
