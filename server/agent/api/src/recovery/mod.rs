//! `RecoveryService`: the services, the state of recovery, and programs that take part in it.

mod apply;
mod control;
mod output;
mod participate;
mod redaction;
mod rights;
pub(crate) mod risks;
mod rollback;
mod safeguards;
mod storage;
mod watch;

use std::sync::Arc;

use prost::Message as _;
use quorate_agent_services::metadata;
use quorate_core::{
    database::{
        Applied, ChangeKind,
        catalog::{Catalog, Edit, Intent, Scope},
    },
    types::NodeName,
};
use quorate_proto::{
    store::v1::{recovery_answer::Kind as RecoveryResponse, recovery_request::Kind as RecoveryRequest},
    v1::{
        self, ApplyServicesRequest, ApplyServicesResponse, ControlServiceRequest, ControlServiceResponse,
        DefinedService, DrainedNode, ExplainRecoveryRequest, ExplainRecoveryResponse, GetRecoveryRequest,
        GetRecoveryResponse, ListServiceAgentsRequest, ListServiceAgentsResponse, ListServicesRequest,
        ListServicesResponse, ParticipateRequest, ParticipateResponse, ReadServiceOutputRequest,
        ReadServiceOutputResponse, ServiceIntent, WatchRecoveryRequest, WatchRecoveryResponse,
        recovery_service_server::RecoveryService,
    },
};
use tonic::{Request, Response, Streaming};

use self::watch::RecoveryWatch;
use super::shared::{
    context::{Caller, Handlers, RpcResult, RpcStream},
    error::ApiError,
    page::{self, PageTokens},
    watch::respond,
};

/// Maximum number of attempts when other clients make concurrent changes.
const MAX_ATTEMPTS: usize = 5;
/// Maximum number of names in a request.
const MAX_NAMES: usize = 100;

/// One call of `RecoveryService`.
struct RecoveryRpc(Caller);

impl RecoveryRpc {
    fn of<T>(request: &Request<T>) -> Result<Self, ApiError> {
        Caller::of(request).map(Self)
    }

    /// Returns the latest catalog, from which a change is derived.
    async fn catalog(&self) -> Result<Arc<Catalog>, ApiError> {
        Ok(self.0.latest_database().await?.rules.catalog)
    }

    /// Makes the changes that `decide` derives from the catalog, and returns the new revision. When another client changes the
    /// catalog at the same time, `decide` is asked again.
    async fn edit(&self, decide: impl Fn(&Catalog) -> Result<Vec<Edit>, ApiError> + Send) -> Result<u64, ApiError> {
        for _ in 0..MAX_ATTEMPTS {
            let catalog = self.catalog().await?;
            let edits = decide(&catalog)?;
            if edits.is_empty() {
                return Ok(catalog.revision);
            }
            let expected = catalog.revision;
            match self.0.change(ChangeKind::Catalog { edits, expected }).await? {
                Applied::Done => return Ok(expected + 1),
                Applied::Stale { .. } => {}
                _ => return Err(ApiError::Internal("unexpected response to a change of services")),
            }
        }
        Err(ApiError::Conflict("other clients are changing the services at the same time"))
    }

    async fn list(&self, request: ListServicesRequest) -> Result<ListServicesResponse, ApiError> {
        let (size, listing) = (page::size(request.page_size, usize::MAX - 1)?, PageTokens::of("services", ""));
        let after = listing.read_text(&request.page_token)?.unwrap_or_default();
        let mut database = self.0.database().await?;
        // The copy of a seat is empty until the leader has sent it data.
        if self.0.info.level > 0 && database.rules.catalog.revision == 0 {
            database = self.0.latest_database().await?;
        }
        let catalog = &database.rules.catalog;
        let levels = catalog.levels();
        let defined = |service: &Arc<quorate_core::types::service::Service>| {
            let (intent, reason) = match catalog.stop_intents.get(&service.name) {
                None => (ServiceIntent::Run, String::new()),
                Some(Intent::Stopped) => (ServiceIntent::Stopped, String::new()),
                Some(Intent::Disabled(reason)) => (ServiceIntent::Disabled, reason.clone()),
            };
            DefinedService {
                service: Some(redaction::visible(&self.0, service)),
                version: service.version,
                level: levels.get(&service.name).copied().unwrap_or_default(),
                intent: intent.into(),
                reason,
            }
        };
        let drained =
            |(node, reason): (&NodeName, &String)| DrainedNode { node_name: node.to_string(), reason: reason.clone() };
        let rest = catalog.definitions().filter(|service| service.name.as_str() > after.as_str());
        let mut services: Vec<_> = rest.map(defined).collect();
        let total = services.len();
        let last = page::truncate(&mut services, size).and_then(|last| last.service.as_ref());
        let next_page_token = last.map(|last| listing.after_text(&last.name)).unwrap_or_default();
        if request.page_size == 0 && services.len() < total {
            // A client that does not use paging would mistake the first page for the whole list.
            return Err(ApiError::LimitReached {
                resource: "bytes of one answer: ask for pages of services",
                limit: None,
            });
        }
        Ok(ListServicesResponse {
            header: self.0.database_header(&database),
            revision: catalog.revision,
            services,
            next_page_token,
            drained: catalog.drained.iter().map(drained).collect(),
            maintenance: catalog.in_maintenance.iter().map(maintenance_message).collect(),
        })
    }

    async fn explain(&self, request: ExplainRecoveryRequest) -> Result<ExplainRecoveryResponse, ApiError> {
        for (field, names) in [("failed_nodes", &request.failed_nodes), ("drained_nodes", &request.drained_nodes)] {
            if names.len() > MAX_NAMES {
                return Err(ApiError::bad_request(field, format!("at most {MAX_NAMES} names are allowed")));
            }
            for name in names {
                self.0.check_quorate_member(name).await?;
            }
        }
        let forecast = self.forecast(RecoveryRequest::Explain(request.encode_to_vec())).await?;
        Ok(ExplainRecoveryResponse { header: self.0.header(), ..forecast })
    }

    /// Lists the resource agents of this node, or returns the metadata of one of them.
    async fn agents(&self, request: ListServiceAgentsRequest) -> Result<ListServiceAgentsResponse, ApiError> {
        let named = |name| v1::ServiceAgent { name, ..v1::ServiceAgent::default() };
        let agents = if request.agent.is_empty() {
            metadata::installed().into_iter().map(named).collect()
        } else {
            let description = metadata::describe(&request.agent).await;
            let description = description.map_err(|error| ApiError::bad_request("agent", error))?;
            vec![description.unwrap_or_else(|| named(request.agent))]
        };
        Ok(ListServiceAgentsResponse { header: self.0.header(), agents })
    }

    async fn forecast(&self, request: RecoveryRequest) -> Result<ExplainRecoveryResponse, ApiError> {
        match self.0.request_leader(request).await? {
            RecoveryResponse::Shifts(bytes) => {
                let read = ExplainRecoveryResponse::decode(bytes.as_slice());
                read.map_err(|_| ApiError::Internal("unreadable recovery plan from the leader"))
            }
            _ => Err(ApiError::Internal("unexpected response from the recovery leader")),
        }
    }
}

fn maintenance_message((scope, reason): (&Scope, &String)) -> v1::Maintenance {
    let (node_name, service) = scope.names();
    v1::Maintenance { node_name, service, reason: reason.clone() }
}

#[tonic::async_trait]
impl RecoveryService for Handlers {
    type WatchRecoveryStream = RpcStream<WatchRecoveryResponse>;
    type ParticipateStream = RpcStream<ParticipateResponse>;

    async fn apply_services(&self, request: Request<ApplyServicesRequest>) -> RpcResult<ApplyServicesResponse> {
        Ok(Response::new(RecoveryRpc::of(&request)?.apply(request.into_inner()).await?))
    }

    async fn list_services(&self, request: Request<ListServicesRequest>) -> RpcResult<ListServicesResponse> {
        Ok(Response::new(RecoveryRpc::of(&request)?.list(request.into_inner()).await?))
    }

    async fn control_service(&self, request: Request<ControlServiceRequest>) -> RpcResult<ControlServiceResponse> {
        let call = RecoveryRpc::of(&request)?;
        let revision = call.control(request.into_inner()).await?;
        Ok(Response::new(ControlServiceResponse { header: call.0.header(), revision }))
    }

    async fn get_recovery(&self, request: Request<GetRecoveryRequest>) -> RpcResult<GetRecoveryResponse> {
        let call = RecoveryRpc::of(&request)?;
        let recovery = Some(call.0.recovery_status().await?);
        Ok(Response::new(GetRecoveryResponse { header: call.0.header(), recovery }))
    }

    async fn watch_recovery(&self, request: Request<WatchRecoveryRequest>) -> RpcResult<Self::WatchRecoveryStream> {
        let caller = Caller::of(&request)?;
        let watch = RecoveryWatch::open(&caller)?;
        Ok(respond(watch, caller.permit))
    }

    async fn explain_recovery(&self, request: Request<ExplainRecoveryRequest>) -> RpcResult<ExplainRecoveryResponse> {
        Ok(Response::new(RecoveryRpc::of(&request)?.explain(request.into_inner()).await?))
    }

    async fn read_service_output(
        &self,
        request: Request<ReadServiceOutputRequest>,
    ) -> RpcResult<ReadServiceOutputResponse> {
        Ok(Response::new(RecoveryRpc::of(&request)?.output(request.into_inner()).await?))
    }

    async fn list_service_agents(
        &self,
        request: Request<ListServiceAgentsRequest>,
    ) -> RpcResult<ListServiceAgentsResponse> {
        Ok(Response::new(RecoveryRpc::of(&request)?.agents(request.into_inner()).await?))
    }

    async fn participate(&self, request: Request<Streaming<ParticipateRequest>>) -> RpcResult<Self::ParticipateStream> {
        let program = participate::ParticipantStream::join(Caller::of(&request)?, request.into_inner()).await?;
        Ok(Response::new(Box::pin(program.stream())))
    }
}
