//! Storage of the seat in the durable values of its cluster. The seat can write only while its agent leads.
//!
//! Each change is conditional on the current grant. So a former leader changes nothing, however late its last change
//! arrives.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use quorate_agent_runtime::{
    consensus::Values,
    driver::Leadership,
    requests::{self, Response, ValuesRequest, ValuesResponse},
};
use quorate_core::{
    types::Path,
    values::{Edit as Change, Outcome, PathRange, Query, ValuesChange},
};
use quorate_paged_store::{Edit, PageBackend};
use tokio::{runtime::Handle as Runtime, task::block_in_place, time::sleep};
use tokio_util::sync::CancellationToken;

/// Pause before the retry of a change whose outcome is unknown.
const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// Number of paths that are listed in one request.
const PAGE_SIZE: u32 = 4096;
const FULL_ERROR: &str = "the cluster has no room for more durable values";

/// Access to the durable values of a cluster, for one term of leadership.
#[derive(Clone, Debug)]
pub struct FencedStore {
    values: Values,
    leadership: Leadership,
    runtime: Runtime,
    /// Cancelled when the agent stops.
    cancel: CancellationToken,
    /// Whether a write has failed. No further write follows a failure.
    has_failed: Arc<AtomicBool>,
}

impl FencedStore {
    /// Opens the values for this term of leadership. Waits until all changes that were confirmed earlier are applied
    /// here.
    ///
    /// # Errors
    /// Fails if the leadership ends first.
    pub async fn open(
        values: Values,
        leadership: Leadership,
        runtime: Runtime,
        cancel: CancellationToken,
    ) -> io::Result<Self> {
        let store = Self { values, leadership, runtime, cancel, has_failed: Arc::default() };
        // An empty change is applied after all earlier changes.
        store.change(Vec::new()).await?;
        Ok(store)
    }

    /// Waits until the agent leads. The next leader changes the values, so later reads may be inconsistent.
    fn wait_for_leadership(&self) -> io::Result<()> {
        if self.leadership.is_active() {
            return Ok(());
        }
        self.block_on(async { self.leadership.grant().await.map(drop).ok_or_else(leadership_ended) })
    }

    /// Blocks this thread until the work is done.
    fn block_on(&self, work: impl Future<Output = io::Result<()>>) -> io::Result<()> {
        // Files that are closed at the end write once more, from a thread that must not block.
        if self.has_failed.load(Ordering::Relaxed) || self.cancel.is_cancelled() || self.leadership.is_over() {
            return Err(leadership_ended());
        }
        // A growing database writes in the middle of a change, on a thread of its consensus.
        let result = block_in_place(|| self.runtime.block_on(work));
        self.has_failed.fetch_or(result.is_err(), Ordering::Relaxed);
        result
    }

    /// Sets and deletes values: all of them, or none if the leadership has ended.
    async fn change(&self, edits: Vec<Change>) -> io::Result<()> {
        while let Some(epoch) = self.leadership.grant().await {
            let change = ValuesChange { edits: edits.clone(), fence: Some(epoch), ..ValuesChange::default() };
            match self
                .values
                .serve(ValuesRequest::Change(requests::Change { change, held: Vec::new() }), None, None)
                .await
            {
                Ok(Response::Values(ValuesResponse::Change(outcome))) => match outcome {
                    Outcome::Done { .. } => return Ok(()),
                    // The cluster database has the next grant, which may be this agent's.
                    Outcome::Fenced => drop(self.leadership.grant_after(epoch).await),
                    Outcome::Limit(_) => return Err(io::Error::new(io::ErrorKind::StorageFull, FULL_ERROR)),
                    other => return Err(io::Error::other(format!("the values were not changed: {other:?}"))),
                },
                // The change failed, or its outcome is unknown. Retries continue until the leadership ends.
                _ => sleep(RETRY_PAUSE).await,
            }
        }
        Err(leadership_ended())
    }
}

impl PageBackend for FencedStore {
    fn get(&self, path: &str) -> io::Result<Option<Arc<[u8]>>> {
        self.wait_for_leadership()?;
        let stored = self.values.store().view()?.get(&parse_path(path)?)?;
        Ok(stored.map(|value| value.value))
    }

    fn paths(&self, prefix: &str) -> io::Result<Vec<String>> {
        self.wait_for_leadership()?;
        let (view, mut paths) = (self.values.store().view()?, Vec::<String>::new());
        loop {
            let after = paths.last().cloned().unwrap_or_default();
            let query = Query {
                range: PathRange::under(prefix),
                after,
                count: PAGE_SIZE,
                paths_only: true,
                ..Query::default()
            };
            let page = view.page(&query)?.unwrap_or_default();
            paths.extend(page.values.iter().map(|(path, _)| path.to_string()));
            if !page.more {
                return Ok(paths);
            }
        }
    }

    fn put(&self, edits: Vec<Edit>) -> io::Result<()> {
        let change = |(path, value): Edit| Ok(Change { path: parse_path(&path)?, value, lease: 0 });
        let edits = edits.into_iter().map(change).collect::<io::Result<_>>()?;
        self.block_on(self.change(edits))
    }
}

fn leadership_ended() -> io::Error {
    io::Error::new(io::ErrorKind::NotConnected, "this agent does not lead its cluster any more")
}

fn parse_path(text: &str) -> io::Result<Path> {
    Path::new(text).map_err(io::Error::other)
}
