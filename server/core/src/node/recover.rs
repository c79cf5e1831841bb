//! Connects recovery to quorum and coordination below it, to the processes of this node, and to clients and watchers.
//! A *seat* is the node that represents a cluster (*site*) in a cluster of clusters. A *ticket* is the right of one
//! site to run a group of services. A *grant* gives quorum to one view, and names the *primary*, which leads recovery.

use alloc::{collections::BTreeSet, vec::Vec};

use super::{Effect, Node, Publication};
use crate::{
    coordination::WaitUntil,
    quorum::majority,
    recovery::{
        self, Directive, ENDING_TICKETS_PREFIX, ForecastScenario, ParticipantCall, ParticipantSpec, PlacementHost,
        PlannedChange, Recovery, SiteSurvey, TICKETS_PREFIX, Tickets,
    },
    types::{Candidacy, Epoch, Identity, Instant, Networks, Now, Path, ServiceName, service::lasts_until_freed},
    wire::{Payload, Phase, SiteState},
};

/// Marks the ids of the requests that recovery makes to coordination, so that their replies return to recovery.
pub(super) const RECOVERY_REQUEST_BIT: u64 = 1 << 63;

impl Node {
    /// Executes decisions of recovery at once, before any other waiting step. A transition in between would make them
    /// void (R1).
    pub(super) fn recovery(
        &mut self,
        now: Now,
        out: &mut Vec<Effect>,
        action: impl FnOnce(&mut Recovery, &mut Vec<recovery::Effect>),
    ) {
        // The grant may have ended during this event, so recovery gets the current epoch before each action.
        let primary_epoch = self.quorum.grant().filter(|_| self.quorum.is_primary()).map(|grant| grant.epoch);
        self.recovery.set_primary_epoch(primary_epoch);
        let mut effects = Vec::new();
        action(&mut self.recovery, &mut effects);
        for effect in effects {
            self.on_recovery_effect(now, effect, out);
        }
    }

    fn on_recovery_effect(&mut self, now: Now, effect: recovery::Effect, out: &mut Vec<Effect>) {
        use recovery::Effect as R;
        match effect {
            R::Send { peer, message } => self.link(|links, out| {
                links.send(now.at, &peer, Payload::Recovery(message), out);
            }),
            R::Request { request_id: caller_id, request, until_end } => {
                let wait_for = if until_end { WaitUntil::Lost } else { WaitUntil::Answer };
                self.coordination(|coordination, out| {
                    coordination.submit(now.at, RECOVERY_REQUEST_BIT | caller_id, request, wait_for, out);
                });
            }
            R::Order(order) => out.push(Effect::Process(order)),
            R::CallParticipant { id, call } => out.push(Effect::Call { id, call }),
            R::Publish(update) => out.push(Effect::Publish(Publication::Recovery(update))),
        }
    }

    /// Passes to recovery the time until which this node may act.
    pub(super) fn sync_lease(&mut self, now: Now) {
        let lease = self.lease(now);
        self.recovery.on_right(lease);
    }

    fn lease(&self, now: Now) -> Option<(Epoch, Instant)> {
        self.quorum.granted(now).map(|(epoch, _, remaining)| (epoch, now.at + remaining))
    }

    /// Notifies recovery when the changes of names are known up to a later grant.
    pub(super) fn sync_names_epoch(&mut self, now: Now, out: &mut Vec<Effect>) {
        let epoch = self.coordination.published_epoch();
        if self.names_epoch != epoch {
            self.names_epoch = epoch;
            let lease = self.lease(now);
            self.recovery(now, out, |recovery, out| recovery.on_names_synced(now.at, epoch, lease, out));
        }
    }

    /// Passes the locks of this node's session to recovery, since an earlier seat of the site may have acquired some.
    pub(super) fn sync_holdings(&mut self) {
        let state = self.coordination.state();
        if let Some(holdings) = state.and_then(|(state, _)| state.holdings(&self.settings.identity)) {
            self.recovery.on_holdings(&holdings);
        }
    }

    /// Passes the cluster's tickets to recovery, if this node is the primary and coordination is served.
    pub(super) fn sync_tickets(&mut self, now: Now, out: &mut Vec<Effect>) {
        if !self.coordination.is_served() || !self.quorum.is_primary() {
            return;
        }
        let Some((state, _)) = self.coordination.state() else { return };
        let held_under = |prefix: &'static str| -> BTreeSet<ServiceName> {
            let names =
                state.names_from(prefix).map_while(|(path, name)| Some((path.as_str().strip_prefix(prefix)?, name)));
            let held = names.filter(|(_, name)| !name.holders.is_empty());
            held.filter_map(|(name, _)| ServiceName::new(name).ok()).collect()
        };
        let tickets = Tickets { held: held_under(TICKETS_PREFIX), ending: held_under(ENDING_TICKETS_PREFIX) };
        self.recovery(now, out, |recovery, out| recovery.on_tickets(now.at, &tickets, out));
    }

    /// Returns the state of this site's tickets; none unless this node is the primary, and knows what runs.
    #[must_use]
    pub fn ticket_survey(&self, now: Now) -> Option<SiteSurvey> {
        let (state, _) = self.coordination.state().filter(|_| self.coordination.is_served())?;
        let has_name = |service: &ServiceName| {
            let prefix = alloc::format!("_quorate/services/{service}/");
            state.names_from(&prefix).next().is_some_and(|(path, _)| path.as_str().starts_with(&prefix))
        };
        let mut survey = self.recovery.survey(now.at, has_name)?;
        // Recovery learns of a ticket's lock only with the next event, so the locks are also read directly.
        let tickets =
            state.names_from(TICKETS_PREFIX).map_while(|(path, _)| path.as_str().strip_prefix(TICKETS_PREFIX));
        survey.in_use.extend(tickets.filter_map(|name| ServiceName::new(name).ok()));
        Some(survey)
    }

    /// Sets the state of a seat's site before the seat starts, so that its first report contains the state.
    pub fn set_site_state(&mut self, state: SiteState) {
        self.recovery.set_site_state(state);
    }

    /// Passes the names that only an operator can free to recovery.
    pub(super) fn sync_reserved(&mut self) {
        let state = self.coordination.state();
        let name = |path: &Path| state.and_then(|(state, _)| state.name(path.as_str()));
        let reservation = |path: &Path| name(path)?.reservation;
        self.recovery.mark_reserved(|path| reservation(path).is_some_and(|found| lasts_until_freed(found.time)));
    }

    /// The members of the view, as services are placed on them.
    pub(super) fn placement_hosts(&self) -> Vec<PlacementHost> {
        let host = |Identity { name, .. }: &Identity| {
            let profile = self.profile_of(name).cloned().unwrap_or_default();
            let runs_services = profile.candidacy != Candidacy::Witness;
            PlacementHost {
                name: name.clone(),
                labels: profile.labels.clone(),
                runs_services,
                leaving: false,
                networks: Networks::new(),
            }
        };
        self.integration.members().map(host).collect()
    }

    pub(super) fn on_register(&mut self, now: Now, id: u64, spec: ParticipantSpec, out: &mut Vec<Effect>) {
        self.recovery(now, out, |recovery, out| {
            if !recovery.on_participant_join(now.at, id, spec, out) {
                out.push(recovery::Effect::CallParticipant {
                    id,
                    call: ParticipantCall::Isolated { phase: Phase::Prepare },
                });
            }
        });
    }

    pub(super) fn direct(&mut self, now: Now, caller_id: u64, directive: Directive, out: &mut Vec<Effect>) {
        let mut outcome = Ok(());
        self.recovery(now, out, |recovery, out| outcome = recovery.execute(now.at, directive, out));
        out.push(Effect::DirectiveResult { caller_id, outcome });
    }

    /// Returns the instances that would move, restart or stop, also for lack of quorum (U9); none unless this node leads.
    #[must_use]
    pub fn forecast(&self, now: Now, scenario: &ForecastScenario) -> Option<Vec<PlannedChange>> {
        let (voters, view) = (self.quorum_status(now).voters, self.channels.gate.view.as_ref()?);
        let present =
            voters.iter().filter(|voter| view.member(&voter.name).is_some_and(|member| member.identity.id == voter.id));
        let remaining = present.filter(|voter| !scenario.gone.contains(&voter.name)).count();
        if scenario.gone.is_empty() || remaining >= majority(voters.len()) {
            return self.recovery.forecast(scenario);
        }
        self.recovery.without_quorum(scenario, &alloc::format!("no quorum with {remaining} of {} voters", voters.len()))
    }

    /// Returns the recovery layer. It knows the services and programs of this node, and of all nodes if this node
    /// leads.
    #[must_use]
    pub fn recovery_layer(&self) -> &Recovery {
        &self.recovery
    }
}
