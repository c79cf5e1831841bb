//! `AdminService`: the answering agent itself, upgrades, settings, backup and restore.

mod backup;
mod restore;
mod upgrade;

use std::{pin::Pin, sync::Arc, time::Duration};

use futures_util::Stream;
use quorate_core::wire::{MAX_VERSION, MIN_VERSION};
use quorate_proto::v1::{
    Agent, AgentProblem, BackupRequest, BackupResponse, GetAgentRequest, GetAgentResponse, GetUpgradeRequest,
    GetUpgradeResponse, ListSettingsRequest, ListSettingsResponse, RestartAgentRequest, RestartAgentResponse,
    RestoreRequest, RestoreResponse, SetSettingRequest, SetSettingResponse, admin_service_server::AdminService,
};
use tonic::{Request, Response, Status, Streaming};

use self::restore::Restore;
use super::shared::{context::Context, departure::accepts_end, map, settings};
use crate::problems::Problem;

fn problem(problem: Problem) -> AgentProblem {
    AgentProblem { subject: problem.subject.name().to_owned(), text: problem.text }
}

/// Returns the problem which reports that no name is granted for a while after a loss of state.
fn names_reserved(left: Duration) -> AgentProblem {
    let text = format!(
        "locks, elections and names are reserved for {} s more: most voters restarted, and former holders may \
         still be running; if all of them have ended, run: quorate free --all-reserved",
        left.as_secs() + 1
    );
    AgentProblem { subject: "names".to_owned(), text }
}

fn only_copy() -> AgentProblem {
    let text = "this node has the only sure copy of the cluster's data: keep it running until the other members vote";
    AgentProblem { subject: "data_folder".to_owned(), text: text.to_owned() }
}

/// Implements `AdminService`.
#[derive(Clone, Debug)]
pub struct Admin(pub Arc<Context>);

#[tonic::async_trait]
impl AdminService for Admin {
    type BackupStream = Pin<Box<dyn Stream<Item = Result<BackupResponse, Status>> + Send>>;

    async fn list_settings(&self, _: Request<ListSettingsRequest>) -> Result<Response<ListSettingsResponse>, Status> {
        let database = self.0.database().await?;
        let settings = settings::list(&database.rules);
        Ok(Response::new(ListSettingsResponse { header: self.0.header_of(&database), settings }))
    }

    async fn set_setting(&self, request: Request<SetSettingRequest>) -> Result<Response<SetSettingResponse>, Status> {
        let SetSettingRequest { name, value } = request.into_inner();
        self.0.change(settings::change(&name, &value)?).await?;
        Ok(Response::new(SetSettingResponse { header: self.0.header() }))
    }

    async fn backup(&self, request: Request<BackupRequest>) -> Result<Response<Self::BackupStream>, Status> {
        // In a box, since the compiler does not lay out futures that nest more deeply.
        let backup =
            Box::pin(backup::backup(&self.0, request.extensions().get::<super::staleness::RequiresQuorum>().is_some()));
        let backup = backup.await?;
        self.0.audit("backup requested");
        Ok(Response::new(Box::pin(backup)))
    }

    async fn restore(&self, request: Request<Streaming<RestoreRequest>>) -> Result<Response<RestoreResponse>, Status> {
        let restore = Restore::begin(request.into_inner()).await?;
        Ok(Response::new(restore.carry_out(&self.0).await?))
    }

    async fn get_upgrade(&self, request: Request<GetUpgradeRequest>) -> Result<Response<GetUpgradeResponse>, Status> {
        Ok(Response::new(upgrade::get(&self.0, &request.into_inner().node_name).await?))
    }

    async fn restart_agent(
        &self,
        request: Request<RestartAgentRequest>,
    ) -> Result<Response<RestartAgentResponse>, Status> {
        let accepts_end = accepts_end(request.get_ref().end_quorum, request.metadata());
        upgrade::restart(Arc::clone(&self.0), request.into_inner(), accepts_end).await?;
        Ok(Response::new(RestartAgentResponse { header: self.0.header() }))
    }

    async fn get_agent(&self, _: Request<GetAgentRequest>) -> Result<Response<GetAgentResponse>, Status> {
        let about = &self.0.about;
        // A stopping agent does not report reserved names.
        let reserved = self.0.handle.look(|access| access.all_reserved()).await.ok().flatten().map(names_reserved);
        let alone = self.0.handle.look(|access| access.awaits_copies()).await.unwrap_or_default().then(only_copy);
        let agent = Agent {
            version: about.version.to_owned(),
            node_name: about.identity.name.to_string(),
            node_id: map::node_id(about.identity.id),
            boot_id: map::boot_id(about.identity.boot),
            boot_count: about.starts,
            pid: std::process::id(),
            api_address: about.api_address.clone(),
            http_address: about.http_address.map(|address| address.to_string()).unwrap_or_default(),
            peer_listen_addresses: map::addresses(&about.listens),
            peer_advertise_addresses: map::addresses(&about.advertises),
            start_time: Some(map::timestamp(about.started)),
            uptime: Some(map::duration(about.began.elapsed())),
            config_toml: about.config_toml.clone(),
            min_protocol_version: MIN_VERSION,
            max_protocol_version: MAX_VERSION,
            // While the agent stops, the driver cannot be asked, and the distrust is 0.
            self_distrust: self.0.handle.distrust().await.unwrap_or(0),
            problems: self.0.problems.list().into_iter().map(problem).chain(reserved).chain(alone).collect(),
        };
        Ok(Response::new(GetAgentResponse { header: self.0.header(), agent: Some(agent) }))
    }
}
