//! Takes in the status reports of the members.
//!
//! An evaluation takes time for every instance of the cluster, and each start causes several reports. With many instances,
//! the renewals of quorum would queue up behind them. So the evaluations have a rate limit. Above it, the last report of
//! each member waits as if it were still on its way, and one evaluation covers all members.

use alloc::collections::BTreeMap;

use super::{Outbox, Primary};
use crate::{
    types::{Duration, Instant, NodeName},
    wire::{StatusReport, UnitReport, UnitState},
};

/// Average time between two evaluations of reports, for each instance beyond the first few.
const INTERVAL_PER_UNIT: Duration = Duration::from_micros(100);
/// Number of instances up to which there is no limit.
const UNITS_WITHOUT_LIMIT: usize = 128;
/// Time by which a burst of evaluations may be ahead of that rate.
const MAX_BURST: Duration = Duration::from_millis(300);

/// The reports that wait for an evaluation.
#[derive(Clone, Hash, Default, Debug)]
pub(super) struct PendingReports {
    reports: BTreeMap<NodeName, StatusReport>,
    /// The time at which the evaluations so far are within the rate.
    within_rate_at: Instant,
}

impl PendingReports {
    /// Drops the report of a member.
    pub(super) fn remove(&mut self, node: &NodeName) {
        self.reports.remove(node);
    }

    fn is_due(&self, now: Instant) -> bool {
        !self.reports.is_empty() && self.within_rate_at <= now + MAX_BURST
    }

    fn count_evaluation(&mut self, now: Instant, units: usize) {
        if let Some(extra) = units.checked_sub(UNITS_WITHOUT_LIMIT) {
            let interval = INTERVAL_PER_UNIT.saturating_mul(u32::try_from(extra).unwrap_or(u32::MAX));
            self.within_rate_at = self.within_rate_at.clamp(now, now + MAX_BURST) + interval;
        }
    }
}

impl Primary {
    /// Handles a report. The first report of a member never waits, nor do the results of fence jobs.
    pub fn on_status_report(&mut self, now: Instant, from: &NodeName, report: StatusReport) -> Outbox {
        let Some(member) = self.members.get(from).filter(|_| report.epoch == self.epoch) else {
            return Outbox::new();
        };
        if let Some(members) = &mut self.unconfirmed_members {
            members.remove(from);
        }
        self.fencer.on_report(now, from, &report.safety.results);
        self.pending.reports.insert(from.clone(), report);
        if member.has_reported { self.evaluate_due_reports(now) } else { self.evaluate_reports(now) }
    }

    /// Evaluates the pending reports if the rate limit allows it.
    pub fn evaluate_due_reports(&mut self, now: Instant) -> Outbox {
        if self.pending.is_due(now) { self.evaluate_reports(now) } else { Outbox::new() }
    }

    fn evaluate_reports(&mut self, now: Instant) -> Outbox {
        for (from, report) in core::mem::take(&mut self.pending.reports) {
            self.record_report(now, &from, report);
        }
        let outbox = self.reconcile(now);
        self.pending.count_evaluation(now, self.placement.units.len());
        outbox
    }

    fn record_report(&mut self, now: Instant, from: &NodeName, report: StatusReport) {
        let Some(member) = self.members.get_mut(from) else { return };
        member.has_reported = true;
        (member.host.leaving, member.host.networks) = (report.leaving, report.networks);
        member.participants = report.participants;
        member.units = report.units.into_iter().map(|unit| (unit.slot.clone(), unit)).collect();
        self.shuts_down |= report.safety.shuts_down;
        member.safety = Some(report.safety);
        let is_unchanged =
            |unit: &UnitReport| matches!(unit.state, UnitState::Starting | UnitState::Ready | UnitState::Failed);
        self.restarts.retain(|(slot, node)| node != from || member.units.get(slot).is_some_and(is_unchanged));
        for unit in member.units.values_mut().filter(|unit| unit.safety.is_stray) {
            unit.level = self.levels.get(&unit.slot.service).copied().unwrap_or(unit.level);
        }
        self.update_generations();
        self.track_failures(now, from);
        self.track_outages(now, from);
    }
}
