//! The limits, and the requests that reach them.

use std::{any::Any, time::Duration};

use anyhow::{Context, Result};
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate::{Client, ClientOptions, Error, Reason, Session, SessionOptions};
use quorate_proto::v1::{
    BarrierPlan, ChangeValuesRequest, LockClaim, NameMode, ValueEdit, WatchValuesRequest, barrier_plan::Parties,
    value_edit::Edit, value_service_client::ValueServiceClient,
};
use quorate_tests::{Cluster, lock_claim};
use tokio::time::{sleep, timeout};
use tonic::{Code, Status, transport::Channel};

const HOUR: Duration = Duration::from_hours(1);
/// Time after which a call that was not refused counts as waiting.
const REFUSAL_TIME: Duration = Duration::from_secs(10);
/// Time between two calls that wait.
const ARRIVAL_INTERVAL: Duration = Duration::from_micros(500);
/// Number of connections among which the load is spread.
const CONNECTIONS: usize = 30;
/// Number of values in a transaction.
const BATCH: usize = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Limit {
    Values,
    ValueBytes,
    Leases,
    Sessions,
    IdleSessions,
    Names,
    NameBytes,
    Holders,
    Queue,
    Participants,
    Watchers,
    Connections,
    Calls,
}

/// An item that lasts as long as this value.
type Item = Box<dyn Any + Send>;

/// The clients of a load.
pub(super) struct Load {
    limit: Limit,
    endpoint: String,
    clients: Vec<Client>,
    /// Connections to the first agent.
    channels: Vec<Channel>,
    sessions: Vec<Session>,
}

impl Limit {
    /// Returns the name, and the number of items that the limit allows. Idle sessions have a quarter of that, since two cores
    /// cannot keep more than the limit alive together with their clients.
    pub(super) fn description(self) -> (&'static str, usize) {
        match self {
            Self::Values => ("values, in hundreds", 10_000),
            Self::ValueBytes => ("MiB of values", 2048),
            Self::Leases => ("leases", 100_000),
            Self::Sessions => ("sessions", 100_000),
            Self::IdleSessions => ("idle sessions", 25_000),
            Self::Names => ("names", 200_000),
            Self::NameBytes => ("names of 64 KiB", 4096),
            Self::Holders => ("holders of a lock", 10_000),
            Self::Queue => ("waiters at a lock", 10_000),
            Self::Participants => ("participants of a barrier", 10_000),
            Self::Watchers => ("watchers", 10_000),
            Self::Connections => ("connections", 1000),
            Self::Calls => ("writes at once on a connection", 10_000),
        }
    }

    /// Returns the number of requests that are sent at once.
    fn concurrency(self) -> usize {
        match self {
            Self::Values | Self::ValueBytes => 8,
            Self::Queue | Self::Participants | Self::Calls => usize::MAX,
            _ => 64,
        }
    }
}

impl Load {
    pub(super) async fn prepare(limit: Limit, cluster: &Cluster, attempts: usize) -> Result<Self> {
        let connect = |number: usize| Client::new(ClientOptions::new([cluster.agents()[number % 3].api()]));
        let clients: Vec<_> = (0..CONNECTIONS).map(connect).collect::<Result<_, _>>()?;
        let session_count = match limit {
            Limit::Names | Limit::NameBytes => CONNECTIONS * 2,
            Limit::Holders | Limit::Queue | Limit::Participants => attempts,
            _ => 0,
        };
        let open = |number: usize| clients[number % CONNECTIONS].open_session(SessionOptions::new().ttl(HOUR));
        let sessions = stream::iter(0..session_count).map(open).buffered(64).try_collect().await?;
        let first = &cluster.agents()[0];
        let channels = (0..CONNECTIONS).map(|_| first.channel()).collect();
        Ok(Self { limit, endpoint: first.api().to_owned(), clients, channels, sessions })
    }

    /// Tries to add this many items, and returns those that were accepted. Any other refusal than `LIMIT_REACHED` is an error.
    pub(super) async fn run(&self, attempts: usize) -> Result<Vec<Item>> {
        let results = stream::iter(0..attempts).map(|number| self.add(number));
        let accepted = results.buffer_unordered(self.limit.concurrency()).filter_map(async |result| match result {
            Err(error) if is_limit(&error) => None,
            result => Some(result),
        });
        accepted.try_collect().await
    }

    /// Deletes all values of the load.
    pub(super) async fn delete_values(&self) -> Result<()> {
        Ok(self.clients[0].delete_prefix("items/").await.map(drop)?)
    }

    async fn add(&self, number: usize) -> Result<Item> {
        let (client, path) = (&self.clients[number % CONNECTIONS], format!("items/{number:07}"));
        let session = || self.sessions[number % self.sessions.len()].clone();
        match self.limit {
            Limit::Values => {
                let edit = |index| ValueEdit { path: format!("{path}/{index}"), edit: Some(Edit::Put(vec![0; 256])) };
                let edits = (0..BATCH).map(edit).collect();
                client.change_values(ChangeValuesRequest { edits, ..<_>::default() }).await?;
            }
            Limit::ValueBytes => drop(client.put_value(&path, vec![1; (1 << 20) - path.len()]).await?),
            Limit::Leases => drop(client.grant_lease(HOUR).await?),
            Limit::Sessions => return Ok(Box::new(client.open_session(SessionOptions::new().ttl(HOUR)).await?)),
            Limit::IdleSessions => return Ok(Box::new(client.open_session(SessionOptions::new()).await?)),
            Limit::Names => drop(session().bind(&path, [0; 256]).await?),
            Limit::NameBytes => drop(session().bind(&path, vec![1; 64 << 10]).await?),
            Limit::Holders => {
                session().acquire(LockClaim { mode: NameMode::Shared.into(), ..lock_claim("lock") }).await?;
            }
            Limit::Queue => {
                let session = session();
                return accepted(number, async move { session.acquire(lock_claim("lock")).await }).await;
            }
            Limit::Participants => {
                let (session, parties) = (session(), Some(Parties::Count(self.limit.description().1 as u32)));
                let plan = BarrierPlan { parties, ..<_>::default() };
                return accepted(number, async move { session.enter_barrier("barrier", plan).await }).await;
            }
            Limit::Watchers => {
                // The SDK would wait until there is room.
                let mut stub = ValueServiceClient::new(self.channels[number % CONNECTIONS].clone());
                let mut watch =
                    stub.watch_values(WatchValuesRequest { prefix: path, ..<_>::default() }).await?.into_inner();
                watch.message().await?.context("no snapshot")?;
                return Ok(Box::new(watch));
            }
            Limit::Connections => {
                let client = Client::new(ClientOptions::new([&self.endpoint]).rounds(1))?;
                client.value("bystander").await?;
                return Ok(Box::new(client));
            }
            Limit::Calls => drop(self.clients[0].put_value(&path, [0; 256]).await?),
        }
        Ok(Box::new(()))
    }
}

fn is_limit(error: &anyhow::Error) -> bool {
    error.downcast_ref::<Error>().and_then(Error::reason) == Some(&Reason::LimitReached)
        || error.downcast_ref::<Status>().is_some_and(|status| status.code() == Code::ResourceExhausted)
}

/// Starts a call that may wait for long, and returns its early failure.
async fn accepted<T: Send + 'static>(
    number: usize,
    call: impl Future<Output = Result<T, Error>> + Send + 'static,
) -> Result<Item> {
    sleep(ARRIVAL_INTERVAL * number as u32).await;
    if let Ok(result) = timeout(REFUSAL_TIME, tokio::spawn(call)).await {
        result??;
    }
    Ok(Box::new(()))
}
