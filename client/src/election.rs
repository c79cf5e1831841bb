//! Client methods for leader elections.

use quorate_proto::v1;

use crate::client::Client;
use crate::error::Error;
use crate::held::Held;
use crate::lookup::LookupOptions;
use crate::request::request_id;
use crate::session::Session;
use crate::session::queue_guard::{Queue, QueueGuard};
use crate::watch::{self, Watch};

impl Session {
    /// Joins an election with a value that others see (64 KiB at most), and leads until the returned guard is released
    /// or dropped.
    ///
    /// Blocks without a limit until the session leads. If the future is dropped, as by a timeout, the session stops
    /// being a candidate. Tasks that share a session lead one after the other. Reasons: `BAD_REQUEST`, the `SESSION`
    /// reasons, `NAME_MISMATCH`, `LIMIT_REACHED`.
    pub async fn lead(&self, path: &str, value: impl Into<Vec<u8>>) -> Result<Held, Error> {
        let (guard, response) = self.join_election(path, value.into()).await?;
        Ok(Held::new(guard.into_granted(Queue::Leadership), response.token))
    }

    /// Joins an election until the session [resigns](Self::resign). The response has the fencing token of the term.
    ///
    /// Like [`lead`](Self::lead), but the leadership belongs to the session. Another task of the session that joins the
    /// same election gets the same token, and one resignation ends both.
    pub async fn campaign(&self, path: &str, value: impl Into<Vec<u8>>) -> Result<v1::CampaignResponse, Error> {
        let (guard, response) = self.join_election(path, value.into()).await?;
        guard.disarm();
        Ok(response)
    }

    async fn join_election(&self, path: &str, value: Vec<u8>) -> Result<(QueueGuard, v1::CampaignResponse), Error> {
        let (session, path) = (self.token.to_string(), path.to_owned());
        let message = v1::CampaignRequest { session, path, value, delay: None, request_id: request_id() };
        let path_guard = self.path_mutexes.acquire(&message.path).await;
        let guard = QueueGuard::new(self, &message.path, Queue::Election(message.clone()), path_guard);
        match self.client.wait_unary(message, |a, r| async move { a.elections().campaign(r).await }).await {
            Ok(response) => Ok((guard, response)),
            Err(error) => {
                if !error.outcome_unknown() {
                    guard.disarm();
                }
                Err(error)
            }
        }
    }

    /// Changes the value of the election while the session leads.
    ///
    /// Does not wait for others. Repeated when needed. Reasons: `BAD_REQUEST`, the `SESSION` reasons, `NAME_NOT_HELD`,
    /// `LIMIT_REACHED`, `NOT_SERVED`, `OUTCOME_UNKNOWN`, `REQUEST_FORGOTTEN`.
    pub async fn proclaim(&self, path: &str, value: impl Into<Vec<u8>>) -> Result<v1::ProclaimResponse, Error> {
        let (session, path, value) = (self.token.to_string(), path.to_owned(), value.into());
        let message = v1::ProclaimRequest { session, path, value, request_id: request_id(), request_age: None };
        self.client.unary_with(|a| a.proclaim(&message)).await
    }

    /// Resigns as the leader, or withdraws as a candidate.
    ///
    /// Does not wait for others. Repeated when needed. Reasons: `BAD_REQUEST`, the `SESSION` reasons, `NAME_NOT_HELD`,
    /// `NAME_MISMATCH`, `NOT_SERVED`, `OUTCOME_UNKNOWN`, `REQUEST_FORGOTTEN`.
    pub async fn resign(&self, path: &str) -> Result<v1::ResignResponse, Error> {
        self.send_resign(path, request_id()).await
    }

    pub(crate) async fn send_resign(&self, path: &str, request_id: String) -> Result<v1::ResignResponse, Error> {
        let (session, path) = (self.token.to_string(), path.to_owned());
        let message = v1::ResignRequest { session, path, request_id, request_age: None };
        self.client.unary_with(|a| a.resign(&message)).await
    }
}

impl Client {
    /// Returns the leader. The response has every change that was confirmed before.
    ///
    /// Repeated when needed. Reasons: `BAD_REQUEST`, `NAME_MISMATCH`, `NOT_SERVED`.
    pub async fn leader(&self, path: &str) -> Result<v1::GetLeaderResponse, Error> {
        self.leader_with(path, LookupOptions::new()).await
    }

    /// Like [`leader`](Self::leader), but can read from the agent's own copy.
    pub async fn leader_with(&self, path: &str, options: LookupOptions) -> Result<v1::GetLeaderResponse, Error> {
        let message =
            v1::GetLeaderRequest { path: path.to_owned(), consistency: options.consistency(), require_quorum: false };
        self.unary(message, |a, r| async move { a.elections().get_leader(r).await }).await
    }

    /// Watches the leader: the present one first, then each change. See [`Watch`] for what the stream does on its own;
    /// after a reconnection it begins with the present leader again.
    ///
    /// Does no IO itself. Reasons the stream can end with: `BAD_REQUEST`.
    pub fn observe_leader(&self, path: &str) -> Watch<v1::ObserveLeaderResponse> {
        watch::leader(self.pool.clone(), path.to_owned())
    }
}
