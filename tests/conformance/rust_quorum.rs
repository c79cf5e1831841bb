//! Steps of the Rust driver with leases on quorum.

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use quorate::{Client, Error, QuorumLease};
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::{Args, Failure, locked, seconds, text};

/// The leases of a scenario, by their names.
#[derive(Default)]
pub struct Quorums(Mutex<BTreeMap<String, QuorumLease>>);

impl Quorums {
    pub async fn open(&self, client: &Client, args: &Args) -> Result<Value, Failure> {
        let limit = seconds(args, "timeout").unwrap_or(Duration::MAX);
        let lease =
            timeout(limit, client.await_quorum()).await.map_err(|_| Error::Deadline { limit, tried: Vec::new() })??;
        let answer = json!({"epoch": lease.epoch()});
        locked(&self.0).insert(text(args, "quorum"), lease);
        Ok(answer)
    }

    pub async fn step(&self, args: &Args) -> Result<Value, Failure> {
        let name = text(args, "quorum");
        let lease = locked(&self.0).get(&name).cloned();
        match (text(args, "op").as_str(), &lease) {
            ("quorum_lost", Some(lease)) => lease.lost().await,
            ("close_quorum", _) => drop(locked(&self.0).remove(&name)),
            _ => {}
        }
        Ok(json!({"valid": lease.is_some_and(|lease| lease.is_valid())}))
    }
}
