//! Requests about the admission of nodes, and their results.

use std::time::Duration;

use futures_util::future::BoxFuture;
use quorate_proto::store::v1::{
    AdmissionAnswer, AdmissionRefusal as Refusal, AdmissionRequest, Author, admission_request::Kind,
};

use super::{Obstacle, Request, RequestError, Response, TypedRequest, unexpected};

/// The result of a request.
pub type AdmissionResult = Result<AdmissionAnswer, Refusal>;

/// Serves admission requests on the leader. A higher crate implements it.
pub trait AdmissionHandler: std::fmt::Debug + Send + Sync + 'static {
    /// Serves a request of a member.
    fn handle(&self, request: AdmissionRequest) -> BoxFuture<'_, AdmissionResult>;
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
pub fn to_result(answer: AdmissionAnswer) -> AdmissionResult {
    if answer.refusal == 0 { Ok(answer) } else { Err(answer.refusal()) }
}

/// Converts an outcome to an answer.
#[must_use]
pub fn to_answer(outcome: AdmissionResult) -> AdmissionAnswer {
    outcome.unwrap_or_else(|refusal| AdmissionAnswer { refusal: refusal.into(), ..AdmissionAnswer::default() })
}
