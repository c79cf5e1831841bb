//! Fixed limits of the coordination state, and the check of the configurable limits (L1).

use core::ops::RangeInclusive;

use crate::{
    types::Duration,
    wire::{Denial, LimitKind},
};

/// The session times that clients may ask for.
pub const TTL_RANGE: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_secs(3600);
/// Longest time for which a name stays reserved after the session of a client expired.
pub const MAX_DELAY: Duration = Duration::from_secs(60);

/// Refuses a request that would exceed a limit.
pub(super) fn check_limit(kind: LimitKind, count: usize, limit: usize) -> Result<(), Denial> {
    if count < limit { Ok(()) } else { Err(Denial::Limit { what: kind, limit: limit as u64 }) }
}
