//! The way of `ValueService` to the values: those of this node, or the node that leads.

use std::{sync::Arc, time::Duration};

use futures_util::FutureExt;
use quorate_core::quorum::Unanswered;
use quorate_proto::store::v1::{
    ReadValues, ValuesAnswer, ValuesRequest, leader_answer::Kind as Answered, values_answer::Kind as Told,
    values_outcome::Kind as Outcome, values_request::Kind as Asked,
};
use quorate_values::{Page, Since};
use tokio::time::{Instant, timeout};

use super::{context::Context, deadline::patience, error::ApiError};
use crate::{
    access::Permit,
    values::{self, changes_after, find, read_blocking},
};

/// How long a request is tried while nobody has done anything, and the leader is waited for.
const PATIENCE: Duration = Duration::from_secs(3);

/// What came of one try.
enum Tried {
    Answered(u64, Told),
    /// The leader has access rules of this newer revision.
    Outdated(u64),
    /// Nothing was done.
    Refused,
    /// Whether it was done is not known.
    Unknown,
}

fn read(reply: Result<Option<Answered>, Unanswered>) -> Tried {
    let kind = match reply {
        Ok(kind) => kind,
        Err(Unanswered::Unsent) => return Tried::Refused,
        Err(Unanswered::Lost) => None,
    };
    match kind {
        // The grant changed on the way.
        Some(Answered::Values(ValuesAnswer { kind: Some(Told::Outcome(outcome)), .. }))
            if matches!(outcome.kind, Some(Outcome::Fenced(_))) =>
        {
            Tried::Refused
        }
        Some(Answered::Values(ValuesAnswer { revision, kind: Some(told) })) => Tried::Answered(revision, told),
        Some(Answered::NotLeader(_) | Answered::NoQuorum(_) | Answered::Busy(_)) => Tried::Refused,
        Some(Answered::Outdated(revision)) => Tried::Outdated(revision),
        _ => Tried::Unknown,
    }
}

impl Context {
    /// Asks the node that leads about values; tried again for as long as nobody has done anything, and with an id also when that is not
    /// known. Returns the revision, too.
    ///
    /// # Errors
    /// [`ApiError::ClusterState`] when the cluster was never formed, [`ApiError::QuorumLost`], [`ApiError::OutcomeUnknown`],
    /// [`ApiError::Stopping`].
    pub async fn ask_values(&self, request: ValuesRequest, changes: bool) -> Result<(u64, Told), ApiError> {
        if self.handle.cluster().is_none() {
            return Err(self.no_cluster());
        }
        let (begun, patience) = (Instant::now(), patience(PATIENCE));
        let (permit, mut unsure) = (Permit::current(), false);
        loop {
            let request = ValuesRequest { author: permit.signature(), ..request.clone() };
            match timeout(PATIENCE, self.handle.values(request)).await.map(|reply| reply.map(read)) {
                Ok(Ok(Tried::Answered(revision, told))) => return Ok((revision, told)),
                Ok(Ok(Tried::Outdated(revision))) => permit.review(revision).await?,
                Ok(Ok(Tried::Refused)) => {}
                Ok(Err(stopping)) => return Err(stopping.into()),
                Ok(Ok(Tried::Unknown)) | Err(_) => unsure = true,
            }
            if begun.elapsed() >= patience {
                return Err(if unsure && changes { ApiError::OutcomeUnknown } else { ApiError::QuorumLost });
            }
            self.pause().await?;
        }
    }

    /// Returns the error of a failed read from the disk. At a stale agent, it sends the caller to another one.
    pub fn unreadable_values(&self) -> ApiError {
        self.handle.readiness().stale.map_or(ApiError::Internal("the values cannot be read"), ApiError::Stale)
    }

    /// Reads values: those of this node when it votes, unless they must be as new as any; otherwise those of the node that leads. Returns
    /// the revision that they have, too.
    ///
    /// # Errors
    /// Those of [`Self::ask_values`].
    pub async fn read_values(&self, read: ReadValues, latest: bool) -> Result<(u64, Page), ApiError> {
        if !latest && let Some(store) = self.handle.store().await? {
            if self.handle.cluster().is_none() {
                return Err(self.no_cluster());
            }
            let found = read_blocking(&store, move |store| find(store, &read)).await;
            // The values must not be newer than the rules by which the caller sees them.
            Permit::current().review(0).await?;
            return found.map_err(|why| {
                tracing::error!("the values cannot be read: {why}");
                self.unreadable_values()
            });
        }
        match self
            .ask_values(ValuesRequest { held: Vec::new(), author: None, kind: Some(Asked::Read(read)) }, false)
            .await?
        {
            (revision, Told::Page(page)) => Ok((
                revision,
                values::page(page).map_err(|_| ApiError::Internal("unexpected response to a read of values"))?,
            )),
            _ => Err(ApiError::Internal("unexpected response to a read of values")),
        }
    }

    /// Whether there are any values, as the node that leads knows.
    ///
    /// # Errors
    /// Those of [`Self::ask_values`].
    pub async fn has_values(&self) -> Result<bool, ApiError> {
        let read = ReadValues { count: 1, paths_only: true, ..ReadValues::default() };
        Ok(!self.read_values(read, true).await?.1.values.is_empty())
    }

    /// What changed after a revision; waits about `quiet` for something to have changed.
    ///
    /// # Errors
    /// Those of [`Self::ask_values`].
    pub async fn values_after(self: &Arc<Self>, revision: u64, quiet: Duration) -> Result<Since, ApiError> {
        if let Some(store) = self.handle.store().await? {
            return tokio::select! {
                biased;
                since = changes_after(&store, revision, quiet) => Ok(since),
                () = self.stopping.cancelled() => Err(ApiError::Stopping),
            };
        }
        let context = Arc::clone(self);
        // All streams share the answer, and each filters it.
        self.value_news
            .ask(revision, || Permit::default().scope(async move { context.leader_news(revision).await }).boxed())
            .await
    }

    async fn leader_news(&self, revision: u64) -> Result<Since, ApiError> {
        let request = ValuesRequest { held: Vec::new(), author: None, kind: Some(Asked::AfterRevision(revision)) };
        match self.ask_values(request, false).await? {
            (_, Told::News(news)) => {
                values::news(news).map_err(|_| ApiError::Internal("unexpected response to a read of values"))
            }
            _ => Err(ApiError::Internal("unexpected response to a read of values")),
        }
    }
}
