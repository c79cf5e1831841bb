//! Instances of services, with the roles that Pacemaker would show for them.

use quorate_proto::v1::{InstanceState, Recovery, Service, ServiceInstance};

/// The role of an instance that runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Role {
    Started,
    Unpromoted,
    Promoted,
}

impl Role {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Started => "Started",
            Self::Unpromoted => "Unpromoted",
            Self::Promoted => "Promoted",
        }
    }
}

/// An instance of a service.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Instance<'a> {
    pub(crate) node: &'a str,
    /// The role; none if the instance has not finished its start, or has ended.
    pub(crate) role: Option<Role>,
    pub(crate) has_failed: bool,
}

/// Returns the instances of a service.
pub(crate) fn instances<'a>(service: &Service, recovery: &'a Recovery) -> Vec<Instance<'a>> {
    let is_promoted = |node: &str| {
        recovery
            .replicas
            .iter()
            .any(|replica| replica.promoted && replica.service == service.name && replica.node_name == node)
    };
    let convert = |instance: &'a ServiceInstance| {
        let (node, state) = (instance.node_name.as_str(), instance.state());
        let runs = matches!(state, InstanceState::Ready | InstanceState::Stopping | InstanceState::Frozen);
        let role = match service.promoted {
            None => Role::Started,
            Some(_) if is_promoted(node) => Role::Promoted,
            Some(_) => Role::Unpromoted,
        };
        let failed_to_stop =
            recovery.failed_stops.iter().any(|other| other.service == service.name && other.node_name == node);
        let has_failed = failed_to_stop || matches!(state, InstanceState::Backoff | InstanceState::Failed);
        Instance { node, role: runs.then_some(role), has_failed }
    };
    recovery.instances.iter().filter(|instance| instance.service == service.name).map(convert).collect()
}

/// Returns the name of the clone that stands for a service with several instances.
pub(crate) fn clone_name(service: &str) -> String {
    format!("{service}-clone")
}

/// Returns the name of a resource without its instance number, as in `web:1`.
pub(crate) fn without_number(resource: &str) -> &str {
    resource.split_once(':').map_or(resource, |(name, _)| name)
}
