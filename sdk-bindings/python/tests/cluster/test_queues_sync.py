# Made from tests/cluster/test_queues_aio.py by tools/make_sync.py. Do not edit.
"""Calls that give up waiting for a lock, an election or a barrier, and locks of one session, which wait for each other."""

import time

import pytest

from quorate import Client, errors

from .sync_tools import ahead, beside, run, sleep


def giving_up_leaves_the_queue(endpoints: list[str]) -> None:
    with (
        Client(endpoints) as client,
        client.open_session() as holder,
        client.open_session() as session,
        client.open_session() as other,
    ):
        held = holder.lock("py/queue")
        held.acquire()
        lock = session.lock("py/queue")
        begun = time.monotonic()
        with pytest.raises(errors.NotGranted, match=r"waited 0\.5 s for the lock 'py/queue'") as caught:
            lock.acquire(timeout=0.5)
        assert time.monotonic() - begun < 1.6
        assert isinstance(caught.value, errors.DeadlineExceeded | TimeoutError)
        assert (caught.value.path, caught.value.limit) == ("py/queue", 0.5)
        assert (client.locks.get("py/queue")).waiting == 0
        held.release()
        assert other.lock("py/queue").try_acquire() is not None, "nobody else has got it"
        assert not lock.is_valid()
        lock.release()
        with pytest.raises(errors.NameNotHeld):
            lock.release()


def a_place_is_kept_when_that_is_asked_for(endpoints: list[str]) -> None:
    with Client(endpoints) as client, client.open_session() as holder, client.open_session() as session:
        held = holder.lock("py/kept")
        held.acquire()
        lock = session.lock("py/kept")
        with pytest.raises(errors.NotGranted):
            lock.acquire(timeout=0.2, keep_place=True)
        assert (client.locks.get("py/kept")).waiting == 1
        held.release()
        assert holder.lock("py/kept").try_acquire() is None
        assert lock.acquire(timeout=10)


def a_candidate_that_gives_up_never_leads(endpoints: list[str]) -> None:
    with Client(endpoints) as client, client.open_session() as holder, client.open_session() as session:
        leader = holder.election("py/candidate", b"first")
        leader.campaign()
        with pytest.raises(errors.NotGranted, match="'py/candidate'"):
            session.election("py/candidate", b"second").campaign(timeout=0.2)
        kept = session.election("py/candidate", b"kept")
        leader.resign()
        assert client.elections.leader("py/candidate") is None
        leader.campaign()
        with pytest.raises(errors.NotGranted):
            kept.campaign(timeout=0.2, keep_place=True)
        leader.resign()
        found = client.elections.leader("py/candidate")
        assert found is not None
        assert found.value == b"kept"


def a_barrier_does_not_count_who_gave_up(endpoints: list[str]) -> None:
    with (
        Client(endpoints) as client,
        client.open_session() as one,
        client.open_session() as two,
        client.open_session() as three,
    ):
        gate = one.barrier("py/three", count=3)
        with pytest.raises(errors.NotGranted, match="barrier 'py/three'"):
            gate.enter(timeout=0.2)
        entering = [beside(session.barrier("py/three", count=3).enter) for session in (two, three)]
        while (client.barriers.get("py/three")).missing != 1:
            sleep(0.01)
        assert not any(entered.done() for entered in entering)
        generation = gate.enter(timeout=10)
        assert [ahead(entered) for entered in entering] == [generation, generation]


def locks_of_one_session_take_turns(endpoints: list[str]) -> None:
    with Client(endpoints) as client, client.open_session() as session, client.open_session() as other:
        one, two = session.lock("py/turns"), session.lock("py/turns")
        first = one.acquire()
        assert one.acquire() == first, "who holds it gets the same token"
        assert two.try_acquire() is None
        with pytest.raises(errors.NotGranted):
            two.acquire(timeout=0.2)
        assert not two.is_valid()
        waiting = beside(two.acquire)
        sleep(0.1)
        one.release()
        second = ahead(waiting)
        assert second > first
        assert two.is_valid()
        assert not one.is_valid()
        assert other.lock("py/turns").try_acquire() is None
        two.release()
        assert other.lock("py/turns").acquire(timeout=2)
        assert (one.is_valid(), two.is_valid()) == (False, False)


def one_at_a_time_is_inside(endpoints: list[str]) -> None:
    with Client(endpoints) as client, client.open_session() as session:
        shared = session.lock("py/inside")
        inside: list[int] = []
        most: list[int] = []

        def work(number: int) -> None:
            with shared if number % 2 else session.lock("py/inside") as lock:
                inside.append(number)
                most.append(len(inside))
                assert lock.is_valid()
                sleep(0.02)
                inside.remove(number)

        def begin(number: int) -> object:
            return beside(lambda: work(number))

        for begun in [begin(number) for number in range(6)]:
            ahead(begun)  # type: ignore[arg-type]
        assert most == [1] * 6


def the_last_who_shares_releases(endpoints: list[str]) -> None:
    with Client(endpoints) as client, client.open_session() as session, client.open_session() as other:
        one, two = session.lock("py/shared", mode="shared"), session.lock("py/shared", mode="shared")
        assert one.acquire() == two.acquire()
        one.release()
        assert (one.is_valid(), two.is_valid()) == (False, True)
        writer = other.lock("py/shared")
        assert writer.try_acquire() is None
        two.release()
        assert writer.try_acquire() is not None


def a_closed_session_takes_nothing(endpoints: list[str]) -> None:
    with Client(endpoints) as client, client.open_session() as other, other.lock("py/closed/held"):
        session = client.open_session()
        one, two = session.lock("py/closed"), session.lock("py/closed")
        one.acquire()
        waiting = [beside(two.acquire), beside(session.lock("py/closed/held").acquire)]
        while not (client.locks.get("py/closed/held")).waiting:
            sleep(0.01)
        session.close()
        session.close()
        for waited in waiting:
            with pytest.raises(errors.SessionEnded):
                ahead(waited)
        with pytest.raises(errors.SessionEnded) as caught:
            session.lock("py/closed").acquire()
        assert caught.value.answer.endpoint == "", "no agent was asked"


def what_a_task_has_acquired_its_with_takes_over(endpoints: list[str]) -> None:
    with Client(endpoints) as client, client.open_session() as session:
        lock = session.lock("py/over")
        lock.acquire(timeout=5)
        with lock:
            assert lock.is_valid()
        assert not lock.is_valid()
        session.lock("py/over").acquire()
        session.lock("py/over").release()
        assert (client.locks.get("py/over")).holder_count == 0
        with lock:
            lock.release()
            assert not lock.is_valid()
            lock.acquire()
        assert (client.locks.get("py/over")).holder_count == 0
        with pytest.raises(errors.NameNotHeld), lock:
            lock.release()


def who_gave_up_releases_nobody_else(endpoints: list[str]) -> None:
    with Client(endpoints) as client, client.open_session() as session:
        one, two = session.lock("py/cleanup"), session.lock("py/cleanup")
        one.acquire()
        with pytest.raises(errors.NotGranted):
            two.acquire(timeout=0.1)
        two.release()
        with pytest.raises(errors.NameNotHeld):
            two.release()
        assert one.is_valid()
        assert (client.locks.get("py/cleanup")).holder_count == 1


def closing_a_client_ends_what_waits(endpoints: list[str]) -> None:
    with Client(endpoints) as other, other.open_session() as holder, holder.lock("py/ends"):
        client = Client(endpoints)
        session = client.open_session(ttl=1)
        waiting = beside(session.lock("py/ends").acquire)
        while not (other.locks.get("py/ends")).waiting:
            sleep(0.01)
        client.close()
        with pytest.raises(errors.ClientClosed):
            ahead(waiting)
        session.detach()


def the_cases_that_users_have_met(endpoints: list[str]) -> None:
    with (
        Client(endpoints[:1]) as client,
        client.open_session(ttl=10) as session,
        client.open_session(ttl=10) as other,
        client.open_session(ttl=10) as holder,
    ):
        one, two = session.lock("py/x"), session.lock("py/x")
        one.acquire()
        with pytest.raises(TimeoutError):
            two.acquire(timeout=0.5)
        one.release()
        assert other.lock("py/x").acquire(timeout=2)
        assert not two.is_valid()
        held = holder.lock("py/y")
        held.acquire()
        lock = session.lock("py/y")
        with pytest.raises(TimeoutError):
            lock.acquire(timeout=1)
        held.release()
        assert other.lock("py/y").try_acquire() is not None
        assert not lock.is_valid()


def who_does_not_want_to_wait_gets_what_is_free(endpoints: list[str]) -> None:
    with Client(endpoints) as client, client.open_session() as session, client.open_session() as other:
        assert session.lock("py/free").acquire(timeout=0)
        assert session.election("py/free-election").campaign(timeout=0)
        with pytest.raises(errors.NotGranted):
            other.lock("py/free").acquire(timeout=0)
        for rival in (session, other):
            with pytest.raises(errors.NotGranted, match="waited 0 s"):
                rival.election("py/free-election").campaign(timeout=0)


@pytest.mark.parametrize(
    "scenario",
    [
        giving_up_leaves_the_queue,
        a_place_is_kept_when_that_is_asked_for,
        a_candidate_that_gives_up_never_leads,
        a_barrier_does_not_count_who_gave_up,
        locks_of_one_session_take_turns,
        one_at_a_time_is_inside,
        the_last_who_shares_releases,
        a_closed_session_takes_nothing,
        what_a_task_has_acquired_its_with_takes_over,
        who_gave_up_releases_nobody_else,
        closing_a_client_ends_what_waits,
        the_cases_that_users_have_met,
        who_does_not_want_to_wait_gets_what_is_free,
    ],
    ids=lambda s: s.__name__,
)
def test_sync(scenario, endpoints: list[str]) -> None:  # type: ignore[no-untyped-def]
    run(scenario, endpoints)
