//! Checks the access rights for changes of services.

use std::collections::BTreeSet;

use quorate_agent_definition as definition;
use quorate_core::{
    access::{Need, Right},
    database::catalog::{Catalog, Edit},
    types::{
        ServiceName,
        service::{Fencing, Service},
    },
};
use quorate_proto::v1::control_service_request::Action;

use crate::shared::{context::Caller, error::ApiError};

/// Checks the definitions that edits add, and those that they replace or remove (A12, A13).
pub(super) fn check_edits(caller: &Caller, catalog: &Catalog, edits: &[Edit]) -> Result<(), ApiError> {
    let mut users = BTreeSet::new();
    for edit in edits {
        let (name, new) = match edit {
            Edit::Put(service) | Edit::UpdateInPlace(service) | Edit::Revert(service) => (&service.name, Some(service)),
            Edit::Remove(name) => (name, None),
            _ => continue,
        };
        new.into_iter()
            .chain(catalog.services.get(name))
            .try_for_each(|service| caller.require(Need::Right(right_to_define(service))))?;
        caller.require(Need::Service(name.to_string()))?;
        new.into_iter().try_for_each(|service| check_influence(caller, catalog, service))?;
        users.extend(new.map(|service| right_to_define(service)).filter(|right| *right != Right::Root));
    }
    // A service can read the keys of all services of its user.
    let mut neighbours =
        catalog.services.values().filter(|other| !users.is_empty() && users.contains(&right_to_define(other)));
    neighbours.try_for_each(|other| caller.require(Need::Service(other.name.to_string())))
}

/// Checks other authors' services that a definition can move, stop or delay (A15): the services that it names, and
/// those of its ticket.
fn check_influence(caller: &Caller, catalog: &Catalog, service: &Service) -> Result<(), ApiError> {
    // The rules decide, not the mode, so that the report of the mode `open` is complete.
    let is_author = |other: &Service| definition_needs(other).iter().all(|need| caller.permit.has_right(need));
    let named = service.dependencies().chain(&service.placement.apart);
    let named = named.filter_map(|name| catalog.services.get(name.without_role()));
    let of_ticket = catalog.definitions().filter(|other| service.ticket.is_some() && other.ticket == service.ticket);
    let mut others = named.chain(of_ticket).filter(|other| catalog.requires_fencing(other) || !is_author(other));
    others.try_for_each(|other| require_operation(caller, other.name.as_str()))
}

/// Returns whether the caller has the rights to replace the definition of a service.
pub(super) fn may_define(caller: &Caller, service: &Service) -> bool {
    definition_needs(service).iter().all(|need| caller.permit.allows(need))
}

fn definition_needs(service: &Service) -> [Need; 2] {
    [Need::Right(right_to_define(service)), Need::Service(service.name.to_string())]
}

fn right_to_define(service: &Service) -> Right {
    let message = definition::message(service);
    // Fencing switches machines off, and its times apply to the whole node.
    definition::program::unprivileged_user(&message)
        .filter(|_| service.safeguards.fencing == Fencing::None && !service.safeguards.fences_role)
        .and_then(|user| format!("define:{user}").parse().ok())
        .unwrap_or(Right::Root)
}

fn require_operation(caller: &Caller, service: &str) -> Result<(), ApiError> {
    // The right to operate a service covers its role.
    let name = ServiceName::or_role(service);
    let service = name.as_ref().map_or(service, ServiceName::without_role);
    caller.require(Need::Right(format!("operate:{service}").parse().unwrap_or(Right::Operate)))
}

/// Checks the other services that the maintenance of a service covers.
pub(super) fn check_maintenance(caller: &Caller, catalog: &Catalog, name: &ServiceName) -> Result<(), ApiError> {
    let mut covered = catalog.services.keys().filter(|other| catalog.maintenance_covers(name, other));
    covered.try_for_each(|other| require_operation(caller, other.as_str()))
}

/// Checks an action of an operator.
pub(super) fn check_action(caller: &Caller, action: &Action) -> Result<(), ApiError> {
    if let Action::RollBack(args) = action {
        args.other_services.iter().try_for_each(|service| require_operation(caller, service))?;
    }
    let service = match action {
        Action::Start(name) | Action::Stop(name) | Action::Restart(name) | Action::Enable(name) => name,
        Action::Move(args) => &args.service,
        Action::RestartInstance(args) => &args.service,
        Action::RollBack(args) => &args.service,
        Action::Disable(args) => &args.service,
        Action::Maintain(args) | Action::EndMaintenance(args) => &args.service,
        Action::Drain(_) | Action::Undrain(_) | Action::ConfirmStopped(_) | Action::ShutDown(_) => "",
    };
    require_operation(caller, service)
}
