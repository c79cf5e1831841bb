//! `ForceNewCluster`: forms a new cluster from the data of one node, after a disaster.

use std::{collections::BTreeSet, time::Duration};

use quorate_agent_host::clock::wall;
use quorate_agent_runtime::{members::member_ahead_of, values::read_blocking};
use quorate_core::{
    Outcome,
    database::delay_before_skip,
    quorum::{NotRefounded, QuorumStatus},
    types::{ClusterUid, NodeId},
};
use quorate_proto::v1::{ForceNewClusterRequest, ForceNewClusterResponse};
use quorate_values::Store;
use tokio::time::{sleep, timeout};

use crate::shared::{
    context::{Caller, Context},
    error::ApiError,
    quorum,
};

/// Timeout for the new cluster to get quorum.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(10);
/// The consequence at a former voter.
const OUTDATED_COPY: &str = "this node has lost its vote, and its copy ends there: ALL changes since then are lost; a remaining voter or a backup may have them";

/// The consequence at a node that applies newer access rules than its copy has.
const OUTDATED_RULES: &str = "the access rules go back to those of this copy: the cluster may be open to everybody, and revoked keys may work again; check them with `quorate access rules`";

/// The consequence in a cluster with clients of etcd's protocol.
const ETCD_LEASES: &str =
    "etcd's clients can lose locks and leader keys, and cannot renew their leases: stop them first";

/// Forms the new cluster, or only reports the consequences.
///
/// # Errors
/// [`ApiError::BadRequest`] without the right confirmation, [`ApiError::ClusterState`], [`ApiError::Behind`],
/// [`ApiError::SilentMember`], [`ApiError::Conflict`], [`ApiError::ForcePending`], [`ApiError::Stopping`].
pub async fn force(caller: &Caller, request: ForceNewClusterRequest) -> Result<ForceNewClusterResponse, ApiError> {
    let before = caller.handle.quorum().await?;
    let old_cluster = before.cluster.ok_or_else(ApiError::unformed)?;
    if !request.dry_run && request.cluster_uid != old_cluster.to_string() {
        let problem = format!("must be the uid of the cluster that this node is in now, {old_cluster}");
        return Err(ApiError::bad_request("cluster_uid", problem));
    }
    let may_force = caller.handle.may_refound().await?;
    // A failing disk also keeps a transition from ending.
    if matches!(may_force, Err(NotRefounded::Transition)) {
        check_disk(caller).await?;
    }
    may_force.map_err(refusal_error)?;
    let database = caller.handle.last_database().await?.ok_or(ApiError::QuorumLost)?;
    let is_outdated = !caller.handle.inspect(|node| node.has_copy()).await?;
    let loses_rules = caller.gate.rules.get().revision > database.rules.access.revision;
    if !request.dry_run {
        sleep(delay_before_skip(database.epoch, wall())).await;
    }
    check_disk(caller).await?;
    if let Some(name) = member_ahead_of(&caller.handle, &caller.info.identity.name)
        .await
        .map_err(|name| ApiError::SilentMember(name.to_string()))?
    {
        return Err(ApiError::Behind(name.to_string()));
    }
    let cluster = if request.dry_run {
        old_cluster
    } else {
        match caller.handle.refound().await? {
            Outcome::Refounded(cluster) => cluster,
            Outcome::NotRefounded(reason) => return Err(refusal_error(reason)),
            _ => return Err(ApiError::Internal("unexpected response to ForceNewCluster")),
        }
    };
    let members = members(caller);
    if !request.dry_run {
        caller.audit("new cluster requested");
        // After the limit, the answer has the state of quorum at that time.
        let _ = timeout(QUORUM_TIMEOUT, wait_until_formed(caller, cluster)).await;
    }
    let lost = before.voters.iter().filter(|voter| !members.iter().any(|(id, _)| *id == voter.id));
    let lost_voters: BTreeSet<String> = lost.map(|voter| voter.name.to_string()).collect();
    let now = caller.handle.quorum().await?;
    if now.cluster.is_some_and(|now| now != cluster && now != old_cluster) {
        return Err(ApiError::Conflict(
            "another member formed a new cluster at the same time, and this node has joined that one",
        ));
    }
    if now.cluster != Some(cluster) {
        return Err(ApiError::ForcePending);
    }
    let mut consequences = consequences(&lost_voters, database.uses_proofs(), caller.info.level > 0);
    consequences.extend(caller.may_have_etcd_clients().await?.then(|| ETCD_LEASES.into()));
    consequences.extend(loses_rules.then(|| OUTDATED_RULES.into()));
    if is_outdated {
        consequences.insert(0, OUTDATED_COPY.into());
    }
    Ok(ForceNewClusterResponse {
        header: caller.header(),
        cluster_uid: cluster.to_string(),
        members: members.into_iter().map(|(_, name)| name).collect(),
        consequences,
        lost_voters: lost_voters.into_iter().collect(),
        quorum: Some(quorum::quorum(&now)),
    })
}

/// Checks that the disk can store the new cluster now. Otherwise the command would take effect at some later time.
async fn check_disk(context: &Context) -> Result<(), ApiError> {
    let has_space = match context.handle.local_values() {
        Some(values) => read_blocking(values.store(), Store::make_working_room).await,
        None => true,
    };
    let text = "the disk of this node is full or fails, so it cannot store a new cluster: see `quorate status`";
    if has_space && !context.is_disk_failing() { Ok(()) } else { Err(ApiError::ClusterState { state: "disk", text }) }
}

fn members(context: &Context) -> Vec<(NodeId, String)> {
    let view = context.handle.view().view;
    let members = view.iter().flat_map(|view| &view.members);
    members.map(|member| (member.identity.id, member.identity.name.to_string())).collect()
}

/// Waits until the new cluster has quorum at this node.
async fn wait_until_formed(context: &Context, cluster: ClusterUid) -> Result<(), ApiError> {
    let mut updates = context.handle.watch_quorum();
    loop {
        updates.mark_unchanged();
        let QuorumStatus { granted, cluster: now, .. } = context.handle.quorum().await?;
        if now == Some(cluster) && granted.is_some() {
            return Ok(());
        }
        updates.changed().await.map_err(|_| ApiError::Stopping)?;
    }
}

/// Describes the consequences of forming a new cluster.
fn consequences(lost: &BTreeSet<String>, uses_proofs: bool, has_sites: bool) -> Vec<String> {
    let lost: Vec<&str> = lost.iter().map(String::as_str).collect();
    let mut lines = vec![
        format!("voters given up: {}", lost.join(", ")),
        "if most of these voters still run and are only unreachable, there will be two clusters with quorum".into(),
        "changes to the cluster database that only these voters had are lost".into(),
        if has_sites {
            "sites outside the current view can join only after above.rejoin is changed on their agents".into()
        } else {
            "nodes outside the current view can join only after their data folder is removed".into()
        },
        "event streams start over, and epochs and revisions skip far ahead".into(),
    ];
    let proofs = "services with fencing or manual failover wait until you switch each missing node off, and run `quorate fence confirm NODE` for it";
    lines.extend(uses_proofs.then(|| proofs.into()));
    lines
}

fn refusal_error(reason: NotRefounded) -> ApiError {
    let (state, text) = match reason {
        NotRefounded::Unformed => return ApiError::unformed(),
        NotRefounded::Transition => ("transition", "the members are agreeing on a new view: retry in a moment"),
        NotRefounded::Majority => {
            ("majority", "most voters are in the view: the cluster has quorum, or will regain it without force")
        }
        NotRefounded::NonVoter => (
            "satellite",
            "this node does not vote, so it has no copy of the cluster database: use a remaining voter, or restore a backup",
        ),
    };
    ApiError::ClusterState { state, text }
}
