//! The Prometheus metrics of an agent.
//!
//! The registry is a value, so several agents in one process do not mix. Metrics that change with events are updated at
//! each event. Metrics that only have a current state, such as links and round-trip times, are sampled periodically.

mod access;

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicU64, Ordering},
    },
};

use prometheus_client::{
    encoding::text,
    metrics::{
        counter::Counter,
        family::Family,
        gauge::Gauge,
        histogram::{Histogram, exponential_buckets},
        info::Info,
    },
    registry::Registry,
};
use quorate_agent_host::{
    lock,
    problems::{Problem, Subject},
};
use quorate_agent_transport::{RefusalCounters, Traffic};
use quorate_core::{
    LogEvent, Publication,
    quorum::QuorumStatus,
    status::{LinkState, MembershipState, NodeStatus, ViewState, ViewStatus},
    types::{Duration, NodeName},
};
use tokio::time::Instant;

pub use self::access::{AccessMetrics, Decision};

type Ratio = Gauge<f64, AtomicU64>;
/// The names and values of the labels of a metric.
type Labels<V = &'static str, const N: usize = 1> = [(&'static str, V); N];

/// A sample of the agent's load.
#[derive(Clone, PartialEq, Debug)]
pub struct Load {
    /// The used share of each limit.
    pub limits: BTreeMap<&'static str, f64>,
    /// The instances of services on this node, by state.
    pub instances: BTreeMap<&'static str, usize>,
    /// For each service, how many instances should run in the cluster and are not ready; empty if this node does not lead
    /// recovery.
    pub not_ready: BTreeMap<String, usize>,
    /// The lost nodes whose instances wait for a proof; 0 if this node does not lead recovery.
    pub unfenced_nodes: usize,
    /// The problems of fence devices and watchdogs; 0 if this node does not lead recovery.
    pub fencing_problems: usize,
    /// The instances on this node that fail to stop.
    pub failed_stops: usize,
    /// The number and the duration of writes to the cluster database.
    pub database: quorate_consensus::DiskStats,
}

/// The metrics of one agent. Clones share them.
#[derive(Clone, Debug)]
pub struct Metrics(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    /// Locked while a sample is recorded or encoded, so that no reader sees half a sample.
    registry: Mutex<Registry>,
    /// The prefix of the metric names.
    prefix: String,
    /// The metrics of the seat in the cluster above, while this agent has the seat.
    above: Mutex<Weak<Inner>>,
    incarnation: Gauge,
    members: Gauge,
    view_state: Family<Labels, Gauge>,
    transitions: Counter,
    transition_seconds: Seconds,
    transition_start: Mutex<Option<Instant>>,
    links: Family<Labels, Gauge>,
    round_trip: Family<Labels<String, 2>, Ratio>,
    loss: Family<Labels<String, 2>, Ratio>,
    link_failures: Family<Labels<String>, Counter>,
    retransmissions: Family<Labels<String>, Counter>,
    frames_sent: Counter,
    frames_received: Counter,
    watchers: Gauge,
    access: AccessMetrics,
    persist_seconds: Seconds,
    distrust: Gauge,
    refused: Family<Labels<String, 2>, Counter>,
    turned_away: Family<Labels<&'static str, 2>, Counter>,
    requests_refused: Family<Labels, Counter>,
    persist_failures: Counter,
    quorum: Gauge,
    epoch: Gauge,
    voters: Gauge,
    quorum_losses: Counter,
    missing_voters: Gauge,
    problems: Family<Labels, Gauge>,
    limits: Family<Labels, Ratio>,
    instances: Family<Labels, Gauge>,
    missing_instances: Gauge,
    unfenced_nodes: Gauge,
    fencing_problems: Gauge,
    failed_stops: Gauge,
    not_ready: Family<Labels<String>, Gauge>,
    database_writes: Counter,
    database_seconds: Counter<f64, AtomicU64>,
    expiry: Family<Labels<String>, Gauge>,
}

/// A histogram of times from 0.1 ms to about 26 s.
#[derive(Clone, Debug)]
struct Seconds(Histogram);

impl Default for Seconds {
    fn default() -> Self {
        Self(Histogram::new(exponential_buckets(0.0001, 2.0, 19)))
    }
}

const VIEW_STATES: [(ViewState, &str); 4] = [
    (ViewState::Forming, "forming"),
    (ViewState::Transition, "transition"),
    (ViewState::Installed, "installed"),
    (ViewState::Stable, "stable"),
];

const LINK_STATES: [(LinkState, &str); 3] =
    [(LinkState::Down, "down"), (LinkState::Reset, "reset"), (LinkState::Up, "up")];

impl Metrics {
    /// Creates metrics that are all zero. `version` is that of the program.
    #[must_use]
    pub fn new(version: &str, cluster: &str, node: &str) -> Self {
        let metrics = Self::with_prefix("quorate".to_owned(), version, cluster, node);
        let help = "Lines of the log that were dropped because its reader did not take them";
        lock(&metrics.0.registry).register(
            "quorate_log_lines_dropped",
            help,
            quorate_agent_host::logging::DROPPED_LINES.clone(),
        );
        metrics
    }

    /// Creates the metrics of the seat in the cluster above. They are encoded with these metrics until their last clone
    /// is dropped.
    #[must_use]
    pub fn above(&self, version: &str, cluster: &str, node: &str) -> Self {
        let above = Self::with_prefix(format!("{}_above", self.0.prefix), version, cluster, node);
        *lock(&self.0.above) = Arc::downgrade(&above.0);
        above
    }

    fn with_prefix(prefix: String, version: &str, cluster: &str, node: &str) -> Self {
        let inner = Inner { prefix, ..Inner::default() };
        inner.register(&[("version", version), ("cluster", cluster), ("node", node)]);
        let metrics = Self(Arc::new(inner));
        metrics.record_view(&ViewStatus { view: None, state: ViewState::Forming });
        metrics
    }

    /// Encodes all metrics as OpenMetrics text.
    #[must_use]
    pub fn encode(&self) -> String {
        let (mut out, mut level) = (String::new(), Some(self.0.clone()));
        // Only the writer can fail, and a String does not.
        while let Some(inner) = level {
            let _ = text::encode_registry(&mut out, &lock(&inner.registry));
            level = lock(&inner.above).upgrade();
        }
        let _ = text::encode_eof(&mut out);
        out
    }

    /// Records a change of the view.
    pub fn record_view(&self, status: &ViewStatus) {
        let Inner { incarnation, members, view_state, .. } = &*self.0;
        if let Some(view) = &status.view {
            incarnation.set(i64::try_from(view.id.incarnation.0).unwrap_or(i64::MAX));
            members.set(to_gauge(view.members.len()));
        }
        for (variant, state) in VIEW_STATES {
            view_state.get_or_create(&[("state", state)]).set(i64::from(variant == status.state));
        }
    }

    /// Records a publication of the core.
    pub fn record_publication(&self, publication: &Publication) {
        let mut start = lock(&self.0.transition_start);
        match publication {
            Publication::TransitionStarted { .. } => {
                start.get_or_insert_with(Instant::now);
            }
            Publication::View { installed: true, .. } => {
                self.0.transitions.inc();
                if let Some(start) = start.take() {
                    self.0.transition_seconds.0.observe(start.elapsed().as_secs_f64());
                }
            }
            Publication::Quorum { granted: Some((epoch, _)), .. } => {
                self.0.quorum.set(1);
                self.0.epoch.set(i64::try_from(epoch.0).unwrap_or(i64::MAX));
            }
            Publication::Quorum { granted: None, .. } => {
                self.0.quorum_losses.inc_by(u64::from(self.0.quorum.set(0) == 1));
            }
            _ => {}
        }
    }

    /// Counts the refused handshakes among the core's log events.
    pub fn record_log_event(&self, event: &LogEvent) {
        let (by, reason) = match event {
            LogEvent::Refused { reason, .. } => ("self", reason),
            LogEvent::RefusedBy { reason, .. } => ("peer", reason),
            _ => return,
        };
        self.0.refused.get_or_create(&[("by", by.to_owned()), ("reason", format!("{reason:?}"))]).inc();
    }

    /// Records the duration of a durable write.
    pub fn record_persist(&self, duration: Duration) {
        self.0.persist_seconds.0.observe(duration.as_secs_f64());
    }

    /// Counts a failed durable write. The write is retried.
    pub fn persist_failed(&self) {
        self.0.persist_failures.inc();
    }

    /// The counters of the connections that this listener turns away.
    #[must_use]
    pub fn turned_away(&self, listener: &'static str) -> RefusalCounters {
        let counter = |reason| self.0.turned_away.get_or_create_owned(&[("listener", listener), ("reason", reason)]);
        RefusalCounters {
            full: counter("full"),
            slow: counter("slow"),
            oversized: counter("wordy"),
            untrusted: counter("untrusted"),
        }
    }

    /// Counts a request that was refused before it was fully read.
    pub fn request_refused(&self, reason: &'static str) {
        self.0.requests_refused.get_or_create(&[("reason", reason)]).inc();
    }

    /// Returns the metrics of access control.
    #[must_use]
    pub fn access(&self) -> &AccessMetrics {
        &self.0.access
    }

    /// Sets the number of open watch streams.
    pub fn set_watchers(&self, open: usize) {
        self.0.watchers.set(to_gauge(open));
    }

    /// Records a sample of the state that has no events of its own.
    pub fn record_sample(&self, nodes: &[NodeStatus], quorum: &QuorumStatus, distrust: u32, traffic: &Traffic) {
        let _guard = lock(&self.0.registry);
        let inner = &*self.0;
        inner.voters.set(to_gauge(quorum.voters.len()));
        let is_member =
            |name: &NodeName| nodes.iter().any(|node| node.name == *name && node.membership == MembershipState::Member);
        inner.missing_voters.set(to_gauge(quorum.voters.iter().filter(|voter| !is_member(&voter.name)).count()));
        let (sent, received) = traffic.counts();
        inner.frames_sent.inner().store(sent, Ordering::Relaxed);
        inner.frames_received.inner().store(received, Ordering::Relaxed);
        inner.distrust.set(i64::from(distrust));
        inner.round_trip.clear();
        inner.loss.clear();
        inner.link_failures.clear();
        inner.retransmissions.clear();
        let mut states = [0; LINK_STATES.len()];
        for node in nodes {
            let Some(link) = &node.link else { continue };
            for (n, (state, _)) in states.iter_mut().zip(LINK_STATES) {
                *n += i64::from(link.state == state);
            }
            inner.sample_link(node.name.as_str(), link);
        }
        for (n, (_, state)) in states.into_iter().zip(LINK_STATES) {
            inner.links.get_or_create(&[("state", state)]).set(n);
        }
    }

    /// Sets the number of current problems of the agent, by subject.
    pub fn set_problems(&self, problems: &[Problem]) {
        for subject in Subject::ALL {
            let current = problems.iter().filter(|problem| problem.subject == subject).count();
            self.0.problems.get_or_create(&[("subject", subject.name())]).set(to_gauge(current));
        }
    }

    /// Sets the expiry of a certificate, in seconds of Unix time.
    pub fn set_certificate_expiry(&self, file: &std::path::Path, at: i64) {
        self.0.expiry.get_or_create(&[("file", file.display().to_string())]).set(at);
    }

    /// Records the load, and how near it is to the limits.
    pub fn record_load(&self, load: &Load) {
        let _guard = lock(&self.0.registry);
        let inner = &*self.0;
        for (limit, used) in &load.limits {
            inner.limits.get_or_create(&[("limit", *limit)]).set(*used);
        }
        for (state, instances) in &load.instances {
            inner.instances.get_or_create(&[("state", *state)]).set(to_gauge(*instances));
        }
        inner.missing_instances.set(to_gauge(load.not_ready.values().sum()));
        inner.unfenced_nodes.set(to_gauge(load.unfenced_nodes));
        inner.fencing_problems.set(to_gauge(load.fencing_problems));
        inner.failed_stops.set(to_gauge(load.failed_stops));
        inner.not_ready.clear();
        for (service, instances) in &load.not_ready {
            inner.not_ready.get_or_create(&[("service", service.clone())]).set(to_gauge(*instances));
        }
        inner.database_writes.inner().store(load.database.writes, Ordering::Relaxed);
        inner.database_seconds.inner().store(load.database.total_time.as_secs_f64().to_bits(), Ordering::Relaxed);
    }
}

impl Inner {
    fn sample_link(&self, peer: &str, link: &quorate_core::status::LinkStatus) {
        let label = [("peer", peer.to_owned())];
        self.link_failures.get_or_create(&label).inc_by(link.failures);
        self.retransmissions.get_or_create(&label).inc_by(link.retransmitted);
        for channel in &link.channels {
            let path = match (&channel.network, &channel.relay) {
                (Some(network), _) => network.to_string(),
                (None, Some(relay)) => format!("via {relay}"),
                (None, None) => continue,
            };
            let label = [("peer", peer.to_owned()), ("path", path)];
            if let Some(rtt) = channel.rtt {
                self.round_trip.get_or_create(&label).set(rtt.as_secs_f64());
            }
            self.loss.get_or_create(&label).set(channel.loss);
        }
    }

    fn register(&self, build: &[(&str, &str)]) {
        let mut root = lock(&self.registry);
        let build: Vec<_> = build.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let registry = root.sub_registry_with_prefix(&self.prefix);
        registry.register("build", "Version of the agent, and its node and cluster", Info::new(build));
        registry.register("view_incarnation", "Incarnation of the latest view", self.incarnation.clone());
        registry.register("view_members", "Members of the latest view", self.members.clone());
        registry.register("view_state", "1 for the current state of the view", self.view_state.clone());
        registry.register("transitions", "Views installed since the start", self.transitions.clone());
        registry.register(
            "transition_seconds",
            "Time from leaving a view to installing the next one",
            self.transition_seconds.0.clone(),
        );
        registry.register("links", "Links by state", self.links.clone());
        registry.register("round_trip_seconds", "Smoothed round-trip time of a channel", self.round_trip.clone());
        registry.register("channel_loss", "Share of recent heartbeats without an answer, 0 to 1", self.loss.clone());
        registry.register("link_failures", "Failures of the link since the start", self.link_failures.clone());
        registry.register("retransmissions", "Messages sent again over the link", self.retransmissions.clone());
        registry.register("frames_sent", "Frames sent to peers", self.frames_sent.clone());
        registry.register("frames_received", "Frames received from peers", self.frames_received.clone());
        registry.register("quorum", "1 while the node has quorum", self.quorum.clone());
        registry.register("epoch", "Epoch in which the node last had quorum", self.epoch.clone());
        registry.register(
            "quorum_losses",
            "How often the node lost quorum since the start",
            self.quorum_losses.clone(),
        );
        registry.register("voters", "Voters that the node knows", self.voters.clone());
        registry.register("voters_missing", "Voters that are not in the view", self.missing_voters.clone());
        registry.register("problems", "Current problems of the agent, by subject", self.problems.clone());
        registry.register("limit_used", "Share of a limit that is used, 0 to 1", self.limits.clone());
        registry.register("service_instances", "Instances of services on this node, by state", self.instances.clone());
        registry.register(
            "service_instances_missing",
            "Instances in the cluster that should run and are not ready, reported by the recovery leader; 0 on all other nodes",
            self.missing_instances.clone(),
        );
        registry.register(
            "service_not_ready",
            "Instances of each service that should run and are not ready, reported by the recovery leader",
            self.not_ready.clone(),
        );
        registry.register(
            "unfenced_nodes",
            "Nodes that wait for a proof of fencing, reported by the recovery leader",
            self.unfenced_nodes.clone(),
        );
        registry.register(
            "fencing_problems",
            "Problems of fence devices and watchdogs, reported by the recovery leader",
            self.fencing_problems.clone(),
        );
        registry.register("failed_stops", "Instances on this node that fail to stop", self.failed_stops.clone());
        registry.register("database_writes", "Writes to the cluster database", self.database_writes.clone());
        registry.register("database_write_seconds", "Time that these writes took", self.database_seconds.clone());
        registry.register(
            "certificate_expiry_seconds",
            "When a certificate of this agent expires, in seconds of Unix time",
            self.expiry.clone(),
        );
        self.access.register(registry);
        registry.register("watchers", "Open watch streams", self.watchers.clone());
        registry.register("persist_seconds", "Time to make state durable", self.persist_seconds.0.clone());
        registry.register("self_distrust", "How far the node distrusts its own timers, 0 to 8", self.distrust.clone());
        registry.register("persist_failures", "Failed tries to make state durable", self.persist_failures.clone());
        registry.register("refused_handshakes", "Handshakes refused, by whom and why", self.refused.clone());
        registry.register(
            "connections_turned_away",
            "Connections refused because of a limit, a late or too long first request, or missing trust",
            self.turned_away.clone(),
        );
        registry.register(
            "requests_refused",
            "Requests refused before they were read: too many connections, too large, too slow, no room, host not allowed",
            self.requests_refused.clone(),
        );
    }
}

fn to_gauge(n: usize) -> i64 {
    i64::try_from(n).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use quorate_core::{
        LogEvent, Publication,
        quorum::NoQuorumReason,
        types::{Epoch, Incarnation, NodeName, ViewId},
        wire::Refusal,
    };

    use super::Metrics;

    #[test]
    fn quorum_metrics_show_epoch_and_losses() {
        let metrics = Metrics::new("1.0", "c", "a");
        let view = ViewId { incarnation: Incarnation(3), controller: NodeName::new("a").expect("a name") };
        let lost = Publication::Quorum { granted: None, lack: Some(NoQuorumReason::Pending) };
        for publication in [&lost, &Publication::Quorum { granted: Some((Epoch(7), view)), lack: None }, &lost, &lost] {
            metrics.record_publication(publication);
        }
        for line in ["quorate_quorum 0", "quorate_epoch 7", "quorate_quorum_losses_total 1"] {
            assert!(metrics.encode().contains(line), "{line} in {}", metrics.encode());
        }
    }

    #[test]
    fn two_agents_in_one_process_do_not_mix() {
        let (a, b) = (Metrics::new("1.0", "c", "a"), Metrics::new("1.0", "c", "b"));
        a.record_log_event(&LogEvent::Refused {
            peer: None,
            remote: None,
            reason: Refusal::WrongCluster,
            text: String::new(),
        });
        let line = "quorate_refused_handshakes_total{by=\"self\",reason=\"WrongCluster\"} 1";
        assert!(a.encode().contains(line), "{}", a.encode());
        assert!(!b.encode().contains("WrongCluster"));
        assert!(b.encode().contains("quorate_view_state{state=\"forming\"} 1"));
        assert!(b.encode().contains("node=\"b\""));
    }
}
