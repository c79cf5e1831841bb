//! Sends requests to the members of the cluster. In a large cluster only the leader has a link to each member, so the
//! leader forwards them.

use std::time::Duration;

use futures_util::{StreamExt, future::join_all, stream};
use quorate_core::types::NodeName;
use quorate_proto::store::v1::{DiskSpace, ProgramRequest};
use tokio::time::{sleep, timeout};

use crate::{
    driver::Handle,
    requests::{HasSpace, LogEnd, Obstacle, RequestError, TypedRequest},
};

/// Maximum number of concurrent requests to members.
const MAX_CONCURRENT_REQUESTS: usize = 32;
/// Timeout for a member to confirm that it can vote. A member that has just joined needs a moment.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause between two requests for that confirmation.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// Sends a request to any member. `request` gets the name of the member to which the receiver must forward it, or an
/// empty name.
pub async fn call_member<R: TypedRequest>(
    handle: &Handle,
    name: &NodeName,
    request: impl Fn(String) -> R + Send,
    time_limit: Duration,
) -> Option<R::Response> {
    let (direct, forwarded) = (request(String::new()), request(name.to_string()));
    let response = async {
        match handle.request(Some(name.clone()), direct).await {
            Err(RequestError::NotDone(Obstacle::NoLink)) => handle.request(None, forwarded).await,
            response => response,
        }
    };
    timeout(time_limit, response).await.ok()?.ok()
}

/// Asks all members of the view, each as [`call_member`] does.
pub async fn call_members<R: TypedRequest>(
    handle: &Handle,
    request: impl Fn(String) -> R + Send + Sync + Copy,
    time_limit: Duration,
) -> Vec<(NodeName, Option<R::Response>)> {
    let call = |name: NodeName| async move {
        let response = call_member(handle, &name, request, time_limit).await;
        (name, response)
    };
    stream::iter(member_names(handle)).map(call).buffered(MAX_CONCURRENT_REQUESTS).collect().await
}

/// Returns whether a member answers, has current data, and can write to its disk.
pub async fn can_vote(handle: &Handle, name: &NodeName) -> bool {
    let request = |for_node| ProgramRequest { for_node, only_vote: true, ..ProgramRequest::default() };
    let confirmed = async {
        while call_member(handle, name, request, CONFIRMATION_TIMEOUT).await.is_none() {
            sleep(RETRY_INTERVAL).await;
        }
    };
    timeout(CONFIRMATION_TIMEOUT, confirmed).await.is_ok()
}

/// Returns the disk space of each voter. It is unspecified for a voter that does not respond.
pub async fn voter_disks(handle: &Handle) -> Vec<DiskSpace> {
    let voters = handle.quorum().await.map(|status| status.voters).unwrap_or_default();
    let responses = join_all(voters.into_iter().map(|voter| handle.request(Some(voter.name), HasSpace))).await;
    responses.into_iter().map(Result::unwrap_or_default).collect()
}

/// Returns whether the disk of any voter is nearly full.
pub async fn is_any_voter_full(handle: &Handle) -> bool {
    voter_disks(handle).await.iter().any(|disk| matches!(disk, DiskSpace::Full | DiskSpace::AtCapacity))
}

/// Returns the member with the most recent log, if that is ahead of the log of `own`.
///
/// # Errors
/// The name of a member that did not respond.
pub async fn member_ahead_of(handle: &Handle, own: &NodeName) -> Result<Option<NodeName>, NodeName> {
    let names = member_names(handle);
    let responses = join_all(names.iter().map(|name| handle.request(Some(name.clone()), LogEnd))).await;
    let mut latest = None;
    for (response, name) in responses.into_iter().zip(names) {
        if response == Err(RequestError::OutcomeUnknown) {
            return Err(name);
        }
        latest = latest.max(Some((response.ok(), name == *own, name)));
    }
    Ok(latest.and_then(|(_, is_own, name)| (!is_own).then_some(name)))
}

fn member_names(handle: &Handle) -> Vec<NodeName> {
    handle.view().view.iter().flat_map(|view| &view.members).map(|member| member.identity.name.clone()).collect()
}
