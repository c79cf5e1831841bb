//! Changes the fence devices: checks the whole configuration, returns a plan, and applies it atomically.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use quorate_agent_definition::device;
use quorate_agent_services::{fence_agent, metadata};
use quorate_core::{
    database::{
        Applied, ChangeKind,
        catalog::{Catalog, Edit},
    },
    types::fencing::FenceConfig,
};
use quorate_proto::v1::{self, ConfigureFencingRequest, ConfigureFencingResponse};
use tokio::time::{Duration, Instant, timeout_at};

use crate::{
    recovery::risks,
    shared::{
        context::{Caller, Context},
        error::ApiError,
    },
};

/// Time to fetch the metadata of all fence agents. The plan must arrive within the default timeout of clients.
const METADATA_TIMEOUT: Duration = Duration::from_secs(2);
const OUTDATED_ERROR: ApiError = ApiError::Conflict("the definitions have changed meanwhile");

pub(super) async fn configure(
    caller: &Caller,
    request: ConfigureFencingRequest,
) -> Result<ConfigureFencingResponse, ApiError> {
    let requested = request.config.ok_or_else(|| ApiError::bad_request("config", "is missing"))?;
    if caller.info.level > 0 {
        return Err(ApiError::bad_request("config", "sites are not fenced: define the devices in each site"));
    }
    let before = caller.latest_database().await?.rules.catalog;
    let mut revision = before.revision;
    let config = device::config(&requested, &before.fencing.config, revision + 1)
        .map_err(|error| ApiError::bad_request("config", error))?;
    let (mut after, edits) = (Catalog::clone(&before), vec![Edit::Fencing(Arc::new(config))]);
    after.apply(edits.clone());
    let changes = describe_changes(&before, &after);
    let resets = after.definitions().filter(|service| risks::node_reset(&before, service).is_none());
    risks::check(&after, resets.filter_map(|of| Some((of.name.clone(), risks::node_reset(&after, of)?))).collect())?;
    let warnings = warnings(caller, &after.fencing.config).await;
    if !changes.is_empty() && !request.dry_run {
        if request.expected_revision.is_some_and(|expected| expected != revision) {
            return Err(OUTDATED_ERROR);
        }
        if caller.change(ChangeKind::Catalog { edits, expected: revision }).await? != Applied::Done {
            return Err(OUTDATED_ERROR);
        }
        revision += 1;
    }
    Ok(ConfigureFencingResponse { header: caller.header(), revision, changes, warnings })
}

fn describe_changes(before: &Catalog, after: &Catalog) -> Vec<String> {
    let (old, new) = (&before.fencing.config, &after.fencing.config);
    let names: BTreeSet<_> = old.devices.keys().chain(new.devices.keys()).collect();
    let change = |name| match (old.devices.get(name), new.devices.get(name)) {
        (None, _) => Some(format!("+ device {name} is added")),
        (_, None) => Some(format!("- device {name} is removed")),
        (old, new) => (old != new).then(|| format!("~ device {name} is changed")),
    };
    let mut changes: Vec<_> = names.into_iter().filter_map(change).collect();
    changes.extend((old.levels != new.levels).then(|| "~ the levels are changed".into()));
    if old.delay != new.delay && !new.devices.is_empty() {
        changes.push(format!("~ a lost node has {:?} to return", new.delay));
    }
    changes
}

/// Returns warnings about unknown nodes, and about the fence agents as installed on this node.
async fn warnings(context: &Context, config: &FenceConfig) -> Vec<String> {
    let view = context.handle.view().view;
    let non_members =
        config.nodes().into_iter().filter(|node| view.as_ref().is_some_and(|view| view.member(node).is_none()));
    let mut warnings = Vec::from_iter(non_members.map(|node| format!("{node} is not a member")));
    let (mut agents, deadline) = (BTreeMap::new(), Instant::now() + METADATA_TIMEOUT);
    for entry in config.devices.values().filter(|entry| !entry.is_watchdog).map(|entry| device::message(entry)) {
        // A plan runs only installed fence agents, never a program of the caller's choice.
        if !entry.agent.starts_with('/') && !agents.contains_key(&entry.agent) {
            let timed_out =
                |_| Err(format!("{} is slow to describe itself, so its parameters are not checked", entry.agent));
            agents.insert(
                entry.agent.clone(),
                timeout_at(deadline, fence_agent::describe(&entry)).await.unwrap_or_else(timed_out),
            );
        }
        let mut problems = match agents.get(&entry.agent) {
            Some(Ok(Some(description))) => agent_problems(&entry, description),
            Some(Err(error)) => vec![format!("on {}: {error}", context.info.identity.name)],
            Some(Ok(None)) | None => Vec::new(),
        };
        if ["password", "passwd"].iter().any(|key| entry.parameters.contains_key(*key)) {
            problems.push("its password would be in the cluster database and in backups: use secrets".into());
        }
        warnings.extend(problems.into_iter().map(|problem| format!("device {}: {problem}", entry.name)));
    }
    quorate_agent_runtime::details::fit_warnings(&mut warnings);
    warnings
}

fn agent_problems(device: &v1::FenceDevice, description: &v1::ServiceAgent) -> Vec<String> {
    let parameters = device.parameters.clone().into_iter().chain(device.secrets.clone()).collect();
    let mut problems =
        metadata::unknown_parameters(&v1::OcfAgent { agent: device.agent.clone(), parameters }, description);
    if description.actions.iter().all(|action| action.name != "status") {
        problems.push(format!("{} has no action `status`, so it gives no proof", device.agent));
    }
    if description.actions.iter().all(|action| action.name != "reboot") {
        problems.push(format!(
            "{} has no action `reboot`, so a fenced node stays off; if it cuts access instead of power, it fails the power-off test and gives only one proof: use another device",
            device.agent
        ));
    }
    problems
}
