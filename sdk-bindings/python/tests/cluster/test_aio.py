"""A client. All its tasks must have ended after the test."""

import contextlib
import threading
import time
from collections.abc import AsyncIterator

import pytest

from quorate import ClientOptions, Loss, Token, errors, v1
from quorate.aio import Client

from .aio_tools import ahead, beside, run, sleep


@contextlib.asynccontextmanager
async def connected(endpoints: list[str]) -> AsyncIterator[Client]:
    """A client. Nothing of it may be left running after the test."""
    before = set(threading.enumerate())
    async with Client(endpoints) as client:
        yield client
    left = [thread.name for thread in set(threading.enumerate()) - before if thread.name.startswith("quorate ")]
    assert left == [], "no thread is left"


async def reads(endpoints: list[str]) -> None:
    async with connected(endpoints) as client:
        view = await client.membership.view()
        assert [member.node_name for member in view.view.members] == ["n1", "n2", "n3"]
        assert sorted([node.node_name async for node in client.membership.nodes()]) == ["n1", "n2", "n3"]
        assert (await client.membership.node("n2")).node_name == "n2"
        with pytest.raises(errors.NodeNotFound) as caught:
            await client.membership.node("n9")
        assert caught.value.reason == "NODE_NOT_FOUND"
        quorum = await client.quorum.get()
        assert quorum.quorum.granted
        assert quorum.quorum.epoch > 0
        assert (await client.agent()).header.node_name in ("n1", "n2", "n3")
        settings = await client.call(
            lambda stubs, timeout: stubs.admin.ListSettings(v1.ListSettingsRequest(), timeout=timeout)
        )
        assert settings.header.cluster_id == view.header.cluster_id
        async with client.recovery.watch() as watch:
            assert (await watch.__anext__()).HasField("recovery")
        assert [node.node_name for node in (await client.recovery.get()).nodes] == ["n1", "n2", "n3"]


async def levels(endpoints: list[str]) -> None:
    unknown = "names no level that this agent knows"
    async with Client(ClientOptions(endpoints, at="nowhere")) as client, client.events.watch() as watch:
        with pytest.raises(errors.BadRequest, match=unknown):
            await client.membership.view()
        with pytest.raises(errors.BadRequest, match=unknown):
            await watch.__anext__()


async def sessions(endpoints: list[str]) -> None:
    async with connected(endpoints) as client:
        session = await client.open_session(ttl=1.5, label="kept", group="g")
        opened = time.monotonic()
        assert session.is_valid()
        assert 0 < session.left <= 1.5
        known = await client.sessions.get(session.id)
        assert (known.label, known.group) == ("kept", "g")
        assert session.id in [known.session_id async for known in client.sessions.list()]
        while time.monotonic() < opened + 3:
            assert session.is_valid(), "it is kept alive"
            await sleep(0.05)
        losses: list[Loss] = []
        session.on_lost(losses.append)
        lock = session.lock("py/sessions")
        token = await lock.acquire()
        secret = await session.detach()
        assert not session.is_valid(), "who has given it away may not act"
        async with await client.resume_session(secret) as again:
            assert again.id == session.id
            assert await again.lock("py/sessions").acquire() == token, "it still holds what it held"
        assert losses == [], "closing is no loss"
        with pytest.raises(errors.SessionEnded):
            await client.resume_session(secret)
        with pytest.raises(errors.BadRequest):
            await client.open_session(ttl=0.1)


async def lost(endpoints: list[str]) -> None:
    async with connected(endpoints) as client, connected(endpoints) as other:
        session = await client.open_session(ttl=3)
        losses: list[Loss] = []
        session.on_lost(losses.append)
        lock = session.lock("py/lost")
        await lock.acquire()
        request = v1.CloseSessionRequest(session=session.token)
        await other.call(lambda stubs, timeout: stubs.sessions.CloseSession(request, timeout=timeout))
        loss = await session.wait_lost()
        assert isinstance(loss.error, errors.SessionEnded)
        assert not session.is_valid()
        assert not lock.is_valid()
        while not losses:
            await sleep(0.01)
        assert losses == [loss]
        with pytest.raises(errors.SessionEnded):
            await lock.release()
        await session.close()


async def locks(endpoints: list[str]) -> None:
    async with connected(endpoints) as client, await client.open_session() as one, await client.open_session() as two:
        async with one.lock("py/lock") as lock:
            assert lock.is_valid()
            first = lock.token
            assert first is not None
            other = two.lock("py/lock")
            assert await other.try_acquire() is None
            with pytest.raises(errors.DeadlineExceeded):
                await other.acquire(timeout=0.2, keep_place=True)
            assert (await client.locks.get("py/lock")).waiting == 1, "the place in the queue stays"
            waiting = beside(other.acquire)
            assert not other.is_valid()
        second = await ahead(waiting)
        assert isinstance(second, Token)
        assert second > first
        with pytest.raises(errors.NameNotHeld):
            await one.lock("py/lock").release()
        await other.release()
        with pytest.raises(ZeroDivisionError):
            async with one.lock("py/lock"):
                raise ZeroDivisionError
        assert await other.try_acquire() is not None, "an error releases it as well"


async def elections(endpoints: list[str]) -> None:
    async with connected(endpoints) as client, await client.open_session() as one, await client.open_session() as two:
        assert await client.elections.leader("py/election") is None
        async with client.elections.observe("py/election") as watch, one.election("py/election", b"one") as election:
            assert election.is_leader()
            waiting = beside(two.election("py/election", b"two").campaign)
            await election.proclaim(b"still one")
            leader = await client.elections.leader("py/election")
            assert leader is not None
            assert leader.value == b"still one"
            assert (await watch.__anext__()).WhichOneof("message") is not None
        assert await ahead(waiting)
        leader = await client.elections.leader("py/election")
        assert leader is not None
        assert leader.value == b"two"


async def barriers(endpoints: list[str]) -> None:
    async with connected(endpoints) as client, await client.open_session() as one, await client.open_session() as two:
        gate = one.barrier("py/gate", count=2, double=True)
        with pytest.raises(errors.DeadlineExceeded):
            await gate.enter(timeout=0.2, keep_place=True)
        assert (await client.barriers.get("py/gate")).missing == 1
        other = two.barrier("py/gate", count=2, double=True)
        generation = await other.enter(timeout=10)
        assert await gate.enter(timeout=10) == generation, "the same call takes its place up again"
        leaving = beside(other.leave)
        assert await gate.leave(timeout=10) == generation
        assert await ahead(leaving) == generation
        entering = beside(lambda: gate.enter(keep_place=True))
        while "py/gate" not in [known.path async for known in client.barriers.list("py/") if known.arrived_session_ids]:
            await sleep(0.01)
        await gate.abort("enough")
        with pytest.raises(errors.BarrierBroken) as caught:
            await ahead(entering)
        assert caught.value.metadata["why"] == "aborted"
        with pytest.raises(errors.NotGranted):
            await gate.enter(timeout=0.2)


async def names(endpoints: list[str]) -> None:
    async with connected(endpoints) as client, await client.open_session() as session:
        async with client.names.watch("py/names/") as watch:
            snapshot = await watch.__anext__()
            assert snapshot.snapshot.reason == v1.SNAPSHOT_REASON_START
            bound = await session.bind("py/names/a", b"1", expected_revision=0)
            message = await watch.__anext__()
            assert (message.bound.path, message.bound.value) == ("py/names/a", b"1")
            cursor = watch.cursor
        with pytest.raises(errors.NameChanged):
            await session.bind("py/names/a", b"2", expected_revision=0)
        await session.bind("py/names/a", b"2", expected_revision=bound.modified_revision)
        assert [binding.value for binding in await client.names.get("py/names/a")] == [b"2"]
        await session.unbind("py/names/a")
        async with client.names.watch("py/names/", cursor=cursor) as watch:
            assert (await watch.__anext__()).bound.value == b"2", "it goes on after its cursor"
            assert (await watch.__anext__()).unbound.binding.path == "py/names/a"
        async with client.names.watch("py/", cursor="nonsense") as watch:
            with pytest.raises(errors.BadCursor):
                await watch.__anext__()
        async with client.events.watch(kinds=[v1.EVENT_KIND_NAME], path_prefix="py/names/") as events:
            assert (await events.__anext__()).HasField("snapshot")


async def values(endpoints: list[str]) -> None:
    async with connected(endpoints) as client, await client.open_session() as session:
        assert await client.values.get("py/values/a") is None
        async with client.values.watch("py/values/") as watch:
            assert (await watch.__anext__()).snapshot.reason == v1.SNAPSHOT_REASON_START
            revision = await client.values.put("py/values/a", b"1", expected_revision=0)
            put = (await watch.__anext__()).put
            assert (put.path, put.value, put.modified_revision) == ("py/values/a", b"1", revision)
        with pytest.raises(errors.ValueChanged) as caught:
            await client.values.put("py/values/a", b"2", expected_revision=0)
        assert caught.value.metadata["modified_revision"] == str(revision)
        with pytest.raises(errors.ValueChanged):
            await client.values.put("py/values/a", b"2", older_than="1h")
        lock = session.lock("py/values")
        with pytest.raises(errors.NameNotHeld):
            lock.condition()
        async with lock:
            held = lock.condition()
            await client.values.change(put={"py/values/b": b"2", "py/values/c": b"3"}, conditions=[held])
        with pytest.raises(errors.NameNotHeld):
            await client.values.delete("py/values/b", conditions=[held])
        known = [(value.path, value.value) async for value in client.values.list("py/values/")]
        assert known == [("py/values/a", b"1"), ("py/values/b", b"2"), ("py/values/c", b"3")]
        bare = [(value.path, value.value) async for value in client.values.list("py/values/b", paths_only=True)]
        assert bare == [("py/values/b", b"")]
        assert (await client.values.change(delete=["py/values/a", "py/values/b"])).changed == 2
        assert await client.values.delete("py/values/c")
        assert not await client.values.delete("py/values/c")
        assert await client.values.first_in_period("py/values/job", "1h", "one")
        assert not await client.values.first_in_period("py/values/job", "1h", "two")
        assert await client.values.delete("py/values/job"), "the job failed"
        assert await client.values.first_in_period("py/values/job", "1h", "two")
        await client.values.delete("py/values/job")


async def ended(endpoints: list[str]) -> None:
    async with connected(endpoints) as client, await client.open_session() as other:
        session = await client.open_session()
        await session.lock("py/ended").acquire()
        await client.end_session(session.id)
        assert isinstance((await session.wait_lost()).error, errors.SessionEnded)
        await client.end_reservation("py/ended")
        assert await other.lock("py/ended").try_acquire() is not None
        await session.close()


async def open_barriers(endpoints: list[str]) -> None:
    async with connected(endpoints) as client, await client.open_session() as one, await client.open_session() as two:
        gate = one.barrier("py/open", count=1, stays_open=True, participant="one")
        passed = await gate.enter()
        late = two.barrier("py/open", count=1, stays_open=True)
        assert await late.enter(timeout=10) == passed, "it stays open"
        await late.abort("closed")
        again = two.barrier("py/open", count=1, stays_open=True, participant="one")
        assert await again.enter(generation=passed) == passed, "that one was passed"
        assert await again.enter(generation=passed + 1) == passed + 1
        await again.abort("over")


async def meetings(endpoints: list[str]) -> None:
    async with connected(endpoints) as client, await client.open_session() as one, await client.open_session() as two:
        gate, other = (
            session.barrier("py/meeting", least=1, most=2, last_call="1m", double=True, participant=name)
            for session, name in ((one, "one"), (two, "two"))
        )
        meeting = beside(lambda: other.meet(b"2", rank_only=True))
        mine, theirs = await gate.meet(b"1"), await ahead(meeting)
        assert mine.rank is not None
        assert theirs.rank is not None
        assert (mine.values[mine.rank], mine.values[theirs.rank], theirs.values) == (b"1", b"2", [])
        assert (mine.size, mine.token) == (2, theirs.token)
        with pytest.raises(errors.DeadlineExceeded, match=r"not all participants have left; still inside: two$"):
            await gate.leave(timeout=0.5)
        await other.leave()
        await gate.leave()
        with pytest.raises(errors.NotGranted, match=r"missing: two$"):
            await gate.meet(timeout=0.5)
        meeting = beside(other.meet)
        assert (await gate.meet()).token > mine.token
        await ahead(meeting)
        await two.close()
        left = await gate.leave_with_result()
        assert [(absent.name, absent.reason) for absent in left.absent] == [("two", v1.ABSENCE_REASON_LEFT)]


async def nobody(_: list[str]) -> None:
    async with connected(["127.0.0.1:1", "127.0.0.1:2"]) as client:
        with pytest.raises(errors.Unavailable) as caught:
            await client.membership.view()
        assert [tried.endpoint for tried in caught.value.tried] == ["127.0.0.1:1", "127.0.0.1:2"]
        watch = client.membership.watch(give_up_after=0.3)
        with pytest.raises(errors.Unavailable):
            await watch.__anext__()
        await watch.close()


async def over_many(endpoints: list[str]) -> None:
    async with connected(["127.0.0.1:1", *endpoints]) as client:
        assert (await client.membership.view()).view.members
        async with client.membership.watch() as watch:
            assert (await watch.__anext__()).HasField("snapshot")
            assert watch.endpoint == endpoints[0]


@pytest.mark.parametrize(
    "scenario",
    [
        reads,
        levels,
        sessions,
        lost,
        locks,
        elections,
        barriers,
        names,
        values,
        ended,
        open_barriers,
        meetings,
        nobody,
        over_many,
    ],
    ids=lambda s: s.__name__,
)
def test_aio(scenario, endpoints: list[str]) -> None:  # type: ignore[no-untyped-def]
    run(scenario, endpoints)
