//! Connects coordination (sessions, locks, barriers) to quorum below it, and to clients and watchers.
//! A *grant* gives quorum to one view, and names the *primary*, which leads coordination and recovery.

use alloc::{sync::Arc, vec::Vec};

use super::{Effect, LayerEffect, Node, Publication, Timer, recover::RECOVERY_REQUEST_BIT};
use crate::{
    coordination::{self, Coordination, State},
    recovery::PrimaryConfig,
    settings::Limits,
    status::ViewState,
    types::{Duration, Epoch, Identity, Now, Path, Revision, Token},
    wire::{Participant, Payload},
};

impl Node {
    pub(super) fn coordination(&mut self, action: impl FnOnce(&mut Coordination, &mut Vec<coordination::Effect>)) {
        let mut effects = Vec::new();
        action(&mut self.coordination, &mut effects);
        self.pending.extend(effects.into_iter().map(LayerEffect::Coordination));
    }

    pub(super) fn on_coordination_effect(&mut self, now: Now, effect: coordination::Effect, out: &mut Vec<Effect>) {
        match effect {
            coordination::Effect::Send { peer, message } => self.link(|links, out| {
                links.send(now.at, &peer, Payload::Coordination(message), out);
            }),
            coordination::Effect::Reply { caller_id, reply, last } if caller_id & RECOVERY_REQUEST_BIT != 0 => {
                self.recovery(now, out, |recovery, out| {
                    recovery.on_reply(now.at, caller_id & !RECOVERY_REQUEST_BIT, reply, last, out)
                });
            }
            coordination::Effect::Reply { caller_id, reply, last } => {
                out.push(Effect::CoordinationReply { caller_id, reply, last });
            }
            coordination::Effect::Publish(update) => {
                if self.settings.seat.is_some() {
                    self.sync_holdings();
                }
                out.push(Effect::Publish(Publication::Coordination(update)));
                self.sync_names_epoch(now, out);
                self.sync_tickets(now, out);
            }
            coordination::Effect::ArmRound { at } => out.push(Effect::Arm { timer: Timer::Round, at }),
        }
    }

    /// Passes a new grant, or new voters, to coordination and recovery.
    pub(super) fn propagate_grant(&mut self, now: Now, out: &mut Vec<Effect>) {
        let summary = self.quorum.summary();
        if self.quorum_summary != summary {
            self.quorum_summary = summary;
            self.update_needed_links(now.at);
            let grant = self.quorum.grant().cloned();
            let exclusive_since = self.quorum.exclusive_since().filter(|_| self.quorum.is_primary());
            let leader_config = exclusive_since.map(|exclusive_since| coordination::LeaderConfig {
                configs: self.quorum.voter_configs(),
                replaced: self.quorum.replaced_voters(),
                members: self.participants(),
                exclusive_since,
            });
            let primary_config = exclusive_since.map(|exclusive_since| PrimaryConfig {
                hosts: self.placement_hosts(),
                recorded: self.quorum.recorded_grants().clone(),
                exclusive_since,
            });
            self.coordination(|coordination, out| coordination.on_grant(now.at, grant.as_ref(), leader_config, out));
            // Services that may not continue stop first: the new grant must not rely on them.
            self.sync_lease(now);
            self.recovery(now, out, |recovery, out| recovery.on_timer(now.at, out));
            self.recovery(now, out, |recovery, out| recovery.on_grant(now.at, grant.as_ref(), primary_config, out));
            self.drain_effects(now, out);
        }
    }

    /// Whether the current view is stable, and the grant in force belongs to it.
    pub(super) fn is_settled(&self) -> bool {
        let (view, state) = self.integration.view();
        let id = view.map(|view| &view.id);
        state == ViewState::Stable && id == self.quorum.grant().map(|grant| &grant.view)
    }

    /// The members of the view, as barriers count them.
    fn participants(&self) -> Arc<[Participant]> {
        let participant = |identity: &Identity| {
            let labels = self.profile_of(&identity.name).map(|profile| profile.labels.clone()).unwrap_or_default();
            Participant { identity: identity.clone(), labels }
        };
        self.integration.members().map(participant).collect()
    }

    /// Returns the local state of sessions, names and barriers, and the committed revision; none before this node has a
    /// copy.
    #[must_use]
    pub fn coordination_state(&self) -> Option<(&State, Revision)> {
        self.coordination.state()
    }

    /// The changes after a revision of the state that began with `origin`; none if they are not known any more.
    #[must_use]
    pub fn changes_after(
        &self,
        origin: Epoch,
        revision: Revision,
    ) -> Option<impl Iterator<Item = &coordination::StateChange>> {
        self.coordination.changes_after(origin, revision)
    }

    /// Returns the remaining times of the sessions, as known here.
    #[must_use]
    pub fn remaining_times(&self, now: Now) -> coordination::RemainingTimes {
        self.coordination.remaining_times(now.at)
    }

    /// Returns how long a name stays reserved for a former holder. Without a path, returns the time for all names.
    #[must_use]
    pub fn reserved_for(&self, now: Now, path: Option<&Path>) -> Option<Duration> {
        self.coordination.remaining_reservation(now.at, path)
    }

    /// Checks that each name is held under its token. Returns the epoch of the grant, or a name that is not held.
    /// Returns none unless this node certainly leads coordination.
    #[must_use]
    pub fn check_held(&self, now: Now, names: &[(Path, Token)]) -> Option<Result<Epoch, Path>> {
        let (epoch, ..) = self.quorum.granted(now)?;
        let is_current =
            |result: &Result<Epoch, Path>| result.as_ref().ok().is_none_or(|held_epoch| *held_epoch == epoch);
        self.coordination.check_held(names).filter(|result| self.quorum.is_primary() && is_current(result))
    }

    /// Returns the limits for clients, as this node is configured.
    #[must_use]
    pub fn limits(&self) -> &Limits {
        &self.settings.limits
    }

    /// Whether requests about sessions, names and barriers are carried out now.
    #[must_use]
    pub fn is_serving(&self) -> bool {
        self.coordination.is_served()
    }
}
