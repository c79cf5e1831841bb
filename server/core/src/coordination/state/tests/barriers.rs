//! Tests of barriers in the coordination state.

use super::*;

#[test]
fn b1_a_barrier_lets_all_pass_or_none() {
    let mut trial = Trial::new();
    let sessions: Vec<_> = (0..3).map(|_| trial.open()).collect();
    let three = plan(Parties::Count(3));
    assert_eq!(trial.enter(sessions[0], &three, "n1"), Ok(Done::Entered { generation: 1 }));
    trial.enter(sessions[1], &three, "n1").unwrap();
    assert_eq!(trial.enter(sessions[1], &three, "n1"), Ok(Done::Entered { generation: 1 }), "twice is once");
    assert!(!trial.steps().contains(&BarrierStep::Released));
    assert_eq!(trial.enter(sessions[2], &plan(Parties::Count(2)), "n1"), Err(Denial::OtherPlan));
    trial.apply(EntryKind::Expire(sessions[0])).unwrap();
    let why = AbortReason::Departed(sessions[0]);
    assert_eq!(trial.steps().last(), Some(&BarrierStep::Aborted(why.clone())));
    let barrier = trial.state.barrier("barrier").unwrap();
    assert_eq!((barrier.generation, barrier.passage(1, false)), (2, Passage::Aborted(why)));
    let again: Vec<_> = (0..2).map(|_| trial.open()).collect();
    for session in [sessions[1], again[0], again[1]] {
        assert_eq!(trial.enter(session, &three, "n1"), Ok(Done::Entered { generation: 2 }));
    }
    assert_eq!(trial.steps().last(), Some(&BarrierStep::Released));
    assert_eq!(trial.state.barrier("barrier").unwrap().passage(2, false), Passage::Through);
}

#[test]
fn b1_a_double_barrier_is_left_together_and_the_early_wait() {
    let mut trial = Trial::new();
    let (a, b, c) = (trial.open(), trial.open(), trial.open());
    let double = Plan { double: true, ..plan(Parties::Count(2)) };
    trial.enter(a, &double, "n1").unwrap();
    trial.enter(b, &double, "n1").unwrap();
    assert_eq!(trial.enter(c, &double, "n1"), Ok(Done::Entered { generation: 2 }));
    let leave = |trial: &mut Trial, session| trial.ask(Some(session), None, Act::Leave { path: path("barrier") });
    assert_eq!(leave(&mut trial, a), Ok(Done::Leaving { generation: 1 }));
    assert!(!trial.steps().contains(&BarrierStep::Completed));
    leave(&mut trial, b).unwrap();
    assert_eq!(trial.steps().last(), Some(&BarrierStep::Completed));
    let barrier = trial.state.barrier("barrier").unwrap();
    assert_eq!((barrier.generation, barrier.arrived.len(), barrier.wanted), (2, 1, 2));
    assert_eq!(leave(&mut trial, c), Ok(Done::Left { generation: 2 }), "who waits may go");
}

#[test]
fn a_barrier_of_members_waits_for_those_with_the_label() {
    let mut trial = Trial::new();
    let (a, b) = (trial.open(), trial.open());
    let zone = plan(Parties::Members { labels: vec![("zone".to_string(), "b".to_string())] });
    trial.enter(a, &zone, "n2").unwrap();
    let barrier = trial.state.barrier("barrier").unwrap();
    assert_eq!(trial.state.missing(barrier).nodes, [node("n3")]);
    trial.enter(b, &zone, "n3").unwrap();
    assert_eq!(trial.steps().last(), Some(&BarrierStep::Released));
    for (departure, last) in [
        (Departure::Abort, BarrierStep::Aborted(AbortReason::MemberDeparted(node("n3")))),
        (Departure::Shrink, BarrierStep::Released),
    ] {
        trial.apply(begin(&[member("n1", "a"), member("n2", "b"), member("n3", "b")])).unwrap();
        trial.enter(a, &Plan { departure, ..zone.clone() }, "n2").unwrap();
        trial.apply(begin(&[member("n1", "a"), member("n2", "b")])).unwrap();
        assert_eq!(trial.steps().last(), Some(&last));
    }
}

#[test]
fn a_barrier_of_a_group_waits_for_all_of_it() {
    let mut trial = Trial::new();
    let (a, b, other) = (trial.open_in("g"), trial.open_in("g"), trial.open());
    let group = Plan { departure: Departure::Shrink, ..plan(Parties::Group { name: "g".into(), least: 2 }) };
    assert_eq!(trial.enter(other, &group, "n1"), Err(Denial::OtherGroup));
    trial.enter(a, &group, "n1").unwrap();
    let late = trial.open_in("g");
    trial.enter(b, &group, "n1").unwrap();
    assert!(!trial.steps().contains(&BarrierStep::Released), "one that came into the group is waited for");
    trial.apply(EntryKind::Expire(late)).unwrap();
    assert_eq!(trial.steps().last(), Some(&BarrierStep::Released));
}

#[test]
fn a_barrier_that_is_not_passed_in_time_is_broken() {
    let mut trial = Trial::new();
    let a = trial.open();
    let timed = Plan { deadline: Some(Duration::from_secs(3)), ..plan(Parties::Count(2)) };
    trial.enter(a, &timed, "n1").unwrap();
    assert_eq!(trial.clocks.last(), Some(&Clock::Barrier(path("barrier"), 1, Duration::from_secs(3))));
    trial.apply(EntryKind::Overdue { path: path("barrier"), generation: 1 }).unwrap();
    assert_eq!(trial.steps().last(), Some(&BarrierStep::Aborted(AbortReason::Overdue)));
    trial.apply(EntryKind::Overdue { path: path("barrier"), generation: 1 }).unwrap();
    assert_eq!(trial.state.barrier("barrier").unwrap().generation, 2, "once");
    trial.ask(Some(a), None, Act::Close).unwrap();
    assert_eq!(trial.state.barrier("barrier"), None, "nobody is left that came to it");
    let b = trial.open();
    assert_eq!(trial.enter(b, &timed, "n1"), Ok(Done::Entered { generation: 3 }), "generations rise all the same");
}

#[test]
fn b1_a_participant_that_comes_again_takes_its_own_place() {
    let mut trial = Trial::new();
    let (a, b, again, c) = (trial.open(), trial.open(), trial.open(), trial.open());
    let three = plan(Parties::Count(3));
    trial.enter_as(a, &three, "n1", "w1", None).unwrap();
    trial.enter_as(b, &three, "n1", "w2", None).unwrap();
    assert_eq!(trial.enter_as(again, &three, "n2", "w1", None), Ok(Done::Entered { generation: 1 }));
    assert!(!trial.steps().contains(&BarrierStep::Released), "two of three are there");
    trial.apply(EntryKind::Expire(a)).unwrap();
    assert!(
        !trial.steps().iter().any(|step| matches!(step, BarrierStep::Aborted(_))),
        "nobody waits for the one before"
    );
    trial.enter_as(c, &three, "n1", "w3", None).unwrap();
    assert_eq!(trial.steps().last(), Some(&BarrierStep::Released));
    let late = trial.open();
    let next = trial.enter_as(late, &three, "n1", "w2", Some(1));
    assert_eq!(next, Ok(Done::Passed { generation: 1 }), "it was passed while the participant was away");
    assert_eq!(trial.enter_as(late, &three, "n1", "w2", Some(2)), Ok(Done::Entered { generation: 2 }));
    assert_eq!(trial.enter_as(c, &three, "n1", "w3", Some(3)), Err(Denial::OutOfRange(RangeKind::Generation)));
}

#[test]
fn b1_a_participant_comes_back_into_a_double_barrier_and_into_its_group() {
    let mut trial = Trial::new();
    let (a, b) = (trial.open_in("g"), trial.open_in("g"));
    let double = Plan { double: true, ..plan(Parties::Group { name: "g".into(), least: 2 }) };
    trial.enter_as(a, &double, "n1", "w1", None).unwrap();
    let again = trial.open_in("g");
    assert_eq!(trial.enter_as(again, &double, "n1", "w1", None), Ok(Done::Entered { generation: 1 }));
    trial.enter_as(b, &double, "n1", "w2", None).unwrap();
    assert_eq!(trial.steps().last(), Some(&BarrierStep::Released), "the session before is not waited for");
    let third = trial.open_in("g");
    assert_eq!(trial.enter_as(third, &double, "n1", "w1", None), Ok(Done::Passed { generation: 1 }), "it is inside");
    let leave = |trial: &mut Trial, session| trial.ask(Some(session), None, Act::Leave { path: path("barrier") });
    assert_eq!(leave(&mut trial, again), Err(Denial::NotThere));
    leave(&mut trial, b).unwrap();
    leave(&mut trial, third).unwrap();
    assert_eq!(trial.steps().last(), Some(&BarrierStep::Completed));
}

#[test]
fn a_barrier_stays_open_until_it_is_closed() {
    let mut trial = Trial::new();
    let (a, b) = (trial.open(), trial.open());
    let latch = Plan { stays_open: true, ..plan(Parties::Count(2)) };
    trial.enter(a, &latch, "n1").unwrap();
    assert_eq!(trial.enter(b, &latch, "n1"), Ok(Done::Entered { generation: 1 }));
    assert_eq!(trial.steps().last(), Some(&BarrierStep::Released));
    assert_eq!(trial.state.barrier("barrier").unwrap().passage(1, false), Passage::Through);
    for session in [a, b] {
        trial.apply(EntryKind::Expire(session)).unwrap();
    }
    let late = trial.open();
    assert_eq!(trial.enter(late, &latch, "n1"), Ok(Done::Passed { generation: 1 }), "though nobody is left");
    assert_eq!(trial.enter(late, &plan(Parties::Count(2)), "n1"), Err(Denial::OtherPlan));
    let mut again = State::default();
    trial.state.records().into_iter().for_each(|record| again.restore(record));
    assert_eq!(again, trial.state);
    let close = Act::Abort { path: path("barrier"), reason: "done".into() };
    assert_eq!(trial.ask(Some(late), None, close), Ok(Done::Aborted { generation: 1 }));
    assert_eq!(trial.enter(late, &latch, "n1"), Ok(Done::Entered { generation: 3 }), "it was forgotten meanwhile");
    trial.apply(EntryKind::Expire(late)).unwrap();
    assert_eq!((trial.state.sizes(), trial.state.bytes()), ((0, 0, 0), 0));
}
