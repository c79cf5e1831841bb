//! Benchmark of durable writes: each client writes sequentially, over its own connection.

use std::{
    any::Any,
    fmt,
    time::{Duration, Instant},
};

use quorate::{Client, ClientOptions};
use quorate_proto::v1::{
    GetSessionRequest, PutValueRequest, session_service_client::SessionServiceClient,
    value_service_client::ValueServiceClient,
};
use quorate_tests::Plan;
use tokio::task::JoinSet;
use tonic::{Status, transport::Channel};

use crate::{
    coordination::BareServer,
    etcd::{Api, Members},
};

/// Number of Quorate voters, and of etcd members.
const SIZE: usize = 3;
/// The warm-up lasts the measured time divided by this number.
const WARM_UP_DIVISOR: u32 = 4;
/// Key and value of every write.
const KEY: &str = "config/mode";
const VALUE: &str = "slow";

/// Store under test.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Store {
    /// Quorate through the Rust SDK, which sends its calls on a stream.
    Quorate,
    /// Quorate with a gRPC call for each write, as the other SDKs and scripts use it.
    Unary,
    Etcd,
    /// One gRPC server that answers at once and stores nothing: no store can be faster on this machine.
    Bare,
}

/// Write load.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Load {
    pub(super) clients: usize,
    /// Whether the clients write to the leader or to a follower.
    pub(super) leader: bool,
}

/// Results of one store under one load.
#[derive(Debug)]
pub(super) struct Rate {
    pub(super) store: Store,
    pub(super) load: Load,
    /// Acknowledged writes in a second.
    pub(super) per_second: f64,
    /// Latency of a write in seconds.
    pub(super) median: f64,
    pub(super) p99: f64,
}

impl Store {
    pub(super) const ALL: [Self; 4] = [Self::Quorate, Self::Etcd, Self::Unary, Self::Bare];
}

impl Load {
    pub(super) const ALL: [Self; 4] = [
        Self { clients: 1, leader: true },
        Self { clients: 1, leader: false },
        Self { clients: 64, leader: true },
        Self { clients: 64, leader: false },
    ];
}

/// Members of a store on this machine, which run until this is dropped.
pub(super) struct Group {
    pub(super) store: Store,
    /// Addresses of the leader and of a follower.
    addresses: [String; 2],
    _members: Box<dyn Any>,
}

impl Group {
    pub(super) async fn start(store: Store) -> Result<Self, String> {
        match store {
            Store::Quorate | Store::Unary => {
                let cluster = Plan::new(SIZE).with_quorum().start();
                cluster.quorum_all().await;
                let holder = cluster.primary().await;
                let other = cluster.agents().iter().find(|agent| agent.name() != holder).expect("there are three");
                let addresses = [cluster.agent(&holder), other].map(|agent| format!("http://{}", agent.api()));
                Ok(Self { store, addresses, _members: Box::new(cluster) })
            }
            Store::Etcd => {
                let members = Members::start(SIZE)?;
                let leader = members.leader().await?;
                let addresses = [leader, (leader + 1) % SIZE].map(|member| members.api(member).to_owned());
                Ok(Self { store, addresses, _members: Box::new(members) })
            }
            Store::Bare => {
                let server = BareServer::start()?;
                let addresses = [(); 2].map(|()| format!("http://{}", server.address));
                Ok(Self { store, addresses, _members: Box::new(server) })
            }
        }
    }

    /// Puts a load on the group for `time`.
    ///
    /// # Errors
    /// When a write fails.
    pub(super) async fn measure(&self, load: Load, time: Duration) -> Result<Rate, String> {
        run_write_load(self, load, time / WARM_UP_DIVISOR).await?;
        let start = Instant::now();
        let mut latencies = run_write_load(self, load, time).await?;
        let per_second = latencies.len() as f64 / start.elapsed().as_secs_f64();
        latencies.sort_unstable();
        let quantile =
            |share: f64| latencies.get((share * latencies.len() as f64) as usize).map_or(0.0, Duration::as_secs_f64);
        Ok(Rate { store: self.store, load, per_second, median: quantile(0.5), p99: quantile(0.99) })
    }

    /// Creates a client of the leader or of a follower, with its own connection.
    async fn client(&self, leader: bool) -> Result<Writer, String> {
        let address = self.addresses[usize::from(!leader)].clone();
        Ok(match self.store {
            Store::Quorate => {
                Writer::Quorate(Client::new(ClientOptions::new([address])).map_err(|error| error.to_string())?)
            }
            Store::Unary => {
                let client = ValueServiceClient::connect(address).await;
                Writer::Unary(client.map_err(|error| error.to_string())?)
            }
            Store::Etcd => Writer::Etcd(Api::new(&address)),
            Store::Bare => {
                Writer::Bare(SessionServiceClient::connect(address).await.map_err(|error| error.to_string())?)
            }
        })
    }
}

/// A client.
enum Writer {
    Quorate(Client),
    Unary(ValueServiceClient<Channel>),
    Etcd(Api),
    Bare(SessionServiceClient<Channel>),
}

impl Writer {
    /// Writes once. On return, the value is on the disks of a majority.
    async fn write(&mut self) -> Result<(), Status> {
        match self {
            Self::Quorate(client) => {
                client.put_value(KEY, VALUE).await.map(drop).map_err(|error| Status::unknown(error.to_string()))
            }
            Self::Unary(client) => {
                let request = PutValueRequest { path: KEY.into(), value: VALUE.into(), ..<_>::default() };
                client.put_value(request).await.map(drop)
            }
            Self::Etcd(api) => api.put(KEY, VALUE).await,
            Self::Bare(client) => client.get_session(GetSessionRequest::default()).await.map(drop),
        }
    }
}

/// Lets the clients of `load` write for `time`. Returns the duration of each write.
async fn run_write_load(group: &Group, load: Load, time: Duration) -> Result<Vec<Duration>, String> {
    let mut writers = Vec::new();
    for _ in 0..load.clients {
        writers.push(group.client(load.leader).await?);
    }
    let end = Instant::now() + time;
    let mut tasks: JoinSet<Result<Vec<Duration>, Status>> = JoinSet::new();
    for mut writer in writers {
        tasks.spawn(async move {
            let mut latencies = Vec::new();
            while Instant::now() < end {
                let start = Instant::now();
                writer.write().await?;
                latencies.push(start.elapsed());
            }
            Ok(latencies)
        });
    }
    let all: Result<Vec<Vec<Duration>>, Status> = tasks.join_all().await.into_iter().collect();
    all.map(|all| all.concat()).map_err(|error| format!("a write failed: {error}"))
}

impl fmt::Display for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Quorate => "Quorate",
            Self::Unary => "Quorate, unary",
            Self::Etcd => "etcd",
            Self::Bare => "bare gRPC",
        })
    }
}

impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { clients, leader } = self;
        let target = if *leader { "the leader" } else { "another member" };
        write!(f, "{clients} at {target}")
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { store, load, per_second, median, p99 } = self;
        let (median, p99) = (1e3 * median, 1e3 * p99);
        write!(f, "{store}, {load}: {per_second:.0} writes a second, median {median:.2} ms, p99 {p99:.2} ms")
    }
}
