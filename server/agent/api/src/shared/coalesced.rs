//! Coalesces identical concurrent requests into one.

use std::sync::Mutex;

use futures_util::{
    FutureExt,
    future::{BoxFuture, Shared, WeakShared},
};
use quorate_agent_host::lock;

/// The last request, for as long as a caller waits for its response.
#[derive(Debug)]
pub struct Coalesced<Q, A: Clone>(Mutex<Option<(Q, WeakShared<BoxFuture<'static, A>>)>>);

impl<Q, A: Clone> Default for Coalesced<Q, A> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<Q: PartialEq, A: Clone> Coalesced<Q, A> {
    /// Returns the response to `key`. Calls `send` unless other callers already wait for the same response.
    pub fn request(&self, key: Q, send: impl FnOnce() -> BoxFuture<'static, A>) -> Shared<BoxFuture<'static, A>> {
        let mut last = lock(&self.0);
        let same = last.as_ref().filter(|(known, _)| *known == key);
        // A caller that has the response and asks again wants a newer one.
        let open = same.and_then(|(_, shared)| shared.upgrade()).filter(|shared| shared.peek().is_none());
        open.unwrap_or_else(|| {
            let shared = send().shared();
            *last = shared.downgrade().map(|weak| (key, weak));
            shared
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::cell::Cell;

    use futures_util::FutureExt;
    use tokio::sync::oneshot;

    use super::Coalesced;

    #[tokio::test]
    async fn concurrent_identical_requests_are_sent_once() {
        let (coalesced, sent) = (Coalesced::<u64, u64>::default(), Cell::new(0));
        let request = |key, reply: oneshot::Receiver<u64>| {
            coalesced.request(key, || {
                sent.set(sent.get() + 1);
                reply.map(Result::unwrap).boxed()
            })
        };
        let (reply, receiver) = oneshot::channel();
        let (first, second) = (request(1, receiver), request(1, oneshot::channel().1));
        assert_eq!(sent.get(), 1);
        // The first caller may give up.
        drop(first);
        let third = request(1, oneshot::channel().1);
        reply.send(7).unwrap();
        assert_eq!((second.await, sent.get()), (7, 1));
        // The third caller has not read its response yet. Later callers must still get a new one.
        let (reply, receiver) = oneshot::channel();
        let later = request(1, receiver);
        reply.send(8).unwrap();
        assert_eq!((third.await, later.await, sent.get()), (7, 8, 2));
        drop(request(2, oneshot::channel().1));
        drop(request(2, oneshot::channel().1));
        assert_eq!(sent.get(), 4);
    }
}
