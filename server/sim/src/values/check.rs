//! The checker of values. It gets the responses to all clients, and a list of the values after each entry of the log.

use std::collections::BTreeMap;

use quorate_core::{
    request::Certainty,
    types::{Duration, Instant, Path},
    values::{Condition, Outcome, Page, RETRY_WINDOW, Usage, Value, ValuesChange, etcd},
};

use super::cluster::Attempt;

pub type State = BTreeMap<Path, Value>;
pub type CheckResult = Result<(), Violation>;

/// A broken invariant.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Violation {
    /// Its id.
    pub invariant: &'static str,
    /// The evidence.
    pub message: String,
}

/// Counts of the situations that a run met.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Coverage {
    /// Confirmed changes.
    pub changes: u64,
    /// Responses to retries of a call that already had a response.
    pub repeated: u64,
    /// Calls that ended with an unknown outcome.
    pub unknown: u64,
    /// Leases that expired.
    pub expiries: u64,
    /// Restores.
    pub restores: u64,
    /// Lists and caches that were compared.
    pub comparisons: u64,
}

struct Call {
    attempt: Attempt,
    started_at: Instant,
    response: Option<Outcome>,
    /// The revision at which readers saw its content.
    revision: Option<u64>,
    /// Whether the client was told that nothing was changed.
    is_denied: bool,
}

#[derive(Default)]
pub struct Checker {
    states: BTreeMap<u64, State>,
    calls: Vec<Call>,
    /// The highest token whose holder has read the values.
    reader_token: u64,
    pub coverage: Coverage,
}

pub fn ensure(holds: bool, invariant: &'static str, message: impl FnOnce() -> String) -> CheckResult {
    if holds { Ok(()) } else { Err(Violation { invariant, message: message() }) }
}

impl Checker {
    pub fn current(&self) -> State {
        self.states.values().next_back().cloned().unwrap_or_default()
    }

    fn revision(&self) -> u64 {
        self.states.keys().next_back().copied().unwrap_or(0)
    }

    pub fn on_call(&mut self, attempt: Attempt, started_at: Instant) {
        self.calls.push(Call { attempt, started_at, response: None, revision: None, is_denied: false });
    }

    /// Returns whether an attempt is later than the network of this model allows.
    pub fn is_overdue(&self, call: usize, now: Instant) -> bool {
        now.since(self.calls[call].started_at) > RETRY_WINDOW + Duration::from_secs(25)
    }

    pub fn on_holder_read(&mut self, token: u64) {
        self.reader_token = self.reader_token.max(token);
    }

    /// Checks and records a linearizable list of all values.
    pub fn check_latest(&mut self, Page { revision, values, .. }: Page) -> CheckResult {
        ensure(revision >= self.revision(), "D4", || format!("revision {revision} follows {}", self.revision()))?;
        if revision == self.revision() {
            return self.check_read("D4", "", revision, &values);
        }
        let new = values.iter().find(|(_, value)| value.meta.modified == revision);
        let number = new
            .and_then(|(_, value)| value.value.first_chunk())
            .map_or(usize::MAX, |bytes| usize::from_le_bytes(*bytes));
        if let Some(call) = self.calls.get_mut(number) {
            ensure(call.revision.replace(revision).is_none(), "C2", || format!("call {number} was applied twice"))?;
            ensure(!call.is_denied, "C1", || format!("call {number} was applied after its failure"))?;
            let is_holder = call.attempt.token.is_none_or(|token| token >= self.reader_token);
            ensure(is_holder, "S1", || format!("call {number} wrote after the next holder had read"))?;
        }
        self.states.insert(revision, values.into_iter().collect());
        Ok(())
    }

    pub fn on_failure(&mut self, number: usize, effect: Certainty) -> CheckResult {
        if effect == Certainty::Unknown {
            self.coverage.unknown += 1;
            return Ok(());
        }
        self.calls[number].is_denied = true;
        ensure(self.calls[number].revision.is_none(), "C1", || {
            format!("call {number} was applied, and reported as not done")
        })
    }

    pub fn on_response(&mut self, number: usize, outcome: &Outcome) -> CheckResult {
        if *outcome == Outcome::Forgotten {
            return self.on_failure(number, Certainty::Unknown);
        }
        ensure(*outcome != Outcome::OtherRequest, "C2", || format!("call {number} met the id of another account"))?;
        if let Some(first) = self.calls[number].response.replace(outcome.clone()) {
            self.coverage.repeated += 1;
            return ensure(first == *outcome, "C2", || format!("call {number} got {first:?}, and then {outcome:?}"));
        }
        let Outcome::Done { revision, changed, lease } = *outcome else {
            return self.on_failure(number, Certainty::NoEffect);
        };
        self.coverage.changes += 1;
        let state = |revision| self.states.get(&revision).cloned().unwrap_or_default();
        let (before, after) = (state(revision - u64::from(changed > 0)), state(revision));
        let expected = expected_values(&before, &self.calls[number].attempt.change, revision, lease);
        ensure(expected == Some(summary(&after)), "D1", || {
            format!("revision {revision} is not the result of call {number}")
        })
    }

    /// Checks that a reader has the values of a prefix at a revision.
    pub fn check_read(
        &mut self,
        invariant: &'static str,
        prefix: &str,
        revision: u64,
        values: &[(Path, Value)],
    ) -> CheckResult {
        self.coverage.comparisons += 1;
        let expected =
            self.states.get(&revision).into_iter().flatten().filter(|(path, _)| path.as_str().starts_with(prefix));
        let is_equal = expected.eq(values.iter().map(|(path, value)| (path, value)));
        ensure(is_equal, invariant, || format!("a reader of {prefix:?} has other values than revision {revision}"))
    }

    pub fn check_restore(&mut self, page: Page, backup: &State) -> CheckResult {
        self.coverage.restores += 1;
        self.check_latest(page)?;
        ensure(self.current() == *backup, "D3", || "the values differ from the backup".into())
    }

    /// Checks the metrics of a copy after all timers have expired.
    pub fn check_idle(&self, usage: Usage) -> CheckResult {
        let state = self.current();
        ensure(state.values().all(|value| value.meta.lease == 0), "D6", || "a value outlives its lease".into())?;
        let bytes = state.iter().map(|(path, value)| (path.as_str().len() + value.value.len()) as u64).sum();
        let expected = Usage {
            count: state.len() as u64,
            bytes,
            revision: self.revision(),
            applied: usage.applied,
            // A restore raises the revision of an empty key space too.
            etcd: etcd::Head { count: 0, bytes: 0, history_bytes: 0, leases: 0, ..usage.etcd },
            ..Usage::default()
        };
        ensure(usage == expected, "D5", || format!("{usage:?} remains instead of {expected:?}"))
    }
}

/// The content, revision and lease of each path.
type Summary<'a> = BTreeMap<&'a Path, (&'a [u8], u64, u64)>;

fn summary(state: &State) -> Summary<'_> {
    state.iter().map(|(path, value)| (path, (&*value.value, value.meta.modified, value.meta.lease))).collect()
}

/// Returns the values after a change; none if a condition forbids it.
fn expected_values<'a>(
    before: &'a State,
    change: &'a ValuesChange,
    revision: u64,
    granted: u64,
) -> Option<Summary<'a>> {
    let mut values = summary(before);
    let holds = change.conditions.iter().all(|condition| {
        matches!(condition, Condition::Modified { path, revision } if values.get(path).map_or(0, |value| value.1) == *revision)
    });
    values.retain(|path, value| {
        change.revoke != Some(value.2)
            && change.delete_range.as_ref().is_none_or(|range| !path.as_str().starts_with(&range.prefix))
    });
    for edit in &change.edits {
        values.remove(&edit.path);
        values.extend(edit.value.as_deref().map(|value| (&edit.path, (value, revision, granted.max(edit.lease)))));
    }
    holds.then_some(values)
}
