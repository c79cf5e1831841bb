# Made from tests/cluster/test_aio.py by tools/make_sync.py. Do not edit.
"""A client. All its tasks must have ended after the test."""

import contextlib
import threading
import time
from collections.abc import Iterator

import pytest

from quorate import Client, ClientOptions, Loss, Token, errors, v1

from .sync_tools import ahead, beside, run, sleep


@contextlib.contextmanager
def connected(endpoints: list[str]) -> Iterator[Client]:
    """A client. Nothing of it may be left running after the test."""
    before = set(threading.enumerate())
    with Client(endpoints) as client:
        yield client
    left = [thread.name for thread in set(threading.enumerate()) - before if thread.name.startswith("quorate ")]
    assert left == [], "no thread is left"


def reads(endpoints: list[str]) -> None:
    with connected(endpoints) as client:
        view = client.membership.view()
        assert [member.node_name for member in view.view.members] == ["n1", "n2", "n3"]
        assert sorted([node.node_name for node in client.membership.nodes()]) == ["n1", "n2", "n3"]
        assert (client.membership.node("n2")).node_name == "n2"
        with pytest.raises(errors.NodeNotFound) as caught:
            client.membership.node("n9")
        assert caught.value.reason == "NODE_NOT_FOUND"
        quorum = client.quorum.get()
        assert quorum.quorum.granted
        assert quorum.quorum.epoch > 0
        assert (client.agent()).header.node_name in ("n1", "n2", "n3")
        settings = client.call(lambda stubs, timeout: stubs.admin.ListSettings(v1.ListSettingsRequest(), timeout=timeout))
        assert settings.header.cluster_id == view.header.cluster_id
        with client.recovery.watch() as watch:
            assert (watch.__next__()).HasField("recovery")
        assert [node.node_name for node in (client.recovery.get()).nodes] == ["n1", "n2", "n3"]


def levels(endpoints: list[str]) -> None:
    unknown = "names no level that this agent knows"
    with Client(ClientOptions(endpoints, at="nowhere")) as client, client.events.watch() as watch:
        with pytest.raises(errors.BadRequest, match=unknown):
            client.membership.view()
        with pytest.raises(errors.BadRequest, match=unknown):
            watch.__next__()


def sessions(endpoints: list[str]) -> None:
    with connected(endpoints) as client:
        session = client.open_session(ttl=1.5, label="kept", group="g")
        opened = time.monotonic()
        assert session.is_valid()
        assert 0 < session.left <= 1.5
        known = client.sessions.get(session.id)
        assert (known.label, known.group) == ("kept", "g")
        assert session.id in [known.session_id for known in client.sessions.list()]
        while time.monotonic() < opened + 3:
            assert session.is_valid(), "it is kept alive"
            sleep(0.05)
        losses: list[Loss] = []
        session.on_lost(losses.append)
        lock = session.lock("py/sessions")
        token = lock.acquire()
        secret = session.detach()
        assert not session.is_valid(), "who has given it away may not act"
        with client.resume_session(secret) as again:
            assert again.id == session.id
            assert again.lock("py/sessions").acquire() == token, "it still holds what it held"
        assert losses == [], "closing is no loss"
        with pytest.raises(errors.SessionEnded):
            client.resume_session(secret)
        with pytest.raises(errors.BadRequest):
            client.open_session(ttl=0.1)


def lost(endpoints: list[str]) -> None:
    with connected(endpoints) as client, connected(endpoints) as other:
        session = client.open_session(ttl=3)
        losses: list[Loss] = []
        session.on_lost(losses.append)
        lock = session.lock("py/lost")
        lock.acquire()
        request = v1.CloseSessionRequest(session=session.token)
        other.call(lambda stubs, timeout: stubs.sessions.CloseSession(request, timeout=timeout))
        loss = session.wait_lost()
        assert isinstance(loss.error, errors.SessionEnded)
        assert not session.is_valid()
        assert not lock.is_valid()
        while not losses:
            sleep(0.01)
        assert losses == [loss]
        with pytest.raises(errors.SessionEnded):
            lock.release()
        session.close()


def locks(endpoints: list[str]) -> None:
    with connected(endpoints) as client, client.open_session() as one, client.open_session() as two:
        with one.lock("py/lock") as lock:
            assert lock.is_valid()
            first = lock.token
            assert first is not None
            other = two.lock("py/lock")
            assert other.try_acquire() is None
            with pytest.raises(errors.DeadlineExceeded):
                other.acquire(timeout=0.2, keep_place=True)
            assert (client.locks.get("py/lock")).waiting == 1, "the place in the queue stays"
            waiting = beside(other.acquire)
            assert not other.is_valid()
        second = ahead(waiting)
        assert isinstance(second, Token)
        assert second > first
        with pytest.raises(errors.NameNotHeld):
            one.lock("py/lock").release()
        other.release()
        with pytest.raises(ZeroDivisionError), one.lock("py/lock"):
            raise ZeroDivisionError
        assert other.try_acquire() is not None, "an error releases it as well"


def elections(endpoints: list[str]) -> None:
    with connected(endpoints) as client, client.open_session() as one, client.open_session() as two:
        assert client.elections.leader("py/election") is None
        with client.elections.observe("py/election") as watch, one.election("py/election", b"one") as election:
            assert election.is_leader()
            waiting = beside(two.election("py/election", b"two").campaign)
            election.proclaim(b"still one")
            leader = client.elections.leader("py/election")
            assert leader is not None
            assert leader.value == b"still one"
            assert (watch.__next__()).WhichOneof("message") is not None
        assert ahead(waiting)
        leader = client.elections.leader("py/election")
        assert leader is not None
        assert leader.value == b"two"


def barriers(endpoints: list[str]) -> None:
    with connected(endpoints) as client, client.open_session() as one, client.open_session() as two:
        gate = one.barrier("py/gate", count=2, double=True)
        with pytest.raises(errors.DeadlineExceeded):
            gate.enter(timeout=0.2, keep_place=True)
        assert (client.barriers.get("py/gate")).missing == 1
        other = two.barrier("py/gate", count=2, double=True)
        generation = other.enter(timeout=10)
        assert gate.enter(timeout=10) == generation, "the same call takes its place up again"
        leaving = beside(other.leave)
        assert gate.leave(timeout=10) == generation
        assert ahead(leaving) == generation
        entering = beside(lambda: gate.enter(keep_place=True))
        while "py/gate" not in [known.path for known in client.barriers.list("py/") if known.arrived_session_ids]:
            sleep(0.01)
        gate.abort("enough")
        with pytest.raises(errors.BarrierBroken) as caught:
            ahead(entering)
        assert caught.value.metadata["why"] == "aborted"
        with pytest.raises(errors.NotGranted):
            gate.enter(timeout=0.2)


def names(endpoints: list[str]) -> None:
    with connected(endpoints) as client, client.open_session() as session:
        with client.names.watch("py/names/") as watch:
            snapshot = watch.__next__()
            assert snapshot.snapshot.reason == v1.SNAPSHOT_REASON_START
            bound = session.bind("py/names/a", b"1", expected_revision=0)
            message = watch.__next__()
            assert (message.bound.path, message.bound.value) == ("py/names/a", b"1")
            cursor = watch.cursor
        with pytest.raises(errors.NameChanged):
            session.bind("py/names/a", b"2", expected_revision=0)
        session.bind("py/names/a", b"2", expected_revision=bound.modified_revision)
        assert [binding.value for binding in client.names.get("py/names/a")] == [b"2"]
        session.unbind("py/names/a")
        with client.names.watch("py/names/", cursor=cursor) as watch:
            assert (watch.__next__()).bound.value == b"2", "it goes on after its cursor"
            assert (watch.__next__()).unbound.binding.path == "py/names/a"
        with client.names.watch("py/", cursor="nonsense") as watch, pytest.raises(errors.BadCursor):
            watch.__next__()
        with client.events.watch(kinds=[v1.EVENT_KIND_NAME], path_prefix="py/names/") as events:
            assert (events.__next__()).HasField("snapshot")


def values(endpoints: list[str]) -> None:
    with connected(endpoints) as client, client.open_session() as session:
        assert client.values.get("py/values/a") is None
        with client.values.watch("py/values/") as watch:
            assert (watch.__next__()).snapshot.reason == v1.SNAPSHOT_REASON_START
            revision = client.values.put("py/values/a", b"1", expected_revision=0)
            put = (watch.__next__()).put
            assert (put.path, put.value, put.modified_revision) == ("py/values/a", b"1", revision)
        with pytest.raises(errors.ValueChanged) as caught:
            client.values.put("py/values/a", b"2", expected_revision=0)
        assert caught.value.metadata["modified_revision"] == str(revision)
        with pytest.raises(errors.ValueChanged):
            client.values.put("py/values/a", b"2", older_than="1h")
        lock = session.lock("py/values")
        with pytest.raises(errors.NameNotHeld):
            lock.condition()
        with lock:
            held = lock.condition()
            client.values.change(put={"py/values/b": b"2", "py/values/c": b"3"}, conditions=[held])
        with pytest.raises(errors.NameNotHeld):
            client.values.delete("py/values/b", conditions=[held])
        known = [(value.path, value.value) for value in client.values.list("py/values/")]
        assert known == [("py/values/a", b"1"), ("py/values/b", b"2"), ("py/values/c", b"3")]
        bare = [(value.path, value.value) for value in client.values.list("py/values/b", paths_only=True)]
        assert bare == [("py/values/b", b"")]
        assert (client.values.change(delete=["py/values/a", "py/values/b"])).changed == 2
        assert client.values.delete("py/values/c")
        assert not client.values.delete("py/values/c")
        assert client.values.first_in_period("py/values/job", "1h", "one")
        assert not client.values.first_in_period("py/values/job", "1h", "two")
        assert client.values.delete("py/values/job"), "the job failed"
        assert client.values.first_in_period("py/values/job", "1h", "two")
        client.values.delete("py/values/job")


def ended(endpoints: list[str]) -> None:
    with connected(endpoints) as client, client.open_session() as other:
        session = client.open_session()
        session.lock("py/ended").acquire()
        client.end_session(session.id)
        assert isinstance((session.wait_lost()).error, errors.SessionEnded)
        client.end_reservation("py/ended")
        assert other.lock("py/ended").try_acquire() is not None
        session.close()


def open_barriers(endpoints: list[str]) -> None:
    with connected(endpoints) as client, client.open_session() as one, client.open_session() as two:
        gate = one.barrier("py/open", count=1, stays_open=True, participant="one")
        passed = gate.enter()
        late = two.barrier("py/open", count=1, stays_open=True)
        assert late.enter(timeout=10) == passed, "it stays open"
        late.abort("closed")
        again = two.barrier("py/open", count=1, stays_open=True, participant="one")
        assert again.enter(generation=passed) == passed, "that one was passed"
        assert again.enter(generation=passed + 1) == passed + 1
        again.abort("over")


def meetings(endpoints: list[str]) -> None:
    with connected(endpoints) as client, client.open_session() as one, client.open_session() as two:
        gate, other = (
            session.barrier("py/meeting", least=1, most=2, last_call="1m", double=True, participant=name)
            for session, name in ((one, "one"), (two, "two"))
        )
        meeting = beside(lambda: other.meet(b"2", rank_only=True))
        mine, theirs = gate.meet(b"1"), ahead(meeting)
        assert mine.rank is not None
        assert theirs.rank is not None
        assert (mine.values[mine.rank], mine.values[theirs.rank], theirs.values) == (b"1", b"2", [])
        assert (mine.size, mine.token) == (2, theirs.token)
        with pytest.raises(errors.DeadlineExceeded, match=r"not all participants have left; still inside: two$"):
            gate.leave(timeout=0.5)
        other.leave()
        gate.leave()
        with pytest.raises(errors.NotGranted, match=r"missing: two$"):
            gate.meet(timeout=0.5)
        meeting = beside(other.meet)
        assert (gate.meet()).token > mine.token
        ahead(meeting)
        two.close()
        left = gate.leave_with_result()
        assert [(absent.name, absent.reason) for absent in left.absent] == [("two", v1.ABSENCE_REASON_LEFT)]


def nobody(_: list[str]) -> None:
    with connected(["127.0.0.1:1", "127.0.0.1:2"]) as client:
        with pytest.raises(errors.Unavailable) as caught:
            client.membership.view()
        assert [tried.endpoint for tried in caught.value.tried] == ["127.0.0.1:1", "127.0.0.1:2"]
        watch = client.membership.watch(give_up_after=0.3)
        with pytest.raises(errors.Unavailable):
            watch.__next__()
        watch.close()


def over_many(endpoints: list[str]) -> None:
    with connected(["127.0.0.1:1", *endpoints]) as client:
        assert (client.membership.view()).view.members
        with client.membership.watch() as watch:
            assert (watch.__next__()).HasField("snapshot")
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
def test_sync(scenario, endpoints: list[str]) -> None:  # type: ignore[no-untyped-def]
    run(scenario, endpoints)
