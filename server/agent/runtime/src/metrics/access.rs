//! The metrics of access control.

use prometheus_client::{
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};
use quorate_core::{access::AccessMode, types::WallTime};

use super::Labels;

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

/// The metrics of access control.
#[derive(Debug, Default)]
pub struct AccessMetrics {
    decisions: Family<Labels<&'static str, 2>, Counter>,
    mode: Family<Labels<String>, Gauge>,
    expiry: Family<Labels<String, 2>, Gauge>,
}

impl AccessMetrics {
    pub(super) fn register(&self, registry: &mut Registry) {
        registry.register(
            "access_decisions",
            "Ended calls, by their right and the decision about them",
            self.decisions.clone(),
        );
        registry.register("access_mode", "1 for the access mode of this agent", self.mode.clone());
        registry.register(
            "access_key_expiry_seconds",
            "Unix time at which an access key expires that is due for renewal",
            self.expiry.clone(),
        );
    }

    /// Counts a call.
    pub fn count_decision(&self, right: &'static str, decision: Decision) {
        let result = match decision {
            Decision::Allowed => "allowed",
            Decision::Reported => "reported",
            Decision::Limited => "limited",
            Decision::Refused => "refused",
        };
        self.decisions.get_or_create(&[("right", right), ("result", result)]).inc();
    }

    /// Replaces the expiry metrics with these keys, each with its id, its account and its expiry time.
    pub fn expiry<'a>(&self, keys: impl Iterator<Item = (&'a str, &'a str, WallTime)>) {
        self.expiry.clear();
        for (id, account, end) in keys {
            let labels = [("account", account.to_owned()), ("key", id.to_owned())];
            self.expiry.get_or_create(&labels).set((end.0 / 1000).cast_signed());
        }
    }

    /// Sets the metric of the access mode.
    pub fn mode(&self, current: AccessMode) {
        for mode in [AccessMode::Open, AccessMode::Guarded, AccessMode::Enforced] {
            self.mode.get_or_create(&[("mode", mode.to_string())]).set(i64::from(mode == current));
        }
    }
}
