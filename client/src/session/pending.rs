//! Unanswered barrier requests. A repeated call resumes such a request under the same request id.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quorate_proto::v1::EnterBarrierRequest;

use crate::error::Error;
use crate::request::request_id;

/// Each pending request and its id, keyed by the barrier's path and by whether the request leaves the barrier.
type Known = BTreeMap<(String, bool), (Option<EnterBarrierRequest>, String)>;

/// The requests of a session at barriers.
#[derive(Debug, Clone, Default)]
pub(crate) struct Pending(Arc<Mutex<Known>>);

impl Pending {
    /// Returns the id for a request to enter a barrier, or to leave it if `request` is none. Reuses the id of an
    /// unanswered request with the same content.
    pub(crate) fn id(&self, path: &str, request: Option<&EnterBarrierRequest>) -> String {
        let mut known = self.lock();
        let entry = known.entry((path.to_owned(), request.is_none()));
        let (before, id) = entry.or_insert_with(|| (request.cloned(), request_id()));
        if before.as_ref() != request {
            (*before, *id) = (request.cloned(), request_id());
        }
        id.clone()
    }

    /// Forgets a request if its result is certain.
    pub(crate) fn settle<T>(&self, path: &str, leaves: bool, result: &Result<T, Error>) {
        if result.as_ref().err().is_none_or(Error::is_certain_refusal) {
            self.lock().remove(&(path.to_owned(), leaves));
        }
    }

    /// Forgets the requests of a barrier that the session has left, so that the next call makes a new request.
    pub(crate) fn forget(&self, path: &str) {
        self.lock().retain(|(known, _), _| known != path);
    }

    fn lock(&self) -> MutexGuard<'_, Known> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::Pending;
    use crate::error::Error;
    use quorate_proto::v1::EnterBarrierRequest;

    #[test]
    fn a_request_without_an_answer_is_taken_up() {
        let (pending, enter, other) = (
            Pending::default(),
            EnterBarrierRequest::default(),
            EnterBarrierRequest { generation: 3, ..<_>::default() },
        );
        let first = pending.id("a", Some(&enter));
        assert_eq!(pending.id("a", Some(&enter)), first);
        assert_ne!(pending.id("b", Some(&enter)), first);
        assert_ne!(pending.id("a", None), first);
        pending.settle("a", false, &Err::<(), _>(Error::Unavailable { tried: vec![] }));
        assert_eq!(pending.id("a", Some(&enter)), first, "that was no answer");
        assert_ne!(pending.id("a", Some(&other)), first, "other content is another request");
        let second = pending.id("a", Some(&other));
        pending.settle("a", false, &Ok(()));
        assert_ne!(pending.id("a", Some(&other)), second);
    }
}
