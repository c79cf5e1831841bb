//! The departure of this node: other nodes first take over its services, its vote and its lead. Also decides whether
//! the planned departure of a member would end quorum (Q7).

use alloc::{collections::BTreeSet, vec::Vec};

use super::{Effect, Node};
use crate::{
    quorum::{Explanation, NoQuorumReason, QuorumStatus},
    types::{Duration, Instant, NodeName, Now},
};

/// Extra time that a leaving node stays while its vote is needed, until other voters are in force.
const VOTE_HANDOVER_TIMEOUT: Duration = Duration::from_secs(10);

/// Progress of this node's departure.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Departure {
    Staying,
    /// Other nodes take over the services and the vote. While services stop, `deadline` moves up to `max_deadline`.
    HandingOver {
        deadline: Instant,
        max_deadline: Instant,
    },
    /// All is handed over. The node promises no more quorum, and stays until its last promise is over (M3).
    KeepingPromises,
    Leaving,
}

/// The kind of a member's departure.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DepartureKind {
    /// The member hands over its vote first.
    Leave,
    /// The member's vote is missing at once.
    Eviction,
}

/// The effect of a planned departure on quorum.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DepartureVerdict {
    /// There is nothing to lose: the node is no member or leaves already, no other member stays, or quorum is lost already.
    Harmless,
    /// This node has no quorum, so it cannot know the effect on nodes that have quorum.
    NoLocalQuorum,
    /// The view or the voters are changing, so the effect is not known yet.
    ClusterChanging,
    /// The remaining nodes keep quorum, unless another node goes at the same time.
    KeepsQuorum(Explanation),
    /// The remaining nodes lose quorum.
    EndsQuorum(Explanation),
}

impl Node {
    /// Returns the effect on quorum if the member `name` went now. `unfit` are members of the view that cannot vote.
    #[must_use]
    pub fn departure_verdict(
        &self,
        now: Now,
        name: &NodeName,
        kind: DepartureKind,
        unfit: &BTreeSet<NodeName>,
    ) -> DepartureVerdict {
        // An eviction later reaches the other side of a partition, so only a node with quorum can judge it.
        let expects_quorum = self.quorum.cluster().is_some() || self.settings.profile.bootstrap_expect > 0;
        if kind == DepartureKind::Eviction && expects_quorum {
            if self.quorum.granted(now).is_none() {
                return DepartureVerdict::NoLocalQuorum;
            }
            // Quorum outlasts its view for a moment, even at a node that was just evicted. So the view must be stable.
            if !self.is_settled() {
                return DepartureVerdict::ClusterChanging;
            }
        }
        let (mut failing, mut leaving) = (unfit.clone(), self.quorum.resigned().clone());
        let staying = || self.integration.members().map(|member| &member.name).filter(|name| !leaving.contains(*name));
        let affects_others = staying().any(|member| member == name) && staying().any(|member| member != name);
        if !affects_others || !self.explain_quorum(now, &BTreeSet::new(), &leaving).has_quorum {
            return DepartureVerdict::Harmless;
        }
        if !self.is_settled() || self.quorum.is_changing_voters() {
            return DepartureVerdict::ClusterChanging;
        }
        match kind {
            DepartureKind::Leave => leaving.insert(name.clone()),
            DepartureKind::Eviction => failing.insert(name.clone()),
        };
        match self.explain_quorum(now, &failing, &leaving) {
            explanation if explanation.has_quorum => DepartureVerdict::KeepsQuorum(explanation),
            explanation => DepartureVerdict::EndsQuorum(explanation),
        }
    }

    /// Returns the time for which a client may rely on quorum, and keeps the node from leaving before that (M3). The others
    /// would not wait for the lease of a node that has left.
    pub fn promise_quorum(&mut self, now: Now) -> Option<Duration> {
        let (.., remaining) = self.quorum.granted(now).filter(|_| self.departure != Departure::KeepingPromises)?;
        self.promised_until = self.promised_until.max(now.at + remaining);
        Some(remaining)
    }

    /// Returns the status of quorum for a client, with a promise for its remaining time.
    pub fn promised_status(&mut self, now: Now) -> QuorumStatus {
        let status = self.quorum.status(now);
        if status.granted.is_some() && self.promise_quorum(now).is_none() {
            return QuorumStatus { granted: None, lack: Some(NoQuorumReason::Leaving), ..status };
        }
        status
    }

    /// Returns the longest wait of a departure: the time to stop services, plus the time to hand over vote and lead.
    #[must_use]
    pub fn max_departure_time(&self) -> Duration {
        self.recovery.leave_timeout().unwrap_or_default() + self.quorum.handover_timeout()
    }

    /// Starts the departure. The node leaves once nothing depends on it, or the handover has timed out.
    pub(super) fn on_leave(&mut self, now: Now, out: &mut Vec<Effect>) {
        if self.departure == Departure::Staying {
            let (deadline, max_deadline) =
                (now.at + self.quorum.handover_timeout(), now.at + self.max_departure_time());
            self.departure = Departure::HandingOver { deadline, max_deadline };
            self.recovery(now, out, |recovery, out| recovery.on_leave(now.at, out));
            self.quorum_with_reports(|quorum, report_of, out| quorum.resign(now, report_of, out));
        }
        self.advance_departure(now);
    }

    /// Continues the departure when the handover is done or has timed out.
    pub(super) fn advance_departure(&mut self, now: Now) {
        if let Departure::HandingOver { deadline, max_deadline } = &mut self.departure
            && self.recovery.leave_timeout().is_some()
        {
            *deadline = (now.at + self.quorum.handover_timeout()).min(*max_deadline);
        }
        let report_of = |name: &NodeName| self.integration.report(name).cloned();
        // Without quorum no node can take over the vote, so this node does not wait. A short loss does not count.
        let has_recent_quorum = !self.is_unavailable(now);
        // In a shutdown of the cluster no node remains to take over, so this node may leave at once.
        let may_leave =
            || self.recovery.shutdown_time().is_some() || self.quorum.can_leave(now, &report_of, has_recent_quorum);
        let must_keep_vote = |deadline: Instant| {
            has_recent_quorum
                && self.quorum.is_vote_needed(now, &report_of)
                && now.at < deadline + VOTE_HANDOVER_TIMEOUT
        };
        let is_handed_over = || self.recovery.leave_timeout().is_none() && may_leave();
        let has_timed_out = |deadline: Instant| deadline <= now.at && !must_keep_vote(deadline);
        if let Departure::HandingOver { deadline, .. } = self.departure
            && (is_handed_over() || has_timed_out(deadline))
        {
            self.departure = Departure::KeepingPromises;
        }
        if self.departure == Departure::KeepingPromises && self.promised_until <= now.at {
            self.departure = Departure::Leaving;
            self.channels.gate.leaving = true;
            self.quorum(|quorum, out| quorum.on_leave(now, out));
            self.integration(|integration, out| integration.on_leave(now, out));
        }
    }
}
