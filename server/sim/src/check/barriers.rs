//! Checker of barriers as their callers see them (B1 to B5). The value of each request is `CLIENT REQUEST`, so a result
//! shows whose calls it counted.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use quorate_core::{
    types::{Path, SessionId, Token},
    wire::{AbortReason, Absence, Denial, Done, Entrance, Outcome, Parties, RangeKind},
};

/// A violated invariant, and what was seen.
pub type Fault = (&'static str, String);

/// The answers that callers got at barriers.
#[derive(Clone, Debug, Default)]
pub struct BarrierChecker {
    results: BTreeMap<(Path, Token), Arc<Outcome>>,
    /// The fate of each request of a session, by its value: the token with which it passed, or none if it broke.
    fates: BTreeMap<Arc<[u8]>, Option<Token>>,
    /// The last result that each session got at each barrier.
    last: BTreeMap<(SessionId, Path), Arc<Outcome>>,
}

fn require(holds: bool, invariant: &'static str, fault: &str) -> Result<(), Fault> {
    if holds { Ok(()) } else { Err((invariant, fault.to_owned())) }
}

impl BarrierChecker {
    /// The generation after the last one that a session passed.
    #[must_use]
    pub fn next_generation(&self, session: SessionId, path: &Path) -> Option<u64> {
        self.last.get(&(session, path.clone())).map(|last| last.generation + 1)
    }

    /// Checks the answer to a request to enter. Returns whether it has a new result.
    ///
    /// # Errors
    /// The first violated invariant.
    pub fn on_answer(
        &mut self,
        session: SessionId,
        entrance: &Entrance,
        answer: &Result<Done, Denial>,
    ) -> Result<bool, Fault> {
        match answer {
            Ok(Done::Passed { result: Some(result), .. }) => return self.on_result(session, entrance, result),
            Err(Denial::OutOfRange(RangeKind::Generation)) => require(false, "B4", "the next generation is refused")?,
            Err(Denial::Broken { reason, absent, .. }) if *reason != AbortReason::Late => {
                let is_named = match (reason, absent.known.first()) {
                    (AbortReason::Departed(ended), Some(first)) => first.session == Some(*ended),
                    (AbortReason::Requested(_), Some(first)) => first.reason == Absence::Aborted,
                    (reason, _) => *reason == AbortReason::Overdue && absent.count > 0,
                };
                require(is_named, "B5", "the error names nobody")?;
                if entrance.call.is_none() {
                    self.set_fate(&entrance.value, None)?;
                }
            }
            _ => {}
        }
        Ok(false)
    }

    fn set_fate(&mut self, value: &Arc<[u8]>, fate: Option<Token>) -> Result<(), Fault> {
        let known = *self.fates.entry(value.clone()).or_insert(fate);
        require(known == fate, "B1", "one request passes twice, or passes and fails")
    }

    fn on_result(&mut self, session: SessionId, entrance: &Entrance, result: &Arc<Outcome>) -> Result<bool, Fault> {
        let known = self.results.insert((entrance.path.clone(), result.token), result.clone());
        require(known.as_ref().is_none_or(|known| known == result), "B4", "two callers get different results")?;
        let participants = result.participants();
        let sizes = match entrance.plan.parties {
            Parties::Count(count) => count..=count,
            Parties::Rendezvous { least, most, .. } => least..=most,
            Parties::Group { least, .. } => least..=u32::MAX,
            Parties::Members { .. } => 1..=u32::MAX,
        };
        require(sizes.contains(&(participants.len() as u32)), "B3", "the size is not that of the plan")?;
        // A client that opens another session without a name is another caller.
        let recognisable = participants.iter().filter(|other| !other.name.is_empty() || other.call.is_some());
        let mut clients = BTreeSet::new();
        let is_distinct = recognisable
            .map(|other| other.value.split(|byte| *byte == b' ').next())
            .all(|client| clients.insert(client));
        require(is_distinct, "B2", "one caller is counted twice")?;
        for participant in participants.iter().filter(|participant| participant.call.is_none()) {
            self.set_fate(&participant.value, Some(result.token))?;
        }
        let own = result.participant(&entrance.id(session));
        let is_own = own.is_some_and(|own| own.value == entrance.value);
        require(is_own || entrance.generation.is_some(), "B4", "the result lacks the caller's value")?;
        if let Some(previous) = self.last.insert((session, entrance.path.clone()), result.clone()) {
            check_succession(&previous, result)?;
        }
        Ok(known.is_none())
    }
}

/// Checks two results that one session got in a row.
fn check_succession(previous: &Outcome, next: &Outcome) -> Result<(), Fault> {
    require(previous.token < next.token, "B4", "the token does not rise")?;
    let named = (0..).zip(previous.participants()).filter(|(_, earlier)| !earlier.name.is_empty());
    for (rank, earlier) in named.filter(|_| previous.generation + 1 == next.generation) {
        match next.rank(&earlier.id()) {
            Some(new) => {
                require(new == rank || rank as usize >= next.participants().len(), "B4", "a survivor loses its rank")?
            }
            None => {
                let is_named = next.absent.known.iter().any(|absent| absent.name == earlier.name);
                require(is_named, "B5", "the result does not name a participant that it lost")?;
            }
        }
    }
    Ok(())
}
