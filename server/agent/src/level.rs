//! What an agent has on every level: a node with its driver, its connections to peers and what looks for them, and what its API
//! answers from. The first level is the agent's own cluster; on each further one the agent may have the seat of the cluster
//! below.

use std::sync::Arc;

use quorate_core::{
    Node,
    status::Standing,
    types::NodeName,
    types::{Address, Identity, Network},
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
    access::ApiTrust,
    access::{Gate, GateOptions, keys::ServiceKeys},
    api::{About, Context},
    clock::{Clock, wall},
    config::Config,
    config::TlsConfig,
    consensus::Council,
    discovery::{self, Sink},
    driver::{Driver, Ended, Handle, Keep, Parts},
    metrics::Metrics,
    problems::Problems,
    scheduling,
    services::{Ways, record_failures},
    transport::check_trust,
    transport::{AdmissionCall, Connector, EndedHolder, Entrance, Traffic, Transport, Tunnel},
    upgrade,
};

/// Version of the program.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
/// Most findings of discovery that wait for the driver.
const FINDINGS: usize = 64;

/// What a level begins with.
#[derive(Debug)]
pub struct Beginning<'a> {
    /// Its configuration.
    pub config: &'a Config,
    /// The node.
    pub node: Node,
    /// Who it is.
    pub identity: Identity,
    /// How often it was started.
    pub starts: u64,
    /// Where it keeps what it must not forget.
    pub keep: Keep,
    /// Its consensus.
    pub council: Council,
    /// What runs its services.
    pub services: Ways,
    /// The keys of these services.
    pub service_keys: ServiceKeys,
    /// Where clients are served.
    pub serving: &'a Runtime,
    /// The networks without a carrier.
    pub carriers: watch::Receiver<std::collections::BTreeSet<Network>>,
    /// Where it listens for peers.
    pub listeners: Vec<(Network, TcpListener)>,
    /// What is demanded of them.
    pub entrance: Entrance,
    /// Opens its connections to peers.
    pub connector: Connector,
    /// Its figures.
    pub metrics: Metrics,
    /// What is wrong with it.
    pub problems: Problems,
}

/// A level at work.
#[derive(Debug)]
pub struct Level {
    /// The way to its driver.
    pub handle: Handle,
    /// The driver.
    pub driver: JoinHandle<Ended>,
    /// What its API answers from.
    pub context: Arc<Context>,
    /// The counters of frames.
    pub traffic: Arc<Traffic>,
    /// Services that have ended whose agents were killed.
    pub ended: Option<mpsc::Receiver<EndedHolder>>,
    /// Those who ask for a way to the seat of this cluster.
    pub tunnels: Option<mpsc::Receiver<Tunnel>>,
    /// Requests about admission at the peer listeners.
    pub admissions: Option<mpsc::Receiver<AdmissionCall>>,
    /// Takes more addresses of peers.
    pub findings: Sink,
    /// Cancelled when an operator has the agent restart.
    pub restart: CancellationToken,
}

impl Level {
    /// Starts it. All but what `context` serves ends with `cancel`; streams end with `stopping`.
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
        // Its tasks end with `cancel`, or when the driver no longer takes their findings.
        discovery::spawn(&config.discovery, me, findings.clone(), cancel.clone(), &problems);
        let (cluster, own) = (handle.clone(), config.node_name.clone());
        let trust =
            check_trust(from.connector, move || member_addresses(cluster.clone(), own.clone()), problems.clone());
        from.serving.spawn(cancel.clone().run_until_cancelled_owned(trust));
        let about = about(config, identity, from.starts);
        let context = Context::new(handle.clone(), gate, about, metrics, config.limits.max_watchers, stopping.clone());
        let context = Arc::new(context.with(problems));
        let restart = CancellationToken::new();
        let seat = config.above.as_deref().map(crate::above::seat_prefix);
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
