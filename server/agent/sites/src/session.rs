//! A session that the seat holds in a cluster. The next seat has the same secret, and continues the session.

use std::time::Duration;

use quorate_agent_runtime::driver::Handle;
use quorate_core::{
    coordination::{Reply, State, WaitUntil},
    types::{Secret, SessionId},
    wire::{Act, Answer, Denial, Done, Opening, Request, snapshot::Session},
};

/// Timeout for a response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// A session that is opened on demand.
pub(super) struct SeatSession {
    cluster: Handle,
    opening: Opening,
    id: Option<SessionId>,
}

impl SeatSession {
    /// Creates the session, continuing `id` if an earlier seat has left one.
    pub(super) fn new(cluster: Handle, opening: Opening, id: Option<SessionId>) -> Self {
        Self { cluster, opening, id }
    }

    /// Whether the session exists, as far as is known.
    pub(super) fn is_open(&self) -> bool {
        self.id.is_some()
    }

    /// Continues with the session that the cluster has for this secret.
    pub(super) fn set_id(&mut self, id: Option<SessionId>) {
        self.id = id;
    }

    pub(super) fn ttl(&self) -> Duration {
        self.opening.ttl
    }

    /// Closes the session if it has another TTL. The next request opens a new one.
    pub(super) async fn set_ttl(&mut self, ttl: Duration) {
        if self.opening.ttl != ttl && (self.id.is_none() || self.execute(Act::Close).await) {
            (self.opening.ttl, self.id) = (ttl, None);
        }
    }

    /// Sends a request to the cluster, and returns whether it succeeded. Opens a new session if the current one has
    /// ended.
    pub(super) async fn execute(&mut self, act: Act) -> bool {
        let session = match self.id {
            Some(session) => session,
            None => {
                let request =
                    Request { session: None, id: None, act: Act::Open(self.opening.clone()), permission: None };
                let Some(Ok(Done::Opened { session, .. })) = self.send(request).await else { return false };
                *self.id.insert(session)
            }
        };
        let request = Request { session: Some((session, self.opening.secret)), id: None, act, permission: None };
        match self.send(request).await {
            Some(Ok(_)) => true,
            Some(Err(denial)) => {
                if denial.ends_session() {
                    self.id = None;
                }
                false
            }
            None => false,
        }
    }

    async fn send(&self, request: Request) -> Option<Result<Done, Denial>> {
        let mut call = self.cluster.coordinate(request, WaitUntil::Answer).await.ok()?;
        match tokio::time::timeout(RESPONSE_TIMEOUT, call.next()).await.ok()?? {
            Reply::Answer(Answer { outcome, .. }) => Some(outcome),
            _ => None,
        }
    }
}

/// Returns the session that an earlier seat has left. Skips the seat's member session, which has the same secret.
pub(super) fn find_previous(state: &State, secret: Secret) -> Option<&Session> {
    state.sessions().find(|session| session.secret == secret && session.member.is_none())
}
