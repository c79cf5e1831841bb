//! Starts the parts that an agent has on every level: a node with its driver, connections to peers, discovery, and the
//! context of the API. The first level is the agent's own cluster. On each further level, the agent may have the seat
//! of the cluster below. This crate does not know where a node stores its state, or how levels are connected:
//! `quorate-agent-sites` and `quorated` do.

pub mod upgrade;

use std::sync::Arc;

use quorate_agent_access::{ApiTrust, Gate, GateOptions};
use quorate_agent_api::{AgentInfo, Context};
use quorate_agent_config::{Config, TlsConfig};
use quorate_agent_host::{
    clock::{Clock, wall},
    problems::Problems,
    scheduling,
};
use quorate_agent_runtime::{
    consensus::ConsensusHandle,
    driver::{Driver, DriverExit, DriverParts, Handle, NodeStorage},
    metrics::Metrics,
};
use quorate_agent_services::{SupervisorChannels, keys::ServiceKeys, record_failures};
use quorate_agent_transport::{
    ConnectionLimits, Connector, PeerCalls, Traffic, Transport, check_trust,
    discovery::{self, Sink},
};
use quorate_core::{
    Node,
    status::MembershipState,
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

/// Version of the program.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
/// Maximum number of discovery results queued for the driver.
const MAX_QUEUED_DISCOVERIES: usize = 64;

/// Maximum bytes of a peer's connection up to its first frame, which identifies the peer.
const MAX_FIRST_FRAME_BYTES: usize = 64 * 1024;

/// The inputs for the start of a level.
#[derive(Debug)]
pub struct LevelInputs<'a> {
    /// The configuration of the level.
    pub config: &'a Config,
    /// The node.
    pub node: Node,
    /// The identity of the node.
    pub identity: Identity,
    /// The number of starts of the node.
    pub starts: u64,
    /// Storage for the durable state of the node.
    pub storage: NodeStorage,
    /// The interface to consensus.
    pub consensus: ConsensusHandle,
    /// The channels to the supervisor of services.
    pub services: SupervisorChannels,
    /// The keys of these services.
    pub service_keys: ServiceKeys,
    /// The runtime that serves clients.
    pub client_runtime: &'a Runtime,
    /// The networks without a carrier.
    pub carriers: watch::Receiver<std::collections::BTreeSet<Network>>,
    /// The listeners for peers.
    pub listeners: Vec<(Network, TcpListener)>,
    /// Maximum number of connections at each of these listeners.
    pub max_peer_connections: usize,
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
    pub driver: JoinHandle<DriverExit>,
    /// The state from which the API responds.
    pub context: Arc<Context>,
    /// The counters of frames.
    pub traffic: Arc<Traffic>,
    /// The calls of peers that are not for the driver.
    pub peer_calls: PeerCalls,
    /// Accepts more addresses of peers.
    pub discovery_sink: Sink,
    /// Cancelled when an operator requests a restart of the agent.
    pub restart: CancellationToken,
}

impl Level {
    /// Starts the level. Everything except the calls that `context` serves ends with `cancel`. Streams end with
    /// `stopping`.
    #[must_use]
    pub fn start(inputs: LevelInputs<'_>, cancel: &CancellationToken, stopping: &CancellationToken) -> Self {
        let LevelInputs { config, node, identity, problems, metrics, connector, client_runtime, .. } = inputs;
        let open_timeout = config.settings(identity.clone()).open_timeout();
        let limits = ConnectionLimits {
            max_connections: inputs.max_peer_connections,
            spare_connections: 0,
            probation_timeout: config.limits.handshake_timeout,
            probation_bytes: MAX_FIRST_FRAME_BYTES,
            refused: metrics.turned_away("peers"),
        };
        let (transport, peer_calls) =
            Transport::start(inputs.listeners, open_timeout, &limits, connector.clone(), problems.clone());
        let traffic = transport.traffic();
        let (discovery_sink, discovered) = mpsc::channel(MAX_QUEUED_DISCOVERIES);
        let (mut driver, handle) = Driver::new(DriverParts {
            node,
            transport,
            storage: inputs.storage,
            consensus: inputs.consensus,
            discovered,
            carriers: inputs.carriers,
            clock: Clock::start(),
            metrics: metrics.clone(),
            event_buffer: config.limits.event_buffer,
            services: inputs.services,
            problems: problems.clone(),
            busy_poll: config.timing.busy_poll && scheduling::may_poll(),
        });
        let options = GateOptions {
            node: config.node_name.as_str().into(),
            mode: config.access.mode,
            upper_level: (config.level > 0).then(|| config.cluster.clone()),
            folder: (config.level == 0).then(|| config.data_dir.as_path().into()),
            service_keys: inputs.service_keys,
            max_connections: config.limits.max_connections,
            api_tls: match &config.tls {
                TlsConfig { api: Some(_), .. } => ApiTrust::Files,
                TlsConfig { api_authority: true, .. } => ApiTrust::OwnAuthority,
                _ => ApiTrust::PlainText,
            },
            problems: problems.clone(),
        };
        let gate = Gate::new(handle.clone(), options, metrics.clone());
        client_runtime.spawn(cancel.clone().run_until_cancelled_owned(gate.clone().run(driver.access_requests())));
        let (node, failures, recorder) = (config.node_name.clone(), driver.failures(), gate.clone());
        client_runtime
            .spawn(async move { record_failures(node.as_str(), failures, |line| recorder.audit.note(line)).await });
        let program_requests = driver.program_requests();
        let span = match config.level {
            0 => Span::none(),
            _ => tracing::info_span!("above", cluster = config.cluster),
        };
        let driver = tokio::spawn(driver.run(cancel.clone()).instrument(span));
        let me = discovery::Announcement {
            cluster: config.cluster.clone(),
            name: config.node_name.clone(),
            endpoints: advertised(config).collect(),
        };
        // The discovery tasks end with `cancel`, or when the driver no longer accepts their results.
        discovery::spawn(&config.discovery, me, discovery_sink.clone(), cancel.clone(), &problems);
        let (cluster, own_name) = (handle.clone(), config.node_name.clone());
        let members = move || member_addresses(cluster.clone(), own_name.clone());
        let trust = check_trust(connector, members, problems.clone());
        client_runtime.spawn(cancel.clone().run_until_cancelled_owned(trust));
        let info = agent_info(config, identity, inputs.starts);
        let context = Context::new(handle.clone(), gate, info, metrics, config.limits.max_watchers, stopping.clone());
        let context = Arc::new(context.with_problems(problems));
        let restart = CancellationToken::new();
        let seat = config.above.as_deref().map(Config::seat_prefix);
        client_runtime.spawn(upgrade::serve(context.clone(), config.into(), seat, program_requests, restart.clone()));
        Self { handle, driver, context, traffic, peer_calls, discovery_sink, restart }
    }
}

/// Returns the first address of each other member.
async fn member_addresses(handle: Handle, me: NodeName) -> Vec<(NodeName, Address)> {
    let nodes = handle.nodes().await.unwrap_or_default().into_iter();
    let others = nodes.filter(|node| node.membership == MembershipState::Member && node.name != me);
    others.filter_map(|node| Some((node.name, node.endpoints.into_iter().next()?.1))).collect()
}

/// Returns the address at which peers reach this node, for each network.
fn advertised(config: &Config) -> impl Iterator<Item = (Network, Address)> {
    config.networks.iter().map(|network| (network.name.clone(), network.advertise.clone()))
}

fn agent_info(config: &Config, identity: Identity, starts: u64) -> AgentInfo {
    let listens =
        config.networks.iter().map(|network| (network.name.clone(), Address::new(&network.listen.to_string())));
    AgentInfo {
        version: VERSION,
        cluster: config.cluster.clone(),
        levels: config.levels(),
        site: config.above.as_ref().map(|above| above.node_name.to_string()).unwrap_or_default(),
        level: config.level,
        identity,
        boot_count: starts,
        api_address: config.api_advertise.clone().unwrap_or_else(|| config.api_listen.to_string()),
        http_address: config.http_listen,
        listen_addresses: listens.collect(),
        advertise_addresses: advertised(config).collect(),
        config_toml: config.to_toml(),
        start_time: wall(),
        start_instant: Instant::now(),
    }
}
