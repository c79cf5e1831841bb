//! Failures of calls, with Pacemaker's exit codes.

/// An exit code, as `crm_error --exit --list` shows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum Code {
    /// Any other failure.
    Error = 1,
    /// Pacemaker can do this, but the stand-in cannot.
    Unimplemented = 3,
    /// The access rules refuse the call.
    InsufficientPrivileges = 4,
    /// The arguments are wrong or unknown.
    Usage = 64,
    /// The agent refuses a name or a value.
    InvalidData = 65,
    /// The node has no quorum, or the cluster has no primary.
    Unavailable = 69,
    /// No agent answers.
    NotConnected = 102,
    /// The attribute, node or resource does not exist.
    NoSuchObject = 105,
    /// The agent did not answer in time.
    Timeout = 124,
}

/// The reason why a call failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Failure {
    /// The exit code.
    pub code: Code,
    /// The line for standard error; empty for a quiet query that has found nothing.
    pub message: String,
}

impl Failure {
    /// Creates a failure.
    pub fn new(code: Code, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    pub(crate) fn usage(message: impl Into<String>) -> Self {
        Self::new(Code::Usage, message)
    }

    pub(crate) fn unsupported(what: &str) -> Self {
        Self::new(Code::Unimplemented, format!("Quorate's stand-in does not support {what}"))
    }

    /// Puts the call in front of the message. Arguments appear only if they are at fault, since values may be secret.
    pub(crate) fn of_call(self, command: &str, arguments: &[String]) -> Self {
        let message = match self.code {
            _ if self.message.is_empty() => return self,
            Code::Usage | Code::Unimplemented if !arguments.is_empty() => {
                format!("{command} {}: {}", arguments.join(" "), self.message)
            }
            _ => format!("{command}: {}", self.message),
        };
        Self { message, ..self }
    }
}
