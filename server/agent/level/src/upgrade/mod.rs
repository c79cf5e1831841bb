//! The agent's part in an upgrade: it reports the program that is installed, and restarts with it on request.

mod children;
pub mod installed;
mod setup;

use std::{sync::Arc, time::Duration};

pub use children::reap_inherited;
use prost::Message;
use quorate_agent_api::Context;
use quorate_agent_config::Config;
use quorate_agent_host::problems::Subject;
use quorate_agent_runtime::{
    driver::RequestReceiver,
    requests::{Obstacle, RequestError, Response},
    values::read_blocking,
};
use quorate_core::types::{Features, NodeName, Path};
use quorate_proto::{
    store::v1::{ProgramRequest, SeatPromises},
    v1::NodeProgram,
};
use tokio::{sync::Mutex, time::sleep};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

pub use self::setup::Setup;

/// Time for the answer to leave before the restart begins.
const RESTART_DELAY: Duration = Duration::from_millis(100);

/// Answers questions about the program of this agent. Cancels `restart` when the agent is to restart. `seat` is the path
/// of the stored seat, if the cluster is a site.
pub async fn serve(
    context: Arc<Context>,
    setup: Setup,
    seat: Option<String>,
    mut requests: RequestReceiver<ProgramRequest>,
    restart: CancellationToken,
) {
    let check_lock = Arc::new(Mutex::new(()));
    while let Some((ProgramRequest { for_node, restart_boot_id, only_vote }, reply)) = requests.recv().await {
        let (context, setup, restart, check_lock) =
            (context.clone(), setup.clone(), restart.clone(), check_lock.clone());
        let seat = seat.clone();
        tokio::spawn(async move {
            if let Ok(node) = NodeName::new(&for_node) {
                let request = ProgramRequest { for_node: String::new(), restart_boot_id, only_vote };
                return drop(reply.send(context.handle.request(Some(node), request).await.map(Response::Program)));
            }
            if only_vote {
                let can_vote =
                    context.handle.readiness().stale.is_none() && context.problems.first(Subject::Database).is_none();
                return drop(reply.send(
                    can_vote.then(|| Response::Program(Vec::new())).ok_or(RequestError::NotDone(Obstacle::NoQuorum)),
                ));
            }
            // One check runs at a time, however many callers ask.
            let _guard = check_lock.lock().await;
            let program = describe_program(&context, &setup, seat.as_deref()).await;
            let restarts = program.boot_id == restart_boot_id && program.problem.is_empty();
            // The driver may have stopped.
            let _ = reply.send(Ok(Response::Program(program.encode_to_vec())));
            if restarts {
                tracing::info!(path = program.path, version = program.installed_version, "the agent restarts");
                sleep(RESTART_DELAY).await;
                restart.cancel();
            }
        });
    }
}

async fn describe_program(context: &Context, setup: &Setup, seat: Option<&str>) -> NodeProgram {
    let info = &context.info;
    let running = NodeProgram {
        boot_id: Uuid::from_bytes(info.identity.boot.id).to_string(),
        version: info.version.to_owned(),
        ..NodeProgram::default()
    };
    if info.level > 0 {
        return NodeProgram { problem: "it is a site: upgrade its agents, without --at".to_owned(), ..running };
    }
    let path = installed::path();
    let used = context.handle.inspect(|node| node.features_used()).await.unwrap_or_default();
    let (installed_version, problem) = match installed::describe(path).await {
        Ok(description) => {
            let upper_features = upper_cluster_features(context, seat).await.unwrap_or_default();
            let conflict = description
                .incompatibility("the cluster", used)
                .or_else(|| description.incompatibility("the cluster of clusters", upper_features));
            let conflict = conflict.or_else(|| description.setup.incompatibility(setup));
            (description.version, conflict.unwrap_or_default())
        }
        Err(error) => (String::new(), error),
    };
    let (replaced, path) = (installed::is_replaced(path), path.display().to_string());
    NodeProgram { path, installed_version, replaced, problem, ..running }
}

/// Returns the features that the cluster of clusters uses. Only a voter has them, and only a voter can represent the site.
async fn upper_cluster_features(context: &Context, seat: Option<&str>) -> Option<Features> {
    let path = Path::new(&format!("{}/{}", seat?, Config::PROMISES_SEGMENT)).ok()?;
    let values = context.handle.local_values()?;
    let stored = read_blocking(values.store(), move |store| store.view().ok()?.get(&path).ok()?).await?;
    Some(Features(SeatPromises::decode(&*stored.value).ok()?.features_used))
}
