//! A client that must not notice the load of others.

use std::time::{Duration, Instant};

use anyhow::Result;
use quorate::{Client, ClientOptions, Held, SessionOptions};
use quorate_tests::{Cluster, lock_claim};
use tokio::{runtime::Builder, sync::oneshot, task::JoinHandle, time::sleep};

const WRITE_INTERVAL: Duration = Duration::from_millis(50);

/// The measurements of the bystander.
#[derive(Debug, Default)]
pub(super) struct Observations {
    pub(super) slowest_write: Duration,
    /// The first failure.
    pub(super) harm: Option<String>,
}

/// The running bystander. It has a thread of its own, so that it does not wait behind the tasks of the load.
pub(super) struct Bystander {
    stop: oneshot::Sender<()>,
    thread: JoinHandle<Result<Observations>>,
}

impl Bystander {
    pub(super) async fn start(cluster: &Cluster) -> Result<Self> {
        let (options, (stop, stopped), (ready, is_ready)) =
            (ClientOptions::new([cluster.agents()[0].api()]), oneshot::channel(), oneshot::channel());
        let run = async move {
            let client = Client::new(options)?;
            let lock = client.open_session(SessionOptions::new()).await?.lock(lock_claim("bystander")).await?;
            client.put_value("bystander", "x").await?;
            let _ = ready.send(());
            Ok(observe(&client, &lock, stopped).await)
        };
        let thread = tokio::task::spawn_blocking(|| Builder::new_current_thread().enable_all().build()?.block_on(run));
        // The thread reports why it did not get ready.
        let _ = is_ready.await;
        Ok(Self { stop, thread })
    }

    pub(super) async fn finish(self) -> Result<Observations> {
        drop(self.stop);
        self.thread.await?
    }
}

async fn observe(client: &Client, lock: &Held, stopped: oneshot::Receiver<()>) -> Observations {
    let mut seen = Observations::default();
    let writes = async {
        loop {
            let start = Instant::now();
            let failure = client.put_value("bystander", "x").await.err().map(|error| error.to_string());
            seen.slowest_write = seen.slowest_write.max(start.elapsed());
            seen.harm = seen.harm.take().or(failure).or((!lock.is_valid()).then(|| "its session lapsed".to_owned()));
            sleep(WRITE_INTERVAL).await;
        }
    };
    tokio::select! {
        _ = stopped => {}
        () = writes => {}
    }
    seen
}
