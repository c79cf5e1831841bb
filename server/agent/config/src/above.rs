//! The `[above]` section: this cluster's membership in a cluster of clusters. The leading agent runs one more node for
//! it. That node has the usual keys below `above`, with longer times as defaults.

use std::{collections::BTreeMap, time::Duration};

use quorate_core::{Settings, types::NodeName};
use serde::{Deserialize, Serialize};

use super::{
    draft::{ApiDraft, DiscoveryDraft, Draft, HttpDraft, LogDraft, NetworkDraft, PeerTlsDraft, TlsDraft, is_default},
    model::Config,
    origin::{ConfigError, Origins},
    sections::{CoordinationDraft, LimitsDraft, QuorumDraft, TimingDraft},
    value::{Slot, Text},
};

impl Config {
    /// Path segment for a seat that has rejoined as a new member. The number of the rejoin follows.
    pub const REJOIN_SEGMENT: &str = "again/";
    /// Path segment of the promises of a seat, below [`Self::seat_prefix`].
    pub const PROMISES_SEGMENT: &str = "promises";

    /// Returns the path below which a site stores all its seats in this cluster. Clients cannot change these paths.
    pub fn seat_root(&self) -> String {
        format!("_quorate/above/{}", self.cluster)
    }

    /// Returns the path below which a site stores the seat with this configuration.
    pub fn seat_prefix(&self) -> String {
        let (root, rejoin) = (self.seat_root(), self.rejoin);
        if rejoin == 0 { root } else { format!("{root}/{}{rejoin}", Self::REJOIN_SEGMENT) }
    }
}

/// `[above]`
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct AboveDraft {
    pub(super) cluster: Slot<String>,
    pub(super) site_name: Slot<NodeName>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) rejoin: u32,
    pub(super) network: Vec<NetworkDraft>,
    pub(super) discovery: DiscoveryDraft,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) tls: AboveTlsDraft,
    pub(super) quorum: QuorumDraft,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) labels: BTreeMap<String, String>,
    pub(super) timing: TimingDraft,
    pub(super) limits: AboveLimitsDraft,
    pub(super) coordination: CoordinationDraft,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) above: Option<Box<AboveDraft>>,
}

/// `[above.tls]`
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct AboveTlsDraft {
    pub(super) peer: PeerTlsDraft,
}

/// `[above.limits]`
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct AboveLimitsDraft {
    pub(super) history: Slot<usize>,
    pub(super) max_nodes: Slot<usize>,
}

/// Returns the core's defaults for a cluster of clusters: timeouts between sites are longer. On each further level,
/// they must outlast the failover from a lost member to another on the level below.
pub(super) fn hierarchy_defaults(base: Settings, level: u32) -> Settings {
    let (ms, s) = (Duration::from_millis, Duration::from_secs);
    let factor = 3_u32.pow(level.saturating_sub(1).min(2));
    Settings {
        heartbeat: ms(500),
        detect_timeout: s(5) * factor,
        settle_time: ms(250),
        settle_max: s(5),
        phase_timeout: s(10),
        form_time: s(5),
        leave_timeout: s(10),
        damping_min: s(10),
        redial_max: s(5),
        lease: s(5) * factor,
        slack: ms(1500) * factor,
        voter_grace: s(600),
        ..base
    }
}

impl AboveDraft {
    /// Completes the configuration of the seat's node. Settings that only an agent has come from `below`.
    pub(super) fn complete(self, below: &Config, origins: &Origins) -> Result<Draft, ConfigError> {
        if self.cluster.is_none() {
            return Err(origins.error("cluster", "not set", "it must name the cluster of clusters"));
        }
        // The site's name defaults to the name of its cluster.
        let name = self.site_name.or_else(|| NodeName::new(&below.cluster).ok().map(Text));
        let AboveLimitsDraft { history, max_nodes } = self.limits;
        let mut discovery = self.discovery;
        if discovery.dns_servers.is_empty() {
            discovery.dns_servers = below.discovery.dns_servers.iter().copied().map(Text).collect();
        }
        Ok(Draft {
            cluster: self.cluster,
            node_name: name,
            data_dir: Some(Text(below.data_dir.join("above"))),
            disabled_features: below.disabled_features.clone(),
            api: ApiDraft {
                listen: Some(Text(below.api_listen)),
                advertise: below.api_advertise.clone().map(Text),
                allowed_hosts: below.api_allowed_hosts.clone(),
                socket: None,
            },
            access: Draft::from(below).access,
            http: HttpDraft { listen: Some(Text(None)), page: Some(Text(false)) },
            etcd: <_>::default(),
            network: self.network,
            discovery,
            tls: TlsDraft { peer: self.tls.peer, ..TlsDraft::default() },
            quorum: self.quorum,
            labels: self.labels,
            timing: TimingDraft {
                kill_margin: Some(Text(below.timing.kill_margin)),
                priority: Some(Text(below.timing.priority)),
                busy_poll: Some(Text(below.timing.busy_poll)),
                ..self.timing
            },
            limits: LimitsDraft { history, max_nodes, ..LimitsDraft::from(&below.limits) },
            coordination: self.coordination,
            log: LogDraft { level: Some(Text(below.log.level.clone())), format: Some(Text(below.log.format)) },
            above: self.above,
            rejoin: self.rejoin,
        })
    }
}

impl From<&Config> for AboveDraft {
    fn from(config: &Config) -> Self {
        let Draft {
            cluster,
            node_name,
            network,
            discovery,
            tls,
            quorum,
            labels,
            timing,
            limits,
            coordination,
            rejoin,
            ..
        } = Draft::from(config);
        let LimitsDraft { history, max_nodes, .. } = limits;
        Self {
            cluster,
            site_name: node_name,
            rejoin,
            network,
            discovery,
            tls: AboveTlsDraft { peer: tls.peer },
            quorum,
            labels,
            timing: TimingDraft { kill_margin: None, priority: None, busy_poll: None, ..timing },
            limits: AboveLimitsDraft { history, max_nodes },
            coordination,
            above: config.above.as_deref().map(|above| Box::new(Self::from(above))),
        }
    }
}
