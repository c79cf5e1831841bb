//! Peer discovery: finds the addresses of possible peers, and sends them to the core.
//!
//! Each source is one task: the literal addresses among the seeds, each host name, each SRV name, and multicast. A
//! source sends all its addresses under its own name whenever they change. The handshake decides which node really
//! answers at an address. A source that fails keeps its last good result, reports the failure once, and keeps trying.

mod announcement;
mod multicast;
mod seed;
mod table;
mod watch;

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use quorate_agent_config::DiscoveryConfig;
use quorate_agent_host::{dns::Dns, problems::Problems};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

pub use self::{announcement::Announcement, watch::Sink};
use self::{seed::Seed, watch::NameWatcher};

/// The running discovery sources.
#[derive(Clone, Debug)]
pub struct Discovery {
    tasks: TaskTracker,
    dropped: Arc<AtomicU64>,
}

impl Discovery {
    /// Returns how many multicast datagrams were dropped, because they were invalid or came from too many peers.
    #[must_use]
    pub fn dropped_datagrams(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }

    /// Waits until all sources have ended. They end after `cancel`, or when the receiver of their results is dropped.
    pub async fn stopped(&self) {
        self.tasks.wait().await;
    }
}

/// Starts all sources. Must be called within a tokio runtime.
pub fn spawn(
    config: &DiscoveryConfig,
    me: Announcement,
    sink: Sink,
    cancel: CancellationToken,
    problems: &Problems,
) -> Discovery {
    let discovery = Discovery { tasks: TaskTracker::new(), dropped: Arc::default() };
    let dns = Dns::new(&config.dns_servers);
    let (literals, names) = seed::partition(&config.seeds);
    if !literals.is_empty() {
        let sink = sink.clone();
        // The send fails only if the receiver is gone, and then the addresses are not needed.
        discovery.tasks.spawn(async move { drop(sink.send(("static".into(), literals)).await) });
    }
    let watch = NameWatcher { interval: config.interval, sink: sink.clone(), problems: problems.clone() };
    for Seed { host, port } in names {
        let (dns, source) = (dns.clone(), format!("dns:{host}:{port}"));
        let task = watch.clone().run(source, move || {
            let (dns, host) = (dns.clone(), host.clone());
            async move { dns.resolve_host(&host, port).await }
        });
        discovery.tasks.spawn(cancel.clone().run_until_cancelled_owned(task));
    }
    for name in &config.srv {
        let (dns, name) = (dns.clone(), name.clone());
        let task = watch.clone().run(format!("srv:{name}"), move || {
            let (dns, name) = (dns.clone(), name.clone());
            async move { dns.resolve_service(&name).await }
        });
        discovery.tasks.spawn(cancel.clone().run_until_cancelled_owned(task));
    }
    if let Some(multicast) = config.multicast.clone() {
        let task = multicast::run(multicast, me, sink, Arc::clone(&discovery.dropped), problems.clone());
        discovery.tasks.spawn(cancel.run_until_cancelled_owned(task));
    }
    discovery.tasks.close();
    discovery
}

#[cfg(test)]
mod tests;
