//! The watchers of one stream. They share one position in the history, so a progress notification holds for all of them. A new
//! watcher of an earlier revision moves that position back, and the others skip what they have got.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use super::{EventQuery, KeyRange};

/// The selection of one watcher.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Watch {
    /// The keys.
    pub range: KeyRange,
    /// The first revision; 0 for the next change.
    pub start: u64,
    /// Whether writes are left out.
    pub skips_puts: bool,
    /// Whether deletions are left out.
    pub skips_deletions: bool,
    /// Whether events have the replaced versions.
    pub with_previous: bool,
    /// Whether a large response may be split.
    pub allows_fragments: bool,
    /// Whether the watcher gets its revision periodically, while it has no events.
    pub wants_progress: bool,
}

/// Reason why a watcher is not created.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum WatchRefusal {
    /// No key can be in its range.
    EmptyRange,
    /// The stream has a watcher with its id.
    DuplicateId,
}

#[derive(Debug)]
struct Watcher {
    watch: Watch,
    /// The watcher gets no revision before this one, nor before the position of the stream.
    next: u64,
    /// Whether it has had no event since the last periodic notification.
    is_idle: bool,
}

/// The watchers of a stream, by id.
#[derive(Debug, Default)]
pub struct Watchers {
    /// The first revision that was not dispatched.
    next: u64,
    next_id: i64,
    all: BTreeMap<i64, Watcher>,
    by_key: BTreeMap<Vec<u8>, BTreeSet<i64>>,
    of_ranges: BTreeSet<i64>,
}

impl Watchers {
    /// Adds a watcher at the current revision, and returns its id. Id 0 selects a free one.
    ///
    /// # Errors
    /// [`WatchRefusal`].
    pub fn create(&mut self, mut id: i64, watch: Watch, revision: u64) -> Result<i64, WatchRefusal> {
        if watch.range.is_empty() {
            return Err(WatchRefusal::EmptyRange);
        }
        if id == 0 {
            id = (self.next_id..).find(|id| !self.all.contains_key(id)).unwrap_or_default();
            self.next_id = id + 1;
        } else if self.all.contains_key(&id) {
            return Err(WatchRefusal::DuplicateId);
        }
        let next = if watch.start == 0 { revision + 1 } else { watch.start };
        if self.all.is_empty() || next < self.next {
            self.all.values_mut().for_each(|watcher| watcher.next = watcher.next.max(self.next));
            self.next = next.min(revision + 1);
        }
        match watch.range.single_key() {
            Some(key) => self.by_key.entry(key.to_vec()).or_default().insert(id),
            None => self.of_ranges.insert(id),
        };
        self.all.insert(id, Watcher { watch, next, is_idle: true });
        Ok(id)
    }

    /// Removes a watcher, and returns it if it existed.
    pub fn cancel(&mut self, id: i64) -> Option<Watch> {
        let Watcher { watch, .. } = self.all.remove(&id)?;
        self.of_ranges.remove(&id);
        if self.by_key.get_mut(&watch.range.start).is_some_and(|ids| ids.remove(&id) && ids.is_empty()) {
            self.by_key.remove(&watch.range.start);
        }
        Some(watch)
    }

    /// Returns the selection of a watcher.
    #[must_use]
    pub fn get(&self, id: i64) -> Option<&Watch> {
        self.all.get(&id).map(|watcher| &watcher.watch)
    }

    /// Returns all watchers.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (i64, &Watch)> {
        self.all.iter().map(|(id, watcher)| (*id, &watcher.watch))
    }

    /// Returns the first revision that the stream needs; none without watchers.
    #[must_use]
    pub fn next_revision(&self) -> Option<u64> {
        (!self.all.is_empty()).then_some(self.next)
    }

    /// Returns a query that has the next events of all watchers.
    #[must_use]
    pub fn query(&self) -> EventQuery {
        let mut watches = self.all.values().map(|watcher| &watcher.watch);
        let with_previous = watches.clone().any(|watch| watch.with_previous);
        let first = watches.next().map(|watch| watch.range.clone()).unwrap_or_default();
        EventQuery { from: self.next, range: watches.fold(first, |all, watch| all.span(&watch.range)), with_previous }
    }

    /// Takes all events from the position of the stream up to the revision `next`, each as its key, its revision and whether it is a
    /// deletion. Earlier events may precede them. Returns the indices of the events that each watcher gets.
    pub fn dispatch<'e>(
        &mut self,
        events: impl Iterator<Item = (&'e [u8], u64, bool)>,
        next: u64,
    ) -> BTreeMap<i64, Vec<usize>> {
        let mut selected = BTreeMap::<i64, Vec<usize>>::new();
        for (index, (key, revision, is_deletion)) in events.enumerate().filter(|(_, event)| event.1 >= self.next) {
            for id in self.by_key.get(key).into_iter().flatten().chain(&self.of_ranges) {
                let Some(watcher) = self.all.get_mut(id) else { continue };
                let is_skipped = if is_deletion { watcher.watch.skips_deletions } else { watcher.watch.skips_puts };
                if revision >= watcher.next && !is_skipped && watcher.watch.range.contains(key) {
                    watcher.is_idle = false;
                    selected.entry(*id).or_default().push(index);
                }
            }
        }
        self.next = self.next.max(next);
        selected
    }

    /// Continues at a revision, since earlier events are not available. Returns the watchers that need them, which the caller must cancel.
    pub fn skip_to(&mut self, revision: u64) -> Vec<i64> {
        let is_behind = |watcher: &Watcher| watcher.next.max(self.next) < revision;
        let ids: Vec<i64> = self.all.iter().filter(|(_, watcher)| is_behind(watcher)).map(|(id, _)| *id).collect();
        self.next = self.next.max(revision);
        ids
    }

    /// Returns the revision up to which all watchers have their events. Returns none without watchers, and while one of them is ahead
    /// of that revision: its client would resume too early.
    #[must_use]
    pub fn progress(&self) -> Option<u64> {
        let is_reached = self.all.values().all(|watcher| watcher.has_reached(self.next));
        self.next_revision().filter(|_| is_reached).map(|next| next - 1)
    }

    /// Ends a period. Returns the watchers that get a notification, and its revision.
    pub fn end_period(&mut self) -> (Vec<i64>, u64) {
        let mut ids = Vec::new();
        for (id, watcher) in &mut self.all {
            let was_idle = core::mem::replace(&mut watcher.is_idle, true);
            ids.extend((was_idle && watcher.watch.wants_progress && watcher.has_reached(self.next)).then_some(*id));
        }
        (ids, self.next.saturating_sub(1))
    }
}

impl Watcher {
    fn has_reached(&self, next: u64) -> bool {
        self.watch.start < next && self.next <= next
    }
}
