"""Agents that accept a call and never answer."""

import threading
import time
from functools import partial
from typing import NoReturn

import pytest
from grpc import ServicerContext, StatusCode

from quorate import v1
from quorate._aio import io
from quorate._aio.session import Session
from quorate.aio import Client
from quorate.errors import DeadlineExceeded, NotGranted

from ..cluster.aio_tools import run
from .agent import Mute, hang, refuse


def opened(client: Client) -> Session:
    """A session that was not opened at any agent."""
    return Session(client._pool, "1-2.3", "1-2", 600, time.monotonic() + 600)


async def signs_of_life_move_on(_: list[str]) -> None:
    with Mute() as agent:
        async with Client([agent.endpoint]) as client:
            stubs = await client._pool.stubs(0, client._pool.key_retry())
            probe = partial(client._pool.join_probe, stubs)
            begun = time.monotonic()
            with pytest.raises(io.Silence):
                await io.keep_alive(stubs.sessions.KeepAlive, "1-2.3", 30.0, lambda _: None, probe, io.Stop())
            assert time.monotonic() - begun < 30, "the probe ends the wait, and not the limit"


async def it_is_told_whether_an_agent_answers(_: list[str]) -> None:
    has_quorum = v1.GetQuorumResponse(quorum=v1.Quorum(granted=True))
    with Mute() as mute, Mute(GetQuorum=lambda *_: has_quorum) as busy:
        for agent, error in ((mute, DeadlineExceeded), (busy, NotGranted)):
            async with Client([agent.endpoint]) as client:
                session = opened(client)
                with pytest.raises(DeadlineExceeded) as caught:
                    await session.lock("a").acquire(timeout=0.1, keep_place=True)
                assert type(caught.value) is error
                await session.detach()


async def a_free_lock_is_not_reported_as_held(_: list[str]) -> None:
    asked: list[str] = []

    def acquire(_: bytes, context: ServicerContext) -> v1.AcquireLockResponse:
        if "not held" not in asked:
            next(hang(context), None)
        return v1.AcquireLockResponse(token=v1.Token(epoch=1, counter=2))

    def release(_: bytes, context: ServicerContext) -> v1.ReleaseLockResponse:
        asked.append("released" if asked else "not held")
        if len(asked) == 1:
            refuse(context, StatusCode.FAILED_PRECONDITION, "NAME_NOT_HELD")
        return v1.ReleaseLockResponse()

    with Mute(AcquireLock=acquire, ReleaseLock=release) as agent:
        async with Client([agent.endpoint]) as client:
            session = opened(client)
            with pytest.raises(DeadlineExceeded) as caught:
                await session.lock("a").acquire(timeout=0.2)
            assert type(caught.value) is DeadlineExceeded
            await session.detach()


async def a_barrier_that_was_passed_at_the_last_moment_is_passed(_: list[str]) -> None:
    entered: list[str] = []
    left = threading.Event()

    def enter(request: bytes, context: ServicerContext) -> v1.EnterBarrierResponse:
        entered.append(v1.EnterBarrierRequest.FromString(request).request_id)
        if not left.is_set():
            next(hang(context), None)
        return v1.EnterBarrierResponse(generation=7)

    def leave(_: bytes, context: ServicerContext) -> NoReturn:
        left.set()
        refuse(context, StatusCode.NOT_FOUND, "BARRIER_NOT_THERE")

    with Mute(EnterBarrier=enter, LeaveBarrier=leave) as agent:
        async with Client([agent.endpoint]) as client:
            session = opened(client)
            barrier = session.barrier("a", count=2)
            assert await barrier.enter(timeout=0.2) == 7
            assert len(set(entered)) == 1, "all attempts are one request"
            assert await barrier.enter(timeout=5) == 7
            assert len(set(entered)) == 2
            await session.detach()


SCENARIOS = [
    signs_of_life_move_on,
    it_is_told_whether_an_agent_answers,
    a_free_lock_is_not_reported_as_held,
    a_barrier_that_was_passed_at_the_last_moment_is_passed,
]


@pytest.mark.parametrize("scenario", SCENARIOS, ids=lambda s: s.__name__)
def test_aio(scenario) -> None:  # type: ignore[no-untyped-def]
    run(scenario, [])
