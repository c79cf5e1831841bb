//! A barrier passes with those that its plan asks for (B1, B3).

use super::*;

fn zone(name: &str) -> Entrance {
    entrance(Parties::Members { labels: vec![("zone".to_string(), name.to_string())] })
}

#[test]
fn b3_a_count_passes_exactly_that_many_and_the_others_wait() {
    let mut fixture = Fixture::new();
    let ([a, b, c, d, e], double) = (fixture.sessions(), count(2).with_plan(|plan| plan.double = true));
    waits(fixture.arrive(a, &double));
    assert_eq!(fixture.enter(b, &count(2)), Err(Denial::OtherPlan));
    result(fixture.arrive(b, &double));
    assert_eq!([c, d, e].map(|session| waits(fixture.arrive(session, &double))), [2; 3]);
    waits(fixture.leave(a, "a"));
    fixture.leave(b, "b").unwrap();
    assert_eq!(result(fixture.retry(d, &double)).participants().len(), 2);
    waits(fixture.retry(e, &double));
    assert!(matches!(fixture.leave(e, "e"), Ok(Done::Left { generation: 3, .. })), "who waits may go");
}

#[test]
fn b3_labels_select_members_and_must_select_somebody() {
    let mut fixture = Fixture::new();
    let ([a, b], at) = (fixture.sessions(), |name| Entrance { node: node(name), ..zone("b") });
    assert_eq!(fixture.enter(a, &zone("typo")), Err(Denial::OutOfRange(RangeKind::Parties)));
    waits(fixture.arrive(a, &at("n2")));
    assert_eq!(fixture.state.missing(fixture.state.barrier("barrier").unwrap()).nodes, [node("n3")]);
    result(fixture.arrive(b, &at("n3")));
}

#[test]
fn b3_shrinking_never_passes_with_nobody_selected_or_below_the_least() {
    let shrink = |entrance: Entrance| entrance.with_plan(|plan| plan.departure = Departure::Shrink);
    let mut fixture = Fixture::new();
    let [onlooker] = fixture.sessions();
    fixture.arrive(onlooker, &shrink(zone("b"))).unwrap();
    fixture.apply(begin(&[member("n1", "a")])).unwrap();
    waits(fixture.retry(onlooker, &shrink(zone("b"))));

    let mut fixture = Fixture::new();
    let [a, b, c] = fixture.sessions();
    fixture.arrive(a, &shrink(group(2))).unwrap();
    [b, c].into_iter().for_each(|session| fixture.expire(session));
    waits(fixture.retry(a, &shrink(group(2))));
    let [d] = fixture.sessions();
    assert_eq!(result(fixture.arrive(d, &shrink(group(2)))).absent.count, 2);
}

#[test]
fn a_group_waits_for_all_its_sessions() {
    let mut fixture = Fixture::new();
    let ([a, b], other, plan) =
        (fixture.sessions(), fixture.open(), group(2).with_plan(|plan| plan.departure = Departure::Shrink));
    assert_eq!(fixture.enter(other, &plan), Err(Denial::OtherGroup));
    fixture.arrive(a, &plan).unwrap();
    let [late] = fixture.sessions();
    waits(fixture.arrive(b, &plan));
    fixture.expire(late);
    result(fixture.retry(b, &plan));
}

#[test]
fn a_barrier_stays_open_until_it_is_closed() {
    let mut fixture = Fixture::new();
    let ([a, b, late], latch) = (fixture.sessions(), count(2).with_plan(|plan| plan.stays_open = true));
    let passed = result(fixture.meet(&[(a, "a"), (b, "b")], &latch));
    [a, b].into_iter().for_each(|session| fixture.expire(session));
    assert_eq!(result(fixture.arrive(late, &latch)), passed, "though nobody is left");
    assert_eq!(fixture.enter(late, &count(2)), Err(Denial::OtherPlan));
    assert_eq!(fixture.abort(late), Ok(Done::Aborted { generation: 1 }));
    assert_eq!(waits(fixture.arrive(late, &latch)), 2);
    fixture.expire(late);
    assert_eq!((fixture.state.sizes(), fixture.state.bytes()), ((0, 0, 0), 0));
}

#[test]
fn a_rendezvous_has_a_last_call_only_at_first_and_after_a_loss() {
    let mut fixture = Fixture::new();
    let ([a, b, c], plan) = (fixture.sessions(), rendezvous(2, 4));
    waits(fixture.meet(&[(a, "a"), (b, "b")], &plan));
    fixture.fire(BarrierTimer::LastCall);
    assert_eq!(names(&result(fixture.meet(&[(c, "c"), (a, "a"), (b, "b")], &plan))), ["a", "b", "c"]);
    fixture.expire(a);
    waits(fixture.meet(&[(b, "b"), (c, "c")], &plan));
    fixture.fire(BarrierTimer::LastCall);
    let passed = result(fixture.retry(b, &plan.named("b")));
    assert_eq!((names(&passed), listed(&passed.absent)), (vec!["c", "b"], absent("a", Absence::Died)));
}

#[test]
fn a_spare_starts_no_deadline_and_takes_only_a_free_place() {
    let mut fixture = Fixture::new();
    let ([a, b, spare], plan) = (fixture.sessions(), rendezvous(2, 2));
    result(fixture.meet(&[(a, "a"), (b, "b")], &plan));
    fixture.meet(&[(spare, "spare")], &plan).unwrap();
    assert!(!fixture.state.awaits_barrier_timer(&path("barrier"), 2, BarrierTimer::Deadline));
    assert_eq!(names(&result(fixture.meet(&[(a, "a"), (b, "b")], &plan))), ["a", "b"]);
    waits(fixture.meet(&[(b, "b")], &plan));
    fixture.expire(a);
    assert_eq!(names(&result(fixture.retry(spare, &plan.named("spare")))), ["spare", "b"]);
}

#[test]
fn b3_a_rendezvous_goes_on_without_the_late_only_with_more_than_half() {
    let mut fixture = Fixture::new();
    let ([a, b, c, d], plan) = (fixture.sessions(), rendezvous(1, 4));
    result(fixture.meet(&[(a, "a"), (b, "b"), (c, "c"), (d, "d")], &plan));
    fixture.meet(&[(a, "a"), (b, "b")], &plan).unwrap();
    fixture.fire(BarrierTimer::Deadline);
    assert_eq!(broken(fixture.retry(a, &plan.named("a"))).0, AbortReason::Overdue);
    assert_eq!(broken(fixture.meet(&[(c, "c")], &plan)).0, AbortReason::Overdue);
    fixture.meet(&[(a, "a"), (b, "b"), (c, "c")], &plan).unwrap();
    fixture.fire(BarrierTimer::Deadline);
    assert_eq!(listed(&result(fixture.retry(a, &plan.named("a"))).absent), absent("d", Absence::Late));
    assert_eq!(broken(fixture.meet(&[(d, "d")], &plan)).0, AbortReason::Late);
    assert_eq!(result(fixture.meet(&[(d, "d"), (a, "a"), (b, "b"), (c, "c")], &plan)).participants().len(), 4);
}

#[test]
fn g2_without_the_feature_a_barrier_takes_the_steps_of_the_previous_release() {
    let mut fixture = Fixture::new();
    let [a, b, c, d, e] = fixture.sessions();
    let double = Entrance { has_results: false, ..count(2).with_plan(|plan| plan.double = true) };
    assert_eq!(fixture.enter(a, &double.at(2)), Err(Denial::OutOfRange(RangeKind::Generation)));
    [a, b, c, d, e].into_iter().for_each(|session| drop(fixture.arrive(session, &double).unwrap()));
    fixture.expire(a);
    assert!(matches!(fixture.leave(b, "b"), Ok(Done::Left { generation: 1, .. })), "an end inside breaks nothing");
    assert_eq!(fixture.retry(e, &double), Ok(Done::Passed { generation: 2, result: None }), "all three pass");
    [b, c, d, e].into_iter().for_each(|session| fixture.close(session));
    let [f, g] = fixture.sessions();
    assert_eq!(waits(fixture.arrive(f, &double)), 4, "a new barrier goes on from the highest number");
    assert_eq!(result(fixture.arrive(g, &Entrance { has_results: true, ..double })).generation, 4);
}
