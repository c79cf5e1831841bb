//! `ControlService`: operator actions that start, stop and move services, and drain nodes.

use quorate_core::{
    database::catalog::{Catalog, Edit, Intent, Scope},
    types::{NodeName, ServiceName},
};
use quorate_proto::{
    store::v1::{
        MoveUnit, RecoveryRefusalKind, recovery_answer::Kind as RecoveryResponse,
        recovery_request::Kind as RecoveryRequest,
    },
    v1::{ControlServiceRequest, InstanceState, Maintenance, RestartInstance, control_service_request::Action},
};

use super::{ApiError, RecoveryRpc, rights};
use crate::shared::request::node_name;

/// Maximum bytes of a reason.
const MAX_REASON_BYTES: usize = 256;

impl RecoveryRpc {
    /// Executes an action, and returns the catalog's revision after it.
    pub(super) async fn control(&self, request: ControlServiceRequest) -> Result<u64, ApiError> {
        let action = request.action.ok_or_else(|| ApiError::bad_request("action", "is missing"))?;
        rights::check_action(&self.0, &action)?;
        match action {
            Action::Start(name) => self.set_intent("action.start", &name, IntentChange::Start).await,
            Action::Stop(name) => self.set_intent("action.stop", &name, IntentChange::Stop).await,
            Action::Enable(name) => self.set_intent("action.enable", &name, IntentChange::Enable).await,
            Action::Disable(args) => {
                let cause = check_reason("action.disable.reason", args.reason)?;
                self.set_intent("action.disable.service", &args.service, IntentChange::Disable(cause)).await
            }
            Action::Restart(name) => {
                let name = parse_service_or_role("action.restart", &name)?;
                // A completed task runs again only as a new version.
                let task = self.catalog().await?.services.get(&name).is_some_and(|service| service.task);
                if task {
                    return self.edit(|catalog| Ok(resubmit(catalog, &name))).await;
                }
                self.execute_at_primary(RecoveryRequest::Restart(name.to_string()), name.as_str(), "").await
            }
            Action::Move(args) => {
                let name = parse_service_name("action.move.service", &args.service)?;
                let node = node_name("action.move.node_name", &args.node_name)?;
                let unit = MoveUnit { service: name.to_string(), index: args.instance, node: node.to_string() };
                self.execute_at_primary(RecoveryRequest::Move(unit), name.as_str(), node.as_str()).await
            }
            Action::Drain(args) => {
                let cause = check_reason("action.drain.reason", args.reason)?;
                let node = node_name("action.drain.node_name", &args.node_name)?;
                self.check_known(&node).await?;
                self.drain(&node, Some(cause)).await
            }
            Action::Undrain(name) => self.drain(&node_name("action.undrain", &name)?, None).await,
            Action::Maintain(args) => {
                let scope = self.existing_scope(&args).await?;
                let cause = check_reason("action.maintain.reason", args.reason)?;
                if self.0.recovery_status().await.is_ok_and(|status| status.shutting_down) {
                    return Err(ApiError::ClusterState { state: "shutdown", text: "the cluster is shutting down" });
                }
                let revision = self.maintain(&scope, Some(cause)).await?;
                // The primary records the members, and the end of the maintenance tries again for absent nodes.
                if let Err(cause) = self.record_suspects(Catalog::suspects_in_maintenance).await {
                    tracing::warn!("cannot record that absent nodes must probe storage after the maintenance: {cause}");
                }
                Ok(revision)
            }
            Action::EndMaintenance(args) => {
                let scope = scope(&args)?;
                self.record_suspects(Catalog::suspects_in_maintenance).await?;
                self.maintain(&scope, None).await
            }
            Action::ConfirmStopped(name) => self.confirm(&name).await,
            Action::RestartInstance(args) => self.restart_instance(args).await,
            Action::RollBack(args) => {
                let others =
                    args.other_services.iter().map(|name| parse_service_name("action.roll_back.other_services", name));
                let names = others.chain([parse_service_name("action.roll_back.service", &args.service)]);
                self.roll_back(&names.collect::<Result<_, _>>()?, args.expected_revision).await
            }
            Action::ShutDown(_) => self.shut_down().await,
        }
    }

    async fn restart_instance(
        &self,
        RestartInstance { service: name, instance, node_name }: RestartInstance,
    ) -> Result<u64, ApiError> {
        let field = "action.restart_instance";
        match self.catalog().await?.services.get(&parse_service_or_role(field, &name)?) {
            None => return Err(ApiError::ServiceNotFound { name }),
            Some(definition) if definition.task => {
                return Err(ApiError::bad_request(field, "a task restarts as a whole"));
            }
            Some(_) if !node_name.is_empty() => self.0.check_quorate_member(&node_name).await?,
            Some(definition) if !definition.is_exclusive() => {
                return Err(ApiError::bad_request(field, "the service runs on every member: name the node"));
            }
            Some(_) => {}
        }
        let instance_name = format!("{name}/{instance}");
        self.execute_at_primary(
            RecoveryRequest::RestartInstance(MoveUnit { service: name, index: instance, node: node_name }),
            &instance_name,
            "",
        )
        .await
    }

    async fn shut_down(&self) -> Result<u64, ApiError> {
        if self.0.info.level > 0 {
            return Err(ApiError::bad_request("action.shut_down", "shut each site down by itself"));
        }
        let catalog = self.catalog().await?;
        if self.has_instances_in_maintenance(&catalog).await? {
            return Err(ApiError::ClusterState {
                state: "maintenance",
                text: "services in maintenance would not stop: end the maintenance first",
            });
        } else if !catalog.fencing.test_targets.is_empty() {
            return Err(ApiError::ClusterState {
                state: "testing",
                text: "a power-off test is under way: wait for its end",
            });
        }
        self.0.request_leader(RecoveryRequest::ShutDown(true)).await?;
        self.0.audit("shutdown of the cluster requested");
        Ok(catalog.revision)
    }

    /// Returns whether a maintenance covers more than nodes on which nothing runs.
    async fn has_instances_in_maintenance(&self, catalog: &Catalog) -> Result<bool, ApiError> {
        if catalog.in_maintenance.is_empty() {
            return Ok(false);
        }
        let instances = self.0.recovery_status().await?.instances;
        let live = instances.iter().filter(|instance| instance.state() != InstanceState::Failed);
        let is_empty_node = |scope: &Scope| matches!(scope, Scope::Node(node) if live.clone().all(|instance| instance.node_name != node.as_str()));
        Ok(!catalog.unsupervised.is_empty() || !catalog.in_maintenance.keys().all(is_empty_node))
    }

    async fn set_intent(&self, field: &'static str, name: &str, change: IntentChange) -> Result<u64, ApiError> {
        let name = parse_service_name(field, name)?;
        if matches!(change, IntentChange::Start | IntentChange::Enable) {
            self.record_suspects(|catalog, nodes| catalog.suspects_at_start(&name, nodes)).await?;
        }
        self.edit(|catalog| change.edits(catalog, &name)).await
    }

    async fn drain(&self, node: &NodeName, reason: Option<String>) -> Result<u64, ApiError> {
        let decide = |catalog: &Catalog| {
            let is_unchanged = catalog.drained.get(node) == reason.as_ref();
            if is_unchanged { Ok(Vec::new()) } else { Ok(vec![Edit::Drain(node.clone(), reason.clone())]) }
        };
        self.edit(decide).await
    }

    /// Fails unless a node is a member, or an absent one that the cluster knows.
    async fn check_known(&self, node: &NodeName) -> Result<(), ApiError> {
        if self.0.check_member(node.as_str()).is_ok() {
            return Ok(());
        }
        let unknown = ApiError::NodeNotFound { name: node.to_string() };
        let is_voter = self.0.handle.quorum().await?.voters.iter().any(|voter| voter.name == *node);
        if is_voter || self.0.database().await?.known_nodes().contains(node) { Ok(()) } else { Err(unknown) }
    }

    /// Returns the scope of a maintenance, after checking that its target exists.
    async fn existing_scope(&self, maintenance: &Maintenance) -> Result<Scope, ApiError> {
        let scope = scope(maintenance)?;
        match &scope {
            Scope::Node(node) => self.check_known(node).await?,
            Scope::Service(name) if !self.catalog().await?.services.contains_key(name) => {
                return Err(ApiError::ServiceNotFound { name: name.to_string() });
            }
            Scope::Cluster | Scope::Service(_) => {}
        }
        Ok(scope)
    }

    async fn maintain(&self, scope: &Scope, reason: Option<String>) -> Result<u64, ApiError> {
        let decide = |catalog: &Catalog| {
            if let (Scope::Service(name), Some(_)) = (scope, &reason) {
                rights::check_maintenance(&self.0, catalog, name)?;
            }
            let is_unchanged = catalog.in_maintenance.get(scope) == reason.as_ref();
            if is_unchanged { Ok(Vec::new()) } else { Ok(vec![Edit::Maintain(scope.clone(), reason.clone())]) }
        };
        self.edit(decide).await
    }

    /// Records an operator's confirmation that the instances kept on an absent node have stopped. Refuses a member,
    /// since its agent knows what runs there.
    async fn confirm(&self, name: &str) -> Result<u64, ApiError> {
        let node = node_name("action.confirm_stopped", name)?;
        let view = self.0.handle.view().view;
        if view.is_some_and(|view| view.member(&node).is_some()) {
            let text = "the node is in the cluster: its agent knows what runs there, so there is nothing to confirm";
            return Err(ApiError::ClusterState { state: "member", text });
        }
        self.0.check_disconnected(&node).await?;
        let decide = |catalog: &Catalog| {
            let is_kept = catalog.unsupervised.iter().any(|(_, holder)| *holder == node);
            if is_kept { Ok(vec![Edit::ConfirmStopped(node.clone())]) } else { Ok(Vec::new()) }
        };
        self.edit(decide).await
    }

    /// Asks the primary to execute an action at once.
    async fn execute_at_primary(&self, request: RecoveryRequest, service: &str, node: &str) -> Result<u64, ApiError> {
        match self.0.request_leader(request).await? {
            RecoveryResponse::Done(_) => {
                self.0.audit(if node.is_empty() {
                    format!("restart of {service} requested")
                } else {
                    format!("move of {service} to {node} requested")
                });
                Ok(self.catalog().await?.revision)
            }
            RecoveryResponse::Refused(refusal) => Err(match refusal.kind() {
                RecoveryRefusalKind::UnknownNode => ApiError::NotMember { name: node.to_owned() },
                RecoveryRefusalKind::CannotMove => ApiError::CannotMove(refusal.text),
                _ => ApiError::ServiceNotFound { name: service.to_owned() },
            }),
            _ => Err(ApiError::Internal("unexpected response to ControlService")),
        }
    }
}

fn scope(maintenance: &Maintenance) -> Result<Scope, ApiError> {
    match (maintenance.node_name.as_str(), maintenance.service.as_str()) {
        ("", "") => Ok(Scope::Cluster),
        (node, "") => Ok(Scope::Node(node_name("action.maintain.node_name", node)?)),
        ("", name) => Ok(Scope::Service(parse_service_name("action.maintain.service", name)?)),
        _ => Err(ApiError::bad_request("action.maintain", "name a node or a service, not both")),
    }
}

/// Returns the edit that stores the same definition as a new version.
fn resubmit(catalog: &Catalog, name: &ServiceName) -> Vec<Edit> {
    catalog.services.get(name).cloned().map(Edit::Put).into_iter().collect()
}

/// The requested state of a service.
enum IntentChange {
    Start,
    Stop,
    Enable,
    Disable(String),
}

impl IntentChange {
    fn edits(&self, catalog: &Catalog, name: &ServiceName) -> Result<Vec<Edit>, ApiError> {
        if !catalog.services.contains_key(name) {
            return Err(ApiError::ServiceNotFound { name: name.to_string() });
        }
        let current = catalog.stop_intents.get(name);
        if let (Self::Start | Self::Stop, Some(Intent::Disabled(_))) = (self, current) {
            return Err(ApiError::ClusterState { state: "disabled", text: "the service is disabled: enable it first" });
        }
        let target = match self {
            Self::Start | Self::Enable => None,
            Self::Stop => Some(Intent::Stopped),
            Self::Disable(reason) => Some(Intent::Disabled(reason.clone())),
        };
        if current == target.as_ref() { Ok(Vec::new()) } else { Ok(vec![Edit::SetIntent(name.clone(), target)]) }
    }
}

/// Parses the name of a service. `ListServices` omits roles, so nobody would see an intent or a maintenance of one.
fn parse_service_name(field: &'static str, text: &str) -> Result<ServiceName, ApiError> {
    match parse_service_or_role(field, text)? {
        name if name.is_role() => {
            Err(ApiError::bad_request(field, format!("{name} is a role: switch it over, or name its service")))
        }
        name => Ok(name),
    }
}

fn parse_service_or_role(field: &'static str, text: &str) -> Result<ServiceName, ApiError> {
    ServiceName::or_role(text).map_err(|error| ApiError::bad_request(field, error.to_string()))
}

fn check_reason(field: &'static str, text: String) -> Result<String, ApiError> {
    if text.len() > MAX_REASON_BYTES {
        return Err(ApiError::bad_request(field, format!("at most {MAX_REASON_BYTES} bytes are allowed")));
    }
    Ok(text)
}
