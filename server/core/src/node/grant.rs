//! Connects quorum to the other layers and to watchers. A *grant* gives quorum to one view, under a new epoch, and
//! names the *primary*. Each member may act on the grant only while its lease lasts.

use alloc::vec::Vec;

use super::{Effect, LayerEffect, Node, Publication, Timer};
use crate::{
    database::ChangeKind,
    quorum::{self, NoQuorumReason, Quorum},
    types::{NodeName, Now},
    wire::Payload,
};

impl Node {
    pub(super) fn quorum<T>(&mut self, action: impl FnOnce(&mut Quorum, &mut Vec<quorum::Effect>) -> T) -> T {
        let mut effects = Vec::new();
        let result = action(&mut self.quorum, &mut effects);
        self.pending.extend(effects.into_iter().map(LayerEffect::Quorum));
        result
    }

    /// Like `quorum`, with access to the reports of the members.
    pub(super) fn quorum_with_reports(
        &mut self,
        action: impl FnOnce(&mut Quorum, quorum::ReportOf<'_>, &mut Vec<quorum::Effect>),
    ) {
        let mut effects = Vec::new();
        let integration = &self.integration;
        action(&mut self.quorum, &|name| integration.report(name).cloned(), &mut effects);
        self.pending.extend(effects.into_iter().map(LayerEffect::Quorum));
    }

    /// Has the cluster database record the data of other layers: features, evictions, the longest session time,
    /// finished run-once services, and instances in maintenance.
    pub(super) fn record_in_database(&mut self, now: Now) {
        let mut effects = Vec::new();
        self.quorum.record_features(now, self.wanted_features(), &mut effects);
        if let Some(ttl) = self.coordination.requested_longest_ttl() {
            self.quorum.record_longest_ttl(now, ttl, &mut effects);
        }
        self.quorum.record_evictions(now, self.integration.evictions(), &mut effects);
        self.pending.extend(effects.into_iter().map(LayerEffect::Quorum));
        self.last_record = None;
        self.propose_record(now, None);
    }

    /// Proposes the next record of recovery as soon as the last one is done, since promotions wait for records. A heartbeat
    /// ends the series, so that fencing gets its turn.
    pub(super) fn continue_records(&mut self, now: Now, out: &mut Vec<Effect>) {
        if let Some(last) = self.last_record.take_if(|_| self.quorum.can_record()) {
            self.propose_record(now, Some(&last));
            self.drain_effects(now, out);
        }
    }

    /// Proposes the next record of recovery. One that equals `last` has had no effect, and waits for the next heartbeat.
    fn propose_record(&mut self, now: Now, last: Option<&ChangeKind>) {
        if self.quorum.can_record()
            && let Some(change) = self.recovery.next_record().filter(|change| Some(change) != last)
        {
            self.last_record = Some(change.clone());
            self.quorum(|quorum, out| quorum.record_change(now, change, out));
        }
    }

    /// Sends messages of quorum. Lost messages are repeated when the link is up again, except requests.
    fn send_for_quorum(&mut self, now: Now, peer: &NodeName, payload: Payload) {
        let request = if let Payload::Request { number, .. } = &payload { Some(*number) } else { None };
        let mut sent = false;
        self.link(|links, out| sent = links.send(now.at, peer, payload, out));
        if let Some(number) = request.filter(|_| !sent) {
            self.quorum(|quorum, out| quorum.on_unsent(number, out));
        }
    }

    pub(super) fn on_quorum_effect(&mut self, now: Now, effect: quorum::Effect, out: &mut Vec<Effect>) {
        use quorum::Effect as Q;
        match effect {
            Q::Send { peer, payload } => self.send_for_quorum(now, &peer, payload),
            Q::Consensus(order) => out.push(Effect::Consensus(order)),
            Q::Leases(leases) => self.channel(|channels, out| channels.set_leases(now.at, leases, out)),
            Q::Adopt(cluster) => {
                self.channels.set_uid(Some(cluster));
                self.coordination(|coordination, out| coordination.on_cluster(cluster, out));
                self.integration(|integration, out| integration.set_cluster(now, cluster, out));
            }
            Q::Bootstrapping(cluster) => {
                self.integration(|integration, out| integration.set_founding(now, cluster, out))
            }
            Q::Suffrage(suffrage) => {
                self.integration(|integration, out| integration.set_suffrage(now, suffrage, out));
            }
            Q::Persist => self.integration(|integration, out| {
                integration.persist(out);
            }),
            Q::NeededLinks(voters) => {
                self.voter_peers = voters;
                self.update_needed_links(now.at);
            }
            Q::Evictions(entries) => {
                self.integration(|integration, out| integration.on_evictions(now, entries, out));
            }
            Q::VoterGrace(grace) => self.coordination.set_grace(grace),
            Q::LongestTtl(ttl) => {
                self.coordination(|coordination, out| coordination.on_longest_ttl(now.at, ttl, out));
            }
            Q::Access(rules) => {
                self.coordination(|coordination, out| coordination.on_rules(now.at, rules, out));
            }
            Q::Features(features) => {
                self.integration(|integration, out| integration.use_features(now, features, out));
            }
            Q::Catalog(catalog) => {
                self.recovery.set_least_epoch(self.quorum.least_epoch());
                self.recovery(now, out, |recovery, out| recovery.on_catalog(now.at, catalog, out));
            }
            Q::Arm { at } => out.push(Effect::Arm { timer: Timer::Quorum, at }),
            Q::Serve { from, number, body } => out.push(Effect::Serve { from, number, body }),
            Q::Response { caller_id, result } => out.push(Effect::Response { caller_id, result }),
        }
    }

    /// Whether the session timers run here. They pause without quorum and while the primary is silent, since no
    /// keep-alive is accepted then.
    fn should_run_timers(&self) -> bool {
        let is_responsive = |name: &NodeName| {
            let is_me = *name == self.settings.identity.name;
            // In a cluster of clusters, a node that moved to another machine is named in the grant, but does not lead.
            if is_me { self.quorum.is_primary() } else { self.links.get(name).is_some_and(|link| link.is_fresh()) }
        };
        self.granted.is_some() && self.quorum.grant().is_some_and(|grant| is_responsive(&grant.primary.name))
    }

    fn update_session_timers(&mut self, now: Now) {
        let running = self.should_run_timers();
        if core::mem::replace(&mut self.session_timers_run, running) != running {
            self.coordination.on_quorum(now.at, running);
        }
    }

    /// Publishes when this node gains or loses quorum.
    pub(super) fn publish_quorum(&mut self, now: Now, out: &mut Vec<Effect>) {
        self.update_session_timers(now);
        let granted = self.quorum.granted(now).map(|(epoch, view, _)| (epoch, view.clone()));
        self.channels.gate.has_quorum = granted.is_some();
        if self.granted != granted {
            let lack = if granted.is_none() { self.quorum.status(now).lack } else { None };
            if lack == Some(NoQuorumReason::Renewing) {
                // Publish nothing yet: the lease either continues under the next epoch before it would have ended, or
                // is lost at that time.
                return;
            }
            self.granted = granted.clone();
            self.update_session_timers(now);
            out.push(Effect::Publish(Publication::Quorum { granted, lack }));
            if self.granted.is_none() {
                // Notify the upper layers now, so that the primary of an expired grant does not act on its timers.
                self.propagate_grant(now, out);
            }
            self.sync_lease(now);
            let has_lost_quorum = self.granted.is_none();
            self.recovery(now, out, |recovery, out| {
                if has_lost_quorum { recovery.on_right_expired(now.at, out) } else { recovery.on_timer(now.at, out) }
            });
            self.drain_effects(now, out);
        }
    }
}
