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

use super::sightings::Sightings;
use crate::{lab::Lab, wait::wait_until};

/// Polling interval.
const PAUSE: Duration = Duration::from_millis(2);

/// A polling thread in each namespace. The threads end when this value is dropped.
#[derive(Debug)]
pub struct Residence {
    seen: Sightings,
    /// Number of polls of each node.
    looks: Vec<Arc<AtomicU64>>,
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<()>>,
}

impl Residence {
    /// Starts polling the nodes 1 to `nodes`.
    #[must_use]
    pub fn start(lab: &Lab, nodes: usize, address: Ipv4Addr) -> Self {
        let (seen, stop) = (Sightings::default(), Arc::new(AtomicBool::new(false)));
        let looks: Vec<_> = (0..nodes).map(|_| Arc::new(AtomicU64::new(0))).collect();
        let watch = |node: usize| {
            let (seen, stop, name) = (seen.clone(), stop.clone(), format!("n{node}"));
            let count = looks[node - 1].clone();
            lab.inside(node, move || {
                while !stop.load(Ordering::Relaxed) {
                    look(&name, address, &seen);
                    count.fetch_add(1, Ordering::Relaxed);
                    thread::sleep(PAUSE);
                }
            })
        };
        let threads = (1..=nodes).map(watch).collect();
        Self { seen, looks, stop, threads }
    }

    /// Waits until every node was polled `more` more times.
    pub async fn looks(&self, more: u64) {
        let count = |looks: &Arc<AtomicU64>| looks.load(Ordering::Relaxed);
        let before: Vec<u64> = self.looks.iter().map(count).collect();
        let all = async || self.looks.iter().zip(&before).all(|(looks, before)| count(looks) >= before + more);
        wait_until("more looks at all nodes", all).await;
    }

    /// Returns the observations.
    #[must_use]
    pub fn seen(&self) -> &Sightings {
        &self.seen
    }
}

/// Checks whether the node has the address: a socket can bind only to a local address.
fn look(name: &str, address: Ipv4Addr, seen: &Sightings) {
    let asked = Instant::now();
    if UdpSocket::bind((address, 0)).is_ok() {
        seen.see(name, asked, Instant::now());
    }
}

impl Drop for Residence {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        for thread in self.threads.drain(..) {
            let _ = thread.join();
        }
    }
}
