//! How a unit stands, in systemd's words and in ours.

use std::collections::HashMap;

use zbus::{OwnedVariant, Variant};

/// The properties of an object.
pub(crate) type Properties = HashMap<String, OwnedVariant>;

/// How a unit stands.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(crate) struct State {
    /// `loaded`, `not-found`, `masked`, `bad-setting`, `error`, ...
    pub load: String,
    /// Why it cannot be loaded.
    pub load_error: String,
    /// `enabled`, `disabled`, `static`, ...
    pub file: String,
    /// `active`, `inactive`, `failed`, `activating`, ...
    pub active: String,
    /// More of that, by the type of the unit: `running`, `auto-restart`, ...
    pub sub: String,
    /// Its own name: it may be known by others, too.
    pub id: String,
    /// Whether something is to be done with it: it may wait for another unit.
    pub queued: bool,
    /// The condition in its file that kept it from being started last, if one did.
    pub unmet: Option<String>,
    /// The units that start before it.
    pub after: Vec<String>,
}

/// How its last run ended.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(crate) struct Outcome {
    /// `success`, `exit-code`, `signal`, `timeout`, ...
    pub result: String,
    /// How the main process of a service ended: `si_code` and `si_status` of `SIGCHLD`.
    pub code: i32,
    pub status: i32,
    /// Whether it is a service with `Type=oneshot`.
    pub is_oneshot: bool,
}

impl State {
    pub(crate) fn of(properties: &Properties) -> Self {
        let load_error = match properties.get("LoadError").map(|value| &**value) {
            // The name of an error, and what it says.
            Some(Variant::Structure(error)) => error.fields().get(1).map(string).unwrap_or_default(),
            _ => String::new(),
        };
        Self {
            load: text(properties, "LoadState"),
            load_error,
            after: match properties.get("After").map(|value| &**value) {
                Some(Variant::Array(units)) => units.iter().map(string).collect(),
                _ => Vec::new(),
            },
            file: text(properties, "UnitFileState"),
            active: text(properties, "ActiveState"),
            sub: text(properties, "SubState"),
            id: text(properties, "Id"),
            queued: is_queued(properties),
            unmet: unmet(properties),
        }
    }

    /// Whether it does its work.
    pub(crate) fn is_up(&self) -> bool {
        matches!(self.active.as_str(), "active" | "reloading" | "refreshing")
    }

    /// Whether it has ended, and systemd does nothing with it by itself.
    pub(crate) fn is_down(&self) -> bool {
        matches!(self.active.as_str(), "inactive" | "failed") && !self.queued
    }

    /// Whether systemd starts it by itself when the machine starts.
    pub(crate) fn is_enabled(&self) -> bool {
        self.file.starts_with("enabled")
    }

    /// What it is, when it should be up.
    pub(crate) fn in_words(&self, unit: &str, outcome: &Outcome) -> String {
        match self.active.as_str() {
            "failed" => format!("{unit} failed: {}", outcome.in_words()),
            "activating" if self.sub.starts_with("auto-restart") => {
                format!("{unit} failed, and systemd starts it again by itself: {}", outcome.in_words())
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
        let (result, is_oneshot) = (text(properties, "Result"), text(properties, "Type") == "oneshot");
        Self { result, code: number("ExecMainCode"), status: number("ExecMainStatus"), is_oneshot }
    }

    /// Returns whether the start command of a one-shot service has exited with 0.
    pub(crate) fn has_set_up(&self) -> bool {
        self.is_oneshot && (self.code, self.status) == (1, 0)
    }

    fn in_words(&self) -> String {
        let result = if self.result.is_empty() { "no reason is known" } else { &self.result };
        match (self.code, self.status) {
            // CLD_EXITED, CLD_KILLED, CLD_DUMPED.
            (1, status) => format!("{result} (its main process exited with {status})"),
            (2 | 3, signal) => format!("{result} (its main process ended by signal {signal})"),
            _ => result.to_owned(),
        }
    }
}

/// A job of a unit is its number and its path; there is none of number 0.
fn is_queued(properties: &Properties) -> bool {
    match properties.get("Job").map(|value| &**value) {
        Some(Variant::Structure(job)) => job.fields().first().is_some_and(|id| !matches!(id, Variant::U32(0))),
        _ => false,
    }
}

/// Each condition is its kind, whether one of several is enough, whether it is negated, what it is about, and how it was found to be:
/// below 0 when it was not met.
fn unmet(properties: &Properties) -> Option<String> {
    if !matches!(properties.get("ConditionResult").map(|value| &**value), Some(Variant::Bool(false))) {
        return None;
    }
    let Some(Variant::Array(conditions)) = properties.get("Conditions").map(|value| &**value) else { return None };
    // Before it was first tried to start it, the result is the same, and no condition was looked at.
    conditions.iter().find_map(|condition| {
        let Variant::Structure(condition) = condition else { return None };
        let [kind, _, Variant::Bool(not), about, Variant::I32(..0)] = condition.fields() else { return None };
        Some(format!("{}={}{}", string(kind), if *not { "!" } else { "" }, string(about)))
    })
}

fn text(properties: &Properties, name: &str) -> String {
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

    fn state(active: &str, sub: &str) -> State {
        State { active: active.to_owned(), sub: sub.to_owned(), ..State::default() }
    }

    #[test]
    fn a_unit_that_is_not_up_says_why() {
        let says = |active: &str, sub: &str, result: &str, code, status| {
            let outcome = Outcome { result: result.to_owned(), code, status, is_oneshot: false };
            state(active, sub).in_words("a.service", &outcome)
        };
        assert_eq!(
            says("failed", "failed", "exit-code", 1, 3),
            "a.service failed: exit-code (its main process exited with 3)"
        );
        assert_eq!(
            says("activating", "auto-restart", "signal", 2, 9),
            "a.service failed, and systemd starts it again by itself: signal (its main process ended by signal 9)"
        );
        assert_eq!(says("failed", "failed", "resources", 0, 0), "a.service failed: resources");
        assert_eq!(says("deactivating", "stop-sigterm", "success", 0, 0), "a.service is deactivating (stop-sigterm)");
    }

    #[test]
    fn a_unit_that_is_to_be_started_is_not_down() {
        let of = |number: u32| {
            let job = Variant::Structure(Structure::from((number, ObjectPath::from_static_str("/").unwrap())));
            let active = Variant::from("inactive");
            let properties = [("ActiveState", active), ("Job", job)];
            State::of(&properties.map(|(name, value)| (name.to_owned(), value.try_into().unwrap())).into())
        };
        assert!(of(0).is_down());
        assert!(!of(7).is_down() && !of(7).is_up());
    }

    #[test]
    fn the_condition_that_is_not_met_is_named() {
        let of = |met: bool, found: i32| {
            let conditions = vec![("ConditionPathExists", false, true, "/run/a", found)];
            let properties = [("ConditionResult", Variant::from(met)), ("Conditions", Variant::from(conditions))];
            State::of(&properties.map(|(name, value)| (name.to_owned(), value.try_into().unwrap())).into()).unmet
        };
        assert_eq!(of(false, -1).as_deref(), Some("ConditionPathExists=!/run/a"));
        assert_eq!((of(true, 1), of(false, 0)), (None, None));
    }

    #[test]
    fn what_is_under_way_is_neither_up_nor_down() {
        assert!(state("active", "running").is_up() && state("reloading", "reload").is_up());
        assert!(state("inactive", "dead").is_down() && state("failed", "failed").is_down());
        for active in ["activating", "deactivating", "maintenance", ""] {
            assert!(!state(active, "").is_up() && !state(active, "").is_down(), "{active}");
        }
    }
}
