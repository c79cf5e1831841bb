//! The variables that a stand-in inherits from its resource agent.

use std::{collections::BTreeMap, env};

use crate::failure::{Code, Failure};

/// The environment of a call. An empty variable counts as unset.
#[derive(Clone, Debug, Default)]
pub struct Environment(BTreeMap<String, String>);

impl<Name: Into<String>, Value: Into<String>> FromIterator<(Name, Value)> for Environment {
    fn from_iter<T: IntoIterator<Item = (Name, Value)>>(variables: T) -> Self {
        Self(variables.into_iter().map(|(name, value)| (name.into(), value.into())).collect())
    }
}

impl Environment {
    pub(crate) fn of_this_process() -> Self {
        env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok())).collect()
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Returns the name of the local node.
    pub(crate) fn node(&self) -> Result<&str, Failure> {
        let unset =
            || Failure::new(Code::NotConnected, "QUORATE_NODE is not set: only a service can call this command");
        self.get("QUORATE_NODE").ok_or_else(unset)
    }

    /// Returns the node that an option names, or else the local one.
    pub(crate) fn node_or_local<'a>(&'a self, named: Option<&'a str>) -> Result<&'a str, Failure> {
        named.filter(|name| !name.is_empty()).map_or_else(|| self.node(), Ok)
    }

    /// Returns the paths at which the agent's Unix socket may be.
    pub(crate) fn sockets(&self) -> impl Iterator<Item = &str> {
        self.get("QUORATE_SOCKETS").unwrap_or_default().lines().filter(|path| !path.is_empty())
    }

    /// Returns the name of the calling resource.
    pub(crate) fn resource(&self) -> Option<&str> {
        self.get("OCF_RESOURCE_INSTANCE")
    }

    /// Returns a parameter of the calling resource.
    pub(crate) fn parameter(&self, name: &str) -> Option<&str> {
        self.get(&format!("OCF_RESKEY_{name}"))
    }

    /// Returns a meta attribute of the calling resource or of its action, such as `promoted-max`.
    pub(crate) fn meta(&self, name: &str) -> Option<&str> {
        self.parameter(&format!("CRM_meta_{}", name.replace('-', "_")))
    }

    /// Returns the version of Pacemaker's interface that the resource agent was told.
    pub(crate) fn feature_set(&self) -> Option<&str> {
        self.parameter("crm_feature_set")
    }

    /// Returns whether the caller means a file, and not the cluster.
    pub(crate) fn has_offline_cib(&self) -> bool {
        self.get("CIB_file").or(self.get("CIB_shadow")).is_some()
    }

    /// Returns whether the calling action may be part of a stop or a demotion, which has no time to wait for quorum.
    #[must_use]
    pub fn is_urgent(&self) -> bool {
        match self.meta("name") {
            Some("stop" | "demote") => true,
            Some("notify") => matches!(self.meta("notify_operation"), Some("stop" | "demote")),
            // A single `monitor` checks the result of a demotion.
            Some("monitor") => self.meta("interval") == Some("0"),
            _ => false,
        }
    }
}
