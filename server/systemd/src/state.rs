//! The state of a systemd unit: parsed from its D-Bus properties, and described for users.

use std::{collections::HashMap, path::PathBuf};

use zbus::{OwnedVariant, Variant};

/// The properties of a D-Bus object.
pub(crate) type Properties = HashMap<String, OwnedVariant>;

/// The state of a unit.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(crate) struct UnitState {
    /// `loaded`, `negated-result`, `masked`, `bad-setting`, `error`, ...
    pub load: String,
    /// The reason why it cannot be loaded.
    pub load_error: String,
    /// `enabled`, `disabled`, `static`, ...
    pub file: String,
    /// `active`, `inactive`, `failed`, `activating`, ...
    pub active: String,
    /// The sub-state, which depends on the type of the unit: `running`, `auto-restart`, ...
    pub sub: String,
    /// Its primary name. It may also have aliases.
    pub id: String,
    /// Whether it has a queued job, which may be waiting for another unit.
    pub queued: bool,
    /// The condition in its file that prevented its last start, if any.
    pub unmet_condition: Option<String>,
    /// The units that start before it.
    pub after: Vec<String>,
    /// The units that must end with it: those with `PartOf=` or `BindsTo=` on it, and those that it triggers.
    pub parts: Vec<String>,
    /// The units that its start pulls in.
    pub wants: Vec<String>,
    /// The units that it may start later.
    pub triggers: Vec<String>,
    /// The sockets, timers, paths and automounts that may start it.
    pub triggered_by: Vec<String>,
}

/// The outcome of a unit's last run.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(crate) struct Outcome {
    /// `success`, `exit-code`, `signal`, `timeout`, ...
    pub result: String,
    /// The exit status of the main process of a service: `si_code` and `si_status` of `SIGCHLD`.
    pub code: i32,
    pub status: i32,
    /// Whether it is a service with `Type=oneshot` or `RemainAfterExit=`. Its work is not a process, so only its stop
    /// command ends that work.
    pub is_oneshot: bool,
    /// Whether it has `RemainAfterExit=`.
    pub remains_active: bool,
    /// Whether a stop command has exited with an error that counts.
    pub has_stop_error: bool,
    /// Whether a start command may have done its work, and only `ExecStop=` undoes that. systemd does not run it after a failed start.
    pub needs_stop: bool,
    /// Whether an earlier stop command may have failed. systemd forgets the results of commands at a reload and at the next start.
    pub may_hide_stop_error: bool,
    /// Whether it is a mount whose stop succeeds while the file system is still in use.
    pub unmounts_lazily: bool,
}

/// The settings of a mount unit.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Mount {
    /// Its `What=`; empty for an unknown unit.
    pub device: String,
    /// Its `Type=`.
    pub kind: String,
    /// Its `Where=`.
    pub folder: PathBuf,
}

impl UnitState {
    pub(crate) fn of(properties: &Properties) -> Self {
        let load_error = match properties.get("LoadError").map(|value| &**value) {
            // The name of an error, and its message.
            Some(Variant::Structure(error)) => error.fields().get(1).map(string).unwrap_or_default(),
            _ => String::new(),
        };
        let units =
            |names: &[&str]| names.iter().flat_map(|name| list_property(properties, name)).map(string).collect();
        Self {
            load: string_property(properties, "LoadState"),
            load_error,
            after: units(&["After"]),
            parts: units(&["ConsistsOf", "BoundBy", "PropagatesStopTo", "Triggers"]),
            wants: units(&["Wants", "Requires", "BindsTo", "Upholds"]),
            triggers: units(&["Triggers", "OnFailure", "OnSuccess"]),
            triggered_by: units(&["TriggeredBy"]),
            file: string_property(properties, "UnitFileState"),
            active: string_property(properties, "ActiveState"),
            sub: string_property(properties, "SubState"),
            id: string_property(properties, "Id"),
            queued: is_queued(properties),
            unmet_condition: unmet_condition(properties),
        }
    }

    /// Whether the unit is active.
    pub(crate) fn is_up(&self) -> bool {
        matches!(self.active.as_str(), "active" | "reloading" | "refreshing")
    }

    /// Whether the unit has ended, and has no queued job.
    pub(crate) fn is_down(&self) -> bool {
        matches!(self.active.as_str(), "inactive" | "failed") && !self.queued
    }

    /// Returns whether it is active without processes, and systemd no longer knows how to stop it.
    pub(crate) fn has_lost_its_file(&self) -> bool {
        self.load != "loaded" && self.sub == "exited"
    }

    /// Whether systemd starts it by itself when the machine starts.
    pub(crate) fn is_enabled(&self) -> bool {
        self.file.starts_with("enabled")
    }

    /// Describes the state of a unit that should be active.
    pub(crate) fn describe(&self, unit: &str, outcome: &Outcome) -> String {
        match self.active.as_str() {
            "failed" => format!("{unit} failed: {}", outcome.describe()),
            "activating" if self.sub.starts_with("auto-restart") => {
                format!("{unit} failed, and systemd starts it again by itself: {}", outcome.describe())
            }
            "inactive" if self.queued => format!("{unit} waits for another unit"),
            "inactive" => format!("{unit} is inactive: the unit ended by itself, or was stopped outside Quorate"),
            active => format!("{unit} is {active} ({})", self.sub),
        }
    }
}

impl Outcome {
    pub(crate) fn of(properties: &Properties) -> Self {
        let number = |name: &str| match properties.get(name).map(|value| &**value) {
            Some(Variant::I32(number)) => *number,
            _ => 0,
        };
        let value = |name: &str| properties.get(name).map(|value| &**value);
        let remains_active = matches!(value("RemainAfterExit"), Some(Variant::Bool(true)));
        let is_oneshot = remains_active || string_property(properties, "Type") == "oneshot";
        let main_end =
            if let Some(Variant::U64(time @ 1..)) = value("ExecMainExitTimestampMonotonic") { *time } else { u64::MAX };
        // After a crash, `ExecStop=` usually fails because there is nothing left to stop.
        // The kill of a daemon does the work of its `ExecStop=`, unless other commands have prepared something.
        let is_prepared =
            commands(properties, "ExecStartPre").chain(commands(properties, "ExecStartPost")).next().is_some();
        let has_stop_error = failed_commands(properties, "ExecStop", is_prepared).any(|start| start < main_end)
            || failed_commands(properties, "ExecStopPost", true).next().is_some();
        let has_worked = |command: Command| matches!(command.exit, (1, 0) | (2.., _));
        let needs_stop = commands(properties, "ExecStartPre").chain(commands(properties, "ExecStart")).any(has_worked)
            && commands(properties, "ExecStop").next().is_some()
            && commands(properties, "ExecStopPost").next().is_none();
        let (code, status) = (number("ExecMainCode"), number("ExecMainStatus"));
        let result = string_property(properties, "Result");
        let stop_commands = || commands(properties, "ExecStop").chain(commands(properties, "ExecStopPost"));
        let has_other_cause = result != "exit-code" || matches!((code, status), (1, 1..));
        let may_hide_stop_error = stop_commands().next().is_some()
            && (remains_active || !has_other_cause && stop_commands().all(|command| command.start == 0));
        let unmounts_lazily = matches!(value("LazyUnmount"), Some(Variant::Bool(true)));
        Self {
            result,
            may_hide_stop_error,
            unmounts_lazily,
            code,
            status,
            is_oneshot,
            remains_active,
            has_stop_error,
            needs_stop,
        }
    }

    /// Returns whether a failed service may have left something other than a process, in this run or an earlier one.
    pub(crate) fn is_suspect(&self) -> bool {
        self.may_have_remains() || self.may_hide_stop_error
    }

    /// Returns whether the last run of a failed service may have left something other than a process.
    pub(crate) fn may_have_remains(&self) -> bool {
        self.has_stop_error || self.is_oneshot && (self.needs_stop || (self.code, self.status) == (1, 0))
    }

    fn describe(&self) -> String {
        let result = if self.result.is_empty() { "no reason is known" } else { &self.result };
        match (self.code, self.status) {
            // CLD_EXITED, CLD_KILLED, CLD_DUMPED.
            (1, status) => format!("{result} (its main process exited with {status})"),
            (2 | 3, signal) => format!("{result} (its main process ended by signal {signal})"),
            _ => result.to_owned(),
        }
    }
}

/// Whether the unit has a job. The property has the job's number and path, and the number 0 means none.
fn is_queued(properties: &Properties) -> bool {
    match properties.get("Job").map(|value| &**value) {
        Some(Variant::Structure(job)) => job.fields().first().is_some_and(|id| !matches!(id, Variant::U32(0))),
        _ => false,
    }
}

/// Returns the condition that was not met. The fields of a condition are its kind, whether one of several is enough,
/// whether it is negated, its parameter, and its result, which is negative if it was not met.
fn unmet_condition(properties: &Properties) -> Option<String> {
    if !matches!(properties.get("ConditionResult").map(|value| &**value), Some(Variant::Bool(false))) {
        return None;
    }
    let Some(Variant::Array(conditions)) = properties.get("Conditions").map(|value| &**value) else { return None };
    // Before the first attempt to start the unit, the result is also false, but no condition was evaluated.
    conditions.iter().find_map(|condition| {
        let Variant::Structure(condition) = condition else { return None };
        let [kind, _, Variant::Bool(negated), parameter, Variant::I32(..0)] = condition.fields() else { return None };
        Some(format!("{}={}{}", string(kind), if *negated { "!" } else { "" }, string(parameter)))
    })
}

/// The last run of a command of a service.
struct Command {
    /// Whether it has the prefix `-`.
    may_fail: bool,
    /// Its monotonic start time.
    start: u64,
    /// Its `si_code` and `si_status`.
    exit: (i32, i32),
}

fn commands(properties: &Properties, name: &str) -> impl Iterator<Item = Command> {
    list_property(properties, name).into_iter().filter_map(|command| {
        let Variant::Structure(command) = command else { return None };
        // Path, arguments, prefix, two start times, two end times, pid, `si_code` and `si_status`.
        let [_, _, Variant::Bool(may_fail), _, Variant::U64(start), .., Variant::I32(code), Variant::I32(status)] =
            command.fields()
        else {
            return None;
        };
        Some(Command { may_fail: *may_fail, start: *start, exit: (*code, *status) })
    })
}

/// Returns the start times of the commands that have exited with an error that counts, or that a signal has ended.
fn failed_commands(properties: &Properties, name: &str, counts_signal: bool) -> impl Iterator<Item = u64> {
    let has_failed = move |command: &Command| {
        matches!(command.exit, (1, 1..)) || counts_signal && matches!(command.exit, (2 | 3, _))
    };
    commands(properties, name)
        .filter(move |command| !command.may_fail && has_failed(command))
        .map(|command| command.start)
}

fn list_property<'a>(properties: &'a Properties, name: &str) -> Vec<&'a Variant<'static>> {
    match properties.get(name).map(|value| &**value) {
        Some(Variant::Array(items)) => items.iter().collect(),
        _ => Vec::new(),
    }
}

pub(crate) fn string_property(properties: &Properties, name: &str) -> String {
    properties.get(name).map(|value| string(value)).unwrap_or_default()
}

fn string(value: &Variant<'_>) -> String {
    match value {
        Variant::Str(text) => text.to_string(),
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use zbus::{ObjectPath, Structure};

    use super::*;

    fn state(active: &str, sub: &str) -> UnitState {
        UnitState { active: active.to_owned(), sub: sub.to_owned(), ..UnitState::default() }
    }

    #[test]
    fn inactive_unit_is_described_with_reason() {
        let describe = |active: &str, sub: &str, result: &str, code, status| {
            let outcome = Outcome { result: result.to_owned(), code, status, ..Outcome::default() };
            state(active, sub).describe("a.service", &outcome)
        };
        assert_eq!(
            describe("failed", "failed", "exit-code", 1, 3),
            "a.service failed: exit-code (its main process exited with 3)"
        );
        assert_eq!(
            describe("activating", "auto-restart", "signal", 2, 9),
            "a.service failed, and systemd starts it again by itself: signal (its main process ended by signal 9)"
        );
        assert_eq!(describe("failed", "failed", "resources", 0, 0), "a.service failed: resources");
        assert_eq!(
            describe("deactivating", "stop-sigterm", "success", 0, 0),
            "a.service is deactivating (stop-sigterm)"
        );
    }

    #[test]
    fn unit_with_queued_job_is_not_down() {
        let parse = |number: u32| {
            let job = Variant::Structure(Structure::from((number, ObjectPath::from_static_str("/").unwrap())));
            let active = Variant::from("inactive");
            let properties = [("ActiveState", active), ("Job", job)];
            UnitState::of(&properties.map(|(name, value)| (name.to_owned(), value.try_into().unwrap())).into())
        };
        assert!(parse(0).is_down());
        assert!(!parse(7).is_down() && !parse(7).is_up());
    }

    #[test]
    fn unmet_condition_is_named() {
        let parse = |met: bool, result: i32| {
            let conditions = vec![("ConditionPathExists", false, true, "/run/a", result)];
            let properties = [("ConditionResult", Variant::from(met)), ("Conditions", Variant::from(conditions))];
            UnitState::of(&properties.map(|(name, value)| (name.to_owned(), value.try_into().unwrap())).into())
                .unmet_condition
        };
        assert_eq!(parse(false, -1).as_deref(), Some("ConditionPathExists=!/run/a"));
        assert_eq!((parse(true, 1), parse(false, 0)), (None, None));
    }

    #[test]
    fn transitional_state_is_neither_up_nor_down() {
        assert!(state("active", "running").is_up() && state("reloading", "reload").is_up());
        assert!(state("inactive", "dead").is_down() && state("failed", "failed").is_down());
        for active in ["activating", "deactivating", "maintenance", ""] {
            assert!(!state(active, "").is_up() && !state(active, "").is_down(), "{active}");
        }
    }
}
