//! Coalesces identical concurrent requests into one.

use std::sync::Mutex;

use futures_util::{
    FutureExt,
    future::{BoxFuture, Shared, WeakShared},
};

use crate::lock;

/// The last request, for as long as a caller waits for its response.
#[derive(Debug)]
pub struct Coalesced<Q, A: Clone>(Mutex<Option<(Q, WeakShared<BoxFuture<'static, A>>)>>);

impl<Q, A: Clone> Default for Coalesced<Q, A> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<Q: PartialEq, A: Clone> Coalesced<Q, A> {
    /// Returns the response to `question`. Calls `ask` unless other callers already wait for the same response.
    pub fn ask(&self, question: Q, ask: impl FnOnce() -> BoxFuture<'static, A>) -> Shared<BoxFuture<'static, A>> {
        let mut last = lock(&self.0);
        let same = last.as_ref().filter(|(known, _)| *known == question);
        // A caller that has the response and asks again wants a newer one.
        let open = same.and_then(|(_, asking)| asking.upgrade()).filter(|asking| asking.peek().is_none());
        open.unwrap_or_else(|| {
            let asking = ask().shared();
            *last = asking.downgrade().map(|weak| (question, weak));
            asking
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
    async fn the_same_question_is_asked_once_while_others_wait_for_the_answer() {
        let (news, asked) = (Coalesced::<u64, u64>::default(), Cell::new(0));
        let ask = |question, answer: oneshot::Receiver<u64>| {
            news.ask(question, || {
                asked.set(asked.get() + 1);
                answer.map(Result::unwrap).boxed()
            })
        };
        let (answer, coming) = oneshot::channel();
        let (first, second) = (ask(1, coming), ask(1, oneshot::channel().1));
        assert_eq!(asked.get(), 1);
        // The first caller may give up.
        drop(first);
        let third = ask(1, oneshot::channel().1);
        answer.send(7).unwrap();
        assert_eq!((second.await, asked.get()), (7, 1));
        // The third caller has not read its response yet. Later callers must still get a new one.
        let (answer, coming) = oneshot::channel();
        let later = ask(1, coming);
        answer.send(8).unwrap();
        assert_eq!((third.await, later.await, asked.get()), (7, 8, 2));
        drop(ask(2, oneshot::channel().1));
        drop(ask(2, oneshot::channel().1));
        assert_eq!(asked.get(), 4);
    }
}
