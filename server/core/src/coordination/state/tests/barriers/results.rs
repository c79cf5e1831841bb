//! Everybody gets the same result, and the next generation is accepted (B4).

use super::*;

#[test]
fn b4_all_get_one_result_with_values_and_a_rising_token() {
    let mut fixture = Fixture::new();
    let [a, b, c] = fixture.sessions();
    let first = result(fixture.meet(&[(a, "w10"), (b, "w2"), (c, "w1")], &count(3)));
    assert_eq!(result(fixture.retry(a, &count(3).named("w10"))), first);
    let values: Vec<&[u8]> = first.participants().iter().map(|participant| &*participant.value).collect();
    assert_eq!(values, [&b"w1"[..], b"w2", b"w10"]);
    assert!(result(fixture.meet(&[(a, "w10"), (b, "w2"), (c, "w1")], &count(3))).token > first.token);
}

#[test]
fn b4_survivors_keep_their_ranks_and_newcomers_fill_the_holes() {
    let mut fixture = Fixture::new();
    let [a, b, c, d, new] = fixture.sessions();
    fixture.meet(&[(a, "a"), (b, "b"), (c, "c"), (d, "d")], &count(4)).unwrap();
    assert_eq!(
        names(&result(fixture.meet(&[(new, "z"), (b, "b"), (c, "c"), (d, "d")], &count(4)))),
        ["z", "b", "c", "d"]
    );
    assert_eq!(names(&result(fixture.meet(&[(new, "z"), (c, "c"), (d, "d")], &count(3)))), ["z", "d", "c"]);
}

#[test]
fn b4_each_generation_of_a_backlog_has_its_own_token() {
    let mut fixture = Fixture::new();
    let ([anonymous, a, b, c], call) = (fixture.sessions(), count(2).call(""));
    fixture.arrive(anonymous, &call).unwrap();
    waits(fixture.meet(&[(a, "a"), (b, "b"), (c, "c")], &count(2)));
    result(fixture.arrive(anonymous, &call));
    fixture.fire(BarrierTimer::LastCall);
    assert!(matches!(&fixture.results()[..], [first, second] if first.token < second.token));
}

#[test]
fn b4_the_next_generation_is_accepted_after_a_restart_of_all_and_at_a_new_path() {
    let mut fixture = Fixture::new();
    for (first, is_forgotten) in [(1, false), (3, true), (5, false), (1, false), (2, false)] {
        let [a, b] = fixture.sessions();
        for generation in first..first + 2 {
            assert_eq!(waits(fixture.meet(&[(a, "a")], &count(2).at(generation))), generation);
            result(fixture.meet(&[(b, "b")], &count(2).at(generation)));
        }
        [a, b].into_iter().for_each(|session| fixture.close(session));
        if is_forgotten {
            fixture.fire(BarrierTimer::Unused);
        }
    }
    let [a, b] = fixture.sessions();
    let other = Entrance { path: path("other"), ..count(2) };
    assert_eq!(waits(fixture.arrive(a, &other)), 1);
    assert_eq!(fixture.enter(b, &count(2).at(u64::MAX)), Err(Denial::OutOfRange(RangeKind::Generation)));
}

#[test]
fn b4_a_worker_that_died_before_it_heard_gets_the_result_after_all_have_ended() {
    let mut fixture = Fixture::new();
    let [a, b, restarted] = fixture.sessions();
    let passed = result(fixture.meet(&[(a, "a"), (b, "b")], &count(2)));
    fixture.close(a);
    fixture.expire(b);
    assert_eq!(result(fixture.meet(&[(restarted, "b")], &count(2).at(1))), passed);
}

#[test]
fn b4_a_broken_generation_is_tried_again_under_its_number() {
    let mut fixture = Fixture::new();
    let ([a, b], timed) = (fixture.sessions(), count(2).with_plan(|plan| plan.deadline = Some(SECOND)));
    fixture.meet(&[(a, "a"), (b, "b")], &timed).unwrap();
    for _ in 0..40 {
        assert_eq!(waits(fixture.meet(&[(a, "a")], &timed.at(2))), 2);
        fixture.fire(BarrierTimer::Deadline);
    }
    broken(fixture.meet(&[(b, "b")], &timed.at(2)));
    let passed = result(fixture.meet(&[(a, "a"), (b, "b")], &timed.at(2)));
    assert_eq!((passed.generation, result(fixture.retry(a, &timed.named("a").at(2)))), (2, passed));
}

#[test]
fn l1_values_and_old_results_are_bounded() {
    let mut fixture = Fixture::new();
    let with_value = |parties, size| Entrance { value: vec![0; size].into(), ..count(parties) };
    let sessions: [SessionId; 17] = fixture.sessions();
    let refusal = |what, limit| Err(Denial::Limit { what, limit });
    assert_eq!(fixture.enter(sessions[0], &with_value(1, 65_537)), refusal(LimitKind::ValueBytes, 65_536));
    (0..40).for_each(|_| drop(result(fixture.arrive(sessions[0], &with_value(1, 65_536)))));
    assert!(fixture.state.bytes() < 1200 * 1024);
    sessions[..16].iter().for_each(|session| drop(fixture.enter(*session, &with_value(17, 65_536)).unwrap()));
    assert_eq!(fixture.enter(sessions[16], &with_value(17, 1)), refusal(LimitKind::BarrierValueBytes, 1 << 20));
}

#[test]
fn b4_a_caller_passes_only_the_generation_that_it_asks_for_and_took_part_in() {
    let mut fixture = Fixture::new();
    let [a, b, stray] = fixture.sessions();
    fixture.meet(&[(a, "a"), (b, "b")], &count(2)).unwrap();
    result(fixture.meet(&[(stray, "stray")], &count(1)));
    assert_eq!(broken(fixture.meet(&[(a, "a")], &count(2).at(2))).0, AbortReason::Late);

    let ([restarted], double) = (fixture.sessions(), count(2).with_plan(|plan| plan.double = true));
    result(fixture.meet(&[(a, "a"), (b, "b")], &double.at(3)));
    assert_eq!(waits(fixture.meet(&[(restarted, "a")], &double.at(4))), 4);
    fixture.leave(b, "b").unwrap();
    assert_eq!(result(fixture.meet(&[(b, "b")], &double.at(4))).generation, 4);
}

#[test]
fn b4_the_highest_generation_is_accepted_whoever_comes_first() {
    let mut fixture = Fixture::new();
    let [behind, ahead] = fixture.sessions();
    fixture.meet(&[(behind, "a")], &count(2).at(40)).unwrap();
    assert_eq!(waits(fixture.meet(&[(ahead, "b")], &count(2).at(41))), 41);
    assert_eq!(broken(fixture.retry(behind, &count(2).named("a").at(40))).0, AbortReason::Late);

    let mut fixture = Fixture::new();
    let [newcomer, old] = fixture.sessions();
    fixture.meet(&[(newcomer, "new")], &rendezvous(2, 2).at(1)).unwrap();
    let passed = result(fixture.meet(&[(old, "old")], &rendezvous(2, 2).at(41)));
    assert_eq!((passed.generation, passed.participants().len()), (41, 2));
}

#[test]
fn b4_a_stray_number_locks_nobody_out_and_a_reused_request_id_is_refused() {
    let mut fixture = Fixture::new();
    let [a, b, stray] = fixture.sessions();
    fixture.meet(&[(a, "a"), (b, "b")], &count(2).at(1)).unwrap();
    assert_eq!(fixture.retry(a, &count(2).named("a").at(2)), Err(Denial::OtherRequest));
    fixture.meet(&[(stray, "c")], &count(2).at(50)).unwrap();
    assert_eq!(broken(fixture.meet(&[(a, "a")], &count(2).at(2))).0, AbortReason::Late);
    fixture.leave(stray, "gives up").unwrap();
    assert_eq!(result(fixture.meet(&[(a, "a"), (b, "b")], &count(2).at(2))).generation, 2);
}
