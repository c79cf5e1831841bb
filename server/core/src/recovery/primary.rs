//! Recovery at the primary: it collects the status of all members, decides where each instance runs, and starts
//! services level by level.
//!
//! ```text
//!   Prepare --all members have reported, all participants have stopped using shared resources--> Level(0)
//!   Level(l) --everything on l and below is finished--> Level(next); after the last level, Resume
//!   Resume --all participants continue--> Recovered
//!   any stage --something on level l is no longer finished--> Level(l)
//!   any stage --the members or the primary change--> Prepare, under the next grant
//! ```
//!
//! The stage applies to participants, to status queries, and to services with a level of their own. Every other service
//! is admitted, once in each grant, when all its dependencies are finished, so only its dependencies can keep it down
//! (U1). Later starts keep that order (`starts`), but a failed service waits only for the services that it requires
//! (U2). A failed service counts as finished, or its dependents would wait for ever.
//!
//! The primary keeps no plan: after each change it evaluates everything that it knows, and orders what must run *now*.
//! So failures, moves, new definitions and new members are one case, and a new primary needs only the members' reports.
//! It leads for one *grant* of quorum. A *unit* is an instance on a node. Modules define the other terms: `duties`
//! (duty, proof), `probes` (probe, stray, suspect), `roles` (replica, election), and `tickets` (seat, ticket).

mod admission;
mod attempts;
mod conflicts;
mod data_nodes;
mod departures;
mod duties;
mod elections;
mod facts;
mod failback;
mod failed_stops;
mod fence_status;
mod fencing;
mod forecast;
mod generations;
mod handover;
mod handover_records;
mod immobility;
mod in_sync;
mod lag;
mod orders;
mod outages;
mod probes;
mod records;
mod reports;
mod resync;
mod role_changes;
mod roles;
mod rolling;
mod stalls;
mod starts;
mod survey;
mod switchover;
mod ticket_records;
mod tickets;

use alloc::{
    boxed::Box,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    vec::Vec,
};

use self::{
    conflicts::UsageIndex, departures::TicketHandover, facts::Failure, outages::Outages, probes::Probes,
    reports::PendingReports, roles::Roles, rolling::Rollouts,
};
pub use self::{
    duties::{is_unmanaged, runner_releases},
    fence_status::{FenceStage, NodeFencing},
    fencing::{Absences, Conditions, RETURN_TIME},
    forecast::{failover_times, fence_waits},
    role_changes::{new_service_with_role, removes_maintained_role, role_change_error},
    switchover::SwitchoverPlan,
    tickets::Tickets,
};
use super::{
    directive::DirectiveError,
    fencer::Fencer,
    placement::{Obstacle, PlacementFacts, PlacementHost, TargetPlacement, of_service, place},
};
use crate::{
    database::{catalog::Catalog, fencing::FenceChange},
    types::{
        Duration, Epoch, Grant, Identity, Instant, NodeName, ServiceName, Slot, ViewId,
        service::{Service, Units},
    },
    wire::{NodeSafety, Orders, ParticipantReport, RecoveryMessage, Stage, UnitReport, UnitState},
};

/// Maximum number of placement rounds before the members receive orders. Two or three are usually enough.
const MAX_PLACEMENT_ROUNDS: usize = 8;

#[derive(Clone, Hash, Debug)]
pub struct Primary {
    pub(super) epoch: Epoch,
    view: ViewId,
    pub(super) started_at: Instant,
    /// The time since which no node outside the view has had the right to act.
    pub(super) exclusive_since: Instant,
    pub(super) catalog: Arc<Catalog>,
    pub(super) levels: BTreeMap<ServiceName, u32>,
    /// All services, each after its dependencies.
    order: Arc<[Arc<Service>]>,
    pub(super) members: BTreeMap<NodeName, MemberRecord>,
    pending: PendingReports,
    /// For each service, the number of restarts that operators have requested.
    pub(super) generations: BTreeMap<ServiceName, u64>,
    /// Whether those numbers can only rise: all members have reported, or an operator has requested a restart.
    are_generations_known: bool,
    pub(super) moves: BTreeMap<Slot, NodeName>,
    /// The tickets that this cluster holds, if known.
    tickets: Option<Tickets>,
    /// The tickets that the cluster gave up while an order to start was in flight, each with the time.
    unconfirmed_starts: BTreeMap<ServiceName, Instant>,
    /// The target placement: where each instance is to run.
    pub(super) placement: TargetPlacement,
    /// The instances that return to a preferred node, and are not ready there yet.
    failbacks: Units,
    /// The input of the last placement; none before the first one with the present catalog.
    placement_facts: Option<PlacementFacts>,
    /// The last failure of each service on each node.
    failures: BTreeMap<(ServiceName, NodeName), Failure>,
    /// Whether all participants have stopped using shared resources in this grant.
    is_prepared: bool,
    /// Services that may start, because all their predecessors have finished in this grant. Each has the (version,
    /// generation) for which this holds.
    admitted: BTreeMap<ServiceName, (u64, u64)>,
    /// Services that cannot run, each with a required service that does not run.
    pub(super) blocked: BTreeMap<ServiceName, ServiceName>,
    pub(super) stage: Stage,
    /// When recovery was complete for the first time in this grant.
    pub(super) recovered_at: Option<Instant>,
    /// Rises with each published change.
    pub(super) revision: u64,
    /// Whether this node represents a site in a cluster of clusters. Such a seat may continue as the primary before it
    /// has read the whole catalog again, so it gives no orders while a member runs a newer version.
    is_seat: bool,
    /// The first epoch under which instances may start.
    pub(super) least_epoch: Epoch,
    pub(super) conditions: Conditions,
    pub(super) fencer: Fencer,
    /// The changes of duties that follow from the reports.
    duty_changes: Vec<FenceChange>,
    usage_index: UsageIndex,
    /// Lost holders of duties, each with a time since which it has had no right to act.
    lost_since: BTreeMap<Identity, Instant>,
    /// Lost holders of duties that have reconnected, each with the time of its first reconnection.
    connected_since: BTreeMap<NodeName, Instant>,
    /// The holders and serial numbers of the duties that were lost in the last grant of this primary.
    earlier_losses: BTreeSet<(Identity, u64)>,
    /// The holders and serial numbers of the duties that runners have ended in this grant.
    runner_releases: BTreeSet<(Identity, u64)>,
    /// The members that have not reported since a member was due to be switched off; none if no member is due. If they
    /// are gone, quorum may need that member, so it stays on until they have reported (F4).
    unconfirmed_members: Option<BTreeSet<NodeName>>,
    outages: Outages,
    probes: Probes,
    /// Resources that are new or whose maintenance has ended, until all members have probed them.
    rechecks: BTreeSet<ServiceName>,
    /// The services that are still starting, or wait for a starting service.
    unsettled: BTreeSet<ServiceName>,
    /// The instances that are leaving their nodes.
    misplaced: Units,
    pub(super) rollouts: Rollouts,
    /// Single instances that an operator restarts, until they stop.
    restarts: Units,
    /// The members that have an instance to stop. Failed stops do not count.
    stopping_members: BTreeSet<NodeName>,
    /// Whether the whole cluster shuts down.
    pub(super) shuts_down: bool,
    ticket_handover: TicketHandover,
    roles: Roles,
}

/// The primary's record of a member.
#[derive(Clone, Hash, Debug)]
pub struct MemberRecord {
    pub(super) host: PlacementHost,
    /// Whether the member has reported its status.
    pub(super) has_reported: bool,
    pub(super) units: BTreeMap<Slot, UnitReport>,
    pub(super) participants: Vec<ParticipantReport>,
    /// None until the member has reported.
    safety: Option<Box<NodeSafety>>,
    /// The time for which each of the member's services waits for dependents.
    stop_delays: BTreeMap<ServiceName, Duration>,
    /// Whether the member is leaving, and nothing waits for it.
    may_leave: bool,
    /// The last orders sent to the member.
    sent_orders: Option<Orders>,
    /// The revision of each definition that the member has.
    known_revisions: BTreeMap<ServiceName, u64>,
}

pub type Outbox = Vec<(NodeName, RecoveryMessage)>;

/// Returns all services, each after its dependencies.
fn dependency_order(catalog: &Catalog, levels: &BTreeMap<ServiceName, u32>) -> Arc<[Arc<Service>]> {
    let mut order: Vec<Arc<Service>> = catalog.services.values().cloned().collect();
    order.sort_by_cached_key(|service| levels.get(&service.name).copied().unwrap_or_default());
    order.into()
}

impl Primary {
    pub fn new(now: Instant, grant: &Grant, catalog: Arc<Catalog>, hosts: Vec<PlacementHost>, is_seat: bool) -> Self {
        let new_member = |host: PlacementHost| {
            let (units, known_revisions, stop_delays, participants, safety) = <_>::default();
            MemberRecord {
                host,
                has_reported: false,
                units,
                participants,
                safety,
                stop_delays,
                may_leave: false,
                sent_orders: None,
                known_revisions,
            }
        };
        let levels = catalog.levels();
        Self {
            epoch: grant.epoch,
            view: grant.view.clone(),
            started_at: now,
            exclusive_since: now,
            order: dependency_order(&catalog, &levels),
            levels,
            usage_index: UsageIndex::new(&catalog),
            catalog,
            members: hosts.into_iter().map(|host| (host.name.clone(), new_member(host))).collect(),
            pending: PendingReports::default(),
            generations: BTreeMap::new(),
            are_generations_known: false,
            moves: BTreeMap::new(),
            tickets: None,
            unconfirmed_starts: BTreeMap::new(),
            placement: TargetPlacement::default(),
            failbacks: Units::new(),
            placement_facts: None,
            failures: BTreeMap::new(),
            is_prepared: false,
            admitted: BTreeMap::new(),
            blocked: BTreeMap::new(),
            stage: Stage::Prepare,
            recovered_at: None,
            revision: 1,
            is_seat,
            least_epoch: Epoch::default(),
            conditions: Conditions::default(),
            fencer: Fencer::new(now),
            duty_changes: Vec::new(),
            lost_since: BTreeMap::new(),
            connected_since: BTreeMap::new(),
            earlier_losses: BTreeSet::new(),
            runner_releases: BTreeSet::new(),
            unconfirmed_members: None,
            outages: Outages::default(),
            probes: Probes::default(),
            rechecks: BTreeSet::new(),
            unsettled: BTreeSet::new(),
            misplaced: Units::new(),
            rollouts: Rollouts::default(),
            restarts: Units::new(),
            stopping_members: BTreeSet::new(),
            shuts_down: false,
            ticket_handover: TicketHandover::None,
            roles: Roles::default(),
        }
    }

    /// Returns status requests for all members that have not reported yet.
    pub fn request_status(&self) -> Outbox {
        let unreported = self.members.iter().filter(|(_, member)| !member.has_reported);
        let request = || RecoveryMessage::StatusRequest { epoch: self.epoch, view: self.view.clone() };
        unreported.map(|(name, _)| (name.clone(), request())).collect()
    }

    /// Handles a link to a member that has come up. Earlier messages may be lost.
    pub fn on_link_up(&mut self, peer: &NodeName) -> Outbox {
        let Some(member) = self.members.get_mut(peer) else { return Outbox::new() };
        (member.sent_orders, member.has_reported) = (None, false);
        member.known_revisions.clear();
        self.pending.remove(peer);
        self.request_status()
    }

    pub fn on_catalog(&mut self, now: Instant, catalog: Arc<Catalog>) -> Outbox {
        self.track_runner_releases(&catalog);
        self.set_catalog(catalog);
        self.reconcile(now)
    }

    fn set_catalog(&mut self, catalog: Arc<Catalog>) {
        if catalog.fencing.config != self.catalog.fencing.config {
            self.fencer.reset();
        }
        self.track_maintenance_end(&catalog);
        self.levels = catalog.levels();
        self.order = dependency_order(&catalog, &self.levels);
        self.usage_index = UsageIndex::new(&catalog);
        self.catalog = catalog;
        self.placement_facts = None;
    }

    /// Restarts one instance, without waiting for its turn.
    pub fn restart_instance(
        &mut self,
        now: Instant,
        slot: &Slot,
        node: Option<&NodeName>,
    ) -> Result<Outbox, DirectiveError> {
        let units =
            self.reported_units().filter(|(unit, at)| unit.slot == *slot && node.is_none_or(|node| node == *at));
        let units: Vec<_> = units.map(|(_, at)| (slot.clone(), at.clone())).collect();
        if units.is_empty() {
            return Err(DirectiveError::Unknown);
        }
        self.check_roles_return(&slot.service, |node| units.iter().any(|(_, at)| at == node))?;
        self.restarts.extend(units);
        Ok(self.reconcile(now))
    }

    /// Moves an instance to a node for an operator. Clears the failures on that node of the instance and of the later
    /// members of its group.
    pub fn relocate(&mut self, now: Instant, slot: Slot, node: NodeName) -> Outbox {
        let units = self.members.get(&node).into_iter().flat_map(|member| member.units.values());
        let failed = units.filter(|unit| {
            unit.state == UnitState::Failed && self.catalog.is_same_or_later_member(&unit.slot.service, &slot.service)
        });
        let failed: Vec<_> = failed.map(|unit| (unit.slot.clone(), node.clone())).collect();
        self.restarts.extend(failed);
        self.moves.insert(slot, node);
        self.reconcile(now)
    }

    /// Whether a report belongs to the present definition.
    fn is_current(&self, unit: &UnitReport) -> bool {
        let generation = self.generations.get(&unit.slot.service).copied().unwrap_or_default();
        self.service_of(&unit.slot).is_some_and(|service| service.version == unit.version)
            && unit.generation == generation
    }

    /// Evaluates everything, and returns the orders for all members.
    pub fn reconcile(&mut self, now: Instant) -> Outbox {
        self.revision += 1;
        let is_newer = |unit: &UnitReport| unit.state.is_live() && unit.version > self.catalog.revision;
        let lacks_catalog = |member: &MemberRecord| self.is_seat && member.units.values().any(is_newer);
        if self.members.values().any(|member| !member.has_reported || lacks_catalog(member)) {
            self.stage = Stage::Prepare;
            return Outbox::new();
        }
        self.update_outage_grace(now);
        self.update_strays();
        self.end_elections(now);
        let mut ending = self.update_targets();
        if self.prevent_missed_handovers(&ending) {
            ending = self.update_targets();
        }
        if self.stage == Stage::Recovered {
            self.recovered_at.get_or_insert(now);
            // The moved instances have reached their nodes, or cannot reach them.
            self.moves.clear();
        }
        self.update_duties(&ending);
        self.update_suspects();
        self.update_roles(now, &ending);
        self.update_handover_records(now);
        self.update_in_sync_sets(now);
        let (ending, stop_time) = (self.plan_stops(ending), self.stop_time());
        let orders: Vec<_> =
            self.members.keys().map(|name| (name.clone(), self.orders_for(name, &ending, stop_time))).collect();
        self.stopping_members = self.busy_members(&ending.units);
        orders.into_iter().flat_map(|(name, orders)| self.send(&name, orders)).collect()
    }

    /// Decides where instances run, and which services may start. Returns the instances that must stop.
    fn update_targets(&mut self) -> Units {
        self.update_placement();
        self.update_probes();
        self.rollouts = self.find_rollouts();
        self.halt_failed_handovers();
        self.failbacks = self.find_failbacks();
        self.misplaced = self.find_misplaced();
        self.admit();
        self.units_to_stop()
    }

    /// Decides where instances run. A moved instance may make room for others, so placement repeats at once. Otherwise
    /// participants would be ordered to continue in between.
    fn update_placement(&mut self) {
        for _ in 0..MAX_PLACEMENT_ROUNDS {
            let facts = self.facts();
            if self.placement_facts.as_ref() == Some(&facts) {
                return;
            }
            self.placement = place(&self.catalog, &self.levels, &facts);
            self.remove_blocked();
            self.placement_facts = Some(facts);
        }
    }

    /// Removes services from the target placement if a service that they require runs nowhere.
    fn remove_blocked(&mut self) {
        let placed: BTreeSet<&ServiceName> = self.placement.units.iter().map(|(slot, _)| &slot.service).collect();
        let mut blocked: BTreeMap<ServiceName, ServiceName> = BTreeMap::new();
        for service in self.order.iter() {
            let is_missing = |dependency: &&ServiceName| {
                let may_run = || self.may_run_unattended(dependency) && self.is_live(&service.name);
                blocked.contains_key(*dependency) || !placed.contains(*dependency) && !may_run()
            };
            if let Some(dependency) = service.requires.iter().find(is_missing).cloned() {
                blocked.insert(service.name.clone(), dependency);
            }
        }
        self.placement.units.retain(|(slot, _)| !blocked.contains_key(&slot.service));
        // Services without a place for this reason alone are reported as blocked.
        let is_missing = |(_, reason): &(NodeName, Obstacle)| matches!(reason, Obstacle::MissingRequirement(_));
        self.placement.unplaced.retain(|_, obstacles| !obstacles.iter().any(is_missing));
        self.blocked = blocked;
    }

    fn unit(&self, slot: &Slot, node: &NodeName) -> Option<&UnitReport> {
        self.members.get(node)?.units.get(slot)
    }

    /// Returns the reports of all instances, each with its node.
    fn reported_units(&self) -> impl Iterator<Item = (&UnitReport, &NodeName)> {
        self.members.iter().flat_map(|(node, member)| member.units.values().map(move |unit| (unit, node)))
    }

    /// Returns the current definition of an instance's service.
    fn service_of(&self, slot: &Slot) -> Option<&Arc<Service>> {
        self.catalog.services.get(&slot.service)
    }

    fn safety_of(&self, node: &NodeName) -> Option<&NodeSafety> {
        self.members.get(node)?.safety.as_deref()
    }

    /// Whether an instance is ready with its current definition, or is a finished task (a run-once service).
    pub(super) fn is_finished(&self, slot: &Slot, node: &NodeName) -> bool {
        self.is_ready(slot, node) || self.catalog.is_finished(slot, node)
    }

    fn is_ready(&self, slot: &Slot, node: &NodeName) -> bool {
        self.unit(slot, node).is_some_and(|unit| unit.state == UnitState::Ready && self.is_current(unit))
            && !self.restarts.contains(&(slot.clone(), node.clone()))
    }

    /// Whether the required service `dependency` is ready for a dependent on `node`, and stays ready. If `dependency`
    /// is placed on that node, only the instance there counts; otherwise any instance counts.
    fn is_available(&self, dependency: &ServiceName, node: &NodeName, ending: &Units) -> bool {
        let ready = |(slot, at): &(Slot, NodeName)| {
            self.catalog.is_finished(slot, at)
                || (self.is_ready(slot, at) || self.rollouts.queued.contains(&(slot.clone(), at.clone())))
                    && !ending.contains(&(slot.clone(), at.clone()))
        };
        match of_service(&self.placement.units, dependency).find(|(_, at)| at == node) {
            Some(unit) => ready(unit),
            None => of_service(&self.placement.units, dependency)
                .chain(of_service(&self.rollouts.queued, dependency))
                .any(ready),
        }
    }

    /// Whether a service may run in maintenance on an absent node. Services that require it are not stopped then.
    fn may_run_unattended(&self, service: &ServiceName) -> bool {
        of_service(&self.catalog.unsupervised, service).next().is_some()
    }

    /// Whether any instance of a service is live.
    fn is_live(&self, service: &ServiceName) -> bool {
        self.reported_units().any(|(unit, _)| unit.slot.service == *service && unit.state.is_live())
    }
}
