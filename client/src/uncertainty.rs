//! Decides whether a failed call may have changed something, and makes its error say so (invariant C1).
//!
//! Released programs name all fields of [`Error`] and [`Refusal`], so these cannot get a flag. A list of attempts ends with
//! [`Cause::OutcomeUnknown`] instead, and the message of a refusal gets [`OUTCOME_UNKNOWN_TEXT`].

use quorate_tls::Fault;
use tonic::Code;

use crate::error::{Cause, Error, OUTCOME_UNKNOWN_TEXT, Refusal, Tried};
use crate::reason::Reason;

impl Error {
    /// Whether the call changes something and may have done so, or may still do so, although it failed. False for reads.
    ///
    /// The outcome of a call whose future is dropped is unknown too.
    ///
    /// A read does not settle it: a delayed attempt may arrive afterwards. Give a change a condition on the revision, and
    /// repeat it with the same condition, so that only one attempt can succeed.
    pub fn outcome_unknown(&self) -> bool {
        match self {
            Self::Lost(_) => true,
            Self::Refused(refusal) => {
                // Other refusals can quote the request, and with it any text.
                leaves_outcome_open(refusal) && refusal.message.contains(OUTCOME_UNKNOWN_TEXT)
            }
            Self::Unavailable { tried } | Self::Deadline { tried, .. } => {
                tried.last().is_some_and(|last| last.cause == Cause::OutcomeUnknown)
            }
            Self::Options(_) | Self::SeveralEndpoints(_) | Self::Contract { .. } => false,
        }
    }
}

/// Whether a method only reads or renews.
pub(crate) fn is_read_only(method: &str) -> bool {
    ["Get", "List", "Count", "Watch", "Observe", "Explain", "Read", "Backup", "Keep", "Renew"]
        .iter()
        .any(|verb| method.strip_prefix(verb).is_some_and(|rest| !rest.starts_with(char::is_lowercase)))
}

/// Whether an attempt that failed for this cause may have taken effect.
pub(crate) fn is_uncertain(cause: &Cause) -> bool {
    match cause {
        Cause::Connect(_) => false,
        // The other faults end a handshake. A protocol fault can also end a connection that is in use.
        Cause::Untrusted(fault) => matches!(fault, Fault::Protocol(_)),
        Cause::Refused(refusal) => leaves_outcome_open(refusal),
        Cause::Lost(_) | Cause::Silent(_) | Cause::Ended | Cause::OutcomeUnknown => true,
    }
}

/// Whether a refusal leaves the outcome of its own attempt unknown.
fn leaves_outcome_open(refusal: &Refusal) -> bool {
    match &refusal.reason {
        Some(reason) => matches!(reason, Reason::OutcomeUnknown | Reason::Internal | Reason::RequestForgotten),
        None => refusal.code != Code::Unimplemented,
    }
}

/// Whether a refusal also holds for earlier attempts, because the cluster checks for earlier attempts before it refuses
/// this way.
fn covers_earlier_attempts(refusal: &Refusal) -> bool {
    refusal.code == Code::InvalidArgument
        || refusal.reason.as_ref().is_some_and(|reason| {
            matches!(reason, Reason::ValueChanged | Reason::LeaseNotFound | Reason::EvictionState)
                || ["NAME_", "BARRIER_", "SESSION_"].iter().any(|family| reason.as_str().starts_with(family))
        })
}

/// Returns the error of a changing call whose attempt `first` may have taken effect.
pub(crate) fn mark_outcome_unknown(mut error: Error, first: Tried) -> Error {
    match &mut error {
        Error::Refused(refusal) if !covers_earlier_attempts(refusal) => {
            remove_unchanged_claim(refusal);
            if !leaves_outcome_open(refusal) {
                refusal.message = format!("a retry was refused: {refusal}");
                (refusal.code, refusal.reason) = (Code::Unavailable, Some(Reason::OutcomeUnknown));
            }
            if !refusal.message.contains(OUTCOME_UNKNOWN_TEXT) {
                let message = if refusal.message.is_empty() { refusal.code.description() } else { &refusal.message };
                refusal.message = format!("{message}; {OUTCOME_UNKNOWN_TEXT}");
            }
        }
        Error::Unavailable { tried } | Error::Deadline { tried, .. } => {
            let endpoint = first.endpoint.clone();
            if !tried.iter().any(|entry| is_uncertain(&entry.cause)) {
                tried.insert(0, first);
            }
            for entry in tried.iter_mut() {
                if let Cause::Refused(refusal) = &mut entry.cause {
                    remove_unchanged_claim(refusal);
                }
            }
            tried.push(Tried { endpoint, cause: Cause::OutcomeUnknown });
        }
        _ => {}
    }
    error
}

/// Removes "nothing was changed" from a refusal, because an agent knows only the outcome of one attempt.
fn remove_unchanged_claim(refusal: &mut Refusal) {
    let rest = refusal.message.replace("nothing was changed", "").replace("Nothing was changed", "");
    rest.trim_end_matches([' ', ';', ':', ',', '.']).clone_into(&mut refusal.message);
}
