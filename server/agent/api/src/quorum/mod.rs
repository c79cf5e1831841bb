//! `QuorumService`: whether this node has quorum, and who votes.

mod force;
mod form;
mod watch;

use std::collections::BTreeSet;

use quorate_core::{
    database::ChangeKind,
    quorum::{Advice, Explanation},
    settings::MAX_VOTERS,
    types::{Candidacy, NodeName, Voter, VoterPolicy},
};
use quorate_proto::v1::{
    self, ExplainQuorumRequest, ExplainQuorumResponse, ForceNewClusterRequest, ForceNewClusterResponse,
    FormClusterRequest, FormClusterResponse, GetQuorumRequest, GetQuorumResponse, ListVotersRequest,
    ListVotersResponse, SetVotersRequest, SetVotersResponse, VoterMode, WatchQuorumRequest, WatchQuorumResponse,
    quorum_service_server::QuorumService,
};
use tonic::{Request, Response};

use self::watch::QuorumWatch;
use super::shared::{
    context::{Caller, Handlers, RpcResult, RpcStream},
    error::ApiError,
    map,
    promises::promise,
    quorum::{permanent_loss_advice, quorum},
    request::node_name,
    watch::respond,
};

/// Maximum number of names in a dry run.
const MAX_NAMES: usize = 100;

async fn voters(caller: &Caller) -> Result<ListVotersResponse, ApiError> {
    let status = caller.handle.quorum().await?;
    let view = caller.handle.view().view;
    let is_present =
        |voter: &Voter| view.iter().flat_map(|view| &view.members).any(|member| member.identity.id == voter.id);
    let names = status.voters.iter().map(|voter| voter.name.clone()).collect();
    let nodes = caller.handle.nodes_named(names).await?;
    let profile = |name: &NodeName| nodes.iter().find(|node| node.name == *name).map(|node| node.profile.clone());
    let mut voters: Vec<v1::Voter> = status
        .voters
        .iter()
        .map(|voter| {
            let profile = profile(&voter.name).unwrap_or_default();
            v1::Voter {
                node_name: voter.name.to_string(),
                node_id: map::node_id(voter.id),
                present: is_present(voter),
                leader: status.leader.as_ref() == Some(&voter.name),
                witness: profile.candidacy == Candidacy::Witness,
                zone: profile.label("zone").unwrap_or_default().to_owned(),
            }
        })
        .collect();
    voters.sort_by(|a, b| a.node_name.cmp(&b.node_name));
    let (mode, most, pinned) = match &status.policy {
        VoterPolicy::Auto { most } => (VoterMode::Auto, *most, BTreeSet::new()),
        VoterPolicy::Pinned { names } => (VoterMode::Pinned, 0, names.clone()),
    };
    let pinned_names = pinned.iter().map(NodeName::to_string).collect();
    let mut copy_names: Vec<String> = status.copies.iter().map(NodeName::to_string).collect();
    copy_names.sort_unstable();
    let header = caller.header();
    Ok(ListVotersResponse { header, voters, mode: mode.into(), most, pinned_names, copy_names })
}

async fn set_voters(caller: &Caller, request: SetVotersRequest) -> Result<SetVotersResponse, ApiError> {
    let policy = match request.mode() {
        VoterMode::Unspecified => return Err(ApiError::bad_request("mode", "must be auto or pinned")),
        VoterMode::Auto if !request.pinned_names.is_empty() => {
            return Err(ApiError::bad_request("pinned_names", "are allowed only with VOTER_MODE_PINNED"));
        }
        VoterMode::Auto => VoterPolicy::Auto { most: parse_max_voters(request.most)? },
        VoterMode::Pinned => VoterPolicy::Pinned { names: parse_pinned(caller, &request).await? },
    };
    caller.change(ChangeKind::Policy(policy)).await?;
    Ok(SetVotersResponse { header: caller.header() })
}

async fn parse_pinned(caller: &Caller, request: &SetVotersRequest) -> Result<BTreeSet<NodeName>, ApiError> {
    let names = node_names("pinned_names", &request.pinned_names, MAX_VOTERS)?;
    if names.is_empty() {
        return Err(ApiError::bad_request("pinned_names", format!("must have 1 to {MAX_VOTERS} names")));
    }
    // Most likely another name was meant.
    if names.len() < request.pinned_names.len() {
        return Err(ApiError::bad_request("pinned_names", "contains a name twice"));
    }
    let view = caller.handle.view().view;
    let is_known = |name: &NodeName| view.as_ref().is_some_and(|view| view.member(name).is_some());
    if let Some(name) = names.iter().find(|name| !is_known(name)) {
        return Err(ApiError::NotMember { name: name.to_string() });
    }
    let nodes = caller.handle.nodes_named(names.iter().cloned().collect()).await?;
    match nodes.iter().find(|node| node.profile.candidacy == Candidacy::Never) {
        Some(node) => {
            Err(ApiError::bad_request("pinned_names", format!("{} is configured not to vote (quorum.vote)", node.name)))
        }
        None => Ok(names),
    }
}

async fn explain(caller: &Caller, request: ExplainQuorumRequest) -> Result<ExplainQuorumResponse, ApiError> {
    let failing = node_names("failing_nodes", &request.failing_nodes, MAX_NAMES)?;
    let leaving = node_names("leaving_nodes", &request.leaving_nodes, MAX_NAMES)?;
    let (view, status) = (caller.handle.view().view, caller.handle.quorum().await?);
    let is_known = |name: &NodeName| {
        view.as_ref().is_some_and(|view| view.member(name).is_some())
            || status.voters.iter().any(|voter| voter.name == *name)
    };
    if let Some(name) = failing.iter().chain(&leaving).find(|name| !is_known(name)) {
        return Err(ApiError::NodeNotFound { name: name.to_string() });
    }
    let Explanation { has_quorum: kept, voters, remaining: left, needed, spare, advice } =
        caller.handle.explain(failing, leaving).await?;
    let names = |names: Vec<NodeName>| names.iter().map(NodeName::to_string).collect();
    Ok(ExplainQuorumResponse {
        header: caller.header(),
        kept,
        voters: names(voters),
        voters_left: names(left),
        needed: u32::try_from(needed).unwrap_or(u32::MAX),
        spare: u32::try_from(spare).unwrap_or(u32::MAX),
        advice: advice.iter().map(advice_text).collect(),
    })
}

fn parse_max_voters(requested: u32) -> Result<u32, ApiError> {
    match requested {
        0 => Ok(5),
        1 | 3 | 5 | 7 => Ok(requested),
        _ => Err(ApiError::bad_request("most", format!("is {requested}; allowed are 1, 3, 5 and 7, and 0 for 5"))),
    }
}

fn node_names(field: &'static str, texts: &[String], limit: usize) -> Result<BTreeSet<NodeName>, ApiError> {
    if texts.len() > limit {
        return Err(ApiError::bad_request(field, format!("has {} names; at most {limit} are allowed", texts.len())));
    }
    texts.iter().map(|text| node_name(field, text)).collect()
}

fn advice_text(advice: &Advice) -> String {
    let list = |names: &[NodeName]| names.iter().map(NodeName::as_str).collect::<Vec<_>>().join(", ");
    match advice {
        Advice::NotFormed => "there are no voters: the cluster was never formed".into(),
        Advice::Absent(names) => format!("voters missing now: {}; bring them back", list(names)),
        Advice::ForceNewCluster(missing) => permanent_loss_advice(missing),
        Advice::AddWitness => {
            "with two machines, quorum depends on one of them: add a third voter, such as a witness".into()
        }
        Advice::AddVoters(names) => {
            format!("after that, one more failed voter ends quorum: {} could vote, too", list(names))
        }
        Advice::AddNodes => {
            "after that, one more failed voter ends quorum, and no other node may vote: add machines".into()
        }
        Advice::Even(count) => {
            format!("{count} voters tolerate no more failures than one voter less: use an odd number")
        }
        Advice::Zone(zone) => format!("losing zone {zone:?} ends quorum: place fewer voters there"),
    }
}

#[tonic::async_trait]
impl QuorumService for Handlers {
    type WatchQuorumStream = RpcStream<WatchQuorumResponse>;

    async fn get_quorum(&self, request: Request<GetQuorumRequest>) -> RpcResult<GetQuorumResponse> {
        let caller = Caller::of(&request)?;
        let quorum = if request.get_ref().probe {
            v1::Quorum { valid_duration: None, ..quorum(&caller.handle.quorum().await.map_err(ApiError::from)?) }
        } else {
            quorum(&promise(&caller.handle).await?)
        };
        Ok(Response::new(GetQuorumResponse { header: caller.header(), quorum: Some(quorum) }))
    }

    async fn watch_quorum(&self, request: Request<WatchQuorumRequest>) -> RpcResult<Self::WatchQuorumStream> {
        let caller = Caller::of(&request)?;
        let watch = QuorumWatch::open(&caller)?;
        Ok(respond(watch, caller.permit))
    }

    async fn list_voters(&self, request: Request<ListVotersRequest>) -> RpcResult<ListVotersResponse> {
        Ok(Response::new(voters(&Caller::of(&request)?).await?))
    }

    async fn set_voters(&self, request: Request<SetVotersRequest>) -> RpcResult<SetVotersResponse> {
        let caller = Caller::of(&request)?;
        Ok(Response::new(set_voters(&caller, request.into_inner()).await?))
    }

    async fn explain_quorum(&self, request: Request<ExplainQuorumRequest>) -> RpcResult<ExplainQuorumResponse> {
        Ok(Response::new(explain(&Caller::of(&request)?, request.into_inner()).await?))
    }

    async fn form_cluster(&self, request: Request<FormClusterRequest>) -> RpcResult<FormClusterResponse> {
        Ok(Response::new(form::form(&Caller::of(&request)?).await?))
    }

    async fn force_new_cluster(&self, request: Request<ForceNewClusterRequest>) -> RpcResult<ForceNewClusterResponse> {
        Ok(Response::new(force::force(&Caller::of(&request)?, request.into_inner()).await?))
    }
}
