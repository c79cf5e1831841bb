//! The commands of an operator. Each makes the changes that its handler in `server/agent/api` makes, and returns when
//! the cluster has accepted them. The checks and refusals of those handlers are not part of a scenario.

use std::sync::Arc;

use quorate_core::{
    Command, Event,
    coordination::WaitUntil,
    database::{
        ChangeKind,
        catalog::{self, Catalog, Edit, Intent},
        fencing::{FenceChange, Proof},
    },
    recovery::{Directive, DirectiveError, Switchover, instance_path},
    types::{
        Duration, NodeName, ServiceName, Slot,
        service::{Count, Service},
    },
    wire::{Act, Request},
};

use super::{ALL, Definition, Node, Scenario, service_name};

/// The id of an operator's calls. No simulated client or runner has it.
const CALLER_ID: u64 = u64::MAX;

/// The scope of a maintenance.
#[derive(Clone, Copy, Debug)]
pub enum Scope {
    /// All services.
    Cluster,
    /// All instances on a node.
    Node(Node),
    /// All instances of a service.
    Service(&'static str),
}

impl From<Scope> for catalog::Scope {
    fn from(scope: Scope) -> Self {
        match scope {
            Scope::Cluster => Self::Cluster,
            Scope::Node(node) => Self::Node(node.name()),
            Scope::Service(name) => Self::Service(service_name(name)),
        }
    }
}

/// Returns the edits for these definitions. Instances run on if their program stays the same.
pub(super) fn edits_for(catalog: &Catalog, definitions: &[Definition]) -> Vec<Edit> {
    let edit = |new: Service| match catalog.services.get(&new.name) {
        Some(old) if old.has_same_definition(&new) => None,
        Some(old) if old.body == new.body && old.can_update_in_place(&new) => Some(Edit::UpdateInPlace(new.into())),
        _ => Some(Edit::Put(new.into())),
    };
    definitions.iter().cloned().map(Definition::build).filter_map(edit).collect()
}

/// Returns the instance that a text such as `db` or `db/1` names.
fn slot(text: &str) -> Slot {
    let (service, index) = text.split_once('/').unwrap_or((text, "0"));
    Slot { service: service_name(service), index: index.parse().expect("an instance has a number") }
}

/// Changes of the catalog.
impl Scenario {
    /// Adds or changes services, as `quorate service apply` does.
    #[track_caller]
    pub fn define(&mut self, definitions: impl AsRef<[Definition]>) {
        self.remove_and_define(&[], definitions);
    }

    /// Like [`Self::define`], and then [`Self::settle`].
    #[track_caller]
    pub fn run(&mut self, definitions: impl AsRef<[Definition]>) {
        self.define(definitions);
        self.settle();
    }

    /// Removes services.
    #[track_caller]
    pub fn remove(&mut self, services: &[&str]) {
        self.remove_and_define(services, []);
    }

    /// Removes some services and defines others, in one change.
    #[track_caller]
    pub fn remove_and_define(&mut self, removed: &[&str], definitions: impl AsRef<[Definition]>) {
        let removals = removed.iter().map(|name| Edit::Remove(service_name(name)));
        let edits = removals.chain(edits_for(&self.catalog(), definitions.as_ref())).collect();
        self.edit(edits);
    }

    /// Returns a service to its previous definition. Instances that still have it run on.
    #[track_caller]
    pub fn roll_back(&mut self, service: &str) {
        let previous = Arc::clone(&self.catalog().previous[service]);
        self.edit(vec![Edit::Revert(previous)]);
    }

    /// Stops a service.
    #[track_caller]
    pub fn stop(&mut self, service: &str) {
        self.edit(vec![Edit::SetIntent(service_name(service), Some(Intent::Stopped))]);
    }

    /// Starts a service that was stopped.
    #[track_caller]
    pub fn start(&mut self, service: &str) {
        let name = service_name(service);
        self.record_suspects(|catalog, nodes| catalog.suspects_at_start(&name, nodes));
        self.edit(vec![Edit::SetIntent(name, None)]);
    }

    /// Drains a node.
    #[track_caller]
    pub fn drain(&mut self, node: Node) {
        self.edit(vec![Edit::Drain(node.name(), Some("test".to_owned()))]);
    }

    /// Ends the drain of a node.
    #[track_caller]
    pub fn undrain(&mut self, node: Node) {
        self.edit(vec![Edit::Drain(node.name(), None)]);
    }

    /// Begins a maintenance, and gives it a second to reach the runners.
    #[track_caller]
    pub fn begin_maintenance(&mut self, scope: Scope) {
        self.edit(vec![Edit::Maintain(scope.into(), Some("test".to_owned()))]);
        self.record_suspects(Catalog::suspects_in_maintenance);
        self.pass(1);
    }

    /// Ends a maintenance.
    #[track_caller]
    pub fn end_maintenance(&mut self, scope: Scope) {
        self.record_suspects(Catalog::suspects_in_maintenance);
        self.edit(vec![Edit::Maintain(scope.into(), None)]);
    }

    /// Gives all nodes the fence device `pdu`. It writes `NODE is switched off` into the trace, and switches the node on again.
    #[track_caller]
    pub fn add_fence_device(&mut self) {
        self.retry("the fence device", |world| world.install_fencing(true, false));
    }

    /// Cuts the power of a lost node, and confirms that as `quorate fence confirm` does.
    #[track_caller]
    pub fn confirm_off(&mut self, node: Node) {
        self.power_off(node);
        let (name, state) = (node.name(), self.catalog().fencing);
        self.change_fencing(|catalog| {
            let mut changes =
                catalog.fencing.release_changes(Some(&Proof::Operator), |_, duty| duty.holder.name == name);
            changes.extend(catalog.fencing.clearing_changes(&name));
            changes
        });
        if self.catalog().unsupervised.iter().any(|(_, holder)| *holder == name) {
            self.edit(vec![Edit::ConfirmStopped(name.clone())]);
        }
        for (slot, _) in state.duties.iter().filter(|(_, duty)| duty.holder.name == name) {
            let act = Act::EndReservation { path: instance_path(slot) };
            let request = Request { session: None, id: None, act, permission: None };
            self.send(Command::Coordinate { caller_id: CALLER_ID, request, wait_for: WaitUntil::Answer });
        }
    }

    #[track_caller]
    pub(super) fn catalog(&mut self) -> Catalog {
        self.wait_for("a leader", |c| c.world.catalog().is_some());
        self.world.catalog().unwrap_or_default()
    }

    #[track_caller]
    fn edit(&mut self, edits: Vec<Edit>) {
        let mut changed = self.catalog();
        changed.apply(edits.clone());
        assert_eq!(changed.errors_within(quorate_core::types::service::MAX_LOSS_TIME), []);
        for role in changed.services.values().filter(|service| service.name.is_role()) {
            if let Count::Exactly(count) = role.placement.count {
                self.world.roles.max_count = self.world.roles.max_count.max(count);
            }
        }
        self.retry("a change of the catalog", |world| world.edit_catalog(edits.clone()));
        // The next command comes after the answer to this one.
        self.world.run_for(Duration::from_millis(20));
    }

    #[track_caller]
    fn record_suspects(&mut self, select: impl Fn(&Catalog, &[NodeName]) -> Vec<(ServiceName, NodeName)>) {
        let suspects = |catalog: &Catalog| select(catalog, &ALL.map(Node::name));
        self.change_fencing(|catalog| suspects(catalog).into_iter().map(|at| FenceChange::Suspect(at, true)).collect());
    }

    #[track_caller]
    fn change_fencing(&mut self, changes: impl Fn(&Catalog) -> Vec<FenceChange>) {
        if changes(&self.catalog()).is_empty() {
            return;
        }
        self.retry("a change of fencing", |world| {
            let rules = world.commit_change(|database| {
                Some(ChangeKind::Fencing { epoch: database.epoch, changes: changes(&database.rules.catalog) })
            });
            rules.is_some()
        });
    }
}

/// Directives for the primary. Only [`Self::try_move`] and [`Self::try_restart`] may be refused.
impl Scenario {
    /// Moves an instance, such as `db` or `db/1`.
    #[track_caller]
    pub fn move_to(&mut self, instance: &str, node: Node) {
        assert_eq!(self.try_move(instance, node), Ok(()));
    }

    /// Like [`Self::move_to`].
    ///
    /// # Errors
    /// The refusal of the primary.
    #[track_caller]
    pub fn try_move(&mut self, instance: &str, node: Node) -> Result<(), DirectiveError> {
        self.direct(&Directive::Move(slot(instance), node.name()))
    }

    /// Restarts a service.
    #[track_caller]
    pub fn restart(&mut self, service: &str) {
        assert_eq!(self.try_restart(service), Ok(()));
    }

    /// Like [`Self::restart`].
    ///
    /// # Errors
    /// The refusal of the primary.
    #[track_caller]
    pub fn try_restart(&mut self, service: &str) -> Result<(), DirectiveError> {
        self.direct(&Directive::Restart(service_name(service)))
    }

    /// Hands the role of a database to a node.
    #[track_caller]
    pub fn switch_over(&mut self, service: &str, to: Node) {
        let request = Switchover { service: service_name(service), from: None, to: Some(to.name()), is_forced: false };
        assert_eq!(self.direct(&Directive::SwitchOver(request)), Ok(()));
    }

    /// Hands the role of a database to the best replica, even if that loses writes.
    #[track_caller]
    pub fn force_switchover(&mut self, service: &str) {
        let service = service_name(service);
        self.world.roles.excused_until = self.world.time + super::MAX_WAIT;
        self.wait_for("a primary", |c| c.primary().is_some());
        if let Some(status) = self.recovery() {
            self.world.check.on_forced_switchover(status.epoch, service.role());
        }
        let request = Switchover { service, from: None, to: None, is_forced: true };
        assert_eq!(self.direct(&Directive::SwitchOver(request)), Ok(()));
    }

    /// Shuts the cluster down, and waits until all agents have exited.
    #[track_caller]
    pub fn shut_down(&mut self) {
        assert_eq!(self.direct(&Directive::ShutDown), Ok(()));
        self.wait_for("all agents to exit", |c| !ALL.into_iter().any(|node| c.has_agent(node)));
    }

    #[track_caller]
    fn direct(&mut self, directive: &Directive) -> Result<(), DirectiveError> {
        self.repeat(&"the answer of a primary", &mut |c| {
            c.send(Command::Direct { caller_id: CALLER_ID, directive: directive.clone() });
            c.script().outcome.as_ref().is_some_and(|outcome| *outcome != Err(DirectiveError::NotLeader))
        });
        self.world.run_for(Duration::from_millis(20));
        self.script_mut().outcome.take().unwrap_or(Err(DirectiveError::NotLeader))
    }

    #[track_caller]
    fn send(&mut self, command: Command) {
        self.wait_for("a primary", |c| c.primary().is_some());
        if let Some(primary) = self.primary() {
            self.world.handle(primary.host(), Event::Command(command));
        }
    }
}
