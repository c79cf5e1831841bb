//! Sends admission requests to members over the links.

use std::time::Duration;

use quorate_core::types::NodeName;
use quorate_proto::store::v1::{
    AdmissionAnswer, AdmissionRefusal as Refusal, AdmissionRequest, Author, admission_request::Kind,
};

use crate::{
    driver::Handle,
    requests::{Obstacle, Request, RequestError, Response, TypedRequest, unexpected},
};

/// The result of a request.
pub type AdmissionResult = Result<AdmissionAnswer, Refusal>;

/// Sends one request to the member `to`, or to the leader if `to` is none.
///
/// # Errors
/// The reason why the request was refused, or has no answer.
pub async fn ask(handle: &Handle, to: Option<NodeName>, kind: Kind, author: Option<Author>) -> AdmissionResult {
    handle.request_as(author, to, kind).await.map_err(|failure| match failure {
        // An agent of an earlier release does not know the request.
        RequestError::NotDone(Obstacle::NotLeader) => Refusal::NotConfigured,
        RequestError::NotDone(_) => Refusal::Unavailable,
        RequestError::Refused(_) => Refusal::Outdated,
        RequestError::OutcomeUnknown | RequestError::Internal(_) => Refusal::Uncertain,
    })?
}

impl TypedRequest for Kind {
    type Response = AdmissionResult;

    fn wrap(self, author: Option<Author>) -> Request {
        Request::Admission(Box::new(AdmissionRequest { kind: Some(self), author }))
    }

    fn response(response: Response) -> Result<AdmissionResult, RequestError> {
        let Response::Admission(answer) = response else { return Err(unexpected()) };
        match to_result(*answer) {
            Err(Refusal::Unavailable) => Err(RequestError::NotDone(Obstacle::NoQuorum)),
            Err(Refusal::Uncertain) => Err(RequestError::OutcomeUnknown),
            // The answer does not name the revision.
            Err(Refusal::Outdated) => Err(RequestError::Refused(0)),
            outcome => Ok(outcome),
        }
    }

    fn is_change(&self) -> bool {
        !matches!(self, Self::Read(_) | Self::Certify(_))
    }

    fn time_limit(&self) -> Duration {
        Duration::from_secs(4)
    }
}

/// Converts an answer to an outcome.
pub(super) fn to_result(answer: AdmissionAnswer) -> AdmissionResult {
    if answer.refusal == 0 { Ok(answer) } else { Err(answer.refusal()) }
}

/// Converts an outcome to an answer.
#[must_use]
pub fn to_answer(outcome: AdmissionResult) -> AdmissionAnswer {
    outcome.unwrap_or_else(|refusal| AdmissionAnswer { refusal: refusal.into(), ..AdmissionAnswer::default() })
}
