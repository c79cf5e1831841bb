"""Leases on quorum."""

from typing import Any

import pytest
from grpc import ServicerContext, StatusCode

from quorate import v1
from quorate._aio import io, quorum_lease
from quorate._core.messages import duration
from quorate.errors import BadKey, ClientClosed, DeadlineExceeded

from ..cluster.aio_tools import ahead, beside, run, until
from .agent import Mute, Refusing
from .test_stale_aio import connect

VALID = 1.5


class Node(Mute):
    """An agent with the clock of the leases, which moves only when a test says so."""

    def __init__(self) -> None:
        super().__init__(GetQuorum=self._answer)
        self.granted = True
        self.epoch = 1
        self.time = 0.0
        self.delay = 0.0
        """By how much the next answer moves the clock."""
        self.asked = 0

    def _answer(self, request: bytes, _: ServicerContext) -> v1.GetQuorumResponse:
        granted = self.granted and not v1.GetQuorumRequest.FromString(request).probe
        quorum = v1.Quorum(granted=granted, epoch=self.epoch, valid_duration=duration(VALID, "valid"))
        if delay := self.delay:
            self.time, self.delay = self.time + delay, 0.0
        self.asked += 1
        return v1.GetQuorumResponse(quorum=quorum)


async def waits_for_the_first_endpoint(node: Node) -> None:
    node.granted = False
    with Node() as other:
        async with connect(node, other) as client:
            client._pool.prefer(1)
            waiting = beside(lambda: client.await_quorum("10s"))
            await until(lambda: node.asked >= 2)
            node.time = 10
            with pytest.raises(DeadlineExceeded):
                await ahead(waiting)
            asked, leasing = node.asked, beside(client.await_quorum)
            await until(lambda: node.asked > asked)
            node.granted = True
            assert (await ahead(leasing)).is_valid()
        assert not other.asked


async def counts_from_the_request(node: Node) -> None:
    node.delay = 0.25
    async with connect(node, call_timeout=60) as client:
        promise = await quorum_lease._ask(client._pool, client._pool.key_retry(), 60, io.Stop())
    assert promise == quorum_lease._Promise(VALID, 1)


async def is_renewed_only_with_quorum(node: Node) -> None:
    async with connect(node) as client, await client.await_quorum() as lease:
        node.time, node.epoch = 0.25, 2
        await until(lambda: (lease.left, lease.epoch) == (VALID, 2))
        losing = beside(lease.wait_lost)
        node.granted = False
        asked = node.asked
        await until(lambda: node.asked > asked + 1)
        node.time += 0.25
        await until(lambda: node.asked > asked + 4)
        assert (lease.left, losing.done()) == (VALID - 0.25, False)
        node.time += VALID
        await ahead(losing)
        assert not lease.is_valid()


async def a_late_answer_does_not_revive_it(node: Node) -> None:
    async with connect(node) as client, await client.await_quorum() as lease:
        node.time += 2 * VALID
        lease._extend(quorum_lease._Promise(node.time + VALID, 2))
        assert (lease.is_valid(), lease.epoch) == (False, 1)
        await until(lambda: not client._pool.routines.running)


async def ends_with_close_and_with_its_client(node: Node) -> None:
    async with connect(node) as client:
        for closes_client in (False, True):
            lease = await client.await_quorum()
            losing = beside(lease.wait_lost)
            await (client if closes_client else lease).close()
            assert not lease.is_valid()
            assert lease._routine._workers[0].is_over
            await ahead(losing)
        with pytest.raises(ClientClosed):
            await client.await_quorum()


async def a_refusal_ends_the_wait(node: Node) -> None:
    with Refusing(StatusCode.UNAUTHENTICATED, "BAD_KEY") as agent:
        async with connect(agent, node, key="secret") as client:
            with pytest.raises(BadKey):
                await client.await_quorum()


@pytest.mark.parametrize(
    "scenario",
    [
        waits_for_the_first_endpoint,
        counts_from_the_request,
        is_renewed_only_with_quorum,
        a_late_answer_does_not_revive_it,
        ends_with_close_and_with_its_client,
        a_refusal_ends_the_wait,
    ],
    ids=lambda s: s.__name__,
)
def test_aio(scenario: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    with Node() as node:
        monkeypatch.setattr(quorum_lease, "now", lambda: node.time)
        run(lambda _: scenario(node), [])
