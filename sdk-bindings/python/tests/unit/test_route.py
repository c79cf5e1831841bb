"""Decisions about stale agents and cut calls, with a clock that the tests advance."""

from types import SimpleNamespace

import grpc
import pytest

from quorate import ClientOptions, errors
from quorate._core import plan
from quorate._core.plan import Plan, Resume

from .test_core import CODE, LATER, Answered, failure

STALE = failure(Answered(CODE.UNAVAILABLE, "cut off", "STALE"))
ONE, TWO = ClientOptions(["n1:1"], rounds=1), ClientOptions(["n1:1", "n2:1"], rounds=1)


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    fake = SimpleNamespace(now=100.0)
    fake.monotonic = lambda: fake.now
    monkeypatch.setattr(plan, "time", fake)
    return fake


def test_moves_cost_no_round_and_end_after_one_refusal_per_endpoint() -> None:
    call = Plan(TWO, 0, limit=5, repeat=False)
    call.step()
    assert call.failed(STALE)
    call.route.searched(1)
    assert (call.step().index, call.route.requires_quorum) == (1, True)
    assert not call.failed(STALE)
    step = call.step()
    assert (step.index, step.pause, call.route.requires_quorum) == (1, 0, False)
    call.failed(failure(LATER))
    assert (call.step().index, call.route.requires_quorum) == (0, False)


def test_search_leaves_time_and_deadline_holds(clock: SimpleNamespace) -> None:
    call = Plan(TWO, 0, limit=1)
    call.step()
    call.failed(STALE)
    assert call.search_time == 0.5
    call.route.searched(1)
    clock.now += 1
    with pytest.raises(errors.DeadlineExceeded):
        call.step()


def test_reconnected_watch_requires_quorum_again() -> None:
    watch = Resume(TWO.endpoints, 0, "", None)
    for _ in range(3):
        watch.step()
        assert watch.route.requires_quorum
        assert watch.failed(STALE), "each outage has its own refusals"
        watch.searched(None)
        watch.step()
        watch.received("c1", stale=True)
        watch.failed(failure(LATER))


@pytest.mark.parametrize("code", [CODE.UNAVAILABLE, CODE.CANCELLED, CODE.INTERNAL, CODE.UNKNOWN, CODE.DEADLINE_EXCEEDED])
def test_cut_after_a_while_costs_no_round_and_no_pause(code: grpc.StatusCode, clock: SimpleNamespace) -> None:
    call = Plan(ONE, 0, limit=100, share=False)
    for _ in range(10):
        assert call.step().pause == 0
        clock.now += 3
        call.failed(failure(Answered(code, "proxy")))
    call.step()
    call.failed(failure(Answered(code, "proxy")))
    with pytest.raises(errors.Unavailable):
        call.step()


def test_own_timeout_costs_a_round(clock: SimpleNamespace) -> None:
    call = Plan(ClientOptions(["n1:1"], rounds=1, attempt_timeout=3), 0, limit=100)
    call.step()
    clock.now += 3
    call.failed(failure(Answered(CODE.DEADLINE_EXCEEDED)))
    with pytest.raises(errors.Unavailable):
        call.step()


def test_errors_of_agent_or_codec_are_no_cuts() -> None:
    for error in (Answered(CODE.INTERNAL, "bug", "INTERNAL"), Answered(CODE.INTERNAL, "Exception serializing request!")):
        with pytest.raises(errors.Refused):
            Plan(ONE, 0, limit=None).failed(failure(error))


def test_cut_call_is_not_repeated_if_unsafe() -> None:
    with pytest.raises(errors.Refused):
        Plan(ONE, 0, limit=5, repeat=False).failed(failure(Answered(CODE.INTERNAL, "proxy")))
