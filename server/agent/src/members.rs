//! Questions to the members of the cluster. In a large cluster only the leader has a link to each, so it passes them on.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use prost::Message;
use quorate_core::{quorum::Unanswered, types::NodeName};
use quorate_proto::store::v1::{
    LeaderAnswer, LeaderRequest, ProgramRequest, leader_answer::Kind as Answered, leader_request::Kind as Asked,
};
use tokio::time::{sleep, timeout};

use crate::driver::Handle;

/// Most members that are asked at once.
const AT_ONCE: usize = 32;
/// How long a member may take to confirm that it can vote. One that has just joined needs a moment.
const CONFIRMATION: Duration = Duration::from_secs(5);
/// Time between two such questions.
const RETRY: Duration = Duration::from_millis(50);

/// Why there is no answer.
enum NoAnswer {
    NoLink,
    Silent,
}

async fn send(handle: &Handle, to: Option<NodeName>, asked: Asked) -> Result<Answered, NoAnswer> {
    match handle.ask_node(to, LeaderRequest { kind: Some(asked) }.encode_to_vec()).await {
        Ok(Ok(bytes)) => LeaderAnswer::decode(&*bytes).ok().and_then(|answer| answer.kind).ok_or(NoAnswer::Silent),
        Ok(Err(Unanswered::Unsent)) => Err(NoAnswer::NoLink),
        _ => Err(NoAnswer::Silent),
    }
}

/// Asks a node to which this one has a link, or the leader. None if no answer arrives in time.
pub async fn ask(handle: &Handle, to: Option<NodeName>, asked: Asked, patience: Duration) -> Option<Answered> {
    timeout(patience, send(handle, to, asked)).await.ok()?.ok()
}

/// Asks any member. `request` gets the name of the member to which the receiver must pass it on, or an empty name.
pub async fn ask_member(
    handle: &Handle,
    name: &NodeName,
    request: impl Fn(String) -> Asked + Send,
    patience: Duration,
) -> Option<Answered> {
    let (direct, passed) = (request(String::new()), request(name.to_string()));
    let answer = async {
        match send(handle, Some(name.clone()), direct).await {
            Err(NoAnswer::NoLink) => send(handle, None, passed).await,
            answer => answer,
        }
    };
    timeout(patience, answer).await.ok()?.ok()
}

/// Asks all members of the view, each as [`ask_member`] does.
pub async fn ask_members(
    handle: &Handle,
    request: impl Fn(String) -> Asked + Send + Sync + Copy,
    patience: Duration,
) -> Vec<(NodeName, Option<Answered>)> {
    let view = handle.view().view;
    let names: Vec<_> = view.iter().flat_map(|view| &view.members).map(|member| member.identity.name.clone()).collect();
    let one = |name: NodeName| async move {
        let answer = ask_member(handle, &name, request, patience).await;
        (name, answer)
    };
    stream::iter(names).map(one).buffered(AT_ONCE).collect().await
}

/// Returns whether a member answers, has current data, and can write to its disk. Of an agent before 0.4.0 only the first is known.
pub async fn can_vote(handle: &Handle, name: &NodeName) -> bool {
    let request = |for_node| Asked::Program(ProgramRequest { for_node, only_vote: true, ..ProgramRequest::default() });
    let confirmed = async {
        while !matches!(ask_member(handle, name, request, CONFIRMATION).await, Some(Answered::Program(_))) {
            sleep(RETRY).await;
        }
    };
    timeout(CONFIRMATION, confirmed).await.is_ok()
}
