//! Converts the cluster properties.

use std::time::Duration;

use super::values::{boolean, refuse_value};
use super::{Converter, fencing, is_listed, refused};
use crate::corosync::mark_name;
use crate::names::normalize;
use crate::tree::Element;

const BOOKKEEPING: &str = "dc-version cluster-infrastructure last-lrm-refresh expected-quorum-votes";
/// Properties that tune Pacemaker's own work.
const TUNING: &str = "pe-input-series-max pe-warn-series-max pe-error-series-max cluster-delay dc-deadtime batch-limit \
    shutdown-escalation cluster-recheck-interval transition-delay crmd-transition-delay election-timeout load-threshold \
    join-integration-timeout join-finalization-timeout migration-limit node-action-limit cluster-ipc-limit \
    concurrent-fencing stonith-max-attempts fencing-max-attempts node-pending-timeout fence-reaction fencing-reaction \
    priority-fencing-delay node-health-red node-health-yellow node-health-green node-health-base transition-idle-timeout \
    crmd-integration-timeout crmd-finalization-timeout";

/// The properties that other sections depend on.
#[derive(Default)]
pub struct Properties {
    pub is_fencing_off: bool,
    /// Whether resources run only on nodes that a location constraint names.
    pub is_opt_in: bool,
    pub uses_utilization: bool,
    pub fenced_nodes_stay_off: bool,
    pub fence_timeout: Option<Duration>,
    /// The reason why all services are commented out.
    pub inactive: Option<String>,
}

impl<'a> Converter<'a> {
    pub(super) fn read_properties(&mut self, configuration: &'a Element) {
        let pairs = self.section_pairs(configuration, "crm_config", "cluster_property_set");
        self.properties.inactive.clone_from(&pairs.fault);
        for (name, value, pair) in pairs.iter() {
            match (name, &self.cluster.name) {
                ("cluster-name", Some(known)) if *known != normalize(value) => {
                    pair.change("corosync.conf names the cluster")
                }
                ("cluster-name", _) => mark_name(pair, "cluster", value, self.cluster.name.insert(normalize(value))),
                _ if name.ends_with("_REPL_INFO") => self.primary_records.push((pair, name)),
                _ => self.properties.read(name, value, pair),
            }
        }
    }

    /// Marks the properties in which resource agents have recorded their primaries. Needs the names of the services.
    pub(super) fn mark_primary_records(&self) {
        for (pair, name) in &self.primary_records {
            pair.refuse(format!(
                "it names the last primary, which may have the most data: before the first start, put that node in promoted.preferred, and run `quorate attribute set {} VALUE`",
                self.attribute_name(name)
            ));
        }
    }
}

impl Properties {
    fn read(&mut self, name: &str, value: &str, pair: &Element) {
        let name = if is_listed(TUNING, name) { name.to_owned() } else { name.replace("stonith-", "fencing-") };
        match (name.as_str(), boolean(value), value) {
            ("fencing-enabled", Some(true), _) => pair.take("fencing = \"required\" in the services"),
            ("fencing-enabled", Some(false), _) => {
                self.is_fencing_off = true;
                pair.change("no service sets fencing; storage gets it by default if you apply fencing.toml");
            }
            ("fencing-action", _, "reboot" | "off" | "poweroff") => {
                self.fenced_nodes_stay_off = value != "reboot";
                pair.take("power_on in the devices");
            }
            ("fencing-timeout", ..) => self.fence_timeout = fencing::timeout(value, pair),
            ("symmetric-cluster", Some(is_symmetric), _) => {
                self.is_opt_in = !is_symmetric;
                pair.take("the placement of the services");
            }
            ("maintenance-mode" | "stop-all-resources", Some(true), _) => {
                self.inactive = Some(format!("the cluster property {name} is set"));
                pair.change("all services are commented out");
            }
            (
                "maintenance-mode" | "stop-all-resources" | "enable-acl" | "have-watchdog" | "shutdown-lock",
                Some(false),
                _,
            )
            | (
                "startup-fencing" | "enable-startup-probes" | "stop-orphan-resources" | "stop-orphan-actions",
                Some(true),
                _,
            )
            | ("stop-removed-resources" | "cancel-removed-actions", Some(true), _)
            | ("fencing-watchdog-timeout", _, "0" | "0s")
            | ("no-quorum-policy", _, "stop")
            | ("placement-strategy", _, "default")
            | ("node-health-strategy", _, "none") => pair.take("Quorate does the same"),
            ("no-quorum-policy", _, "ignore") => pair.refuse("services stop without quorum: two nodes need a witness"),
            ("no-quorum-policy", _, "freeze" | "demote" | "suicide" | "fence") => {
                pair.change("services stop without quorum")
            }
            ("startup-fencing", Some(false), _) => pair.change("only nodes that ran a service with fencing are fenced"),
            ("enable-startup-probes", Some(false), _) => {
                pair.change("Quorate probes, unless a service has probe = false")
            }
            ("start-failure-is-fatal", Some(_), _) => pair.change("a failed start counts towards restart.tries"),
            ("have-watchdog" | "fencing-watchdog-timeout", ..) => {
                pair.refuse("SBD is not imported: add a fence device with the key watchdog");
            }
            ("enable-acl", ..) => pair.refuse("write access rules with `quorate access`"),
            ("shutdown-lock" | "shutdown-lock-limit", ..) => pair.refuse("use `quorate maintenance` for a reboot"),
            ("placement-strategy", ..) => {
                self.uses_utilization = true;
                pair.refuse("placement knows no capacities");
            }
            ("node-health-strategy", ..) => pair.refuse("placement knows no health attributes"),
            ("fencing-enabled" | "symmetric-cluster" | "maintenance-mode" | "stop-all-resources", ..) => {
                refuse_value(pair);
                self.inactive = Some(refused(pair));
            }
            ("is-managed-default", ..) => {
                pair.refuse("this is obsolete: set is-managed in rsc_defaults");
                self.inactive = Some(refused(pair));
            }
            (name, ..) if is_listed(BOOKKEEPING, name) => pair.change("not needed: Pacemaker's bookkeeping"),
            (name, ..) if is_listed(TUNING, name) => pair.change("not needed: it tunes Pacemaker itself"),
            _ => pair.refuse("Quorate has no such cluster property, or not this value"),
        }
    }
}
