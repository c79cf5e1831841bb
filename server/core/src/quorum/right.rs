//! Tracks the right of this node to report quorum: its own lease, the members that share it, and how long others may
//! act on this node's leases and votes. The *right* is this node's lease under a *grant*, which gives quorum to one
//! view under one epoch. To *act* is to report quorum.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use crate::{
    channel,
    types::{Duration, Epoch, Grant, Identity, Instant, MAX_SMALL_CLUSTER, NodeName, ViewRecord},
};

/// How long this node remembers the end of the leases and votes that it gave.
pub const ISSUED_RETENTION: Duration = Duration::from_secs(10);

/// The right of this node to act.
#[derive(Clone, Hash, Debug, Default)]
pub struct Right {
    /// The newest known grant whose view contains this node.
    grant: Option<Grant>,
    /// The members of its view.
    members: BTreeMap<NodeName, Identity>,
    /// When the right ends, if it is not renewed.
    until: Instant,
    /// This node never acts again under this grant or an earlier one.
    halted: Epoch,
    /// Deadline for the next grant to begin, after the right was given up in its favour.
    renewal_deadline: Instant,
    /// The node is leaving, and does not act any more.
    has_left: bool,
    /// The members that share the right: the members of the grant's view that are also in the current view.
    recipients: Arc<BTreeSet<NodeName>>,
    /// A lease that arrived before its grant was known.
    early_lease: Option<(Epoch, Instant)>,
    /// Until when each peer may act on leases and votes from this node. This also covers the nodes that took a lease
    /// from the peer. The key is an identity, so different starts of one node are distinguished.
    issued: BTreeMap<Identity, Instant>,
    /// Until when any node may act on leases and votes of an earlier start of this node.
    previous_boot_until: Instant,
}

/// How long other nodes may act on leases and votes of a node, including its earlier starts.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct IssuedLeases {
    /// Nodes outside a view.
    pub outside: Duration,
    /// Members of the view.
    pub within: Duration,
    /// How long all nodes outside the view have already been unable to act on them; at most [`ISSUED_RETENTION`].
    pub expired_for: Duration,
}

impl Right {
    /// Handles the start of the node. Leases and votes of its earlier starts may be valid until the given time.
    pub fn on_start(&mut self, until: Instant) {
        self.previous_boot_until = until;
    }

    /// The grant, unless this node has stopped acting under it.
    pub fn grant(&self) -> Option<&Grant> {
        self.grant.as_ref().filter(|grant| grant.epoch > self.halted && !self.has_left)
    }

    /// The newest known grant, whether or not this node acts under it.
    pub fn latest_grant(&self) -> Option<&Grant> {
        self.grant.as_ref()
    }

    /// Returns the latest grant under which this node never acts again.
    pub fn halted(&self) -> Epoch {
        self.halted
    }

    /// Returns the grant and the end of the right, while the right lasts.
    pub fn current(&self, now: Instant) -> Option<(&Grant, Instant)> {
        self.grant().filter(|_| self.until > now).map(|grant| (grant, self.until))
    }

    /// Returns the deadline for the next grant, if this node gave up its right in favour of that grant.
    pub fn renewal_deadline(&self, now: Instant) -> Option<Instant> {
        Some(self.renewal_deadline).filter(|until| *until > now && !self.has_left && self.current(now).is_none())
    }

    /// Adopts a grant that is in force, and whose view this node has installed.
    pub fn adopt_grant(&mut self, grant: &Grant, view: &ViewRecord, current_view: &ViewRecord) {
        if self.grant.as_ref().is_none_or(|latest| latest.epoch < grant.epoch) && grant.epoch > self.halted {
            self.members =
                view.members.iter().map(|member| (member.identity.name.clone(), member.identity.clone())).collect();
            self.grant = Some(grant.clone());
            self.halted = Epoch(grant.epoch.0.saturating_sub(1)).max(self.halted);
            let early = self.early_lease.take().filter(|(epoch, _)| *epoch == grant.epoch);
            self.until = early.map_or(Instant::ZERO, |(_, until)| until);
            self.on_view(current_view);
        }
    }

    /// Handles a newly installed view. Nodes outside it receive no more leases or votes.
    pub fn on_view(&mut self, view: &ViewRecord) {
        let is_in_view = |(name, identity): &(&NodeName, &Identity)| {
            view.member(name).is_some_and(|member| member.identity == **identity)
        };
        self.recipients = Arc::new(self.members.iter().filter(is_in_view).map(|(name, _)| name.clone()).collect());
    }

    /// Returns the members of the grant's view that are not in `view`.
    pub fn missing_members<'a>(&'a self, view: &'a ViewRecord) -> impl Iterator<Item = &'a NodeName> {
        self.members.keys().filter(|name| view.member(name).is_none())
    }

    /// The members with which the right is shared.
    pub fn recipients(&self) -> &Arc<BTreeSet<NodeName>> {
        &self.recipients
    }

    /// Whether some members exchange no full-rate heartbeats, so that leases must be forwarded.
    pub fn is_large_cluster(&self) -> bool {
        self.members.len() > MAX_SMALL_CLUSTER
    }

    /// Extends the right under this grant to at least `until`.
    pub fn extend(&mut self, epoch: Epoch, until: Instant) {
        match &self.grant {
            Some(grant) if grant.epoch == epoch && epoch > self.halted => self.until = self.until.max(until),
            Some(grant) if grant.epoch >= epoch => {}
            _ => self.early_lease = Some((epoch, until)).max(self.early_lease),
        }
    }

    /// Permanently stops acting under this grant and earlier ones.
    pub fn halt(&mut self, epoch: Epoch) {
        self.halted = self.halted.max(epoch);
    }

    /// Stops acting under all grants before `next`, in favour of that grant. Callers are asked to wait for it, for at
    /// most `timeout`.
    pub fn yield_to(&mut self, now: Instant, next: Epoch, timeout: Duration) {
        if self.current(now).is_some() {
            self.renewal_deadline = now + timeout;
        }
        self.halt(Epoch(next.0.saturating_sub(1)));
    }

    /// Stops acting for good, because the node leaves.
    pub fn leave(&mut self) {
        self.has_left = true;
    }

    /// Records that a peer was given a lease or a vote that is valid up to `until`.
    pub fn on_issued(&mut self, now: Instant, peer: &Identity, until: Instant) {
        let end = self.issued.entry(peer.clone()).or_default();
        *end = until.max(*end);
        self.issued.retain(|_, end| *end + ISSUED_RETENTION > now);
    }

    /// How long other nodes may act on leases and votes of this node. Of the nodes outside the view, only those that
    /// `departed` on purpose have certainly stopped.
    pub fn issued(&self, now: Instant, view: &ViewRecord, departed: &BTreeSet<NodeName>) -> IssuedLeases {
        let previous_boot = self.previous_boot_until.since(now);
        let longest = |within: bool| {
            let peers = self.issued.iter().filter(|(peer, _)| view.contains(peer) == within);
            peers.map(|(_, until)| until.since(now)).max().unwrap_or_default()
        };
        let outside = if self.missing_members(view).all(|name| departed.contains(name)) {
            Duration::ZERO
        } else {
            longest(false)
        };
        let ends = self.issued.iter().filter(|(peer, _)| !view.contains(peer)).map(|(_, until)| *until);
        let expired_for = now.since(ends.max().unwrap_or_default().max(self.previous_boot_until)).min(ISSUED_RETENTION);
        IssuedLeases { outside: outside.max(previous_boot), within: longest(true).max(previous_boot), expired_for }
    }

    /// The lease for heartbeats.
    pub fn lease(&self, now: Instant) -> Option<channel::Lease> {
        let (grant, until) = self.current(now)?;
        let (recipients, is_forwarded) = (self.recipients.clone(), self.is_large_cluster());
        Some(channel::Lease { epoch: grant.epoch, until, recipients, is_forwarded })
    }
}

#[cfg(test)]
mod tests {
    use alloc::{collections::BTreeSet, vec::Vec};

    use super::{ISSUED_RETENTION, Right};
    use crate::types::{Boot, Duration, Identity, Incarnation, Instant, Members, NodeId, NodeName, ViewId, ViewRecord};

    /// The names of a lost node stay reserved for their delay minus this time, so this time must never be too long.
    #[test]
    fn s1_stop_time_of_lost_node_counts_from_last_lease_end() {
        let at = |millis| Instant::ZERO + Duration::from_millis(millis);
        let name = NodeName::new("n1").unwrap();
        let lost = Identity { name: name.clone(), id: NodeId([1; 16]), boot: Boot { count: 1, id: [1; 16] } };
        let view =
            ViewRecord::plain(ViewId { incarnation: Incarnation(1), controller: name }, Members::default(), Vec::new());
        let mut right = Right::default();
        right.on_issued(at(1000), &lost, at(1400));
        let expired_for = |millis| right.issued(at(millis), &view, &BTreeSet::new()).expired_for;
        assert_eq!(
            [1200, 1400, 2000, 60_000].map(expired_for),
            [0, 0, 600, ISSUED_RETENTION.as_millis() as u64].map(Duration::from_millis)
        );
    }
}
