"""Agents that are cut off, and proxies that cut calls."""

import time
from collections.abc import Callable
from typing import Any

import pytest
from grpc import StatusCode

from quorate import ClientOptions, v1
from quorate._aio.session import Session
from quorate.aio import Client, Watch
from quorate.errors import Unavailable

from ..cluster.aio_tools import ahead, beside, run, until
from .agent import Mute, Voter

CUTS = (StatusCode.INTERNAL, StatusCode.UNKNOWN, StatusCode.CANCELLED, StatusCode.DEADLINE_EXCEEDED, StatusCode.UNAVAILABLE)


def connect(*agents: Mute, **options: Any) -> Client:
    return Client(ClientOptions([agent.endpoint for agent in agents], **options))


def opened(client: Client, ttl: float = 600) -> Session:
    return Session(client._pool, "1-2.3", "1-2", ttl, time.monotonic() + ttl)


async def read_until(watch: Watch[Any], condition: Callable[[], object]) -> None:
    end = time.monotonic() + 20
    while not condition():
        assert time.monotonic() < end
        await watch.__anext__()


async def one_endpoint_requires_no_quorum(_: list[str]) -> None:
    with Voter(stale=True) as agent:
        async with connect(agent) as client:
            await client.values.get("a")
        assert agent.required("GetValue") == [False]


async def refused_call_moves_to_current_agent(_: list[str]) -> None:
    request = v1.PutValueRequest(path="a")
    with Voter(stale=True) as first, Mute() as silent, Voter(stale=True) as stale, Voter() as current:
        async with connect(first, silent, stale, current, rounds=1) as client:
            await client.call(lambda stubs, timeout: stubs.values.PutValue(request, timeout=timeout), repeat=False)
            await client.values.put("a", b"")
        assert [agent.required("PutValue") for agent in (first, stale, current)] == [[True], [], [True, True]]


async def call_without_current_agent_falls_back(_: list[str]) -> None:
    with Voter(stale=True) as first, Voter(stale=True) as second:
        async with connect(first, second, rounds=1) as client:
            await client.values.get("a")
            with pytest.raises(Unavailable) as caught:
                await client.values.put("a", b"")
        assert caught.value.reason == "QUORUM_LOST"
        assert first.required("GetValue") == first.required("PutValue") == [True, False]
        assert second.required("PutValue") == [False]


async def strict_client_never_falls_back(_: list[str]) -> None:
    with Voter(stale=True) as first, Voter(stale=True) as second:
        for agents in ((first,), (first, second)):
            async with connect(*agents, require_quorum=True) as client, client.values.watch(give_up_after=0.3) as watch:
                with pytest.raises(Unavailable) as call:
                    await client.values.get("a")
                with pytest.raises(Unavailable) as read:
                    await watch.__anext__()
            assert call.value.reason == read.value.reason == "STALE"
        assert all(required for _, required, _ in first.calls + second.calls)


async def refused_watch_moves_with_its_cursor(_: list[str]) -> None:
    with Voter() as first, Voter() as second:
        async with connect(first, second) as client, client.values.watch() as watch:
            await watch.__anext__()
            first.stale = True
            await read_until(watch, lambda: watch.stale or watch.endpoint == second.endpoint)
            assert not watch.stale
        assert first.required("WatchValues") == second.required("WatchValues") == [True]
        assert v1.WatchValuesRequest.FromString(second.requests("WatchValues")[0]).cursor == "c1"


async def stale_watch_keeps_its_stream_until_an_agent_is_current(_: list[str]) -> None:
    with Voter(stale=True) as first, Voter(stale=True) as second:
        async with connect(first, second) as client, client.values.watch(give_up_after=0.001) as watch:
            begun = time.monotonic()
            await read_until(watch, lambda: len(second.required("GetQuorum")) >= 2)
            assert time.monotonic() - begun >= 1
            assert watch.stale
            second.stale = False
            await read_until(watch, lambda: not watch.stale)
        assert (first.required("WatchValues"), second.required("WatchValues")) == ([True, False], [True])


async def quorum_watch_stays_and_draws_no_calls(_: list[str]) -> None:
    with Voter(stale=True) as first, Voter() as second:
        async with connect(first, second) as client, client.quorum.watch() as watch:
            for _round in range(3):
                await watch.__anext__()
                await client.values.get("a")
            assert (watch.stale, watch.endpoint) == (True, first.endpoint)
        assert len(first.required("GetValue")) == len(second.required("GetQuorum")) == 1


async def stale_wait_stays_until_an_agent_is_current(_: list[str]) -> None:
    with Voter() as first, Voter(stale=True) as second:
        async with connect(first, second) as client, opened(client) as session:
            waiting = beside(session.lock("a").acquire)
            await until(lambda: first.required("AcquireLock"))
            first.stale = True
            await until(lambda: len(second.required("GetQuorum")) >= 2)
            second.stale, second.is_free = False, True
            await ahead(waiting)
        assert (first.required("AcquireLock"), second.required("AcquireLock")) == ([True, False], [True])
        assert len({*first.requests("AcquireLock"), *second.requests("AcquireLock")}) == 1


async def refused_wait_is_withdrawn(_: list[str]) -> None:
    with Voter(stale=True) as agent:
        async with connect(agent, require_quorum=True, rounds=1) as client, opened(client) as session:
            with pytest.raises(Unavailable):
                await session.lock("a").acquire(timeout=30)
            agent.stale = False
            await until(lambda: agent.required("ReleaseLock"))


async def cut_calls_continue(_: list[str]) -> None:
    with Voter() as agent:
        async with connect(agent) as client:
            agent.cuts, agent.is_free = list(CUTS[:3]), True
            async with opened(client) as session:
                await session.lock("a").acquire()
            assert agent.requests("AcquireLock") == agent.requests("AcquireLock")[:1] * 4
            agent.cuts = list(CUTS[:2])
            await client.values.put("a", b"")
            agent.cuts = list(CUTS[:3])
            async with client.values.watch() as watch:
                await watch.__anext__()
            agent.cuts = list(CUTS)
            async with opened(client, 0.3) as session:
                await until(lambda: len(agent.required("KeepAlive")) > len(CUTS))
                assert not session.is_over


@pytest.mark.parametrize(
    "scenario",
    [
        one_endpoint_requires_no_quorum,
        refused_call_moves_to_current_agent,
        call_without_current_agent_falls_back,
        strict_client_never_falls_back,
        refused_watch_moves_with_its_cursor,
        stale_watch_keeps_its_stream_until_an_agent_is_current,
        quorum_watch_stays_and_draws_no_calls,
        stale_wait_stays_until_an_agent_is_current,
        refused_wait_is_withdrawn,
        cut_calls_continue,
    ],
    ids=lambda s: s.__name__,
)
def test_aio(scenario) -> None:  # type: ignore[no-untyped-def]
    run(scenario, [])


def test_stale_data_warns_once_per_change(caplog: pytest.LogCaptureFixture) -> None:
    async def scenario(_: list[str]) -> None:
        with Voter(stale=True) as agent:
            async with connect(agent) as client, client.values.watch() as watch:
                await client.quorum.get()
                assert not caplog.records
                for stale, warnings in ((True, 1), (True, 1), (False, 1), (True, 2), (False, 2)):
                    agent.stale = stale
                    await client.values.get("a")
                    assert len(caplog.records) == warnings
                agent.stale = True
                await watch.__anext__()
                assert len(caplog.records) == 3

    caplog.set_level("WARNING", "quorate")
    run(scenario, [])
