# Made from tests/unit/test_values_aio.py by tools/make_sync.py. Do not edit.
"""Watches and caches whose streams break, and the requests for values."""

import threading

import pytest
from grpc import StatusCode

from quorate import Cache, Client, Watch, errors, v1

from ..cluster.sync_tools import ahead, beside, run, until
from .agent import CUT, Scripted


def snapshot(paths: str, cursor: str = "", *, first: bool = True) -> v1.WatchValuesResponse:
    page = v1.ValueSnapshot(values=[v1.Value(path=path) for path in paths.split()], more=not cursor, first=first)
    return v1.WatchValuesResponse(header=v1.ResponseHeader(revision=int(cursor or 0)), cursor=cursor, snapshot=page)


def put(path: str, cursor: str = "", *, stale: bool = False) -> v1.WatchValuesResponse:
    header = v1.ResponseHeader(revision=int(cursor or 0), stale=stale)
    return v1.WatchValuesResponse(header=header, cursor=cursor, put=v1.Value(path=path))


def read(watch: Watch[v1.WatchValuesResponse], last: str) -> list[str]:
    """Reads up to a cursor. Returns the paths of each message, with `!` for `first`, and the cursor of the watch."""
    seen = []
    with watch:
        for message in watch:
            paths = " ".join(value.path for value in message.snapshot.values) or message.put.path
            seen.append(f"{'!' * message.snapshot.first}{paths}@{watch.cursor}")
            if message.cursor == last:
                break
    return seen


def state(cache: Cache[v1.Value]) -> tuple[str, int, bool]:
    return " ".join(sorted(cache.entries())), cache.revision, cache.stale


def broken_transaction_arrives_once(_: list[str]) -> None:
    with Scripted(put("a", "2"), put("b"), CUT, put("b"), put("c", "3")) as agent, Client([agent.endpoint]) as client:
        assert read(client.values.watch(after_revision=1), "3") == ["a@2", "b@2", "c@3"]
    requests = [v1.WatchValuesRequest.FromString(request) for request in agent.requests]
    assert [(request.after_revision, request.cursor) for request in requests] == [(1, ""), (0, "2")]


def broken_snapshot_is_discarded(_: list[str]) -> None:
    with Scripted(snapshot("x"), CUT, snapshot("a"), snapshot("b", "1", first=False)) as agent:
        agent.send(snapshot("y"), snapshot("c", "2"))
        with Client([agent.endpoint]) as client:
            assert read(client.values.watch(), "2") == ["!a@", "b@1", "!c@2"]


def cache_applies_whole_changes_and_reports_staleness(_: list[str]) -> None:
    with Scripted(snapshot("a", "1")) as agent, Client([agent.endpoint]) as client, client.values.cache() as cache:
        before = cache.entries()
        assert state(cache) == ("a", 1, False)
        agent.send(put("b"), CUT)
        until(lambda: len(agent.requests) == 2)
        assert not cache.wait_changed(timeout=0.01)
        assert state(cache) == ("a", 1, True)
        agent.send(put("b"), put("c", "2", stale=True))
        assert cache.wait_changed(1)
        assert state(cache) == ("a b c", 2, True)
        agent.send(snapshot("d"), snapshot("e", "3", first=False))
        assert cache.wait_changed(2)
        assert state(cache) == ("d e", 3, False)
        waiting = beside(cache.wait_changed)
        cache.close()
        with pytest.raises(errors.CacheClosed):
            ahead(waiting)
        assert state(cache) == ("d e", 3, True)
        assert list(before) == ["a"]


def final_error_ends_cache(_: list[str]) -> None:
    with Scripted(snapshot("a", "1"), (StatusCode.PERMISSION_DENIED, "ACCESS_DENIED")) as agent:
        with Client([agent.endpoint]) as client, client.values.cache() as cache:
            with pytest.raises(errors.AccessDenied) as caught:
                cache.wait_changed()
            assert cache.error is caught.value
            assert state(cache) == ("a", 1, True)


def closed_client_ends_cache(_: list[str]) -> None:
    with Scripted(snapshot("a", "1")) as agent, Client([agent.endpoint]) as client, client.values.cache() as cache:
        client.close()
        assert cache.stale
        with pytest.raises(errors.ClientClosed):
            cache.wait_changed()


def half_a_snapshot_opens_no_cache(_: list[str]) -> None:
    with Scripted(snapshot("a")) as agent, Client([agent.endpoint]) as client:
        with pytest.raises(errors.DeadlineExceeded, match=agent.endpoint):
            client.values.cache(timeout=0.2)
        assert "quorate cache" not in [thread.name for thread in threading.enumerate()]


def deletion_refuses_empty_prefix_or_bound(_: list[str]) -> None:
    with Scripted() as agent, Client([agent.endpoint]) as client:
        with pytest.raises(errors.OptionsError):
            client.values.delete_prefix("")
        with pytest.raises(errors.OptionsError, match="is empty"):
            client.values.delete_prefix("log/", end="")
        with pytest.raises(errors.OptionsError, match="is empty"):
            client.values.delete_prefix("log/", end=b"")  # type: ignore[arg-type]
        with pytest.raises(errors.OptionsError):
            client.values.delete_prefix("", end="m")


def first_in_period_sends_period_and_age(_: list[str]) -> None:
    with Scripted(v1.PutValueResponse()) as agent, Client([agent.endpoint]) as client:
        client.values.first_in_period("a", 100, "me")
    request = v1.PutValueRequest.FromString(agent.requests[0])
    assert (request.period.seconds, request.conditions[0].older_than.seconds) == (100, 90)


@pytest.mark.parametrize(
    "scenario",
    [
        broken_transaction_arrives_once,
        broken_snapshot_is_discarded,
        cache_applies_whole_changes_and_reports_staleness,
        final_error_ends_cache,
        closed_client_ends_cache,
        half_a_snapshot_opens_no_cache,
        deletion_refuses_empty_prefix_or_bound,
        first_in_period_sends_period_and_age,
    ],
    ids=lambda s: s.__name__,
)
def test_sync(scenario) -> None:  # type: ignore[no-untyped-def]
    run(scenario, [])
