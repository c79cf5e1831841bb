//! Reports the end of a service whose agent was killed, so that another node may start the service at once.
//!
//! ```text
//!   agent --Launch with a Hook--> runner --agent and service have ended--> `quorated ended` --EndHolder--> any other agent
//! ```
//!
//! Without the report, the service's lock is free only after the time for which the service might still run. A service
//! with fencing then needs another proof.

use std::{
    io,
    net::SocketAddr,
    path::{PathBuf, absolute},
    process::ExitCode,
    time::{Duration, Instant},
};

use base64::{Engine, engine::general_purpose::STANDARD};
use prost::Message as _;
use quorate_agent_config::{Config, PeerMode, PeerTlsConfig, PlainPeers, TlsConfig};
use quorate_agent_host::{dns::Dns, own_program::OWN_PROGRAM, store::peers};
use quorate_agent_tls::{KnownCertificates, PeerTls};
use quorate_agent_transport::{Connector, report_holder_end};
use quorate_agent_wire as wire;
use quorate_core::{
    types::{NodeId, NodeName},
    wire::Request,
};
use quorate_processes::{Hook, ProcessId};
use quorate_proto::peer::v1::{ClientRequest, EndHolderRequest};
use serde::{Deserialize, Serialize};
use tokio::{task::JoinSet, time::sleep};

/// The subcommand that reports the end of a service.
pub const ENDED_COMMAND: &str = "ended";
/// Timeout of the report. By then the lock is free in any case.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause between two tries, and between two checks whether the agent has ended.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);
/// Number of agents that get the report at once: some may have ended too.
const MAX_CONCURRENT_REPORTS: usize = 3;

/// The facts about the agent that a report needs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Reporter {
    /// The process of the agent.
    pub agent: ProcessId,
    /// The node name.
    pub node: String,
    /// The identity in its data folder.
    pub node_id: Vec<u8>,
    /// The data folder, which has the addresses of the other agents.
    pub data_dir: PathBuf,
    /// The TLS files for connections between agents.
    pub tls: Option<PeerTlsConfig>,
    /// Whether agents still use plain text between each other.
    pub peer_mode: PeerMode,
    /// Who is a peer in plain text.
    pub plain_peers: PlainPeers,
    /// Whether the data folder has a certificate of the cluster's own CA.
    pub own_authority: bool,
    /// The DNS servers to ask instead of those of the system.
    pub dns_servers: Vec<SocketAddr>,
}

/// The input of `quorated ended`.
#[derive(Debug, Serialize, Deserialize)]
struct Input {
    reporter: Reporter,
    /// The request, in base64.
    request: String,
}

impl Reporter {
    /// Creates the reporter for services that this process starts.
    ///
    /// # Errors
    /// When `/proc` or the working folder cannot be read.
    pub fn new(config: &Config, id: NodeId) -> io::Result<Self> {
        // The hook has another working folder.
        let tls = config.tls.peer.as_ref().map(|PeerTlsConfig { certificate, key, ca }| {
            Ok::<_, io::Error>(PeerTlsConfig {
                certificate: absolute(certificate)?,
                key: absolute(key)?,
                ca: absolute(ca)?,
            })
        });
        let (agent, node) = (ProcessId::current()?, config.node_name.to_string());
        let TlsConfig { peer_mode, plain_peers, own_authority, .. } = config.tls;
        let (data_dir, dns_servers) = (absolute(&config.data_dir)?, config.discovery.dns_servers.clone());
        Ok(Self {
            agent,
            node,
            node_id: id.0.into(),
            data_dir,
            tls: tls.transpose()?,
            peer_mode,
            plain_peers,
            own_authority,
            dns_servers,
        })
    }

    /// Returns the hook that sends this request once the agent and the instance have ended.
    #[must_use]
    pub fn hook(&self, request: &Request) -> Option<Hook> {
        let input = Input { reporter: self.clone(), request: STANDARD.encode(wire::encode_request(request)) };
        Some(Hook {
            argv: [OWN_PROGRAM, ENDED_COMMAND].map(str::to_owned).into(),
            input: serde_json::to_string(&input).ok()?,
        })
    }

    /// Repeats the report until an agent has responded.
    async fn report(&self, request: &[u8]) -> Result<(), String> {
        let request = Some(ClientRequest::decode(request).map_err(|error| error.to_string())?);
        let (request, start) = (EndHolderRequest { request, node_id: self.node_id.clone() }, Instant::now());
        // The runner notices that the connection has ended a little before the process has.
        while self.agent.is_alive() {
            if start.elapsed() > REPORT_TIMEOUT {
                return Err("the agent still runs".to_owned());
            }
            sleep(RETRY_INTERVAL).await;
        }
        let node = NodeName::new(&self.node).map_err(|error| error.to_string())?;
        let Self { peer_mode, plain_peers, own_authority, .. } = *self;
        let tls = TlsConfig { peer: self.tls.clone(), peer_mode, own_authority, ..TlsConfig::default() };
        let tls = PeerTls::from_config(&tls, &node, &self.data_dir, &KnownCertificates::load(&self.data_dir));
        let connector =
            Connector { tls: tls.map_err(|error| error.to_string())?, plain_peers, dns: Dns::new(&self.dns_servers) };
        let mut peers: Vec<_> = peers::load(&self.data_dir).into_iter().collect();
        fastrand::shuffle(&mut peers);
        let mut attempts = JoinSet::new();
        let mut last_error = "no address of another agent is known".to_owned();
        let mut targets = peers.iter().cycle();
        while let Some(remaining) = REPORT_TIMEOUT.checked_sub(start.elapsed()) {
            while attempts.len() < MAX_CONCURRENT_REPORTS.min(peers.len()) {
                let Some(peer) = targets.next().cloned() else { break };
                let (connector, request) = (connector.clone(), request.clone());
                attempts.spawn(async move { report_holder_end(&peer, &connector, &request, remaining).await });
            }
            match attempts.join_next().await {
                Some(Ok(Ok(()))) => return Ok(()),
                Some(Ok(Err(error))) => last_error = error,
                Some(Err(error)) => last_error = error.to_string(),
                None => break,
            }
            sleep(RETRY_INTERVAL).await;
        }
        Err(last_error)
    }
}

/// Sends the report that standard input describes. The reason for a failure goes to the runner's log.
pub fn main() -> ExitCode {
    match run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("the end of the service could not be reported: {error}");
            ExitCode::FAILURE
        }
    }
}

fn run() -> Result<(), String> {
    let input: Input = serde_json::from_reader(io::stdin()).map_err(|error| error.to_string())?;
    let request = STANDARD.decode(&input.request).map_err(|error| error.to_string())?;
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(|error| error.to_string())?;
    runtime.block_on(input.reporter.report(&request))
}
