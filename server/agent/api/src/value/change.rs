//! Sends each change of values to the leader, and converts the outcome for the caller.

use quorate_agent_host::clock::wall;
use quorate_agent_runtime::requests::Change;
use quorate_core::{
    access::{Need, PathAccess},
    database::was_skipped_within,
    types::{Epoch, Features},
    values::{
        Limit, MAX_CHANGE_BYTES, MAX_LEASES, MAX_REQUESTS, MAX_TOTAL_BYTES, MAX_VALUES, Outcome, RETRY_WINDOW,
        ValuesChange,
    },
    wire::Denial,
};
use tokio::time::Instant;

use super::request::{Conditions, add_conditions};
use crate::shared::{
    context::Caller,
    error::ApiError,
    request::{parse_duration, request_id},
};

/// The result of a change that was made.
pub struct ChangeReceipt {
    pub revision: u64,
    pub changed: u32,
    pub lease: u64,
}

impl Caller {
    pub(super) async fn change_values(
        &self,
        change: ValuesChange,
        conditions: Conditions,
        id: &str,
        age: Option<prost_types::Duration>,
    ) -> Result<ChangeReceipt, ApiError> {
        let change = ValuesChange { is_retry: age.is_some(), ..change };
        let (started, age) = (Instant::now(), parse_duration("request_age", age.unwrap_or_default())?);
        change.edits.iter().try_for_each(|edit| self.require(Need::Path(edit.path.clone(), PathAccess::Use)))?;
        let mut write = Change { change, held: Vec::new() };
        add_conditions(self, &mut write, conditions)?;
        // A change without an id gets one, so that this agent's retries apply it only once.
        write.change.id = request_id(id)?.or_else(|| Some(uuid::Uuid::new_v4().simple().to_string().into()));
        if write.change.bytes() > MAX_CHANGE_BYTES {
            let problem = format!("has {} bytes in all; at most {MAX_CHANGE_BYTES} are allowed", write.change.bytes());
            return Err(ApiError::bad_request("edits", problem));
        }
        self.check_cluster()?;
        self.require_features(if write.change.needs_history() { Features::VALUE_HISTORY } else { Features::default() })
            .await?;
        let _memory = self.memory.admit_change(write.change.bytes()).await?;
        let age = age.saturating_add(started.elapsed());
        // A backup can have the effect of the first attempt, but lacks its response.
        write.change.is_late =
            age >= RETRY_WINDOW || write.change.is_retry && was_skipped_within(self.newest_epoch(), wall(), age);
        receipt(self.request_leader(write).await?)
    }

    /// Returns the newest epoch that this node knows. A voter knows that of a restore before the next grant.
    fn newest_epoch(&self) -> Epoch {
        Epoch(self.handle.epoch()).max(self.handle.local_values().map(|values| values.min_epoch()).unwrap_or_default())
    }
}

fn receipt(outcome: Outcome) -> Result<ChangeReceipt, ApiError> {
    let full = |resource, max: u64| ApiError::LimitReached { resource, limit: usize::try_from(max).ok() };
    Err(match outcome {
        Outcome::Done { revision, changed, lease } => return Ok(ChangeReceipt { revision, changed, lease }),
        Outcome::Unmet { path, modified } => ApiError::ValueChanged { path: path.to_string(), modified },
        Outcome::NotHeld => ApiError::Denied(Denial::NotHeld),
        Outcome::NoLease(id) => ApiError::LeaseNotFound(id),
        Outcome::OtherRequest => ApiError::Denied(Denial::OtherRequest),
        Outcome::Forgotten => ApiError::RequestForgotten,
        Outcome::Fenced => ApiError::QuorumLost,
        Outcome::AccountValues(max) => full("values of one account", max),
        Outcome::AccountBytes(max) => full("bytes of the values of one account", max),
        Outcome::Limit(Limit::Values) => full("values", MAX_VALUES),
        Outcome::Limit(Limit::Bytes) => full("bytes of all values", MAX_TOTAL_BYTES),
        Outcome::Limit(Limit::Leases) => full("leases", MAX_LEASES),
        Outcome::Limit(Limit::Requests) => full("recent changes of values", MAX_REQUESTS),
        Outcome::Limit(Limit::Disk) => ApiError::DISK_FULL,
    })
}
