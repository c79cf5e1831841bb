//! Sends and answers access control requests between agents.

use std::{sync::Arc, time::Duration};

use prost::Message;
use quorate_agent_runtime::{
    driver::{Handle, RequestReceiver},
    members,
    requests::{RequestError, Response},
};
use quorate_agent_wire::access as records;
use quorate_core::types::NodeName;
use quorate_proto::store::v1::{AccessAnswer, AccessRequest, access_request::Kind as AccessRequestKind};
use tokio::time::timeout;

use super::gate::Gate;

/// Timeout for another agent's response.
pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

fn new_request(kind: AccessRequestKind, for_node: String) -> AccessRequest {
    AccessRequest { kind: Some(kind), for_node }
}

/// Sends a request to the member `to`, or to the leader if `to` is none.
pub(super) async fn send(handle: &Handle, to: Option<NodeName>, kind: AccessRequestKind) -> Option<AccessAnswer> {
    timeout(RESPONSE_TIMEOUT, handle.request(to, new_request(kind, String::new()))).await.ok()?.ok()
}

/// Sends a request to all members of the view.
pub async fn send_to_members(
    handle: &Handle,
    kind: AccessRequestKind,
    time_limit: Duration,
) -> Vec<(NodeName, Option<AccessAnswer>)> {
    members::call_members(handle, |for_node| new_request(kind, for_node), time_limit).await
}

/// Answers the requests of all agents, including this one.
pub(super) async fn serve(gate: Arc<Gate>, mut requests: RequestReceiver<AccessRequest>) {
    while let Some((request, reply)) = requests.recv().await {
        let gate = gate.clone();
        tokio::spawn(async move {
            let response = handle_request(&gate, request).await.map(Box::new).map(Response::Access);
            // The driver may have stopped.
            let _ = reply.send(response.ok_or(RequestError::OutcomeUnknown));
        });
    }
}

async fn handle_request(gate: &Gate, AccessRequest { kind, for_node }: AccessRequest) -> Option<AccessAnswer> {
    if let Ok(node) = NodeName::new(&for_node) {
        return send(&gate.handle, Some(node), kind?).await;
    }
    let mut response = AccessAnswer::default();
    match kind? {
        AccessRequestKind::AfterRevision(known_revision) => {
            if gate.rules.get().revision < known_revision {
                gate.rules.current(known_revision).await.ok()?;
            }
            let rules = gate.rules.get();
            response.access = (rules.revision > known_revision).then(|| records::state_to_pb(&rules));
        }
        AccessRequestKind::Report(min_revision) => {
            let rules = gate.rules.current(min_revision).await.ok()?;
            response.report = gate.report.refused_under(&rules).encode_to_vec();
        }
    }
    Some(response)
}
