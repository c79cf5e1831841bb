//! Tests of barriers in the coordination state.

mod failures;
mod identity;
mod plans;
mod results;

use alloc::string::String;

use super::*;
use crate::{
    coordination::state::BarrierStep,
    wire::{AbortReason, Absence, Absences, BarrierTimer, Outcome},
};

const SECOND: Duration = Duration::from_secs(1);

fn count(parties: u32) -> Entrance {
    entrance(Parties::Count(parties))
}

fn group(least: u32) -> Entrance {
    entrance(Parties::Group { name: "g".into(), least })
}

fn rendezvous(least: u32, most: u32) -> Entrance {
    entrance(Parties::Rendezvous { least, most, last_call: SECOND }).with_plan(|plan| plan.deadline = Some(SECOND * 9))
}

impl Entrance {
    fn with_plan(mut self, change: impl FnOnce(&mut Plan)) -> Self {
        change(&mut self.plan);
        self
    }

    fn named(&self, name: &str) -> Self {
        Self { participant: name.into(), value: name.as_bytes().into(), ..self.clone() }
    }

    fn at(&self, generation: u64) -> Self {
        Self { generation: Some(generation), ..self.clone() }
    }

    fn call(&self, id: &str) -> Self {
        Self { call: Some(id.into()), ..self.clone() }
    }
}

impl Fixture {
    /// Opens sessions in the group `g`.
    fn sessions<const N: usize>(&mut self) -> [SessionId; N] {
        core::array::from_fn(|_| self.open_in("g"))
    }

    /// Enters, and returns the position of the session after that entry, as a retry gets it.
    fn arrive(&mut self, session: SessionId, entrance: &Entrance) -> Result<Done, Denial> {
        let id = format!("{}", self.state.revision());
        self.request(Some(session), Some(&id), Act::Enter(entrance.clone()))?;
        self.retry(session, entrance)
    }

    /// Repeats the last request of a session.
    fn retry(&mut self, session: SessionId, entrance: &Entrance) -> Result<Done, Denial> {
        let id = self.state.session(session).unwrap().done.back().unwrap().id.to_string();
        self.request(Some(session), Some(&id), Act::Enter(entrance.clone()))
    }

    /// Lets sessions arrive under these names. Returns the position of the last.
    fn meet(&mut self, workers: &[(SessionId, &str)], entrance: &Entrance) -> Result<Done, Denial> {
        let answers: Vec<_> =
            workers.iter().map(|(session, name)| self.arrive(*session, &entrance.named(name))).collect();
        answers.last().unwrap().clone()
    }

    /// Asks to leave, and returns the position of the session after that entry.
    fn leave(&mut self, session: SessionId, id: &str) -> Result<Done, Denial> {
        self.request(Some(session), Some(id), Act::Leave { path: path("barrier") })?;
        self.request(Some(session), Some(id), Act::Leave { path: path("barrier") })
    }

    fn abort(&mut self, session: SessionId) -> Result<Done, Denial> {
        self.request(Some(session), None, Act::Abort { path: path("barrier"), reason: "why".into() })
    }

    fn expire(&mut self, session: SessionId) {
        self.apply(EntryKind::Expire(session)).unwrap();
    }

    fn close(&mut self, session: SessionId) {
        self.request(Some(session), None, Act::Close).unwrap();
    }

    /// Lets the newest timer of this kind expire.
    fn fire(&mut self, timer: BarrierTimer) {
        let newest = self.clocks.iter().rfind(|clock| matches!(clock, Clock::Barrier(_, _, kind, _) if *kind == timer));
        let Some(Clock::Barrier(path, generation, ..)) = newest.cloned() else { panic!("no such timer") };
        assert!(self.state.awaits_barrier_timer(&path, generation, timer));
        self.apply(EntryKind::BarrierTimedOut { path, generation, timer }).unwrap();
    }

    fn results(&self) -> Vec<Arc<Outcome>> {
        let result = |event: &StateEvent| match event {
            StateEvent::Barrier { step: BarrierStep::Released(result), .. } => Some(result.clone()),
            _ => None,
        };
        self.events.iter().filter_map(result).collect()
    }
}

#[track_caller]
fn result(answer: Result<Done, Denial>) -> Arc<Outcome> {
    match answer {
        Ok(Done::Passed { result: Some(result), .. }) => result,
        other => panic!("no result: {other:?}"),
    }
}

/// The generation that an answer waits for.
#[track_caller]
fn waits(answer: Result<Done, Denial>) -> u64 {
    match answer {
        Ok(Done::Entered { generation, .. } | Done::Leaving { generation }) => generation,
        other => panic!("no wait: {other:?}"),
    }
}

/// The reason of an error, and the absentees that it names.
#[track_caller]
fn broken(answer: Result<Done, Denial>) -> (AbortReason, Vec<(String, Absence)>) {
    match answer {
        Err(Denial::Broken { reason, absent, .. }) => (reason, listed(&absent)),
        other => panic!("not broken: {other:?}"),
    }
}

fn listed(absent: &Absences) -> Vec<(String, Absence)> {
    let label = |name: &str, node: Option<&NodeName>| {
        node.filter(|_| name.is_empty()).map_or(name, NodeName::as_str).to_string()
    };
    absent.known.iter().map(|absentee| (label(&absentee.name, absentee.node.as_ref()), absentee.reason)).collect()
}

fn absent(name: &str, reason: Absence) -> Vec<(String, Absence)> {
    vec![(name.to_string(), reason)]
}

fn names(result: &Outcome) -> Vec<&str> {
    result.participants().iter().map(|participant| &*participant.name).collect()
}
