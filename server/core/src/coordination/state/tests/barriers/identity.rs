//! One caller is one participant (B2).

use super::*;

#[test]
fn b2_a_session_that_enters_twice_counts_once() {
    let mut fixture = Fixture::new();
    let [a] = fixture.sessions();
    assert_eq!([waits(fixture.arrive(a, &count(2))), waits(fixture.arrive(a, &count(2)))], [1, 1]);
    assert_eq!(fixture.enter(a, &Entrance { value: [1].into(), ..count(2) }), Err(Denial::OtherValue));
}

#[test]
fn b2_a_call_that_is_repeated_under_another_session_takes_its_place_and_gets_its_result() {
    let mut fixture = Fixture::new();
    let [first, second, other, third] = fixture.sessions();
    let (mine, theirs) = (count(2).call("mine"), count(2).call("theirs"));
    waits(fixture.arrive(first, &mine));
    waits(fixture.arrive(second, &mine));
    assert_eq!(fixture.retry(first, &mine), Err(Denial::NotThere));
    fixture.expire(first);
    fixture.arrive(other, &theirs).unwrap();
    fixture.enter(other, &theirs).unwrap();
    let passed = result(fixture.arrive(second, &mine));
    [second, other].into_iter().for_each(|session| fixture.close(session));
    assert_eq!(fixture.state.barrier("barrier"), None);
    assert_eq!(result(fixture.arrive(third, &mine)), passed, "the response was lost");
}

#[test]
fn b2_anonymous_calls_pass_only_after_each_has_answered_the_roll_call() {
    let mut fixture = Fixture::new();
    let ([lost, repeated, other], call) =
        (fixture.sessions(), count(2).call("").with_plan(|plan| plan.departure = Departure::Wait));
    waits(fixture.arrive(lost, &call));
    assert_eq!(fixture.arrive(repeated, &call), Ok(Done::Called { generation: 1 }));
    waits(fixture.arrive(repeated, &call));
    fixture.expire(lost);
    assert_eq!(fixture.results(), []);
    assert_eq!(fixture.arrive(other, &call), Ok(Done::Called { generation: 1 }));
    waits(fixture.arrive(other, &call));
    assert_eq!(
        fixture.retry(repeated, &call),
        Ok(Done::Called { generation: 1 }),
        "its answer is older than the other"
    );
    assert_eq!(result(fixture.arrive(repeated, &call)).participants().len(), 2);
}

#[test]
fn b2_a_restart_within_a_generation_takes_over_the_place() {
    let mut fixture = Fixture::new();
    let [a, b, restarted, c] = fixture.sessions();
    waits(fixture.meet(&[(a, "w1"), (b, "w2"), (restarted, "w1")], &count(3)));
    fixture.expire(a);
    let passed = result(fixture.meet(&[(c, "w3")], &count(3)));
    assert_eq!(passed.participants()[0].session, restarted);
    assert_eq!(fixture.retry(b, &count(3).named("w2")).map(|done| result(Ok(done))), Ok(passed));
}

#[test]
fn b2_a_restart_between_generations_takes_over_the_place_in_the_group() {
    for is_other_first in [true, false] {
        let mut fixture = Fixture::new();
        let [a, b] = fixture.sessions();
        result(fixture.meet(&[(a, "w0"), (b, "w1")], &group(2)));
        let [restarted] = fixture.sessions();
        let mut workers = [(restarted, "w1"), (a, "w0")];
        workers.rotate_left(usize::from(is_other_first));
        assert_eq!(names(&result(fixture.meet(&workers, &group(2)))), ["w0", "w1"]);
        assert_eq!(fixture.enter(b, &group(2).named("w1")), Err(Denial::OtherGroup));
    }
}

#[test]
fn b2_a_restart_frees_the_other_barriers_of_the_group() {
    let mut fixture = Fixture::new();
    let ([a, b], other) = (fixture.sessions(), Entrance { path: path("other"), ..group(2) });
    result(fixture.meet(&[(a, "w0"), (b, "w1")], &group(2)));
    let [restarted] = fixture.sessions();
    waits(fixture.meet(&[(a, "w0"), (restarted, "w1")], &other));
    result(fixture.arrive(restarted, &group(2).named("w1").at(1)));
    result(fixture.retry(a, &other.named("w0")));
}

#[test]
fn b2_a_restart_inside_a_double_barrier_takes_over_the_place() {
    let mut fixture = Fixture::new();
    let ([a, b, restarted], double) = (fixture.sessions(), count(2).with_plan(|plan| plan.double = true));
    let passed = result(fixture.meet(&[(a, "w1"), (b, "w2")], &double));
    assert_eq!(result(fixture.meet(&[(restarted, "w1")], &double)), passed);
    assert_eq!(fixture.leave(a, "a"), Err(Denial::NotThere));
    assert_eq!(fixture.enter(b, &double.named("w2")), Err(Denial::Inside));
    fixture.expire(a);
    waits(fixture.leave(b, "b"));
    assert_eq!(fixture.leave(restarted, "r"), Ok(Done::Left { generation: 1, absent: Absences::default() }));
}

#[test]
fn b2_a_group_that_waits_for_replacements_passes_after_a_restart_before_the_first_arrival() {
    let mut fixture = Fixture::new();
    let ([a, crashed, restarted], plan) =
        (fixture.sessions(), group(2).with_plan(|plan| plan.departure = Departure::Wait));
    waits(fixture.meet(&[(a, "w0"), (restarted, "w1")], &plan));
    fixture.expire(crashed);
    result(fixture.retry(a, &plan.named("w0")));
}

#[test]
fn b2_a_replaced_session_stays_out_and_a_session_has_one_name() {
    let mut fixture = Fixture::new();
    let [old, b, new] = fixture.sessions();
    fixture.meet(&[(old, "w1"), (b, "w2"), (new, "w1")], &count(2)).unwrap();
    assert_eq!(fixture.meet(&[(old, "w1")], &count(2)), Err(Denial::NotThere));
    assert_eq!(
        fixture.enter(new, &Entrance { participant: "w3".into(), ..count(2).named("w1") }),
        Err(Denial::OtherValue)
    );
}

#[test]
fn b2_a_participant_that_returns_undoes_the_shrinking_for_it() {
    let mut fixture = Fixture::new();
    let ([a, b, again], plan) = (fixture.sessions(), count(3).with_plan(|plan| plan.departure = Departure::Shrink));
    fixture.meet(&[(a, "a"), (b, "b")], &plan).unwrap();
    fixture.expire(b);
    waits(fixture.meet(&[(again, "b")], &plan));
}

#[test]
fn b2_a_participant_that_only_fetches_its_result_is_back() {
    let mut fixture = Fixture::new();
    let ([a, b, again], plan) = (fixture.sessions(), rendezvous(1, 2));
    fixture.meet(&[(a, "a"), (b, "b")], &plan).unwrap();
    fixture.expire(a);
    result(fixture.meet(&[(again, "a")], &plan.at(1)));
    fixture.meet(&[(b, "b")], &plan).unwrap();
    fixture.fire(BarrierTimer::LastCall);
    waits(fixture.retry(b, &plan.named("b")));
}

#[test]
fn b2_a_late_request_of_an_earlier_session_pushes_nobody_out() {
    let mut fixture = Fixture::new();
    let [old, new] = fixture.sessions();
    fixture.meet(&[(new, "a")], &count(2)).unwrap();
    assert_eq!(fixture.meet(&[(old, "a")], &count(2)), Err(Denial::NotThere));
}

#[test]
fn b2_a_retry_at_another_agent_stands_for_its_first_member() {
    let mut fixture = Fixture::new();
    let ([a, b, retry], members) = (fixture.sessions(), entrance(Parties::Members { labels: vec![] }));
    for (session, name, via) in [(a, "a", "n1"), (b, "b", "n2"), (retry, "b", "n3")] {
        fixture.arrive(session, &Entrance { node: node(via), ..members.named(name).call("id") }).unwrap();
    }
    assert_eq!(fixture.state.missing(fixture.state.barrier("barrier").unwrap()).nodes, [node("n3")]);

    let mut fixture = Fixture::new();
    let sessions: [SessionId; 3] = fixture.sessions();
    for nodes in [["n1", "n2", "n3"], ["n1", "n1", "n1"]] {
        for (session, via) in sessions.into_iter().zip(nodes) {
            fixture.arrive(session, &Entrance { node: node(via), ..members.clone() }).unwrap();
        }
    }
    assert_eq!(fixture.results().len(), 2, "a session keeps its member from generation to generation");
}
