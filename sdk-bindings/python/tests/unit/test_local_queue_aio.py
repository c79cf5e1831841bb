"""The queues among the lock objects of one session."""

import pytest

from quorate._aio.local_queue import Hold, LocalQueues
from quorate.errors import DeadlineExceeded, NotGranted

from ..cluster.aio_tools import ahead, beside, run, sleep

KEY = ("lock", "a")


async def first_come_first_served(_: list[str]) -> None:
    queues = LocalQueues(lambda: None)
    served: list[str] = []

    def begin(name: str, shares: bool) -> tuple[Hold, object]:
        hold = Hold(KEY, name, shares=shares)

        async def enter() -> None:
            assert await queues.enter(hold, None)
            served.append(name)

        return hold, beside(enter)

    first = Hold(KEY, "first")
    assert await queues.enter(first, 0)
    holds = []
    for name, shares in (("reader", True), ("another reader", True), ("writer", False), ("late reader", True)):
        holds.append(begin(name, shares)[0])
        while len(queues._waiting.get(KEY, ())) < len(holds):
            await sleep(0.001)
    assert served == []
    assert queues.end(first)
    await sleep(0.01)
    assert served == [], "its release is not confirmed"
    queues.leave(first)
    while len(served) < 2:
        await sleep(0.001)
    assert sorted(served) == ["another reader", "reader"]
    assert not queues.end(holds[0]), "another one shares it"
    assert queues.end(holds[1])
    queues.leave(holds[1])
    while len(served) < 3:
        await sleep(0.001)
    assert served[2] == "writer"
    queues.leave(holds[2])
    while len(served) < 4:
        await sleep(0.001)
    queues.leave(holds[3])
    assert (queues._waiting, queues._inside) == ({}, {}), "nothing is kept of a path that is not in use"


async def a_timeout_says_what_was_in_the_way(_: list[str]) -> None:
    queues = LocalQueues(lambda: None)
    held, late = Hold(KEY, "held"), Hold(KEY, "late")
    assert await queues.enter(held, None)
    waiting = beside(lambda: queues.enter(late, 0.05))
    assert not await ahead(waiting)
    assert type(queues.timed_out(late, 0.05)) is NotGranted
    held.unanswered = queues.end(held)
    assert type(queues.timed_out(late, 0.05)) is DeadlineExceeded


@pytest.mark.parametrize(
    "scenario", [first_come_first_served, a_timeout_says_what_was_in_the_way], ids=lambda s: s.__name__
)
def test_aio(scenario) -> None:  # type: ignore[no-untyped-def]
    run(scenario, [])
