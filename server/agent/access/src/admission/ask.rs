//! Sends admission requests to members over the links.

use quorate_agent_runtime::{
    driver::Handle,
    requests::{RequestError, admission::AdmissionResult},
};
use quorate_core::types::NodeName;
use quorate_proto::store::v1::{AdmissionRefusal as Refusal, Author, admission_request::Kind};

/// Sends one request to the member `to`, or to the leader if `to` is none.
///
/// # Errors
/// The reason why the request was refused, or has no answer.
pub async fn ask(handle: &Handle, to: Option<NodeName>, kind: Kind, author: Option<Author>) -> AdmissionResult {
    handle.request_as(author, to, kind).await.map_err(|failure| match failure {
        RequestError::NotDone(_) => Refusal::Unavailable,
        RequestError::Refused(_) => Refusal::Outdated,
        RequestError::OutcomeUnknown | RequestError::Internal(_) => Refusal::Uncertain,
    })?
}
