//! Records untrusted connections: logs them with a rate limit, counts them, and keeps the reason for callers that ask
//! why a peer cannot be reached.

use std::net::IpAddr;

use prometheus_client::metrics::counter::Counter;
use quorate_agent_host::{logging::Throttle, warn_if};
use quorate_tls::Fault;

/// The last refusal for each address. Clones share the state.
#[derive(Clone, Debug, Default)]
pub struct Refusals {
    /// The kind of caller at this listener, for the log.
    caller_kind: &'static str,
    throttle: Throttle,
    turned_away: Counter,
}

impl Refusals {
    /// Creates an empty record. `caller_kind` is the kind of caller ("peer", "client"). `counter` counts the refused
    /// connections.
    #[must_use]
    pub fn new(caller_kind: &'static str, counter: Counter) -> Self {
        Self { caller_kind, throttle: Throttle::default(), turned_away: counter }
    }

    /// Records a refused incoming connection. The warning is throttled for each host and kind of fault, regardless of
    /// the port and of any text that the caller can choose.
    pub(super) fn turned_away(&self, remote: IpAddr, fault: &Fault) {
        self.turned_away.inc();
        let caller_kind = self.caller_kind;
        let cause = if let Fault::Refused(reason) = fault { reason } else { fault.kind() };
        let is_new = self.throttle.should_log_each(&remote.to_string(), cause);
        warn_if!(is_new, %remote, kind = fault.kind(), why = %fault, "{caller_kind} turned away: not trusted");
    }

    /// Records that a peer is not trusted, after it was dialled or has introduced itself.
    pub(super) fn record_untrusted(&self, remote: &str, fault: &Fault) {
        let is_new = self.throttle.should_log(remote, &fault.to_string());
        warn_if!(is_new, remote, kind = fault.kind(), why = %fault, "connection to a peer given up: not trusted");
    }

    /// Keeps the reason why a dialled peer is refused, without logging it.
    pub(super) fn record(&self, remote: &str, reason: &str) {
        let _ = self.throttle.should_log(remote, reason);
    }

    /// Forgets the refusal at this address.
    pub(super) fn clear(&self, remote: &str) {
        self.throttle.forget(remote);
    }

    /// Returns why the peer at this address was refused at the last attempt.
    pub(super) fn last_reason(&self, remote: &str) -> Option<String> {
        self.throttle.last(remote)
    }
}
