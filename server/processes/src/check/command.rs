//! Command health check: passes if a program exits with 0.

use std::{collections::BTreeMap, env, os::unix::process::ExitStatusExt as _, path::Path, process::Stdio};

use serde::{Deserialize, Serialize};
use tokio::process::Command;

use super::error::CheckError;
use crate::{
    account::Account,
    call::{GroupGuard, read_tail, wait_with_pipes},
    exit::Exit,
    exit_reason::parse_exit_reason,
    groups::with_groups,
    program::{LANG, PATH},
};

const MAX_REASON_CHARS: usize = 200;

/// The account that a command runs as: a user, a group, or both, by name. Only local accounts are known, as for a
/// [`Program`](crate::Program).
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RunAs {
    /// The user.
    #[serde(default)]
    pub user: Option<String>,
    /// The group; otherwise the user's own.
    #[serde(default)]
    pub group: Option<String>,
    /// Environment of the command, in addition to PATH, HOME and LANG. With a user or group, the command inherits only
    /// PATH from the agent's environment, which may hold secrets.
    #[serde(default)]
    pub variables: BTreeMap<String, String>,
}

pub(super) async fn probe(argv: &[String], run_as: Option<&RunAs>) -> Result<(), CheckError> {
    let [program, arguments @ ..] = argv else { return Err(CheckError::CannotRun("a program has no name".into())) };
    let mut command = Command::new(program);
    command.args(arguments).process_group(0).kill_on_drop(true);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
    let account = run_as.map(|run_as| switch_account(&mut command, run_as)).transpose()?.unwrap_or_default();
    let mut child = with_groups(&account, || command.spawn())
        .map_err(|error| CheckError::CannotRun(format!("{program}: {error}")))?;
    let mut group = GroupGuard::of(&child);
    let (pipe, mut stderr) = (child.stderr.take(), Vec::new());
    let status = wait_with_pipes(&mut child, read_tail(pipe, &mut stderr)).await;
    let status = status.map_err(|error| CheckError::CannotRun(format!("{program}: {error}")))?;
    group.0 = None;
    match Exit::new(status.code(), status.signal()) {
        Exit::Code(0) => Ok(()),
        exit => Err(CheckError::BadResponse(format!("`{program}` {exit}{}", reason_suffix(&stderr)))),
    }
}

/// Returns the last reason that a command has marked as one, after a colon. Other output may hold secrets.
fn reason_suffix(stderr: &[u8]) -> String {
    let reason = stderr.rsplit(|byte| *byte == b'\n').find_map(parse_exit_reason);
    reason.map(|reason| format!(": {reason:.MAX_REASON_CHARS$}")).unwrap_or_default()
}

/// Makes the command run under another account, which can read the command's environment.
fn switch_account(command: &mut Command, run_as: &RunAs) -> Result<Account, CheckError> {
    let account = Account::of(run_as.user.as_deref(), run_as.group.as_deref());
    let account = account.map_err(|error| CheckError::CannotRun(error.to_string()))?;
    let path = env::var_os("PATH").unwrap_or_else(|| PATH.into());
    if run_as.user.is_some() || run_as.group.is_some() {
        command.env_clear().env("PATH", path).env("LANG", LANG);
        command.env("HOME", account.home.as_deref().unwrap_or(Path::new("/")));
    }
    command.envs(&run_as.variables);
    account.apply(command.as_std_mut());
    Ok(account)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_reason_is_reported_without_its_password() {
        let stderr = b"ocf-exit-reason:first\nocf-exit-reason:no login with password=a\nother output\n";
        assert_eq!(reason_suffix(stderr), ": no login with password=...");
    }
}
