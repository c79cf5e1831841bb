//! The gRPC services of the mock agent.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::{Arc, Mutex};

use quorate::v1;
use quorate::v1::admin_service_server::{AdminService, AdminServiceServer};
use quorate::v1::call_service_server::CallServiceServer;
use quorate::v1::control_service_request::Action;
use quorate::v1::event_service_server::{EventService, EventServiceServer};
use quorate::v1::membership_service_server::{MembershipService, MembershipServiceServer};
use quorate::v1::participate_request::Message as RequestMessage;
use quorate::v1::quorum_service_server::{QuorumService, QuorumServiceServer};
use quorate::v1::recovery_service_server::{RecoveryService, RecoveryServiceServer};
use quorate::v1::role_service_server::RoleServiceServer;
use quorate::v1::value_service_server::ValueServiceServer;
use tokio_stream::Stream;
use tonic::transport::server::Router;
use tonic::{Request, Response, Status, Streaming};

use super::{MockReply, State, Step, data};

pub type Reply<T> = Result<Response<T>, Status>;
pub type Messages<M> = Pin<Box<dyn Stream<Item = Result<M, Status>> + Send>>;

pub struct Mock(pub Arc<State>);

/// Returns the error for calls to the cluster database, which whole-system tests cover.
pub fn not_mocked() -> Status {
    Status::unimplemented("the mock has no cluster database")
}

pub fn router(state: &Arc<State>) -> Router {
    tonic::transport::Server::builder()
        .add_service(MembershipServiceServer::new(Mock(Arc::clone(state))))
        .add_service(EventServiceServer::new(Mock(Arc::clone(state))))
        .add_service(AdminServiceServer::new(Mock(Arc::clone(state))))
        .add_service(RecoveryServiceServer::new(Mock(Arc::clone(state))))
        .add_service(RoleServiceServer::new(Mock(Arc::clone(state))))
        .add_service(ValueServiceServer::new(Mock(Arc::clone(state))))
        .add_service(CallServiceServer::new(Mock(Arc::clone(state))))
        .add_service(QuorumServiceServer::new(Mock(Arc::clone(state))))
}

impl Mock {
    /// Records the call, and responds as the script says.
    pub async fn unary<T: Default>(&self, call: impl Into<String>, response: T) -> Reply<T> {
        self.0.calls.send_modify(|calls| calls.push(call.into()));
        let reply = self.0.replies.lock().unwrap().pop_front().unwrap_or(MockReply::Normal);
        match reply {
            MockReply::Normal => Ok(Response::new(response)),
            MockReply::Empty => Ok(Response::new(T::default())),
            MockReply::Refuse(status) => Err(status),
            MockReply::Hang => std::future::pending().await,
        }
    }

    pub fn header(&self) -> Option<v1::ResponseHeader> {
        Some(data::header(&self.0.name))
    }

    pub fn watch<M: Send + 'static>(&self, call: String, script: &Mutex<VecDeque<Vec<Step<M>>>>) -> Reply<Messages<M>> {
        self.0.calls.send_modify(|calls| calls.push(call));
        let steps = script.lock().unwrap().pop_front().unwrap_or_default();
        let dropped = DropNotifier(Arc::clone(&self.0));
        Ok(Response::new(Box::pin(async_stream::stream! {
            let _dropped = dropped;
            for step in steps {
                match step {
                    Step::Send(message) => yield Ok(message),
                    Step::Fail(status) => { yield Err(status); return; }
                    Step::End => return,
                    Step::Receive => {}
                    Step::Hang => break,
                }
            }
            std::future::pending::<()>().await;
        })))
    }
}

/// Guard that notifies the test when the server end of a watch is dropped.
struct DropNotifier(Arc<State>);

impl Drop for DropNotifier {
    fn drop(&mut self) {
        self.0.watch_dropped.notify_one();
    }
}

#[tonic::async_trait]
impl MembershipService for Mock {
    type WatchMembershipStream = Messages<v1::WatchMembershipResponse>;

    async fn get_view(&self, _: Request<v1::GetViewRequest>) -> Reply<v1::GetViewResponse> {
        let (view, state) = (Some(data::view(12)), v1::ViewState::Stable.into());
        self.unary("GetView", v1::GetViewResponse { header: self.header(), view, state }).await
    }

    async fn list_nodes(&self, _: Request<v1::ListNodesRequest>) -> Reply<v1::ListNodesResponse> {
        let (header, nodes) = (self.header(), data::nodes(&self.0.name));
        self.unary("ListNodes", v1::ListNodesResponse { header, nodes, next_page_token: String::new() }).await
    }

    async fn get_node(&self, request: Request<v1::GetNodeRequest>) -> Reply<v1::GetNodeResponse> {
        let name = request.into_inner().node_name;
        let node = data::nodes(&self.0.name).into_iter().find(|node| node.node_name == name);
        self.unary(format!("GetNode {name}"), v1::GetNodeResponse { header: self.header(), node }).await
    }

    async fn watch_membership(
        &self,
        request: Request<v1::WatchMembershipRequest>,
    ) -> Reply<Self::WatchMembershipStream> {
        let request = request.into_inner();
        self.watch(format!("WatchMembership {}", request.cursor), &self.0.membership)
    }

    async fn leave(&self, _: Request<v1::LeaveRequest>) -> Reply<v1::LeaveResponse> {
        self.unary("Leave", v1::LeaveResponse { header: self.header(), confirmed: true, failed_stops: 0 }).await
    }

    async fn evict_node(&self, request: Request<v1::EvictNodeRequest>) -> Reply<v1::EvictNodeResponse> {
        let request = request.into_inner();
        let call = format!("EvictNode {} {}", request.node_name, request.reason);
        self.unary(call, v1::EvictNodeResponse { header: self.header() }).await
    }

    async fn readmit_node(&self, request: Request<v1::ReadmitNodeRequest>) -> Reply<v1::ReadmitNodeResponse> {
        let call = format!("ReadmitNode {}", request.into_inner().node_name);
        self.unary(call, v1::ReadmitNodeResponse { header: self.header() }).await
    }
}

#[tonic::async_trait]
impl EventService for Mock {
    type WatchEventsStream = Messages<v1::WatchEventsResponse>;

    async fn watch_events(&self, request: Request<v1::WatchEventsRequest>) -> Reply<Self::WatchEventsStream> {
        let request = request.into_inner();
        self.watch(format!("WatchEvents {}", request.cursor), &self.0.events)
    }

    async fn list_history(&self, _: Request<v1::ListHistoryRequest>) -> Reply<v1::ListHistoryResponse> {
        Err(not_mocked())
    }

    async fn list_events(&self, request: Request<v1::ListEventsRequest>) -> Reply<v1::ListEventsResponse> {
        let token = request.into_inner().page_token;
        let index: usize = token.parse().unwrap_or(0);
        let mut page = self.0.pages.lock().unwrap().get(index).cloned().unwrap_or_default();
        page.header = self.header();
        if index + 1 < self.0.pages.lock().unwrap().len() {
            page.next_page_token = (index + 1).to_string();
        }
        self.unary(format!("ListEvents {token}"), page).await
    }
}

#[tonic::async_trait]
impl AdminService for Mock {
    type BackupStream = Messages<v1::BackupResponse>;

    async fn list_settings(&self, _: Request<v1::ListSettingsRequest>) -> Reply<v1::ListSettingsResponse> {
        Err(not_mocked())
    }

    async fn get_upgrade(&self, _: Request<v1::GetUpgradeRequest>) -> Reply<v1::GetUpgradeResponse> {
        Err(not_mocked())
    }

    async fn restart_agent(&self, _: Request<v1::RestartAgentRequest>) -> Reply<v1::RestartAgentResponse> {
        Err(not_mocked())
    }

    async fn set_setting(&self, _: Request<v1::SetSettingRequest>) -> Reply<v1::SetSettingResponse> {
        Err(not_mocked())
    }

    async fn backup(&self, _: Request<v1::BackupRequest>) -> Reply<Self::BackupStream> {
        self.watch("Backup".to_owned(), &self.0.backups)
    }

    async fn restore(&self, request: Request<Streaming<v1::RestoreRequest>>) -> Reply<v1::RestoreResponse> {
        let mut messages = request.into_inner();
        let mut first = messages.message().await?.unwrap_or_default();
        while let Some(message) = messages.message().await? {
            first.chunk.extend(message.chunk);
        }
        self.0.restored.lock().unwrap().push(first);
        let response = self.0.restore_response.lock().unwrap().clone();
        self.unary("Restore", v1::RestoreResponse { header: self.header(), ..response }).await
    }

    async fn get_agent(&self, _: Request<v1::GetAgentRequest>) -> Reply<v1::GetAgentResponse> {
        let agent = Some(data::agent(&self.0.name));
        self.unary("GetAgent", v1::GetAgentResponse { header: self.header(), agent }).await
    }
}

#[tonic::async_trait]
impl QuorumService for Mock {
    type WatchQuorumStream = Messages<v1::WatchQuorumResponse>;

    async fn get_quorum(&self, _: Request<v1::GetQuorumRequest>) -> Reply<v1::GetQuorumResponse> {
        Err(not_mocked())
    }

    async fn watch_quorum(&self, _: Request<v1::WatchQuorumRequest>) -> Reply<Self::WatchQuorumStream> {
        Err(not_mocked())
    }

    async fn list_voters(&self, _: Request<v1::ListVotersRequest>) -> Reply<v1::ListVotersResponse> {
        Err(not_mocked())
    }

    async fn set_voters(&self, _: Request<v1::SetVotersRequest>) -> Reply<v1::SetVotersResponse> {
        Err(not_mocked())
    }

    async fn form_cluster(&self, _: Request<v1::FormClusterRequest>) -> Reply<v1::FormClusterResponse> {
        Err(not_mocked())
    }

    async fn force_new_cluster(&self, _: Request<v1::ForceNewClusterRequest>) -> Reply<v1::ForceNewClusterResponse> {
        Err(not_mocked())
    }

    async fn explain_quorum(&self, request: Request<v1::ExplainQuorumRequest>) -> Reply<v1::ExplainQuorumResponse> {
        let v1::ExplainQuorumRequest { failing_nodes, leaving_nodes, .. } = request.into_inner();
        let call = format!("ExplainQuorum {}", [failing_nodes, leaving_nodes].concat().join(","));
        self.unary(call, v1::ExplainQuorumResponse { header: self.header(), kept: true, ..Default::default() }).await
    }
}

#[tonic::async_trait]
impl RecoveryService for Mock {
    type WatchRecoveryStream = Messages<v1::WatchRecoveryResponse>;
    type ParticipateStream = Messages<v1::ParticipateResponse>;

    async fn apply_services(&self, request: Request<v1::ApplyServicesRequest>) -> Reply<v1::ApplyServicesResponse> {
        let request = request.into_inner();
        let names: Vec<&str> = request.services.iter().map(|service| service.name.as_str()).collect();
        let call = format!("ApplyServices {} {} {}", names.join(","), request.dry_run, request.expected_revision);
        let response = data::apply_response(self.header(), &self.0.services.lock().unwrap(), &request);
        self.unary(call, response).await.inspect(|_| self.0.applied.lock().unwrap().push(request.clone()))
    }

    async fn list_services(&self, _: Request<v1::ListServicesRequest>) -> Reply<v1::ListServicesResponse> {
        let services = self.0.services.lock().unwrap().clone();
        self.unary("ListServices", v1::ListServicesResponse { header: self.header(), ..services }).await
    }

    async fn control_service(&self, request: Request<v1::ControlServiceRequest>) -> Reply<v1::ControlServiceResponse> {
        let call = match request.into_inner().action.unwrap() {
            Action::RestartInstance(_) | Action::RollBack(_) | Action::ShutDown(_) => {
                return Err(Status::unimplemented("only real agents do this"));
            }
            Action::Start(name) => format!("Start {name}"),
            Action::Stop(name) => format!("Stop {name}"),
            Action::Restart(name) => format!("Restart {name}"),
            Action::Enable(name) => format!("Enable {name}"),
            Action::Undrain(name) => format!("Undrain {name}"),
            Action::Move(action) => format!("Move {}/{} {}", action.service, action.instance, action.node_name),
            Action::Disable(action) => format!("Disable {} {}", action.service, action.reason),
            Action::Drain(action) => format!("Drain {} {}", action.node_name, action.reason),
            Action::Maintain(action) => format!("Maintain {}/{} {}", action.node_name, action.service, action.reason),
            Action::EndMaintenance(action) => format!("EndMaintenance {}/{}", action.node_name, action.service),
            Action::ConfirmStopped(name) => format!("ConfirmStopped {name}"),
        };
        let revision = self.0.services.lock().unwrap().revision + 1;
        self.unary(call, v1::ControlServiceResponse { header: self.header(), revision }).await
    }

    async fn get_recovery(&self, _: Request<v1::GetRecoveryRequest>) -> Reply<v1::GetRecoveryResponse> {
        let recovery = Some(self.0.recovery_status.lock().unwrap().clone());
        self.unary("GetRecovery", v1::GetRecoveryResponse { header: self.header(), recovery }).await
    }

    async fn watch_recovery(&self, _: Request<v1::WatchRecoveryRequest>) -> Reply<Self::WatchRecoveryStream> {
        self.watch("WatchRecovery".to_owned(), &self.0.recovery)
    }

    async fn explain_recovery(
        &self,
        request: Request<v1::ExplainRecoveryRequest>,
    ) -> Reply<v1::ExplainRecoveryResponse> {
        let header = self.header();
        let request = request.into_inner();
        let call = format!("Explain {} {}", request.failed_nodes.join(","), request.drained_nodes.join(","));
        self.unary(call, v1::ExplainRecoveryResponse { header, shifts: data::shifts(), restarts: Vec::new() }).await
    }

    async fn read_service_output(
        &self,
        _: Request<v1::ReadServiceOutputRequest>,
    ) -> Reply<v1::ReadServiceOutputResponse> {
        Err(Status::unimplemented("services of the mock print nothing"))
    }

    async fn list_service_agents(
        &self,
        _: Request<v1::ListServiceAgentsRequest>,
    ) -> Reply<v1::ListServiceAgentsResponse> {
        Err(Status::unimplemented("the mock has no resource agents"))
    }

    async fn participate(&self, request: Request<Streaming<v1::ParticipateRequest>>) -> Reply<Self::ParticipateStream> {
        let mut requests = request.into_inner();
        let Some(RequestMessage::Participant(first)) = requests.message().await?.and_then(|first| first.message) else {
            return Err(Status::invalid_argument("the first message must say what it is"));
        };
        let state = Arc::clone(&self.0);
        let record = move |call: String| state.calls.send_modify(|calls| calls.push(call));
        record(format!("Participate {}", first.name));
        let steps = self.0.participate.lock().unwrap().pop_front().unwrap_or_default();
        Ok(Response::new(Box::pin(async_stream::stream! {
            for step in steps {
                match step {
                    Step::Send(message) => yield Ok(message),
                    Step::Fail(status) => { yield Err(status); return; }
                    Step::End => return,
                    Step::Hang => break,
                    Step::Receive => match requests.message().await {
                        Ok(Some(v1::ParticipateRequest { message: Some(RequestMessage::Done(done)) })) => {
                            record(format!("Done {} {:?}", done.epoch, done.phase()));
                        }
                        _ => return,
                    },
                }
            }
            std::future::pending::<()>().await;
        })))
    }
}
