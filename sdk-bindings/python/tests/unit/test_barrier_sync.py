# Made from tests/unit/test_barrier_aio.py by tools/make_sync.py. Do not edit.
"""Results of barriers, and what their errors say."""

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from typing import NoReturn
from unittest import TestCase

import pytest
from grpc import ServicerContext, StatusCode

from quorate import Client, Session, Token, v1
from quorate._core.messages import plan
from quorate.errors import BarrierBroken, ClusterState, DeadlineExceeded, NotGranted, OptionsError

from ..cluster.sync_tools import run
from .agent import Answer, Mute, hang, refuse
from .test_silence_sync import opened

ABSENT = [
    v1.AbsentParticipant(name="w1", node_name="n1", session_id="1-5", reason=v1.ABSENCE_REASON_LATE),
    v1.AbsentParticipant(node_name="n2", session_id="1-6", reason=v1.ABSENCE_REASON_DIED),
    v1.AbsentParticipant(session_id="1-7", reason=v1.ABSENCE_REASON_LEFT),
]
NAMED = "w1, n2 (died), 1-7 (left)"


@contextmanager
def served(**answers: Answer) -> Iterator[Session]:
    """A session at a healthy agent, where each call without an answer waits."""
    with Mute(GetQuorum=lambda *_: v1.GetQuorumResponse(quorum=v1.Quorum(granted=True)), **answers) as agent:
        with Client([agent.endpoint]) as client:
            session = opened(client)
            try:
                yield session
            finally:
                session.detach()


def passed(*_: object) -> v1.EnterBarrierResponse:
    return v1.EnterBarrierResponse(generation=7)


def broken(_: bytes, context: ServicerContext) -> NoReturn:
    refuse(context, StatusCode.ABORTED, "BARRIER_BROKEN", why="aborted", participant="w1")


def meet_returns_the_result(_: list[str]) -> None:
    def enter(sent: bytes, _: ServicerContext) -> v1.EnterBarrierResponse:
        request = v1.EnterBarrierRequest.FromString(sent)
        result = v1.BarrierResult(token=v1.Token(epoch=3, counter=4), size=2, absent=ABSENT, absent_total=20)
        if request.with_participants:
            result.rank = 0
            result.participants.add(name="a", value=request.value)
            result.participants.add(name="b", value=b"theirs")
        return v1.EnterBarrierResponse(generation=request.generation, result=result)

    with served(EnterBarrier=enter) as session:
        gate = session.barrier("a", count=2)
        met = gate.meet(b"mine", generation=7)
        assert (met.generation, met.token, met.rank, met.size) == (7, Token(3, 4), 0, 2)
        assert ([one.name for one in met.participants], met.values) == (["a", "b"], [b"mine", b"theirs"])
        assert (list(met.absent), met.absent_total) == (ABSENT, 20)
        met = gate.meet(rank_only=True)
        assert (met.rank, met.values) == (None, [])


def only_meet_needs_a_result(_: list[str]) -> None:
    with served(EnterBarrier=passed) as session:
        gate = session.barrier("a", count=2)
        assert gate.enter() == 7
        with pytest.raises(ClusterState, match=r"generation 7 .* was passed, .* 0\.5\.0"):
            gate.meet()


def a_request_continues_only_with_the_same_arguments(_: list[str]) -> None:
    ids: list[str] = []

    def enter(sent: bytes, context: ServicerContext) -> v1.EnterBarrierResponse:
        ids.append(v1.EnterBarrierRequest.FromString(sent).request_id)
        next(hang(context), None)
        return passed()

    with served(EnterBarrier=enter) as session:
        gate = session.barrier("a", count=2)
        for value, rank_only, generation, requests in (
            (b"1", False, 0, 1),
            (b"1", False, 0, 1),
            (b"2", False, 0, 2),
            (b"2", True, 0, 3),
            (b"2", True, 5, 4),
        ):
            with pytest.raises(NotGranted):
                gate.meet(value, rank_only=rank_only, generation=generation, timeout=0.5, keep_place=True)
            assert len(set(ids)) == requests


def a_request_that_timed_out_ends_with_its_generation(_: list[str]) -> None:
    ids: list[str] = []

    def answer(
        request: v1.EnterBarrierRequest | v1.LeaveBarrierRequest, context: ServicerContext
    ) -> v1.EnterBarrierResponse:
        ids.append(request.request_id)
        if len(set(ids)) in (1, 4):
            next(hang(context), None)
        # The generation has the same field number in both responses.
        return passed()

    with served(
        EnterBarrier=lambda sent, context: answer(v1.EnterBarrierRequest.FromString(sent), context),
        LeaveBarrier=lambda sent, context: answer(v1.LeaveBarrierRequest.FromString(sent), context),
    ) as session:
        gate = session.barrier("a", count=2, double=True)
        with pytest.raises(NotGranted):
            gate.enter(timeout=0.5, keep_place=True)
        gate.leave()
        gate.enter()
        with pytest.raises(DeadlineExceeded):
            gate.leave(timeout=0.5)
        gate.enter()
        gate.leave()
        assert len(set(ids)) == 6, "a repeated id would get the response of the earlier generation"


def a_timeout_names_the_missing(_: list[str]) -> None:
    with served(LeaveBarrier=lambda *_: v1.LeaveBarrierResponse(generation=7, absent=ABSENT)) as session:
        gate = session.barrier("a", count=4)
        with pytest.raises(NotGranted) as caught:
            gate.enter(timeout=0.2)
        assert str(caught.value) == f"waited 0.2 s for the barrier 'a': not all have come; missing: {NAMED}"
        assert list(caught.value.absent) == ABSENT
        for _withdrawn in (True, False):
            left = gate.leave_with_result()
            assert (left.generation, list(left.absent)) == (7, ABSENT)


def a_break_at_the_moment_of_the_timeout_is_reported(_: list[str]) -> None:
    with served(LeaveBarrier=broken) as session:
        with pytest.raises(BarrierBroken) as caught:
            session.barrier("a", count=2).enter(timeout=0.2)
        assert caught.value.metadata == {"why": "aborted", "participant": "w1"}


def a_broken_generation_is_not_left(_: list[str]) -> None:
    left: list[bytes] = []

    def leave(sent: bytes, _: ServicerContext) -> v1.LeaveBarrierResponse:
        left.append(sent)
        return v1.LeaveBarrierResponse()

    with served(EnterBarrier=broken, LeaveBarrier=leave) as session:
        with pytest.raises(BarrierBroken):
            session.barrier("a", count=2).enter()
        assert not left


def a_timeout_of_leave_names_those_inside(_: list[str]) -> None:
    barrier = v1.Barrier(leaving_session_ids=["1-2"], absent=ABSENT * 6)
    with served(GetBarrier=lambda *_: v1.GetBarrierResponse(barrier=barrier)) as session:
        with pytest.raises(DeadlineExceeded) as caught:
            session.barrier("a", count=19, double=True).leave(timeout=0.2)
        inside = f"{', '.join([NAMED] * 5)}, w1 and 2 more"
        why = f"not all participants have left; still inside: {inside}"
        assert str(caught.value) == f"waited 0.2 s to leave the barrier 'a': {why}"
        assert (type(caught.value), caught.value.outcome_unknown, len(caught.value.absent)) == (DeadlineExceeded, False, 18)


def a_leave_that_is_not_confirmed_has_an_unknown_outcome(_: list[str]) -> None:
    others = v1.GetBarrierResponse(barrier=v1.Barrier(leaving_session_ids=["1-3"]))
    reads: list[dict[str, Answer]] = [{}, {"GetBarrier": lambda *_: others}]
    for answers in reads:
        with served(**answers) as session:
            with pytest.raises(DeadlineExceeded, match=r"no answer within 0\.5 s") as caught:
                session.barrier("a", count=2, double=True).leave(timeout=0.5)
            assert caught.value.outcome_unknown


def a_body_that_fails_aborts(_: list[str]) -> None:
    reasons: list[str] = []

    def abort(sent: bytes, _: ServicerContext) -> v1.AbortBarrierResponse:
        reasons.append(v1.AbortBarrierRequest.FromString(sent).reason)
        return v1.AbortBarrierResponse()

    with served(EnterBarrier=passed, AbortBarrier=abort) as session:
        for kind, double in ((KeyError, True), (type("\nx" + "é" * 99, (Exception,), {}), True), (ValueError, False)):
            with pytest.raises(kind), session.barrier("a", count=2, double=double):
                raise kind("a secret")
        assert reasons == ["failed with KeyError", "failed with x" + "é" * 57]


def an_abort_that_fails_is_logged(_: list[str]) -> None:
    def abort(_: bytes, context: ServicerContext) -> NoReturn:
        refuse(context, StatusCode.PERMISSION_DENIED, "ACCESS_DENIED")

    with served(EnterBarrier=passed, AbortBarrier=abort) as session:
        with TestCase().assertLogs("quorate", logging.WARNING), pytest.raises(KeyError):
            with session.barrier("a", count=2, double=True):
                raise KeyError


def test_a_rendezvous_is_a_plan_of_its_own() -> None:
    made = plan(least=2, most=5, last_call="1500ms").rendezvous
    assert (made.least, made.most, made.last_call.ToMilliseconds()) == (2, 5, 1500)
    with pytest.raises(OptionsError, match="exactly one"):
        plan(count=2, most=5)
    with pytest.raises(OptionsError, match="last_call"):
        plan(count=2, last_call=1)


SCENARIOS = [
    meet_returns_the_result,
    only_meet_needs_a_result,
    a_request_continues_only_with_the_same_arguments,
    a_request_that_timed_out_ends_with_its_generation,
    a_timeout_names_the_missing,
    a_break_at_the_moment_of_the_timeout_is_reported,
    a_broken_generation_is_not_left,
    a_timeout_of_leave_names_those_inside,
    a_leave_that_is_not_confirmed_has_an_unknown_outcome,
    a_body_that_fails_aborts,
    an_abort_that_fails_is_logged,
]


@pytest.mark.parametrize("scenario", SCENARIOS, ids=lambda s: s.__name__)
def test_sync(scenario) -> None:  # type: ignore[no-untyped-def]
    run(scenario, [])
