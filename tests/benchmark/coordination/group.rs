//! A three-member cluster of Quorate or etcd, and clients that use each system the way its users would.

use std::time::Duration;

use futures_util::StreamExt;
use quorate::{
    Client as Sdk, ClientOptions, NameWatchOptions, Session, SessionOptions, Watch as SdkWatch,
    v1::{self, BarrierPlan, LockClaim, barrier_plan::Parties, watch_names_response::Message},
};
use quorate_tests::{Cluster, Plan};

use super::measure::System;
use crate::etcd::{Api, Members, Watch as EtcdWatch};

/// Maximum number of connections that the clients share.
const MAX_CONNECTIONS: usize = 64;
/// Session lifetime, long enough not to matter. Quorate's clients send keep-alives; etcd's need none within a run.
const TTL: Duration = Duration::from_secs(600);

/// A cluster that runs until this value is dropped.
pub(super) enum Group {
    Quorate(Cluster, String),
    Etcd(Members, usize),
}

impl Group {
    pub(super) async fn start(system: System, size: usize) -> Result<Self, String> {
        match system {
            System::Quorate => {
                let cluster = Plan::new(size).with_quorum().start();
                cluster.quorum_all().await;
                let holder = cluster.primary().await;
                Ok(Self::Quorate(cluster, holder))
            }
            System::Etcd => {
                let members = Members::start(size)?;
                let leader = members.leader().await?;
                Ok(Self::Etcd(members, leader))
            }
            System::ZooKeeper => Err("is measured by a program of its own".to_owned()),
        }
    }

    /// Returns the endpoints of the members, the leader's first.
    pub(super) fn endpoints(&self) -> Vec<String> {
        match self {
            Self::Quorate(cluster, holder) => cluster.endpoints(holder),
            Self::Etcd(members, leader) => {
                (0..members.len()).map(|n| members.api((leader + n) % members.len()).to_owned()).collect()
            }
        }
    }

    /// Connects to a member; member 0 is the leader.
    pub(super) fn connect(&self, member: usize) -> Result<Connection, String> {
        let endpoint = self.endpoints().into_iter().cycle().nth(member).unwrap_or_default();
        match self {
            Self::Quorate(..) => {
                let client = Sdk::new(ClientOptions::new([endpoint])).map_err(|error| error.to_string())?;
                Ok(Connection::Quorate(client))
            }
            Self::Etcd(..) => Ok(Connection::Etcd(Api::new(&endpoint))),
        }
    }

    /// Creates a client of a member, with its own connection.
    pub(super) async fn client(&self, member: usize) -> Result<Client, String> {
        self.connect(member)?.session(TTL).await
    }

    /// Creates `count` clients, spread over all members and at most `MAX_CONNECTIONS` connections.
    pub(super) async fn clients(&self, count: usize) -> Result<Vec<Client>, String> {
        let connections: Vec<_> = (0..count.min(MAX_CONNECTIONS)).map(|n| self.connect(n)).collect::<Result<_, _>>()?;
        let mut clients = Vec::new();
        for connection in connections.iter().cycle().take(count) {
            clients.push(connection.session(TTL).await?);
        }
        Ok(clients)
    }
}

/// Connection to one member.
#[derive(Clone)]
pub(super) enum Connection {
    Quorate(Sdk),
    Etcd(Api),
}

impl Connection {
    pub(super) async fn session(&self, ttl: Duration) -> Result<Client, String> {
        match self {
            Self::Quorate(sdk) => {
                let session = sdk.open_session(SessionOptions::new().ttl(ttl)).await;
                Ok(Client::Quorate(session.map_err(|error| error.to_string())?))
            }
            Self::Etcd(api) => {
                let mut api = api.clone();
                let seconds = i64::try_from(ttl.as_secs()).unwrap_or(i64::MAX);
                let lease = api.grant(seconds).await.map_err(|error| error.to_string())?;
                Ok(Client::Etcd(api, lease))
            }
        }
    }

    /// Watches the paths that begin with `prefix`. The watch is established on return.
    pub(super) async fn watch(&self, prefix: &str) -> Result<Watch, String> {
        match self {
            Self::Quorate(sdk) => {
                let watch = sdk.watch_names(NameWatchOptions::new(prefix)).map_err(|error| error.to_string())?;
                let mut watch = Watch::Quorate(watch);
                // Skip the snapshot.
                watch.next().await?;
                Ok(watch)
            }
            Self::Etcd(api) => {
                let watch = api.clone().watch(prefix).await.map_err(|error| error.to_string())?;
                Ok(Watch::Etcd(Box::new(watch)))
            }
        }
    }
}

/// A watch of names or keys.
pub(super) enum Watch {
    Quorate(SdkWatch<v1::WatchNamesResponse>),
    Etcd(Box<EtcdWatch>),
}

impl Watch {
    /// Returns the next changes: names or keys, and whether each was removed. Empty for a message without changes.
    pub(super) async fn next(&mut self) -> Result<Vec<(String, bool)>, String> {
        match self {
            Self::Etcd(watch) => watch.next().await.map_err(|error| error.to_string()),
            Self::Quorate(watch) => {
                let response = watch.next().await.ok_or("the watch ended")?.map_err(|error| error.to_string())?;
                Ok(match response.message {
                    Some(Message::Bound(bound)) => vec![(bound.path, false)],
                    Some(Message::Unbound(unbound)) => {
                        vec![(unbound.binding.map(|binding| binding.path).unwrap_or_default(), true)]
                    }
                    _ => Vec::new(),
                })
            }
        }
    }
}

/// A client with a session, or a lease.
#[derive(Clone)]
pub(super) enum Client {
    Quorate(Session),
    Etcd(Api, i64),
}

/// Key that releases a lock.
pub(super) struct LockKey(Vec<u8>);

impl Client {
    pub(super) async fn lock(&mut self, path: &str) -> Result<LockKey, String> {
        match self {
            Self::Quorate(session) => {
                let claim = LockClaim { path: path.to_owned(), ..LockClaim::default() };
                session.acquire(claim).await.map(|_| LockKey(Vec::new())).map_err(|error| error.to_string())
            }
            Self::Etcd(api, lease) => api.lock(path, *lease).await.map(LockKey).map_err(|error| error.to_string()),
        }
    }

    pub(super) async fn unlock(&mut self, path: &str, held: LockKey) -> Result<(), String> {
        match self {
            Self::Quorate(session) => session.release(path).await.map(drop).map_err(|error| error.to_string()),
            Self::Etcd(api, _) => api.unlock(held.0).await.map_err(|error| error.to_string()),
        }
    }

    /// Binds a name exclusively.
    pub(super) async fn bind(&mut self, path: &str, value: &str) -> Result<(), String> {
        match self {
            Self::Quorate(session) => session.bind(path, value).await.map(drop).map_err(|error| error.to_string()),
            Self::Etcd(api, lease) => match api.put_if_absent(path, value, *lease).await {
                Ok(true) => Ok(()),
                Ok(false) => Err(format!("{path} is there already")),
                Err(error) => Err(error.to_string()),
            },
        }
    }

    /// Changes the value of a name that this client has bound.
    pub(super) async fn change(&mut self, path: &str, value: &str) -> Result<(), String> {
        match self {
            Self::Quorate(_) => self.bind(path, value).await,
            Self::Etcd(api, lease) => api.put_leased(path, value, *lease).await.map_err(|error| error.to_string()),
        }
    }

    pub(super) async fn unbind(&mut self, path: &str) -> Result<(), String> {
        match self {
            Self::Quorate(session) => session.unbind(path).await.map(drop).map_err(|error| error.to_string()),
            Self::Etcd(api, _) => api.delete(path).await.map_err(|error| error.to_string()),
        }
    }
}

/// A participant of a barrier.
pub(super) enum Party {
    Quorate(Session, BarrierPlan),
    /// etcd has no multi-party barrier. This is the usual recipe: a key for each participant, and a watch of all keys.
    Etcd {
        api: Api,
        lease: i64,
        number: usize,
        counts: Box<BarrierCounts>,
    },
}

/// Counts of the arrivals and departures that a participant has seen.
pub(super) struct BarrierCounts {
    watch: EtcdWatch,
    /// Number of participants; both counts rise by this much in each round.
    size: usize,
    arrived: usize,
    departed: usize,
}

impl Party {
    pub(super) async fn new(
        connection: &Connection,
        path: &str,
        size: usize,
        number: usize,
        double: bool,
    ) -> Result<Self, String> {
        match connection.session(TTL).await? {
            Client::Quorate(session) => {
                let parties = Some(Parties::Count(u32::try_from(size).unwrap_or(u32::MAX)));
                Ok(Self::Quorate(session, BarrierPlan { parties, is_double: double, ..BarrierPlan::default() }))
            }
            Client::Etcd(mut api, lease) => {
                let watch = api.watch(path).await.map_err(|error| error.to_string())?;
                Ok(Self::Etcd {
                    api,
                    lease,
                    number,
                    counts: Box::new(BarrierCounts { watch, size, arrived: 0, departed: 0 }),
                })
            }
        }
    }

    /// Enters the barrier, and waits until all participants have entered.
    pub(super) async fn enter(&mut self, path: &str) -> Result<(), String> {
        match self {
            Self::Quorate(session, plan) => {
                session.enter_barrier(path, plan.clone()).await.map(drop).map_err(|error| error.to_string())
            }
            Self::Etcd { api, lease, number, counts } => {
                let target = (counts.arrived / counts.size + 1) * counts.size;
                let key = format!("{path}/{number}");
                api.put_leased(&key, "", *lease).await.map_err(|error| error.to_string())?;
                counts.wait_until(|counts| counts.arrived >= target).await
            }
        }
    }

    /// Leaves the barrier, and waits until all participants have left.
    pub(super) async fn leave(&mut self, path: &str) -> Result<(), String> {
        match self {
            Self::Quorate(session, _) => session.leave_barrier(path).await.map(drop).map_err(|error| error.to_string()),
            Self::Etcd { api, number, counts, .. } => {
                let target = (counts.departed / counts.size + 1) * counts.size;
                api.delete(&format!("{path}/{number}")).await.map_err(|error| error.to_string())?;
                counts.wait_until(|counts| counts.departed >= target).await
            }
        }
    }

    /// Resets a single barrier for the next round.
    pub(super) async fn clear(&mut self, path: &str) -> Result<(), String> {
        match self {
            Self::Quorate(..) => Ok(()),
            Self::Etcd { .. } => self.leave(path).await,
        }
    }
}

impl BarrierCounts {
    async fn wait_until(&mut self, is_done: impl Fn(&Self) -> bool) -> Result<(), String> {
        while !is_done(self) {
            let changes = self.watch.next().await.map_err(|error| error.to_string())?;
            let removed = changes.iter().filter(|(_, removed)| *removed).count();
            self.departed += removed;
            self.arrived += changes.len() - removed;
        }
        Ok(())
    }
}
