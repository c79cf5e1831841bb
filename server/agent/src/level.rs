//! Starts the parts that an agent has on every level: a node with its driver, connections to peers, discovery, and the
//! context of the API. The first level is the agent's own cluster. On each further level, the agent may have the seat
//! of the cluster below.

use std::sync::Arc;

use quorate_core::{
    Node,
    status::Standing,
    types::{Address, Identity, Network, NodeName},
};
use tokio::{
    net::TcpListener,
    runtime::Handle as Runtime,
    sync::{mpsc, watch},
    task::JoinHandle,
    time::Instant,
};
use tokio_util::sync::CancellationToken;
use tracing::{Instrument, Span};

use crate::{
    access::{ApiTrust, Gate, GateOptions, keys::ServiceKeys},
    api::{About, Context},
    clock::{Clock, wall},
    config::{Config, TlsConfig},
    consensus::Council,
    discovery::{self, Sink},
    driver::{Driver, Ended, Handle, Keep, Parts},
    metrics::Metrics,
    problems::Problems,
    scheduling,
    services::{Ways, record_failures},
    transport::{AdmissionCall, Connector, EndedHolder, Entrance, Traffic, Transport, Tunnel, check_trust},
    upgrade,
};

/// Version of the program.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
/// Maximum number of discovery results queued for the driver.
const FINDINGS: usize = 64;

/// The inputs for the start of a level.
#[derive(Debug)]
pub struct Beginning<'a> {
    /// The configuration of the level.
    pub config: &'a Config,
    /// The node.
    pub node: Node,
    /// The identity of the node.
    pub identity: Identity,
    /// The number of starts of the node.
    pub starts: u64,
    /// Storage for the durable state of the node.
    pub keep: Keep,
    /// The interface to consensus.
    pub council: Council,
    /// The channels to the supervisor of services.
    pub services: Ways,
    /// The keys of these services.
    pub service_keys: ServiceKeys,
    /// The runtime that serves clients.
    pub serving: &'a Runtime,
    /// The networks without a carrier.
    pub carriers: watch::Receiver<std::collections::BTreeSet<Network>>,
    /// The listeners for peers.
    pub listeners: Vec<(Network, TcpListener)>,
    /// The requirements for incoming connections of peers.
    pub entrance: Entrance,
    /// Opens connections to peers.
    pub connector: Connector,
    /// The metrics of the level.
    pub metrics: Metrics,
    /// The current problems of the level.
    pub problems: Problems,
}

/// A running level.
#[derive(Debug)]
pub struct Level {
    /// The handle to the driver.
    pub handle: Handle,
    /// The driver.
    pub driver: JoinHandle<Ended>,
    /// The state from which the API responds.
    pub context: Arc<Context>,
    /// The counters of frames.
    pub traffic: Arc<Traffic>,
    /// Reports of ended services whose agents were killed.
    pub ended: Option<mpsc::Receiver<EndedHolder>>,
    /// Requests for a tunnel to the seat of this cluster.
    pub tunnels: Option<mpsc::Receiver<Tunnel>>,
    /// Requests about admission at the peer listeners.
    pub admissions: Option<mpsc::Receiver<AdmissionCall>>,
    /// Accepts more addresses of peers.
    pub findings: Sink,
    /// Cancelled when an operator requests a restart of the agent.
    pub restart: CancellationToken,
}

impl Level {
    /// Starts the level. Everything except the calls that `context` serves ends with `cancel`. Streams end with
    /// `stopping`.
    #[must_use]
    pub fn start(from: Beginning<'_>, cancel: &CancellationToken, stopping: &CancellationToken) -> Self {
        let Beginning { config, node, identity, problems, metrics, .. } = from;
        let open_timeout = config.settings(identity.clone()).open_timeout();
        let mut transport = Transport::start(from.listeners, open_timeout, &from.entrance, from.connector.clone());
        let (ended, tunnels, traffic) = (transport.ended(), transport.tunnels(), transport.traffic());
        let admissions = transport.admissions();
        let (findings, discovered) = mpsc::channel(FINDINGS);
        let (mut driver, handle) = Driver::new(Parts {
            node,
            identity: identity.clone(),
            transport,
            keep: from.keep,
            council: from.council,
            discovered,
            carriers: from.carriers,
            clock: Clock::start(),
            metrics: metrics.clone(),
            event_buffer: config.limits.event_buffer,
            services: from.services,
            problems: problems.clone(),
            busy_poll: config.timing.busy_poll && scheduling::may_poll(),
        });
        let options = GateOptions {
            node: config.node_name.as_str().into(),
            least_mode: config.access.mode,
            folder: (config.level == 0).then(|| config.data_dir.as_path().into()),
            service_keys: from.service_keys,
            max_connections: config.limits.max_connections,
            api_tls: match &config.tls {
                TlsConfig { api: Some(_), .. } => ApiTrust::Files,
                TlsConfig { api_authority: true, .. } => ApiTrust::OwnAuthority,
                _ => ApiTrust::PlainText,
            },
            problems: problems.clone(),
        };
        let gate = Gate::new(handle.clone(), options, metrics.clone());
        from.serving.spawn(cancel.clone().run_until_cancelled_owned(gate.clone().run(driver.access_questions())));
        let (node, failures, recorder) = (config.node_name.clone(), driver.failures(), gate.clone());
        from.serving
            .spawn(async move { record_failures(node.as_str(), failures, |line| recorder.audit.note(line)).await });
        let program_questions = driver.program_questions();
        let span = match config.level {
            0 => Span::none(),
            _ => tracing::info_span!("above", cluster = config.cluster),
        };
        let driver = tokio::spawn(driver.run(cancel.clone()).instrument(span));
        let me = discovery::Announcement {
            cluster: config.cluster.clone(),
            name: config.node_name.clone(),
            endpoints: config.networks.iter().map(|one| (one.name.clone(), one.advertise.clone())).collect(),
        };
        // The discovery tasks end with `cancel`, or when the driver no longer accepts their results.
        discovery::spawn(&config.discovery, me, findings.clone(), cancel.clone(), &problems);
        let (cluster, own) = (handle.clone(), config.node_name.clone());
        let trust =
            check_trust(from.connector, move || member_addresses(cluster.clone(), own.clone()), problems.clone());
        from.serving.spawn(cancel.clone().run_until_cancelled_owned(trust));
        let about = about(config, identity, from.starts);
        let context = Context::new(handle.clone(), gate, about, metrics, config.limits.max_watchers, stopping.clone());
        let context = Arc::new(context.with(problems));
        let restart = CancellationToken::new();
        let seat = config.above.as_deref().map(Config::seat_prefix);
        from.serving.spawn(upgrade::serve(context.clone(), config.into(), seat, program_questions, restart.clone()));
        Self { handle, driver, context, traffic, ended, tunnels, admissions, findings, restart }
    }
}

/// Returns the first address of each other member.
async fn member_addresses(handle: Handle, me: NodeName) -> Vec<(NodeName, Address)> {
    let nodes = handle.nodes().await.unwrap_or_default().into_iter();
    let others = nodes.filter(|node| node.standing == Standing::Member && node.name != me);
    others.filter_map(|node| Some((node.name, node.endpoints.into_iter().next()?.1))).collect()
}

fn about(config: &Config, identity: Identity, starts: u64) -> About {
    let listens = config.networks.iter().map(|one| (one.name.clone(), Address::new(&one.listen.to_string())));
    About {
        version: VERSION,
        cluster: config.cluster.clone(),
        levels: config.levels(),
        site: config.above.as_ref().map(|above| above.node_name.to_string()).unwrap_or_default(),
        level: config.level,
        identity,
        starts,
        api_address: config.api_advertise.clone().unwrap_or_else(|| config.api_listen.to_string()),
        http_address: config.http_listen,
        listens: listens.collect(),
        advertises: config.networks.iter().map(|one| (one.name.clone(), one.advertise.clone())).collect(),
        config_toml: config.to_toml(),
        started: wall(),
        began: Instant::now(),
    }
}
