//! Tells the leader when the caller of a change leaves without its outcome (D9).
//!
//! The leader does not notice that by itself. The notice follows the change through the driver and the link, and so precedes
//! each later read that takes the same way.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use tokio::{runtime::Handle as Runtime, sync::oneshot};

use super::handle::{Handle, Request};
use crate::requests;

/// Sends the notice through this handle when it is dropped.
pub(super) struct AbandonNotice<'a>(pub Option<&'a Handle>);

/// Counts the notices that have no reply yet. Clones share the count.
#[derive(Clone, Debug, Default)]
pub(super) struct PendingNotices(Arc<AtomicUsize>);

impl PendingNotices {
    pub(super) fn is_empty(&self) -> bool {
        self.0.load(Ordering::SeqCst) == 0
    }
}

impl AbandonNotice<'_> {
    pub(super) fn cancel(mut self) {
        self.0 = None;
    }
}

impl Drop for AbandonNotice<'_> {
    fn drop(&mut self) {
        let (Some(handle), Ok(runtime)) = (self.0, Runtime::try_current()) else { return };
        let (pending, requests) = (handle.notices.0.clone(), handle.requests.clone());
        pending.fetch_add(1, Ordering::SeqCst);
        let (reply, response) = oneshot::channel();
        let sent = requests.try_send(Request::Send { to: None, request: requests::Request::Abandon, reply });
        runtime.spawn(async move {
            if let Err(unsent) = sent {
                // A stopped driver serves no read.
                let _ = requests.send(unsent.into_inner()).await;
            }
            let _ = response.await;
            pending.fetch_sub(1, Ordering::SeqCst);
        });
    }
}
