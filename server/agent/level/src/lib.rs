//! Starts the parts that an agent has on every level: a node with its driver, connections to peers, discovery, and the
//! context of the API. The first level is the agent's own cluster. On each further level, the agent may have the seat
//! of the cluster below.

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
    AdmissionCall, ConnectionLimits, Connector, EndedHolder, Traffic, Transport, TunnelCall, check_trust, discovery,
    discovery::Sink,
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
    /// The requirements for incoming connections of peers.
    pub connection_limits: ConnectionLimits,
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
    /// Reports of ended services whose agents were killed.
    pub ended_holders: Option<mpsc::Receiver<EndedHolder>>,
    /// Requests for a tunnel to the seat of this cluster.
    pub tunnels: Option<mpsc::Receiver<TunnelCall>>,
    /// Requests about admission at the peer listeners.
    pub admissions: Option<mpsc::Receiver<AdmissionCall>>,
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
        let LevelInputs { config, node, identity, problems, metrics, .. } = inputs;
        let open_timeout = config.settings(identity.clone()).open_timeout();
        let mut transport =
            Transport::start(inputs.listeners, open_timeout, &inputs.connection_limits, inputs.connector.clone());
        let (ended_holders, tunnels, traffic) = (transport.ended(), transport.tunnels(), transport.traffic());
        let admissions = transport.admissions();
        let (discovery_sink, discovered) = mpsc::channel(MAX_QUEUED_DISCOVERIES);
        let (mut driver, handle) = Driver::new(DriverParts {
            node,
            identity: identity.clone(),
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
            min_mode: config.access.mode,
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
        inputs
            .client_runtime
            .spawn(cancel.clone().run_until_cancelled_owned(gate.clone().run(driver.access_requests())));
        let (node, failures, recorder) = (config.node_name.clone(), driver.failures(), gate.clone());
        inputs
            .client_runtime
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
            endpoints: config
                .networks
                .iter()
                .map(|network| (network.name.clone(), network.advertise.clone()))
                .collect(),
        };
        // The discovery tasks end with `cancel`, or when the driver no longer accepts their results.
        discovery::spawn(&config.discovery, me, discovery_sink.clone(), cancel.clone(), &problems);
        let (cluster, own_name) = (handle.clone(), config.node_name.clone());
        let trust = check_trust(
            inputs.connector,
            move || member_addresses(cluster.clone(), own_name.clone()),
            problems.clone(),
        );
        inputs.client_runtime.spawn(cancel.clone().run_until_cancelled_owned(trust));
        let about = about(config, identity, inputs.starts);
        let context = Context::new(handle.clone(), gate, about, metrics, config.limits.max_watchers, stopping.clone());
        let context = Arc::new(context.with_problems(problems));
        let restart = CancellationToken::new();
        let seat = config.above.as_deref().map(Config::seat_prefix);
        inputs.client_runtime.spawn(upgrade::serve(
            context.clone(),
            config.into(),
            seat,
            program_requests,
            restart.clone(),
        ));
        Self { handle, driver, context, traffic, ended_holders, tunnels, admissions, discovery_sink, restart }
    }
}

/// Returns the first address of each other member.
async fn member_addresses(handle: Handle, me: NodeName) -> Vec<(NodeName, Address)> {
    let nodes = handle.nodes().await.unwrap_or_default().into_iter();
    let others = nodes.filter(|node| node.membership == MembershipState::Member && node.name != me);
    others.filter_map(|node| Some((node.name, node.endpoints.into_iter().next()?.1))).collect()
}

fn about(config: &Config, identity: Identity, starts: u64) -> AgentInfo {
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
        advertise_addresses: config
            .networks
            .iter()
            .map(|network| (network.name.clone(), network.advertise.clone()))
            .collect(),
        config_toml: config.to_toml(),
        start_time: wall(),
        start_instant: Instant::now(),
    }
}
