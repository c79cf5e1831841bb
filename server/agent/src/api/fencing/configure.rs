//! Changes the fence devices: checks the whole configuration, returns a plan, and applies it atomically.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use quorate_core::{
    database::{
        Applied, ChangeKind,
        catalog::{Catalog, Edit},
    },
    recovery::{freeze_warning, storage_warning},
    types::{Features, fencing::FenceConfig},
};
use quorate_proto::v1::{self, ConfigureFencingRequest, ConfigureFencingResponse};
use tokio::time::{Duration, Instant, timeout_at};

use crate::{
    api::shared::{
        context::{Caller, Context},
        error::ApiError,
    },
    definition::device,
    services::{fence_agent, metadata},
};

/// Time to fetch the metadata of all fence agents. The plan must arrive within the default timeout of clients.
const METADATA_TIME: Duration = Duration::from_secs(2);
const OUTDATED: ApiError = ApiError::Conflict("the definitions have changed meanwhile");

pub(super) async fn configure(
    caller: &Caller,
    request: ConfigureFencingRequest,
) -> Result<ConfigureFencingResponse, ApiError> {
    let given = request.config.ok_or_else(|| ApiError::bad_request("config", "is missing"))?;
    if caller.about.level > 0 {
        return Err(ApiError::bad_request("config", "sites are not fenced: define the devices in each site"));
    }
    caller.check_features(Features::FENCING).await?;
    let before = caller.latest_database().await?.rules.catalog;
    let mut revision = before.revision;
    let config = device::config(&given, &before.fencing.config, revision + 1)
        .map_err(|why| ApiError::bad_request("config", why))?;
    let (mut after, edits) = (Catalog::clone(&before), vec![Edit::Fencing(Arc::new(config))]);
    after.apply(edits.clone());
    let changes = changes(&before, &after);
    let mut warnings = warnings(caller, &after.fencing.config).await;
    warnings.extend(after.services.values().filter_map(|service| storage_warning(&after, service)));
    warnings.extend(after.services.values().filter_map(|service| freeze_warning(&after, service)));
    if !changes.is_empty() && !request.dry_run {
        if request.expected_revision.is_some_and(|expected| expected != revision) {
            return Err(OUTDATED);
        }
        caller.use_features(Features::FENCING).await?;
        if caller.change(ChangeKind::Catalog { edits, expected: revision }).await? != Applied::Done {
            return Err(OUTDATED);
        }
        revision += 1;
    }
    Ok(ConfigureFencingResponse { header: caller.header(), revision, changes, warnings })
}

fn changes(before: &Catalog, after: &Catalog) -> Vec<String> {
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
    let protected =
        after.services.values().filter(|service| after.requires_fencing(service) && !before.requires_fencing(service));
    changes.extend(
        protected.map(|service| format!("~ service {} uses storage, and requires fencing from now on", service.name)),
    );
    changes
}

/// Returns warnings about unknown nodes, and about the fence agents as installed on this node.
async fn warnings(context: &Context, config: &FenceConfig) -> Vec<String> {
    let view = context.handle.view().view;
    let strangers =
        config.nodes().into_iter().filter(|node| view.as_ref().is_some_and(|view| view.member(node).is_none()));
    let mut warnings = Vec::from_iter(strangers.map(|node| format!("{node} is not a member")));
    let (mut agents, deadline) = (BTreeMap::new(), Instant::now() + METADATA_TIME);
    for one in config.devices.values().filter(|one| !one.is_watchdog).map(|one| device::message(one)) {
        // A plan runs only installed fence agents, never a program of the caller's choice.
        if !one.agent.starts_with('/') && !agents.contains_key(&one.agent) {
            let late = |_| Err(format!("{} is slow to describe itself, so its parameters are not checked", one.agent));
            agents.insert(
                one.agent.clone(),
                timeout_at(deadline, fence_agent::describe(&one)).await.unwrap_or_else(late),
            );
        }
        let mut faults = match agents.get(&one.agent) {
            Some(Ok(Some(described))) => agent_faults(&one, described.clone()),
            Some(Err(why)) => vec![format!("on {}: {why}", context.about.identity.name)],
            Some(Ok(None)) | None => Vec::new(),
        };
        if ["password", "passwd"].iter().any(|key| one.parameters.contains_key(*key)) {
            faults.push("its password would be in the cluster database and in backups: use secrets".into());
        }
        warnings.extend(faults.into_iter().map(|fault| format!("device {}: {fault}", one.name)));
    }
    warnings
}

fn agent_faults(device: &v1::FenceDevice, mut described: v1::ServiceAgent) -> Vec<String> {
    // Fence agents mark both the old and the new name of a parameter as required.
    described.parameters.iter_mut().for_each(|parameter| parameter.required = false);
    let parameters = device.parameters.clone().into_iter().chain(device.secrets.clone()).collect();
    let mut faults = metadata::faults(&v1::OcfAgent { agent: device.agent.clone(), parameters }, &described);
    if described.actions.iter().all(|action| action.name != "status") {
        faults.push(format!("{} has no action `status`, so it gives no proof", device.agent));
    }
    if described.actions.iter().all(|action| action.name != "reboot") {
        faults.push(format!(
            "{} has no action `reboot`, so a fenced node stays off; if it cuts access instead of power, it fails the power-off test and gives only one proof: use another device",
            device.agent
        ));
    }
    faults
}
