//! Client and server for `EndHolder`, the call that reports the end of a service whose agent was killed.

use std::time::Duration;

use quorate_agent_wire as wire;
use quorate_core::{
    types::{Address, NodeId},
    wire::{Act, Denial},
};
use quorate_proto::peer::v1::{EndHolderRequest, EndHolderResponse};
use tokio::{
    sync::{mpsc, oneshot},
    time::timeout,
};
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status};

use super::{
    connector::{Connector, Target},
    shared::EndedHolder,
};

/// Reports an end to the agent at this address. Once that agent has responded, the lock is free, or the service did not
/// hold it.
///
/// # Errors
/// A message, if the agent has not responded. Another agent may respond.
pub async fn report_holder_end(
    address: &Address,
    connector: &Connector,
    request: &EndHolderRequest,
    time_limit: Duration,
) -> Result<(), String> {
    match timeout(time_limit, report(address, connector, request.clone())).await {
        Ok(result) => result.map_err(|error| format!("{address}: {error}")),
        Err(_) => Err(format!("{address} does not answer")),
    }
}

async fn report(address: &Address, connector: &Connector, request: EndHolderRequest) -> Result<(), String> {
    let cancel = CancellationToken::new();
    let _close = cancel.clone().drop_guard();
    let mut connection =
        connector.connect(Target::new(address.as_str(), &cancel)).await.map_err(|error| error.to_string())?;
    match connection.client.end_holder(request).await {
        // Somebody else may hold the lock by now.
        Err(status) if status.code() != Code::FailedPrecondition => Err(status.message().to_owned()),
        _ => Ok(()),
    }
}

/// Answers a report.
pub(super) async fn serve(
    reports: &mpsc::Sender<EndedHolder>,
    from: EndHolderRequest,
) -> Result<EndHolderResponse, Status> {
    let request = wire::decode_request(from.request).map_err(|error| Status::invalid_argument(error.to_string()))?;
    if !matches!(request.act, Act::HolderEnded { .. }) {
        return Err(Status::invalid_argument("the request must say that a holder has ended"));
    }
    let node = NodeId(from.node_id.try_into().map_err(|_| Status::invalid_argument("node_id must have 16 bytes"))?);
    let (reply, response) = oneshot::channel();
    let stopping = || Status::unavailable("the agent stops");
    reports.send(EndedHolder { request, node, reply }).await.map_err(|_| stopping())?;
    match response.await.map_err(|_| stopping())? {
        Ok(()) => Ok(EndHolderResponse {}),
        Err(Denial::Uncertain) => Err(Status::unavailable("it is not known what became of it")),
        Err(denial) => Err(Status::failed_precondition(format!("{denial:?}"))),
    }
}
