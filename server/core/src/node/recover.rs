//! Connects recovery to quorum and coordination below it, to the processes of this node, and to clients and watchers.

use alloc::{collections::BTreeSet, vec::Vec};

use super::{Effect, Node, Publication};
use crate::{
    coordination::Patience,
    quorum::majority,
    recovery::{
        self, About, Call, Directive, ENDING_TICKETS, Question, Recovery, Shift, Site, Survey, TICKETS, Tickets,
    },
    types::{Candidacy, Epoch, Identity, Instant, Networks, Now, Path, ServiceName},
    wire::{Payload, Phase, SiteState},
};

/// Tickets of this node's own requests to coordination.
pub(super) const OWN: u64 = 1 << 63;

impl Node {
    /// Executes decisions of recovery at once, before any other waiting step. A transition in between would make them
    /// void (R1).
    pub(super) fn recovery(
        &mut self,
        now: Now,
        out: &mut Vec<Effect>,
        act: impl FnOnce(&mut Recovery, &mut Vec<recovery::Effect>),
    ) {
        // A grant may have ended in this very step.
        let held = self.quorum.grant().filter(|_| self.quorum.is_primary()).map(|grant| grant.epoch);
        self.recovery.on_held(held);
        let mut effects = Vec::new();
        act(&mut self.recovery, &mut effects);
        for effect in effects {
            self.after_recovery(now, effect, out);
        }
    }

    fn after_recovery(&mut self, now: Now, effect: recovery::Effect, out: &mut Vec<Effect>) {
        use recovery::Effect as R;
        match effect {
            R::Say { peer, talk } => self.link(|links, out| {
                links.send(now.at, &peer, Payload::Recovery(talk), out);
            }),
            R::Ask { ticket, request, to_the_end } => {
                let patience = if to_the_end { Patience::Lost } else { Patience::Answer };
                self.coordination(|coordination, out| {
                    coordination.ask(now.at, OWN | ticket, request, patience, out);
                });
            }
            R::Order(order) => out.push(Effect::Process(order)),
            R::Tell { id, call } => out.push(Effect::Call { id, call }),
            R::Publish(news) => out.push(Effect::Publish(Publication::Recovery(news))),
        }
    }

    /// Passes to recovery the time until which this node may act.
    pub(super) fn note_right(&mut self, now: Now) {
        let right = self.right(now);
        self.recovery.on_right(right);
    }

    fn right(&self, now: Now) -> Option<(Epoch, Instant)> {
        self.quorum.granted(now).map(|(epoch, _, left)| (epoch, now.at + left))
    }

    /// Notifies recovery when the changes of names are known up to a later grant.
    pub(super) fn note_names(&mut self, now: Now, out: &mut Vec<Effect>) {
        let named = self.coordination.told_of();
        if self.named != named {
            self.named = named;
            let right = self.right(now);
            self.recovery(now, out, |recovery, out| recovery.on_named(now.at, named, right, out));
        }
    }

    /// Passes the names of its session to recovery. An earlier seat may have requested more names than this seat.
    pub(super) fn note_holdings(&mut self) {
        let state = self.coordination.state();
        if let Some(holdings) = state.and_then(|(state, _)| state.holdings(&self.settings.identity)) {
            self.recovery.on_holdings(&holdings);
        }
    }

    /// Passes the cluster's tickets to recovery, if this node is the primary and coordination is served.
    pub(super) fn note_tickets(&mut self, now: Now, out: &mut Vec<Effect>) {
        if !self.coordination.is_served() || !self.quorum.is_primary() {
            return;
        }
        let Some((state, _)) = self.coordination.state() else { return };
        let below = |prefix: &'static str| -> BTreeSet<ServiceName> {
            let names =
                state.names_from(prefix).map_while(|(path, name)| Some((path.as_str().strip_prefix(prefix)?, name)));
            let held = names.filter(|(_, name)| !name.holders.is_empty());
            held.filter_map(|(name, _)| ServiceName::new(name).ok()).collect()
        };
        let tickets = Tickets { held: below(TICKETS), ending: below(ENDING_TICKETS) };
        self.recovery(now, out, |recovery, out| recovery.on_tickets(now.at, &tickets, out));
    }

    /// Returns the state of this site's tickets; none unless this node is the primary, and knows what runs.
    #[must_use]
    pub fn survey(&self, now: Now) -> Option<Survey> {
        let (state, _) = self.coordination.state().filter(|_| self.coordination.is_served())?;
        let has_name = |service: &ServiceName| {
            let prefix = alloc::format!("_quorate/services/{service}/");
            state.names_from(&prefix).next().is_some_and(|(path, _)| path.as_str().starts_with(&prefix))
        };
        let mut survey = self.recovery.survey(now.at, has_name)?;
        // Recovery learns of a name only with the next step.
        let tickets = state.names_from(TICKETS).map_while(|(path, _)| path.as_str().strip_prefix(TICKETS));
        survey.in_use.extend(tickets.filter_map(|name| ServiceName::new(name).ok()));
        Some(survey)
    }

    /// Sets the state of a seat's site before the seat starts, so that its first report contains the state.
    pub fn set_site_state(&mut self, state: SiteState) {
        self.recovery.set_site_state(state);
    }

    /// Passes the names that are reserved for former holders to recovery.
    pub(super) fn note_reserved(&mut self) {
        let state = self.coordination.state();
        let name = |path: &Path| state.and_then(|(state, _)| state.name(path.as_str()));
        self.recovery.note_reserved(|path| name(path).is_some_and(|name| name.delayed.is_some()));
    }

    /// The members of the view, as services are placed on them.
    pub(super) fn sites(&self) -> Vec<Site> {
        let site = |Identity { name, .. }: &Identity| {
            let profile = self.profile_of(name).cloned().unwrap_or_default();
            let runs = profile.candidacy != Candidacy::Witness;
            Site { name: name.clone(), labels: profile.labels.clone(), runs, leaving: false, networks: Networks::new() }
        };
        self.integration.members().map(site).collect()
    }

    pub(super) fn on_join(&mut self, now: Now, id: u64, about: About, out: &mut Vec<Effect>) {
        self.recovery(now, out, |recovery, out| {
            if !recovery.on_join(now.at, id, about, out) {
                out.push(recovery::Effect::Tell { id, call: Call::Isolated { phase: Phase::Prepare } });
            }
        });
    }

    pub(super) fn direct(&mut self, now: Now, ticket: u64, directive: Directive, out: &mut Vec<Effect>) {
        let mut outcome = Ok(());
        self.recovery(now, out, |recovery, out| outcome = recovery.direct(now.at, directive, out));
        out.push(Effect::Directed { ticket, outcome });
    }

    /// Returns the instances that would move, restart or stop, also for lack of quorum (U9); none unless this node leads.
    #[must_use]
    pub fn forecast(&self, now: Now, question: &Question) -> Option<Vec<Shift>> {
        let (voters, view) = (self.quorum_status(now).voters, self.channels.gate.view.as_ref()?);
        let present =
            voters.iter().filter(|voter| view.member(&voter.name).is_some_and(|one| one.identity.id == voter.id));
        let left = present.filter(|voter| !question.gone.contains(&voter.name)).count();
        if question.gone.is_empty() || left >= majority(voters.len()) {
            return self.recovery.what_if(question);
        }
        self.recovery.without_quorum(question, &alloc::format!("no quorum with {left} of {} voters", voters.len()))
    }

    /// Returns the recovery layer. It knows the services and programs of this node, and of all nodes if this node
    /// leads.
    #[must_use]
    pub fn recovers(&self) -> &Recovery {
        &self.recovery
    }
}
