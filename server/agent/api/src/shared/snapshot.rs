//! The snapshot with which a stream of sessions, names or barriers begins.
//!
//! The driver only copies the state, in constant time (L2). The parts are built from that copy while the reader takes them, and
//! the parts of all large snapshots take turns (L3).

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::{FutureExt as _, StreamExt as _, stream::BoxStream};
use quorate_agent_host::lock;
use quorate_core::{
    access::PathFilter,
    coordination::{RemainingTimes, State},
};
use tokio_util::task::AbortOnDropHandle;

use super::output::{LARGE_BYTES, OutputBudget};

/// Approximate size of a part, in bytes.
const PART_BYTES: usize = 256 * 1024;
/// Time for which a copy waits for its reader. It keeps everything in memory that has been deleted since.
const MAX_PAUSE: Duration = Duration::from_secs(30);

/// What one reader may see of the state at one moment.
#[derive(Clone, Debug)]
pub struct StateCopy {
    pub state: State,
    pub times: RemainingTimes,
    pub filter: PathFilter,
}

/// Lists the items of a snapshot, each with its approximate bytes. The stream never waits: it is one only so that it can own the copy.
pub type ListFn<T> = Arc<dyn Fn(StateCopy) -> Items<T> + Send + Sync>;

type Items<T> = BoxStream<'static, (T, usize)>;

/// A part of a snapshot.
#[derive(Debug)]
pub struct Part<T> {
    pub items: Vec<T>,
    /// Whether the snapshot begins here.
    pub first: bool,
    /// Whether another part follows.
    pub more: bool,
}

/// The parts that a reader has not taken yet.
pub struct Snapshot<T> {
    /// None once the reader has paused for too long.
    rest: Arc<Mutex<Option<Rest<T>>>>,
    expiry: Option<AbortOnDropHandle<()>>,
    is_first: bool,
}

struct Rest<T> {
    items: Items<T>,
    /// The items that are listed already, with their total bytes.
    listed: (Vec<T>, usize),
    /// The item after these, if there is one.
    next: Option<(T, usize)>,
}

impl<T> Rest<T> {
    /// Lists items up to this total, and at least one.
    fn list(&mut self, max_bytes: usize) {
        let (listed, total) = &mut self.listed;
        while let Some((item, bytes)) =
            self.next.take_if(|(_, bytes)| listed.is_empty() || *total + *bytes <= max_bytes)
        {
            listed.push(item);
            *total += bytes;
            self.next = self.items.next().now_or_never().flatten();
        }
    }
}

impl<T: Send + 'static> Snapshot<T> {
    pub fn new(mut items: Items<T>) -> Self {
        let next = items.next().now_or_never().flatten();
        let rest = Rest { items, listed: (Vec::new(), 0), next };
        Self { rest: Arc::new(Mutex::new(Some(rest))), expiry: None, is_first: true }
    }

    /// Returns the next part; none if the reader has paused for too long, and must start over. Cancel-safe.
    pub async fn next_part(&mut self, output: &OutputBudget) -> Option<Part<T>> {
        self.expiry = None;
        let is_small = self.with_rest(|rest| {
            rest.list(LARGE_BYTES / 4);
            rest.next.is_none() && rest.listed.1 < LARGE_BYTES
        })?;
        let _turn = if is_small { None } else { Some(output.turn().await) };
        let (items, more) = self.with_rest(|rest| {
            rest.list(PART_BYTES);
            (std::mem::take(&mut rest.listed).0, rest.next.is_some())
        })?;
        if more {
            let rest = Arc::clone(&self.rest);
            let expiry = tokio::time::sleep(MAX_PAUSE).map(move |()| drop(lock(&rest).take()));
            self.expiry = Some(AbortOnDropHandle::new(tokio::spawn(expiry)));
        }
        Some(Part { items, first: std::mem::take(&mut self.is_first), more })
    }

    fn with_rest<R>(&self, act: impl FnOnce(&mut Rest<T>) -> R) -> Option<R> {
        lock(&self.rest).as_mut().map(act)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn snapshot(count: usize) -> Snapshot<usize> {
        Snapshot::new(futures_util::stream::iter((0..count).map(|item| (item, 1024))).boxed())
    }

    #[tokio::test(start_paused = true)]
    async fn l3_parts_are_bounded_and_a_copy_does_not_wait_for_ever() {
        let (output, mut large) = (OutputBudget::new(0), snapshot(1000));
        for (start, first) in [(0, true), (256, false)] {
            tokio::time::sleep(MAX_PAUSE / 3 * 2).await;
            let part = large.next_part(&output).await.unwrap();
            assert_eq!((part.items, part.first, part.more), (Vec::from_iter(start..start + 256), first, true));
        }
        tokio::time::sleep(MAX_PAUSE * 2).await;
        assert!(large.next_part(&output).await.is_none());
    }

    #[tokio::test]
    async fn l3_small_snapshot_needs_no_turn() {
        let output = OutputBudget::new(0);
        let _all_turns = (output.turn().await, output.turn().await);
        let parts = [0, 3, 100].map(|count| snapshot(count).next_part(&output).now_or_never().flatten());
        assert_eq!(
            parts.map(|part| part.map(|part| (part.items.len(), part.more))),
            [Some((0, false)), Some((3, false)), None]
        );
    }
}
