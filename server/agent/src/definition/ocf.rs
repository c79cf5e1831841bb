//! Resource agents of the Open Cluster Framework (OCF, API 1.1): programs that take one argument, and read their
//! parameters from the environment.

use std::{collections::BTreeMap, env, path::PathBuf, time::Duration};

use quorate_processes::Kind as RunKind;
use quorate_proto::v1::{self, placement::Count};

use super::{circumstances::Circumstances, fault::Fault};
use crate::own_program::OWN_PROGRAM;

/// Subcommand by which this program runs `start` and `stop` of a file system, and checks that the stop has released it.
pub const UNMOUNT: &str = "unmount";
/// Folder of the resource agents, unless the agent's own `OCF_ROOT` says otherwise.
const ROOT: &str = "/usr/lib/ocf";
/// The version of Pacemaker's interface that agents may rely on.
const FEATURES: &str = "3.19.0";
/// Default timeout of an action, if neither the definition nor the resource agent gives one.
pub const ACTION: Duration = Duration::from_secs(60);
/// Upper limit for a time that a resource agent advises.
pub const LONGEST: Duration = Duration::from_secs(300);
/// Default time from the end of one `monitor` action to the start of the next.
const MONITOR_EVERY: Duration = Duration::from_secs(10);
/// Exit code by which a resource agent reports that its software is not installed on this node.
pub(crate) const NOT_INSTALLED: i32 = 5;

/// Timeouts of the actions, and the interval of `monitor`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Times {
    pub start: Option<Duration>,
    pub stop: Option<Duration>,
    pub monitor: Option<Duration>,
    pub interval: Option<Duration>,
}

impl Times {
    /// Fills the unset times from `other`.
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        Self {
            start: self.start.or(other.start),
            stop: self.stop.or(other.stop),
            monitor: self.monitor.or(other.monitor),
            interval: self.interval.or(other.interval),
        }
    }
}

/// Splits an agent's name, such as `heartbeat:IPaddr2`, into provider and type.
pub fn name(agent: &str) -> Result<(&str, &str), Fault> {
    let plain = |text: &str| {
        !text.is_empty()
            && text.bytes().all(|c| c.is_ascii_alphanumeric() || matches!(c, b'-' | b'_' | b'.'))
            && !text.starts_with('.')
    };
    let named = agent.split_once(':').filter(|(provider, kind)| plain(provider) && plain(kind));
    named.ok_or_else(|| ("ocf.agent", format!("{agent:?} is not of the form \"heartbeat:IPaddr2\"")))
}

/// Returns whether a resource agent mounts a file system.
pub(super) fn is_file_system(agent: &v1::OcfAgent) -> bool {
    matches!(name(&agent.agent), Ok((_, "Filesystem")))
}

/// Returns whether a text can name a parameter.
pub(crate) fn is_parameter_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|c| c.is_ascii_alphanumeric() || matches!(c, b'_' | b'-'))
}

/// Returns the root folder of the OCF installation.
pub(crate) fn root() -> String {
    env::var("OCF_ROOT").ok().filter(|root| root.starts_with('/')).unwrap_or_else(|| ROOT.to_owned())
}

/// Returns the path at which an agent would be installed.
pub(crate) fn path(agent: &str) -> Result<PathBuf, Fault> {
    let (provider, kind) = name(agent)?;
    Ok([root().as_str(), "resource.d", provider, kind].iter().collect())
}

/// Builds the commands of a resource agent. A resource may outlive its processes, so `stop` is called until it
/// succeeds.
pub(crate) fn commands(agent: &v1::OcfAgent, times: Times) -> Result<RunKind, Fault> {
    let path = path(&agent.agent)?.display().to_string();
    let interval = times.interval.unwrap_or(MONITOR_EVERY);
    let action = |name: &str, limit: Duration, interval: Duration| -> Vec<String> {
        let variables = [
            format!("OCF_RESKEY_CRM_meta_name={name}"),
            format!("OCF_RESKEY_CRM_meta_timeout={}", limit.as_millis()),
            format!("OCF_RESKEY_CRM_meta_interval={}", interval.as_millis()),
        ];
        [vec!["/usr/bin/env".to_owned()], variables.into(), vec![path.clone(), name.to_owned()]].concat()
    };
    let limit = |time: Option<Duration>| time.unwrap_or(ACTION);
    let checked = |name: &str, time: Option<Duration>| -> Vec<String> {
        let check = [OWN_PROGRAM, UNMOUNT].into_iter().filter(|_| is_file_system(agent)).map(str::to_owned);
        check.chain(action(name, limit(time), Duration::ZERO)).collect()
    };
    let stop = checked("stop", times.stop);
    Ok(RunKind::Commands {
        start: checked("start", times.start),
        says_begun: false,
        monitor: action("monitor", limit(times.monitor), interval),
        kill: Some(stop.clone()),
        stop,
        interval,
        timeout: limit(times.stop),
        start_timeout: Some(limit(times.start)),
        monitor_timeout: Some(limit(times.monitor)),
    })
}

/// Returns the environment of all actions.
pub(crate) fn environment(
    agent: &v1::OcfAgent,
    placement: Option<&v1::Placement>,
    about: &Circumstances,
) -> Result<BTreeMap<String, String>, Fault> {
    let ((provider, kind), root) = (name(&agent.agent)?, root());
    let mut all: BTreeMap<String, String> = [
        ("OCF_ROOT", root.as_str()),
        ("OCF_RA_VERSION_MAJOR", "1"),
        ("OCF_RA_VERSION_MINOR", "1"),
        ("OCF_RESOURCE_TYPE", kind),
        ("OCF_RESOURCE_PROVIDER", provider),
        ("OCF_RESKEY_crm_feature_set", FEATURES),
        ("OCF_RESKEY_CRM_meta_on_node", &about.node),
    ]
    .map(|(name, value)| (name.to_owned(), value.to_owned()))
    .into();
    // Resource agents build file names from the instance name.
    let instance = about.slot.to_string().replace('/', ":");
    all.insert("OCF_RESOURCE_INSTANCE".to_owned(), instance);
    let most = match placement.and_then(|placement| placement.count.as_ref()) {
        None | Some(Count::Instances(0 | 1)) => None,
        Some(Count::Instances(count)) => Some(count.to_string()),
        Some(Count::EveryMember(_)) => Some(quorate_core::types::service::MAX_INSTANCES.to_string()),
    };
    if let Some(most) = most {
        let clone = [
            ("clone", about.slot.index.to_string()),
            ("clone_max", most),
            ("clone_node_max", "1".to_owned()),
            ("globally_unique", "false".to_owned()),
        ];
        all.extend(clone.map(|(name, value)| (format!("OCF_RESKEY_CRM_meta_{name}"), value)));
    }
    for (name, value) in &agent.parameters {
        if !is_parameter_name(name) {
            return Err(("ocf.parameters", format!("{name:?} is not a valid parameter name")));
        }
        all.insert(format!("OCF_RESKEY_{name}"), value.clone());
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use quorate_core::types::{ServiceName, Slot};

    use super::*;

    #[test]
    fn an_agent_finds_what_pacemaker_would_give_it() {
        let agent = v1::OcfAgent { agent: "heartbeat:Dummy".to_owned(), parameters: [("a".into(), "1".into())].into() };
        let about = Circumstances {
            slot: Slot { service: ServiceName::new("x").unwrap(), index: 1 },
            node: "n1".to_owned(),
            epoch: 1,
            token: None,
            endpoint: String::new(),
            bus: None,
            requires_fencing: false,
        };
        let placement = v1::Placement { count: Some(Count::Instances(2)), ..<_>::default() };
        let found = environment(&agent, Some(&placement), &about).unwrap();
        let of = |name: &str| found.get(name).map(String::as_str);
        assert_eq!(of("OCF_RESOURCE_INSTANCE"), Some("x:1"), "a slash would be part of a path");
        assert_eq!((of("OCF_RESKEY_a"), of("OCF_RESKEY_CRM_meta_clone_max")), (Some("1"), Some("2")));
        let RunKind::Commands { monitor, stop, .. } = commands(&agent, Times::default()).unwrap() else { panic!() };
        assert!(stop.contains(&"OCF_RESKEY_CRM_meta_timeout=60000".to_owned()), "{stop:?}");
        assert!(stop.contains(&"OCF_RESKEY_CRM_meta_interval=0".to_owned()), "{stop:?}");
        assert!(monitor.contains(&"OCF_RESKEY_CRM_meta_interval=10000".to_owned()), "{monitor:?}");
    }
}
