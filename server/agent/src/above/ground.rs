//! The durable values of a cluster, as the seat of the cluster writes to them: only while its agent leads.
//!
//! Each change has the present grant as its condition. So whoever led before changes nothing any more, however late its last change comes.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use quorate_core::{
    types::Path,
    values::{Edit as Change, Outcome, PathRange, Query, ValuesChange},
};
use quorate_volume::{Edit, Shelf};
use tokio::{runtime::Handle as Runtime, task::block_in_place, time::sleep};
use tokio_util::sync::CancellationToken;

use crate::{
    consensus::Values,
    driver::Reign,
    requests::{self, Response, ValuesRequest, ValuesResponse},
};

/// Pause before a change is made again of which nobody knows whether it was.
const PAUSE: Duration = Duration::from_millis(50);
/// Paths that are looked up at once.
const PAGE: u32 = 4096;

/// The durable values of a cluster, for one reign.
#[derive(Clone, Debug)]
pub struct Ground {
    values: Values,
    reign: Reign,
    runtime: Runtime,
    /// Ends with the agent.
    cancel: CancellationToken,
    /// Whether a write has failed: there is no other one then.
    has_failed: Arc<AtomicBool>,
}

impl Ground {
    /// For this reign. Nothing is read before all that was confirmed earlier is here.
    ///
    /// # Errors
    /// When the reign ends before.
    pub async fn enter(values: Values, reign: Reign, runtime: Runtime, cancel: CancellationToken) -> io::Result<Self> {
        let ground = Self { values, reign, runtime, cancel, has_failed: Arc::default() };
        // A change that changes nothing is applied after all earlier ones.
        ground.change(Vec::new()).await?;
        Ok(ground)
    }

    /// Waits until the agent leads. Whoever leads next changes the values: what is read then may not fit together.
    fn check(&self) -> io::Result<()> {
        if self.reign.lasts() {
            return Ok(());
        }
        self.wait(async { self.reign.grant().await.map(drop).ok_or_else(over) })
    }

    /// Blocks this thread until the work is done.
    fn wait(&self, work: impl Future<Output = io::Result<()>>) -> io::Result<()> {
        // Files that are closed when all is over write once more, from a thread that must not wait.
        if self.has_failed.load(Ordering::Relaxed) || self.cancel.is_cancelled() || self.reign.is_over() {
            return Err(over());
        }
        // A database that grows writes in the middle of a change, on a thread of its consensus.
        let done = block_in_place(|| self.runtime.block_on(work));
        self.has_failed.fetch_or(done.is_err(), Ordering::Relaxed);
        done
    }

    /// Sets and deletes values: all of them, or none when the reign is over.
    async fn change(&self, edits: Vec<Change>) -> io::Result<()> {
        while let Some(epoch) = self.reign.grant().await {
            let change = ValuesChange { edits: edits.clone(), fence: Some(epoch), ..ValuesChange::default() };
            match self.values.serve(ValuesRequest::Change(requests::Change { change, held: Vec::new() }), None).await {
                Ok(Response::Values(ValuesResponse::Change(outcome))) => match outcome {
                    Outcome::Done { .. } => return Ok(()),
                    // The cluster database has the next grant, which may be this agent's.
                    Outcome::Fenced => drop(self.reign.grant_after(epoch).await),
                    Outcome::Limit(_) => {
                        return Err(io::Error::new(
                            io::ErrorKind::StorageFull,
                            "the cluster has no room for more durable values",
                        ));
                    }
                    other => return Err(io::Error::other(format!("the values were not changed: {other:?}"))),
                },
                // Whether it was made is not known, or it was not: the next try decides, or the end of the reign.
                _ => sleep(PAUSE).await,
            }
        }
        Err(over())
    }
}

impl Shelf for Ground {
    fn get(&self, path: &str) -> io::Result<Option<Arc<[u8]>>> {
        self.check()?;
        let found = self.values.store().view()?.get(&path_of(path)?)?;
        Ok(found.map(|value| value.value))
    }

    fn paths(&self, prefix: &str) -> io::Result<Vec<String>> {
        self.check()?;
        let (view, mut found) = (self.values.store().view()?, Vec::<String>::new());
        loop {
            let after = found.last().cloned().unwrap_or_default();
            let query =
                Query { range: PathRange::under(prefix), after, count: PAGE, paths_only: true, ..Query::default() };
            let page = view.page(&query)?.unwrap_or_default();
            found.extend(page.values.iter().map(|(path, _)| path.to_string()));
            if !page.more {
                return Ok(found);
            }
        }
    }

    fn put(&self, edits: Vec<Edit>) -> io::Result<()> {
        let change = |(path, value): Edit| Ok(Change { path: path_of(&path)?, value, lease: 0 });
        let edits = edits.into_iter().map(change).collect::<io::Result<_>>()?;
        self.wait(self.change(edits))
    }
}

fn over() -> io::Error {
    io::Error::new(io::ErrorKind::NotConnected, "this agent does not lead its cluster any more")
}

fn path_of(text: &str) -> io::Result<Path> {
    Path::new(text).map_err(io::Error::other)
}
