//! The variables by which a resource agent learns of a change of roles, as Pacemaker names them.

use std::collections::{BTreeMap, BTreeSet};

/// The nodes of a change of roles. The lists describe the state before the change.
#[derive(Clone, Default, Debug)]
pub(super) struct NodeLists<'a> {
    pub active: BTreeSet<&'a str>,
    pub promoted: BTreeSet<&'a str>,
    pub promote: BTreeSet<&'a str>,
    pub demote: BTreeSet<&'a str>,
    pub start: BTreeSet<&'a str>,
    pub stop: BTreeSet<&'a str>,
}

impl NodeLists<'_> {
    /// Returns the variables with the lists, for the instances of a service.
    pub(super) fn variables(&self, service: &str) -> BTreeMap<String, String> {
        let unpromoted = &self.active - &self.promoted;
        let lists = [
            ("active", &self.active),
            ("master", &self.promoted),
            ("promoted", &self.promoted),
            ("slave", &unpromoted),
            ("unpromoted", &unpromoted),
            ("promote", &self.promote),
            ("demote", &self.demote),
            ("start", &self.start),
            ("stop", &self.stop),
        ];
        let pair = |(list, nodes): (&str, &BTreeSet<&str>)| {
            let (names, resources) = (Vec::from_iter(nodes.iter().copied()), vec![service; nodes.len()]);
            [("uname", names), ("resource", resources)]
                .map(|(kind, words)| (format!("OCF_RESKEY_CRM_meta_notify_{list}_{kind}"), words.join(" ")))
        };
        lists.into_iter().flat_map(pair).collect()
    }

    /// Returns the variables of a `notify` action, such as that of type `pre` for the operation `promote`.
    pub(super) fn notification(&self, service: &str, kind: &str, operation: &str) -> BTreeMap<String, String> {
        let mut variables = self.variables(service);
        variables.insert("OCF_RESKEY_CRM_meta_notify_type".to_owned(), kind.to_owned());
        variables.insert("OCF_RESKEY_CRM_meta_notify_operation".to_owned(), operation.to_owned());
        variables
    }
}
