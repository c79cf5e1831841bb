//! Records untrusted connections: logs them with a rate limit, counts them, and keeps the reason for callers that ask
//! why a peer cannot be reached.

use std::net::IpAddr;

use prometheus_client::metrics::counter::Counter;
use quorate_tls::Fault;

use crate::logging::{Throttle, warn_if};

/// The last refusal for each address. Clones share the state.
#[derive(Clone, Debug, Default)]
pub struct Refusals {
    /// The kind of caller at this listener, for the log.
    who: &'static str,
    told: Throttle,
    turned_away: Counter,
}

impl Refusals {
    /// Creates an empty record. `who` is the kind of caller ("peer", "client"). `turned_away` counts the refused
    /// connections.
    #[must_use]
    pub fn new(who: &'static str, turned_away: Counter) -> Self {
        Self { who, told: Throttle::default(), turned_away }
    }

    /// Records a refused incoming connection. The warning is throttled for each host and kind of fault, regardless of
    /// the port and of any text that the caller can choose.
    pub(super) fn turned_away(&self, remote: IpAddr, fault: &Fault) {
        self.turned_away.inc();
        let who = self.who;
        let what = if let Fault::Refused(why) = fault { why } else { fault.kind() };
        let is_news = self.told.is_news_each(&remote.to_string(), what);
        warn_if!(is_news, %remote, kind = fault.kind(), why = %fault, "{who} turned away: not trusted");
    }

    /// Records that a peer is not trusted, after it was dialled or has introduced itself.
    pub(super) fn refused(&self, remote: &str, fault: &Fault) {
        let is_news = self.told.is_news(remote, &fault.to_string());
        warn_if!(is_news, remote, kind = fault.kind(), why = %fault, "connection to a peer given up: not trusted");
    }

    /// Forgets the refusal at this address.
    pub(super) fn good(&self, remote: &str) {
        self.told.forget(remote);
    }

    /// Returns why the peer at this address was not trusted at the last attempt.
    pub(super) fn of(&self, remote: &str) -> Option<String> {
        self.told.last(remote)
    }
}
