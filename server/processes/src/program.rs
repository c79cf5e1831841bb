//! The definition of a program that a runner executes: commands, environment, timeouts and policies.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use serde::{Deserialize, Serialize};

use crate::{
    action::{Action, ActionCommand},
    refusal::Refusal,
    signal::SignalName,
};

/// The search path of a clean environment.
pub const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/// The locale of a clean environment.
pub(crate) const LANG: &str = "C.UTF-8";
/// Minimum size of a log file, so that it holds a few lines.
const MIN_LOG_BYTES: u64 = 64 * 1024;
/// Maximum number of older log files.
const MAX_LOG_FILES: u32 = 100;
/// Minimum interval of monitors and watchdogs, and minimum timeout of commands.
const MIN_INTERVAL: Duration = Duration::from_millis(100);

/// A program, and the settings with which it runs.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Program {
    /// The kind of program, and its arguments.
    pub kind: Kind,
    /// Its environment.
    #[serde(default)]
    pub environment: Environment,
    /// The name of its user, whose groups it also gets. Default: the agent's user. Only the local accounts of
    /// `/etc/passwd` are known.
    #[serde(default)]
    pub user: Option<String>,
    /// The group it runs as, by name, from `/etc/group`.
    #[serde(default)]
    pub group: Option<String>,
    /// Its working folder. Default: `/`.
    #[serde(default)]
    pub folder: Option<PathBuf>,
    /// The signal that asks it to exit.
    #[serde(default = "term")]
    pub stop_signal: SignalName,
    /// Whether the other processes get that signal only after the main process has ended.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stop_main_only: bool,
    /// Whether only the exit code 0 of a stop command is a success, also after a failed start.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub strict_stop: bool,
    /// Timeout of a stop, after which the program is killed.
    #[serde(default = "seconds::<30>")]
    pub stop_timeout: Duration,
    /// Timeout of a stop that happens because the right to run has expired or the agent is gone.
    #[serde(default = "seconds::<5>")]
    pub loss_timeout: Duration,
    /// The action when the right to run expires.
    #[serde(default)]
    pub lapse: LapsePolicy,
    /// The action when the agent is gone.
    #[serde(default)]
    pub orphan: OrphanPolicy,
    /// Time for which it keeps running without an agent, if `orphan` allows that and its right to run is unlimited.
    #[serde(default = "seconds::<300>")]
    pub orphan_timeout: Duration,
    /// Watchdog interval. Once a daemon has begun, it is unhealthy if it sends `WATCHDOG=1` less often.
    #[serde(default)]
    pub watchdog: Option<Duration>,
    /// Size limits of its log.
    #[serde(default)]
    pub log: LogLimits,
    /// The commands of its promoted role.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub actions: BTreeMap<Action, ActionCommand>,
}

/// The kind of a program. In each list, the first item is the executable and the rest are its arguments.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Kind {
    /// One process that runs as long as the service does. Its exit is the end of the instance.
    Daemon {
        /// Program and arguments.
        argv: Vec<String>,
    },
    /// Ready as soon as it has exited with 0. Any processes that it left behind are then killed.
    Task {
        /// Program and arguments.
        argv: Vec<String>,
    },
    /// Commands for a resource that is more than a process: an address, a mounted volume, an OCF resource agent, a
    /// systemd unit. The `STATUS=` text of a failed command is the reason of the failure.
    Commands {
        /// Must exit with 0 for the service to be ready. Processes that it leaves may run until the stop.
        start: Vec<String>,
        /// Whether `start` sends `BEGUN=1` before it does anything that must be undone. If so, the stop command runs
        /// only after that notification. Otherwise the stop command always runs.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        says_begun: bool,
        /// Reports the health by its exit code: 0 is healthy, and so are 8 (promoted), 190 and 191 (active, but
        /// degraded); 7 is not running; any other code is failed. Processes that it leaves are killed.
        monitor: Vec<String>,
        /// Must exit with 0. If `start` has never succeeded, 5 (not installed) and 6 (not configured) are accepted too.
        /// Processes that remain afterwards are ended.
        stop: Vec<String>,
        /// Ends a resource outside the runner's processes by force, when `stop` has failed or has not finished shortly
        /// before the instance's deadline. It is repeated until it exits with 0; only then is the instance gone. The
        /// runner kills its own processes before this command runs.
        #[serde(default)]
        kill: Option<Vec<String>>,
        /// Pause from the end of one monitor call to the start of the next.
        interval: Duration,
        /// Timeout of each command.
        timeout: Duration,
        /// Timeout of `start`, if it differs from `timeout`.
        #[serde(default)]
        start_timeout: Option<Duration>,
        /// Timeout of `monitor`, if it differs from `timeout`.
        #[serde(default)]
        monitor_timeout: Option<Duration>,
    },
}

/// The environment of a program. `QUORATE_RUN`, `NOTIFY_SOCKET` and (with a watchdog) `WATCHDOG_USEC` are always set.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Environment {
    /// Whether `variables` are added to a clean base (PATH, HOME, LANG), or are the whole environment. The agent's own
    /// environment is never passed on.
    pub base: bool,
    /// Names and values.
    pub variables: BTreeMap<String, String>,
}

/// The action when the right to run expires without renewal.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LapsePolicy {
    /// The instance is stopped, and killed after `loss_timeout`.
    #[default]
    Stop,
    /// All its processes are frozen with SIGSTOP, and resume when the right is renewed. If the instance must end before
    /// that, they are killed without resuming.
    Freeze,
    /// The runner only notifies the agent.
    CarryOn,
}

/// The action when the connection to the agent is lost.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OrphanPolicy {
    /// The instance is stopped at once, and killed after `loss_timeout`.
    #[default]
    Stop,
    /// The instance runs until its right expires, or for `orphan_timeout` if the right is unlimited. An agent may adopt
    /// it.
    CarryOn,
}

/// Size limits of a log: at most `bytes` in each of `log`, `log.1` … `log.<files>`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LogLimits {
    /// Maximum size of one file, in bytes.
    pub bytes: u64,
    /// Number of older files that are kept.
    pub files: u32,
}

impl Program {
    /// Returns a program with default settings.
    #[must_use]
    pub fn new(kind: Kind) -> Self {
        Self {
            kind,
            environment: Environment::default(),
            user: None,
            group: None,
            folder: None,
            stop_signal: SignalName::TERM,
            stop_main_only: false,
            strict_stop: false,
            stop_timeout: seconds::<30>(),
            loss_timeout: seconds::<5>(),
            lapse: LapsePolicy::default(),
            orphan: OrphanPolicy::default(),
            orphan_timeout: seconds::<300>(),
            watchdog: None,
            log: LogLimits::default(),
            actions: BTreeMap::new(),
        }
    }

    /// Validates the program.
    ///
    /// # Errors
    /// [`Refusal::Invalid`] with the reason.
    pub fn validate(&self) -> Result<(), Refusal> {
        let invalid = |reason: &str| Err(Refusal::Invalid(reason.to_owned()));
        let lists = match &self.kind {
            Kind::Daemon { argv } | Kind::Task { argv } => vec![argv],
            Kind::Commands { start, monitor, stop, kill, .. } => {
                [start, monitor, stop].into_iter().chain(kill).collect()
            }
        };
        for argv in lists.into_iter().chain(self.actions.values().map(|command| &command.argv)) {
            if argv.first().is_none_or(String::is_empty) {
                return invalid("a program has no name");
            }
            if argv.iter().any(|argument| argument.contains('\0')) {
                return invalid("an argument has a zero byte");
            }
        }
        for (name, value) in &self.environment.variables {
            if name.is_empty() || name.contains(['=', '\0']) || value.contains('\0') {
                return Err(Refusal::Invalid(format!("`{name}` cannot be an environment variable")));
            }
        }
        if let Kind::Commands { interval, timeout, .. } = &self.kind
            && (*interval < MIN_INTERVAL || *timeout < MIN_INTERVAL)
        {
            return invalid("interval and timeout of commands are at least 100 milliseconds");
        }
        if self.watchdog.is_some_and(|interval| interval < MIN_INTERVAL) {
            return invalid("the interval of a watchdog is at least 100 milliseconds");
        }
        if self.log.bytes < MIN_LOG_BYTES || self.log.files > MAX_LOG_FILES {
            return invalid("a log has at least 64 KiB in each file, and at most 100 older files");
        }
        Ok(())
    }
}

impl Default for Environment {
    fn default() -> Self {
        Self { base: true, variables: BTreeMap::new() }
    }
}

impl Default for LogLimits {
    fn default() -> Self {
        Self { bytes: 10 * 1024 * 1024, files: 3 }
    }
}

fn term() -> SignalName {
    SignalName::TERM
}

fn seconds<const N: u64>() -> Duration {
    Duration::from_secs(N)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn daemon(argv: &[&str]) -> Program {
        Program::new(Kind::Daemon { argv: argv.iter().map(|&text| text.to_owned()).collect() })
    }

    #[test]
    fn invalid_program_is_refused() {
        assert_eq!(daemon(&["true"]).validate(), Ok(()));
        for bad in [daemon(&[]), daemon(&[""]), daemon(&["true", "a\0b"])] {
            assert!(matches!(bad.validate(), Err(Refusal::Invalid(_))), "{bad:?}");
        }
        let mut bad = daemon(&["true"]);
        bad.environment.variables.insert("A=B".into(), String::new());
        assert!(bad.validate().is_err());
        let mut bad = daemon(&["true"]);
        bad.log.bytes = 1;
        assert!(bad.validate().is_err());
    }

    #[test]
    fn json_round_trips_and_rejects_unknown_fields() {
        let program = daemon(&["sleep", "1"]);
        let text = serde_json::to_string(&program).unwrap();
        assert_eq!(serde_json::from_str::<Program>(&text).unwrap(), program);
        assert!(serde_json::from_str::<Program>(&text.replacen("user", "usr", 1)).is_err());
        let short = r#"{"kind":{"daemon":{"argv":["sleep","1"]}}}"#;
        assert_eq!(serde_json::from_str::<Program>(short).unwrap(), program);
    }
}
