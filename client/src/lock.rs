//! Client methods for locks.

use quorate_proto::v1;
use tonic::Code;

use crate::attempt::Attempt;
use crate::client::Client;
use crate::error::{Error, Refusal};
use crate::held::Held;
use crate::reason::Reason;
use crate::request::request_id;
use crate::session::Session;
use crate::session::place::{Place, Queue};

impl Session {
    /// Takes an exclusive, shared or counted lock, as `claim` specifies, and holds it until the returned guard is
    /// released or dropped.
    ///
    /// Blocks without a limit until the lock is granted, unless `no_wait` is set. If the future is dropped, as by a
    /// timeout, the session leaves the queue. Tasks that share a session hold the same lock one after the other.
    /// Reasons: `BAD_REQUEST`, the `SESSION` reasons, `NAME_HELD` and `NAME_DELAYED` (with `no_wait`), `NAME_MISMATCH`,
    /// `LIMIT_REACHED`.
    pub async fn lock(&self, claim: v1::LockClaim) -> Result<Held, Error> {
        let (place, answer) = self.queue_for(claim).await?;
        Ok(Held::new(place.held(), answer.token))
    }

    /// Takes a lock until it is [released](Self::release); the answer has its fencing token.
    ///
    /// Like [`lock`](Self::lock), but the session is the holder. Another task of the session that takes the same lock
    /// gets the same token, and one release ends both.
    pub async fn acquire(&self, claim: v1::LockClaim) -> Result<v1::AcquireLockResponse, Error> {
        let (place, answer) = self.queue_for(claim).await?;
        place.settle();
        Ok(answer)
    }

    async fn queue_for(&self, claim: v1::LockClaim) -> Result<(Place, v1::AcquireLockResponse), Error> {
        let (session, path, patient) = (self.token.to_string(), claim.path.clone(), !claim.no_wait);
        let turn = match patient {
            true => self.turns.take(&path).await,
            false => self.turns.take_free(&path).await?.ok_or_else(held_here)?,
        };
        let message = v1::AcquireLockRequest { session, claim: Some(claim), request_id: request_id() };
        let place = Place::new(self, &path, Queue::Lock(Some(message.clone())), turn);
        let call = |attempt: Attempt| attempt.acquire_lock(&message);
        let answer = if patient { self.client.wait_by(call).await } else { self.client.ask_by(call).await };
        match answer {
            Ok(answer) => Ok((place, answer)),
            Err(error) => {
                // Without a response, the lock may still have been granted.
                if error.is_certain_refusal() {
                    place.settle();
                }
                Err(error)
            }
        }
    }

    /// Releases a lock, or leaves its queue.
    ///
    /// Does not wait for others. Repeated when needed. Reasons: `BAD_REQUEST`, the `SESSION` reasons, `NAME_NOT_HELD`,
    /// `NAME_MISMATCH`, `NOT_SERVED`, `OUTCOME_UNKNOWN`.
    pub async fn release(&self, path: &str) -> Result<v1::ReleaseLockResponse, Error> {
        let (session, path) = (self.token.to_string(), path.to_owned());
        let message = v1::ReleaseLockRequest { session, path, token: None, request_id: request_id() };
        self.client.ask_by(|a| a.release_lock(&message)).await
    }
}

impl Client {
    /// Returns the holders of a lock and the sessions in its queue. The data is at least as recent as in all earlier
    /// responses.
    ///
    /// Repeated when needed. Reasons: `BAD_REQUEST`, `NAME_MISMATCH`, `NOT_SERVED`.
    pub async fn lock(&self, path: &str) -> Result<v1::GetLockResponse, Error> {
        let message = v1::GetLockRequest {
            path: path.to_owned(),
            consistency: v1::Consistency::Latest.into(),
            require_quorum: false,
        };
        self.ask(message, |a, r| async move { a.locks().get_lock(r).await }).await
    }
}

/// Returns the refusal that an agent would send if the holder were another session.
fn held_here() -> Error {
    Error::Refused(Refusal {
        endpoint: String::new(),
        code: Code::FailedPrecondition,
        reason: Some(Reason::NameHeld),
        message: "another task of this session holds the lock, or waits for it".to_owned(),
    })
}
