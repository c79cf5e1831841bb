//! Tests with random, corrupted and repeated messages.

use quorate_consensus::MAX_CHANGE_BYTES;

use crate::support::{Cluster, disk::Seed, id, options};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_messages_cause_no_failure() {
    let cluster = Cluster::with_leader(3, options()).await;
    for number in 0..30 {
        cluster.propose(1, &format!("change {number}")).await.unwrap();
    }
    let samples = cluster.network.samples.lock().unwrap().clone();
    assert!(samples.len() > 50);
    let mut seed = Seed(7);
    for round in 0..4000 {
        let sample = &samples[seed.below(samples.len() as u64) as usize];
        let message = match seed.below(4) {
            0 => (0..seed.below(300)).map(|_| seed.next() as u8).collect(),
            1 => sample[..seed.below(sample.len() as u64) as usize].to_vec(),
            2 => {
                let mut corrupted = sample.clone();
                for _ in 0..=seed.below(4) {
                    let at = seed.below(corrupted.len() as u64) as usize;
                    corrupted[at] = seed.next() as u8;
                }
                corrupted
            }
            _ => corrupt_body(sample, &mut seed),
        };
        let (from, to) = (1 + seed.below(4) as u8, 1 + seed.below(3) as u8);
        // A leader whose intact message has other entries than before does contradict its followers.
        if from != 1 || !is_forged(&message, sample) {
            cluster.nodes[&to].deliver(id(from), message);
        }
        if round % 50 == 0 {
            tokio::task::yield_now().await;
        }
    }
    // Replay messages that were already delivered.
    for sample in &samples {
        cluster.nodes[&2].deliver(id(1), sample.clone());
        cluster.nodes[&3].deliver(id(9), sample.clone());
    }
    cluster.nodes[&1].deliver(id(2), vec![0; 2 * MAX_CHANGE_BYTES]);
    cluster.propose(1, "after all that").await.unwrap();
    assert_eq!(cluster.changes(1).len(), 31);
    cluster.wait_replicated(1, &[2, 3]).await;
    for number in 1..=3 {
        assert_eq!(cluster.network.events(number).failure, None);
    }
}

/// Whether a message has another checksum than its sample, and a well-formed body.
fn is_forged(message: &[u8], sample: &[u8]) -> bool {
    let is_well_formed = |body| rmp_serde::from_slice::<serde::de::IgnoredAny>(body).is_ok();
    message.get(30..).is_some_and(is_well_formed) && message[26..30] != sample[26..30]
}

/// Returns a message with a corrupted body and a valid checksum.
fn corrupt_body(sample: &[u8], seed: &mut Seed) -> Vec<u8> {
    let mut message = sample.to_vec();
    if message.len() > 30 {
        let body = message.len() as u64 - 30;
        let at = 30 + seed.below(body) as usize;
        match seed.below(2) {
            0 => message.truncate(at),
            _ => message[at] = 0xC1,
        }
    }
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&message[..26]);
    hasher.update(&message[30..]);
    let sum = hasher.finalize();
    message[26..30].copy_from_slice(&sum.to_le_bytes());
    message
}
