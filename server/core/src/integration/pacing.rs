//! Decides when a node does its work. Updates are handled in batches. In a large cluster, everything except losses is routine:
//! it has a fixed budget, and waits for transitions. So many nodes that start together cause no more work at a time than a few,
//! and the controller is not crowded out (V9).
//!
//! The *hub* is the best-ranked connected node. All nodes have a link to it.

use super::{Effect, Integration, Stage, effect::Out};
use crate::{
    types::{Duration, Instant, NodeName, Now},
    wire::Report,
};

/// Time for which updates are collected before they are forwarded and evaluated.
const BATCH_DELAY: Duration = Duration::from_millis(10);
/// Batch time of a node without a view. No node waits for its updates, and there are many updates while many nodes
/// start at once.
const FORMING_BATCH_DELAY: Duration = Duration::from_millis(100);
/// Extension of the batch time for each node of a large cluster, which each map has to consider.
const DELAY_PER_NODE: Duration = Duration::from_micros(200);
/// Extension of the batch time for each report that was just forwarded. When many nodes have updates, most are outdated by the
/// next batch, and arrive from several sides.
const DELAY_PER_REPORT: Duration = Duration::from_millis(4);
/// Maximum of that extension.
const MAX_EXTRA_DELAY: Duration = Duration::from_millis(200);
/// Maximum age of the last forwarding for it to extend the batch time.
const RECENT_FLOOD_AGE: Duration = Duration::from_secs(1);
/// Time between two batches of routine, for each node of a large cluster. Each report goes to all nodes.
const ROUTINE_PERIOD_PER_NODE: Duration = Duration::from_millis(4);
/// Time between two members of a large view that open their new links.
const LINK_SPACING: Duration = Duration::from_millis(10);

/// The times of a node's latest work.
#[derive(Clone, Debug, Default)]
pub(super) struct Pacing {
    batch_at: Instant,
    /// Time of the next batch that only time causes.
    batch_due: Option<Instant>,
    /// Time of the last forwarding of reports, and their number.
    pub last_flood: (Instant, u32),
    /// Time of this node's last report.
    pub reported_at: Instant,
    /// Time at which the view became stable.
    pub stable_at: Instant,
    /// The hub, and since when.
    hub: Option<(NodeName, Instant)>,
}

/// The difference between two reports of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum News {
    None,
    /// Links have come up, or the node has joined.
    Routine,
    /// Anything else, such as a loss.
    Urgent,
}

impl News {
    /// Compares two reports. Which view they name makes no difference.
    pub(super) fn between(known: &Report, report: &Report) -> Self {
        let core = |report: &Report| Report {
            number: 0,
            view: None,
            since: None,
            reached: <_>::default(),
            cluster: None,
            ..report.clone()
        };
        let routine = |report: &Report| (report.view.is_some(), report.cluster);
        if core(known) != core(report) {
            Self::Urgent
        } else if routine(known) != routine(report) || known.reached != report.reached {
            Self::Routine
        } else {
            Self::None
        }
    }
}

impl Integration {
    /// Arms a batch, unless one is armed.
    pub(super) fn arm_batch(&mut self, now: Now, out: Out<'_>) {
        if !self.batch_armed {
            self.batch_armed = true;
            out.push(Effect::ArmBatch { at: now.at + self.batch_delay(now) });
        }
    }

    /// Arms a batch for routine. It comes at once in a quiet cluster, and otherwise a period after the last one.
    pub(super) fn arm_routine_batch(&mut self, now: Now, out: Out<'_>) {
        self.request_batch(self.pacing.batch_at + self.routine_period());
        self.arm_due_batch(now, out);
    }

    /// Asks for a batch at the first heartbeat after `at`. Any earlier batch takes its place, and must ask again.
    pub(super) fn request_batch(&mut self, at: Instant) {
        self.pacing.batch_due = Some(self.pacing.batch_due.map_or(at, |due| due.min(at)));
    }

    /// Arms the batch that was asked for, if it is due.
    pub(super) fn arm_due_batch(&mut self, now: Now, out: Out<'_>) {
        if self.pacing.batch_due.is_some_and(|due| due <= now.at) {
            self.arm_batch(now, out);
        }
    }

    /// Records the start of a batch.
    pub(super) fn begin_batch(&mut self, now: Now) {
        self.batch_armed = false;
        (self.pacing.batch_at, self.pacing.batch_due) = (now.at, None);
    }

    /// Returns the time for which updates are collected.
    fn batch_delay(&self, now: Now) -> Duration {
        let (last, reports) = self.pacing.last_flood;
        let is_busy = (self.current.is_none() || self.is_large()) && now.at.since(last) < RECENT_FLOOD_AGE;
        let extra = if is_busy { (DELAY_PER_REPORT * reports).min(MAX_EXTRA_DELAY) } else { Duration::ZERO };
        let least = if self.current.is_none() { FORMING_BATCH_DELAY } else { BATCH_DELAY };
        least + extra + DELAY_PER_NODE * self.large_size
    }

    /// Returns the least time between two batches of routine; zero in a small cluster.
    fn routine_period(&self) -> Duration {
        ROUTINE_PERIOD_PER_NODE * self.large_size
    }

    /// Returns when this node may report routine. A member of a large view waits for its new links, and reports all at once.
    pub(super) fn routine_report_time(&self, now: Now) -> Instant {
        let is_incomplete = self.is_large() && (self.stage.is_under_way() || self.awaits_member());
        (if is_incomplete { now.at } else { self.pacing.reported_at }) + self.routine_period()
    }

    /// Records a change of the hub.
    pub(super) fn update_hub(&mut self, now: Now) {
        let best = self.is_large().then(|| self.best_connected(&self.topology(), 1)).into_iter().flatten().next();
        let best = best.map(|best| self.reports.roster().name(best));
        if best != self.pacing.hub.as_ref().map(|(hub, _)| hub) {
            self.pacing.hub = best.map(|best| (best.clone(), now.at));
        }
    }

    /// Returns when this node may open links to nodes that it has never had one to. In a large cluster these wait for the end of
    /// a transition, and then the members take turns. A node that has not joined the hub waits until no better one turns up.
    pub(super) fn new_link_time(&self, now: Now) -> Instant {
        let Some((hub, since)) = &self.pacing.hub else { return Instant::ZERO };
        if self.stage.is_under_way()
            || matches!(self.stage, Stage::Settling(_)) && self.stable && !self.is_only_growing()
        {
            return now.at + self.routine_period();
        }
        match self.members().position(|member| *member == self.me) {
            Some(turn) if self.is_clustered() && self.members().any(|member| member.name == *hub) => {
                self.pacing.stable_at + LINK_SPACING * turn as u32
            }
            _ => *since + self.routine_period(),
        }
    }
}
