//! `ControlService`: operator actions that start, stop and move services, and drain nodes.

use quorate_core::{
    database::catalog::{Catalog, Edit, Intent, Scope},
    types::{Features, NodeName, ServiceName},
};
use quorate_proto::{
    store::v1::{MoveUnit, RecoveryRefusalKind, recovery_answer::Kind as Answered, recovery_request::Kind as Asked},
    v1::{ControlServiceRequest, InstanceState, Maintenance, RestartInstance, control_service_request::Action},
};

use super::{ApiError, Recoveries, rights};
use crate::api::shared::request::node_name;

/// Maximum bytes of a reason.
const MAX_REASON: usize = 256;

impl Recoveries {
    /// Executes an action, and returns the catalog's revision after it.
    pub(super) async fn control(&self, request: ControlServiceRequest) -> Result<u64, ApiError> {
        let action = request.action.ok_or_else(|| ApiError::bad_request("action", "is missing"))?;
        rights::check_action(&self.0, &action)?;
        match action {
            Action::Start(name) => self.intend("action.start", &name, Wish::Start).await,
            Action::Stop(name) => self.intend("action.stop", &name, Wish::Stop).await,
            Action::Enable(name) => self.intend("action.enable", &name, Wish::Enable).await,
            Action::Disable(asked) => {
                let why = reason("action.disable.reason", asked.reason)?;
                self.intend("action.disable.service", &asked.service, Wish::Disable(why)).await
            }
            Action::Restart(name) => {
                let name = service("action.restart", &name)?;
                // A completed task runs again only as a new version.
                let task = self.catalog().await?.services.get(&name).is_some_and(|service| service.task);
                if task {
                    return self.edit(|catalog| Ok(again(catalog, &name))).await;
                }
                self.direct(Asked::Restart(name.to_string()), name.as_str(), "").await
            }
            Action::Move(asked) => {
                let name = service("action.move.service", &asked.service)?;
                let node = node_name("action.move.node_name", &asked.node_name)?;
                let unit = MoveUnit { service: name.to_string(), index: asked.instance, node: node.to_string() };
                self.direct(Asked::Move(unit), name.as_str(), node.as_str()).await
            }
            Action::Drain(asked) => {
                let why = reason("action.drain.reason", asked.reason)?;
                let node = node_name("action.drain.node_name", &asked.node_name)?;
                self.check_known(&node).await?;
                self.drain(&node, Some(why)).await
            }
            Action::Undrain(name) => self.drain(&node_name("action.undrain", &name)?, None).await,
            Action::Maintain(asked) => {
                let scope = self.scope(&asked).await?;
                let why = reason("action.maintain.reason", asked.reason)?;
                if self.status().await.is_ok_and(|status| status.shutting_down) {
                    return Err(ApiError::ClusterState { state: "shutdown", text: "the cluster is shutting down" });
                }
                let revision = self.maintain(&scope, Some(why)).await?;
                // The primary records the members, and the end of the maintenance tries again for absent nodes.
                if let Err(why) = self.record_suspects(Catalog::suspects_in_maintenance).await {
                    tracing::warn!("cannot record that absent nodes must probe storage after the maintenance: {why}");
                }
                Ok(revision)
            }
            Action::EndMaintenance(asked) => {
                let scope = scope(&asked)?;
                self.record_suspects(Catalog::suspects_in_maintenance).await?;
                self.maintain(&scope, None).await
            }
            Action::ConfirmStopped(name) => self.confirm(&name).await,
            Action::RestartInstance(asked) => self.restart_instance(asked).await,
            Action::RollBack(asked) => {
                let others = asked.other_services.iter().map(|name| service("action.roll_back.other_services", name));
                let names = others.chain([service("action.roll_back.service", &asked.service)]);
                self.roll_back(&names.collect::<Result<_, _>>()?, asked.expected_revision).await
            }
            Action::ShutDown(_) => self.shut_down().await,
        }
    }

    async fn restart_instance(
        &self,
        RestartInstance { service: name, instance, node_name }: RestartInstance,
    ) -> Result<u64, ApiError> {
        let field = "action.restart_instance";
        self.0.check_features(Features::FENCING).await?;
        match self.catalog().await?.services.get(&service(field, &name)?) {
            None => return Err(ApiError::ServiceNotFound { name }),
            Some(one) if one.task => return Err(ApiError::bad_request(field, "a task restarts as a whole")),
            Some(_) if !node_name.is_empty() => self.check_members(field, std::slice::from_ref(&node_name))?,
            Some(one) if !one.is_exclusive() => {
                return Err(ApiError::bad_request(field, "the service runs on every member: name the node"));
            }
            Some(_) => {}
        }
        let shown = format!("{name}/{instance}");
        self.direct(Asked::RestartInstance(MoveUnit { service: name, index: instance, node: node_name }), &shown, "")
            .await
    }

    async fn shut_down(&self) -> Result<u64, ApiError> {
        if self.0.about.level > 0 {
            return Err(ApiError::bad_request("action.shut_down", "shut each site down by itself"));
        }
        self.0.check_features(Features::FENCING).await?;
        let catalog = self.catalog().await?;
        if self.has_instances_in_maintenance(&catalog).await? {
            return Err(ApiError::ClusterState {
                state: "maintenance",
                text: "services in maintenance would not stop: end the maintenance first",
            });
        } else if !catalog.fencing.tests.is_empty() {
            return Err(ApiError::ClusterState {
                state: "testing",
                text: "a power-off test is under way: wait for its end",
            });
        }
        self.0.ask_leader(Asked::ShutDown(true)).await?;
        self.0.audit("shutdown of the cluster requested");
        Ok(catalog.revision)
    }

    /// Returns whether a maintenance covers more than nodes on which nothing runs.
    async fn has_instances_in_maintenance(&self, catalog: &Catalog) -> Result<bool, ApiError> {
        if catalog.maintained.is_empty() {
            return Ok(false);
        }
        let instances = self.status().await?.instances;
        let live = instances.iter().filter(|one| one.state() != InstanceState::Failed);
        let is_empty_node = |scope: &Scope| matches!(scope, Scope::Node(node) if live.clone().all(|one| one.node_name != node.as_str()));
        Ok(!catalog.kept.is_empty() || !catalog.maintained.keys().all(is_empty_node))
    }

    async fn intend(&self, field: &'static str, name: &str, wish: Wish) -> Result<u64, ApiError> {
        let name = service(field, name)?;
        if matches!(wish, Wish::Start | Wish::Enable) {
            self.record_suspects(|catalog, nodes| catalog.suspects_at_start(&name, nodes)).await?;
        }
        self.edit(|catalog| wish.edits(catalog, &name)).await
    }

    async fn drain(&self, node: &NodeName, why: Option<String>) -> Result<u64, ApiError> {
        let decide = |catalog: &Catalog| {
            let same = catalog.drained.get(node) == why.as_ref();
            if same { Ok(Vec::new()) } else { Ok(vec![Edit::Drain(node.clone(), why.clone())]) }
        };
        self.edit(decide).await
    }

    /// Fails unless a node is a member, or an absent one that the cluster knows.
    async fn check_known(&self, node: &NodeName) -> Result<(), ApiError> {
        if self.check_members("action", &[node.to_string()]).is_ok() {
            return Ok(());
        }
        let unknown = ApiError::NodeNotFound { name: node.to_string() };
        let is_voter = self.0.handle.quorum().await?.voters.iter().any(|voter| voter.name == *node);
        if is_voter || self.0.database().await?.known_nodes().contains(node) { Ok(()) } else { Err(unknown) }
    }

    /// Returns the scope of a maintenance, after checking that its target exists.
    async fn scope(&self, asked: &Maintenance) -> Result<Scope, ApiError> {
        let scope = scope(asked)?;
        match &scope {
            Scope::Node(node) => self.check_known(node).await?,
            Scope::Service(name) if !self.catalog().await?.services.contains_key(name) => {
                return Err(ApiError::ServiceNotFound { name: name.to_string() });
            }
            Scope::Cluster | Scope::Service(_) => {}
        }
        Ok(scope)
    }

    async fn maintain(&self, scope: &Scope, why: Option<String>) -> Result<u64, ApiError> {
        let decide = |catalog: &Catalog| {
            if let (Scope::Service(name), Some(_)) = (scope, &why) {
                rights::check_maintenance(&self.0, catalog, name)?;
            }
            let same = catalog.maintained.get(scope) == why.as_ref();
            if same { Ok(Vec::new()) } else { Ok(vec![Edit::Maintain(scope.clone(), why.clone())]) }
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
            let is_kept = catalog.kept.iter().any(|(_, at)| *at == node);
            if is_kept { Ok(vec![Edit::Confirm(node.clone())]) } else { Ok(Vec::new()) }
        };
        self.edit(decide).await
    }

    /// Asks the primary to execute an action at once.
    async fn direct(&self, asked: Asked, service: &str, node: &str) -> Result<u64, ApiError> {
        match self.0.ask_leader(asked).await? {
            Answered::Done(_) => {
                self.0.audit(if node.is_empty() {
                    format!("restart of {service} requested")
                } else {
                    format!("move of {service} to {node} requested")
                });
                Ok(self.catalog().await?.revision)
            }
            Answered::Refused(refusal) => Err(match refusal.kind() {
                RecoveryRefusalKind::UnknownNode => ApiError::NotMember { name: node.to_owned() },
                RecoveryRefusalKind::CannotMove => ApiError::CannotMove(refusal.text),
                _ => ApiError::ServiceNotFound { name: service.to_owned() },
            }),
            _ => Err(ApiError::Internal("unexpected response to ControlService")),
        }
    }
}

fn scope(asked: &Maintenance) -> Result<Scope, ApiError> {
    match (asked.node_name.as_str(), asked.service.as_str()) {
        ("", "") => Ok(Scope::Cluster),
        (node, "") => Ok(Scope::Node(node_name("action.maintain.node_name", node)?)),
        ("", name) => Ok(Scope::Service(service("action.maintain.service", name)?)),
        _ => Err(ApiError::bad_request("action.maintain", "name a node or a service, not both")),
    }
}

/// Returns the edit that stores the same definition as a new version.
fn again(catalog: &Catalog, name: &ServiceName) -> Vec<Edit> {
    catalog.services.get(name).cloned().map(Edit::Put).into_iter().collect()
}

/// The requested state of a service.
enum Wish {
    Start,
    Stop,
    Enable,
    Disable(String),
}

impl Wish {
    fn edits(&self, catalog: &Catalog, name: &ServiceName) -> Result<Vec<Edit>, ApiError> {
        if !catalog.services.contains_key(name) {
            return Err(ApiError::ServiceNotFound { name: name.to_string() });
        }
        let now = catalog.intents.get(name);
        if let (Self::Start | Self::Stop, Some(Intent::Disabled(_))) = (self, now) {
            return Err(ApiError::ClusterState { state: "disabled", text: "the service is disabled: enable it first" });
        }
        let then = match self {
            Self::Start | Self::Enable => None,
            Self::Stop => Some(Intent::Stopped),
            Self::Disable(why) => Some(Intent::Disabled(why.clone())),
        };
        if now == then.as_ref() { Ok(Vec::new()) } else { Ok(vec![Edit::Intend(name.clone(), then)]) }
    }
}

fn service(field: &'static str, text: &str) -> Result<ServiceName, ApiError> {
    ServiceName::new(text).map_err(|why| ApiError::bad_request(field, why.to_string()))
}

fn reason(field: &'static str, text: String) -> Result<String, ApiError> {
    if text.len() > MAX_REASON {
        return Err(ApiError::bad_request(field, format!("at most {MAX_REASON} bytes are allowed")));
    }
    Ok(text)
}
