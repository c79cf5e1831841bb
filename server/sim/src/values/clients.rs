//! Clients that write, retry, renew leases and read the history, over a network that loses, delays and duplicates.

use std::collections::BTreeMap;

use quorate_core::{
    access::AccountLimits,
    request::{Certainty, Obstacle, RequestError},
    types::{Duration, Instant, Path},
    values::{Condition, Edit, LeaseGrant, Outcome, PathRange, Query, RETRY_WINDOW, ValuesChange},
};

use super::{
    check::{CheckResult, Checker, ensure},
    cluster::{Attempt, COPIES, Cluster},
};
use crate::rng::Rng;

const PATHS: [&str; 8] = ["A", "a", "a/1", "a/1/x", "a/2", "a/3", "b/1", "b/2"];
const ACCOUNTS: [&str; 2] = ["shop", "mail"];
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(500);
pub const TTL: Duration = Duration::from_secs(4);
/// Maximum part of a stall that may count against a lease.
pub const TICK: Duration = Duration::from_millis(500);

struct Call {
    attempt: Attempt,
    started_at: Instant,
    /// The deadline of the current attempt.
    deadline: Option<Instant>,
    attempts_left: usize,
    effect: Certainty,
}

#[derive(Default)]
pub struct Clients {
    calls: BTreeMap<usize, Call>,
    next: usize,
    network: Vec<Attempt>,
    /// Each lease with its account, and the time until which it was promised.
    leases: Vec<(u64, &'static str, Instant)>,
    /// Leases of earlier calls may have ended with a restore.
    first_since_restore: usize,
}

/// Returns a put whose content names its call. Some contents need chunks.
pub fn put(rng: &mut Rng, call: usize, lease: u64) -> Edit {
    let value = Some(call.to_le_bytes().repeat(*rng.pick(&[1, 1, 120, 400])).into());
    Edit { path: Path::new(PATHS[rng.below(PATHS.len())]).expect("a path"), value, lease }
}

impl Clients {
    pub fn start_call(&mut self, rng: &mut Rng, cluster: &Cluster, checker: &mut Checker) {
        let (call, account) = (self.next, ACCOUNTS[self.next % 2]);
        self.next += 1;
        // Both accounts use the same ids.
        let (id, writer) = (Some((call / 2).to_string().into()), Some((account.into(), AccountLimits::default())));
        let mut change = ValuesChange { id, writer, ..ValuesChange::default() };
        let grant = Some(LeaseGrant { seed: rng.next_u64(), ttl: TTL });
        match rng.below(20) {
            0 => change.delete_range = Some(PathRange::under(*rng.pick(&["a", "a/", "b/"]))),
            1 => change.revoke = self.leases.pop().map(|(id, ..)| id),
            2 | 3 => change.grant = grant,
            4 => (change.edits, change.grant) = (vec![put(rng, call, 0)], grant),
            5..8 => change.edits = vec![put(rng, call, self.leases.last().map_or(0, |(id, ..)| *id))],
            _ => {
                let edits = [put(rng, call, 0), put(rng, call, 0), Edit { value: None, ..put(rng, call, 0) }];
                let unique: BTreeMap<_, _> =
                    edits.into_iter().take(rng.between(1, 3)).map(|edit| (edit.path.clone(), edit)).collect();
                change.edits = unique.into_values().collect();
            }
        }
        if rng.chance(0.4) {
            let path = put(rng, call, 0).path;
            let revision =
                checker.current().get(&path).filter(|_| rng.chance(0.6)).map_or(0, |value| value.meta.modified);
            change.conditions.push(Condition::Modified { path, revision });
        }
        let attempt = Attempt { call, change, token: rng.chance(0.3).then_some(cluster.token) };
        checker.on_call(attempt.clone(), cluster.now);
        let attempts_left = rng.between(1, 5);
        self.calls.insert(
            call,
            Call { attempt, started_at: cluster.now, deadline: None, attempts_left, effect: Certainty::NoEffect },
        );
    }

    pub fn send_and_retry(&mut self, rng: &mut Rng, cluster: &mut Cluster, checker: &mut Checker) -> CheckResult {
        for (number, mut call) in std::mem::take(&mut self.calls) {
            if call.deadline.take_if(|deadline| *deadline <= cluster.now).is_some() {
                call.effect = call.effect.after(&RequestError::OutcomeUnknown);
            }
            if call.deadline.is_none() {
                if call.attempts_left == 0 {
                    checker.on_failure(number, call.effect)?;
                    continue;
                }
                call.attempts_left -= 1;
                call.attempt.change.is_late = cluster.now.since(call.started_at) >= RETRY_WINDOW;
                if rng.chance(0.25) {
                    call.effect = call.effect.after(&RequestError::NotDone(Obstacle::NoLink));
                } else {
                    call.deadline = Some(cluster.now + ATTEMPT_TIMEOUT);
                    self.network.extend(rng.chance(0.9).then(|| call.attempt.clone()));
                }
            }
            self.calls.insert(number, call);
        }
        self.network.extract_if(.., |_| rng.chance(0.25)).for_each(|attempt| cluster.accept(attempt));
        Ok(())
    }

    pub fn receive(&mut self, rng: &mut Rng, cluster: &mut Cluster, checker: &mut Checker) -> CheckResult {
        for (number, reply) in cluster.replies.drain(..).filter(|_| rng.chance(0.8)) {
            let Ok(outcome) = reply else { continue };
            checker.on_response(number, &outcome)?;
            if let (Some(call), Outcome::Done { lease: lease @ 1.., changed: 0, .. }) =
                (self.calls.remove(&number), outcome)
                && number >= self.first_since_restore
            {
                self.leases.push((lease, ACCOUNTS[number % 2], call.started_at + TTL));
            }
        }
        Ok(())
    }

    pub fn use_lease(&mut self, rng: &mut Rng, cluster: &mut Cluster, checker: &mut Checker) -> CheckResult {
        for (id, account, until) in std::mem::take(&mut self.leases) {
            let renew = rng.chance(0.1);
            if let Some(times) = cluster.lease(account, id, renew) {
                self.leases.push((id, account, if renew { cluster.now + times.ttl } else { until }));
            } else {
                checker.coverage.expiries += 1;
                ensure(until <= cluster.now, "D6", || {
                    format!("lease {id} ended at {:?}, before {until:?}", cluster.now)
                })?;
            }
        }
        Ok(())
    }

    /// Lets time pass in which the leader serves nothing. Leases must keep their remaining time.
    pub fn stall(&mut self, cluster: &mut Cluster, time: Duration) {
        for (_, _, until) in self.leases.iter_mut().filter(|(_, _, until)| *until > cluster.now + TICK) {
            *until = *until + time.saturating_sub(TICK);
        }
        cluster.now = cluster.now + time;
    }

    pub fn abandon_calls(&mut self) {
        (self.calls, self.network) = Default::default();
    }

    pub fn forget_leases(&mut self) {
        (self.leases, self.first_since_restore) = (Vec::new(), self.next);
    }
}

/// Lists a prefix at an earlier revision, in small pages from any copies.
pub fn read_history(rng: &mut Rng, cluster: &Cluster, checker: &mut Checker) -> CheckResult {
    let revision = cluster.usage(cluster.leader).revision.saturating_sub(rng.below(20) as u64).max(1);
    let prefix = *rng.pick(&["", "a", "a/"]);
    let (mut query, mut values) =
        (Query { range: PathRange::under(prefix), revision, count: 2, ..Query::default() }, Vec::new());
    while let Some(page) = cluster.read(rng.below(COPIES), &query).filter(|page| page.revision == revision) {
        values.extend(page.values);
        let Some((last, _)) = values.last().filter(|_| page.more) else {
            return checker.check_read("D7", prefix, revision, &values);
        };
        query.after = last.to_string();
    }
    Ok(())
}
