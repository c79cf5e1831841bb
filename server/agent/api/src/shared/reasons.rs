//! Texts that say why something was refused or lost.

use quorate_core::{
    coordination::EndCause,
    wire::{LimitKind, RangeKind},
};

/// Returns the name of the limited resource.
#[must_use]
pub fn limit_name(kind: LimitKind) -> &'static str {
    match kind {
        LimitKind::Sessions => "sessions",
        LimitKind::ClientSessions => "sessions of one client",
        LimitKind::AccountSessions => "sessions of one account",
        LimitKind::AccountNames => "names and barriers of one account",
        LimitKind::Names => "names and barriers",
        LimitKind::SessionNames => "names and barriers of one session",
        LimitKind::ValueBytes => "bytes of a value",
        LimitKind::StateBytes => "bytes of all sessions, names and barriers",
        LimitKind::Holders => "holders of one name",
        LimitKind::Queue => "places in the queue for one name",
        LimitKind::Participants => "participants of one barrier",
        LimitKind::BarrierValueBytes => "bytes of the values at one barrier",
        LimitKind::Requests => "requests under way",
    }
}

/// Returns the field and the allowed range for a value that is out of range.
#[must_use]
pub fn field_and_range(kind: RangeKind) -> (&'static str, &'static str) {
    match kind {
        RangeKind::Ttl => ("ttl", "must be 1 s to 1 h"),
        RangeKind::Delay => ("delay", "must be 0 to 60 s"),
        RangeKind::Holders => ("limit", "must be 1 or more"),
        RangeKind::Parties => ("plan.members.labels", "no member of the view has all of these labels"),
        RangeKind::Generation => (
            "generation",
            "must not be above 2^53, nor ahead of the next one while the barrier is open or participants are inside",
        ),
    }
}

/// Describes why something was lost.
#[must_use]
pub fn end_text(end: EndCause) -> &'static str {
    match end {
        EndCause::Closed => "released, or the session was closed",
        EndCause::Expired => "the session expired: no keep-alive arrived in time",
        EndCause::Lost => "most voters restarted",
        EndCause::Ended => "an operator ended the session",
    }
}
