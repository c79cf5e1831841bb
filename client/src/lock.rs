//! Client methods for locks.

use quorate_proto::v1;
use tonic::Code;

use crate::attempt::Attempt;
use crate::client::Client;
use crate::error::{Error, Refusal};
use crate::held::Held;
use crate::lookup::LookupOptions;
use crate::reason::Reason;
use crate::request::request_id;
use crate::session::Session;
use crate::session::queue_guard::{Queue, QueueGuard};

impl Session {
    /// Takes an exclusive, shared or counted lock, as `claim` specifies, and holds it until the returned guard is
    /// released or dropped.
    ///
    /// Blocks without a limit until the lock is granted, unless `no_wait` is set. If the future is dropped, as by a
    /// timeout, the session leaves the queue. Tasks that share a session hold the same lock one after the other.
    /// Reasons: `BAD_REQUEST`, the `SESSION` reasons, `NAME_HELD` and `NAME_DELAYED` (with `no_wait`), `NAME_MISMATCH`,
    /// `LIMIT_REACHED`.
    pub async fn lock(&self, claim: v1::LockClaim) -> Result<Held, Error> {
        let (guard, response) = self.request_lock(claim).await?;
        Ok(Held::new(guard.into_granted(Queue::HeldLock(response.token)), response.token))
    }

    /// Takes a lock until it is [released](Self::release); the answer has its fencing token.
    ///
    /// Like [`lock`](Self::lock), but the session is the holder. Another task of the session that takes the same lock
    /// gets the same token, and one release ends both.
    pub async fn acquire(&self, claim: v1::LockClaim) -> Result<v1::AcquireLockResponse, Error> {
        let (guard, response) = self.request_lock(claim).await?;
        if let Some(token) = response.token {
            self.lock_tokens.insert(guard.path(), token);
        }
        guard.disarm();
        Ok(response)
    }

    async fn request_lock(&self, claim: v1::LockClaim) -> Result<(QueueGuard, v1::AcquireLockResponse), Error> {
        let (session, path, should_wait) = (self.token.to_string(), claim.path.clone(), !claim.no_wait);
        let path_guard = match should_wait {
            true => self.path_mutexes.acquire(&path).await,
            false => self.path_mutexes.try_acquire(&path).await?.ok_or_else(held_by_this_session)?,
        };
        // This request may lead to another grant, or to a place in the queue.
        self.lock_tokens.remove(&path, self.lock_tokens.get(&path));
        let message = v1::AcquireLockRequest { session, claim: Some(claim), request_id: request_id() };
        let guard = QueueGuard::new(self, &path, Queue::Lock(message.clone()), path_guard);
        let call = |attempt: Attempt| attempt.acquire_lock(&message);
        let response =
            if should_wait { self.client.wait_unary_with(call).await } else { self.client.unary_with(call).await };
        match response {
            Ok(response) => Ok((guard, response)),
            Err(error) => {
                // Without a response, the lock may still have been granted.
                if error.is_certain_refusal() {
                    guard.disarm();
                }
                Err(error)
            }
        }
    }

    /// Releases a lock, or leaves its queue.
    ///
    /// Does not wait for others. Repeated when needed. After an unknown outcome, call it again until it succeeds or fails
    /// with `NAME_NOT_HELD`. Reasons: `BAD_REQUEST`, the `SESSION` reasons, `NAME_NOT_HELD`, `NAME_MISMATCH`,
    /// `NOT_SERVED`, `OUTCOME_UNKNOWN`, `REQUEST_FORGOTTEN`.
    pub async fn release(&self, path: &str) -> Result<v1::ReleaseLockResponse, Error> {
        let token = self.lock_tokens.get(path);
        let result = self.send_release(path, token, request_id()).await;
        if result.as_ref().err().is_none_or(Error::is_certain_refusal) {
            self.lock_tokens.remove(path, token);
        }
        result
    }

    pub(crate) async fn send_release(
        &self,
        path: &str,
        token: Option<v1::Token>,
        request_id: String,
    ) -> Result<v1::ReleaseLockResponse, Error> {
        let (session, path) = (self.token.to_string(), path.to_owned());
        let message = v1::ReleaseLockRequest { session, path, token, request_id, request_age: None };
        self.client.unary_with(|a| a.release_lock(&message)).await
    }
}

impl Client {
    /// Returns the holders of a lock and the sessions in its queue. The response has every change that was confirmed
    /// before.
    ///
    /// Repeated when needed. Reasons: `BAD_REQUEST`, `NAME_MISMATCH`, `NOT_SERVED`.
    pub async fn lock(&self, path: &str) -> Result<v1::GetLockResponse, Error> {
        self.lock_with(path, LookupOptions::new()).await
    }

    /// Like [`lock`](Self::lock), but can read from the agent's own copy.
    pub async fn lock_with(&self, path: &str, options: LookupOptions) -> Result<v1::GetLockResponse, Error> {
        let message =
            v1::GetLockRequest { path: path.to_owned(), consistency: options.consistency(), require_quorum: false };
        self.unary(message, |a, r| async move { a.locks().get_lock(r).await }).await
    }
}

/// Returns the refusal that an agent would send if the holder were another session.
fn held_by_this_session() -> Error {
    Error::Refused(Refusal {
        endpoint: String::new(),
        code: Code::FailedPrecondition,
        reason: Some(Reason::NameHeld),
        message: "another task of this session holds the lock, or waits for it".to_owned(),
    })
}
