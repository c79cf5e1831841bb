//! Sends requests about admission to members, over the links.

use std::time::Duration;

use prost::Message;
use quorate_core::{quorum::Unanswered, types::NodeName};
use quorate_proto::store::v1::{
    AdmissionAnswer, AdmissionRefusal as Refusal, AdmissionRequest, Author, LeaderAnswer, LeaderRequest,
    admission_request::Kind, leader_answer::Kind as Answered, leader_request::Kind as Asked,
};
use tokio::time::timeout;

use crate::driver::Handle;

/// How long a member may take to answer.
const LIMIT: Duration = Duration::from_secs(4);

/// The result of a request.
pub type Outcome = Result<AdmissionAnswer, Refusal>;

/// Asks a member, or else the leader, once.
///
/// # Errors
/// Why the request was refused, or has no answer.
pub async fn ask(handle: &Handle, to: Option<NodeName>, kind: Kind, author: Option<Author>) -> Outcome {
    let request = LeaderRequest { kind: Some(Asked::Admission(AdmissionRequest { kind: Some(kind), author })) };
    match timeout(LIMIT, handle.ask_node(to, request.encode_to_vec())).await {
        Ok(Ok(Ok(bytes))) => match LeaderAnswer::decode(bytes.as_slice()).ok().and_then(|answer| answer.kind) {
            Some(Answered::Admission(answer)) => outcome_of(answer),
            Some(Answered::Busy(_)) => Err(Refusal::Unavailable),
            // An agent of an earlier release.
            _ => Err(Refusal::NotConfigured),
        },
        Ok(Ok(Err(Unanswered::Unsent))) => Err(Refusal::Unavailable),
        Ok(Ok(Err(Unanswered::Lost)) | Err(_)) | Err(_) => Err(Refusal::Uncertain),
    }
}

/// Reads an answer.
pub(super) fn outcome_of(answer: AdmissionAnswer) -> Outcome {
    if answer.refusal == 0 { Ok(answer) } else { Err(answer.refusal()) }
}

/// Writes an answer.
#[must_use]
pub fn answer_of(outcome: Outcome) -> AdmissionAnswer {
    outcome.unwrap_or_else(|refusal| AdmissionAnswer { refusal: refusal.into(), ..AdmissionAnswer::default() })
}
