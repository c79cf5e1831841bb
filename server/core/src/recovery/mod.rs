//! Recovery: runs the services of the cluster and guides participants, level by level after each change.
//!
//! ```text
//!   grant, catalog, status reports          -->  Primary: placement, stage       -->  orders to members
//!   orders, names, right to act, processes  -->  Member: starts, stops, reports  -->  processes, participants
//! ```
//!
//! The primary gives orders (`primary`) for the time of one *grant* of quorum to a view, and every member executes them
//! (`member`). The service definitions are in `database::catalog`. Only the agent knows how to run a program. A *slot*
//! is a service name and an index; a *unit* is a slot's instance on one node. A node's *right to act* is its quorum
//! lease. `tickets` explains seats and tickets, and `primary::duties` explains duties and proofs.
//!
//! **Single instances.** An exclusive name protects each single instance. The session that holds the name ends when a
//! grant begins without its node. The name is free again only after the service's `grace` and `loss_timeout`, and the
//! node stops the instance within this time, counted from the end of its right to act. Its parent process, the
//! *runner*, does so even if the agent is frozen. So two copies never run at once. The program receives the token of
//! the name, and can fence its writes with it.

mod claims;
mod directive;
mod effect;
mod failover_wait;
mod fencer;
mod member;
mod participants;
mod placement;
mod primary;
mod status;
#[cfg(test)]
mod tests;
mod tickets;
mod unit;

use alloc::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    vec::Vec,
};

pub use directive::{Directive, DirectiveError, Switchover};
pub use effect::{
    Effect, FailureKind, Notification, ObservedRole, ParticipantCall, ParticipantSpec, ProbeResult, ProcessEvent,
    ProcessEventKind, ProcessOrder, RecoveryUpdate,
};
pub use participants::MAX_PARTICIPANTS;
pub use placement::{Eligibility, Obstacle, PlacementFacts, PlacementHost, TargetPlacement, place};
pub use status::{
    ForecastScenario, NodeRecoveryStatus, PlannedChange, RecoveryStatus, ReplicaStatus, UnitStatus, Wait,
};
pub use tickets::{
    ENDING_TICKETS_PREFIX, SiteSurvey, TICKET_TOKENS_PREFIX, TICKETS_PREFIX, TicketHolder, TicketName, TicketRight,
    TicketRights, TicketRun, TicketSurvey,
};
pub use unit::MAX_REASON_BYTES;

use crate::{
    coordination::{Holdings, Reply},
    database::{
        ChangeKind,
        attributes::{Attribute, AttributeKey},
        catalog::Catalog,
    },
    quorum::RecordedGrants,
    settings::Settings,
    types::{Duration, Epoch, Grant, Instant, Networks, NodeId, NodeName, Path, ServiceName, Slot, ViewId},
    wire::{Phase, RecoveryMessage, Request, SiteState, Stage, UnitReport},
};
pub use claims::path as instance_path;
use effect::Out;
pub use failover_wait::{FailoverWait, failover_waits};
pub use fencer::DeviceCheck;
use member::Member;
pub use member::{FenceEvent, FenceWork};
pub use primary::{
    Absences, Conditions, FenceStage, NodeFencing, RETURN_TIME, SwitchoverPlan, Tickets, failover_times, fence_waits,
    new_service_with_role, removes_maintained_role, role_change_error, runner_releases,
};
use primary::{Outbox, Primary};

/// Maximum number of messages of a node to itself that are handled in one event.
const MAX_SELF_MESSAGES: usize = 64;

/// The facts with which the primary of a grant starts.
#[derive(Clone, Debug)]
pub struct PrimaryConfig {
    /// The members of the grant's view.
    pub hosts: Vec<PlacementHost>,
    /// The earlier grants.
    pub recorded: RecordedGrants,
    /// The time since which no node outside that view has had the right to act.
    pub exclusive_since: Instant,
}

/// The recovery layer of a node.
#[derive(Clone, Hash, Debug)]
pub struct Recovery {
    member: Member,
    primary: Option<Primary>,
    /// The primary's state from an earlier grant, kept until this node leads again.
    former_primary: Option<Primary>,
    /// Whether the cluster recorded duties at the last heartbeat. A new primary starts with this value.
    has_duties: bool,
    catalog: Arc<Catalog>,
    grant: Option<Grant>,
    /// Messages that wait for the next event, because there were too many at once.
    backlog: VecDeque<(NodeName, RecoveryMessage)>,
    /// Whether this node represents a site in a cluster of clusters.
    is_seat: bool,
    /// The first epoch after the last restore.
    least_epoch: Epoch,
    /// The ticket rights that the seat of this cluster has reported while it ran on this node.
    ticket_rights: TicketRights,
}

impl Recovery {
    /// Returns the layer of a node that has just started.
    #[must_use]
    pub fn new(settings: &Settings) -> Self {
        let (member, is_seat) = (Member::new(settings), settings.seat.is_some());
        let (catalog, backlog, ticket_rights) = <_>::default();
        Self {
            member,
            primary: None,
            former_primary: None,
            has_duties: !is_seat,
            catalog,
            grant: None,
            backlog,
            is_seat,
            least_epoch: Epoch::default(),
            ticket_rights,
        }
    }

    /// Handles the start of a transition, in which the members leave the old view.
    pub fn on_transition(&mut self, now: Instant, out: Out<'_>) {
        self.member.on_transition(now, out);
        self.flush(now, Outbox::new(), out);
    }

    /// Handles a new view. This node then accepts orders only under grants for this view.
    pub fn on_view(&mut self, view: &ViewId) {
        self.member.on_view(view);
    }

    /// Handles a change of the current grant; none means that no grant is in force. Only the primary gets a `config`.
    pub fn on_grant(&mut self, now: Instant, grant: Option<&Grant>, config: Option<PrimaryConfig>, out: Out<'_>) {
        let is_unchanged = self.grant.as_ref() == grant && self.primary.is_some() == config.is_some();
        self.grant = grant.cloned();
        if is_unchanged {
            return;
        }
        self.set_primary_epoch(None);
        if let (Some(grant), Some(PrimaryConfig { hosts, recorded, exclusive_since })) = (grant, config) {
            let mut primary = Primary::new(now, grant, self.catalog.clone(), hosts, self.is_seat);
            primary.conditions.has_duties = self.has_duties;
            primary.least_epoch = self.least_epoch;
            primary.exclusive_since = exclusive_since;
            if let Some(former) = self.former_primary.take() {
                primary.inherit_from(&former, &recorded);
            }
            let outbox = primary.request_status();
            self.primary = Some(primary);
            self.flush(now, outbox, out);
        }
    }

    /// Sets the epoch in which this node is the primary, if any. Leadership under any other epoch ends.
    pub fn set_primary_epoch(&mut self, epoch: Option<Epoch>) {
        if self.primary.as_ref().is_some_and(|primary| Some(primary.epoch) != epoch) {
            self.former_primary = self.primary.take();
        }
    }

    /// Sets the first epoch after the last restore. Nothing starts under an earlier grant, whose tokens may have been
    /// issued before (D4).
    pub fn set_least_epoch(&mut self, epoch: Epoch) {
        self.least_epoch = epoch;
        self.primary.iter_mut().for_each(|primary| primary.least_epoch = epoch);
    }

    /// Handles a change of the catalog in the cluster database.
    pub fn on_catalog(&mut self, now: Instant, catalog: Arc<Catalog>, out: Out<'_>) {
        self.catalog = catalog.clone();
        if let Some(primary) = &mut self.primary {
            let outbox = primary.on_catalog(now, catalog);
            self.flush(now, outbox, out);
        }
    }

    /// Handles a link that has come up. Earlier messages may be lost.
    pub fn on_link_up(&mut self, now: Instant, peer: &NodeName, out: Out<'_>) {
        self.member.on_link_up(peer);
        let outbox = self.primary.as_mut().map(|primary| primary.on_link_up(peer)).unwrap_or_default();
        self.flush(now, outbox, out);
    }

    /// Updates the right to act with its grant and its end; none means that this node has no right now.
    pub fn on_right(&mut self, right: Option<(Epoch, Instant)>) {
        self.member.on_right(right);
    }

    /// Notes that this node knows the state of all names up to the beginning of this grant: all ends of names under
    /// earlier grants were reported.
    pub fn on_names_synced(&mut self, now: Instant, epoch: Epoch, right: Option<(Epoch, Instant)>, out: Out<'_>) {
        self.member.on_names_synced(now, epoch, right, out);
        self.flush(now, Outbox::new(), out);
    }

    /// Resumes the session and the names of an earlier seat, from the log of this grant. The instances that the site
    /// runs must follow as [`ProcessEventKind::Adopted`], before any message from peers.
    pub fn resume(&mut self, epoch: Epoch, holdings: &Holdings) {
        self.member.claims.resume(epoch, holdings);
    }

    /// Handles the list of names that this node's session has.
    pub fn on_holdings(&mut self, holdings: &Holdings) {
        self.member.claims.on_holdings(holdings);
    }

    /// Notes which names are reserved for former holders, as known here. With manual failover an operator must free
    /// them.
    pub fn mark_reserved(&mut self, is_reserved: impl Fn(&Path) -> bool) {
        self.member.mark_reserved(is_reserved);
    }

    /// Handles an update of the tickets that this cluster holds in the cluster above.
    pub fn on_tickets(&mut self, now: Instant, tickets: &Tickets, out: Out<'_>) {
        let outbox = self.primary.as_mut().map(|primary| primary.on_tickets(now, tickets)).unwrap_or_default();
        if !outbox.is_empty() {
            self.flush(now, outbox, out);
        }
    }

    /// Replaces the ticket rights that the seat on this node has from the cluster above.
    pub fn on_ticket_rights(&mut self, rights: TicketRights) {
        self.ticket_rights = rights;
    }

    /// Sets the state of the site that this seat represents. The next report includes it.
    pub fn set_site_state(&mut self, state: SiteState) {
        self.member.set_site_state(state);
    }

    /// Sets the state of the site, and reports it at once.
    pub fn on_site_state(&mut self, now: Instant, state: SiteState, out: Out<'_>) {
        self.set_site_state(state);
        self.flush(now, Outbox::new(), out);
    }

    /// Returns the state of the site's tickets; none unless this node is the primary, and all members have reported.
    /// `has_name` returns whether the name of an instance of a service is held or reserved.
    #[must_use]
    pub fn survey(&self, now: Instant, has_name: impl Fn(&ServiceName) -> bool) -> Option<SiteSurvey> {
        self.primary.as_ref()?.survey(now, has_name)
    }

    /// Updates the state of this node's networks.
    pub fn on_networks(&mut self, now: Instant, networks: Networks, out: Out<'_>) {
        if self.member.on_networks(networks) {
            self.flush(now, Outbox::new(), out);
        }
    }

    /// Handles the expiry of the right to act. Other timers are checked with the next heartbeat, after the messages
    /// that waited while this node was suspended. These messages may show that everything happened in time.
    pub fn on_right_expired(&mut self, now: Instant, out: Out<'_>) {
        self.member.check_rights(now, out);
        self.flush(now, Outbox::new(), out);
    }

    /// Does the periodic work of one heartbeat.
    pub fn on_timer(&mut self, now: Instant, out: Out<'_>) {
        self.member.on_timer(now, out);
        let outbox = self.primary.as_mut().map(|primary| primary.evaluate_due_reports(now)).unwrap_or_default();
        self.flush(now, outbox, out);
    }

    /// Returns the nodes about which the primary needs [`Conditions`].
    #[must_use]
    pub fn absences(&self) -> Option<Absences> {
        self.primary.as_ref().map(Primary::absences)
    }

    /// Updates the conditions, once a heartbeat. With `can_record`, returns the next record of duties and proofs.
    pub fn on_conditions(
        &mut self,
        now: Instant,
        conditions: Conditions,
        can_record: bool,
        out: Out<'_>,
    ) -> Option<ChangeKind> {
        self.has_duties = conditions.has_duties;
        let outbox = self.primary.as_mut()?.on_timer(now, conditions, can_record);
        if !outbox.is_empty() {
            self.flush(now, outbox, out);
        }
        self.primary.as_mut().filter(|_| can_record)?.take_fence_record(now)
    }

    /// Returns the fencing work that the agent must be doing now.
    #[must_use]
    pub fn fence_work(&self, now: Instant) -> FenceWork {
        self.member.fence_work(now)
    }

    /// Handles a result of fencing work.
    pub fn on_fence_event(&mut self, now: Instant, event: FenceEvent, out: Out<'_>) {
        self.member.on_fence_event(event);
        self.flush(now, Outbox::new(), out);
    }

    /// Returns the fencing status of all nodes; empty if this node is not the primary.
    #[must_use]
    pub fn fence_status(&self) -> Vec<NodeFencing> {
        self.primary.as_ref().map(Primary::fence_status).unwrap_or_default()
    }

    /// Sets the machine number, which is equal for agents that see the same resources, and the former ids of the data
    /// folder.
    pub fn set_machine(&mut self, machine: u64, former_ids: Vec<NodeId>) {
        self.member.set_machine(machine, former_ids);
    }

    /// Stops the instances of a leaving node when the cluster does not work.
    pub fn stop_without_primary(&mut self, now: Instant, out: Out<'_>) {
        self.member.stop_without_primary(now, out);
    }

    /// Returns the time at which the agent leaves, if the cluster shuts down.
    #[must_use]
    pub fn shutdown_time(&self) -> Option<Instant> {
        self.member.shutdown_time()
    }

    /// Marks this node as leaving. Its services must move to other nodes.
    pub fn on_leave(&mut self, now: Instant, out: Out<'_>) {
        self.member.on_leave();
        self.flush(now, Outbox::new(), out);
    }

    /// Returns how long a departure may have to wait for services; none if it need not wait.
    #[must_use]
    pub fn leave_timeout(&self) -> Option<Duration> {
        self.member.leave_timeout()
    }

    /// Handles a message from a peer's recovery layer.
    pub fn on_message(&mut self, now: Instant, from: &NodeName, message: RecoveryMessage, out: Out<'_>) {
        let outbox = self.handle_message(now, from, message, out);
        self.flush(now, outbox, out);
    }

    /// Handles a reply from coordination to a request of this node.
    pub fn on_reply(&mut self, now: Instant, request_id: u64, reply: Reply, is_last: bool, out: Out<'_>) {
        self.member.on_reply(now, request_id, reply, is_last, out);
        self.flush(now, Outbox::new(), out);
    }

    /// Handles an event of an instance's processes.
    pub fn on_process_event(&mut self, now: Instant, event: ProcessEvent, out: Out<'_>) {
        self.member.on_process_event(now, event, out);
        self.flush(now, Outbox::new(), out);
    }

    /// Adds a participant. Returns whether there was room.
    pub fn on_participant_join(&mut self, now: Instant, id: u64, spec: ParticipantSpec, out: Out<'_>) -> bool {
        let joined = self.member.join(now, id, spec, out);
        self.flush(now, Outbox::new(), out);
        joined
    }

    /// Handles a participant that has completed its order.
    pub fn on_participant_done(&mut self, now: Instant, id: u64, epoch: Epoch, phase: Phase, out: Out<'_>) {
        let has_changed = self.member.participants.on_done(id, epoch, phase);
        self.member.on_participant_change(has_changed);
        self.flush(now, Outbox::new(), out);
    }

    /// Removes a participant from recovery.
    pub fn on_participant_leave(&mut self, now: Instant, id: u64, out: Out<'_>) {
        let has_changed = self.member.participants.leave(id);
        self.member.on_participant_change(has_changed);
        self.flush(now, Outbox::new(), out);
    }

    /// Executes the directive of an operator.
    ///
    /// # Errors
    /// [`DirectiveError`] says why the directive is refused.
    pub fn execute(&mut self, now: Instant, directive: Directive, out: Out<'_>) -> Result<(), DirectiveError> {
        let primary = self.primary.as_mut().ok_or(DirectiveError::NotLeader)?;
        let check_start = |primary: &Primary, service: &ServiceName| {
            primary.restart_obstacle(service).map_or(Ok(()), |reason| Err(DirectiveError::NoStart(reason)))
        };
        let outbox = match directive {
            Directive::Restart(service) if primary.catalog.services.contains_key(&service) => {
                check_start(primary, &service)?;
                primary.check_roles_return(&service, |_| true)?;
                primary.restart(now, &service)
            }
            Directive::Restart(_) => return Err(DirectiveError::Unknown),
            Directive::RestartInstance(slot, node) => {
                check_start(primary, &slot.service)?;
                primary.restart_instance(now, &slot, node.as_ref())?
            }
            Directive::CheckDevices => {
                primary.fencer.check_now();
                primary.reconcile(now)
            }
            // A primary that gives no orders yet may be replaced, and the request would be lost with it.
            Directive::ShutDown if primary.members.values().any(|member| !member.has_reported) => {
                return Err(DirectiveError::NotLeader);
            }
            Directive::ShutDown => primary.shut_down(now),
            Directive::SwitchOver(request) => primary.switch_over(now, &request)?,
            Directive::Move(slot, node) if slot.service.is_role() => {
                let from = primary.placement.units.iter().find(|(other, _)| *other == slot).map(|(_, at)| at.clone());
                primary
                    .switch_over(now, &Switchover { service: slot.service, from, to: Some(node), is_forced: false })?
            }
            Directive::Move(slot, node) => {
                primary.check_move(&slot, &node)?;
                check_start(primary, &slot.service)?;
                primary.relocate(now, slot, node)
            }
        };
        self.flush(now, outbox, out);
        Ok(())
    }

    fn handle_message(&mut self, now: Instant, from: &NodeName, message: RecoveryMessage, out: Out<'_>) -> Outbox {
        match message {
            RecoveryMessage::StatusRequest { epoch, view } => {
                self.member.on_status_request(now, from, epoch, &view, out)
            }
            RecoveryMessage::Definitions { epoch, services } => self.member.on_definitions(from, epoch, services),
            RecoveryMessage::Orders(orders) => self.member.on_orders(now, from, orders, out),
            RecoveryMessage::TicketRequest { epoch, sent_at } => {
                let leases = tickets::leases::leases(&self.ticket_rights, now);
                return Outbox::from([(from.clone(), RecoveryMessage::TicketLeases { epoch, sent_at, leases })]);
            }
            RecoveryMessage::TicketLeases { epoch, sent_at, leases } => {
                self.member.on_ticket_leases(now, (epoch, from), sent_at, leases, out);
            }
            RecoveryMessage::StatusReport(report) => {
                return self
                    .primary
                    .as_mut()
                    .map(|primary| primary.on_status_report(now, from, report))
                    .unwrap_or_default();
            }
        }
        Outbox::new()
    }

    /// Sends the messages of the primary and the report of this member. Messages to this node itself are handled at
    /// once, up to a limit: contradictory decisions must not block the node's other work.
    fn flush(&mut self, now: Instant, outbox: Outbox, out: Out<'_>) {
        let me = self.member.name().clone();
        let mut queue = core::mem::take(&mut self.backlog);
        queue.extend(outbox);
        let mut self_messages = 0;
        while self_messages < MAX_SELF_MESSAGES {
            match queue.pop_front().or_else(|| self.member.next_message(now, out)) {
                Some((peer, message)) if peer == me => {
                    self_messages += 1;
                    queue.extend(self.handle_message(now, &me, message, out));
                }
                Some((peer, message)) => out.push(Effect::Send { peer, message }),
                None => return,
            }
        }
        self.backlog = queue;
    }

    /// Returns the slot, number and deadline of each run; none means no deadline. Leaves out runs that are frozen, or
    /// that end because they lost their name.
    pub fn rights(&self) -> impl Iterator<Item = (&Slot, u64, Option<Instant>)> {
        self.member.rights()
    }

    /// Returns the request that frees the name of an instance at once, for use after both the instance and this agent
    /// have ended. Returns none if this node does not hold the name.
    #[must_use]
    pub fn holder_ended_request(&self, slot: &Slot) -> Option<Request> {
        self.member.holder_ended_request(slot)
    }

    /// The stage of recovery, according to the last orders; none without a primary.
    #[must_use]
    pub fn stage(&self) -> Option<(Epoch, Stage)> {
        self.member.stage()
    }

    /// The newest catalog that this node knows. The primary has the current one.
    #[must_use]
    pub fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    /// The status of the instances on this node.
    #[must_use]
    pub fn units(&self) -> Vec<UnitReport> {
        self.member.units()
    }

    /// Whether this node has any unit.
    #[must_use]
    pub fn has_units(&self) -> bool {
        self.member.has_units()
    }

    /// The status of recovery, if this node is the primary.
    #[must_use]
    pub fn status(&self, now: Instant) -> Option<RecoveryStatus> {
        self.primary.as_ref().map(|primary| primary.status(now))
    }

    /// For each service, how many instances should run and are not ready; empty if this node is not the primary.
    #[must_use]
    pub fn not_ready(&self) -> BTreeMap<ServiceName, usize> {
        self.primary.as_ref().map(Primary::not_ready).unwrap_or_default()
    }

    /// Returns the services that have failed to stop; empty if this node is not the primary.
    #[must_use]
    pub fn failed_stops(&self) -> BTreeSet<ServiceName> {
        self.primary.as_ref().map(Primary::failed_stops).unwrap_or_default()
    }

    /// The next change that the cluster database must record, if this node is the primary.
    #[must_use]
    pub fn next_record(&self) -> Option<ChangeKind> {
        self.primary.as_ref().and_then(Primary::next_record)
    }

    /// Returns the epoch, and a revision that rises with each change of the primary's status; none if this node is not
    /// the primary.
    #[must_use]
    pub fn revision(&self) -> Option<(Epoch, u64)> {
        self.primary.as_ref().map(|primary| (primary.epoch, primary.revision))
    }

    /// Returns the moves, stops and restarts that a scenario would cause; none if this node is not the primary.
    #[must_use]
    pub fn forecast(&self, scenario: &ForecastScenario) -> Option<Vec<PlannedChange>> {
        self.primary.as_ref().map(|primary| primary.forecast(scenario))
    }

    /// Returns the plan of a switchover.
    ///
    /// # Errors
    /// [`DirectiveError`] says why the switchover would be refused.
    pub fn plan_switchover(&self, request: &Switchover) -> Result<SwitchoverPlan, DirectiveError> {
        self.primary.as_ref().ok_or(DirectiveError::NotLeader)?.plan_switchover(request)
    }

    /// Returns the attributes that are valid now; none if this node is not the primary.
    #[must_use]
    pub fn attributes(&self) -> Option<impl Iterator<Item = (&AttributeKey, &Attribute)>> {
        self.primary.as_ref().map(Primary::attributes)
    }

    /// Returns the machine number of a member; none unless this node is the primary, and has the member's report.
    #[must_use]
    pub fn machine_of(&self, node: &NodeName) -> Option<u64> {
        self.primary.as_ref()?.machine_of(node)
    }

    /// Returns the instances that would stop if the scenario ended quorum; none if this node is not the primary.
    #[must_use]
    pub fn without_quorum(&self, scenario: &ForecastScenario, reason: &str) -> Option<Vec<PlannedChange>> {
        self.primary.as_ref().map(|primary| primary.without_quorum(&scenario.gone, reason))
    }
}
