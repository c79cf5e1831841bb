"""Errors and retries of calls whose attempts may have changed something."""

import socket
import time
import traceback
from unittest.mock import patch

import pytest
from grpc import StatusCode

from quorate import ClientOptions, errors, v1
from quorate._aio.session import Session
from quorate.aio import Client

from ..cluster.aio_tools import run
from .agent import CUT, Refusal, Scripted

NO_QUORUM = (StatusCode.UNAVAILABLE, "QUORUM_LOST")
FULL = (StatusCode.RESOURCE_EXHAUSTED, "LIMIT_REACHED")


def connect(agent: Scripted, rounds: int) -> Client:
    return Client(ClientOptions([agent.endpoint], rounds=rounds, call_timeout=30, connect_timeout=30))


@pytest.mark.parametrize(
    ("attempts", "kind", "reason", "unknown"),
    [
        ([NO_QUORUM, NO_QUORUM], errors.Unavailable, "QUORUM_LOST", False),
        ([CUT], errors.Unavailable, None, True),
        ([CUT, NO_QUORUM, NO_QUORUM], errors.Unavailable, "OUTCOME_UNKNOWN", True),
        ([(StatusCode.UNAVAILABLE, "OUTCOME_UNKNOWN"), NO_QUORUM], errors.Unavailable, "OUTCOME_UNKNOWN", True),
        ([(StatusCode.UNIMPLEMENTED, "")], errors.Refused, None, False),
        ([CUT, (StatusCode.UNIMPLEMENTED, "")], errors.Refused, None, True),
        ([FULL], errors.LimitReached, "LIMIT_REACHED", False),
        ([CUT, FULL], errors.OutcomeUnknown, "OUTCOME_UNKNOWN", True),
        ([CUT, (StatusCode.ABORTED, "VALUE_CHANGED")], errors.ValueChanged, "VALUE_CHANGED", False),
        ([CUT, (StatusCode.INVALID_ARGUMENT, "BAD_REQUEST")], errors.BadRequest, "BAD_REQUEST", False),
        ([(StatusCode.INTERNAL, "INTERNAL")], errors.Internal, "INTERNAL", True),
        ([CUT, (StatusCode.FAILED_PRECONDITION, "REQUEST_FORGOTTEN")], errors.RequestForgotten, "REQUEST_FORGOTTEN", True),
    ],
)
def test_error_covers_all_attempts(
    attempts: list[Refusal], kind: type[errors.QuorateError], reason: str | None, unknown: bool
) -> None:
    async def scenario(_: list[str]) -> None:
        with Scripted(*attempts) as agent:
            async with connect(agent, len(attempts)) as client:
                with pytest.raises(kind) as caught:
                    await client.values.put("a", b"")
        assert (caught.value.reason, caught.value.outcome_unknown) == (reason, unknown)
        text = "".join(traceback.format_exception(caught.value))
        assert ("the change may have been made" in text) == unknown
        assert ("nothing was changed" in text) == (reason is not None and not unknown)

    run(scenario, [])


async def only_changes_have_unknown_outcomes(_: list[str]) -> None:
    request = v1.ReadmitNodeRequest()
    with Scripted(CUT, CUT, CUT) as agent:
        async with connect(agent, 1) as client:
            with pytest.raises(errors.Unavailable) as read:
                await client.call(lambda stubs, timeout: stubs.values.GetValue(v1.GetValueRequest(), timeout=timeout))
            with pytest.raises(errors.Unavailable) as renewal:
                await client.values.renew_lease(1)
            with pytest.raises(errors.ConnectionLost) as change:
                await client.call(lambda stubs, left: stubs.membership.ReadmitNode(request, timeout=left), repeat=False)
    assert [one.value.outcome_unknown for one in (read, renewal, change)] == [False, False, True]


async def change_without_connection_has_known_outcome(_: list[str]) -> None:
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        async with Client([f"127.0.0.1:{unused.getsockname()[1]}"]) as client:
            with pytest.raises(errors.Unavailable) as caught:
                await client.values.put("a", b"")
    assert not caught.value.outcome_unknown


async def age_counts_from_first_uncertain_attempt(_: list[str]) -> None:
    with Scripted(NO_QUORUM, CUT, CUT, v1.PutValueResponse()) as agent, patch("random.random", return_value=0):
        async with connect(agent, 4) as client:
            await client.values.put("a", b"")
    requests = [v1.PutValueRequest.FromString(request) for request in agent.requests]
    assert len({request.request_id for request in requests}) == 1
    assert [request.HasField("request_age") for request in requests] == [False, False, True, True]
    third, fourth = (request.request_age.ToMilliseconds() for request in requests[2:])
    # Without jitter, the pauses before these attempts are 100 and 200 ms.
    assert 90 <= third <= fourth - 190


async def unanswered_wait_has_unknown_outcome(_: list[str]) -> None:
    with Scripted() as agent:
        async with connect(agent, 3) as client:
            session = Session(client._pool, "1-2.3", "1-2", 600, time.monotonic() + 600)
            with pytest.raises(errors.DeadlineExceeded) as caught:
                await session.lock("a").acquire(timeout=0.2, keep_place=True)
            await session.detach()
    assert caught.value.outcome_unknown


async def retries_of_a_session_have_an_age(_: list[str]) -> None:
    with Scripted(CUT, v1.BindNameResponse(), CUT, v1.ResignResponse()) as agent:
        async with connect(agent, 2) as client:
            session = Session(client._pool, "1-2.3", "1-2", 600, time.monotonic() + 600)
            await session.bind("a")
            await session.election("a", b"").resign()
            await session.detach()
    # The field has the same number in all requests.
    ages = [v1.ResignRequest.FromString(request).HasField("request_age") for request in agent.requests]
    assert ages == [False, True, False, True]


async def forgotten_release_continues_as_a_new_request(_: list[str]) -> None:
    granted = v1.AcquireLockResponse(token=v1.Token(epoch=1, counter=7))
    forgotten = (StatusCode.FAILED_PRECONDITION, "REQUEST_FORGOTTEN")
    with Scripted(granted, forgotten, forgotten, v1.ReleaseLockResponse()) as agent:
        async with connect(agent, 3) as client:
            session = Session(client._pool, "1-2.3", "1-2", 600, time.monotonic() + 600)
            lock = session.lock("a")
            await lock.acquire()
            with pytest.raises(errors.RequestForgotten) as caught:
                await lock.release()
            assert caught.value.outcome_unknown
            assert not lock.is_valid()
            await lock.release()
            await session.detach()
    releases = [v1.ReleaseLockRequest.FromString(request) for request in agent.requests[1:]]
    assert len({release.request_id for release in releases}) == 3
    assert all(release.token == granted.token for release in releases)


@pytest.mark.parametrize(
    "scenario",
    [
        only_changes_have_unknown_outcomes,
        change_without_connection_has_known_outcome,
        age_counts_from_first_uncertain_attempt,
        unanswered_wait_has_unknown_outcome,
        retries_of_a_session_have_an_age,
        forgotten_release_continues_as_a_new_request,
    ],
    ids=lambda s: s.__name__,
)
def test_aio(scenario) -> None:  # type: ignore[no-untyped-def]
    run(scenario, [])
