//! Converts the operations of a primitive to time limits and a health check.

use std::collections::BTreeMap;
use std::time::Duration;

use super::primitive::Primitive;
use super::values::{boolean, duration, refuse_value};
use super::{Converter, is_listed, refused};
use crate::model::{Kind, Service};
use crate::tree::{Element, Mark};

/// The actions that have a time limit in a service.
const ACTIONS: [&str; 5] = ["start", "stop", "monitor", "promote", "demote"];
const UNUSED_ACTIONS: &str = "reload reload-agent migrate_to migrate_from meta-data validate-all methods status";
const MIN_TIME: Duration = Duration::from_millis(100);
const MAX_TIME: Duration = Duration::from_secs(3600);

/// The settings of an operation by name, from its attributes and its meta attributes.
type Settings<'a> = BTreeMap<&'a str, (&'a str, &'a Mark)>;

impl<'a> Converter<'a> {
    /// Returns the reason why the operations are not fully converted, if there is one.
    pub(super) fn read_operations(&self, from: &Primitive<'a>, to: &mut Service) -> Option<String> {
        let defaults = &self.operation_defaults;
        let mut operations: BTreeMap<_, Vec<&Element>> = BTreeMap::new();
        let mut lists = Vec::new();
        for element in from.elements() {
            let mut own: BTreeMap<_, Vec<_>> = BTreeMap::new();
            for list in element.all("operations").filter_map(|list| self.resolve(list)) {
                if !self.spend(list.size().saturating_mul(20 + defaults.cost())) {
                    return None;
                }
                list.take("its parts are listed");
                lists.push(list);
                list.all("op").for_each(|op| own.entry((op.read("name"), op.peek("role"))).or_default().push(op));
            }
            let replaced = own.into_iter().filter_map(|(key, ops)| operations.insert(key, ops));
            replaced.flatten().for_each(|op| op.change_all("a resource replaces this operation of its template"));
        }
        let defaults_as_settings = || defaults.iter().map(|(name, value, pair)| (name, (value, &pair.mark))).collect();
        for action in ACTIONS.into_iter().filter(|_| self.spend(defaults.cost())) {
            if !operations.keys().any(|(name, _)| *name == Some(action)) {
                read_settings(action, &defaults_as_settings(), to);
            }
        }
        let mut fault = None;
        for op in operations.into_values().flatten() {
            fault = fault.or(self.read_operation(op, defaults_as_settings(), to));
        }
        let is_refused = |list: &&Element| !list.is_all_accepted();
        defaults.iter().for_each(|(.., pair)| pair.take_unused("no effect: another value has precedence"));
        fault.or_else(|| lists.into_iter().find(is_refused).map(refused)).or_else(|| defaults.refusal())
    }

    fn read_operation(&self, op: &'a Element, mut settings: Settings<'a>, to: &mut Service) -> Option<String> {
        let name = op.peek("name").unwrap_or_default();
        let Some(action) = ACTIONS.into_iter().find(|action| *action == name) else {
            match name {
                "notify" => op.change_all("its time limit comes from the metadata of the agent"),
                _ if is_listed(UNUSED_ACTIONS, name) => op.change_all("not needed: Quorate never calls this action"),
                _ => op.refuse("Quorate has no such action"),
            }
            return None;
        };
        let (meta, parameters) = (self.pairs(op, "meta_attributes"), self.pairs(op, "instance_attributes"));
        let attributes = op.attributes.iter().map(|from| (from.name.as_str(), (from.value.as_str(), &from.mark)));
        for (name, setting) in meta.iter().map(|(name, value, pair)| (name, (value, &pair.mark))).chain(attributes) {
            if let Some((_, mark)) = settings.insert(name, setting) {
                mark.take_unused("no effect: another value has precedence");
            }
        }
        let is_probe = action == "monitor" && op.peek("interval").and_then(duration) == Some(Duration::ZERO);
        if settings.get("enabled").and_then(|(value, _)| boolean(value)) == Some(false) {
            op.change_all("the operation is disabled, so the defaults of Quorate apply; it always monitors");
            return None;
        }
        op.take(if is_probe { "probes share the time limit of monitor" } else { "the times of this action" });
        read_settings(action, &settings, to);
        for (name, value, pair) in parameters.iter() {
            if name == "OCF_CHECK_LEVEL" && action == "monitor" && value.parse::<u8>().is_ok() {
                let level = to.parameters.plain.entry(name.to_owned()).or_default();
                *level = level.parse::<u8>().ok().max(value.parse().ok()).unwrap_or(0).to_string();
                pair.change("a parameter: each monitor has the highest level");
            } else {
                pair.refuse("all actions have the same parameters");
            }
        }
        meta.refusal().or_else(|| parameters.refusal())
    }
}

fn read_settings(action: &'static str, settings: &Settings, to: &mut Service) {
    for (&name, &(value, mark)) in settings {
        match (name, duration(value)) {
            ("name", _) => {}
            ("timeout", Some(time)) if (MIN_TIME..=MAX_TIME).contains(&time) => read_timeout(action, time, mark, to),
            ("interval" | "start-delay", Some(Duration::ZERO)) => mark.take("none"),
            ("interval", Some(time)) if action == "monitor" => {
                let allowed = time.clamp(MIN_TIME, MAX_TIME);
                mark.take("health.interval");
                if allowed != time || to.interval.is_some_and(|other| other != time) {
                    mark.change("health.interval is the shortest interval of all monitors, from 100 ms to 1 h");
                }
                to.interval = Some(to.interval.map_or(allowed, |other| other.min(allowed)));
            }
            ("timeout" | "interval", _) => refuse_value(mark),
            ("start-delay" | "interval-origin", _) if action == "monitor" => {
                mark.change("monitor begins after the start")
            }
            ("role", _) => mark.change("one monitor checks all roles"),
            ("enabled", _) if boolean(value) == Some(true) => mark.take("Quorate does the same"),
            ("record-pending" | "description", _) => mark.change("not needed: it only affects the display"),
            ("on-fail", _) => read_failure_policy(action, value, mark, to),
            _ => mark.refuse("Quorate has no such setting of an action"),
        }
    }
}

fn read_timeout(action: &'static str, time: Duration, mark: &Mark, to: &mut Service) {
    let longest = to.timeouts.entry(action).or_insert(time);
    mark.take("the time limit of the action");
    if action == "monitor" && matches!(to.kind, Kind::Systemd(_)) {
        mark.change("not needed for monitor: systemd reports the state of a unit");
    } else if *longest != time {
        mark.change("the action has the longest of its time limits");
    }
    *longest = time.max(*longest);
}

fn read_failure_policy(action: &str, value: &str, mark: &Mark, to: &mut Service) {
    match (action, value) {
        ("stop", "fence") if to.requires_fencing => mark.take("fence_on_stop_failure"),
        ("stop", "block" | "fence" | "restart") => {
            to.blocks_on_stop_failure = true;
            mark.change("the stop is repeated, and the service starts nowhere else meanwhile");
        }
        (_, "restart") => mark.take("Quorate does the same"),
        ("promote", "demote") => mark.take("a failed promotion leads to demote"),
        _ => mark.refuse("a failed action always leads to a restart or a move"),
    }
}
