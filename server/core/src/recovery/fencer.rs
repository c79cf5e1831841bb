//! Drives the fence devices for the primary of one grant: attempts to switch nodes off and on, and periodic checks. A
//! fence *level* is a set of devices that together switch a node off, and its *executor* is the member that calls them.
//! Their confirmation that the node is off is the *proof* that lets its instances start elsewhere.
//!
//! ```text
//!   level: off, each device --> status, each device --all off--> proof --recorded--> on, each device
//!   any failure --> the same level by a second member --> the next level --> a pause, and the first level again
//! ```

mod checks;

use alloc::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    format,
    string::String,
    vec::Vec,
};

use self::checks::Checks;
pub use self::checks::DeviceCheck;
use crate::{
    database::fencing::{FenceChange, FenceState, Proof, format_names},
    types::{DeviceName, Duration, Instant, NodeName, fencing::Level},
    wire::{FenceAction, FenceJob, FenceResult},
};

/// Number of members that try each level, and that check each device.
const MAX_EXECUTORS: usize = 2;
/// Initial and maximum pause after all levels have failed.
const RETRY_BACKOFF: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(60));
/// Number of rounds in which members try to switch a node on. A controller may be busy directly after `off`.
const POWER_ON_ROUNDS: usize = 3;
/// Time beyond the timeout of a device after which its executor counts as silent.
const JOB_TIMEOUT_MARGIN: Duration = Duration::from_secs(5);
/// Maximum number of changes that wait for the cluster database (L1).
const MAX_CHANGES: usize = 256;

#[derive(Clone, Hash, Debug, Default)]
pub struct Fencer {
    jobs: Jobs,
    attempts: BTreeMap<NodeName, Attempt>,
    checks: Checks,
    /// The last failure for each target.
    pub failures: BTreeMap<NodeName, String>,
    /// Changes for the cluster database.
    pub changes: Vec<FenceChange>,
}

pub struct Input<'a> {
    pub now: Instant,
    pub state: &'a FenceState,
    /// The members, the best executor first.
    pub members: Vec<&'a NodeName>,
}

/// The jobs under way, each with its executor and its deadline, and the results that have arrived.
#[derive(Clone, Hash, Debug, Default)]
struct Jobs {
    last_id: u64,
    open: BTreeMap<u64, (NodeName, FenceJob, Instant)>,
    results: BTreeMap<u64, FenceResult>,
}

/// The attempts to bring one node into one state.
#[derive(Clone, Hash, Debug, Default)]
struct Attempt {
    switches_on: bool,
    levels: Vec<Level>,
    /// The members in the order in which they try.
    executors: Vec<NodeName>,
    /// Failures in this round, and rounds in which all levels have failed.
    failures: usize,
    rounds: usize,
    /// The remaining actions of the present level.
    steps: VecDeque<(DeviceName, FenceAction)>,
    job: Option<u64>,
    not_before: Instant,
    is_done: bool,
}

impl Jobs {
    fn start(
        &mut self,
        input: &Input<'_>,
        executor: &NodeName,
        target: &NodeName,
        (device, action): &(DeviceName, FenceAction),
    ) -> Option<u64> {
        let device = input.state.config.devices.get(device)?.clone();
        self.last_id += 1;
        let (id, deadline) = (self.last_id, input.now + device.timeout + JOB_TIMEOUT_MARGIN);
        self.open
            .insert(id, (executor.clone(), FenceJob { id, device, target: target.clone(), action: *action }, deadline));
        Some(id)
    }

    /// Returns the result of a job that has ended or is overdue.
    fn finish(&mut self, now: Instant, id: u64) -> Option<FenceResult> {
        let is_overdue = self.open.get(&id).is_none_or(|(.., deadline)| *deadline <= now);
        let result =
            self.results.remove(&id).or(is_overdue.then(|| FenceResult::Failed("the member did not answer".into())))?;
        self.cancel(Some(id));
        Some(result)
    }

    fn cancel(&mut self, id: Option<u64>) {
        if let Some(id) = id {
            self.open.remove(&id);
            self.results.remove(&id);
        }
    }
}

impl Attempt {
    fn tries_per_level(&self) -> usize {
        self.executors.len().clamp(1, MAX_EXECUTORS)
    }

    /// Returns the present level and its executor. Later rounds reach all members.
    fn current(&self) -> Option<(&Level, &NodeName)> {
        let tries = self.tries_per_level();
        let turn = (self.rounds * tries + self.failures % tries).checked_rem(self.executors.len())?;
        Some((self.levels.get(self.failures / tries)?, &self.executors[turn]))
    }

    fn fail(&mut self, now: Instant) {
        self.steps.clear();
        self.failures += 1;
        if self.current().is_none() {
            self.not_before = now + (RETRY_BACKOFF.0 * (1 << self.rounds.min(8))).min(RETRY_BACKOFF.1);
            (self.failures, self.rounds) = (0, self.rounds + 1);
        }
    }
}

impl Fencer {
    /// Returns the state for a new grant. Checks wait a little, so that they do not slow a failover down.
    pub fn new(now: Instant) -> Self {
        Self { checks: Checks::starting_at(now + RETRY_BACKOFF.0), ..Self::default() }
    }

    /// Forgets all attempts and checks, since the devices have changed.
    pub fn reset(&mut self) {
        *self = Self { jobs: Jobs { last_id: self.jobs.last_id, ..Jobs::default() }, ..Self::default() };
    }

    /// Returns the jobs of a member.
    pub fn jobs_of(&self, node: &NodeName) -> Vec<FenceJob> {
        self.jobs.open.values().filter(|(executor, ..)| executor == node).map(|(_, job, _)| job.clone()).collect()
    }

    /// Handles the job results of a member. Only the executor of an open job can answer it (F3).
    pub fn on_report(&mut self, now: Instant, from: &NodeName, results: &BTreeMap<u64, FenceResult>) {
        for (id, result) in results {
            if self.jobs.open.get(id).is_some_and(|(executor, ..)| executor == from) {
                self.jobs.results.insert(*id, result.clone());
            }
        }
        self.on_member_alive(now, from);
    }

    /// Returns the devices that have switched a node off, and say that it is off.
    pub fn proof(&self, node: &NodeName) -> Option<Proof> {
        let attempt = self.attempts.get(node).filter(|attempt| attempt.is_done && !attempt.switches_on)?;
        Some(Proof::Devices(attempt.current()?.0.clone()))
    }

    /// Returns whether all levels have failed to switch a node off.
    pub fn has_failed(&self, node: &NodeName) -> bool {
        self.attempts.get(node).is_some_and(|attempt| attempt.rounds > 0 && !attempt.switches_on && !attempt.is_done)
    }

    /// Returns the level that is switching a node off, and its executor.
    pub fn progress(&self, node: &NodeName) -> Option<(&Level, &NodeName)> {
        self.attempts.get(node).filter(|attempt| !attempt.switches_on)?.current()
    }

    /// Returns the members that can fence a node. Those whose checks have failed come last.
    pub fn executors<'a>(&self, members: &[&'a NodeName], target: &NodeName) -> Vec<&'a NodeName> {
        let failing = self.checks.failing_executors(target);
        let mut others: Vec<_> = members.iter().copied().filter(|member| *member != target).collect();
        others.sort_by_key(|member| failing.contains(member));
        others
    }

    /// Takes one step towards switching these nodes off. Returns whether the jobs have changed.
    pub fn step(&mut self, input: &Input<'_>, targets: &BTreeSet<NodeName>) -> bool {
        let jobs_before = (self.jobs.last_id, self.jobs.open.len());
        let mut wanted = power_on_attempts(input);
        wanted.extend(targets.iter().map(|node| (node.clone(), (false, input.state.usable_levels(node)))));
        let mut previous = core::mem::take(&mut self.attempts);
        for (node, (switches_on, levels)) in wanted {
            let is_unchanged =
                previous.get(&node).is_some_and(|old| old.switches_on == switches_on && old.levels == levels);
            let mut attempt = is_unchanged.then(|| previous.remove(&node)).flatten().unwrap_or_else(|| {
                let executors = self.executors(&input.members, &node).into_iter().cloned().collect();
                Attempt { switches_on, levels, executors, ..Attempt::default() }
            });
            self.finish_job(input, &node, &mut attempt);
            if switches_on && (attempt.is_done || attempt.rounds >= POWER_ON_ROUNDS || attempt.current().is_none()) {
                self.record(FenceChange::EndPowerOn(node.clone()));
                let left_off = device_left_off(input, &node).filter(|_| attempt.levels.is_empty());
                for device in attempt.levels.iter().flatten().cloned().chain(left_off) {
                    self.record(FenceChange::PowerOff(device, node.clone(), false));
                }
            } else {
                self.start_job(input, &node, &mut attempt);
            }
            self.attempts.insert(node, attempt);
        }
        previous.into_values().for_each(|attempt| self.jobs.cancel(attempt.job));
        self.step_checks(input);
        jobs_before != (self.jobs.last_id, self.jobs.open.len())
    }

    fn start_job(&mut self, input: &Input<'_>, node: &NodeName, attempt: &mut Attempt) {
        let is_due = !attempt.is_done && attempt.job.is_none() && attempt.not_before <= input.now;
        let Some((level, executor)) = attempt.current().filter(|_| is_due) else { return };
        let (level, executor) = (level.clone(), executor.clone());
        if attempt.steps.is_empty() {
            let (power_state, actions): (_, &[_]) = if attempt.switches_on {
                ("on", &[FenceAction::On])
            } else {
                ("off", &[FenceAction::Off, FenceAction::Status])
            };
            attempt.steps =
                actions.iter().flat_map(|action| level.iter().map(|name| (name.clone(), *action))).collect();
            if attempt.rounds == 0 {
                let note = format!("{node}: {executor} asks {} to switch it {power_state}", format_names(&level));
                self.record(FenceChange::Note(note));
            }
        }
        if let Some((device, FenceAction::Off)) = attempt.steps.front()
            && !input.state.power_offs.contains(&(device.clone(), node.clone()))
        {
            self.record(FenceChange::PowerOff(device.clone(), node.clone(), true));
            // A test may switch this primary off, so the job waits until the call is recorded for the next primary.
            if input.state.has_test(node) {
                return;
            }
        }
        attempt.job = attempt.steps.front().and_then(|step| self.jobs.start(input, &executor, node, step));
    }

    fn finish_job(&mut self, input: &Input<'_>, node: &NodeName, attempt: &mut Attempt) {
        let Some(result) = attempt.job.and_then(|id| self.jobs.finish(input.now, id)) else { return };
        attempt.job = None;
        let (Some((device, _)), Some((level, executor))) = (attempt.steps.pop_front(), attempt.current()) else {
            return;
        };
        let reason = match result {
            FenceResult::Failed(reason) => reason,
            FenceResult::On if !attempt.switches_on => "`off` succeeded, but `status` says that the node is on".into(),
            FenceResult::On | FenceResult::Off => {
                if attempt.steps.is_empty() && !attempt.switches_on {
                    level.iter().for_each(|device| self.checks.note_reported_off(input, device, node));
                }
                attempt.is_done = attempt.steps.is_empty();
                // The failure of a test stays visible after its device has switched the node on again.
                if attempt.is_done && (!attempt.switches_on || attempt.failures + attempt.rounds > 0) {
                    self.failures.remove(node);
                }
                return;
            }
        };
        let failure = format!("{device} failed on {executor}: {reason}");
        if attempt.rounds == 0 {
            self.record(FenceChange::Note(format!("{node}: {failure}")));
        }
        self.failures.insert(node.clone(), failure);
        attempt.fail(input.now);
    }

    fn record(&mut self, change: FenceChange) {
        if self.changes.len() < MAX_CHANGES && !self.changes.contains(&change) {
            self.changes.push(change);
        }
    }
}

/// Returns a device that an unfinished attempt may have left off, although its node is a member.
fn device_left_off(Input { state, members, .. }: &Input<'_>, node: &NodeName) -> Option<DeviceName> {
    let (device, _) = state.power_offs.iter().find(|(_, at)| at == node)?;
    (members.contains(&node) && !state.has_test(node)).then(|| device.clone())
}

/// Returns the nodes to switch on, each with its `switches_on` (always true) and its level, if that may be used.
fn power_on_attempts(input @ Input { state, .. }: &Input<'_>) -> BTreeMap<NodeName, (bool, Vec<Level>)> {
    let left_off =
        state.power_offs.iter().filter_map(|(_, node)| Some((node, Level::from([device_left_off(input, node)?]))));
    let fenced = state.proofs.iter().filter_map(|(node, record)| match &record.proof {
        Proof::Devices(level) if record.power_on => Some((node, level.clone())),
        _ => None,
    });
    let to_attempt = |(node, level): (&NodeName, Level)| {
        // `power_on` applies only to a fenced node. For a running node, an attempt without a proof is undone.
        let is_fenced = state.proofs.get(node).is_some_and(|record| matches!(record.proof, Proof::Devices(_)));
        let may_power_on = |name: &DeviceName| {
            state
                .config
                .devices
                .get(name)
                .is_some_and(|device| (device.power_on || !is_fenced) && device.nodes.contains(node))
        };
        (node.clone(), (true, level.iter().all(may_power_on).then_some(level).into_iter().collect()))
    };
    left_off.chain(fenced).map(to_attempt).collect()
}
