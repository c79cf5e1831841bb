//! Nobody fails silently (B5).

use super::*;

#[test]
fn b5_a_death_reaches_those_that_wait_and_once_those_that_come_later() {
    let mut fixture = Fixture::new();
    let [a, b, c] = fixture.sessions();
    fixture.meet(&[(a, "a"), (b, "b"), (c, "c")], &count(3)).unwrap();
    fixture.meet(&[(a, "a"), (b, "b")], &count(3)).unwrap();
    fixture.expire(a);
    let error = (AbortReason::Departed(a), [absent("a", Absence::Died), absent("c", Absence::Late)].concat());
    assert_eq!(broken(fixture.retry(b, &count(3).named("b"))), error);
    assert_eq!(broken(fixture.meet(&[(c, "c")], &count(3))), error);
    assert_eq!(waits(fixture.meet(&[(c, "c")], &count(3))), 3);
}

#[test]
fn b5_a_deadline_names_the_missing() {
    let timed = |entrance: Entrance| entrance.with_plan(|plan| plan.deadline = Some(SECOND));
    let mut fixture = Fixture::new();
    let ([a, b], members) = (fixture.sessions(), timed(entrance(Parties::Members { labels: vec![] })));
    fixture.arrive(a, &members).unwrap();
    fixture.arrive(b, &Entrance { node: node("n2"), ..members.clone() }).unwrap();
    fixture.fire(BarrierTimer::Deadline);
    assert_eq!(broken(fixture.retry(a, &members)), (AbortReason::Overdue, absent("n3", Absence::Late)));

    fixture.meet(&[(a, "a"), (b, "b")], &timed(count(2))).unwrap();
    fixture.expire(b);
    waits(fixture.meet(&[(a, "a")], &timed(count(2))));
    fixture.fire(BarrierTimer::Deadline);
    assert_eq!(broken(fixture.retry(a, &timed(count(2)).named("a"))).1, absent("b", Absence::Died));
}

#[test]
fn b5_a_lost_member_is_named_in_the_error_or_the_result() {
    for departure in [Departure::Abort, Departure::Shrink] {
        let mut fixture = Fixture::new();
        let [a] = fixture.sessions();
        let members = entrance(Parties::Members { labels: vec![] }).with_plan(|plan| plan.departure = departure);
        fixture.apply(begin(&[member("n1", "a"), member("n2", "b")])).unwrap();
        fixture.arrive(a, &members).unwrap();
        fixture.apply(begin(&[member("n1", "a")])).unwrap();
        let answer = fixture.retry(a, &members);
        let named = if departure == Departure::Abort { broken(answer).1 } else { listed(&result(answer).absent) };
        assert_eq!(named, absent("n2", Absence::Died));
    }
}

#[test]
fn b5_a_worker_aborts_between_generations_and_a_stranger_cannot() {
    let mut fixture = Fixture::new();
    let [a, b, stranger] = fixture.sessions();
    fixture.meet(&[(a, "a"), (b, "b")], &count(2)).unwrap();
    assert_eq!(fixture.abort(stranger), Err(Denial::NotThere));
    assert_eq!(fixture.abort(a), Ok(Done::Aborted { generation: 2 }));
    let (reason, named) = broken(fixture.meet(&[(b, "b")], &count(2)));
    assert_eq!((reason, &named[..1]), (AbortReason::Requested("why".into()), &absent("a", Absence::Aborted)[..]));
    waits(fixture.meet(&[(a, "a")], &count(2)));
}

#[test]
fn b5_a_failure_inside_fails_the_exit_of_those_that_wait_and_those_that_still_work() {
    for dies in [true, false] {
        let mut fixture = Fixture::new();
        let ([a, b, c], double) = (fixture.sessions(), count(3).with_plan(|plan| plan.double = true));
        fixture.meet(&[(a, "a"), (b, "b"), (c, "c")], &double).unwrap();
        waits(fixture.leave(b, "b"));
        if dies {
            fixture.expire(a)
        } else {
            drop(fixture.abort(a).unwrap())
        }
        let culprit = absent("a", if dies { Absence::Died } else { Absence::Aborted });
        assert_eq!(broken(fixture.leave(b, "b")).1[..1], culprit);
        assert_eq!(broken(fixture.leave(c, "c")).1[..1], culprit);
        let [restarted] = fixture.sessions();
        assert_eq!(result(fixture.meet(&[(restarted, "a"), (b, "b"), (c, "c")], &double.at(1))).generation, 1);
    }
}

#[test]
fn b5_an_exit_that_goes_on_and_a_withdrawal_name_the_missing() {
    let mut fixture = Fixture::new();
    let double = count(2).with_plan(|plan| (plan.double, plan.departure) = (true, Departure::Wait));
    let ([a, b], leave) = (fixture.sessions(), Act::Leave { path: path("barrier") });
    fixture.meet(&[(a, "a"), (b, "b")], &double).unwrap();
    fixture.expire(a);
    let exit = fixture.leave(b, "b");
    fixture.meet(&[(b, "b")], &double).unwrap();
    for answer in [exit, fixture.request(Some(b), None, leave)] {
        assert!(matches!(answer, Ok(Done::Left { absent: named, .. }) if listed(&named) == absent("a", Absence::Died)));
    }
}

#[test]
fn b5_two_failures_in_one_generation_break_only_that_one() {
    let mut fixture = Fixture::new();
    let ([a, b], double) = (fixture.sessions(), count(2).with_plan(|plan| plan.double = true));
    fixture.meet(&[(a, "a"), (b, "b")], &double).unwrap();
    assert_eq!([a, b].map(|session| fixture.abort(session)), [1, 1].map(|generation| Ok(Done::Aborted { generation })));
    assert_eq!(result(fixture.meet(&[(a, "a"), (b, "b")], &double)).generation, 2);
}

#[test]
fn b5_a_name_that_would_wait_alone_hears_of_a_break_unless_all_have_ended() {
    let mut fixture = Fixture::new();
    let [a, b, later, last] = fixture.sessions();
    fixture.meet(&[(a, "a"), (b, "b")], &count(4)).unwrap();
    fixture.expire(a);
    assert_eq!(broken(fixture.meet(&[(later, "c")], &count(4))).0, AbortReason::Departed(a));
    fixture.close(b);
    waits(fixture.meet(&[(last, "d")], &count(4)));

    let mut fixture = Fixture::new();
    let [a, b, restarted] = fixture.sessions();
    fixture.meet(&[(a, "a"), (b, "b")], &count(2)).unwrap();
    fixture.abort(a).unwrap();
    broken(fixture.meet(&[(restarted, "b")], &count(2).at(2)));
    result(fixture.meet(&[(restarted, "b"), (a, "a")], &count(2).at(2)));
}

#[test]
fn b5_the_retry_of_a_call_that_lost_its_agent_hears_of_the_break() {
    let mut fixture = Fixture::new();
    let ([lost, other, retry], call) = (fixture.sessions(), count(3).call("id"));
    fixture.arrive(lost, &call).unwrap();
    fixture.arrive(other, &count(3)).unwrap();
    fixture.expire(lost);
    assert_eq!(broken(fixture.arrive(retry, &call)).0, AbortReason::Departed(lost));
}

#[test]
fn b5_an_exit_names_only_those_inside_and_a_restarted_participant_gets_it_again() {
    let mut fixture = Fixture::new();
    let ([a, b, outsider, restarted], double) = (fixture.sessions(), count(2).with_plan(|plan| plan.double = true));
    fixture.meet(&[(a, "a"), (b, "b"), (outsider, "c")], &double).unwrap();
    fixture.close(outsider);
    fixture.leave(a, "a").unwrap();
    let left = Ok(Done::Left { generation: 1, absent: Absences::default() });
    assert_eq!(fixture.leave(b, "b"), left);
    result(fixture.meet(&[(restarted, "a")], &double.at(1)));
    assert_eq!(fixture.leave(restarted, "again"), left);
}
