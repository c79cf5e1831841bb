//! Unanswered barrier requests. A repeated call resumes such a request under the same request id.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quorate_proto::v1::EnterBarrierRequest;

use crate::error::Error;
use crate::request::request_id;

/// Each pending request and its id, keyed by the barrier's path and by whether the request leaves the barrier.
type RequestMap = BTreeMap<(String, bool), (Option<EnterBarrierRequest>, String)>;

/// The requests of a session at barriers.
#[derive(Debug, Clone, Default)]
pub(crate) struct PendingRequests(Arc<Mutex<RequestMap>>);

impl PendingRequests {
    /// Returns the id for a request to enter a barrier, or to leave it if `request` is none. Reuses the id of an
    /// unanswered request with the same content.
    pub(crate) fn id(&self, path: &str, request: Option<&EnterBarrierRequest>) -> String {
        let mut requests = self.lock();
        let entry = requests.entry((path.to_owned(), request.is_none()));
        let (previous, id) = entry.or_insert_with(|| (request.cloned(), request_id()));
        if previous.as_ref() != request {
            (*previous, *id) = (request.cloned(), request_id());
        }
        id.clone()
    }

    /// Forgets a request if its result is certain. After a success, the other request belongs to an earlier generation.
    pub(crate) fn remove_if_certain<T>(&self, path: &str, is_leave: bool, result: &Result<T, Error>) {
        match result {
            Ok(_) => self.forget(path),
            Err(error) if error.is_certain_refusal() => drop(self.lock().remove(&(path.to_owned(), is_leave))),
            Err(_) => {}
        }
    }

    /// Forgets the requests of a barrier that the session has left, so that the next call makes a new request.
    pub(crate) fn forget(&self, path: &str) {
        self.lock().retain(|(request_path, _), _| request_path != path);
    }

    fn lock(&self) -> MutexGuard<'_, RequestMap> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::PendingRequests;
    use crate::error::Error;
    use quorate_proto::v1::EnterBarrierRequest;

    #[test]
    fn unanswered_request_keeps_its_id() {
        let (pending, enter, other) = (
            PendingRequests::default(),
            EnterBarrierRequest::default(),
            EnterBarrierRequest { generation: 3, ..<_>::default() },
        );
        let first = pending.id("a", Some(&enter));
        assert_eq!(pending.id("a", Some(&enter)), first);
        assert_ne!(pending.id("b", Some(&enter)), first);
        assert_ne!(pending.id("a", None), first);
        pending.remove_if_certain("a", false, &Err::<(), _>(Error::Unavailable { tried: vec![] }));
        assert_eq!(pending.id("a", Some(&enter)), first, "that was no answer");
        assert_ne!(pending.id("a", Some(&other)), first, "other content is another request");
        let second = pending.id("a", Some(&other));
        pending.remove_if_certain("a", false, &Ok(()));
        assert_ne!(pending.id("a", Some(&other)), second);
    }
}
