//! Decides when a credential is due for renewal, and words the warning (A16).

use crate::clock::wall;

const HOUR: i64 = 3600;
const DAY: i64 = 24 * HOUR;
/// Time before its expiry at which a certificate is due for renewal. For a short-lived one, it is a fifth of its lifetime.
const MAX_RENEWAL_LEAD_SECONDS: i64 = 21 * DAY;

/// Returns the time before its end at which a credential with this lifetime should have been renewed, in seconds.
#[must_use]
pub fn renewal_time(lifetime: i64) -> i64 {
    MAX_RENEWAL_LEAD_SECONDS.min(lifetime / 5)
}

/// Returns the warning about a certificate that is due for renewal. `consequence` is the effect of its expiry.
#[must_use]
pub fn warning(subject: &str, (from, until): (i64, i64), consequence: &str) -> Option<String> {
    let remaining = until - i64::try_from(wall().0 / 1000).unwrap_or(i64::MAX);
    (remaining <= renewal_time(until - from)).then(|| match remaining {
        ..0 => format!("{subject} has expired, and {consequence}: renew it"),
        0..DAY => format!("{subject} expires in less than {} h: renew it", remaining / HOUR + 1),
        _ => format!("{subject} expires in {} days: renew it", remaining / DAY),
    })
}
