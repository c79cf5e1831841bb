//! Converts the operations of a primitive to time limits and a health check.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::defaults::Subject;
use super::pairs::Pairs;
use super::primitive::Primitive;
use super::values::{Role, boolean, duration, refuse_value, role};
use super::{Converter, is_listed, refused};
use crate::model::{Fencing, Kind, Service};
use crate::tree::{Element, Mark};

/// The actions that have a time limit in a service. The last two need a role.
const ACTIONS: [&str; 5] = ["start", "stop", "monitor", "promote", "demote"];
const UNUSED_ACTIONS: &str =
    "reload reload-agent migrate migrate_to migrate_from meta-data validate-all methods status recover usage";
const MIN_TIME: Duration = Duration::from_millis(100);
const MAX_TIME: Duration = Duration::from_secs(3600);
/// Pacemaker's time limit of an action. It ignores the advice in the metadata of an agent.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(20);

/// The settings of an operation by name, from its attributes, its meta attributes and the defaults.
type Settings<'a> = BTreeMap<&'a str, (&'a str, &'a Mark)>;

/// An action as Pacemaker runs it.
#[derive(Clone, Copy)]
struct Call<'a> {
    action: &'static str,
    interval: Duration,
    /// The operation that configures it.
    op: Option<&'a Element>,
}

impl Call<'_> {
    fn is_probe(&self) -> bool {
        self.action == "monitor" && self.interval.is_zero()
    }
}

impl<'a> Converter<'a> {
    /// Returns the reason why the operations are not fully converted, if there is one.
    pub(super) fn read_operations(&self, from: &Primitive<'a>, to: &mut Service) -> Option<String> {
        let (lists, operations) = self.operations(from);
        let calls = calls(&operations, to.promoted.is_some());
        to.can_be_promoted = operations.iter().any(|op| op.peek("name") == Some("promote"));
        to.interval = read_intervals(&calls);
        if to.interval.is_none() {
            from.element.implied("monitor").change("Quorate monitors each resource, and restarts one that has failed");
        }
        let (mut fault, mut timeouts) = (None, Vec::new());
        for call in calls {
            let own = |tag| call.op.map(|op| self.pairs(op, tag)).unwrap_or_default();
            let (mut meta, parameters) = (own("meta_attributes"), own("instance_attributes"));
            // A probe without a time limit of its own has that of the monitor.
            let follows_monitor = call.is_probe()
                && to.interval.is_some()
                && call.op.and_then(|op| op.peek("timeout")).or(meta.get("timeout")).is_none();
            meta.inherit(
                &self.defaults(Subject { agent: from.agent(), operation: Some((call.action, call.interval)) }),
            );
            let mut settings = settings(call.op, &meta);
            match settings.remove("timeout") {
                timeout if follows_monitor => timeout.into_iter().for_each(|(_, mark)| mark.take_unused(OVERRIDDEN)),
                timeout => timeouts.push((call.action, read_timeout(timeout), timeout.map(|(_, mark)| mark))),
            }
            read_settings(call, &settings, to);
            read_parameters(call.action, &parameters, to);
            fault = fault.or_else(|| meta.refusal()).or_else(|| parameters.refusal());
        }
        set_timeouts(&timeouts, to);
        fault.or_else(|| lists.into_iter().find(|list| !list.is_all_accepted()).map(refused))
    }

    /// Returns the lists of operations, and the operations that count: those of the primitive, then those of its template.
    fn operations(&self, from: &Primitive<'a>) -> (Vec<&'a Element>, Vec<&'a Element>) {
        let key = |op: &'a Element| {
            (
                op.read("name"),
                op.peek("role").and_then(role).filter(|role| matches!(role, Role::Promoted | Role::Stopped)),
            )
        };
        let (mut lists, mut operations) = (Vec::new(), Vec::<&Element>::new());
        for element in [from.element].into_iter().chain(from.template) {
            let taken: BTreeSet<_> = operations.iter().map(|op| key(op)).collect();
            for list in element.all("operations").filter_map(|list| self.resolve(list)) {
                list.take("its parts are listed");
                lists.push(list);
                for op in list.all("op").take(if self.spend(20 * list.size()) { usize::MAX } else { 0 }) {
                    if taken.contains(&key(op)) {
                        op.change_all("a resource replaces this operation of its template");
                    } else {
                        operations.push(op);
                    }
                }
            }
        }
        (lists, operations)
    }
}

const OVERRIDDEN: &str = "no effect: another value has precedence";

/// Returns the calls of the actions that a service has, and marks the other operations.
fn calls<'a>(operations: &[&'a Element], has_role: bool) -> Vec<Call<'a>> {
    let actions = &ACTIONS[..if has_role { 5 } else { 3 }];
    let (mut calls, mut disabled) = (BTreeMap::new(), Vec::new());
    for &op in operations {
        let (name, interval) =
            (op.peek("name").unwrap_or_default(), op.read("interval").map_or(Some(Duration::ZERO), duration));
        match (actions.iter().find(|action| **action == name), interval) {
            (None, _) if name == "notify" => op.change_all("its time limit comes from the metadata of the agent"),
            (None, _) if is_listed(UNUSED_ACTIONS, name) || ACTIONS.contains(&name) => {
                op.change_all("not needed: Quorate never calls this action");
            }
            (None, _) => op.refuse("Quorate has no such action"),
            _ if op.all("meta_attributes").count() > 1 => {
                op.refuse("versions of Pacemaker differ in which of its sets of meta attributes wins: keep one");
            }
            (Some(_), None) => op.refuse("the interval is invalid"),
            (Some(_), Some(interval)) if name != "monitor" && !interval.is_zero() => op.refuse("only monitor recurs"),
            (Some(_), Some(interval)) if !interval.is_zero() && op.peek("enabled").and_then(boolean) == Some(false) => {
                op.change_all("not needed: the operation is disabled");
                disabled.push(op);
            }
            _ if op.peek("role").and_then(role) == Some(Role::Stopped) => {
                op.change_all("other nodes probe the resource only when their agent starts");
            }
            (Some(&action), Some(interval)) if calls.contains_key(&(action, interval)) => {
                op.change_all("not needed: an earlier operation has the same name and interval");
            }
            (Some(&action), Some(interval)) => {
                op.take("the times of this action");
                calls.insert((action, interval), Some(op));
            }
        }
    }
    if calls.keys().all(|(_, interval)| interval.is_zero()) {
        disabled.into_iter().for_each(|op| op.refuse("the monitor cannot be switched off"));
    }
    for &action in actions {
        calls.entry((action, Duration::ZERO)).or_insert(None);
    }
    calls.into_iter().map(|((action, interval), op)| Call { action, interval, op }).collect()
}

fn settings<'a>(op: Option<&'a Element>, meta: &Pairs<'a>) -> Settings<'a> {
    let mut settings: Settings = meta.iter().map(|(name, value, pair)| (name, (value, &pair.mark))).collect();
    for attribute in op.iter().flat_map(|op| &op.attributes) {
        if let Some((_, mark)) = settings.insert(&attribute.name, (&attribute.value, &attribute.mark)) {
            mark.take_unused(OVERRIDDEN);
        }
    }
    settings
}

/// Returns the interval of the health check, if a monitor recurs.
fn read_intervals(calls: &[Call]) -> Option<Duration> {
    let recurring = || calls.iter().filter(|call| !call.interval.is_zero());
    let shortest = recurring().map(|call| call.interval).min()?.clamp(MIN_TIME, MAX_TIME);
    for (call, mark) in recurring().filter_map(|call| Some((call, call.op?.attribute("interval")?))) {
        if call.interval == shortest {
            mark.take("health.interval");
        } else {
            mark.change("health.interval is the shortest interval of all monitors, from 100 ms to 1 h");
        }
    }
    Some(shortest)
}

fn read_timeout(setting: Option<(&str, &Mark)>) -> Duration {
    let Some((value, mark)) = setting else { return DEFAULT_TIMEOUT };
    // Pacemaker reads ISO 8601 in intervals, but ignores it here.
    let time = duration(value).filter(|time| (MIN_TIME..=MAX_TIME).contains(time) && !value.contains(['P', 'p']));
    time.map_or_else(|| refuse_value(mark), |_| mark.take("the time limit of the action"));
    time.unwrap_or(DEFAULT_TIMEOUT)
}

fn set_timeouts(timeouts: &[(&'static str, Duration, Option<&Mark>)], to: &mut Service) {
    for &(action, time, _) in timeouts {
        to.timeouts.entry(action).and_modify(|longest| *longest = time.max(*longest)).or_insert(time);
    }
    for (action, time, mark) in timeouts.iter().filter_map(|&(action, time, mark)| Some((action, time, mark?))) {
        if action == "monitor" && matches!(to.kind, Kind::Systemd(_)) {
            mark.change("not needed for monitor: systemd reports the state of a unit");
        } else if to.timeouts[action] != time {
            mark.change("monitor_timeout is the longest time limit of all monitors and the probe");
        }
    }
}

fn read_settings(call: Call, settings: &Settings, to: &mut Service) {
    let action = call.action;
    for (&name, &(value, mark)) in settings {
        match name {
            "name" | "interval" => mark.take_unused("no effect: only an operation itself sets this"),
            "start-delay" if duration(value) == Some(Duration::ZERO) => mark.take("none"),
            "start-delay" | "interval-origin" if action == "monitor" => mark.change("monitor begins after the start"),
            "role" => mark.change("one monitor checks all roles"),
            "enabled" if boolean(value) == Some(true) => mark.take("Quorate does the same"),
            "enabled" if call.interval.is_zero() => mark.take("no effect: only a monitor that recurs can be disabled"),
            "record-pending" | "description" => mark.change("not needed: it only affects the display"),
            "depth" => mark.change(DEPTH),
            "on-fail" => read_failure_policy(action, value, mark, to),
            _ => mark.refuse("Quorate has no such setting of an action"),
        }
    }
}

const DEPTH: &str = "not needed: it has no effect in Pacemaker, since agents read OCF_CHECK_LEVEL";

fn read_parameters(action: &str, parameters: &Pairs, to: &mut Service) {
    for (name, value, pair) in parameters.iter() {
        match (name, value.parse::<u8>()) {
            ("depth", Ok(_)) => pair.change(DEPTH),
            ("OCF_CHECK_LEVEL", Ok(level)) if action == "monitor" => {
                let highest = to.parameters.plain.entry(name.to_owned()).or_default();
                *highest = highest.parse().unwrap_or(0).max(level).to_string();
                pair.change("a parameter: each monitor has the highest level");
            }
            _ => pair.refuse("all actions have the same parameters"),
        }
    }
}

fn read_failure_policy(action: &str, value: &str, mark: &Mark, to: &mut Service) {
    match (action, value) {
        ("stop", "fence") if to.fencing == Fencing::Required => mark.take("fence_on_stop_failure"),
        ("stop", "block" | "fence" | "restart") => {
            to.blocks_on_stop_failure = true;
            mark.change("the stop is repeated, and the service starts nowhere else meanwhile");
        }
        (_, "restart") => mark.take("Quorate does the same"),
        ("promote", "demote") => mark.take("a failed promotion leads to demote"),
        _ => mark.refuse("a failed action always leads to a restart or a move"),
    }
}
