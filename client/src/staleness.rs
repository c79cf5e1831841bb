//! Moves a call or a watch away from an agent that is cut off or has not joined.
//!
//! A client with several endpoints asks each agent to refuse while its data is stale. After such a refusal, the client
//! searches for a current agent. If there is none, the client falls back to the stale agent, and keeps searching while
//! that agent stays stale.

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use quorate_proto::v1;
use tokio::time::timeout;

use crate::error::Cause;
use crate::pool::Pool;
use crate::reason::Reason;

/// Maximum duration of a search for a current agent, and minimum time between two searches.
pub(crate) const SEARCH_TIMEOUT: Duration = Duration::from_secs(1);

/// Whether the attempts of one call, or of one outage of a watch, require quorum.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum QuorumRequirement {
    /// The client has one endpoint, and takes stale data.
    Never,
    /// The options forbid stale data. Holds the number of searches left.
    Always(usize),
    /// The attempts require quorum for as long as there may be a current agent. Holds the number of searches left.
    Preferred(usize),
    /// No current agent was found.
    Waived,
}

impl QuorumRequirement {
    pub(crate) fn new(pool: &Pool) -> Self {
        match (pool.options().require_quorum, pool.len()) {
            (true, endpoints) => Self::Always(endpoints),
            (false, 1) => Self::Never,
            (false, endpoints) => Self::Preferred(endpoints),
        }
    }

    pub(crate) fn is_required(self) -> bool {
        matches!(self, Self::Always(_) | Self::Preferred(_))
    }

    /// Handles a failure at an endpoint. Returns the endpoint to try at once; none if the failure needs the usual
    /// handling.
    pub(crate) async fn on_failure(
        &mut self,
        pool: &Pool,
        index: usize,
        cause: &Cause,
        limit: Duration,
    ) -> Option<usize> {
        let (Self::Always(searches) | Self::Preferred(searches)) = self else { return None };
        if cause.reason() != Some(&Reason::Stale) {
            return None;
        }
        if let Some(remaining) = searches.checked_sub(1) {
            *searches = remaining;
            if let Some(current) = pool.find_current(index, limit).await {
                return Some(current);
            }
        }
        matches!(self, Self::Preferred(_)).then(|| {
            *self = Self::Waived;
            index
        })
    }
}

impl Pool {
    /// Asks all endpoints but one at the same time. Returns the first that has quorum and current data, and prefers it from now on.
    pub(crate) async fn find_current(&self, except: usize, limit: Duration) -> Option<usize> {
        let probe = |index| async move {
            let v1::GetQuorumResponse { header, quorum } = self.attempt(index, Some(limit)).probe().await?;
            (quorum?.granted && !header?.stale).then_some(index)
        };
        let mut probes: FuturesUnordered<_> = (0..self.len()).filter(|index| *index != except).map(probe).collect();
        let first = async {
            loop {
                if let Some(index) = probes.next().await? {
                    return Some(index);
                }
            }
        };
        timeout(limit, first).await.ok().flatten().inspect(|index| self.prefer(*index))
    }
}
