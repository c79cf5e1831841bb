# Made from tests/unit/test_probe_aio.py by tools/make_sync.py. Do not edit.
"""The probe that watches and waiting calls share."""

import itertools
from typing import Any, NoReturn

import pytest
from grpc import ServicerContext, StatusCode

from quorate import Cache, Client, Watch, v1
from quorate._core.table import ValueTable
from quorate._sync import pool, probe
from quorate._sync.routine import call_until

from ..cluster.sync_tools import ahead, beside, run, until
from .agent import Mute, Voter
from .test_stale_sync import connect, opened, read_until


def patient_watch(client: Client) -> Watch[v1.WatchValuesResponse]:
    """A watch that only the probe can move."""
    return Watch(client._pool, lambda stubs, _: stubs.values.WatchValues(v1.WatchValuesRequest()), idle_timeout=600)


def watches_and_waits_leave_a_frozen_agent(_: list[str]) -> None:
    with Voter() as first, Voter() as second:
        second.is_free = True
        with connect(first, second) as client, opened(client) as session, patient_watch(client) as watch:
            watch.__next__()
            waiting = beside(session.lock("a").acquire)
            until(lambda: first.required("AcquireLock"))
            first.is_frozen = True
            read_until(watch, lambda: watch.endpoint == second.endpoint)
            ahead(waiting)
            assert not watch.stale


def watch_and_cache_are_stale_at_a_frozen_agent(_: list[str]) -> None:
    with Voter() as agent, connect(agent) as client, patient_watch(client) as unread:
        unread.__next__()
        with Cache(client._pool, patient_watch(client), ValueTable()) as cache:
            until(lambda: not cache.stale)
            agent.is_frozen = True
            until(lambda: cache.stale and unread.stale)
            agent.is_frozen = False
            until(lambda: not cache.stale)


def one_probe_runs_while_it_has_users(_: list[str]) -> None:
    with Voter() as agent, connect(agent) as client:
        running, watches = client._pool.routines.running, [patient_watch(client) for _watch in range(3)]
        for watch in watches:
            watch.__next__()
        until(lambda: len(agent.requests("GetQuorum")) >= 2)
        assert v1.GetQuorumRequest.FromString(agent.requests("GetQuorum")[0]).probe
        for watch in watches:
            assert len(running) == 1
            watch.close()
        assert not running
        with patient_watch(client) as watch:
            watch.__next__()
            (worker,) = next(iter(running))._workers
            client.close()
            assert worker.is_over


def opening_is_probed_only_in_the_first_round(_: list[str]) -> None:
    with Voter() as first, Voter() as second:
        first.is_frozen = second.is_frozen = True
        with connect(first, second, connect_timeout=60) as client, patient_watch(client) as watch:
            reading = beside(watch.__next__)
            until(lambda: len(first.required("WatchValues")) == 2)
            assert len(second.required("WatchValues")) == 1
            assert not client._pool.routines.running
            first.is_frozen = False
            ahead(reading)
            assert client._pool.routines.running


@pytest.mark.parametrize(
    "scenario",
    [
        watches_and_waits_leave_a_frozen_agent,
        watch_and_cache_are_stale_at_a_frozen_agent,
        one_probe_runs_while_it_has_users,
        opening_is_probed_only_in_the_first_round,
    ],
    ids=lambda s: s.__name__,
)
def test_sync(scenario: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    # On an overloaded machine, each probe may time out late.
    monkeypatch.setattr(probe, "_SLACK", 600)
    run(scenario, [])


@pytest.mark.parametrize(
    ("code", "lasts", "is_silent"),
    [
        (StatusCode.DEADLINE_EXCEEDED, 1.25, True),
        (StatusCode.DEADLINE_EXCEEDED, 1.51, False),
        (StatusCode.PERMISSION_DENIED, 1.25, False),
        (StatusCode.CANCELLED, 0.01, False),
    ],
)
def test_only_a_punctual_timeout_is_silence(
    code: StatusCode, lasts: float, is_silent: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked: list[bytes] = []
    silences: list[None] = []

    def fail(request: bytes, context: ServicerContext) -> NoReturn:
        asked.append(request)
        context.abort(code, "")

    def scenario(_: list[str]) -> None:
        with Mute(GetQuorum=fail) as agent, connect(agent) as client:
            stubs = client._pool.stubs(0, client._pool.key_retry())
            with client._pool.join_probe(stubs, lambda: silences.append(None)):
                until(lambda: len(asked) >= 2)
        assert bool(silences) == is_silent

    monkeypatch.setattr(probe, "now", itertools.count(step=lasts).__next__)
    monkeypatch.setattr(probe, "call_until", lambda stop, method, request, _: call_until(stop, method, request, 60))
    run(scenario, [])


def test_a_fast_call_starts_no_probe(monkeypatch: pytest.MonkeyPatch) -> None:
    def scenario(_: list[str]) -> None:
        with Voter() as agent:
            agent.is_free = True
            with connect(agent) as client, opened(client) as session:
                session.lock("a").acquire()

    monkeypatch.setattr(pool, "PROBE_INTERVAL", 600)
    monkeypatch.delattr(probe.Probe, "join")
    run(scenario, [])
