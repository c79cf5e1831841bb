//! Durable values.

use std::time::Duration;

use quorate_proto::v1::{self, value_condition::Condition};

use crate::client::Client;
use crate::error::{Error, OptionsError};
use crate::held::Held;
use crate::reason::Reason;
use crate::request::request_id;
use crate::watch::{self, ValueWatchOptions, Watch};

/// The longest time that the schema can express.
const LONGEST: Duration = Duration::from_secs(315_576_000_000);

impl Client {
    /// One durable value, at least as new as all that was answered before.
    ///
    /// Repeated when needed. Reasons: `BAD_REQUEST`, `CLUSTER_STATE`, `QUORUM_LOST`.
    pub async fn value(&self, path: &str) -> Result<Option<v1::Value>, Error> {
        let message = v1::GetValueRequest {
            path: path.to_owned(),
            consistency: v1::Consistency::Latest.into(),
            require_quorum: false,
        };
        let answer = self.ask(message, |a, r| async move { a.values().get_value(r).await }).await?;
        Ok(answer.value)
    }

    /// Sets a durable value (1 MiB at most); the answer has its revision.
    ///
    /// Blocks until it is durable at a majority of the voters. Repeated when needed: it is set once. Reasons: `BAD_REQUEST`,
    /// `LIMIT_REACHED`, `CLUSTER_STATE`, `QUORUM_LOST`, `OUTCOME_UNKNOWN`.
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
        let message = v1::PutValueRequest { path, value, conditions, request_id: request_id() };
        self.ask_by(|a| a.put_value(&message)).await
    }

    /// Deletes a durable value; the answer says whether there was one.
    ///
    /// As [`put_value`](Self::put_value).
    pub async fn delete_value(&self, path: &str) -> Result<v1::DeleteValueResponse, Error> {
        let message =
            v1::DeleteValueRequest { path: path.to_owned(), conditions: Vec::new(), request_id: request_id() };
        self.ask_by(|a| a.delete_value(&message)).await
    }

    /// Sets and deletes several values: all of them, when all conditions hold, or none. The request id is filled in here.
    ///
    /// As [`put_value_if`](Self::put_value_if).
    pub async fn change_values(&self, request: v1::ChangeValuesRequest) -> Result<v1::ChangeValuesResponse, Error> {
        let message = v1::ChangeValuesRequest { request_id: request_id(), ..request };
        self.ask_by(|a| a.change_values(&message)).await
    }

    /// The values of all paths that begin with a text, in the order of the paths; all pages as one answer.
    ///
    /// Each page shows the values at the time of its request. Repeated when needed. Reasons: `BAD_REQUEST`, `CLUSTER_STATE`, `QUORUM_LOST`.
    pub async fn values(&self, prefix: &str) -> Result<v1::ListValuesResponse, Error> {
        self.list_values(prefix, false).await
    }

    /// The same without the bytes of the values.
    pub async fn value_paths(&self, prefix: &str) -> Result<v1::ListValuesResponse, Error> {
        self.list_values(prefix, true).await
    }

    async fn list_values(&self, prefix: &str, paths_only: bool) -> Result<v1::ListValuesResponse, Error> {
        self.pages(|a, page_size, page_token| {
            let (prefix, consistency) = (prefix.to_owned(), v1::Consistency::Latest.into());
            let message =
                v1::ListValuesRequest { prefix, consistency, paths_only, page_size, page_token, require_quorum: false };
            async move { a.values().list_values(a.request(message)).await }
        })
        .await
    }

    /// Watches the values of all paths that begin with a text, without gaps. See [`Watch`] for what the stream does on its own.
    ///
    /// Does no IO itself: the call is made when the stream is first polled. Reasons the stream can end with: `BAD_REQUEST`, `BAD_CURSOR`,
    /// `CLUSTER_STATE`.
    pub fn watch_values(&self, options: ValueWatchOptions) -> Result<Watch<v1::WatchValuesResponse>, OptionsError> {
        watch::values(self.pool.clone(), options)
    }

    /// Whether this caller is the first one to do something in this period, of all that share the path: for a job that several machines
    /// could do, once an hour or once a day. The value at `path` says who it was, as `who` does.
    ///
    /// A tenth of the period (1 min at most) is left for clocks that differ. When the job failed, delete the value: then the next one
    /// may do it. As [`put_value`](Self::put_value).
    pub async fn first_in_period(&self, path: &str, period: Duration, who: &str) -> Result<bool, Error> {
        let older_than = (period - (period / 10).min(Duration::from_secs(60))).min(LONGEST);
        let condition = Condition::OlderThan(older_than.try_into().unwrap_or_default());
        let conditions = vec![v1::ValueCondition { path: path.to_owned(), condition: Some(condition) }];
        match self.put_value_if(path, who, conditions).await {
            Ok(_) => Ok(true),
            Err(error) if error.reason() == Some(&Reason::ValueChanged) => Ok(false),
            Err(error) => Err(error),
        }
    }
}

impl Held {
    /// The condition under which values are changed only while this is held: a program that was suspended, and lost it meanwhile, changes
    /// nothing.
    pub fn condition(&self) -> v1::ValueCondition {
        v1::ValueCondition { path: self.path().to_owned(), condition: Some(Condition::HeldUnder(self.token())) }
    }
}
