//! Upgrade calls: reports the programs and features of the members, and restarts agents.

use std::sync::Arc;

use prost::Message;
use quorate_core::{
    DepartureKind,
    types::{Features, NodeName},
};
use quorate_proto::{
    store::v1::ProgramRequest,
    v1::{ClusterFeature, GetUpgradeResponse, NodeProgram, RestartAgentRequest},
};
use uuid::Uuid;

use crate::{
    api::shared::{
        context::{Caller, Context},
        error::ApiError,
        request::node_name,
    },
    members::{ask_member, ask_members},
    upgrade::PATIENCE,
};

fn request(for_node: String, restart_boot_id: &str) -> ProgramRequest {
    ProgramRequest { for_node, restart_boot_id: restart_boot_id.to_owned(), only_vote: false }
}

fn read(answer: Option<Vec<u8>>) -> Option<NodeProgram> {
    NodeProgram::decode(answer?.as_slice()).ok()
}

fn member(context: &Context, text: &str) -> Result<NodeName, ApiError> {
    let view = context.handle.view().view.ok_or(ApiError::NoView)?;
    let name = node_name("node_name", text)?;
    view.member(&name).map(|_| name.clone()).ok_or_else(|| ApiError::NotMember { name: text.to_owned() })
}

pub(super) async fn get(caller: &Caller, only: &str) -> Result<GetUpgradeResponse, ApiError> {
    let question = |for_node| request(for_node, "");
    let answers = if only.is_empty() {
        caller.handle.view().view.ok_or(ApiError::NoView)?;
        ask_members(&caller.handle, question, PATIENCE).await
    } else {
        let name = member(caller, only)?;
        vec![(name.clone(), ask_member(&caller.handle, &name, question, PATIENCE).await)]
    };
    let program = |(name, answer): (NodeName, _)| {
        let silent = || NodeProgram { problem: "it does not answer".to_owned(), ..NodeProgram::default() };
        NodeProgram { node_name: name.to_string(), ..read(answer).unwrap_or_else(silent) }
    };
    let mut programs: Vec<_> = answers.into_iter().map(program).collect();
    programs.sort_by(|a, b| a.node_name.cmp(&b.node_name));
    let (used, members) = caller.handle.look(|access| (access.features_used(), access.member_features())).await?;
    let feature = |one: Features| ClusterFeature {
        name: one.to_string(),
        in_use: used.contains(one),
        lacking_nodes: members.iter().filter(|(_, has)| !has.contains(one)).map(|(name, _)| name.to_string()).collect(),
    };
    let all = members.iter().fold(Features::known(), |all, (_, has)| all | *has);
    Ok(GetUpgradeResponse { header: caller.header(), programs, features: all.each().map(feature).collect() })
}

pub(super) async fn restart(caller: &Caller, asked: RestartAgentRequest, accepts_end: bool) -> Result<(), ApiError> {
    let RestartAgentRequest { node_name, boot_id, .. } = asked;
    let boot = Uuid::parse_str(&boot_id).map_err(|_| ApiError::bad_request("boot_id", "is not a UUID"))?;
    let name = member(caller, &node_name)?;
    // A repeated request names a boot that has ended, and restarts nothing.
    let view = caller.handle.view().view;
    let is_over = view.and_then(|view| Some(view.member(&name)?.identity.boot.id)) != Some(boot.into_bytes());
    let turn = caller.context.await_departure(&name, DepartureKind::Leave, accepts_end || is_over).await?;
    // From here on the restart may begin, even if the caller gives up.
    let (shared, node) = (Arc::clone(&caller.context), name.clone());
    let restart = tokio::spawn(async move {
        let boot_id = boot.to_string();
        let program = read(ask_member(&shared.handle, &node, |for_node| request(for_node, &boot_id), PATIENCE).await);
        if program.as_ref().is_none_or(|program| program.boot_id == boot_id && program.problem.is_empty()) {
            turn.keep_until_gone(&shared, &node);
        }
        program
    });
    let program = restart.await.ok().flatten().ok_or(ApiError::OutcomeUnknown)?;
    if program.boot_id != boot.to_string() {
        return Ok(());
    }
    if !program.problem.is_empty() {
        return Err(ApiError::CannotRestart { name: node_name, why: program.problem });
    }
    caller.audit(format!("restart of {name} from {} to {}", program.version, program.installed_version));
    Ok(())
}
