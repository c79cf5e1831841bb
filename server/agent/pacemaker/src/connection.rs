//! The connection to the local agent, over its Unix socket.

use std::{cell::OnceCell, time::Duration};

use quorate_proto::v1::{
    self, QuorumReason, membership_service_client::MembershipServiceClient, quorum_service_client::QuorumServiceClient,
    recovery_service_client::RecoveryServiceClient, role_service_client::RoleServiceClient,
};
use tokio::{
    runtime::{Builder, Runtime},
    time::{sleep, timeout},
};
use tonic::{
    Response, Status,
    transport::{Channel, Endpoint},
};

use crate::{
    cluster::Cluster,
    environment::Environment,
    failure::{Code, Failure},
};

/// Maximum duration of a request. The agent itself waits up to 3 s for a primary, in each step of a change.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Time between two checks of quorum while a request is under way.
const QUORUM_INTERVAL: Duration = Duration::from_millis(50);
/// Maximum number of services in a page.
const SERVICES_PER_PAGE: u32 = 1000;

/// The [`Cluster`] behind the local agent. It connects at the first request, so a call that needs none starts no runtime.
#[derive(Debug)]
pub struct Connection {
    sockets: Vec<String>,
    is_urgent: bool,
    link: OnceCell<Result<(Channel, Runtime), Failure>>,
}

impl Connection {
    /// Creates a connection to the first socket of the environment that accepts one.
    #[must_use]
    pub fn new(environment: &Environment) -> Self {
        let sockets = environment.sockets().map(str::to_owned).collect();
        Self { sockets, is_urgent: environment.is_urgent(), link: OnceCell::new() }
    }

    fn connect(&self) -> Result<(Channel, Runtime), Failure> {
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| Failure::new(Code::Error, format!("cannot start: {error}")))?;
        let connect = |path: &String| {
            let endpoint = Endpoint::from_shared(format!("unix://{path}")).ok()?;
            runtime.block_on(async { timeout(REQUEST_TIMEOUT, endpoint.connect()).await.ok()?.ok() })
        };
        let Some(channel) = self.sockets.iter().find_map(connect) else {
            let reason = match self.sockets.as_slice() {
                [] => "QUORATE_SOCKETS is not set".to_owned(),
                paths => format!("no agent answers at {}", paths.join(" or ")),
            };
            // Some resource agents look for the words "not connected".
            return Err(Failure::new(Code::NotConnected, format!("not connected: {reason}")));
        };
        Ok((channel, runtime))
    }

    /// Makes a request that the local agent answers by itself.
    fn ask<T>(&self, request: impl AsyncFnOnce(Channel) -> Result<T, Failure>) -> Result<T, Failure> {
        let (channel, runtime) = self.link.get_or_init(|| self.connect()).as_ref().map_err(Failure::clone)?;
        let late = |_| Failure::new(Code::Timeout, format!("the agent did not answer in {REQUEST_TIMEOUT:?}"));
        runtime.block_on(async { timeout(REQUEST_TIMEOUT, request(channel.clone())).await.map_err(late)? })
    }

    /// Makes a request that needs quorum. Gives up as soon as it is pointless to wait for that.
    fn ask_primary<T>(&self, request: impl AsyncFnOnce(Channel) -> Result<Response<T>, Status>) -> Result<T, Failure> {
        self.ask(async |channel: Channel| {
            let check = async || check_quorum(&quorum(channel.clone()).await?, self.is_urgent);
            check().await?;
            let loss = async {
                loop {
                    sleep(QUORUM_INTERVAL).await;
                    if let Err(failure) = check().await {
                        return failure;
                    }
                }
            };
            tokio::select! {
                biased;
                response = request(channel.clone()) => Ok(response?.into_inner()),
                failure = loss => Err(failure),
            }
        })
    }
}

impl Cluster for Connection {
    fn attributes(&self, name: &str) -> Result<Vec<v1::Attribute>, Failure> {
        let request = v1::ListAttributesRequest { name: name.to_owned() };
        Ok(self.ask_primary(async |channel| RoleServiceClient::new(channel).list_attributes(request).await)?.attributes)
    }

    fn set_attribute(&self, attribute: v1::Attribute, delete: bool) -> Result<(), Failure> {
        let request = v1::SetAttributeRequest { attribute: Some(attribute), delete };
        self.ask_primary(async |channel| RoleServiceClient::new(channel).set_attribute(request).await).map(drop)
    }

    fn recovery(&self) -> Result<v1::Recovery, Failure> {
        let response =
            self.ask_primary(async |channel| recovery_client(channel).get_recovery(v1::GetRecoveryRequest {}).await)?;
        Ok(response.recovery.unwrap_or_default())
    }

    fn services(&self) -> Result<Vec<v1::Service>, Failure> {
        all_pages(|page_token| {
            let request = v1::ListServicesRequest { page_size: SERVICES_PER_PAGE, page_token };
            let page = self.ask_primary(async |channel| recovery_client(channel).list_services(request).await)?;
            Ok((page.services.into_iter().filter_map(|defined| defined.service).collect(), page.next_page_token))
        })
    }

    fn members(&self) -> Result<Vec<String>, Failure> {
        let response = self
            .ask(async |channel| Ok(MembershipServiceClient::new(channel).get_view(v1::GetViewRequest {}).await?))?;
        Ok(response
            .into_inner()
            .view
            .into_iter()
            .flat_map(|view| view.members)
            .map(|member| member.node_name)
            .collect())
    }

    fn known_nodes(&self) -> Result<Vec<String>, Failure> {
        all_pages(|page_token| {
            let request = v1::ListNodesRequest { page_size: 0, page_token };
            let page =
                self.ask(async |channel| Ok(MembershipServiceClient::new(channel).list_nodes(request).await?))?;
            let page = page.into_inner();
            Ok((page.nodes.into_iter().map(|node| node.node_name).collect(), page.next_page_token))
        })
    }

    fn has_quorum(&self) -> Result<bool, Failure> {
        Ok(self.ask(quorum)?.granted)
    }
}

impl From<Status> for Failure {
    fn from(status: Status) -> Self {
        let code = match status.code() {
            // Only a status that tonic has made of a broken connection has a source.
            _ if std::error::Error::source(&status).is_some() => Code::NotConnected,
            tonic::Code::Unavailable => Code::Unavailable,
            tonic::Code::NotFound => Code::NoSuchObject,
            tonic::Code::InvalidArgument => Code::InvalidData,
            tonic::Code::PermissionDenied | tonic::Code::Unauthenticated => Code::InsufficientPrivileges,
            tonic::Code::Unimplemented => Code::Unimplemented,
            tonic::Code::DeadlineExceeded => Code::Timeout,
            _ => Code::Error,
        };
        match (code, status.message()) {
            (Code::NotConnected, text) => Self::new(code, format!("not connected: {text}")),
            (_, "") => Self::new(code, status.code().description()),
            (_, text) => Self::new(code, text),
        }
    }
}

fn recovery_client(channel: Channel) -> RecoveryServiceClient<Channel> {
    RecoveryServiceClient::new(channel).max_decoding_message_size(usize::MAX)
}

async fn quorum(channel: Channel) -> Result<v1::Quorum, Failure> {
    let response = QuorumServiceClient::new(channel).get_quorum(v1::GetQuorumRequest { probe: true }).await?;
    Ok(response.into_inner().quorum.unwrap_or_default())
}

/// Fails without quorum, unless it may be about to return and the caller has the time.
fn check_quorum(quorum: &v1::Quorum, is_urgent: bool) -> Result<(), Failure> {
    let may_return = matches!(quorum.reason(), QuorumReason::Transition | QuorumReason::Pending);
    if quorum.granted || (may_return && !is_urgent) {
        return Ok(());
    }
    Err(Failure::new(Code::Unavailable, format!("no quorum: {}", quorum.text)))
}

/// Collects a list. `page` takes a token, and returns the items and the next token.
fn all_pages<T>(page: impl Fn(String) -> Result<(Vec<T>, String), Failure>) -> Result<Vec<T>, Failure> {
    let (mut items, mut token) = page(String::new())?;
    while !token.is_empty() {
        let (more, next) = page(token)?;
        items.extend(more);
        token = next;
    }
    Ok(items)
}
