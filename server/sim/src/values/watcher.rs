//! A simulated client that fills a cache from a watch, as the schema prescribes.

use quorate_core::values::{Feed, FeedMessage, Query};

use super::{
    check::{CheckResult, Checker, State, ensure},
    cluster::{COPIES, Cluster},
};
use crate::rng::Rng;

pub struct Watcher {
    prefix: &'static str,
    copy: usize,
    feed: Feed,
    /// Messages since the last cursor.
    buffered: Vec<FeedMessage>,
    cursor: Option<u64>,
    cache: State,
    /// The last log index of the copy. A stream ends when its agent restarts.
    applied: u64,
}

impl Watcher {
    pub fn new(prefix: &'static str) -> Self {
        Self {
            prefix,
            copy: 0,
            feed: Feed::new(prefix.into(), None, None),
            buffered: Vec::new(),
            cursor: None,
            cache: State::new(),
            applied: 0,
        }
    }

    /// Ends the stream if its agent has restarted.
    pub fn check_agent(&mut self, rng: &mut Rng, cluster: &Cluster) {
        if cluster.usage(self.copy).applied < self.applied {
            self.reconnect(rng, cluster);
        }
    }

    pub fn reconnect(&mut self, rng: &mut Rng, cluster: &Cluster) {
        self.cursor = self.cursor.filter(|_| rng.chance(0.7));
        (self.copy, self.feed, self.buffered) =
            (rng.below(COPIES), Feed::new(self.prefix.into(), None, self.cursor), Vec::new());
        self.applied = cluster.usage(self.copy).applied;
    }

    pub fn step(&mut self, rng: &mut Rng, cluster: &Cluster, checker: &mut Checker) -> CheckResult {
        self.applied = cluster.usage(self.copy).applied;
        let (at, was_current) = (self.feed.revision(), self.buffered.is_empty() && self.feed.query().is_none());
        match self.feed.query() {
            Some(query) => self.feed.on_page(cluster.read(self.copy, &Query { count: 2, ..query })),
            None => self.feed.on_changes(at, cluster.since(self.copy, at, rng.below(9000)), |_| true, rng.chance(0.2)),
        }
        while let Some((message, cursor)) = self.feed.pop() {
            if rng.chance(0.04) {
                self.reconnect(rng, cluster);
                return Ok(());
            }
            if matches!(message, FeedMessage::Snapshot { first: true, .. }) {
                self.buffered.clear();
            }
            self.buffered.push(message);
            cursor.map_or(Ok(()), |cursor| self.apply(cursor, checker))?;
        }
        ensure(!was_current || self.buffered.is_empty(), "C4", || {
            format!("a transaction after revision {at} has no cursor")
        })
    }

    fn apply(&mut self, cursor: u64, checker: &mut Checker) -> CheckResult {
        for message in self.buffered.drain(..) {
            match message {
                FeedMessage::Snapshot { page, first } => {
                    self.cache.retain(|_, _| !first);
                    self.cache.extend(page.values);
                    self.cursor = None;
                }
                FeedMessage::Change(changed) => {
                    ensure(Some(changed.revision) > self.cursor, "C4", || {
                        format!("revision {} came twice", changed.revision)
                    })?;
                    self.cache.remove(&changed.path);
                    self.cache.extend(changed.value.clone().map(|value| (changed.path.clone(), value)));
                }
                FeedMessage::Bookmark => {}
            }
        }
        self.cursor = Some(cursor);
        checker.check_read("C4", self.prefix, cursor, &Vec::from_iter(self.cache.clone()))
    }
}
