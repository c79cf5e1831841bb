//! Client methods that change durable values: put, delete and transactions.

use std::time::Duration;

use quorate_proto::v1::{self, value_condition::Condition};

use super::{ValueRange, to_wire};
use crate::client::Client;
use crate::error::{Error, OptionsError};
use crate::held::Held;
use crate::reason::Reason;
use crate::request::request_id;

impl Client {
    /// Sets a durable value (1 MiB at most); the answer has its revision.
    ///
    /// Blocks until it is durable at a majority of the voters. Repeated when needed: it is set once. After an error,
    /// [`Error::outcome_unknown`] says whether it may be set. Reasons: `BAD_REQUEST`, `LIMIT_REACHED`, `CLUSTER_STATE`, `QUORUM_LOST`,
    /// `OUTCOME_UNKNOWN`, `REQUEST_FORGOTTEN`.
    pub async fn put_value(&self, path: &str, value: impl Into<Vec<u8>>) -> Result<v1::PutValueResponse, Error> {
        self.put_value_if(path, value, Vec::new()).await
    }

    /// Sets a durable value when all conditions hold.
    ///
    /// As [`put_value`](Self::put_value), with more reasons: `VALUE_CHANGED`, `NAME_NOT_HELD`.
    pub async fn put_value_if(
        &self,
        path: &str,
        value: impl Into<Vec<u8>>,
        conditions: Vec<v1::ValueCondition>,
    ) -> Result<v1::PutValueResponse, Error> {
        let (path, value) = (path.to_owned(), value.into());
        self.put_value_with(v1::PutValueRequest { path, value, conditions, ..<_>::default() }).await
    }

    /// Sets a durable value that can have a `ttl` or a `lease_id`. The request id is filled in here.
    ///
    /// As [`put_value_if`](Self::put_value_if), with one more reason: `LEASE_NOT_FOUND`.
    pub async fn put_value_with(&self, request: v1::PutValueRequest) -> Result<v1::PutValueResponse, Error> {
        let message = v1::PutValueRequest { request_id: request_id(), ..request };
        self.unary_with(|a| a.put_value(&message)).await
    }

    /// Deletes a durable value; the answer says whether there was one.
    ///
    /// As [`put_value`](Self::put_value).
    pub async fn delete_value(&self, path: &str) -> Result<v1::DeleteValueResponse, Error> {
        let message = v1::DeleteValueRequest { path: path.to_owned(), request_id: request_id(), ..<_>::default() };
        self.unary_with(|a| a.delete_value(&message)).await
    }

    /// Deletes all values with a prefix, in one revision. An empty prefix is refused.
    ///
    /// As [`put_value`](Self::put_value).
    pub async fn delete_prefix(&self, prefix: &str) -> Result<v1::DeleteValuesResponse, Error> {
        self.delete_values(&ValueRange::prefix(prefix), Vec::new()).await
    }

    /// Deletes all values of a range in one revision, when all conditions hold.
    ///
    /// As [`put_value_if`](Self::put_value_if).
    pub async fn delete_values(
        &self,
        range: &ValueRange,
        conditions: Vec<v1::ValueCondition>,
    ) -> Result<v1::DeleteValuesResponse, Error> {
        let ValueRange { prefix, start: start_path, end: end_path, all } = range.clone();
        if prefix.is_empty() && !all {
            return Err(OptionsError::EmptyPrefix.into());
        }
        let request_id = request_id();
        let message =
            v1::DeleteValuesRequest { prefix, start_path, end_path, all, conditions, request_id, request_age: None };
        self.unary_with(|a| a.delete_values(&message)).await
    }

    /// Sets and deletes several values: all of them, when all conditions hold, or none. The request id is filled in here.
    ///
    /// As [`put_value_if`](Self::put_value_if), and `LEASE_NOT_FOUND` for an edit with a lease.
    pub async fn change_values(&self, request: v1::ChangeValuesRequest) -> Result<v1::ChangeValuesResponse, Error> {
        let message = v1::ChangeValuesRequest { request_id: request_id(), ..request };
        self.unary_with(|a| a.change_values(&message)).await
    }

    /// Returns whether this caller is the first in the current period, among all callers that share the path. Use it
    /// for a job that several machines start once an hour or once a day. The first caller stores `caller` at `path`.
    ///
    /// Periods go by the clock, as [`new_period`] says, so a late run does not cancel the next one. If the job fails, delete the
    /// value: then the next caller is the first. As [`put_value`](Self::put_value).
    pub async fn first_in_period(&self, path: &str, period: Duration, caller: &str) -> Result<bool, Error> {
        let v1::ChangeValuesRequest { conditions, period, .. } = new_period(path, period);
        let request =
            v1::PutValueRequest { path: path.into(), value: caller.into(), conditions, period, ..<_>::default() };
        match self.put_value_with(request).await {
            Ok(_) => Ok(true),
            Err(error) if error.reason() == Some(&Reason::ValueChanged) => Ok(false),
            Err(error) => Err(error),
        }
    }
}

/// Returns a transaction without edits. Its condition is that a value does not exist, or was last changed in another period.
///
/// Periods count from 1970 in UTC. For clocks that differ, a period begins a tenth early (30 s at most), and the last change must be
/// a tenth of a period old (1 min at most).
pub fn new_period(path: &str, period: Duration) -> v1::ChangeValuesRequest {
    let older_than = Condition::OlderThan(to_wire(period - (period / 10).min(Duration::from_secs(60))));
    let period = (!period.is_zero()).then(|| to_wire(period));
    let conditions = vec![v1::ValueCondition { path: path.to_owned(), condition: Some(older_than) }];
    v1::ChangeValuesRequest { conditions, period, ..<_>::default() }
}

impl Held {
    /// Returns a condition that allows a change of values only while this grant is held. A program that lost the grant
    /// during a suspension then changes nothing.
    pub fn condition(&self) -> v1::ValueCondition {
        let condition = Some(Condition::HeldUnder(self.token()));
        v1::ValueCondition { path: self.path().to_owned(), condition }
    }
}
