//! The driver for the Rust clients of Quorate and etcd. `how.md` describes its protocol.

use std::{io::stdin, sync::Arc, time::Duration};

use anyhow::{Context, Result, ensure};
use futures_util::{StreamExt, future::try_join_all};
use quorate::{ClientOptions, Session, SessionOptions, ValueWatchOptions};
use quorate_proto::v1::{LockClaim, watch_values_response::Message};
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep_until},
};

use super::job::{Job, Protocol, Work};
use crate::etcd::Api;

/// Time to live of an etcd lease in seconds, which no job outlasts.
const LEASE_SECONDS: i64 = 60;

#[derive(Clone)]
enum Client {
    Quorate(quorate::Client),
    Etcd(Api),
}

/// The request that a client repeats.
#[derive(Clone)]
enum Request {
    Write(Client),
    Read(Client),
    List(Client),
    Lock(Session),
    EtcdLock(Api, i64),
    /// A write, and the wait for a permit from each watcher.
    FanOut(Client, Arc<Semaphore>),
}

/// Executes the job on standard input.
///
/// # Errors
/// When a request fails.
pub(crate) async fn drive() -> Result<()> {
    let read_line = || stdin().lines().next().context("no input")?.context("no input");
    let job: Arc<Job> = Arc::new(serde_json::from_str(&read_line()?)?);
    let endpoints = job.endpoints.iter().cycle().take(job.clients);
    let clients: Vec<Client> = endpoints.map(|endpoint| Client::new(job.api, endpoint)).collect::<Result<_>>()?;
    let mut requests = Vec::new();
    for index in 0..if job.work == Work::Watch { 1 } else { job.clients } {
        let path = format!("{}{index}", job.prefix);
        requests.push((Request::prepare(&job, &clients[index..], &path).await?, path));
    }
    let pause = || {
        println!();
        read_line()
    };
    repeat(&job, &requests, job.warm_up).await?;
    pause()?;
    let latencies = repeat(&job, &requests, job.seconds).await?;
    pause()?;
    for (request, _) in requests {
        if let Request::Lock(session) = request {
            session.close().await?;
        }
    }
    println!("{}", serde_json::to_string(&latencies)?);
    Ok(())
}

/// Runs each request in a task of its own, and returns all latencies in seconds.
async fn repeat(job: &Arc<Job>, requests: &[(Request, String)], seconds: f64) -> Result<Vec<f64>> {
    let end = Instant::now() + Duration::from_secs_f64(seconds);
    let tasks = requests.iter().cloned().map(|(mut request, path)| {
        let job = job.clone();
        tokio::spawn(async move {
            let mut latencies = Vec::new();
            while let Some(start) = Some(Instant::now()).filter(|now| *now < end) {
                request.send(&job, &path).await?;
                latencies.push(start.elapsed().as_secs_f64());
                if job.interval > 0.0 {
                    sleep_until(start + Duration::from_secs_f64(job.interval)).await;
                }
            }
            Ok(latencies)
        })
    });
    Ok(try_join_all(tasks).await?.into_iter().collect::<Result<Vec<_>>>()?.concat())
}

impl Request {
    /// Prepares the request of the first client. Watchers use all clients.
    async fn prepare(job: &Job, clients: &[Client], path: &str) -> Result<Self> {
        let mut client = clients[0].clone();
        Ok(match job.work {
            Work::Write => Self::Write(client),
            Work::Read => client.put(path, job.bytes).await.map(|()| Self::Read(client))?,
            Work::List => {
                for item in 0..job.items {
                    client.put(&format!("{path}/{item}"), job.bytes).await?;
                }
                Self::List(client)
            }
            Work::Lock => match client {
                Client::Quorate(sdk) => Self::Lock(sdk.open_session(SessionOptions::new()).await?),
                Client::Etcd(mut api) => api.grant(LEASE_SECONDS).await.map(|lease| Self::EtcdLock(api, lease))?,
            },
            Work::Watch => {
                let changes = Arc::new(Semaphore::new(0));
                for watcher in clients.iter().cycle().take(job.items) {
                    watcher.clone().watch(path, changes.clone()).await?;
                }
                Self::FanOut(client, changes)
            }
        })
    }

    async fn send(&mut self, job: &Job, path: &str) -> Result<()> {
        match self {
            Self::Write(client) => client.put(path, job.bytes).await?,
            Self::Read(client) => ensure!(client.get(path).await? == Some(job.bytes), "a read has another value"),
            Self::List(client) => ensure!(client.list(&format!("{path}/")).await? == job.items, "a list is incomplete"),
            Self::Lock(session) => {
                session.acquire(LockClaim { path: path.into(), ..LockClaim::default() }).await?;
                session.release(path).await?;
            }
            Self::EtcdLock(api, lease) => {
                let key = api.lock(path, *lease).await?;
                api.unlock(key).await?;
            }
            Self::FanOut(client, changes) => {
                client.put(path, job.bytes).await?;
                changes.acquire_many(job.items.try_into()?).await?.forget();
            }
        }
        Ok(())
    }
}

impl Client {
    fn new(protocol: Protocol, endpoint: &str) -> Result<Self> {
        Ok(match protocol {
            Protocol::Quorate => Self::Quorate(quorate::Client::new(ClientOptions::new([endpoint]))?),
            Protocol::Etcd => Self::Etcd(Api::new(&format!("http://{endpoint}"))),
        })
    }

    async fn put(&mut self, path: &str, bytes: usize) -> Result<()> {
        let value = "x".repeat(bytes);
        match self {
            Self::Quorate(sdk) => drop(sdk.put_value(path, value).await?),
            Self::Etcd(api) => api.put(path, &value).await?,
        }
        Ok(())
    }

    /// Returns the length of the latest value.
    async fn get(&mut self, path: &str) -> Result<Option<usize>> {
        Ok(match self {
            Self::Quorate(sdk) => sdk.value(path).await?.map(|found| found.value.len()),
            Self::Etcd(api) => api.read(path).await?.map(|value| value.len()),
        })
    }

    /// Returns the number of values that it has read.
    async fn list(&mut self, prefix: &str) -> Result<usize> {
        Ok(match self {
            Self::Quorate(sdk) => sdk.values(prefix).await?.values.len(),
            Self::Etcd(api) => api.list(prefix).await?.len(),
        })
    }

    /// Returns when the watch has begun, and then adds a permit for each change.
    async fn watch(self, path: &str, changes: Arc<Semaphore>) -> Result<()> {
        match self {
            Self::Quorate(sdk) => {
                let mut watch = sdk.watch_values(ValueWatchOptions::new(path))?;
                watch.next().await.context("no snapshot")??;
                tokio::spawn(async move {
                    while let Some(Ok(response)) = watch.next().await {
                        changes.add_permits(matches!(response.message, Some(Message::Put(_))).into());
                    }
                });
            }
            Self::Etcd(mut api) => {
                let mut watch = api.watch(path).await?;
                tokio::spawn(async move {
                    while let Ok(events) = watch.next().await {
                        changes.add_permits(events.len());
                    }
                });
            }
        }
        Ok(())
    }
}
