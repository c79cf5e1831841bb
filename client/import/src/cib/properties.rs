//! Converts the cluster properties.

use std::time::Duration;

use super::pairs::Pairs;
use super::values::{boolean, refuse_value, version};
use super::{Converter, fencing, is_listed, refused};
use crate::corosync::mark_name;
use crate::names::normalize;
use crate::tree::{Element, Mark};

const BOOKKEEPING: &str = "dc-version cluster-infrastructure last-lrm-refresh expected-quorum-votes";
/// Properties that tune Pacemaker's own work.
const TUNING: &str = "pe-input-series-max pe-warn-series-max pe-error-series-max cluster-delay dc-deadtime batch-limit \
    shutdown-escalation cluster-recheck-interval transition-delay crmd-transition-delay election-timeout load-threshold \
    join-integration-timeout join-finalization-timeout migration-limit node-action-limit cluster-ipc-limit \
    concurrent-fencing fencing-max-attempts node-pending-timeout fencing-reaction \
    priority-fencing-delay node-health-red node-health-yellow node-health-green node-health-base transition-idle-timeout \
    crmd-integration-timeout crmd-finalization-timeout";
/// The properties that Pacemaker has renamed, each with its former name.
const RENAMED: [(&str, &str); 8] = [
    ("fencing-enabled", "stonith-enabled"),
    ("fencing-action", "stonith-action"),
    ("fencing-timeout", "stonith-timeout"),
    ("fencing-watchdog-timeout", "stonith-watchdog-timeout"),
    ("fencing-max-attempts", "stonith-max-attempts"),
    ("fencing-reaction", "fence-reaction"),
    ("stop-removed-resources", "stop-orphan-resources"),
    ("cancel-removed-actions", "stop-orphan-actions"),
];
/// The first version that knows the new names.
const RENAMING_VERSION: [u64; 3] = [3, 0, 2];
/// The defaults of Pacemaker that shape the services.
const DEFAULTS: [(&str, &str); 3] =
    [("stonith-enabled", "true"), ("no-quorum-policy", "stop"), ("start-failure-is-fatal", "true")];
/// The risk of a service without fencing.
pub const UNFENCED: &str = "fencing = \"none\", with the risk that a service runs twice: a node that hangs, or fails to \
    stop it, keeps its address or disk while another node takes it";

/// The properties that other sections depend on.
#[derive(Default)]
pub struct Properties {
    pub is_fencing_off: bool,
    /// Whether a failed start counts as one failure, and does not move the resource at once.
    pub repeats_starts: bool,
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
        let mut pairs = self.section_pairs("crm_config", "cluster_property_set", None);
        self.properties.inactive.clone_from(&pairs.fault);
        remove_ignored_names(&mut pairs);
        let has_resources = configuration.all("resources").any(|section| !section.children.is_empty());
        for (name, value) in DEFAULTS.into_iter().filter(|_| has_resources) {
            if pairs.get(name).or(pairs.get(present_name(name))).is_none() {
                self.properties.read(name, value, &configuration.implied(name));
            }
        }
        for (name, value, pair) in pairs.iter() {
            match (name, &self.cluster.name) {
                ("cluster-name", Some(known)) if *known != normalize(value) => {
                    pair.change("corosync.conf names the cluster")
                }
                ("cluster-name", _) => mark_name(pair, "cluster", value, self.cluster.name.insert(normalize(value))),
                _ if name.ends_with("_REPL_INFO") => self.primary_records.push((pair, name)),
                _ if self.properties.read(name, value, pair) => {}
                _ => self.properties.inactive = Some(refused(pair)),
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

fn present_name(name: &str) -> &str {
    RENAMED.into_iter().find(|(_, former)| *former == name).map_or(name, |(present, _)| present)
}

/// Removes the name of each renamed property that the version in `dc-version` ignores.
fn remove_ignored_names(pairs: &mut Pairs) {
    let running = pairs.get("dc-version").and_then(|text| version(text.split('-').next()?));
    let is_old = running.is_some_and(|running| running.as_slice() < RENAMING_VERSION.as_slice());
    for (present, former) in RENAMED {
        if is_old && let Some((_, pair)) = pairs.remove(present) {
            pair.take("no effect: the Pacemaker in dc-version does not know this name");
        } else if pairs.get(present).is_some()
            && let Some((_, pair)) = pairs.remove(former)
        {
            pair.take(format!("no effect: {present} has precedence"));
        }
    }
}

impl Properties {
    /// Returns whether services can run with the property.
    fn read(&mut self, name: &str, value: &str, pair: &Mark) -> bool {
        match (present_name(name), boolean(value), value) {
            ("fencing-enabled", Some(true), _) => pair.take("fencing = \"required\" in the services"),
            ("fencing-enabled", Some(false), _) => {
                self.is_fencing_off = true;
                pair.take(UNFENCED);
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
                pair.refuse("a file cannot say this, so all services are commented out");
                return false;
            }
            (
                "maintenance-mode" | "stop-all-resources" | "enable-acl" | "have-watchdog" | "shutdown-lock",
                Some(false),
                _,
            )
            | ("stop-removed-resources" | "cancel-removed-actions", Some(true), _)
            | ("fencing-watchdog-timeout", _, "0" | "0s")
            | ("placement-strategy", _, "default")
            | ("node-health-strategy", _, "none") => pair.take("Quorate does the same"),
            ("no-quorum-policy", _, "ignore") => pair.refuse("services stop without quorum: two nodes need a witness"),
            ("no-quorum-policy", _, "freeze" | "demote") => pair.refuse("all services stop without quorum"),
            ("no-quorum-policy", _, "stop" | "suicide" | "fence") => pair.change(
                "services stop without quorum, within loss_timeout, which is their time limit of stop. A failover \
                 waits that long, so lower it where a kill does no harm",
            ),
            ("startup-fencing", Some(_), _) => pair.change("only nodes that ran a service with fencing are fenced"),
            ("enable-startup-probes", Some(_), _) => pair.change("Quorate probes services with a number of instances"),
            ("start-failure-is-fatal", Some(is_fatal), _) => {
                self.repeats_starts = !is_fatal;
                pair.change("failed starts and other failures count alike, and move a service after restart.tries");
            }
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
                return false;
            }
            ("is-managed-default" | "default-action-timeout" | "default-resource-stickiness", ..) => {
                pair.refuse("this is obsolete: move it to rsc_defaults or op_defaults");
                return false;
            }
            (name, ..) if is_listed(BOOKKEEPING, name) => pair.change("not needed: Pacemaker's bookkeeping"),
            (name, ..) if is_listed(TUNING, name) => pair.change("not needed: it tunes Pacemaker itself"),
            _ => pair.refuse("Quorate has no such cluster property, or not this value"),
        }
        true
    }
}
