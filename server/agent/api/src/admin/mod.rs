//! `AdminService`: the answering agent itself, upgrades, settings, backup and restore.

mod backup;
mod restore;
mod upgrade;

use std::time::Duration;

use quorate_agent_host::problems::Problem;
use quorate_core::wire::{MAX_VERSION, MIN_VERSION};
use quorate_proto::v1::{
    Agent, AgentProblem, BackupRequest, BackupResponse, GetAgentRequest, GetAgentResponse, GetUpgradeRequest,
    GetUpgradeResponse, ListSettingsRequest, ListSettingsResponse, RestartAgentRequest, RestartAgentResponse,
    RestoreRequest, RestoreResponse, SetSettingRequest, SetSettingResponse, admin_service_server::AdminService,
};
use tonic::{Request, Response, Streaming};

use self::restore::Restore;
use super::shared::{
    context::{Caller, Handlers, RpcResult, RpcStream},
    map, settings,
};

fn problem_message(problem: Problem) -> AgentProblem {
    AgentProblem { subject: problem.subject.name().to_owned(), text: problem.text }
}

/// Returns the problem which reports that no name is granted for a while after a loss of state.
fn reservation_problem(remaining: Duration) -> AgentProblem {
    let text = format!(
        "locks, elections and names are reserved for {} s more: most voters restarted, and former holders may \
         still be running; if all of them have ended, run: quorate free --all-reserved",
        remaining.as_secs() + 1
    );
    AgentProblem { subject: "names".to_owned(), text }
}

fn only_copy_problem() -> AgentProblem {
    let text = "this node has the only sure copy of the cluster's data: keep it running until the other members vote";
    AgentProblem { subject: "data_folder".to_owned(), text: text.to_owned() }
}

#[tonic::async_trait]
impl AdminService for Handlers {
    type BackupStream = RpcStream<BackupResponse>;

    async fn list_settings(&self, request: Request<ListSettingsRequest>) -> RpcResult<ListSettingsResponse> {
        let caller = Caller::of(&request)?;
        let database = caller.database().await?;
        let settings = settings::list(&database.rules);
        Ok(Response::new(ListSettingsResponse { header: caller.database_header(&database), settings }))
    }

    async fn set_setting(&self, request: Request<SetSettingRequest>) -> RpcResult<SetSettingResponse> {
        let caller = Caller::of(&request)?;
        let SetSettingRequest { name, value } = request.into_inner();
        caller.change(settings::change(&name, &value)?).await?;
        Ok(Response::new(SetSettingResponse { header: caller.header() }))
    }

    async fn backup(&self, request: Request<BackupRequest>) -> RpcResult<Self::BackupStream> {
        let caller = Caller::of(&request)?;
        let requires_quorum = request.extensions().get::<super::staleness::RequiresQuorum>().is_some();
        // In a box, since the compiler does not lay out futures that nest more deeply.
        let backup = Box::pin(backup::backup(&caller, request.get_ref().allow_stale && !requires_quorum));
        let backup = backup.await?;
        caller.audit("backup requested");
        Ok(Response::new(Box::pin(backup)))
    }

    async fn restore(&self, request: Request<Streaming<RestoreRequest>>) -> RpcResult<RestoreResponse> {
        let caller = Caller::of(&request)?;
        let restore = Restore::start(request.into_inner()).await?;
        Ok(Response::new(restore.execute(&caller).await?))
    }

    async fn get_upgrade(&self, request: Request<GetUpgradeRequest>) -> RpcResult<GetUpgradeResponse> {
        Ok(Response::new(upgrade::get(&Caller::of(&request)?, &request.into_inner().node_name).await?))
    }

    async fn restart_agent(&self, request: Request<RestartAgentRequest>) -> RpcResult<RestartAgentResponse> {
        let caller = Caller::of(&request)?;
        upgrade::restart(&caller, request.into_inner()).await?;
        Ok(Response::new(RestartAgentResponse { header: caller.header() }))
    }

    async fn get_agent(&self, request: Request<GetAgentRequest>) -> RpcResult<GetAgentResponse> {
        let caller = Caller::of(&request)?;
        let about = &caller.info;
        // A stopping agent does not report reserved names.
        let reserved =
            caller.handle.inspect(|access| access.all_reserved_for()).await.ok().flatten().map(reservation_problem);
        let single_copy =
            caller.handle.inspect(|access| access.awaits_copies()).await.unwrap_or_default().then(only_copy_problem);
        let agent = Agent {
            version: about.version.to_owned(),
            node_name: about.identity.name.to_string(),
            node_id: map::node_id(about.identity.id),
            boot_id: map::boot_id(about.identity.boot),
            boot_count: about.boot_count,
            pid: std::process::id(),
            api_address: about.api_address.clone(),
            http_address: about.http_address.map(|address| address.to_string()).unwrap_or_default(),
            peer_listen_addresses: map::addresses(&about.listen_addresses),
            peer_advertise_addresses: map::addresses(&about.advertise_addresses),
            start_time: Some(map::timestamp(about.start_time)),
            uptime: Some(map::duration(about.start_instant.elapsed())),
            config_toml: about.config_toml.clone(),
            min_protocol_version: MIN_VERSION,
            max_protocol_version: MAX_VERSION,
            // While the agent stops, the driver cannot be asked, and the distrust is 0.
            self_distrust: caller.handle.distrust().await.unwrap_or(0),
            problems: caller
                .problems
                .list()
                .into_iter()
                .map(problem_message)
                .chain(reserved)
                .chain(single_copy)
                .collect(),
        };
        Ok(Response::new(GetAgentResponse { header: caller.header(), agent: Some(agent) }))
    }
}
