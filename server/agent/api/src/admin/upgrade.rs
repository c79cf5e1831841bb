//! Upgrade calls: reports the programs and features of the members, and restarts agents.

use std::sync::Arc;

use prost::Message;
use quorate_agent_runtime::{
    members::{call_member, call_members},
    requests::PROGRAM_TIMEOUT,
};
use quorate_core::{
    DepartureKind,
    types::{Features, NodeName},
};
use quorate_proto::{
    store::v1::ProgramRequest,
    v1::{ClusterFeature, GetUpgradeResponse, NodeProgram, RestartAgentRequest},
};
use uuid::Uuid;

use crate::shared::{
    context::{Caller, Context},
    error::ApiError,
    request::node_name,
};

fn program_request(for_node: String, restart_boot_id: &str) -> ProgramRequest {
    ProgramRequest { for_node, restart_boot_id: restart_boot_id.to_owned(), only_vote: false }
}

fn decode_program(response: Option<Vec<u8>>) -> Option<NodeProgram> {
    NodeProgram::decode(response?.as_slice()).ok()
}

fn member_name(context: &Context, text: &str) -> Result<NodeName, ApiError> {
    let view = context.handle.view().view.ok_or(ApiError::NoView)?;
    let name = node_name("node_name", text)?;
    view.member(&name).map(|_| name.clone()).ok_or_else(|| ApiError::NotMember { name: text.to_owned() })
}

pub(super) async fn get(caller: &Caller, node_filter: &str) -> Result<GetUpgradeResponse, ApiError> {
    let make_request = |for_node| program_request(for_node, "");
    let responses = if node_filter.is_empty() {
        caller.handle.view().view.ok_or(ApiError::NoView)?;
        call_members(&caller.handle, make_request, PROGRAM_TIMEOUT).await
    } else {
        let name = member_name(caller, node_filter)?;
        vec![(name.clone(), call_member(&caller.handle, &name, make_request, PROGRAM_TIMEOUT).await)]
    };
    let program = |(name, response): (NodeName, _)| {
        let no_response = || NodeProgram { problem: "it does not answer".to_owned(), ..NodeProgram::default() };
        NodeProgram { node_name: name.to_string(), ..decode_program(response).unwrap_or_else(no_response) }
    };
    let mut programs: Vec<_> = responses.into_iter().map(program).collect();
    programs.sort_by(|a, b| a.node_name.cmp(&b.node_name));
    let (used, members) = caller.handle.inspect(|access| (access.features_used(), access.member_features())).await?;
    let feature = |single: Features| ClusterFeature {
        name: single.to_string(),
        in_use: used.contains(single),
        lacking_nodes: members
            .iter()
            .filter(|(_, supported)| !supported.contains(single))
            .map(|(name, _)| name.to_string())
            .collect(),
    };
    let all = members.iter().fold(Features::known(), |all, (_, supported)| all | *supported);
    Ok(GetUpgradeResponse { header: caller.header(), programs, features: all.iter().map(feature).collect() })
}

pub(super) async fn restart(caller: &Caller, args: RestartAgentRequest) -> Result<(), ApiError> {
    let RestartAgentRequest { node_name, boot_id, end_quorum } = args;
    let boot = Uuid::parse_str(&boot_id).map_err(|_| ApiError::bad_request("boot_id", "is not a UUID"))?;
    let name = member_name(caller, &node_name)?;
    // A repeated request names a boot that has ended, and restarts nothing.
    let view = caller.handle.view().view;
    let is_boot_ended = view.and_then(|view| Some(view.member(&name)?.identity.boot.id)) != Some(boot.into_bytes());
    let slot = caller.context.await_departure(&name, DepartureKind::Leave, end_quorum || is_boot_ended).await?;
    // From here on the restart may begin, even if the caller gives up.
    let (context, node) = (Arc::clone(&caller.context), name.clone());
    let restart = tokio::spawn(async move {
        let boot_id = boot.to_string();
        let program = decode_program(
            call_member(&context.handle, &node, |for_node| program_request(for_node, &boot_id), PROGRAM_TIMEOUT).await,
        );
        if program.as_ref().is_none_or(|program| program.boot_id == boot_id && program.problem.is_empty()) {
            slot.hold_until_departed(&context, &node);
        }
        program
    });
    let program = restart.await.ok().flatten().ok_or(ApiError::OutcomeUnknown)?;
    if program.boot_id != boot.to_string() {
        return Ok(());
    }
    if !program.problem.is_empty() {
        return Err(ApiError::CannotRestart { name: node_name, reason: program.problem });
    }
    caller.audit(format!("restart of {name} from {} to {}", program.version, program.installed_version));
    Ok(())
}
