//! The metrics of access control.

use prometheus_client::{
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};
use quorate_core::{access::AccessMode, types::WallTime};

use super::{Labels, metric_set};

/// The access decision about a call. A later variant takes precedence over an earlier one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Decision {
    /// The rules allow the call.
    Allowed,
    /// Enforced rules would refuse the call.
    Reported,
    /// The caller's account has too many calls or watches.
    Limited,
    /// The call was refused.
    Refused,
}

metric_set! {
    /// The metrics of access control.
    pub struct AccessMetrics {
        access_decisions: Family<Labels<&'static str, 2>, Counter> =
            "Ended calls, by their right and the decision about them",
        access_mode: Family<Labels<String>, Gauge> = "1 for the access mode of this agent",
        access_key_expiry_seconds: Family<Labels<String, 2>, Gauge> =
            "Unix time at which an access key expires that is due for renewal",
    }
}

impl AccessMetrics {
    /// Counts a call.
    pub fn count_decision(&self, right: &'static str, decision: Decision) {
        let result = match decision {
            Decision::Allowed => "allowed",
            Decision::Reported => "reported",
            Decision::Limited => "limited",
            Decision::Refused => "refused",
        };
        self.access_decisions.get_or_create(&[("right", right), ("result", result)]).inc();
    }

    /// Replaces the expiry metrics with these keys, each with its id, its account and its expiry time.
    pub fn expiry<'a>(&self, keys: impl Iterator<Item = (&'a str, &'a str, WallTime)>) {
        self.access_key_expiry_seconds.clear();
        for (id, account, end) in keys {
            let labels = [("account", account.to_owned()), ("key", id.to_owned())];
            self.access_key_expiry_seconds.get_or_create(&labels).set((end.0 / 1000).cast_signed());
        }
    }

    /// Sets the metric of the access mode.
    pub fn mode(&self, current: AccessMode) {
        for mode in [AccessMode::Open, AccessMode::Enforced] {
            self.access_mode.get_or_create(&[("mode", mode.to_string())]).set(i64::from(mode == current));
        }
    }
}
