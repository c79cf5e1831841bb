//! Options of a client: endpoints, credentials and timeouts, validated once.

use std::fmt::Debug;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use quorate_tls::ClientTls;
use tonic::metadata::AsciiMetadataValue;

use crate::address::Address;
use crate::error::OptionsError;
use crate::key::KeySource;
use crate::observe::{AttemptReport, Observer, StaleHandler};
use crate::tls::TlsOptions;

/// Maximum number of endpoints of a client.
const MAX_ENDPOINTS: usize = 64;
const MILLISECOND: Duration = Duration::from_millis(1);
const MINUTE: Duration = Duration::from_secs(60);
pub(crate) const HOUR: Duration = Duration::from_secs(3600);

/// The endpoints, connection settings and timeouts of a client.
///
/// [`Client::new`](crate::Client::new) checks the values, and reports an invalid value with its allowed range.
#[derive(Debug, Clone)]
pub struct ClientOptions {
    pub(crate) endpoints: Vec<String>,
    pub(crate) at: Option<String>,
    pub(crate) key: KeySource,
    pub(crate) tls: Option<TlsOptions>,
    pub(crate) connect_timeout: Duration,
    pub(crate) call_timeout: Duration,
    pub(crate) attempt_timeout: Option<Duration>,
    pub(crate) leave_timeout: Duration,
    pub(crate) rounds: u32,
    pub(crate) max_message_size: usize,
    pub(crate) keep_alive_interval: Duration,
    pub(crate) keep_alive_timeout: Duration,
    pub(crate) observer: Option<Observer>,
    pub(crate) require_quorum: bool,
    pub(crate) on_stale: Option<StaleHandler>,
}

impl ClientOptions {
    /// Returns default options for these endpoints.
    ///
    /// An endpoint is `host:port` or `[v6]:port`, optionally after `http://` or `https://`. Without a scheme, it uses
    /// TLS if there are [`tls`](Self::tls) options. Give 1 to 64 endpoints. The first that answers is used until it
    /// fails, then the next, in cyclic order.
    /// `unix:PATH` is the socket of an agent on this machine, which needs no TLS.
    pub fn new(endpoints: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self {
            endpoints: endpoints.into_iter().map(Into::into).collect(),
            at: None,
            key: KeySource::default(),
            tls: None,
            connect_timeout: Duration::from_secs(1),
            call_timeout: Duration::from_secs(5),
            attempt_timeout: None,
            leave_timeout: MINUTE,
            rounds: 3,
            max_message_size: 16 << 20,
            keep_alive_interval: Duration::from_secs(10),
            keep_alive_timeout: Duration::from_secs(5),
            observer: None,
            require_quorum: false,
            on_stale: None,
        }
    }

    /// Never takes data from an agent that is cut off or has not joined. If no endpoint is current, calls fail with
    /// [`Error::Unavailable`](crate::Error::Unavailable) and the reason `STALE`, and watches reconnect. Default: off. Then the client
    /// moves to a current agent if it knows one, and otherwise takes the stale data, with `header.stale` set.
    #[must_use]
    pub fn require_quorum(mut self, required: bool) -> Self {
        self.require_quorum = required;
        self
    }

    /// Calls a function with the endpoint when a call or a watch begins to get stale data from it. The function must not block.
    #[must_use]
    pub fn on_stale(mut self, handler: impl Fn(&str) + Send + Sync + 'static) -> Self {
        self.on_stale = Some(StaleHandler(std::sync::Arc::new(handler)));
        self
    }

    /// Directs all calls to the cluster of clusters with this name, in which the agents' own cluster is a member. The
    /// agents forward the calls.
    /// Default: their own cluster.
    #[must_use]
    pub fn at(mut self, level: impl Into<String>) -> Self {
        self.at = Some(level.into());
        self
    }

    /// Authenticates with this access key. The client sends it to other machines only over TLS. Default: the key in the
    /// file that the variable `QUORATE_KEY_FILE` names, if that file exists and is readable.
    #[must_use]
    pub fn key(mut self, key: impl Into<String>) -> Self {
        self.key = KeySource::Text(key.into());
        self
    }

    /// Authenticates with the access key in this file. The file is read when the client is created, and every second
    /// while calls are made.
    #[must_use]
    pub fn key_file(mut self, path: impl Into<PathBuf>) -> Self {
        self.key = KeySource::File(path.into());
        self
    }

    /// Uses TLS with all endpoints except those that begin with `http://`. Default: plain text.
    #[must_use]
    pub fn tls(mut self, tls: TlsOptions) -> Self {
        self.tls = Some(tls);
        self
    }

    /// Timeout of one connection attempt: 10 ms to 60 s, default 1 s.
    #[must_use]
    pub fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.connect_timeout = timeout;
        self
    }

    /// Total timeout of one call, over all endpoints and pages: 10 ms to 1 h, default 5 s.
    #[must_use]
    pub fn call_timeout(mut self, timeout: Duration) -> Self {
        self.call_timeout = timeout;
        self
    }

    /// Timeout at one endpoint before a call that is safe to retry moves to the next: 10 ms to 1 h.
    ///
    /// Default: an equal share of `call_timeout` for each endpoint, but at least a third. A single endpoint gets the
    /// whole timeout.
    #[must_use]
    pub fn attempt_timeout(mut self, timeout: Duration) -> Self {
        self.attempt_timeout = Some(timeout);
        self
    }

    /// Timeout of [`Client::leave`](crate::Client::leave): 10 ms to 1 h, default 60 s.
    ///
    /// Make it longer than the agent's own `leave_timeout`, so that the agent's answer comes first.
    #[must_use]
    pub fn leave_timeout(mut self, timeout: Duration) -> Self {
        self.leave_timeout = timeout;
        self
    }

    /// Number of attempts at each endpoint before a call fails as unavailable: 1 to 100, default 3.
    ///
    /// Between two rounds there is a pause with jitter, 50 to 100 ms at first and 2 to 4 s at most. The number of
    /// rounds does not limit watches.
    #[must_use]
    pub fn rounds(mut self, rounds: u32) -> Self {
        self.rounds = rounds;
        self
    }

    /// Maximum size of a received message, in bytes: 64 KiB to 1 GiB, default 16 MiB.
    #[must_use]
    pub fn max_message_size(mut self, bytes: usize) -> Self {
        self.max_message_size = bytes;
        self
    }

    /// Interval between HTTP/2 pings on a connection, also while idle: 1 s to 1 h, default 10 s.
    #[must_use]
    pub fn keep_alive_interval(mut self, interval: Duration) -> Self {
        self.keep_alive_interval = interval;
        self
    }

    /// Timeout of a ping, after which the connection is closed: 100 ms to 1 h, default 5 s.
    #[must_use]
    pub fn keep_alive_timeout(mut self, timeout: Duration) -> Self {
        self.keep_alive_timeout = timeout;
        self
    }

    /// Sets a callback for metrics, which receives a report of each attempt at an agent. The callback must not block.
    /// Default: none.
    ///
    /// Watches and the keep-alives of sessions are not reported. The client also has `tracing`: a span for each attempt and an event
    /// for each failure, at debug level, and a warning when a session is lost.
    #[must_use]
    pub fn observer(mut self, observer: impl Fn(&AttemptReport<'_>) + Send + Sync + 'static) -> Self {
        self.observer = Some(Observer::new(observer));
        self
    }

    /// Checks every value and parses the endpoints.
    pub(crate) fn check(&self) -> Result<Vec<Address>, OptionsError> {
        check_range("connect_timeout", self.connect_timeout, 10 * MILLISECOND..=MINUTE)?;
        check_range("call_timeout", self.call_timeout, 10 * MILLISECOND..=HOUR)?;
        if let Some(timeout) = self.attempt_timeout {
            check_range("attempt_timeout", timeout, 10 * MILLISECOND..=HOUR)?;
        }
        check_range("leave_timeout", self.leave_timeout, 10 * MILLISECOND..=HOUR)?;
        check_range("keep_alive_interval", self.keep_alive_interval, 1000 * MILLISECOND..=HOUR)?;
        check_range("keep_alive_timeout", self.keep_alive_timeout, 100 * MILLISECOND..=HOUR)?;
        check_range("rounds", self.rounds, 1..=100)?;
        check_range("max_message_size", self.max_message_size, 64 << 10..=1 << 30)?;
        check_range("number of endpoints", self.endpoints.len(), 1..=MAX_ENDPOINTS)?;
        self.endpoints.iter().map(|text| self.endpoint(text)).collect()
    }

    /// Returns the level as request metadata.
    pub(crate) fn level(&self) -> Result<Option<AsciiMetadataValue>, OptionsError> {
        let Some(at) = &self.at else { return Ok(None) };
        let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || matches!(byte, b'-' | b'.');
        let is_name = |text: &str| (1..=63).contains(&text.len()) && text.bytes().all(is_allowed);
        let value = at.parse().ok().filter(|_| is_name(at));
        let invalid = || {
            let allowed = "the name of a cluster: 1 to 63 characters of a-z, 0-9, '-' and '.'".to_owned();
            OptionsError::OutOfRange { name: "at", value: format!("{at:?}"), allowed }
        };
        value.map(Some).ok_or_else(invalid)
    }

    /// Reads the TLS files, if TLS is configured.
    pub(crate) fn load_tls(&self) -> Result<Option<ClientTls>, OptionsError> {
        self.tls.as_ref().map(TlsOptions::load).transpose()
    }

    fn endpoint(&self, text: &str) -> Result<Address, OptionsError> {
        let invalid = |why| OptionsError::Endpoint { value: text.to_owned(), why };
        let address = Address::parse(text).map_err(invalid)?;
        if address.is_secure(false) && self.tls.is_none() {
            return Err(invalid("https needs to know the cluster's CA"));
        }
        Ok(address)
    }

    /// Returns one endpoint's share of the call timeout `limit`, given the number of `endpoints`.
    pub(crate) fn timeout_per_endpoint(&self, call_timeout: Duration, endpoints: usize) -> Duration {
        let shares = endpoints.clamp(1, 3) as u32;
        self.attempt_timeout.unwrap_or(call_timeout / shares).min(call_timeout)
    }
}

/// Checks that the value of an option is in its range.
pub(crate) fn check_range<T: PartialOrd + Debug>(
    name: &'static str,
    value: T,
    allowed: RangeInclusive<T>,
) -> Result<(), OptionsError> {
    if allowed.contains(&value) {
        return Ok(());
    }
    let allowed = format!("{:?} to {:?}", allowed.start(), allowed.end());
    Err(OptionsError::OutOfRange { name, value: format!("{value:?}"), allowed })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn defaults_are_valid() {
        assert_eq!(ClientOptions::new(["a:1", "b:2"]).check().unwrap().len(), 2);
    }

    #[test]
    fn invalid_option_is_reported_with_allowed_range() {
        let error = ClientOptions::new(["a:1"]).connect_timeout(Duration::ZERO).check().unwrap_err();
        assert_eq!(error.to_string(), "connect_timeout is 0ns, allowed is 10ms to 60s");
        let error = ClientOptions::new(["a:1"]).rounds(0).check().unwrap_err();
        assert_eq!(error.to_string(), "rounds is 0, allowed is 1 to 100");
        let error = ClientOptions::new(["a:1"]).at("e u").level().unwrap_err();
        assert!(error.to_string().starts_with("at is \"e u\", allowed is the name of a cluster"), "{error}");
        let error = ClientOptions::new(Vec::<String>::new()).check().unwrap_err();
        assert_eq!(error.to_string(), "number of endpoints is 0, allowed is 1 to 64");
        let error = ClientOptions::new(["a"]).check().unwrap_err();
        assert_eq!(error.to_string(), "\"a\" is no endpoint: the port is missing");
        let error = ClientOptions::new(["https://a:1"]).check().unwrap_err();
        assert_eq!(error.to_string(), "\"https://a:1\" is no endpoint: https needs to know the cluster's CA");
        let error =
            ClientOptions::new(["a:1"]).tls(TlsOptions::new("/none").server_name("a b")).load_tls().unwrap_err();
        assert_eq!(error.to_string(), "\"a b\" is no name that a certificate can have");
        let error = ClientOptions::new(["a:1"]).tls(TlsOptions::new("/none")).load_tls().unwrap_err();
        assert!(error.to_string().starts_with("cannot read /none: No such file"), "{error}");
    }

    #[test]
    fn endpoints_share_the_deadline() {
        let options = ClientOptions::new(["a:1"]);
        let limit = Duration::from_secs(6);
        assert_eq!(options.timeout_per_endpoint(limit, 1), limit);
        assert_eq!(options.timeout_per_endpoint(limit, 2), limit / 2);
        assert_eq!(options.timeout_per_endpoint(limit, 9), limit / 3);
        let fixed = options.attempt_timeout(Duration::from_secs(1));
        assert_eq!(fixed.timeout_per_endpoint(limit, 1), Duration::from_secs(1));
        assert_eq!(fixed.timeout_per_endpoint(Duration::from_millis(10), 1), Duration::from_millis(10));
    }
}
