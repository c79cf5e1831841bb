//! Hides the environment and the parameters of a service from callers that could not define it: they may hold passwords (A15).

use quorate_agent_definition as definition;
use quorate_core::{
    database::catalog::Catalog,
    types::{ServiceName, service::Service},
};
use quorate_proto::v1::{self, service::Kind};

use super::{ApiError, Caller, RecoveryRpc, rights};

/// The text in place of a hidden value.
const HIDDEN: &str = "(hidden by access rules)";

/// Returns a definition as the caller may see it.
pub(super) fn visible(caller: &Caller, service: &Service) -> v1::Service {
    let message = definition::message(service);
    if rights::may_define(caller, service) { message } else { redact(message) }
}

fn redact(mut service: v1::Service) -> v1::Service {
    sensitive_values(&mut service).for_each(|value| HIDDEN.clone_into(value));
    service
}

fn sensitive_values(service: &mut v1::Service) -> impl Iterator<Item = &mut String> {
    let table = match &mut service.kind {
        Some(Kind::Program(program) | Kind::Task(program)) => Some(&mut program.environment),
        Some(Kind::Ocf(agent)) => Some(&mut agent.parameters),
        Some(Kind::Systemd(_) | Kind::SiteGroup(_)) | None => None,
    };
    table.into_iter().flat_map(|table| table.values_mut())
}

fn is_redacted(service: &mut v1::Service) -> bool {
    sensitive_values(service).any(|value| value == HIDDEN)
}

impl RecoveryRpc {
    /// Replaces redacted copies with the present definitions. A client that removes one service sends all others back.
    pub(super) async fn restore_redacted(&self, services: &mut [v1::Service]) -> Result<(), ApiError> {
        let mut redacted: Vec<_> =
            services.iter_mut().filter_map(|definition| is_redacted(definition).then_some(definition)).collect();
        if redacted.is_empty() {
            return Ok(());
        }
        let catalog = self.catalog().await?;
        redacted.iter_mut().try_for_each(|service| restore(&catalog, service))
    }
}

fn restore(catalog: &Catalog, service: &mut v1::Service) -> Result<(), ApiError> {
    let current = ServiceName::new(&service.name).ok().and_then(|name| catalog.services.get(&name));
    let current = current.map(|current| definition::message(current));
    *service = current.filter(|current| redact(current.clone()) == *service).ok_or_else(|| {
        ApiError::ServiceInvalid(format!(
            "service {:?} has the value {HIDDEN:?}: read its definition with an account that may define it",
            service.name
        ))
    })?;
    Ok(())
}
