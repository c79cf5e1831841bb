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
    logging::DROPPED_LINES,
    problems::{Problem, Subject},
};
use quorate_agent_transport::{RefusalCounters, Traffic};
use quorate_core::{
    LogEvent, Publication,
    quorum::QuorumStatus,
    recovery::ReplicaStatus,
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
    /// The instances of services with a promoted role; empty if this node does not lead recovery.
    pub replicas: Vec<ReplicaStatus>,
    /// The lost nodes whose instances wait for a proof; 0 if this node does not lead recovery.
    pub unfenced_nodes: usize,
    /// The problems of fence devices and watchdogs; 0 if this node does not lead recovery.
    pub fencing_problems: usize,
    /// The instances on this node that fail to stop.
    pub failed_stops: usize,
    /// The number and the duration of writes to the cluster database.
    pub database: quorate_consensus::DiskStats,
    /// The keys of etcd's clients in this node's copy.
    pub etcd: quorate_core::values::etcd::Head,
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
    transition_start: Mutex<Option<Instant>>,
    node: NodeMetrics,
    access: AccessMetrics,
    agent: AgentMetrics,
}

/// Defines a struct of metrics from a table: `name: Type = "help"`. A metric in a wrapper is listed as `name.0`.
macro_rules! metric_set {
    ($(#[$doc:meta])* $vis:vis struct $set:ident { $($name:ident $(.$inner:tt)?: $kind:ty = $help:literal,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Default)]
        $vis struct $set {
            $($name: $kind,)*
        }

        impl $set {
            pub(super) fn register(&self, registry: &mut Registry) {
                $(registry.register(stringify!($name), $help, self.$name$(.$inner)?.clone());)*
            }
        }
    };
}
use metric_set;

metric_set! {
    /// The metrics of membership, quorum, services and the database.
    struct NodeMetrics {
        view_incarnation: Gauge = "Incarnation of the latest view",
        view_members: Gauge = "Members of the latest view",
        view_state: Family<Labels, Gauge> = "1 for the current state of the view",
        transitions: Counter = "Views installed since the start",
        transition_seconds.0: Seconds = "Time from leaving a view to installing the next one",
        links: Family<Labels, Gauge> = "Links by state",
        round_trip_seconds: Family<Labels<String, 2>, Ratio> = "Smoothed round-trip time of a channel",
        channel_loss: Family<Labels<String, 2>, Ratio> = "Share of recent heartbeats without an answer, 0 to 1",
        link_failures: Family<Labels<String>, Counter> = "Failures of the link since the start",
        retransmissions: Family<Labels<String>, Counter> = "Messages sent again over the link",
        frames_sent: Counter = "Frames sent to peers",
        frames_received: Counter = "Frames received from peers",
        quorum: Gauge = "1 while the node has quorum",
        epoch: Gauge = "Epoch in which the node last had quorum",
        quorum_losses: Counter = "How often the node lost quorum since the start",
        voters: Gauge = "Voters that the node knows",
        voters_missing: Gauge = "Voters that are not in the view",
        problems: Family<Labels, Gauge> = "Current problems of the agent, by subject",
        limit_used: Family<Labels, Ratio> = "Share of a limit that is used, 0 to 1",
        service_instances: Family<Labels, Gauge> = "Instances of services on this node, by state",
        service_instances_missing: Gauge =
            "Instances in the cluster that should run and are not ready, reported by the recovery leader; 0 on all other nodes",
        service_not_ready: Family<Labels<String>, Gauge> =
            "Instances of each service that should run and are not ready, reported by the recovery leader",
        service_promoted: Family<Labels<String, 2>, Gauge> =
            "1 if the instance of a service on a node is promoted, reported by the recovery leader",
        service_out_of_sync: Family<Labels<String, 2>, Gauge> =
            "1 if the instance of a service on a node has yet to catch up, reported by the recovery leader",
        service_score: Family<Labels<String, 2>, Gauge> =
            "Score of the instance of a service on a node, reported by the recovery leader",
        unfenced_nodes: Gauge = "Nodes that wait for a proof of fencing, reported by the recovery leader",
        fencing_problems: Gauge = "Problems of fence devices and watchdogs, reported by the recovery leader",
        failed_stops: Gauge = "Instances on this node that fail to stop",
        database_writes: Counter = "Writes to the cluster database",
        database_write_seconds: Counter<f64, AtomicU64> = "Time that these writes took",
        etcd_keys: Gauge = "Keys of etcd's clients in the copy of this node",
        etcd_bytes: Gauge = "Bytes of those keys that count towards the quota",
        etcd_history_bytes: Gauge = "Bytes of the history of those keys",
        etcd_leases: Gauge = "Leases of etcd's clients in the copy of this node",
        etcd_revision: Gauge = "Revision of those keys",
        certificate_expiry_seconds: Family<Labels<String>, Gauge> =
            "When a certificate of this agent expires, in seconds of Unix time",
    }
}

metric_set! {
    /// The metrics of the agent's listeners, disk and timers.
    struct AgentMetrics {
        watchers: Gauge = "Open watch streams",
        driver_step_seconds.0: Seconds = "Time that the event loop took for one event",
        persist_seconds.0: Seconds = "Time to make state durable",
        self_distrust: Gauge = "How far the node distrusts its own timers, 0 to 8",
        persist_failures: Counter = "Failed tries to make state durable",
        refused_handshakes: Family<Labels<String, 2>, Counter> = "Handshakes refused, by whom and why",
        connections_turned_away: Family<Labels<&'static str, 2>, Counter> =
            "Connections refused because of a limit, a late or too long first request, or missing trust",
        requests_refused: Family<Labels, Counter> =
            "Requests refused before they were read: too many connections, too large, too slow, no room, host not allowed",
        etcd_requests: Family<Labels<String, 2>, Counter> = "Calls of the etcd listener, by method and result",
    }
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
        lock(&metrics.0.registry).register("quorate_log_lines_dropped", help, DROPPED_LINES.clone());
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
        let NodeMetrics { view_incarnation, view_members, view_state, .. } = &self.0.node;
        if let Some(view) = &status.view {
            view_incarnation.set(i64::try_from(view.id.incarnation.0).unwrap_or(i64::MAX));
            view_members.set(to_gauge(view.members.len()));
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
                self.0.node.transitions.inc();
                if let Some(start) = start.take() {
                    self.0.node.transition_seconds.0.observe(start.elapsed().as_secs_f64());
                }
            }
            Publication::Quorum { granted: Some((epoch, _)), .. } => {
                self.0.node.quorum.set(1);
                self.0.node.epoch.set(i64::try_from(epoch.0).unwrap_or(i64::MAX));
            }
            Publication::Quorum { granted: None, .. } => {
                self.0.node.quorum_losses.inc_by(u64::from(self.0.node.quorum.set(0) == 1));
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
        let labels = [("by", by.to_owned()), ("reason", format!("{reason:?}"))];
        self.0.agent.refused_handshakes.get_or_create(&labels).inc();
    }

    /// Records the duration of a durable write.
    pub fn record_persist(&self, duration: Duration) {
        self.0.agent.persist_seconds.0.observe(duration.as_secs_f64());
    }

    /// Counts a failed durable write. The write is retried.
    pub fn persist_failed(&self) {
        self.0.agent.persist_failures.inc();
    }

    /// The counters of the connections that this listener turns away.
    #[must_use]
    pub fn turned_away(&self, listener: &'static str) -> RefusalCounters {
        let family = &self.0.agent.connections_turned_away;
        let counter = |reason| family.get_or_create_owned(&[("listener", listener), ("reason", reason)]);
        RefusalCounters {
            full: counter("full"),
            slow: counter("slow"),
            oversized: counter("wordy"),
            untrusted: counter("untrusted"),
        }
    }

    /// Counts a request that was refused before it was fully read.
    pub fn request_refused(&self, reason: &'static str) {
        self.0.agent.requests_refused.get_or_create(&[("reason", reason)]).inc();
    }

    /// Returns the metrics of access control.
    #[must_use]
    pub fn access(&self) -> &AccessMetrics {
        &self.0.access
    }

    /// Records the time that the driver took for one event.
    pub fn record_step(&self, duration: Duration) {
        self.0.agent.driver_step_seconds.0.observe(duration.as_secs_f64());
    }

    /// Sets the number of open watch streams.
    pub fn set_watchers(&self, open: usize) {
        self.0.agent.watchers.set(to_gauge(open));
    }

    /// Records a sample of the state that has no events of its own.
    pub fn record_sample(&self, nodes: &[NodeStatus], quorum: &QuorumStatus, distrust: u32, traffic: &Traffic) {
        let _guard = lock(&self.0.registry);
        let node = &self.0.node;
        node.voters.set(to_gauge(quorum.voters.len()));
        let is_member =
            |name: &NodeName| nodes.iter().any(|node| node.name == *name && node.membership == MembershipState::Member);
        node.voters_missing.set(to_gauge(quorum.voters.iter().filter(|voter| !is_member(&voter.name)).count()));
        let (sent, received) = traffic.counts();
        node.frames_sent.inner().store(sent, Ordering::Relaxed);
        node.frames_received.inner().store(received, Ordering::Relaxed);
        self.0.agent.self_distrust.set(i64::from(distrust));
        node.round_trip_seconds.clear();
        node.channel_loss.clear();
        node.link_failures.clear();
        node.retransmissions.clear();
        let mut states = [0; LINK_STATES.len()];
        for peer in nodes {
            let Some(link) = &peer.link else { continue };
            for (n, (state, _)) in states.iter_mut().zip(LINK_STATES) {
                *n += i64::from(link.state == state);
            }
            node.sample_link(peer.name.as_str(), link);
        }
        for (n, (_, state)) in states.into_iter().zip(LINK_STATES) {
            node.links.get_or_create(&[("state", state)]).set(n);
        }
    }

    /// Sets the number of current problems of the agent, by subject.
    pub fn set_problems(&self, problems: &[Problem]) {
        for subject in Subject::ALL {
            let current = problems.iter().filter(|problem| problem.subject == subject).count();
            self.0.node.problems.get_or_create(&[("subject", subject.name())]).set(to_gauge(current));
        }
    }

    /// Counts a call of the etcd listener. A stream counts as a success if it opens.
    pub fn count_etcd_request(&self, method: &str, is_success: bool) {
        let result = if is_success { "ok" } else { "error" };
        self.0.agent.etcd_requests.get_or_create(&[("method", method.into()), ("result", result.into())]).inc();
    }

    /// Sets the expiry of a certificate, in seconds of Unix time.
    pub fn set_certificate_expiry(&self, file: &std::path::Path, at: i64) {
        self.0.node.certificate_expiry_seconds.get_or_create(&[("file", file.display().to_string())]).set(at);
    }

    /// Records the load, and how near it is to the limits.
    pub fn record_load(&self, load: &Load) {
        let _guard = lock(&self.0.registry);
        let node = &self.0.node;
        for (limit, used) in &load.limits {
            node.limit_used.get_or_create(&[("limit", *limit)]).set(*used);
        }
        for (state, instances) in &load.instances {
            node.service_instances.get_or_create(&[("state", *state)]).set(to_gauge(*instances));
        }
        node.service_instances_missing.set(to_gauge(load.not_ready.values().sum()));
        node.unfenced_nodes.set(to_gauge(load.unfenced_nodes));
        node.fencing_problems.set(to_gauge(load.fencing_problems));
        node.failed_stops.set(to_gauge(load.failed_stops));
        node.service_not_ready.clear();
        for (service, instances) in &load.not_ready {
            node.service_not_ready.get_or_create(&[("service", service.clone())]).set(to_gauge(*instances));
        }
        node.sample_replicas(&load.replicas);
        node.etcd_keys.set(load.etcd.count.cast_signed());
        node.etcd_bytes.set(load.etcd.quota_bytes().cast_signed());
        node.etcd_history_bytes.set(load.etcd.history_bytes.cast_signed());
        node.etcd_leases.set(load.etcd.leases.cast_signed());
        node.etcd_revision.set(load.etcd.revision.cast_signed());
        node.database_writes.inner().store(load.database.writes, Ordering::Relaxed);
        node.database_write_seconds.inner().store(load.database.total_time.as_secs_f64().to_bits(), Ordering::Relaxed);
    }
}

impl NodeMetrics {
    fn sample_replicas(&self, replicas: &[ReplicaStatus]) {
        self.service_promoted.clear();
        self.service_score.clear();
        self.service_out_of_sync.clear();
        for ReplicaStatus { service, node, is_promoted, score, is_out_of_sync, .. } in replicas {
            // The label `node` is taken: queries use it for the node that reports.
            let labels = [("service", service.to_string()), ("replica", node.to_string())];
            self.service_promoted.get_or_create(&labels).set(i64::from(*is_promoted));
            self.service_out_of_sync.get_or_create(&labels).set(i64::from(*is_out_of_sync));
            if let Some(score) = score {
                self.service_score.get_or_create(&labels).set(*score);
            }
        }
    }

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
                self.round_trip_seconds.get_or_create(&label).set(rtt.as_secs_f64());
            }
            self.channel_loss.get_or_create(&label).set(channel.loss);
        }
    }
}

impl Inner {
    fn register(&self, build: &[(&str, &str)]) {
        let mut root = lock(&self.registry);
        let build: Vec<_> = build.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let registry = root.sub_registry_with_prefix(&self.prefix);
        registry.register("build", "Version of the agent, and its node and cluster", Info::new(build));
        self.node.register(registry);
        self.access.register(registry);
        self.agent.register(registry);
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
        recovery::ReplicaStatus,
        types::{Epoch, Incarnation, NodeName, ServiceName, ViewId},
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
    fn replica_metrics_show_only_the_last_sample() {
        let metrics = Metrics::new("1.0", "c", "a");
        let replica = |node, is_promoted, score| {
            let (service, node) = (ServiceName::new("db").expect("a name"), NodeName::new(node).expect("a name"));
            ReplicaStatus { service, node, is_promoted, score, is_stalled: false, is_out_of_sync: !is_promoted }
        };
        metrics.0.node.sample_replicas(&[replica("a", true, Some(9)), replica("b", false, Some(8))]);
        metrics.0.node.sample_replicas(&[replica("b", true, None), replica("c", false, Some(-1))]);
        let text = metrics.encode();
        let mut lines: Vec<_> = text.lines().filter(|line| line.contains("replica=")).collect();
        lines.sort_unstable();
        let expected = [
            r#"quorate_service_out_of_sync{service="db",replica="b"} 0"#,
            r#"quorate_service_out_of_sync{service="db",replica="c"} 1"#,
            r#"quorate_service_promoted{service="db",replica="b"} 1"#,
            r#"quorate_service_promoted{service="db",replica="c"} 0"#,
            r#"quorate_service_score{service="db",replica="c"} -1"#,
        ];
        assert_eq!(lines, expected);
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
