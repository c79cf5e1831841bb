//! Polls each node's kernel for the virtual address, also on nodes that are unreachable.

use std::{
    net::{Ipv4Addr, UdpSocket},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use super::owner_log::OwnerLog;
use crate::{lab::Lab, wait::wait_until};

/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// A polling thread in each namespace. The threads end when this value is dropped.
#[derive(Debug)]
pub struct AddressProbe {
    owners: OwnerLog,
    /// Number of polls of each node.
    polls: Vec<Arc<AtomicU64>>,
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<()>>,
}

impl AddressProbe {
    /// Starts polling the nodes 1 to `nodes`.
    #[must_use]
    pub fn start(lab: &Lab, nodes: usize, address: Ipv4Addr) -> Self {
        let (owners, stop) = (OwnerLog::default(), Arc::new(AtomicBool::new(false)));
        let polls: Vec<_> = (0..nodes).map(|_| Arc::new(AtomicU64::new(0))).collect();
        let watch = |node: usize| {
            let (owners, stop, name) = (owners.clone(), stop.clone(), format!("n{node}"));
            let count = polls[node - 1].clone();
            lab.spawn_on(node, move || {
                while !stop.load(Ordering::Relaxed) {
                    poll(&name, address, &owners);
                    count.fetch_add(1, Ordering::Relaxed);
                    thread::sleep(POLL_INTERVAL);
                }
            })
        };
        let threads = (1..=nodes).map(watch).collect();
        Self { owners, polls, stop, threads }
    }

    /// Waits until every node was polled `more` more times.
    pub async fn wait_for_polls(&self, more: u64) {
        let count = |polls: &Arc<AtomicU64>| polls.load(Ordering::Relaxed);
        let before: Vec<u64> = self.polls.iter().map(count).collect();
        let all = async || self.polls.iter().zip(&before).all(|(polls, before)| count(polls) >= before + more);
        wait_until("more polls of all nodes", all).await;
    }

    /// Returns the observations.
    #[must_use]
    pub fn owners(&self) -> &OwnerLog {
        &self.owners
    }
}

/// Checks whether the node has the address: a socket can bind only to a local address.
fn poll(name: &str, address: Ipv4Addr, owners: &OwnerLog) {
    let sent = Instant::now();
    if UdpSocket::bind((address, 0)).is_ok() {
        owners.record(name, sent, Instant::now());
    }
}

impl Drop for AddressProbe {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        for thread in self.threads.drain(..) {
            let _ = thread.join();
        }
    }
}
