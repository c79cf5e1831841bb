//! Resource agents of the Open Cluster Framework (OCF, API 1.1): programs that take one argument, and read their
//! parameters from the environment.

use std::{collections::BTreeMap, env, path::PathBuf, time::Duration};

use quorate_agent_host::own_program::OWN_PROGRAM;
use quorate_processes::Kind as RunKind;
use quorate_proto::v1::{self, placement::Count};

use super::{context::InstanceContext, field_error::FieldError};

/// Subcommand by which this program runs `start` and `stop` of a file system, and checks that the stop has released it.
pub const UNMOUNT: &str = "unmount";
/// Folder of the resource agents, unless the agent's own `OCF_ROOT` says otherwise.
const DEFAULT_ROOT: &str = "/usr/lib/ocf";
/// The version of Pacemaker's interface that agents may rely on.
const FEATURE_SET: &str = "3.19.0";
/// Default timeout of an action, if neither the definition nor the resource agent gives one.
pub const DEFAULT_ACTION_TIMEOUT: Duration = Duration::from_secs(60);
/// Upper limit for a time that a resource agent advises.
pub const MAX_ADVISED_TIME: Duration = Duration::from_secs(300);
/// Default time from the end of one `monitor` action to the start of the next.
const DEFAULT_MONITOR_INTERVAL: Duration = Duration::from_secs(10);
/// Exit code by which a resource agent reports that its software is not installed on this node.
pub const NOT_INSTALLED: i32 = 5;

/// Timeouts of the actions, and the interval of `monitor`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ActionTimes {
    /// Timeout of `start`.
    pub start: Option<Duration>,
    /// Timeout of `stop`.
    pub stop: Option<Duration>,
    /// Timeout of `monitor`.
    pub monitor: Option<Duration>,
    /// Interval of `monitor`.
    pub interval: Option<Duration>,
    /// Timeout of `promote`.
    pub promote: Option<Duration>,
    /// Timeout of `demote`.
    pub demote: Option<Duration>,
    /// Timeout of `notify`.
    pub notify: Option<Duration>,
}

impl ActionTimes {
    /// Fills the unset times from `other`, and takes its times for the actions of a role.
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        Self {
            start: self.start.or(other.start),
            stop: self.stop.or(other.stop),
            monitor: self.monitor.or(other.monitor),
            interval: self.interval.or(other.interval),
            ..other
        }
    }
}

/// Splits an agent's name, such as `heartbeat:IPaddr2`, into provider and type.
pub fn name(agent: &str) -> Result<(&str, &str), FieldError> {
    let is_plain = |text: &str| {
        !text.is_empty()
            && text.bytes().all(|c| c.is_ascii_alphanumeric() || matches!(c, b'-' | b'_' | b'.'))
            && !text.starts_with('.')
    };
    let parts = agent.split_once(':').filter(|(provider, kind)| is_plain(provider) && is_plain(kind));
    parts.ok_or_else(|| ("ocf.agent", format!("{agent:?} is not of the form \"heartbeat:IPaddr2\"")))
}

/// Returns whether a resource agent mounts a file system.
pub(super) fn is_file_system(agent: &v1::OcfAgent) -> bool {
    matches!(name(&agent.agent), Ok((_, "Filesystem")))
}

pub(super) fn check_resource_name(from: &v1::Service) -> Result<(), FieldError> {
    const MAX_BYTES: usize = 128;
    let (name, is_ocf) = (&from.resource_name, matches!(from.kind, Some(v1::service::Kind::Ocf(_))));
    let is_valid = name.len() <= MAX_BYTES && name.bytes().all(|c| c.is_ascii_alphanumeric() || b"_-.".contains(&c));
    super::field_error::refuse_first(&[
        ("resource_name", !is_valid, "128 letters, digits, '_', '-' and '.' are allowed"),
        ("resource_name", !name.is_empty() && !is_ocf, "only a resource agent has one"),
        (
            "resource_name",
            !name.is_empty() && from.promoted.is_some(),
            "the scores of a role need the name of its service",
        ),
    ])
}

/// Returns whether a text can name a parameter.
pub(crate) fn is_parameter_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|c| c.is_ascii_alphanumeric() || matches!(c, b'_' | b'-'))
}

/// Returns the root folder of the OCF installation.
pub fn root() -> String {
    env::var("OCF_ROOT").ok().filter(|root| root.starts_with('/')).unwrap_or_else(|| DEFAULT_ROOT.to_owned())
}

/// Returns the path at which an agent would be installed.
pub fn path(agent: &str) -> Result<PathBuf, FieldError> {
    let (provider, kind) = name(agent)?;
    Ok([root().as_str(), "resource.d", provider, kind].iter().collect())
}

/// Builds the commands of a resource agent. A resource may outlive its processes, so `stop` is called until it
/// succeeds.
pub fn commands(agent: &v1::OcfAgent, times: ActionTimes) -> Result<RunKind, FieldError> {
    let path = path(&agent.agent)?.display().to_string();
    let interval = times.interval.unwrap_or(DEFAULT_MONITOR_INTERVAL);
    let action = |name: &str, timeout: Duration, interval: Duration| -> Vec<String> {
        let variables = [
            format!("OCF_RESKEY_CRM_meta_name={name}"),
            format!("OCF_RESKEY_CRM_meta_timeout={}", timeout.as_millis()),
            format!("OCF_RESKEY_CRM_meta_interval={}", interval.as_millis()),
        ];
        [vec!["/usr/bin/env".to_owned()], variables.into(), vec![path.clone(), name.to_owned()]].concat()
    };
    let timeout = |time: Option<Duration>| time.unwrap_or(DEFAULT_ACTION_TIMEOUT);
    let checked = |name: &str, time: Option<Duration>| -> Vec<String> {
        let check = [OWN_PROGRAM, UNMOUNT].into_iter().filter(|_| is_file_system(agent)).map(str::to_owned);
        check.chain(action(name, timeout(time), Duration::ZERO)).collect()
    };
    let stop = checked("stop", times.stop);
    Ok(RunKind::Commands {
        start: checked("start", times.start),
        says_begun: false,
        monitor: action("monitor", timeout(times.monitor), interval),
        kill: Some(stop.clone()),
        stop,
        interval,
        timeout: timeout(times.stop),
        start_timeout: Some(timeout(times.start)),
        monitor_timeout: Some(timeout(times.monitor)),
    })
}

/// Returns the environment of all actions.
pub fn environment(
    agent: &v1::OcfAgent,
    from: &v1::Service,
    context: &InstanceContext,
) -> Result<BTreeMap<String, String>, FieldError> {
    let ((provider, kind), root) = (name(&agent.agent)?, root());
    let mut variables: BTreeMap<String, String> = [
        ("OCF_ROOT", root.as_str()),
        ("OCF_RA_VERSION_MAJOR", "1"),
        ("OCF_RA_VERSION_MINOR", "1"),
        ("OCF_RESOURCE_TYPE", kind),
        ("OCF_RESOURCE_PROVIDER", provider),
        ("OCF_RESKEY_crm_feature_set", FEATURE_SET),
        ("OCF_RESKEY_CRM_meta_on_node", &context.node),
    ]
    .map(|(name, value)| (name.to_owned(), value.to_owned()))
    .into();
    // As in Pacemaker, all instances have one name: resource agents name containers and files after it.
    let name = if from.resource_name.is_empty() { context.slot.service.as_str() } else { &from.resource_name };
    variables.insert("OCF_RESOURCE_INSTANCE".to_owned(), name.to_owned());
    let clone_max = match from.placement.as_ref().and_then(|placement| placement.count.as_ref()) {
        None | Some(Count::Instances(0 | 1)) => from.promoted.as_ref().map(|_| "1".to_owned()),
        Some(Count::Instances(count)) => Some(count.to_string()),
        Some(Count::EveryMember(_)) => Some(quorate_core::types::service::MAX_INSTANCES.to_string()),
    };
    if let Some(clone_max) = clone_max {
        let clone = [
            ("clone", context.slot.index.to_string()),
            ("clone_max", clone_max),
            ("clone_node_max", "1".to_owned()),
            ("globally_unique", "false".to_owned()),
        ];
        variables.extend(clone.map(|(name, value)| (format!("OCF_RESKEY_CRM_meta_{name}"), value)));
    }
    if let Some(name) = agent.parameters.keys().find(|name| !is_parameter_name(name)) {
        return Err(("ocf.parameters", format!("{name:?} is not a valid parameter name")));
    }
    variables.extend(parameter_variables(agent));
    Ok(variables)
}

/// Returns the variables that carry the parameters of a resource agent.
pub(super) fn parameter_variables(agent: &v1::OcfAgent) -> impl Iterator<Item = (String, String)> {
    agent.parameters.iter().map(|(name, value)| (format!("OCF_RESKEY_{name}"), value.clone()))
}

#[cfg(test)]
mod tests {
    use quorate_core::types::{ServiceName, Slot};

    use super::*;

    #[test]
    fn environment_matches_that_of_pacemaker() {
        let agent = v1::OcfAgent { agent: "heartbeat:Dummy".to_owned(), parameters: [("a".into(), "1".into())].into() };
        let context = InstanceContext::of(Slot { service: ServiceName::new("x").unwrap(), index: 1 });
        let placement = Some(v1::Placement { count: Some(Count::Instances(2)), ..<_>::default() });
        let variables = environment(&agent, &v1::Service { placement, ..<_>::default() }, &context).unwrap();
        let value = |name: &str| variables.get(name).map(String::as_str);
        assert_eq!(value("OCF_RESOURCE_INSTANCE"), Some("x"));
        let renamed = environment(&agent, &v1::Service { resource_name: "p_X".into(), ..<_>::default() }, &context);
        assert_eq!(renamed.unwrap()["OCF_RESOURCE_INSTANCE"], "p_X");
        assert_eq!((value("OCF_RESKEY_a"), value("OCF_RESKEY_CRM_meta_clone_max")), (Some("1"), Some("2")));
        let RunKind::Commands { monitor, stop, .. } = commands(&agent, ActionTimes::default()).unwrap() else {
            panic!()
        };
        assert!(stop.contains(&"OCF_RESKEY_CRM_meta_timeout=60000".to_owned()), "{stop:?}");
        assert!(stop.contains(&"OCF_RESKEY_CRM_meta_interval=0".to_owned()), "{stop:?}");
        assert!(monitor.contains(&"OCF_RESKEY_CRM_meta_interval=10000".to_owned()), "{monitor:?}");
    }
}
