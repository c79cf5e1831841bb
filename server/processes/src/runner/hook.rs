//! The hook that reports the end of an instance to the cluster when the agent is gone.

use std::{
    io::{self, Write as _},
    process::{Command, Stdio},
};

use super::{error_log::log_error, machine::Machine};
use crate::{
    end::{EndRecord, StopOutcome},
    launch::Hook,
};

impl Machine {
    /// Starts the hook of the launch when no agent is connected and the instance has ended without a failure.
    pub(super) fn run_end_hook(&mut self, end: &EndRecord) {
        let stop_failed = matches!(end.stop, Some(StopOutcome::Failed(_)));
        let Some(hook) = self.launch.hook.take().filter(|_| self.agent.connection.is_none() && !stop_failed) else {
            return;
        };
        if let Err(error) = start(&hook) {
            log_error(format_args!("{:?} cannot be started: {error}", hook.argv));
        }
    }
}

/// Starts the hook as a child of the runner, which waits for all its children.
fn start(hook: &Hook) -> io::Result<()> {
    let [program, arguments @ ..] = hook.argv.as_slice() else { return Err(io::ErrorKind::InvalidInput.into()) };
    let mut child = Command::new(program).args(arguments).stdin(Stdio::piped()).stdout(Stdio::null()).spawn()?;
    // The whole input fits into the pipe.
    child.stdin.take().map_or(Ok(()), |mut input| input.write_all(hook.input.as_bytes()))
}
