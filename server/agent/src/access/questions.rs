//! Questions about access between agents.

use std::{sync::Arc, time::Duration};

use futures_util::{StreamExt, stream};
use prost::Message;
use quorate_core::{quorum::Unanswered, types::NodeName};
use quorate_proto::store::v1::{
    AccessAnswer, AccessRequest, LeaderAnswer, LeaderRequest, access_request::Kind as Question,
    leader_answer::Kind as Answered, leader_request::Kind as Asked,
};
use tokio::{sync::mpsc, time::timeout};

use super::{gate::Gate, records};
use crate::driver::{AccessQuestion, Handle};

/// How long an agent may take to answer.
pub const PATIENCE: Duration = Duration::from_secs(2);
/// Most members that are asked at once.
const AT_ONCE: usize = 32;

/// Why there is no answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NoAnswer {
    /// This node has no link to the other one.
    NoLink,
    /// The other node did not answer in time.
    Silent,
    /// The other node does not know access rules.
    TooOld,
}

async fn ask(handle: &Handle, to: Option<NodeName>, request: AccessRequest) -> Result<AccessAnswer, NoAnswer> {
    let body = LeaderRequest { kind: Some(Asked::Access(request)) }.encode_to_vec();
    match timeout(PATIENCE, handle.ask_node(to, body)).await {
        Ok(Ok(Ok(bytes))) => match LeaderAnswer::decode(bytes.as_slice()).ok().and_then(|answer| answer.kind) {
            Some(Answered::Access(answer)) => Ok(answer),
            // Agents give this answer to all requests that they do not know.
            Some(Answered::NotLeader(_)) => Err(NoAnswer::TooOld),
            _ => Err(NoAnswer::Silent),
        },
        Ok(Ok(Err(Unanswered::Unsent))) => Err(NoAnswer::NoLink),
        _ => Err(NoAnswer::Silent),
    }
}

pub(super) async fn ask_leader(handle: &Handle, question: Question) -> Result<AccessAnswer, NoAnswer> {
    ask(handle, None, AccessRequest { kind: Some(question), for_node: String::new() }).await
}

/// Asks all members of the view. In a large cluster only the leader has a link to each, so it passes questions on.
pub async fn ask_members(
    handle: &Handle,
    question: Question,
    patience: Duration,
) -> Vec<(NodeName, Result<AccessAnswer, NoAnswer>)> {
    let view = handle.view().view;
    let names: Vec<_> = view.iter().flat_map(|view| &view.members).map(|member| member.identity.name.clone()).collect();
    let one = |name: NodeName| async move {
        let request = |for_node| AccessRequest { kind: Some(question), for_node };
        let answer = async {
            match ask(handle, Some(name.clone()), request(String::new())).await {
                Err(NoAnswer::NoLink) => ask(handle, None, request(name.to_string())).await,
                answer => answer,
            }
        };
        let answer = timeout(patience, answer).await.unwrap_or(Err(NoAnswer::Silent));
        (name, answer)
    };
    stream::iter(names).map(one).buffered(AT_ONCE).collect().await
}

/// Answers the questions of other agents, and of this one.
pub(super) async fn serve(gate: Arc<Gate>, mut questions: mpsc::Receiver<AccessQuestion>) {
    while let Some((request, reply)) = questions.recv().await {
        let gate = gate.clone();
        tokio::spawn(async move {
            // The driver may have stopped.
            let _ = reply.send(match answer(&gate, request).await {
                Ok(answer) => Answered::Access(answer),
                Err(NoAnswer::TooOld) => Answered::NotLeader(true),
                Err(NoAnswer::NoLink | NoAnswer::Silent) => Answered::Unknown(true),
            });
        });
    }
}

async fn answer(gate: &Gate, AccessRequest { kind, for_node }: AccessRequest) -> Result<AccessAnswer, NoAnswer> {
    if let Ok(node) = NodeName::new(&for_node) {
        return ask(&gate.handle, Some(node), AccessRequest { kind, for_node: String::new() }).await;
    }
    let mut answer = AccessAnswer::default();
    match kind.ok_or(NoAnswer::TooOld)? {
        Question::AfterRevision(known) => {
            if gate.rules.get().revision < known {
                gate.rules.current(known).await.map_err(|_| NoAnswer::Silent)?;
            }
            let rules = gate.rules.get();
            answer.access = (rules.revision > known).then(|| records::state_out(&rules));
        }
        Question::Report(least) => {
            let rules = gate.rules.current(least).await.map_err(|_| NoAnswer::Silent)?;
            answer.report = gate.report.under(&rules).encode_to_vec();
        }
        Question::Supported(_) => {}
    }
    Ok(answer)
}
