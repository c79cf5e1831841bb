//! The output of the subcommands. Its reader may be gone, as after `| head -1`, and that must not end a command halfway.

use std::{
    fmt::Display,
    io::{ErrorKind, Write, stderr, stdout},
};

use crate::error::AgentError;

/// Writes a line to standard output.
pub fn print_line(text: impl Display) {
    drop(writeln!(stdout(), "{text}"));
}

/// Writes a line to standard error.
pub fn print_error(text: impl Display) {
    drop(writeln!(stderr(), "{text}"));
}

/// Writes the text that is the result of a command to standard output.
///
/// # Errors
/// [`AgentError::Runtime`] if the text is incomplete for another reason than the end of its reader, such as a full disk.
pub fn print_result(text: &str) -> Result<(), AgentError> {
    match writeln!(stdout(), "{}", text.trim_end()) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            Err(AgentError::Runtime(format!("the output cannot be written: {error}")))
        }
        _ => Ok(()),
    }
}
