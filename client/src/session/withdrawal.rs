//! The release of a grant, or of a place in a queue, over all its attempts.
//!
//! The session sends no other request for the path meanwhile, so a repetition cannot end a later grant. Repetitions keep
//! the request id, so that an attempt that is delayed has no effect afterwards.

use std::time::Duration;

use quorate_proto::v1;
use tokio::time::timeout;

use crate::error::Error;
use crate::reason::Reason;
use crate::request::request_id;
use crate::session::Session;

/// Time for an agent to receive a request that waits.
const RESEND_TIMEOUT: Duration = Duration::from_secs(1);

/// What a session waits for, with the request while it is unanswered, or what it holds.
#[derive(Debug, Clone)]
pub(crate) enum Queue {
    Lock(v1::AcquireLockRequest),
    HeldLock(Option<v1::Token>),
    Election(v1::CampaignRequest),
    Leadership,
    Barrier,
}

/// A release that can be repeated until an agent answers.
#[derive(Debug, Clone)]
pub(super) struct Withdrawal {
    pub(super) session: Session,
    pub(super) path: String,
    pub(super) queue: Queue,
    request_id: Option<String>,
}

impl Withdrawal {
    pub(super) fn new(session: &Session, path: &str, queue: Queue) -> Self {
        Self { session: session.clone(), path: path.to_owned(), queue, request_id: None }
    }

    /// Releases the grant, or leaves the queue.
    pub(super) async fn run(&mut self) -> Result<(), Error> {
        let result = self.send().await;
        let client = &self.session.client;
        match &self.queue {
            Queue::Lock(request) if has_reason(&result, &Reason::NameNotHeld) => {
                resend(client.wait_unary_with(|a| a.acquire_lock(request))).await;
            }
            Queue::Election(request) if has_reason(&result, &Reason::NameNotHeld) => {
                resend(client.wait_unary(request.clone(), |a, r| async move { a.elections().campaign(r).await })).await;
            }
            _ => return result,
        }
        self.send().await
    }

    async fn send(&mut self) -> Result<(), Error> {
        let (session, path) = (&self.session, &self.path);
        let id = self.request_id.get_or_insert_with(request_id).clone();
        let result = match self.queue {
            Queue::Lock(_) => session.send_release(path, None, id).await.map(drop),
            Queue::HeldLock(token) => session.send_release(path, token, id).await.map(drop),
            Queue::Election(_) | Queue::Leadership => session.send_resign(path, id).await.map(drop),
            Queue::Barrier => {
                let result = session.leave_barrier(path).await.map(drop);
                session.pending.forget(path);
                result
            }
        };
        // The cluster does not execute a forgotten request, and the session may still hold the path.
        if has_reason(&result, &Reason::RequestForgotten) {
            self.request_id = None;
        }
        result
    }
}

/// Whether the session may still have its grant or place after this error, and a repetition can change that.
pub(super) fn is_unfinished(error: &Error) -> bool {
    matches!(error, Error::Unavailable { .. } | Error::Deadline { .. }) || error.outcome_unknown()
}

/// Resends a request that a silent agent may still hold and forward later. The cluster then knows the request, and
/// executes it once, at this point.
async fn resend(request: impl Future) {
    let _ = timeout(RESEND_TIMEOUT, request).await;
}

fn has_reason(result: &Result<(), Error>, reason: &Reason) -> bool {
    matches!(result, Err(error) if error.reason() == Some(reason))
}
