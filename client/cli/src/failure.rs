//! Errors of the CLI, and their exit codes.

use std::ffi::OsString;
use std::io;
use std::process::ExitCode;

use quorate::{Cause, Code, Error, Reason, Tried};
use rustix::process::Signal;
use serde::Serialize;
use thiserror::Error;

use crate::args::Format;
use crate::formatting::escape;

/// A read cannot tell whether to repeat a change, because the first attempt may still arrive after that read.
const REPEAT_ADVICE: &str = "repeat it only if a second time does no harm, or with a condition";

/// The error of a command.
#[derive(Debug, Error)]
pub enum Failure {
    /// A call failed.
    #[error(transparent)]
    Call(#[from] Error),
    /// A call failed after the command had changed something.
    #[error("{done}: {}", error.to_string().replace("nothing was changed", "this step was not done"))]
    Partial {
        /// The part that was done.
        done: Box<str>,
        /// The failure of the next step.
        error: Error,
    },
    /// A call failed, and a flag may help.
    #[error("{error}; {advice}")]
    Advised { error: Error, advice: &'static str },
    /// The command would do a harm that no flag has accepted.
    #[error("{0}")]
    Risky(String),
    /// The command has done its work, but the result lacks data.
    #[error("{0}")]
    Incomplete(String),
    /// A call to the source of a copy failed.
    #[error("etcd cannot be read, so nothing was changed: {}", .0.to_string().replace("; the change may have been made", ""))]
    Etcd(Error),
    /// The source of a copy exceeds a limit, or no longer has the revision that is being read.
    #[error("{0}; nothing was changed")]
    CannotCopy(String),
    /// A backup that an agent sent does not pass its check.
    #[error("the agent sent an unusable backup: {0}")]
    BadBackup(quorate_backup::Error),
    /// A flag or argument is invalid.
    #[error("{0}")]
    Usage(String),
    /// The answering node has no quorum; the answer was written.
    #[error("the node has no quorum")]
    NoQuorum,
    /// There is quorum, but the cluster has another problem; the answer was written.
    #[error("the cluster has a problem")]
    Unhealthy,
    /// The access rules refuse the call that was explained; the answer was written.
    #[error("the rules refuse the call")]
    NotAllowed,
    /// The user did not confirm.
    #[error("not confirmed, nothing was done")]
    Declined,
    /// Quorum would end, and only `--yes` was given.
    #[error("{0} Nothing was done: add nodes first, or add --end-quorum")]
    EndsQuorum(String),
    /// An import has refused a part of its input; its files were written.
    #[error("the import is incomplete: read {}", .0.display())]
    ImportIncomplete(std::path::PathBuf),
    /// An upgrade cannot begin.
    #[error("nothing was restarted: {0}")]
    UpgradeBlocked(String),
    /// An upgrade stopped at a node.
    #[error("{0}")]
    UpgradeStopped(String),
    /// The other members did not confirm a departure in time.
    #[error("{0} left, but the other members did not confirm it in time")]
    LeaveUnconfirmed(String),
    /// The wait for a grant timed out.
    #[error("{0}")]
    NotGranted(String),
    /// Another session holds the name, and the user chose not to wait.
    #[error("{0}")]
    NameHeld(Error),
    /// A lock or another grant was lost.
    #[error("{0}")]
    Lost(String),
    /// The named object does not exist.
    #[error("{0}")]
    NotFound(String),
    /// The definitions changed since the plan was made.
    #[error("{0}; nothing was changed: run the command again, and check the new plan")]
    PlanOutdated(Error),
    /// Recovery did not complete within `--wait`.
    #[error("{0}")]
    NotRecovered(String),
    /// The service does not run; the answer was written.
    #[error("the service does not run")]
    NotRunning,
    /// An applied service does not run.
    #[error("{0}")]
    ServiceDown(String),
    /// A signal asked this program to end.
    #[error("interrupted")]
    Interrupted(Signal),
    /// A signal came before the success of a job was recorded.
    #[error(
        "{job} succeeded, but other machines may take it for failed: a signal came before the cluster confirmed the record"
    )]
    JobNotRecorded { job: String, signal: Signal },
    /// The run of a job in this period has not succeeded, and must not be repeated.
    #[error("{0}")]
    JobFailed(String),
    /// The child command failed, and has printed its own error.
    #[error("the command failed with {0}")]
    Command(u8),
    /// The command cannot be run.
    #[error("{what}")]
    CannotRun {
        /// Description of the error.
        what: String,
        /// Whether the command exists.
        exists: bool,
    },
    /// The command has done its work, but could not write its result.
    #[error("any change has been made, but the result cannot be written: {0}")]
    ResultNotWritten(io::Error),
    /// The output could not be written, or an answer not read from the terminal.
    #[error("{0}")]
    Io(#[from] io::Error),
}

impl From<quorate::OptionsError> for Failure {
    fn from(error: quorate::OptionsError) -> Self {
        Self::Call(error.into())
    }
}

/// The failure as JSON.
#[derive(Serialize)]
struct JsonReport<'a> {
    error: JsonError<'a>,
}

#[derive(Serialize)]
struct JsonError<'a> {
    message: String,
    exit_code: u8,
    code: Option<String>,
    reason: Option<&'a str>,
    outcome_unknown: bool,
    tried: Vec<TriedEndpoint<'a>>,
}

#[derive(Serialize)]
struct TriedEndpoint<'a> {
    endpoint: &'a str,
    cause: String,
}

impl Failure {
    /// Fails after the output of definitions that are stale, since they are meant to be kept or applied again.
    pub fn if_stale(header: Option<&quorate::v1::ResponseHeader>) -> Result<(), Self> {
        match header.is_some_and(|header| header.stale) {
            true => Err(Self::Incomplete("this may lack confirmed changes: ask an agent that has quorum".into())),
            false => Ok(()),
        }
    }

    /// Returns the failure for a command that the system cannot run.
    pub fn cannot_run(command: &[OsString], error: &io::Error) -> Self {
        let program = command.first().map(|program| program.to_string_lossy().into_owned()).unwrap_or_default();
        let exists = error.kind() != io::ErrorKind::NotFound;
        Self::CannotRun { what: format!("cannot run {program:?}: {error}"), exists }
    }

    /// Returns the failure of a read. Unless the read was local, a lack of quorum suggests that.
    pub fn of_read(error: Error, is_local: bool) -> Self {
        let may_lack_quorum = matches!(error, Error::Deadline { .. })
            || matches!(error.reason(), Some(Reason::NotServed | Reason::QuorumLost | Reason::Stale));
        if is_local || !may_lack_quorum {
            return error.into();
        }
        Self::Advised { error, advice: "without quorum, --local reads the agent's own copy, which may be out of date" }
    }

    /// Writes the failure to standard error and returns the exit code. A reader that has closed the pipe causes no
    /// error.
    pub fn report(&self, format: Format) -> ExitCode {
        if matches!(
            self,
            Self::NoQuorum
                | Self::Unhealthy
                | Self::NotAllowed
                | Self::NotRunning
                | Self::Command(_)
                | Self::Interrupted(_)
        ) {
            return ExitCode::from(self.exit_code());
        }
        if matches!(self, Self::Io(error) | Self::ResultNotWritten(error) if error.kind() == io::ErrorKind::BrokenPipe)
        {
            return ExitCode::SUCCESS;
        }
        let line = match format {
            Format::Table if self.outcome_unknown() => {
                format!("error: {}; {REPEAT_ADVICE}", escape(&self.to_string()))
            }
            Format::Table => format!("error: {}", escape(&self.to_string())),
            Format::Json => self.to_json(),
        };
        // If standard error is closed too, only the exit code reports the failure.
        let _ = io::Write::write_all(&mut io::stderr(), format!("{}\n", crate::hints::qualified(&line)).as_bytes());
        ExitCode::from(self.exit_code())
    }

    /// Returns the exit code, as `quorate --help` lists it.
    fn exit_code(&self) -> u8 {
        match self {
            Self::Call(error)
            | Self::PlanOutdated(error)
            | Self::Partial { error, .. }
            | Self::Advised { error, .. }
            | Self::Etcd(error) => call_exit_code(error),
            Self::Usage(_) => 2,
            Self::NotFound(_) => 4,
            Self::Risky(_)
            | Self::EndsQuorum(_)
            | Self::UpgradeBlocked(_)
            | Self::ImportIncomplete(_)
            | Self::CannotCopy(_) => 5,
            Self::LeaveUnconfirmed(_) | Self::NotRecovered(_) => 6,
            Self::NoQuorum => 7,
            Self::NotGranted(_) | Self::NameHeld(_) => 8,
            Self::Lost(_) => 9,
            Self::NotRunning | Self::ServiceDown(_) | Self::JobFailed(_) => 10,
            Self::Unhealthy | Self::UpgradeStopped(_) => 11,
            Self::NotAllowed => 12,
            Self::Incomplete(_) => 13,
            Self::CannotRun { exists: true, .. } => 126,
            Self::CannotRun { exists: false, .. } => 127,
            Self::Command(code) => *code,
            Self::Interrupted(signal) | Self::JobNotRecorded { signal, .. } => {
                u8::try_from(128 + signal.as_raw()).unwrap_or(u8::MAX)
            }
            Self::Declined | Self::BadBackup(_) | Self::Io(_) | Self::ResultNotWritten(_) => 1,
        }
    }

    fn to_json(&self) -> String {
        let tried = self.tried_endpoints().iter().filter(|tried| tried.cause != Cause::OutcomeUnknown);
        let error = JsonError {
            message: self.to_string(),
            exit_code: self.exit_code(),
            code: self.code().map(snake_case),
            reason: self.call_error().and_then(Error::reason).map(|reason| reason.as_str()),
            outcome_unknown: self.outcome_unknown(),
            tried: tried
                .map(|Tried { endpoint, cause }| TriedEndpoint { endpoint, cause: cause.to_string() })
                .collect(),
        };
        serde_json::to_string(&JsonReport { error }).unwrap_or_default()
    }

    fn outcome_unknown(&self) -> bool {
        matches!(self, Self::ResultNotWritten(_)) || self.call_error().is_some_and(Error::outcome_unknown)
    }

    fn call_error(&self) -> Option<&Error> {
        if let Self::Call(error)
        | Self::PlanOutdated(error)
        | Self::NameHeld(error)
        | Self::Partial { error, .. }
        | Self::Advised { error, .. } = self
        {
            Some(error)
        } else {
            None
        }
    }

    fn code(&self) -> Option<Code> {
        if matches!(self, Self::NotFound(_)) {
            return Some(Code::NotFound);
        }
        match self.call_error()? {
            Error::Refused(refusal) => Some(refusal.code),
            Error::Unavailable { .. } | Error::Lost(_) => Some(Code::Unavailable),
            Error::Deadline { .. } => Some(Code::DeadlineExceeded),
            _ => None,
        }
    }

    fn tried_endpoints(&self) -> &[Tried] {
        match self.call_error() {
            Some(Error::Unavailable { tried } | Error::Deadline { tried, .. }) => tried,
            _ => &[],
        }
    }
}

fn call_exit_code(error: &Error) -> u8 {
    match error {
        Error::Options(_) | Error::SeveralEndpoints(_) => 2,
        Error::Unavailable { .. } | Error::Lost(_) => 3,
        Error::Deadline { .. } => 6,
        _ if matches!(error.reason(), Some(Reason::AccessDenied | Reason::BadKey)) => 12,
        _ if error.reason() == Some(&Reason::RevisionCompacted) => 4,
        // Scripts take 5 to mean that nothing was changed.
        _ if error.reason() == Some(&Reason::RequestForgotten) => 3,
        Error::Refused(refusal) => match refusal.code {
            Code::InvalidArgument | Code::OutOfRange => 2,
            Code::Unavailable => 3,
            Code::NotFound => 4,
            Code::FailedPrecondition | Code::Aborted => 5,
            Code::DeadlineExceeded => 6,
            _ => 1,
        },
        _ => 1,
    }
}

/// Converts a code to snake case, such as `FailedPrecondition` to `failed_precondition`.
fn snake_case(code: Code) -> String {
    let mut name = String::new();
    for c in format!("{code:?}").chars() {
        if c.is_ascii_uppercase() && !name.is_empty() {
            name.push('_');
        }
        name.push(c.to_ascii_lowercase());
    }
    name
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use quorate::Refusal;

    use super::*;

    fn refused(code: Code) -> Failure {
        let reason = Some(Reason::EvictionState);
        let refusal = Refusal { endpoint: "n1:1".to_owned(), code, reason, message: "evicted already".to_owned() };
        Failure::Call(Error::Refused(refusal))
    }

    fn tried() -> Vec<Tried> {
        vec![Tried { endpoint: "n1:1".to_owned(), cause: Cause::Connect("connection refused".to_owned()) }]
    }

    #[test]
    fn exit_codes_are_as_documented() {
        assert_eq!(Failure::Declined.exit_code(), 1);
        assert_eq!(Failure::Usage(String::new()).exit_code(), 2);
        assert_eq!(Failure::NotFound(String::new()).exit_code(), 4);
        assert_eq!(Failure::NotRecovered(String::new()).exit_code(), 6);
        assert_eq!(Failure::NotRunning.exit_code(), 10);
        assert_eq!(Failure::Unhealthy.exit_code(), 11);
        assert_eq!(Failure::Risky(String::new()).exit_code(), 5);
        assert_eq!(Failure::Incomplete(String::new()).exit_code(), 13);
        assert_eq!(Failure::ServiceDown(String::new()).exit_code(), 10);
        assert_eq!(Failure::Call(Error::SeveralEndpoints(3)).exit_code(), 2);
        assert_eq!(Failure::Call(Error::Unavailable { tried: tried() }).exit_code(), 3);
        let limit = Duration::from_secs(5);
        assert_eq!(Failure::Call(Error::Deadline { limit, tried: tried() }).exit_code(), 6);
        for (code, exit) in [
            (Code::Internal, 1),
            (Code::InvalidArgument, 2),
            (Code::NotFound, 4),
            (Code::FailedPrecondition, 5),
            (Code::Aborted, 5),
            (Code::DeadlineExceeded, 6),
        ] {
            assert_eq!(refused(code).exit_code(), exit, "{code:?}");
        }
    }

    #[test]
    fn json_error_has_code_reason_and_tried_endpoints() {
        assert_eq!(
            refused(Code::FailedPrecondition).to_json(),
            concat!(
                r#"{"error":{"message":"evicted already (EVICTION_STATE)","exit_code":5,"#,
                r#""code":"failed_precondition","reason":"EVICTION_STATE","outcome_unknown":false,"tried":[]}}"#
            )
        );
        let json = Failure::NotFound("there is no service \"x\"".to_owned()).to_json();
        assert!(json.contains(r#""exit_code":4,"code":"not_found""#), "{json}");
        let json = Failure::Call(Error::Unavailable { tried: tried() }).to_json();
        assert!(json.contains(r#""tried":[{"endpoint":"n1:1","cause":"connection refused"}]"#), "{json}");
    }
}
