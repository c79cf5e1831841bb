//! The hook that reports the end of an instance to the cluster when the agent is gone.

use std::{
    io::{self, Write as _},
    process::{Command, Stdio},
};

use super::{complain::complain, machine::Machine};
use crate::{
    end::{End, StopOutcome},
    launch::Hook,
};

impl Machine {
    /// Starts the hook of the launch when no agent is connected and the instance has ended without a failure.
    pub(super) fn report_end(&mut self, end: &End) {
        let is_left = matches!(end.stop, Some(StopOutcome::Failed(_)));
        let Some(hook) = self.launch.hook.take().filter(|_| self.agent.connection.is_none() && !is_left) else {
            return;
        };
        if let Err(why) = start(&hook) {
            complain(format_args!("{:?} cannot be started: {why}", hook.argv));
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
