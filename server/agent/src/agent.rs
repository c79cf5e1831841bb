//! Starts the parts of an agent, connects them, and shuts them down in the right order.
//!
//! Start order: listeners, data folder, connections, driver, discovery, API, HTTP. Shutdown order: the node leaves the
//! cluster, the driver flushes its last frames and its last write, the API ends its streams with STOPPING and answers
//! its open calls, and then everything is closed. A second signal skips these steps.

pub(crate) mod bootstrap;
mod carrier;
mod descriptors;
mod disk;
mod folder;
mod free_space;
mod health;
mod listeners;
mod lost_files;
mod lost_writes;
mod peer_addresses;
mod signals;
mod socket;
mod starts;

use std::{
    collections::BTreeSet,
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures_util::{
    FutureExt, TryFutureExt,
    future::{OptionFuture, try_join},
};
use quorate_agent_access::{admission, certificates::CertificateMonitor};
use quorate_agent_api::{self as api, AllowedHosts, ApiLayers, LevelRouterLayer, RequestLimitLayer, http};
use quorate_agent_config::{Config, LimitsConfig};
use quorate_agent_definition as definition;
use quorate_agent_host::{dns::Dns, own_program::OWN_PROGRAM, problems::Problems, store};
use quorate_agent_level::{Level, LevelInputs, VERSION, upgrade};
use quorate_agent_runtime::{
    driver::{DriverExit, Handle, NodeStorage},
    metrics::Metrics,
};
use quorate_agent_services::{
    self as services, Supervisor, SupervisorChannels, end_report::Reporter, keys::ServiceKeys,
};
use quorate_agent_sites::{ClusterAbove, ClusterBelow, SeatTls, http_address};
use quorate_agent_tls::{ApiTls, KnownCertificates, PeerTls, secret::ClusterSecret};
use quorate_agent_transport::{ConnectionLimits, Connector, EndedHolder, ListenSockets, PeerCalls};
use quorate_core::{
    Node,
    coordination::{Reply, WaitUntil},
    types::{Identity, NodeId, SeatAbility},
    wire::{Act, Answer},
};
use tokio::{
    runtime::Handle as Runtime,
    sync::{mpsc, watch},
    task::JoinHandle,
    time::{Instant, timeout},
};
use tokio_util::sync::CancellationToken;

pub use self::listeners::Listeners;
use self::{
    descriptors::ConnectionBudget,
    disk::DiskMonitor,
    health::{HealthMonitor, LastResponse},
    signals::Signals,
};
use crate::error::AgentError;

/// A second signal within this time counts as a duplicate of the first. Some supervisors send a signal twice.
const DUPLICATE_SIGNAL_WINDOW: Duration = Duration::from_secs(1);
/// Maximum bytes of a client's connection up to the head of its first request. The whole request may arrive with the
/// head.
const MAX_FIRST_REQUEST_BYTES: usize = 4 * 1024 * 1024;
/// Maximum number of clients over the limit that are accepted at once, only to receive the limit error.
const MAX_SPARE_CLIENTS: usize = 32;
/// Time that a departure may take beyond its own limit. After that, the agent stops without it.
const LEAVE_SLACK: Duration = Duration::from_secs(5);
/// Grace period for HTTP requests when the agent stops.
const HTTP_GRACE: Duration = Duration::from_secs(1);

/// Separate runtimes for work that must not delay heartbeats.
#[derive(Clone, Copy, Debug)]
pub struct Runtimes<'a> {
    /// For clients.
    pub serving: &'a Runtime,
    /// For consensus.
    pub consensus: &'a Runtime,
    /// For services.
    pub services: &'a Runtime,
}

/// A running agent.
#[derive(Debug)]
pub struct Agent {
    handle: Handle,
    cancel: CancellationToken,
    stopping: CancellationToken,
    restart: CancellationToken,
    driver: JoinHandle<DriverExit>,
    api: JoinHandle<Result<(), String>>,
    http: JoinHandle<()>,
    leave_timeout: Duration,
    contradiction: Arc<OnceLock<u64>>,
    _socket: Option<socket::SocketFile>,
}

impl Agent {
    /// Starts an agent on these listeners. Clients, consensus and services have their own runtimes, so that their load
    /// does not delay heartbeats. Everything else runs on the current runtime.
    ///
    /// # Errors
    /// [`AgentError`] when the data folder or the settings cannot be used.
    pub async fn start(
        config: &Config,
        listeners: Listeners,
        runtimes: Runtimes<'_>,
        problems: Problems,
    ) -> Result<Self, AgentError> {
        let budget = descriptors::raise_limit(config, &problems);
        let serving = runtimes.serving;
        let known = KnownCertificates::load(&config.data_dir);
        let tls = load_tls(config, &known)?;
        let set_aside = folder::set_aside_report(&config.data_dir);
        let folder::OpenedFolder { store, identity, durable, consensus: consensus_handle, damage } =
            folder::open(config, runtimes.consensus, &problems).await?;
        let (starts, store) = (store.start_count(), Arc::new(store));
        let (contradiction, lost_writes) = (consensus_handle.contradiction(), lost_writes::report(config, &problems));
        let admission = admission::prepare(config, tls.peer.as_ref(), &durable, &consensus_handle)?;
        let mut settings = config.settings(identity.clone());
        bootstrap::decide(&mut settings, config, tls.peer.as_ref(), &durable, &listeners.peers).await?;
        let seat_tls = config.above.as_deref().map(SeatTls::new);
        Arc::make_mut(&mut settings.profile).seat =
            seat_tls.as_ref().map_or(SeatAbility::Unconfigured, SeatTls::ability);
        let mut node = Node::new(settings, durable, seed(&identity)).map_err(AgentError::runtime)?;
        node.set_machine(services::machine_id(), services::former_ids(&config.data_dir, identity.id));
        node.set_known_starts(store.known_starts());
        node.set_former_owners(store::peers::load_owners(&config.data_dir));
        tracing::info!(?identity, cluster = config.cluster, api = %config.api_listen, version = VERSION, "agent starts");

        let metrics = Metrics::new(VERSION, &config.cluster, config.node_name.as_str());
        let cancel = CancellationToken::new();
        let certificate_monitor = CertificateMonitor {
            peer: tls.peer.clone(),
            api: tls.api.clone(),
            known: (known, config.data_dir.clone()),
            metrics: metrics.clone(),
            problems: problems.clone(),
        };
        tokio::spawn(certificate_monitor.run(cancel.clone()));
        let service_keys = ServiceKeys::default();
        let (supervisor, services) = new_supervisor(config, identity.id, &runtimes, service_keys.clone()).await?;
        let (carrier_sender, carriers) = watch::channel(BTreeSet::new());
        tokio::spawn(carrier::run(config.networks.clone(), carrier_sender));
        let disk = DiskMonitor::new(metrics.clone(), problems.clone());
        let stopping = CancellationToken::new();
        let connector = Connector {
            tls: tls.peer,
            plain_peers: config.tls.plain_peers,
            dns: Dns::new(&config.discovery.dns_servers),
        };
        let inputs = LevelInputs {
            config,
            node,
            identity,
            starts,
            storage: NodeStorage::Folder(disk.writer(store.clone())),
            consensus: consensus_handle,
            services,
            service_keys,
            client_runtime: serving,
            carriers,
            listeners: listeners.peers,
            max_peer_connections: budget.peers,
            connector: connector.clone(),
            metrics: metrics.clone(),
            problems: problems.clone(),
        };
        let Level { handle, driver, context, traffic, peer_calls, discovery_sink, restart } =
            Level::start(inputs, &cancel, &stopping);
        let PeerCalls { holder_ends, tunnels, admissions } = peer_calls;
        if let Some(admission) = admission {
            let (handle, problems, metrics) = (handle.clone(), problems.clone(), metrics.clone());
            admission.start(admission::Context { handle, problems, metrics }, admissions, serving, &cancel);
        }
        let above = config.above.as_deref().zip(seat_tls).map(|(above, seat_tls)| {
            let (serving, consensus) = (serving.clone(), runtimes.consensus.clone());
            let below = ClusterBelow {
                name: config.node_name.clone(),
                handle: handle.clone(),
                connector,
                serving,
                consensus,
                problems: problems.clone(),
                metrics: metrics.clone(),
                http_address: http_address(config.http_listen, &context.info.api_address),
                api_address: context.info.api_address.clone(),
            };
            ClusterAbove::start(above.clone(), seat_tls, below, tunnels, &cancel)
        });
        let level_router = LevelRouterLayer::new(&config.cluster, above.map(|above| (above.names(), above.calls())));
        serving.spawn(end_holders(holder_ends, context.clone()));
        let free_space = free_space::watch(handle.clone(), (&config.data_dir).into(), problems.clone());
        serving.spawn(cancel.clone().run_until_cancelled_owned(free_space));
        let values = handle.local_values().map(|values| values.store().clone());
        let lost_files = lost_files::watch(config.data_dir.clone(), values, problems.clone());
        serving.spawn(cancel.clone().run_until_cancelled_owned(lost_files));
        serving.spawn(cancel.clone().run_until_cancelled_owned(lost_writes));
        runtimes.services.spawn(supervisor.run());
        let (folder, name) = (config.data_dir.clone(), config.node_name.clone());
        serving.spawn(bootstrap::spend_permission(folder.clone(), handle.watch_cluster()));
        tokio::spawn(starts::record(Arc::downgrade(&store), handle.clone()));
        let peer_addresses = peer_addresses::run(folder, name, handle.clone(), discovery_sink);
        tokio::spawn(cancel.clone().run_until_cancelled_owned(peer_addresses));

        let limits = &config.limits;
        let clients = client_limits(limits, budget, &metrics);
        let request_limit = RequestLimitLayer::new(&metrics, clients.probation_timeout);
        let allowed_hosts = AllowedHosts::new(config, tls.api.clone(), &metrics);
        let page = config.http_page.then(|| api::page_service(&context, request_limit.clone(), level_router.clone()));
        let (unix, socket) = {
            let _runtime_guard = serving.enter();
            socket::listen(config, &problems).unzip()
        };
        let discovery = config.http_page.then(|| context.clone());
        let etcd = listeners.etcd.map(|listener| {
            let intake =
                (request_limit.clone(), ConnectionLimits { refused: metrics.turned_away("etcd"), ..clients.clone() });
            quorate_agent_etcd::serve(listener.into(), context.clone(), intake, tls.api.clone(), limits.keepalive)
        });
        let api = api::serve(
            ListenSockets { tcp: listeners.api, unix },
            context,
            ApiLayers { allowed_hosts: allowed_hosts.clone(), request_limit, level_router },
            clients,
            tls.api.clone(),
            limits.keepalive,
        );
        let etcd = OptionFuture::from(etcd).map(Option::transpose);
        let api = serving.spawn(try_join(api, etcd).map_ok(drop));
        let last_response = LastResponse::new();
        let health = HealthMonitor {
            set_aside,
            damage,
            handle: handle.clone(),
            last_response: last_response.clone(),
            metrics: metrics.clone(),
            traffic,
            disk,
            problems: problems.clone(),
        };
        tokio::spawn(cancel.clone().run_until_cancelled_owned(health.run()));
        let sources = health::http_sources(
            handle.clone(),
            last_response,
            metrics,
            problems,
            (allowed_hosts, tls.api),
            (page, discovery),
        );
        let http_cancel = cancel.clone();
        let http = serving.spawn(async move {
            let Some(http_listener) = listeners.http else { return };
            if let Some(listener) = http_cancel.run_until_cancelled(http_listener.listener()).await {
                http::serve(listener, sources, http_cancel, budget.http).await;
            }
        });
        let leave_timeout = config.timing.leave_timeout + LEAVE_SLACK;
        Ok(Self { handle, cancel, stopping, restart, driver, api, http, leave_timeout, contradiction, _socket: socket })
    }

    /// Returns the handle of the agent's driver.
    #[must_use]
    pub fn handle(&self) -> &Handle {
        &self.handle
    }

    /// Returns a token that stops the agent at once when cancelled, without leaving the cluster.
    #[must_use]
    pub fn cancel(&self) -> CancellationToken {
        self.cancel.clone()
    }

    /// Runs until the node has left the cluster, on a request over the API or after `stop` completes.
    ///
    /// # Errors
    /// [`AgentError::Disk`] when the data folder failed, [`AgentError::Runtime`] when another part did.
    pub async fn run_until(mut self, stop: impl Future<Output = ()>) -> Result<(), AgentError> {
        let ended = tokio::select! {
            ended = &mut self.driver => ended,
            result = &mut self.api => return self.api_failed(result.map_err(AgentError::runtime)?).await,
            () = stop => self.leave().await,
        };
        let outcome = match ended.map_err(AgentError::runtime)? {
            DriverExit::Departed { is_shutdown: true, .. } => Err(AgentError::Shutdown),
            DriverExit::Departed { confirmed, .. } => {
                tracing::info!(confirmed, "the node has left the cluster");
                Ok(())
            }
            DriverExit::Cancelled | DriverExit::Over => Ok(()),
            DriverExit::Outdated { newest } => Err(AgentError::Outdated { newest }),
            DriverExit::Unsupported(features) => Err(AgentError::Unsupported(features)),
            DriverExit::Superseded => Err(AgentError::Superseded),
            DriverExit::Damaged if self.contradiction.get().is_some() => Err(AgentError::Contradicted),
            DriverExit::Damaged => Err(AgentError::Renewed),
            DriverExit::StorageFailed => Err(AgentError::Disk),
        };
        self.close().await;
        outcome
    }

    async fn leave(&mut self) -> Result<DriverExit, tokio::task::JoinError> {
        let handle = self.handle.clone();
        let handover = handle.inspect(|node| node.max_departure_time()).await.unwrap_or_default();
        tokio::spawn(async move { handle.leave().await });
        if let Ok(ended) = timeout(self.leave_timeout + handover, &mut self.driver).await {
            return ended;
        }
        tracing::warn!(
            "leaving the cluster took too long: the agent stops without confirmation from the other members"
        );
        self.cancel.cancel();
        (&mut self.driver).await
    }

    /// Ends streams and calls, then everything else.
    async fn close(self) {
        self.stopping.cancel();
        if !self.cancel.is_cancelled() && !matches!(self.api.await, Ok(Ok(()))) {
            tracing::warn!("the API did not end cleanly");
        }
        self.cancel.cancel();
        let _ = timeout(HTTP_GRACE, self.http).await;
    }

    async fn api_failed(self, result: Result<(), String>) -> Result<(), AgentError> {
        self.cancel.cancel();
        let _ = self.driver.await;
        let error = result.err().unwrap_or_else(|| "the server ended unexpectedly".into());
        Err(AgentError::Runtime(format!("the API failed: {error}")))
    }
}

/// Runs an agent until it has left the cluster: on SIGTERM or SIGINT, or when asked over the API. A second signal stops
/// it at once.
///
/// # Errors
/// [`AgentError`], which has an exit code for each cause.
pub async fn run(config: Config, runtimes: Runtimes<'_>) -> Result<(), AgentError> {
    let problems = Problems::default();
    runtimes.services.spawn(upgrade::reap_inherited());
    folder::wait_until_usable(&config.data_dir).await;
    let listeners = Listeners::bind(&config, runtimes.serving, &problems).await?;
    let mut signals = Signals::new()?;
    let agent = Agent::start(&config, listeners, runtimes, problems).await?;
    let cancel = agent.cancel();
    let stop_requested = CancellationToken::new();
    let leave = stop_requested.clone();
    tokio::spawn(async move {
        let signal = signals.next().await;
        tracing::info!(signal, "leaving the cluster; a second signal stops the agent at once");
        leave.cancel();
        let first_signal_at = Instant::now();
        let signal = loop {
            let signal = signals.next().await;
            if first_signal_at.elapsed() >= DUPLICATE_SIGNAL_WINDOW {
                break signal;
            }
        };
        tracing::warn!(signal, "stopping at once");
        cancel.cancel();
    });
    let restart = agent.restart.clone();
    let stop = async { stop_requested.run_until_cancelled(restart.cancelled()).await.unwrap_or_default() };
    match agent.run_until(stop).await {
        // A signal during the restart stops the agent for good.
        Ok(()) if restart.is_cancelled() && !stop_requested.is_cancelled() => Err(AgentError::Restart),
        Err(AgentError::Outdated { newest }) => {
            let old_data = store::renew_identity(&config.data_dir, &config.cluster, &config.node_name, newest)?;
            tracing::warn!(
                "the data folder is an old copy, or was made with a clock that was behind: the cluster knows start {newest} of this \
                 node. The node joins as a new one; its old data is in {}",
                old_data.display()
            );
            Err(AgentError::Renewed)
        }
        Err(AgentError::Contradicted) => {
            store::keep_lost_writes(&config.data_dir, &config.cluster, &config.node_name)?;
            Err(AgentError::Renewed)
        }
        Err(AgentError::Superseded) => {
            folder::mark_superseded(&config.data_dir)?;
            Err(AgentError::Superseded)
        }
        ended => ended,
    }
}

/// Returns the seed for the core's jitter. It comes from the random boot id, so it differs from boot to boot.
fn seed(identity: &Identity) -> u64 {
    let [a, b, c, d, e, f, g, h, ..] = identity.boot.id;
    u64::from_be_bytes([a, b, c, d, e, f, g, h])
}

/// The configured TLS for peers and for the API.
struct Tls {
    peer: Option<PeerTls>,
    api: Option<ApiTls>,
}

/// Reads the files for TLS, before anything is changed.
fn load_tls(config: &Config, known: &KnownCertificates) -> Result<Tls, AgentError> {
    let peer = PeerTls::from_config(&config.tls, &config.node_name, &config.data_dir, known)?;
    let files = config.tls.api.as_ref().map(ApiTls::load).transpose();
    let files = files.map_err(|source| AgentError::Tls { key: "tls.api", source })?;
    let issued = peer.as_ref().and_then(PeerTls::credentials).filter(|_| config.tls.api_authority).cloned();
    Ok(Tls { peer, api: files.or(issued.map(ApiTls::issued)) })
}

/// Checks the TLS files of all levels as a start would. Writes nothing.
///
/// # Errors
/// [`AgentError::Tls`] for the first file that cannot be used.
pub fn check_tls_files(config: &Config) -> Result<(), AgentError> {
    let levels = std::iter::successors(Some(config), |level| level.above.as_deref());
    for (level, files) in levels.filter_map(|level| Some((level, level.tls.peer.as_ref()?))) {
        let key = if level.level == 0 { "tls.peer" } else { "above.tls.peer" };
        let loaded = PeerTls::load(files, &level.node_name, &KnownCertificates::load(&level.data_dir));
        loaded.map_err(|source| AgentError::Tls { key, source })?;
    }
    let secret = config.tls.secret_file.as_deref().map(ClusterSecret::load).transpose();
    secret.map_err(|source| AgentError::Tls { key: "tls.peer", source })?;
    let api = config.tls.api.as_ref().map(ApiTls::load).transpose();
    api.map(drop).map_err(|source| AgentError::Tls { key: "tls.api", source })
}

/// Creates the supervisor of services, with the instances that earlier starts of the agent have left running.
async fn new_supervisor(
    config: &Config,
    id: NodeId,
    runtimes: &Runtimes<'_>,
    keys: ServiceKeys,
) -> Result<(Supervisor, SupervisorChannels), AgentError> {
    let reporter = Reporter::new(config, id).ok();
    let environment = services::ServiceEnv {
        root: config.data_dir.join("services"),
        runner: vec![OWN_PROGRAM.into(), "runner".into()],
        node: config.node_name.to_string(),
        endpoint: config.api_listen.to_string(),
        bus: std::env::var(definition::BUS_VARIABLE).ok(),
        reporter,
        keys,
        users: config.access.service_users.as_deref().map(Into::into),
        stand_ins: services::StandIns {
            folder: config.data_dir.join("pacemaker"),
            commands: &quorate_agent_pacemaker::COMMANDS,
            program: upgrade::installed::path().to_owned(),
            sockets: config.api_socket.iter().cloned().chain([config.data_dir.join(socket::FILE)]).collect(),
        },
    };
    let scanned = environment.root.clone();
    let instances = runtimes.services.spawn(async move { services::find_inherited(&scanned).await });
    let instances = instances.await.map_err(AgentError::runtime)?.map_err(AgentError::runtime)?;
    let _runtime_guard = runtimes.services.enter();
    Ok(Supervisor::new(environment, instances))
}

/// Frees the locks and ends the duties of services that ended after their agents were killed.
async fn end_holders(mut reports: mpsc::Receiver<EndedHolder>, context: Arc<api::Context>) {
    while let Some(EndedHolder { request, node, reply }) = reports.recv().await {
        let context = context.clone();
        tokio::spawn(async move {
            let act = request.act.clone();
            let Ok(mut call) = context.handle.coordinate(request, WaitUntil::Answer).await else { return };
            if let Some(Reply::Answer(Answer { outcome, .. })) = call.next().await {
                // A slow stop outlasts the lock. Tokens of different clusters may be equal, so the node must match then.
                if let Act::HolderEnded { path, token } = act {
                    context.end_duty(&path, token, |holder| outcome.is_ok() || node == holder.id).await;
                }
                // The sender of the report may have given up.
                let _ = reply.send(outcome.map(drop));
            }
        });
    }
}

/// Returns the connection limits of the API. Clients over the limit get an error. The size of a request is checked
/// where it is read.
fn client_limits(limits: &LimitsConfig, budget: ConnectionBudget, metrics: &Metrics) -> ConnectionLimits {
    ConnectionLimits {
        max_connections: budget.clients,
        spare_connections: MAX_SPARE_CLIENTS.min(budget.clients / 4),
        probation_timeout: limits.handshake_timeout,
        probation_bytes: MAX_FIRST_REQUEST_BYTES,
        refused: metrics.turned_away("api"),
    }
}
