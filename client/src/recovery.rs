//! Client methods for services, and for their recovery after a change of the cluster.

use quorate_proto::v1::{self, control_service_request::Action};

use crate::attempt::Attempt;
use crate::client::Client;
use crate::error::Error;
use crate::reason::Reason;
use crate::retry::Safety;
use crate::watch::{self, Watch};

impl Client {
    /// Defines services: adds new ones and changes those that differ. With `prune` it removes all others. With `dry_run` it only
    /// returns what would change and where everything would run. Either all changes are made or none.
    ///
    /// Blocks until the change is durable, not until the services run: [`watch_recovery`](Self::watch_recovery) shows that.
    /// Repeated when needed. If an earlier attempt without an answer succeeded, a call with `expected_revision` returns success
    /// without changes. Reasons: `BAD_REQUEST`, `SERVICE_INVALID` with all that is wrong in the message, `CONFLICT`
    /// when the definitions are at another revision than expected, `QUORUM_LOST`, `OUTCOME_UNKNOWN`.
    pub async fn apply_services(&self, request: v1::ApplyServicesRequest) -> Result<v1::ApplyServicesResponse, Error> {
        let apply = |a: Attempt, r| async move { a.recovery().apply_services(r).await };
        let outcome = self.unary_with_limits(self.limits(request.dry_run), request.clone(), apply).await;
        match outcome.result {
            Err(error) if outcome.retry_refusal == Some(Reason::Conflict) => {
                // After a revision conflict, a dry run shows whether this call's own earlier attempt made the change.
                let dry_run_request = v1::ApplyServicesRequest { dry_run: true, expected_revision: 0, ..request };
                self.unary(dry_run_request, apply).await.ok().filter(|plan| plan.changes.is_empty()).ok_or(error)
            }
            result => result,
        }
    }

    /// Returns the definitions of all services, the operators' decisions about them, and the drained nodes.
    ///
    /// Does not block. Repeated when needed. Reasons: `QUORUM_LOST`.
    pub async fn services(&self) -> Result<v1::ListServicesResponse, Error> {
        self.list_all_pages(|a, page_size, page_token| async move {
            let request = a.request(v1::ListServicesRequest { page_size, page_token });
            a.recovery().list_services(request).await
        })
        .await
    }

    /// Starts a service that was stopped.
    ///
    /// Blocks until the decision is durable, not until the service runs. Repeated when needed. Reasons: `BAD_REQUEST`,
    /// `SERVICE_NOT_FOUND`, `CLUSTER_STATE` when the service is disabled, `QUORUM_LOST`, `OUTCOME_UNKNOWN`.
    pub async fn start_service(&self, name: &str) -> Result<v1::ControlServiceResponse, Error> {
        self.control_service(Action::Start(name.to_owned())).await
    }

    /// Stops a service until it is [started](Self::start_service).
    ///
    /// Blocks until the decision is durable, not until the service has ended. Repeated when needed. Reasons: as
    /// [`start_service`](Self::start_service).
    pub async fn stop_service(&self, name: &str) -> Result<v1::ControlServiceResponse, Error> {
        self.control_service(Action::Stop(name.to_owned())).await
    }

    /// Restarts the instances of a service one after the other, and resets its count of failures.
    ///
    /// Blocks until that is decided, not until it is done. Not repeated once it was sent, since that could restart them twice:
    /// after [`Error::Lost`] or [`Error::Deadline`] the restart may have happened. Reasons: `BAD_REQUEST`, `SERVICE_NOT_FOUND`,
    /// `QUORUM_LOST`.
    pub async fn restart_service(&self, name: &str) -> Result<v1::ControlServiceResponse, Error> {
        self.control_service_once(Action::Restart(name.to_owned())).await
    }

    /// Restarts one instance (counted from 0) at once. A service on every member needs `node_name`; otherwise it may be empty.
    ///
    /// Blocks, repeats and fails as [`restart_service`](Self::restart_service) does.
    pub async fn restart_instance(
        &self,
        name: &str,
        instance: u32,
        node_name: &str,
    ) -> Result<v1::ControlServiceResponse, Error> {
        let (service, node_name) = (name.to_owned(), node_name.to_owned());
        self.control_service_once(Action::RestartInstance(v1::RestartInstance { service, instance, node_name })).await
    }

    /// Returns a service to its previous definition. `expected_revision` comes from [`services`](Self::services).
    ///
    /// Blocks until the change is durable. Not repeated once it was sent. Reasons: `SERVICE_NOT_FOUND`, `CLUSTER_STATE`
    /// without a previous definition, and those of [`apply_services`](Self::apply_services).
    pub async fn roll_back_service(
        &self,
        name: &str,
        expected_revision: u64,
    ) -> Result<v1::ControlServiceResponse, Error> {
        self.roll_back_services(&[name], expected_revision).await
    }

    /// Returns several services to their previous definitions, all or none. Otherwise like
    /// [`roll_back_service`](Self::roll_back_service).
    pub async fn roll_back_services(
        &self,
        names: &[&str],
        expected_revision: u64,
    ) -> Result<v1::ControlServiceResponse, Error> {
        let mut names = names.iter().map(|name| (*name).to_owned());
        let (service, other_services) = (names.next().unwrap_or_default(), names.collect());
        self.control_service_once(Action::RollBack(v1::RollBackService { service, expected_revision, other_services }))
            .await
    }

    /// Stops all services in order, and then all agents.
    ///
    /// Blocks until the shutdown is decided, not until it is done. Repeated when needed. Reasons: `CLUSTER_STATE`
    /// during maintenance, `QUORUM_LOST`, `OUTCOME_UNKNOWN`.
    pub async fn shut_down_cluster(&self) -> Result<v1::ControlServiceResponse, Error> {
        self.control_service(Action::ShutDown(v1::ShutDownCluster {})).await
    }

    async fn control_service_once(&self, action: Action) -> Result<v1::ControlServiceResponse, Error> {
        let message = v1::ControlServiceRequest { action: Some(action) };
        self.call(Safety::AtMostOnce, |a| {
            let request = a.request(message.clone());
            async move { a.recovery().control_service(request).await }
        })
        .await
    }

    /// Moves an instance (counted from 0) of a service to another node. The instance does not move back by itself.
    ///
    /// Blocks until the move is decided, not until the instance runs there. Repeated when needed. Reasons: `BAD_REQUEST`,
    /// `SERVICE_NOT_FOUND`, `NODE_NOT_FOUND`, `CANNOT_MOVE` with the cause in the message, `QUORUM_LOST`.
    pub async fn move_service(
        &self,
        name: &str,
        instance: u32,
        node_name: &str,
    ) -> Result<v1::ControlServiceResponse, Error> {
        let (service, node_name) = (name.to_owned(), node_name.to_owned());
        self.control_service(Action::Move(v1::MoveService { service, instance, node_name })).await
    }

    /// Keeps a service from running until it is [enabled](Self::enable_service).
    ///
    /// `reason` is a text for users: at most 256 bytes. Blocks until the decision is durable. Repeated when needed.
    /// Reasons: as [`start_service`](Self::start_service).
    pub async fn disable_service(&self, name: &str, reason: &str) -> Result<v1::ControlServiceResponse, Error> {
        let (service, reason) = (name.to_owned(), reason.to_owned());
        self.control_service(Action::Disable(v1::DisableService { service, reason })).await
    }

    /// Lets a service run again.
    ///
    /// Blocks until the decision is durable. Repeated when needed. Reasons: as [`start_service`](Self::start_service).
    pub async fn enable_service(&self, name: &str) -> Result<v1::ControlServiceResponse, Error> {
        self.control_service(Action::Enable(name.to_owned())).await
    }

    /// Drains a node: its services move to other nodes, in the order of their dependencies, and none runs there.
    ///
    /// `reason` is a text for users: at most 256 bytes. Blocks until the decision is durable, not until the node is
    /// empty. Repeated when needed. Reasons: `BAD_REQUEST`, `NODE_NOT_FOUND`, `QUORUM_LOST`, `OUTCOME_UNKNOWN`.
    pub async fn drain_node(&self, node_name: &str, reason: &str) -> Result<v1::ControlServiceResponse, Error> {
        let (node_name, reason) = (node_name.to_owned(), reason.to_owned());
        self.control_service(Action::Drain(v1::DrainNode { node_name, reason })).await
    }

    /// Lets services run on a node again.
    ///
    /// Blocks until the decision is durable. Repeated when needed. Reasons: as [`drain_node`](Self::drain_node).
    pub async fn undrain_node(&self, node_name: &str) -> Result<v1::ControlServiceResponse, Error> {
        self.control_service(Action::Undrain(node_name.to_owned())).await
    }

    /// Begins maintenance of a node, of a service, or of the whole cluster when neither is named. Services are then not started, stopped
    /// or checked, and continue to run even while their agent is stopped.
    ///
    /// Blocks until the decision is durable. Repeated when needed. Reasons: `BAD_REQUEST`, `NODE_NOT_FOUND`,
    /// `SERVICE_NOT_FOUND`, `QUORUM_LOST`, `OUTCOME_UNKNOWN`.
    pub async fn maintain(&self, target: v1::Maintenance) -> Result<v1::ControlServiceResponse, Error> {
        self.control_service(Action::Maintain(target)).await
    }

    /// Ends maintenance. Services that may still run on an absent node start on no other node until that node is back.
    ///
    /// Blocks until the decision is durable. Repeated when needed. Reasons: as [`maintain`](Self::maintain).
    pub async fn end_maintenance(&self, target: v1::Maintenance) -> Result<v1::ControlServiceResponse, Error> {
        self.control_service(Action::EndMaintenance(target)).await
    }

    /// Confirms that the services that ran in maintenance on an absent node have stopped. They then start on other nodes, and run twice
    /// if that is wrong.
    ///
    /// Blocks until the confirmation is durable. Repeated when needed. Reasons: `BAD_REQUEST`, `CLUSTER_STATE` (the
    /// node is a member), `QUORUM_LOST`, `OUTCOME_UNKNOWN`.
    pub async fn confirm_stopped(&self, node_name: &str) -> Result<v1::ControlServiceResponse, Error> {
        self.control_service(Action::ConfirmStopped(node_name.to_owned())).await
    }

    /// Returns the status of recovery: its stage, all instances and their nodes, what the stage waits for, and what
    /// cannot run and why.
    ///
    /// Blocks for some seconds at most, and only while no node leads recovery. Repeated when needed. Reasons: `QUORUM_LOST`.
    pub async fn recovery(&self) -> Result<v1::GetRecoveryResponse, Error> {
        self.unary(v1::GetRecoveryRequest {}, |a, r| async move { a.recovery().get_recovery(r).await }).await
    }

    /// Returns the instances that would move to another node, or could not run, if nodes failed or were drained.
    /// Changes nothing.
    ///
    /// Repeated when needed. Reasons: `BAD_REQUEST`, `NODE_NOT_FOUND`, `QUORUM_LOST`.
    pub async fn explain_recovery(
        &self,
        request: v1::ExplainRecoveryRequest,
    ) -> Result<v1::ExplainRecoveryResponse, Error> {
        self.unary(request, |a, r| async move { a.recovery().explain_recovery(r).await }).await
    }

    /// Returns the output of a service's instances, from all nodes on which they run or ran.
    ///
    /// With `wait`, blocks for up to that time until there is output. Needs no quorum. Repeated when needed. Reasons:
    /// `BAD_REQUEST`, `SERVICE_NOT_FOUND`, `NODE_NOT_FOUND`.
    pub async fn service_output(
        &self,
        request: v1::ReadServiceOutputRequest,
    ) -> Result<v1::ReadServiceOutputResponse, Error> {
        if request.wait.is_none() {
            return self.unary(request, |a, r| async move { a.recovery().read_service_output(r).await }).await;
        }
        self.wait_unary(request, |a, r| async move { a.recovery().read_service_output(r).await }).await
    }

    /// Returns the resource agents that are installed on the answering node, or the description of the resource agent
    /// that `agent` names.
    ///
    /// Blocks for 10 s at most. Repeated when needed. Reasons: `BAD_REQUEST`.
    pub async fn service_agents(&self, agent: &str) -> Result<v1::ListServiceAgentsResponse, Error> {
        let request = v1::ListServiceAgentsRequest { agent: agent.to_owned() };
        self.unary(request, |a, r| async move { a.recovery().list_service_agents(r).await }).await
    }

    /// Watches the state of recovery: the present state first, then each change. See [`Watch`] for what the stream does on
    /// its own; after a reconnection it begins with the present state again. Steps in between may be left out, never the
    /// present one.
    ///
    /// Does no IO itself: the call is made when the stream is first polled. It ends only when no agent serves it.
    pub fn watch_recovery(&self) -> Watch<v1::WatchRecoveryResponse> {
        watch::recovery(self.pool.clone())
    }

    /// Sends an idempotent decision.
    async fn control_service(&self, action: Action) -> Result<v1::ControlServiceResponse, Error> {
        let message = v1::ControlServiceRequest { action: Some(action) };
        self.unary(message, |a, r| async move { a.recovery().control_service(r).await }).await
    }
}
