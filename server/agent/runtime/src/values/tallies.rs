//! Counts the ranges that callers want to delete, beside the log. Counts take turns, so that reads go on. A count outlasts
//! the attempt that began it.

use std::{
    collections::HashMap,
    io,
    sync::{Arc, Mutex},
    time::Duration,
};

use quorate_agent_host::lock;
use quorate_core::values::{PathRange, Query, Tally};
use quorate_values::Store;
use tokio::{sync::watch, time::timeout};

use super::{local::read_error, read_blocking};
use crate::requests::{Obstacle, RequestError};

/// Time for which one attempt waits. Latest reads would wait for an attempt that takes as long as the log's lease (D9).
const ATTEMPT_TIME: Duration = Duration::from_millis(100);
/// Time for which a result waits for the next attempt.
const RETENTION: Duration = Duration::from_secs(10);
/// Number of values whose deletion always fits into the history.
const SMALL_RANGE: u32 = 1000;
const COUNTING: RequestError = RequestError::NotDone(Obstacle::Counting);

type Count = Result<Option<Tally>, RequestError>;

/// The counts that are under way, or that no attempt has taken yet.
#[derive(Clone, Debug, Default)]
pub struct Tallies {
    counts: Arc<Mutex<HashMap<PathRange, watch::Receiver<Count>>>>,
    turn: Arc<tokio::sync::Mutex<()>>,
}

impl Tallies {
    /// Returns the tally of a range; none if it is small. Fails with [`Obstacle::Counting`] until it is known.
    pub async fn take(&self, store: &Store, range: &PathRange) -> Count {
        let mut count = lock(&self.counts).entry(range.clone()).or_insert_with(|| self.begin(store, range)).clone();
        let _ = timeout(ATTEMPT_TIME, count.wait_for(|count| *count != Err(COUNTING))).await;
        let result = count.borrow().clone();
        if result != Err(COUNTING) {
            lock(&self.counts).remove(range);
        }
        result
    }

    async fn count(&self, store: Store, range: PathRange) -> io::Result<Option<Tally>> {
        let query = Query { range: range.clone(), count: SMALL_RANGE, paths_only: true, ..Query::default() };
        if !read_blocking(&store, move |store| store.view()?.page(&query)).await?.is_ok_and(|page| page.more) {
            return Ok(None);
        }
        let _turn = self.turn.lock().await;
        read_blocking(&store, move |store| store.view()?.tally(&range)).await
    }

    fn begin(&self, store: &Store, range: &PathRange) -> watch::Receiver<Count> {
        let ((result, receiver), tallies) = (watch::channel(Err(COUNTING)), self.clone());
        let (store, range) = (store.clone(), range.clone());
        tokio::spawn(async move {
            let count = tallies.count(store, range.clone()).await;
            result.send_modify(|result| *result = count.map_err(read_error));
            if timeout(RETENTION, result.closed()).await.is_err() {
                lock(&tallies.counts).remove(&range);
            }
        });
        receiver
    }
}
