//! Continuous linearizable reads from etcd members; the counterpart of the probe that polls Quorate's agents for
//! quorum.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};

use super::{Api, Members, REQUEST_PAUSE};

/// Timeout of a read, after which the next read starts.
const READ_TIMEOUT: Duration = Duration::from_millis(100);

/// One reader for each selected member. The readers end when this value is dropped.
pub(crate) struct Readers {
    gaps: Vec<Arc<Mutex<Gap>>>,
    _tasks: JoinSet<()>,
}

/// Tracks the time without a successful read.
struct Gap {
    last: Instant,
    longest: Duration,
}

impl Readers {
    /// Starts a reader for each of the `indices` members.
    pub(crate) fn start(members: &Members, indices: &[usize]) -> Self {
        let mut tasks = JoinSet::new();
        let reader = |&member: &usize| {
            let gap = Arc::new(Mutex::new(Gap { last: Instant::now(), longest: Duration::ZERO }));
            tasks.spawn(read(Api::new(members.api(member)), gap.clone()));
            gap
        };
        Self { gaps: indices.iter().map(reader).collect(), _tasks: tasks }
    }

    /// Returns the longest time for which any member answered no read, since the previous call. Includes gaps that are
    /// still open.
    pub(crate) fn longest_gap(&self) -> Duration {
        let gaps = self.gaps.iter().map(|gap| {
            let mut gap = gap.lock().unwrap_or_else(PoisonError::into_inner);
            std::mem::take(&mut gap.longest).max(gap.last.elapsed())
        });
        gaps.max().unwrap_or_default()
    }
}

async fn read(mut api: Api, gap: Arc<Mutex<Gap>>) {
    loop {
        if let Ok(Ok(_)) = timeout(READ_TIMEOUT, api.read("quorum")).await {
            let mut gap = gap.lock().unwrap_or_else(PoisonError::into_inner);
            gap.longest = gap.longest.max(gap.last.elapsed());
            gap.last = Instant::now();
        }
        sleep(REQUEST_PAUSE).await;
    }
}
