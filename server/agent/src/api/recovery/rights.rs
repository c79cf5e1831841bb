//! The rights that changes of services need.

use std::collections::BTreeSet;

use quorate_core::{
    access::{Need, Right},
    database::catalog::{Catalog, Edit},
    types::service::Service,
};
use quorate_proto::v1::control_service_request::Action;

use crate::{
    access::Permit,
    api::shared::{error::ApiError, request::require},
    definition,
};

/// Checks the definitions that edits add, and those that they replace or remove (A12, A13).
pub(super) fn check_edits(catalog: &Catalog, edits: &[Edit]) -> Result<(), ApiError> {
    let mut users = BTreeSet::new();
    for edit in edits {
        let (name, new) = match edit {
            Edit::Put(service) | Edit::Refine(service) | Edit::Revert(service) => (&service.name, Some(service)),
            Edit::Remove(name) => (name, None),
            _ => continue,
        };
        new.into_iter()
            .chain(catalog.services.get(name))
            .try_for_each(|service| require(Need::Right(to_define(service))))?;
        require(Need::Service(name.to_string()))?;
        // A dependent can move the group of a service with fencing, and delay its failover.
        let needs = new.into_iter().flat_map(|service| service.needs()).filter_map(|on| catalog.services.get(on));
        needs.filter(|on| catalog.requires_fencing(on)).try_for_each(|on| require_operation(on.name.as_str()))?;
        users.extend(new.map(|service| to_define(service)).filter(|right| *right != Right::Root));
    }
    // A service can read the keys of all services of its user.
    let mut neighbours =
        catalog.services.values().filter(|other| !users.is_empty() && users.contains(&to_define(other)));
    neighbours.try_for_each(|other| require(Need::Service(other.name.to_string())))
}

/// Returns whether the caller has the rights to replace the definition of a service.
pub(super) fn may_define(service: &Service) -> bool {
    let permit = Permit::current();
    permit.allows(&Need::Right(to_define(service))) && permit.allows(&Need::Service(service.name.to_string()))
}

fn to_define(service: &Service) -> Right {
    let message = definition::message(service);
    // Fencing has machines switched off, and its times hold for the whole node.
    definition::program::plain_user(&message)
        .filter(|_| !service.is_storage() && !service.safeguards.fence_on_stop_failure)
        .and_then(|user| format!("define:{user}").parse().ok())
        .unwrap_or(Right::Root)
}

fn require_operation(service: &str) -> Result<(), ApiError> {
    require(Need::Right(format!("operate:{service}").parse().unwrap_or(Right::Operate)))
}

/// Checks an action of an operator.
pub(super) fn check_action(action: &Action) -> Result<(), ApiError> {
    if let Action::RollBack(asked) = action {
        asked.other_services.iter().try_for_each(|service| require_operation(service))?;
    }
    let service = match action {
        Action::Start(name) | Action::Stop(name) | Action::Restart(name) | Action::Enable(name) => name,
        Action::Move(asked) => &asked.service,
        Action::RestartInstance(asked) => &asked.service,
        Action::RollBack(asked) => &asked.service,
        Action::Disable(asked) => &asked.service,
        Action::Maintain(asked) | Action::EndMaintenance(asked) => &asked.service,
        Action::Drain(_) | Action::Undrain(_) | Action::ConfirmStopped(_) | Action::ShutDown(_) => "",
    };
    require_operation(service)
}
