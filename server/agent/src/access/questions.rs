//! Sends and answers access control requests between agents.

use std::{sync::Arc, time::Duration};

use prost::Message;
use quorate_core::types::NodeName;
use quorate_proto::store::v1::{AccessAnswer, AccessRequest, access_request::Kind as Question};
use tokio::time::timeout;

use super::{gate::Gate, records};
use crate::{
    driver::{Handle, Questions},
    members,
    requests::{RequestError, Response},
};

/// Timeout for another agent's response.
pub const PATIENCE: Duration = Duration::from_secs(2);

fn request(question: Question, for_node: String) -> AccessRequest {
    AccessRequest { kind: Some(question), for_node }
}

/// Sends a request to the member `to`, or to the leader if `to` is none.
pub(super) async fn ask(handle: &Handle, to: Option<NodeName>, question: Question) -> Option<AccessAnswer> {
    timeout(PATIENCE, handle.request(to, request(question, String::new()))).await.ok()?.ok()
}

/// Sends a request to all members of the view.
pub async fn ask_members(
    handle: &Handle,
    question: Question,
    patience: Duration,
) -> Vec<(NodeName, Option<AccessAnswer>)> {
    members::ask_members(handle, |for_node| request(question, for_node), patience).await
}

/// Answers the requests of all agents, including this one.
pub(super) async fn serve(gate: Arc<Gate>, mut questions: Questions<AccessRequest>) {
    while let Some((request, reply)) = questions.recv().await {
        let gate = gate.clone();
        tokio::spawn(async move {
            let response = answer(&gate, request).await.map(Box::new).map(Response::Access);
            // The driver may have stopped.
            let _ = reply.send(response.ok_or(RequestError::OutcomeUnknown));
        });
    }
}

async fn answer(gate: &Gate, AccessRequest { kind, for_node }: AccessRequest) -> Option<AccessAnswer> {
    if let Ok(node) = NodeName::new(&for_node) {
        return ask(&gate.handle, Some(node), kind?).await;
    }
    let mut answer = AccessAnswer::default();
    match kind? {
        Question::AfterRevision(known) => {
            if gate.rules.get().revision < known {
                gate.rules.current(known).await.ok()?;
            }
            let rules = gate.rules.get();
            answer.access = (rules.revision > known).then(|| records::state_out(&rules));
        }
        Question::Report(least) => {
            let rules = gate.rules.current(least).await.ok()?;
            answer.report = gate.report.under(&rules).encode_to_vec();
        }
    }
    Some(answer)
}
