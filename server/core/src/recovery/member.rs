//! Recovery at each member: it executes the orders of the primary, and reports the status of its instances.
//!
//! A member starts instances only on orders of the current grant of quorum. A transition cancels all orders, and
//! nothing starts until the orders of the next grant arrive (R1). An instance that needs quorum stops or is paused when
//! the *right to act* (this node's quorum lease) and the grace period of the service are over. A *unit* is an instance
//! on this node, and a *runner* is its parent process. A *name* is the cluster-wide lock of a single instance. In a
//! cluster of clusters, the member is a site's *seat*, and its instances are *tickets*: rights to run services there.

mod fencing;
mod instances;
mod probes;
mod roles;
mod stops;

use alloc::{
    boxed::Box,
    collections::{BTreeMap, BTreeSet},
    format,
    string::String,
    sync::Arc,
    vec::Vec,
};

pub use self::fencing::{FenceEvent, FenceWork};
use super::{
    claims::{self, Claims, Outcome},
    effect::{Effect, Out, ProcessOrder, RecoveryUpdate},
    participants::Participants,
    tickets::leases::Leases,
    unit::{DesiredState, State, Unit},
};
use crate::{
    coordination::Reply,
    database::catalog::MAX_SERVICES,
    settings::Settings,
    types::{
        Duration, Epoch, Instant, Networks, NodeId, NodeName, Path, ServiceName, Slot, ViewId,
        service::{Failover, InTransition, LossTimes, Service},
    },
    wire::{
        NodeOrders, NodeSafety, Orders, RecoveryMessage, Request, SiteState, Stage, StatusReport, TicketLease,
        UnitOrder, UnitReport,
    },
};

/// Maximum number of definitions on a member (L1). It covers the last orders and the next ones.
const MAX_DEFINITIONS: usize = 3 * MAX_SERVICES;
/// Maximum number of instances on one node (L1).
const MAX_UNITS: usize = 2 * MAX_SERVICES;

/// Pause between two reports to the primary, for each instance beyond the first few. Each report contains all
/// instances.
const REPORT_DELAY_PER_UNIT: Duration = Duration::from_micros(200);
/// Number of instances that need no pause.
const UNITS_WITHOUT_DELAY: usize = 32;
/// Further pause for each replica beyond the first few. Replicas report each step of an election, and the renewals of
/// quorum would queue up behind these reports.
const REPORT_DELAY_PER_REPLICA: Duration = Duration::from_millis(4);
const REPLICAS_WITHOUT_DELAY: usize = 4;

/// Reason that an instance with manual failover reports while it waits after the loss of its node.
pub(super) const AWAITS_OPERATOR: &str = "its node was lost, and an operator must confirm that it has ended there";

/// Recovery state of a member.
#[derive(Clone, Hash, Debug)]
pub struct Member {
    /// Node-wide part of the status report: identity, probe results, fence job results and watchdog state.
    pub(super) safety: NodeSafety,
    /// The last orders for the node as a whole.
    orders: NodeOrders,
    /// The probes under way.
    probing: BTreeMap<ServiceName, Arc<Service>>,
    /// The time of the last result of each probe.
    probe_times: BTreeMap<ServiceName, Instant>,
    /// The last serial number under which an instance has requested its duty (see `fencing`).
    last_serial: u64,
    /// In a shutdown of the cluster: the last time at which services were still stopping.
    shutdown_busy_at: Option<Instant>,
    /// The view of this node; none between two views.
    view: Option<ViewId>,
    /// The current grant and its primary; none in a transition.
    primary: Option<(Epoch, NodeName)>,
    /// Orders with this epoch or an earlier epoch are void.
    void_epoch: Epoch,
    stage: Stage,
    definitions: BTreeMap<ServiceName, Arc<Service>>,
    units: BTreeMap<Slot, Unit>,
    /// Tickets that the cluster has lost, with no time for an orderly stop.
    lost_tickets: Vec<ServiceName>,
    leases: Leases,
    pub(super) participants: Participants,
    pub(super) claims: Claims,
    /// Time by which the reservation of a name outlasts the time for which its instance may keep running.
    margin: Duration,
    /// End of the right to act.
    right_end: Instant,
    /// End of the right to act, counting only grants for which this node knows which names are held. A grant that began
    /// without this node may have ended its names.
    named_right_end: Instant,
    /// This node knows the state of all names up to the beginning of this grant.
    names_epoch: Epoch,
    last_run: u64,
    /// First run number of this seat. Earlier seats used lower numbers.
    first_run: u64,
    /// Whether this node is the seat of a site, whose services ran before this node took over.
    is_seat: bool,
    /// This node is about to leave.
    leaving: bool,
    networks: Networks,
    /// Instances with unpublished changes.
    dirty: BTreeSet<Slot>,
    /// Whether the primary lacks the latest status.
    needs_report: bool,
    /// No report to the primary before this time.
    next_report_at: Instant,
}

impl Member {
    /// Returns the state of a node that has just started.
    pub fn new(settings: &Settings) -> Self {
        let me = &settings.identity;
        let LossTimes { margin, ttl, .. } = settings.loss_times();
        Self {
            safety: NodeSafety {
                failed_probes: BTreeMap::new(),
                not_installed: Vec::new(),
                is_new: true,
                identity: me.clone(),
                machine: 0,
                former_ids: Vec::new(),
                probes: BTreeMap::new(),
                results: BTreeMap::new(),
                watchdog: None,
                shuts_down: false,
                maintenance_revision: 0,
                site: None,
                replicas: BTreeMap::new(),
            },
            orders: NodeOrders::default(),
            probing: BTreeMap::new(),
            probe_times: BTreeMap::new(),
            last_serial: 0,
            shutdown_busy_at: None,
            view: None,
            primary: None,
            void_epoch: Epoch::default(),
            stage: Stage::Prepare,
            definitions: BTreeMap::new(),
            units: BTreeMap::new(),
            lost_tickets: Vec::new(),
            leases: Leases::default(),
            participants: Participants::default(),
            claims: Claims::new(me.clone(), settings.secret, ttl),
            margin,
            right_end: Instant::ZERO,
            named_right_end: Instant::ZERO,
            names_epoch: Epoch::default(),
            last_run: 0,
            first_run: settings.first_number(),
            is_seat: settings.seat.is_some(),
            leaving: false,
            networks: Networks::new(),
            dirty: BTreeSet::new(),
            needs_report: false,
            next_report_at: Instant::ZERO,
        }
    }

    /// Returns the epoch whose orders are valid, or were valid last.
    pub fn epoch(&self) -> Epoch {
        self.primary.as_ref().map_or(self.void_epoch, |(epoch, _)| *epoch)
    }

    /// The stage of recovery, according to the last orders; none without a primary.
    pub fn stage(&self) -> Option<(Epoch, Stage)> {
        self.primary.as_ref().map(|(epoch, _)| (*epoch, self.stage))
    }

    pub fn has_units(&self) -> bool {
        !self.units.is_empty()
    }

    pub fn units(&self) -> Vec<UnitReport> {
        let mut reports: Vec<_> =
            self.units.iter().map(|(slot, unit)| unit.report(slot, self.claims.token(slot))).collect();
        let stuck = self.units.values().filter(|unit| unit.late && matches!(unit.state, State::Stopping { .. }));
        let earlier: BTreeSet<_> = stuck.flat_map(|unit| self.earlier_in_group(unit)).collect();
        for report in &mut reports {
            report.safety.precedes_failed_stop = earlier.contains(&report.slot.service);
        }
        reports
    }

    /// Returns the slot, number and deadline of each run; none means no deadline. Leaves out paused instances,
    /// instances that stop because they lost their name, and instances that still use the right from an earlier seat.
    pub fn rights(&self) -> impl Iterator<Item = (&Slot, u64, Option<Instant>)> {
        let is_stopping = |slot: &Slot, unit: &Unit| {
            let has_name = !unit.service.is_exclusive() || self.claims.token(slot).is_some();
            matches!(unit.state, State::Stopping { .. }) && has_name && (unit.is_adoption || !unit.safety.is_stray)
        };
        let running = self
            .units
            .iter()
            .filter(move |(slot, unit)| !unit.is_inherited && (unit.is_up() || is_stopping(slot, unit)));
        running.map(|(slot, unit)| (slot, unit.run, unit.needs_right().then(|| self.deadline(unit))))
    }

    /// Returns the request that frees the name of an instance at once, for use after both the instance and this agent
    /// have ended. Returns none if an operator or the next seat decides when the name is free.
    pub fn holder_ended_request(&self, slot: &Slot) -> Option<Request> {
        let is_automatic = self.units.get(slot).is_some_and(|unit| unit.service.failover == Failover::Auto);
        if is_automatic && !self.is_seat { self.claims.holder_ended_request(slot) } else { None }
    }

    /// Marks the instances that wait for an operator to free their names. `is_reserved` returns whether a name is
    /// reserved until then. The definition may have lost its manual failover since.
    pub fn mark_reserved(&mut self, is_reserved: impl Fn(&Path) -> bool) {
        for (slot, unit) in self.units.iter_mut().filter(|(_, unit)| unit.state == State::Claiming) {
            let path = claims::path(slot).filter(&is_reserved);
            if path.is_none() && unit.service.failover == Failover::Auto && !unit.reason.starts_with(AWAITS_OPERATOR) {
                continue;
            }
            let reason = path.map_or(String::new(), |path| format!("{AWAITS_OPERATOR} (see `quorate free {path}`)"));
            if unit.reason != reason {
                unit.set_reason(&reason);
                self.dirty.insert(slot.clone());
            }
        }
    }

    pub fn on_view(&mut self, view: &ViewId) {
        self.view = Some(view.clone());
    }

    /// Handles the start of a transition, in which the members leave the old view.
    pub fn on_transition(&mut self, now: Instant, out: Out<'_>) {
        self.view = None;
        self.forget_promotions();
        self.suspend_orders(now, out);
    }

    /// Cancels all orders, and orders participants to stop using shared resources. Called when the old view was left,
    /// or a new grant began.
    fn suspend_orders(&mut self, now: Instant, out: Out<'_>) {
        self.void_orders();
        self.participants.prepare(now, self.void_epoch, out);
        let live: Vec<Slot> =
            self.units.iter().filter(|(_, unit)| unit.is_live()).map(|(slot, _)| slot.clone()).collect();
        for slot in live {
            let Some(unit) = self.units.get(&slot).filter(|unit| !unit.keep_sent) else { continue };
            match unit.service.in_transition {
                InTransition::Signal if unit.state == State::Ready => {
                    out.push(Effect::Order(ProcessOrder::Signal { slot, run: unit.run }));
                }
                InTransition::Keep | InTransition::Signal => {}
                InTransition::Restart if unit.service.is_storage() => {
                    if unit.deferred_stop.is_none() {
                        self.stop_after_dependents(now, &slot, false, out);
                    }
                }
                InTransition::Restart => self.stop(now, &slot, unit.service.stop_timeout, false, out),
            }
        }
    }

    fn void_orders(&mut self) {
        self.void_epoch = self.epoch();
        self.primary = None;
        self.orders.jobs.clear();
        self.orders.roles.clear();
        self.safety.results.clear();
        self.stage = Stage::Prepare;
        self.units.values_mut().for_each(|unit| (unit.desired, unit.may_start) = (DesiredState::Hold, false));
        self.needs_report = true;
    }

    /// Handles the status request of a primary. Its grant begins when all members have the view, so the grant does not
    /// concern this node if this node's view differs.
    pub fn on_status_request(&mut self, now: Instant, from: &NodeName, epoch: Epoch, view: &ViewId, out: Out<'_>) {
        if self.view.as_ref() != Some(view) {
            return;
        }
        let newer = epoch > self.epoch();
        if !newer && self.primary != Some((epoch, from.clone())) {
            return;
        }
        if newer {
            if epoch != self.epoch().next() {
                self.forget_promotions();
            }
            if self.primary.is_some() {
                self.suspend_orders(now, out);
            }
            self.primary = Some((epoch, from.clone()));
            // All instances get their full time again, except instances that keep failing or fail to stop, even during
            // a retry.
            for unit in self.units.values_mut() {
                unit.late &= matches!(unit.state, State::Failed(_))
                    || unit.tries > unit.service.restart.tries
                    || unit.safety.is_stuck
                    || unit.is_degraded();
            }
            // Run numbers restart with the agent, so each grant gets its own range, which keeps them unique.
            self.last_run = self.last_run.max(self.first_run + (epoch.0 << 20));
            // Runners may have ended instances whose right expired, so update them before the first report.
            self.check_rights(now, out);
        }
        self.needs_report = true;
    }

    /// Stores the service definitions that later orders refer to.
    pub fn on_definitions(&mut self, from: &NodeName, epoch: Epoch, services: Vec<Arc<Service>>) {
        if self.primary == Some((epoch, from.clone())) {
            for service in services {
                if self.definitions.len() < MAX_DEFINITIONS || self.definitions.contains_key(&service.name) {
                    self.definitions.insert(service.name.clone(), service);
                }
            }
        }
    }

    /// Handles the orders of the primary.
    pub fn on_orders(&mut self, now: Instant, from: &NodeName, orders: Orders, out: Out<'_>) {
        let Orders { epoch, stage, units, reset_failures: forget, participants, lost_tickets: lost, node } = orders;
        if self.primary != Some((epoch, from.clone())) {
            return;
        }
        if self.stage != stage {
            self.stage = stage;
            out.push(Effect::Publish(RecoveryUpdate::Stage { epoch, stage }));
        }
        for slot in &forget {
            if self.units.get(slot).is_some_and(|unit| matches!(unit.state, State::Failed(_))) {
                self.units.remove(slot);
                self.dirty.insert(slot.clone());
            }
        }
        if self.lost_tickets != lost {
            self.lost_tickets = lost;
            self.shorten_stops(now, out);
        }
        let mut ordered = BTreeSet::new();
        for order in units.into_iter().take(MAX_UNITS) {
            ordered.insert(order.slot.clone());
            self.on_order(order, out);
        }
        self.on_node_orders(now, *node, out);
        self.extend_stops(out);
        // Drop unused definitions: the primary sends one again with the next orders that need it.
        let needed: BTreeSet<&ServiceName> =
            ordered.iter().map(|slot| &slot.service).chain(&self.orders.probes).collect();
        self.definitions.retain(|name, _| needed.contains(name));
        for (slot, unit) in &mut self.units {
            if unit.reason == stops::NO_QUORUM && self.right_end > now {
                unit.set_reason(if matches!(unit.state, State::Stopping { .. }) {
                    "its node had lost quorum"
                } else {
                    ""
                });
            }
            // A stray (a copy found running) that the primary does not know yet has no order, but must not stop.
            let is_unknown_stray = unit.state == State::Stray && !self.orders.strays.contains(slot);
            if is_unknown_stray {
                unit.desired = DesiredState::Hold;
            } else if !ordered.contains(slot) {
                (unit.desired, unit.keep) = (DesiredState::Stop, false);
            }
        }
        self.start_probes(out);
        self.advance_all(now, out);
        for (id, phase) in participants {
            self.participants.order(now, id, epoch, phase, out);
        }
        self.update_needed_tickets(now);
        self.needs_report = true;
    }

    fn on_node_orders(&mut self, now: Instant, orders: NodeOrders, out: Out<'_>) {
        let is_newly_fenced =
            |name: &ServiceName| orders.fenced_resources.contains(name) && !self.orders.fenced_resources.contains(name);
        // A probe without fencing treats an uncertain result as "not there", so repeat it once fencing is required.
        self.safety.probes.retain(|name, _| !is_newly_fenced(name));
        for (slot, _) in self.units.iter().filter(|(slot, unit)| unit.is_live() && is_newly_fenced(&slot.service)) {
            out.push(Effect::Order(ProcessOrder::RequireFencing { slot: slot.clone() }));
        }
        self.safety.results.retain(|id, _| orders.jobs.iter().any(|job| job.id == *id));
        if orders.watchdog != self.orders.watchdog {
            self.safety.watchdog = None;
            self.units.values_mut().for_each(|unit| unit.safety.watchdog = None);
        }
        if orders.shuts_down {
            self.shutdown_busy_at.get_or_insert(now);
            self.leaving = true;
        }
        self.safety.shuts_down = orders.shuts_down && !orders.stop_time.is_zero();
        self.safety.maintenance_revision = orders.maintenance_revision;
        self.orders = orders;
    }

    /// Notes which tickets the instances on this node need.
    fn update_needed_tickets(&mut self, now: Instant) {
        let needing = self.units.values().filter(|unit| unit.desired == DesiredState::Run || unit.is_live());
        let tickets: Vec<_> = needing.filter_map(|unit| unit.service.ticket.as_ref()).collect();
        self.leases.set_needed(now, &tickets);
    }

    /// Handles the response of the primary: for how long the cluster has its tickets.
    pub fn on_ticket_leases(
        &mut self,
        now: Instant,
        (epoch, from): (Epoch, &NodeName),
        requested_at: Instant,
        leases: Vec<TicketLease>,
        out: Out<'_>,
    ) {
        if self.primary == Some((epoch, from.clone())) {
            self.leases.on_response(requested_at, leases);
            self.advance_all(now, out);
        }
    }

    fn on_order(&mut self, order: UnitOrder, out: Out<'_>) {
        let UnitOrder { slot, level, version, revision, generation, start, keep, failback, guard } = order;
        let definition = self.definitions.get(&slot.service).filter(|service| service.version == version).cloned();
        let current = self.units.get(&slot).map(|unit| (unit.service.version, unit.generation));
        match (current, definition) {
            (Some(current), definition) if current == (version, generation) => {
                let Some(unit) = self.units.get_mut(&slot) else { return };
                (unit.desired, unit.level, unit.may_start, unit.keep) = (DesiredState::Run, level, start, keep);
                (unit.guard, unit.safety.failed_change) = (guard, guard.failed_change);
                if let Some(service) =
                    definition.filter(|new| new.revision == revision && unit.service.revision != revision)
                {
                    let timeout = service.stop_timeout;
                    let previous = core::mem::replace(&mut unit.service, service.clone());
                    if unit.is_live() {
                        if timeout != previous.stop_timeout {
                            let order = ProcessOrder::StopTimeout { slot: slot.clone(), run: unit.run, timeout };
                            out.push(Effect::Order(order));
                        }
                        out.push(Effect::Order(ProcessOrder::Redefine { slot, run: unit.run, service }));
                    }
                }
            }
            (current, Some(service)) => {
                let live = current.is_some() && self.units.get(&slot).is_some_and(Unit::is_live);
                if live {
                    // The primary first orders the earlier instance to stop.
                    if let Some(unit) = self.units.get_mut(&slot) {
                        unit.desired = DesiredState::Stop;
                    }
                    return;
                }
                if current.is_some_and(|(current, _)| current != version) {
                    // The name was claimed with the reservation time of the earlier version, so claim it anew.
                    self.claims.release(&slot, out);
                }
                let mut unit = Unit::new(service, generation, level);
                (unit.desired, unit.may_start, unit.failback, unit.guard) = (DesiredState::Run, start, failback, guard);
                self.units.insert(slot.clone(), unit);
                self.dirty.insert(slot);
            }
            (_, None) => {}
        }
    }

    /// Handles a reply from coordination.
    pub fn on_reply(&mut self, now: Instant, request_id: u64, reply: Reply, is_last: bool, out: Out<'_>) {
        match self.claims.on_reply(request_id, reply, is_last, out) {
            Outcome::Held(slot, _) => {
                self.dirty.insert(slot.clone());
                if let Some(unit) = self.units.get_mut(&slot).filter(|unit| unit.reason.starts_with(AWAITS_OPERATOR)) {
                    unit.set_reason("");
                }
                self.advance(now, &slot, out);
            }
            Outcome::Lost(slots) => {
                for slot in slots {
                    self.on_name_lost(now, &slot, "the instance lost its lock: the new primary does not know it", out);
                    self.advance(now, &slot, out);
                }
            }
            Outcome::Nothing => {}
        }
    }

    /// Updates the right to act with its grant and its end; none means that this node has no right now.
    pub fn on_right(&mut self, right: Option<(Epoch, Instant)>) {
        if let Some((epoch, until)) = right {
            self.right_end = until;
            let is_named = epoch == self.names_epoch && self.claims.is_confirmed(epoch);
            if is_named {
                self.named_right_end = until;
            }
            for unit in self.units.values_mut() {
                unit.is_inherited &= !is_named && unit.service.is_exclusive();
            }
        }
    }

    /// Notes that this node knows the state of all names up to the beginning of a grant.
    pub fn on_names_synced(&mut self, now: Instant, epoch: Epoch, right: Option<(Epoch, Instant)>, out: Out<'_>) {
        self.names_epoch = epoch;
        self.on_right(right);
        self.advance_all(now, out);
    }

    /// Does the periodic work of one heartbeat.
    pub fn on_timer(&mut self, now: Instant, out: Out<'_>) {
        self.claims.send_requests(out);
        self.release_inherited(out);
        self.update_needed_tickets(now);
        self.needs_report |= self.participants.on_timer(now, out);
        self.check_rights(now, out);
        self.check_stops(now, out);
        self.repeat_probes(now, out);
        let slots: Vec<Slot> = self.units.keys().cloned().collect();
        for slot in slots {
            if let Some(unit) = self.units.get_mut(&slot).filter(|unit| !unit.keep_sent)
                && let State::Starting(due) = unit.state
                && due <= now
            {
                let reason = unit.start_timeout_reason();
                self.stop_failed(now, &slot, &reason, out);
            }
            if let Some(unit) = self.units.get_mut(&slot).filter(|unit| unit.recent_until <= now && !unit.awaits_health)
            {
                self.needs_report |= core::mem::take(&mut unit.safety.is_recent);
            }
            self.advance(now, &slot, out);
        }
    }

    /// Publishes all changes since the last call, and returns the next message for the primary.
    pub fn next_message(&mut self, now: Instant, out: Out<'_>) -> Option<(NodeName, RecoveryMessage)> {
        self.update_replicas(now, out);
        for slot in core::mem::take(&mut self.dirty) {
            self.needs_report = true;
            out.push(Effect::Publish(match self.units.get(&slot) {
                Some(unit) => RecoveryUpdate::Unit(unit.report(&slot, self.claims.token(&slot))),
                None => RecoveryUpdate::Removed(slot),
            }));
        }
        let (epoch, primary) = self.primary.as_ref()?;
        if self.leases.take_request(now) {
            return Some((primary.clone(), RecoveryMessage::TicketRequest { epoch: *epoch, sent_at: now }));
        }
        let (epoch, primary) = self.primary.clone().filter(|_| self.needs_report && self.next_report_at <= now)?;
        self.needs_report = false;
        self.next_report_at = now + self.report_delay();
        let (leaving, units, participants) = (self.leaving, self.units(), self.participants.reports());
        let networks = self.networks.clone();
        let report =
            StatusReport { epoch, leaving, networks, units, participants, safety: Box::new(self.safety.clone()) };
        Some((primary, RecoveryMessage::StatusReport(report)))
    }

    fn report_delay(&self) -> Duration {
        let extra = |count: usize, free| u32::try_from(count.saturating_sub(free)).unwrap_or(u32::MAX);
        let replicas = self.units.values().filter(|unit| unit.service.role().is_some()).count();
        REPORT_DELAY_PER_UNIT.saturating_mul(extra(self.units.len(), UNITS_WITHOUT_DELAY))
            + REPORT_DELAY_PER_REPLICA.saturating_mul(extra(replicas, REPLICAS_WITHOUT_DELAY))
    }

    /// Handles a link to a peer that has come up. Earlier messages may be lost.
    pub fn on_link_up(&mut self, peer: &NodeName) {
        self.needs_report |= self.primary.as_ref().is_some_and(|(_, primary)| primary == peer);
    }

    /// Adds a participant. Returns whether there was room.
    pub fn join(&mut self, now: Instant, id: u64, spec: super::ParticipantSpec, out: Out<'_>) -> bool {
        self.needs_report = true;
        let epoch = self.epoch();
        self.participants.join(now, id, epoch, spec, out)
    }

    /// Handles a participant that has completed its order, or has left.
    pub fn on_participant_change(&mut self, has_changed: bool) {
        self.needs_report |= has_changed;
    }

    /// Marks this node as leaving. Its services must move to other nodes.
    pub fn on_leave(&mut self) {
        self.leaving = true;
        self.needs_report = true;
    }

    /// Updates the state of this node's networks. Returns whether it has changed.
    pub fn on_networks(&mut self, networks: Networks) -> bool {
        let has_changed = self.networks != networks;
        self.networks = networks;
        self.needs_report |= has_changed;
        has_changed
    }

    /// Sets the state of the site that this seat represents.
    pub fn set_site_state(&mut self, state: SiteState) {
        if self.safety.site.as_deref() != Some(&state) {
            (self.safety.site, self.needs_report) = (Some(Arc::new(state)), true);
        }
    }

    /// Sets the number that identifies the machine, and the former ids of the data folder.
    pub fn set_machine(&mut self, machine: u64, former_ids: Vec<NodeId>) {
        (self.safety.machine, self.safety.former_ids) = (machine, former_ids);
    }

    pub fn name(&self) -> &NodeName {
        &self.safety.identity.name
    }
}
