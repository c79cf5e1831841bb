//! Tests of barriers in the coordination state.

use super::*;

#[test]
fn b1_a_barrier_lets_all_pass_or_none() {
    let mut fixture = Fixture::new();
    let sessions: Vec<_> = (0..3).map(|_| fixture.open()).collect();
    let three = plan(Parties::Count(3));
    assert_eq!(fixture.enter(sessions[0], &three, "n1"), Ok(Done::Entered { generation: 1 }));
    fixture.enter(sessions[1], &three, "n1").unwrap();
    assert_eq!(fixture.enter(sessions[1], &three, "n1"), Ok(Done::Entered { generation: 1 }), "twice is once");
    assert!(!fixture.steps().contains(&BarrierStep::Released));
    assert_eq!(fixture.enter(sessions[2], &plan(Parties::Count(2)), "n1"), Err(Denial::OtherPlan));
    fixture.apply(EntryKind::Expire(sessions[0])).unwrap();
    let reason = AbortReason::Departed(sessions[0]);
    assert_eq!(fixture.steps().last(), Some(&BarrierStep::Aborted(reason.clone())));
    let barrier = fixture.state.barrier("barrier").unwrap();
    assert_eq!((barrier.generation, barrier.passage(1, false)), (2, Passage::Aborted(reason)));
    let newcomers: Vec<_> = (0..2).map(|_| fixture.open()).collect();
    for session in [sessions[1], newcomers[0], newcomers[1]] {
        assert_eq!(fixture.enter(session, &three, "n1"), Ok(Done::Entered { generation: 2 }));
    }
    assert_eq!(fixture.steps().last(), Some(&BarrierStep::Released));
    assert_eq!(fixture.state.barrier("barrier").unwrap().passage(2, false), Passage::Passed);
}

#[test]
fn b1_double_barrier_is_left_together_and_early_arrivals_wait() {
    let mut fixture = Fixture::new();
    let (a, b, c) = (fixture.open(), fixture.open(), fixture.open());
    let double = Plan { double: true, ..plan(Parties::Count(2)) };
    fixture.enter(a, &double, "n1").unwrap();
    fixture.enter(b, &double, "n1").unwrap();
    assert_eq!(fixture.enter(c, &double, "n1"), Ok(Done::Entered { generation: 2 }));
    let leave =
        |fixture: &mut Fixture, session| fixture.request(Some(session), None, Act::Leave { path: path("barrier") });
    assert_eq!(leave(&mut fixture, a), Ok(Done::Leaving { generation: 1 }));
    assert!(!fixture.steps().contains(&BarrierStep::Completed));
    leave(&mut fixture, b).unwrap();
    assert_eq!(fixture.steps().last(), Some(&BarrierStep::Completed));
    let barrier = fixture.state.barrier("barrier").unwrap();
    assert_eq!((barrier.generation, barrier.arrived.len(), barrier.wanted), (2, 1, 2));
    assert_eq!(leave(&mut fixture, c), Ok(Done::Left { generation: 2 }), "who waits may go");
}

#[test]
fn member_barrier_waits_for_labelled_nodes() {
    let mut fixture = Fixture::new();
    let (a, b) = (fixture.open(), fixture.open());
    let zone = plan(Parties::Members { labels: vec![("zone".to_string(), "b".to_string())] });
    fixture.enter(a, &zone, "n2").unwrap();
    let barrier = fixture.state.barrier("barrier").unwrap();
    assert_eq!(fixture.state.missing(barrier).nodes, [node("n3")]);
    fixture.enter(b, &zone, "n3").unwrap();
    assert_eq!(fixture.steps().last(), Some(&BarrierStep::Released));
    for (departure, last) in [
        (Departure::Abort, BarrierStep::Aborted(AbortReason::MemberDeparted(node("n3")))),
        (Departure::Shrink, BarrierStep::Released),
    ] {
        fixture.apply(begin(&[member("n1", "a"), member("n2", "b"), member("n3", "b")])).unwrap();
        fixture.enter(a, &Plan { departure, ..zone.clone() }, "n2").unwrap();
        fixture.apply(begin(&[member("n1", "a"), member("n2", "b")])).unwrap();
        assert_eq!(fixture.steps().last(), Some(&last));
    }
}

#[test]
fn group_barrier_waits_for_all_sessions() {
    let mut fixture = Fixture::new();
    let (a, b, other) = (fixture.open_in("g"), fixture.open_in("g"), fixture.open());
    let group = Plan { departure: Departure::Shrink, ..plan(Parties::Group { name: "g".into(), least: 2 }) };
    assert_eq!(fixture.enter(other, &group, "n1"), Err(Denial::OtherGroup));
    fixture.enter(a, &group, "n1").unwrap();
    let late = fixture.open_in("g");
    fixture.enter(b, &group, "n1").unwrap();
    assert!(!fixture.steps().contains(&BarrierStep::Released), "one that came into the group is waited for");
    fixture.apply(EntryKind::Expire(late)).unwrap();
    assert_eq!(fixture.steps().last(), Some(&BarrierStep::Released));
}

#[test]
fn a_barrier_that_is_not_passed_in_time_is_broken() {
    let mut fixture = Fixture::new();
    let a = fixture.open();
    let timed = Plan { deadline: Some(Duration::from_secs(3)), ..plan(Parties::Count(2)) };
    fixture.enter(a, &timed, "n1").unwrap();
    assert_eq!(fixture.clocks.last(), Some(&Clock::Barrier(path("barrier"), 1, Duration::from_secs(3))));
    fixture.apply(EntryKind::BarrierTimedOut { path: path("barrier"), generation: 1 }).unwrap();
    assert_eq!(fixture.steps().last(), Some(&BarrierStep::Aborted(AbortReason::Overdue)));
    fixture.apply(EntryKind::BarrierTimedOut { path: path("barrier"), generation: 1 }).unwrap();
    assert_eq!(fixture.state.barrier("barrier").unwrap().generation, 2, "once");
    fixture.request(Some(a), None, Act::Close).unwrap();
    assert_eq!(fixture.state.barrier("barrier"), None, "nobody is left that came to it");
    let b = fixture.open();
    assert_eq!(fixture.enter(b, &timed, "n1"), Ok(Done::Entered { generation: 3 }), "generations rise all the same");
}

#[test]
fn b1_returning_participant_replaces_its_old_session() {
    let mut fixture = Fixture::new();
    let (a, b, rejoined, c) = (fixture.open(), fixture.open(), fixture.open(), fixture.open());
    let three = plan(Parties::Count(3));
    fixture.enter_as(a, &three, "n1", "w1", None).unwrap();
    fixture.enter_as(b, &three, "n1", "w2", None).unwrap();
    assert_eq!(fixture.enter_as(rejoined, &three, "n2", "w1", None), Ok(Done::Entered { generation: 1 }));
    assert!(!fixture.steps().contains(&BarrierStep::Released), "two of three are there");
    fixture.apply(EntryKind::Expire(a)).unwrap();
    assert!(
        !fixture.steps().iter().any(|step| matches!(step, BarrierStep::Aborted(_))),
        "nobody waits for the one before"
    );
    fixture.enter_as(c, &three, "n1", "w3", None).unwrap();
    assert_eq!(fixture.steps().last(), Some(&BarrierStep::Released));
    let late = fixture.open();
    let next = fixture.enter_as(late, &three, "n1", "w2", Some(1));
    assert_eq!(next, Ok(Done::Passed { generation: 1 }), "it was passed while the participant was away");
    assert_eq!(fixture.enter_as(late, &three, "n1", "w2", Some(2)), Ok(Done::Entered { generation: 2 }));
    assert_eq!(fixture.enter_as(c, &three, "n1", "w3", Some(3)), Err(Denial::OutOfRange(RangeKind::Generation)));
}

#[test]
fn b1_a_participant_comes_back_into_a_double_barrier_and_into_its_group() {
    let mut fixture = Fixture::new();
    let (a, b) = (fixture.open_in("g"), fixture.open_in("g"));
    let double = Plan { double: true, ..plan(Parties::Group { name: "g".into(), least: 2 }) };
    fixture.enter_as(a, &double, "n1", "w1", None).unwrap();
    let rejoined = fixture.open_in("g");
    assert_eq!(fixture.enter_as(rejoined, &double, "n1", "w1", None), Ok(Done::Entered { generation: 1 }));
    fixture.enter_as(b, &double, "n1", "w2", None).unwrap();
    assert_eq!(fixture.steps().last(), Some(&BarrierStep::Released), "the session before is not waited for");
    let third = fixture.open_in("g");
    assert_eq!(fixture.enter_as(third, &double, "n1", "w1", None), Ok(Done::Passed { generation: 1 }), "it is inside");
    let leave =
        |fixture: &mut Fixture, session| fixture.request(Some(session), None, Act::Leave { path: path("barrier") });
    assert_eq!(leave(&mut fixture, rejoined), Err(Denial::NotThere));
    leave(&mut fixture, b).unwrap();
    leave(&mut fixture, third).unwrap();
    assert_eq!(fixture.steps().last(), Some(&BarrierStep::Completed));
}

#[test]
fn a_barrier_stays_open_until_it_is_closed() {
    let mut fixture = Fixture::new();
    let (a, b) = (fixture.open(), fixture.open());
    let latch = Plan { stays_open: true, ..plan(Parties::Count(2)) };
    fixture.enter(a, &latch, "n1").unwrap();
    assert_eq!(fixture.enter(b, &latch, "n1"), Ok(Done::Entered { generation: 1 }));
    assert_eq!(fixture.steps().last(), Some(&BarrierStep::Released));
    assert_eq!(fixture.state.barrier("barrier").unwrap().passage(1, false), Passage::Passed);
    for session in [a, b] {
        fixture.apply(EntryKind::Expire(session)).unwrap();
    }
    let late = fixture.open();
    assert_eq!(fixture.enter(late, &latch, "n1"), Ok(Done::Passed { generation: 1 }), "though nobody is left");
    assert_eq!(fixture.enter(late, &plan(Parties::Count(2)), "n1"), Err(Denial::OtherPlan));
    let mut restored = State::default();
    fixture.state.records().into_iter().for_each(|record| restored.restore(record));
    assert_eq!(restored, fixture.state);
    let close = Act::Abort { path: path("barrier"), reason: "done".into() };
    assert_eq!(fixture.request(Some(late), None, close), Ok(Done::Aborted { generation: 1 }));
    assert_eq!(fixture.enter(late, &latch, "n1"), Ok(Done::Entered { generation: 3 }), "it was forgotten meanwhile");
    fixture.apply(EntryKind::Expire(late)).unwrap();
    assert_eq!((fixture.state.sizes(), fixture.state.bytes()), ((0, 0, 0), 0));
}
