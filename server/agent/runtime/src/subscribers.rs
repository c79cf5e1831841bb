//! Publishes a stream of changes to subscribers by path prefix. A change wakes only the readers that it concerns.
//!
//! A reader that has read everything is idle, and skips items about other paths. From the first item that concerns the
//! reader, it reads all items until it is idle again. The readers share one buffer, and nothing waits for a slow reader
//! (L1).

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    fmt::Debug,
    future::poll_fn,
    ops::Bound::{Included, Unbounded},
    sync::{Arc, Mutex},
    task::{Poll, Waker},
};

use quorate_agent_host::lock;
use quorate_core::types::Path;
use slab::Slab;
use tokio::task::coop::cooperative;

/// An item that can be published.
pub trait Item: Clone {
    /// A position in the stream.
    type Head: Copy + Debug;

    /// Returns the position after this item.
    fn head(&self) -> Self::Head;

    /// Returns the topics of this item, when it follows the position `before`.
    fn topics(&self, before: Self::Head) -> impl Iterator<Item = Topic<'_>>;
}

/// The topic of an item.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Topic<'a> {
    /// This path.
    Path(&'a Path),
    /// A session or a grant, which have no path.
    Sessions,
    /// The item concerns every reader.
    All,
}

/// The topics that a reader subscribes to.
#[derive(Clone, Debug)]
pub struct Interest {
    prefix: Arc<str>,
    sessions: bool,
}

impl Interest {
    /// Creates an interest in the paths that begin with `prefix`.
    #[must_use]
    pub fn paths(prefix: &str) -> Self {
        Self { prefix: prefix.into(), sessions: false }
    }

    /// Adds [`Topic::Sessions`] to the interest.
    #[must_use]
    pub fn and_sessions(self) -> Self {
        Self { sessions: true, ..self }
    }
}

/// Reason why a reader gets no further item.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReadError {
    /// The reader was too slow, and its next item is no longer in the buffer.
    Lagged,
    /// Nothing more is published.
    Closed,
}

/// The publisher's side of a stream, with all its readers.
#[derive(Debug)]
pub struct Subscribers<T: Item>(Arc<Mutex<Shared<T>>>);

/// One reader.
#[derive(Debug)]
pub struct Reader<T: Item> {
    shared: Arc<Mutex<Shared<T>>>,
    key: usize,
    interest: Interest,
}

#[derive(Debug)]
struct Shared<T: Item> {
    /// The newest items; the last one has the number `published - 1`.
    buffer: VecDeque<Arc<T>>,
    capacity: usize,
    published: u64,
    head: T::Head,
    readers: Slab<ReaderState<T::Head>>,
    /// Number of readers that are not idle.
    active_readers: usize,
    by_prefix: BTreeMap<Vec<u8>, BTreeSet<usize>>,
    session_readers: BTreeSet<usize>,
    is_closed: bool,
}

#[derive(Debug)]
struct ReaderState<H> {
    /// The number of the reader's next item, and the position before that item; none while the reader is idle.
    next: Option<(u64, H)>,
    waker: Option<Waker>,
}

impl<T: Item> Subscribers<T> {
    /// Creates a stream at `head` whose readers may lag by `capacity` items.
    #[must_use]
    pub fn new(capacity: usize, head: T::Head) -> Self {
        Self(Arc::new(Mutex::new(Shared {
            buffer: VecDeque::new(),
            capacity: capacity.max(1),
            published: 0,
            head,
            readers: Slab::new(),
            active_readers: 0,
            by_prefix: BTreeMap::new(),
            session_readers: BTreeSet::new(),
            is_closed: false,
        })))
    }

    /// Adds a reader of the items that are published from now on.
    #[must_use]
    pub fn subscribe(&self, interest: Interest) -> Reader<T> {
        let mut shared = lock(&self.0);
        let key = shared.readers.insert(ReaderState { next: None, waker: None });
        shared.by_prefix.entry(interest.prefix.as_bytes().to_vec()).or_default().insert(key);
        if interest.sessions {
            shared.session_readers.insert(key);
        }
        Reader { shared: Arc::clone(&self.0), key, interest }
    }

    /// Whether there are no readers.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        lock(&self.0).readers.is_empty()
    }

    /// Adds an item to the stream.
    pub fn publish(&self, item: &T) {
        let wakers = lock(&self.0).publish(item);
        wakers.into_iter().for_each(Waker::wake);
    }
}

impl<T: Item> Drop for Subscribers<T> {
    fn drop(&mut self) {
        let mut shared = lock(&self.0);
        shared.is_closed = true;
        let wakers: Vec<_> = shared.readers.iter_mut().filter_map(|(_, state)| state.waker.take()).collect();
        drop(shared);
        wakers.into_iter().for_each(Waker::wake);
    }
}

impl<T: Item> Shared<T> {
    /// Returns the wakers of the idle readers that the item concerns.
    fn publish(&mut self, item: &T) -> Vec<Waker> {
        if self.active_readers == 0 {
            self.buffer.clear();
        }
        let mut wakers = Vec::new();
        for key in self.interested_readers(item) {
            let state = &mut self.readers[key];
            if state.next.is_none() {
                state.next = Some((self.published, self.head));
                self.active_readers += 1;
                wakers.extend(state.waker.take());
            }
        }
        if self.active_readers > 0 {
            if self.buffer.len() == self.capacity {
                self.buffer.pop_front();
            }
            self.buffer.push_back(Arc::new(item.clone()));
        }
        self.published += 1;
        self.head = item.head();
        wakers
    }

    fn interested_readers(&self, item: &T) -> Vec<usize> {
        let (mut groups, mut has_sessions) = (BTreeMap::new(), false);
        for topic in item.topics(self.head) {
            match topic {
                Topic::Path(path) => groups.extend(prefixes_of(&self.by_prefix, path.as_str().as_bytes())),
                Topic::Sessions => has_sessions = true,
                Topic::All => return self.readers.iter().map(|(key, _)| key).collect(),
            }
        }
        groups.into_values().chain(has_sessions.then_some(&self.session_readers)).flatten().copied().collect()
    }

    fn read(&mut self, key: usize, waker: &Waker) -> Poll<Result<Arc<T>, ReadError>> {
        let state = &mut self.readers[key];
        let Some((next, _)) = state.next else {
            if self.is_closed {
                return Poll::Ready(Err(ReadError::Closed));
            }
            if !state.waker.as_ref().is_some_and(|stored| stored.will_wake(waker)) {
                state.waker = Some(waker.clone());
            }
            return Poll::Pending;
        };
        let unread = usize::try_from(self.published - next).unwrap_or(usize::MAX);
        let Some(index) = self.buffer.len().checked_sub(unread) else { return Poll::Ready(Err(ReadError::Lagged)) };
        state.next = (unread > 1).then(|| (next + 1, self.buffer[index].head()));
        self.active_readers -= usize::from(state.next.is_none());
        Poll::Ready(Ok(Arc::clone(&self.buffer[index])))
    }
}

impl<T: Item> Reader<T> {
    /// Returns the next item, which may be outside the reader's interest. Cancel-safe.
    ///
    /// # Errors
    /// [`ReadError`].
    pub async fn next(&mut self) -> Result<Arc<T>, ReadError> {
        cooperative(poll_fn(|cx| lock(&self.shared).read(self.key, cx.waker()))).await
    }

    /// Returns the position up to which the reader has read all items that concern it.
    #[must_use]
    pub fn position(&self) -> T::Head {
        let shared = lock(&self.shared);
        shared.readers[self.key].next.map_or(shared.head, |(_, before)| before)
    }
}

impl<T: Item> Drop for Reader<T> {
    fn drop(&mut self) {
        let (shared, prefix) = (&mut *lock(&self.shared), self.interest.prefix.as_bytes());
        shared.active_readers -= usize::from(shared.readers.remove(self.key).next.is_some());
        shared.session_readers.remove(&self.key);
        if shared.by_prefix.get_mut(prefix).is_some_and(|group| group.remove(&self.key) && group.is_empty()) {
            shared.by_prefix.remove(prefix);
        }
    }
}

/// Returns the entries whose key is a prefix of `path`. Each look-up finds one, or shortens the part of the path that
/// can still match.
fn prefixes_of<'a, T>(map: &'a BTreeMap<Vec<u8>, T>, path: &'a [u8]) -> impl Iterator<Item = (&'a Vec<u8>, &'a T)> {
    let mut rest = Some(path);
    std::iter::from_fn(move || {
        loop {
            let (key, value) = map.range::<[u8], _>((Unbounded, Included(rest?))).next_back()?;
            let common = key.iter().zip(rest?).take_while(|(left, right)| left == right).count();
            if common == key.len() {
                rest = common.checked_sub(1).map(|shorter| &path[..shorter]);
                return Some((key, value));
            }
            rest = Some(&path[..common]);
        }
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use futures_util::FutureExt;
    use proptest::{collection::btree_map, prelude::*};
    use quorate_core::{
        coordination::{EndCause, StateChange, StateEvent, Update},
        types::{Epoch, Revision, SessionId},
    };

    use super::*;

    fn update(revision: u64, what: StateEvent) -> Update {
        let revision = Revision(revision);
        Update { origin: Epoch(0), revision, changes: Some([StateChange { revision, event: what }].into()) }
    }

    fn update_at(revision: u64, path: &str) -> Update {
        update(revision, StateEvent::Unqueued { path: Path::new(path).unwrap(), session: SessionId::default() })
    }

    fn new_stream(capacity: usize) -> Subscribers<Update> {
        Subscribers::new(capacity, <_>::default())
    }

    fn new_reader(subscribers: &Subscribers<Update>, prefix: &str) -> Reader<Update> {
        subscribers.subscribe(Interest::paths(prefix))
    }

    /// Returns the revisions that the reader can read without waiting.
    fn read(reader: &mut Reader<Update>) -> Vec<u64> {
        std::iter::from_fn(|| reader.next().now_or_never()).map(|update| update.unwrap().revision.0).collect()
    }

    #[test]
    fn e1_idle_reader_skips_other_paths_without_lagging() {
        let subscribers = new_stream(2);
        let (mut all, mut quiet) = (new_reader(&subscribers, ""), new_reader(&subscribers, "a/"));
        for revision in 1..=10 {
            subscribers.publish(&update_at(revision, "b"));
            assert_eq!(read(&mut all), [revision]);
        }
        assert_eq!((read(&mut quiet), quiet.position().1), (vec![], Revision(10)));
        subscribers.publish(&update_at(11, "a/1"));
        subscribers.publish(&update_at(12, "b"));
        assert_eq!(quiet.position().1, Revision(10), "a later bookmark would skip a change");
        assert_eq!([read(&mut quiet), read(&mut all)], [[11, 12]; 2]);
    }

    #[test]
    fn e1_rules_and_resets_reach_all_readers_and_sessions_only_some() {
        let subscribers = new_stream(8);
        let mut names = new_reader(&subscribers, "a");
        let mut sessions = subscribers.subscribe(Interest::paths("a").and_sessions());
        subscribers.publish(&update(
            1,
            StateEvent::Ended { session: SessionId::default(), label: "".into(), end: EndCause::Closed },
        ));
        assert_eq!((read(&mut names), read(&mut sessions)), (vec![], vec![1]));
        let (replaced, elsewhere) =
            (Update { changes: None, ..update_at(3, "b") }, Update { origin: Epoch(7), ..update_at(4, "b") });
        for update in [update(2, StateEvent::Rules(1)), replaced, elsewhere] {
            subscribers.publish(&update);
            assert_eq!(read(&mut names), [update.revision.0]);
        }
    }

    #[test]
    fn l1_slow_reader_lags_and_buffer_empties_without_readers() {
        let subscribers = new_stream(2);
        let mut slow = new_reader(&subscribers, "a");
        subscribers.publish(&update_at(1, "b"));
        (2..=4).for_each(|revision| subscribers.publish(&update_at(revision, "a")));
        assert_eq!(slow.next().now_or_never(), Some(Err(ReadError::Lagged)));
        assert_eq!(slow.position().1, Revision(1));
        assert_eq!(lock(&subscribers.0).buffer.len(), 2);
        drop(slow);
        subscribers.publish(&update_at(5, "a"));
        let shared = lock(&subscribers.0);
        assert!(shared.buffer.is_empty() && shared.by_prefix.is_empty() && shared.readers.is_empty());
    }

    #[tokio::test]
    async fn waiting_reader_wakes_on_update_and_on_close() {
        let subscribers = new_stream(2);
        let mut reader = new_reader(&subscribers, "a");
        let waiting = tokio::spawn(async move { (reader.next().await, reader.next().await) });
        let is_waiting = || lock(&subscribers.0).readers[0].waker.is_some();
        while !is_waiting() {
            tokio::task::yield_now().await;
        }
        subscribers.publish(&update_at(1, "a"));
        while !is_waiting() {
            tokio::task::yield_now().await;
        }
        drop(subscribers);
        assert_eq!(waiting.await.unwrap(), (Ok(Arc::new(update_at(1, "a"))), Err(ReadError::Closed)));
    }

    proptest! {
        #[test]
        fn e1_every_prefix_of_a_path_is_found(keys in btree_map("[abé]{0,4}", any::<u8>(), 0..40), path in "[abé]{0,6}") {
            let map: BTreeMap<_, _> = keys.into_iter().map(|(key, value)| (key.into_bytes(), value)).collect();
            let expected: Vec<_> = map.iter().rev().filter(|(key, _)| path.as_bytes().starts_with(key)).collect();
            prop_assert_eq!(prefixes_of(&map, path.as_bytes()).collect::<Vec<_>>(), expected);
        }
    }
}
