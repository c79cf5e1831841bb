//! `ApplyServices`: checks service definitions as a whole, returns a plan, and applies them atomically.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use quorate_agent_definition as definition;
use quorate_agent_runtime::{consensus, details::fit_warnings};
use quorate_agent_services::metadata;
use quorate_core::{
    database::{
        Applied, ChangeKind,
        catalog::{Catalog, CatalogError, Edit, MAX_SERVICES},
    },
    recovery::{TICKETS_PREFIX, failover_times, failover_waits},
    types::{
        Duration, Features, ServiceName,
        service::{MAX_LOSS_TIME, Service},
    },
};
use quorate_proto::{
    store::v1::{CatalogChange, recovery_request::Kind as RecoveryRequest},
    v1::{self, ApplyServicesRequest, ApplyServicesResponse, ServiceChange, service::Kind},
};

use super::{
    ApiError, MAX_ATTEMPTS, RecoveryRpc, rights,
    risks::{self, Hazards},
    safeguards::{
        fence_wait_warnings, inheritance_warning, loss_timeout_warning, preference_warning, replica_warning,
        rolling_warning, shrink_warning, stop_failure_warning, stop_timeout_warning,
    },
};

impl RecoveryRpc {
    /// Applies definitions, or only returns the plan in a dry run.
    pub(super) async fn apply(&self, mut request: ApplyServicesRequest) -> Result<ApplyServicesResponse, ApiError> {
        self.restore_redacted(&mut request.services).await?;
        let services = parse_services(&request.services)?;
        check_level(services.values(), self.0.info.level)?;
        let has_duties = self.0.info.level == 0;
        let max_loss_time =
            if has_duties { MAX_LOSS_TIME } else { self.0.handle.inspect(|access| access.loss_times().max).await? };
        if let Some(ticket) = services.values().find(|service| !has_duties && service.loss_time() > max_loss_time) {
            let (name, limit) = (&ticket.name, max_loss_time.saturating_sub(ticket.grace));
            let text = format!("ticket {name}: stop_within (loss_timeout in the API): at most {limit:?} are allowed");
            return Err(ApiError::ServiceInvalid(text));
        }
        let mut descriptions = BTreeMap::new();
        for _ in 0..MAX_ATTEMPTS {
            // A voter makes a dry run also without quorum.
            let database = if request.dry_run { self.0.database().await? } else { self.0.latest_database().await? };
            let catalog = &database.rules.catalog;
            let expected = request.expected_revision;
            if expected != 0 && expected != catalog.revision {
                return Err(ApiError::Conflict("the service definitions have changed since that revision"));
            }
            let (mut edits, changes) = plan(catalog, &services, request.prune);
            rights::check_edits(&self.0, catalog, &edits)?;
            let changed = validate(catalog, &edits, max_loss_time)?;
            self.0.check_roles(catalog, &changed, request.dry_run).await?;
            let fenced = changed.fenced_tickets();
            let newly_fenced: Vec<_> = fenced.difference(&catalog.fenced_tickets()).map(ToString::to_string).collect();
            let mut response = ApplyServicesResponse {
                header: self.0.database_header(&database),
                revision: catalog.revision,
                changes,
                ..ApplyServicesResponse::default()
            };
            if edits.is_empty() {
                return Ok(response);
            }
            if request.services.iter().any(definition::uses_named_risks) {
                self.0.check_features(Features::NAMED_RISKS).await?;
            }
            let mut hazards;
            (response.warnings, hazards) = check_definitions(&edits, &mut descriptions).await;
            hazards.extend(risks::of_change(catalog, &changed, services.values()));
            hazards.extend(self.check_storage(&changed, &edits).await?);
            risks::check(&changed, hazards)?;
            response.warnings.extend(self.late_fencing_warnings(newly_fenced).await?);
            for warning in [
                stop_failure_warning,
                rolling_warning,
                preference_warning,
                stop_timeout_warning,
                loss_timeout_warning,
                replica_warning,
                inheritance_warning,
            ] {
                response.warnings.extend(services.values().filter_map(|service| warning(catalog, &changed, service)));
            }
            self.0.check_open_probes(catalog, &changed)?;
            self.check_first_scores(&database, &changed).await?;
            self.check_new_limits(&database, &changed).await?;
            response.warnings.extend(self.check_absences(&database, &changed).await?);
            if has_duties {
                response.failover_times = new_failover_times(catalog, &changed);
                response.failover_waits = new_failover_waits(catalog, &changed);
                response.warnings.extend(fence_wait_warnings(catalog, &changed));
                response.warnings.extend(self.check_preferred_nodes(&database, &changed).await?);
            }
            self.prepare_rollbacks(catalog, &mut edits, request.dry_run).await?;
            response.warnings.extend(edits.iter().filter_map(|edit| shrink_warning(catalog, &changed, edit)));
            fit_warnings(&mut response.warnings);
            let change = CatalogChange {
                expected_revision: catalog.revision,
                edits: edits.iter().map(consensus::edit_to_pb).collect(),
            };
            // The shifts are optional: without a primary, the plan does not say which instances would move.
            let forecast = match self.forecast(RecoveryRequest::Plan(change)).await {
                Err(ApiError::QuorumLost | ApiError::Internal(_)) => v1::ExplainRecoveryResponse::default(),
                forecast => forecast?,
            };
            (response.shifts, response.restarts) = (forecast.shifts, forecast.restarts);
            let moves = response.shifts.iter().filter(|shift| !shift.from_node.is_empty() && !shift.to_node.is_empty());
            let restarted: BTreeSet<_> =
                response.restarts.iter().map(|item| &item.service).chain(moves.map(|item| &item.service)).collect();
            response.changes.iter_mut().for_each(|change| change.goes_on &= !restarted.contains(&change.name));
            if request.dry_run {
                return Ok(response);
            }
            let expected = catalog.revision;
            match self.0.change(ChangeKind::Catalog { edits, expected }).await? {
                Applied::Done => {
                    response.revision = expected + 1;
                    response.header = self.0.header();
                    return Ok(response);
                }
                Applied::Stale { .. } => {}
                _ => return Err(ApiError::Internal("unexpected response to ApplyServices")),
            }
        }
        Err(ApiError::Conflict("other clients are changing the services at the same time"))
    }

    /// Returns warnings for the tickets of this site that get fencing while they run. The site may be cut off already.
    async fn late_fencing_warnings(&self, mut tickets: Vec<String>) -> Result<Vec<String>, ApiError> {
        let Some(above) = self.0.info.levels.get(1).filter(|_| !tickets.is_empty()) else { return Ok(Vec::new()) };
        let held = self.0.handle.inspect(move |access| {
            tickets.retain(|ticket| {
                access.state().is_some_and(|state| state.name(&format!("{TICKETS_PREFIX}{ticket}")).is_some())
            });
            tickets
        });
        let warning = |ticket| {
            format!(
                "the ticket {ticket} waits for a proof only once the other sites know: check that `quorate --at {above} fence list` shows it"
            )
        };
        Ok(held.await?.iter().map(warning).collect())
    }
}

fn new_failover_times(before: &Catalog, after: &Catalog) -> Vec<v1::FailoverTime> {
    let known = failover_times(before);
    let times = failover_times(after).into_iter().filter(|(name, time)| known.get(name) != Some(time));
    times.map(|(name, time)| v1::FailoverTime { service: name.to_string(), time: time.try_into().ok() }).collect()
}

fn new_failover_waits(before: &Catalog, after: &Catalog) -> Vec<v1::FailoverWait> {
    let (known, all) = (failover_waits(before), failover_waits(after));
    let new = all.difference(&known);
    new.map(|(name, wait)| v1::FailoverWait { service: name.to_string(), reason: wait.to_string() }).collect()
}

/// Reads the definitions, and reports all their faults at once.
fn parse_services(services: &[v1::Service]) -> Result<BTreeMap<ServiceName, Service>, ApiError> {
    if services.len() > MAX_SERVICES {
        return Err(ApiError::bad_request("services", format!("at most {MAX_SERVICES} are allowed")));
    }
    let (mut parsed, mut errors) = (BTreeMap::new(), Vec::new());
    for service in services {
        match definition::parse(0, service) {
            Ok(Service { name, .. }) if name.is_role() => {
                errors.push(format!("{name} is a role: set `promoted` in the service {}", name.without_role()));
            }
            Ok(service) => {
                if let Some(duplicate) = parsed.insert(service.name.clone(), service) {
                    errors.push(format!("service {} is defined twice", duplicate.name));
                }
            }
            Err(error) => errors.push(error.to_string()),
        }
    }
    if errors.is_empty() { Ok(parsed) } else { Err(ApiError::ServiceInvalid(errors.join("; "))) }
}

/// Checks that services suit the level: a cluster of clusters runs only site groups, and other clusters run everything
/// else.
fn check_level<'a>(services: impl Iterator<Item = &'a Service>, level: u32) -> Result<(), ApiError> {
    for service in services {
        let is_group = matches!(definition::message(service).kind, Some(Kind::SiteGroup(_)));
        let problem = match (is_group, level) {
            (true, 0) => {
                "only a cluster of clusters runs a group: name it with `quorate --at` or the metadata quorate-at"
            }
            (false, 1..) => "a cluster of clusters runs only groups: define this service in the sites, with `ticket`",
            _ => continue,
        };
        return Err(ApiError::ServiceInvalid(format!("service {:?}: {problem}", service.name.as_str())));
    }
    Ok(())
}

/// Computes the edits to the catalog, and their description for the caller.
fn plan(catalog: &Catalog, services: &BTreeMap<ServiceName, Service>, prune: bool) -> (Vec<Edit>, Vec<ServiceChange>) {
    let (mut edits, mut changes) = (Vec::new(), Vec::new());
    let mut note = |name: &ServiceName, kind: v1::ChangeKind, fields, goes_on| {
        changes.push(ServiceChange { name: name.to_string(), kind: kind.into(), fields, goes_on });
    };
    let removed = catalog.services.keys().filter(|name| prune && !name.is_role() && !services.contains_key(*name));
    for name in removed {
        note(name, v1::ChangeKind::Removed, Vec::new(), false);
        edits.push(Edit::Remove(name.clone()));
    }
    for (name, service) in services {
        match catalog.services.get(name) {
            // Maps have no order, so two encodings of one definition may differ.
            Some(existing) if definition::message(existing) == definition::message(service) => continue,
            Some(existing) => {
                // All instances would stop at once for a requirement that does not run yet (U8).
                let is_absent = |dependency| !existing.requires.contains(dependency) && !catalog.is_wanted(dependency);
                let must_roll = existing.has_rolling_changes() && service.requires.iter().any(is_absent);
                let goes_on = definition::can_keep_running(existing, service) && !must_roll;
                note(name, v1::ChangeKind::Changed, definition::changed_fields(existing, service), goes_on);
                if goes_on {
                    edits.push(Edit::UpdateInPlace(Arc::new(service.clone())));
                    continue;
                }
            }
            None => note(name, v1::ChangeKind::Added, Vec::new(), false),
        }
        edits.push(Edit::Put(Arc::new(service.clone())));
    }
    changes.sort_by(|a, b| a.name.cmp(&b.name));
    (edits, changes)
}

/// Returns the catalog with the changes, if it is valid.
fn validate(catalog: &Catalog, edits: &[Edit], max_loss_time: Duration) -> Result<Catalog, ApiError> {
    let mut changed = catalog.clone();
    changed.apply(edits.iter().cloned());
    let useless_checks = edits.iter().flat_map(|edit| match edit {
        Edit::Put(service) | Edit::UpdateInPlace(service) => definition::impossible_checks(service),
        _ => Vec::new(),
    });
    let text = |fault: &CatalogError| match fault {
        CatalogError::UnknownService { service, other } if catalog.services.contains_key(other) => {
            format!("service {service} names {other}, which this change removes")
        }
        CatalogError::UnknownService { service, other } if changed.services.contains_key(other.without_role()) => {
            format!("service {service} names {other}, but {} has no `promoted`", other.without_role())
        }
        fault => fault.to_string(),
    };
    let mut errors: Vec<String> = changed.errors_within(max_loss_time).iter().map(text).collect();
    errors.dedup();
    errors.extend(shared_unit_errors(&changed));
    if errors.is_empty() {
        let (known, all) = (catalog.separated_members(), changed.separated_members());
        errors.extend(
            all.difference(&known)
                .map(|(member, other)| format!("service {member} must run both with and apart from {other}")),
        );
    }
    errors.extend(useless_checks.map(|fault| fault.to_string()));
    if errors.is_empty() { Ok(changed) } else { Err(ApiError::ServiceInvalid(errors.join("; "))) }
}

/// Returns warnings about keys without effect, and what follows from the metadata of the resource agents that this node
/// has. `descriptions` caches those.
async fn check_definitions(
    edits: &[Edit],
    descriptions: &mut BTreeMap<String, Option<v1::ServiceAgent>>,
) -> (Vec<String>, Hazards) {
    let (mut warnings, mut hazards) = (Vec::new(), Hazards::new());
    for edit in edits {
        let (Edit::Put(service) | Edit::UpdateInPlace(service)) = edit else { continue };
        let message = definition::message(service);
        warnings.extend(definition::warnings(&message));
        let Some(Kind::Ocf(mut agent)) = message.kind else { continue };
        agent.parameters.extend(message.secrets);
        if !descriptions.contains_key(&agent.agent) {
            let description = metadata::describe(&agent.agent).await.ok().flatten();
            descriptions.insert(agent.agent.clone(), description);
        }
        let Some(Some(description)) = descriptions.get(&agent.agent) else { continue };
        let (name, mut faults) = (&agent.agent, metadata::missing_parameters(&agent, description));
        let unknown = metadata::unknown_parameters(&agent, description);
        hazards.extend(unknown.into_iter().map(|text| (service.name.clone(), (v1::Risk::UnknownParameters, text))));
        match (metadata::can_promote(description), service.role()) {
            (true, None) if !service.is_single() => {
                let text = format!(
                    "{name} has a promoted role, and without one each instance may accept writes: add `promoted`"
                );
                hazards.push((service.name.clone(), (v1::Risk::SeveralPrimaries, text)));
            }
            (false, Some(_)) => faults.push(format!("{name} has no action `promote`, so its promotion will fail")),
            _ => {}
        }
        warnings.extend(faults.into_iter().map(|fault| format!("service {}: {fault}", service.name)));
    }
    (warnings, hazards)
}

/// Returns faults for services that share a systemd unit: each would stop what the other has started.
fn shared_unit_errors(catalog: &Catalog) -> Vec<String> {
    let (mut users, mut errors) = (BTreeMap::new(), Vec::new());
    for service in catalog.services.values() {
        let Some(Kind::Systemd(v1::SystemdUnit { unit })) = definition::message(service).kind else { continue };
        if let Some(other) = users.insert(unit.clone(), &service.name) {
            errors.push(format!("services {other} and {} use the same systemd unit, {unit}", service.name));
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use quorate_core::types::service::LossTimes;

    use super::*;

    #[test]
    fn two_services_cannot_share_a_systemd_unit() {
        let edit = |name: &str, unit: &str| {
            let unit = v1::SystemdUnit { unit: unit.to_owned() };
            let service = v1::Service { name: name.to_owned(), kind: Some(Kind::Systemd(unit)), ..<_>::default() };
            Edit::Put(Arc::new(definition::parse(0, &service).expect("it is sound")))
        };
        let two = [edit("a", "web.service"), edit("b", "db.service")];
        assert!(validate(&Catalog::default(), &two, LossTimes::LOCAL.max).is_ok());
        let fault =
            validate(&Catalog::default(), &[edit("a", "web.service"), edit("b", "web.service")], LossTimes::LOCAL.max)
                .unwrap_err();
        assert!(fault.to_string().contains("services a and b use the same systemd unit, web.service"), "{fault}");
    }
}
