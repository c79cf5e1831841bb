//! Tracks free disk space for the leader, which refuses new data before a disk is full, so that reads and deletions
//! continue (D5).

use std::{
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use quorate_agent_host::lock;
use quorate_proto::store::v1::DiskSpace;
use quorate_values::Store;
use tokio::time::Instant;

use super::read_blocking;

/// Time for which a measurement is used.
const MEASUREMENT_TTL: Duration = Duration::from_millis(200);
/// Disk space that one byte of a change may take, in the log and in the values.
const WRITE_AMPLIFICATION: u64 = 3;

#[derive(Debug, Default)]
pub struct DiskBudget {
    /// The time of the last measurement, and the bytes that remain of it.
    budget: Mutex<Option<(Instant, u64)>>,
    /// Whether the values have filled the disk of this node.
    pub is_at_capacity: AtomicBool,
    /// Whether the disks of the voters allow no new values.
    pub are_voters_full: AtomicBool,
}

impl DiskBudget {
    /// Returns the state of this node's disk.
    pub async fn state(&self, store: &Store) -> DiskSpace {
        match read_blocking(store, Store::available_bytes).await {
            0 if self.is_at_capacity.load(Ordering::Relaxed) => DiskSpace::AtCapacity,
            0 => DiskSpace::Full,
            _ => DiskSpace::Available,
        }
    }

    /// Returns whether there is space, and counts these bytes as used.
    pub async fn take(&self, store: &Store, bytes: usize) -> bool {
        if lock(&self.budget).is_none_or(|(time, remaining)| remaining == 0 || time.elapsed() > MEASUREMENT_TTL) {
            let spare = read_blocking(store, Store::available_bytes).await;
            *lock(&self.budget) = Some((Instant::now(), spare));
        }
        let charge = |(_, remaining): &mut (Instant, u64)| {
            std::mem::replace(remaining, remaining.saturating_sub(bytes as u64 * WRITE_AMPLIFICATION)) > 0
        };
        lock(&self.budget).as_mut().is_some_and(charge) && !self.are_voters_full.load(Ordering::Relaxed)
    }
}
