//! Connection pool: the endpoints of a client and the connection to each.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use quorate_tls::{ClientTls, Connector, Faults};
use tonic::Status;
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::{Channel, Endpoint};

use crate::address::Address;
use crate::attempt::{Attempt, StreamPool};
use crate::error::{Cause, OptionsError, Tried};
use crate::key::{Key, RELOAD_INTERVAL, needs_tls};
use crate::liveness::Prober;
use crate::options::ClientOptions;
use crate::reason::Reason;
use crate::rotation::Rotation;

const USER_AGENT: &str = concat!("quorate-rust/", env!("CARGO_PKG_VERSION"));

/// Endpoints in the order they are tried, sharing one set of options. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Pool {
    slots: Arc<[Arc<Slot>]>,
    /// The endpoint that answered last.
    preferred: Arc<AtomicUsize>,
    options: Arc<ClientOptions>,
    /// The level that all calls address.
    at: Option<AsciiMetadataValue>,
    /// The access key that all calls send.
    key: Arc<Key>,
}

/// One endpoint and its connection. The connection is created on first use, and replaced when it is stuck.
struct Slot {
    name: String,
    endpoint: Endpoint,
    /// None for a Unix socket, which tonic connects to by itself.
    connector: Option<Connector>,
    faults: Faults,
    /// Whether the endpoint's last data was stale.
    is_stale: AtomicBool,
    connection: Mutex<Connection>,
}

/// A connection, with what its calls share.
type OpenConnection = (Channel, Arc<StreamPool>, Arc<Prober>);

#[derive(Default)]
struct Connection {
    generation: u64,
    open: Option<OpenConnection>,
    /// The key that the connection's calls use, and the first generation that used this key.
    key: (Option<AsciiMetadataValue>, u64),
}

impl Pool {
    pub(crate) fn new(options: ClientOptions) -> Result<Self, OptionsError> {
        let addresses = options.check()?;
        let (tls, at, key) = (options.load_tls()?, options.level()?, Arc::new(Key::new(options.key.clone())?));
        let slots = addresses
            .iter()
            .map(|address| Slot::new(address, &options, tls.as_ref()).map(Arc::new))
            .collect::<Result<Arc<[_]>, _>>()?;
        Ok(Self { slots, preferred: Arc::default(), options: Arc::new(options), at, key })
    }

    pub(crate) fn options(&self) -> &ClientOptions {
        &self.options
    }

    pub(crate) fn len(&self) -> usize {
        self.slots.len()
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.slots.iter().map(|slot| slot.name.as_str())
    }

    pub(crate) fn name(&self, index: usize) -> &str {
        &self.slots[index].name
    }

    /// Returns a pool of this endpoint alone, over the same connection.
    pub(crate) fn with_only(&self, index: usize) -> Self {
        let slots = Arc::from([Arc::clone(&self.slots[index])]);
        Self { slots, preferred: Arc::default(), ..self.clone() }
    }

    /// Returns the order in which to try endpoints, starting with the endpoint that answered last.
    pub(crate) fn rotation(&self) -> Rotation {
        Rotation::new(self.len(), self.preferred.load(Ordering::Relaxed))
    }

    pub(crate) fn prefer(&self, index: usize) {
        self.preferred.store(index, Ordering::Relaxed);
    }

    /// Prepares an attempt at this endpoint. The connection opens when the first request is sent.
    pub(crate) fn attempt(&self, index: usize, limit: Option<Duration>) -> Attempt {
        let (generation, (channel, streams, prober), key) = self.slots[index].connect(&self.key, RELOAD_INTERVAL);
        Attempt {
            channel,
            streams,
            prober,
            generation,
            limit,
            at: self.at.clone(),
            key,
            max_message_size: self.options.max_message_size,
            require_quorum: false,
            age: None,
        }
    }

    /// Records whether this endpoint's data is stale, and reports when it becomes stale.
    pub(crate) fn record_staleness(&self, index: usize, is_stale: bool) {
        let Slot { name, is_stale: was_stale, .. } = &*self.slots[index];
        if was_stale.load(Ordering::Relaxed) != is_stale && !was_stale.swap(is_stale, Ordering::Relaxed) && is_stale {
            tracing::warn!(endpoint = name, "the agent is cut off or has not joined: its data may be out of date");
            self.options.on_stale.iter().for_each(|handler| handler.call(name));
        }
    }

    /// Makes the next attempt open a new connection, unless the connection was already replaced since `generation`.
    pub(crate) fn reset_connection(&self, index: usize, generation: u64) {
        let mut connection = self.slots[index].lock();
        if connection.generation == generation {
            connection.open = None;
        }
    }

    /// Returns the cause of a failed attempt at this endpoint. Only the connection knows of a TLS fault that appeared
    /// after the handshake. The refusal of a key that was replaced since `generation` is not final.
    pub(crate) fn cause(&self, index: usize, generation: u64, status: &Status) -> Cause {
        let cause = Cause::from_status(status, self.name(index));
        if cause.reason() == Some(&Reason::BadKey) {
            self.slots[index].connect(&self.key, Duration::ZERO);
            if generation < self.slots[index].lock().key.1 {
                return Cause::Connect("the access key was replaced".to_owned());
            }
        }
        match (&cause, self.slots[index].faults.last()) {
            (Cause::Connect(_) | Cause::Lost(_), Some(fault)) => Cause::Untrusted(fault),
            _ => cause,
        }
    }

    pub(crate) fn tried(&self, index: usize, cause: Cause) -> Tried {
        Tried { endpoint: self.name(index).to_owned(), cause }
    }
}

impl Slot {
    fn new(address: &Address, options: &ClientOptions, tls: Option<&ClientTls>) -> Result<Self, OptionsError> {
        let invalid = || OptionsError::Endpoint { value: address.to_string(), why: "it makes no valid URI" };
        let tls = tls.filter(|_| address.is_secure(true)).cloned();
        let origin = address.origin(tls.is_some()).parse().map_err(|_| invalid())?;
        // The connector handles TLS, so tonic sees a plain-text connection.
        let endpoint = Endpoint::from_shared(address.target())
            .and_then(|endpoint| endpoint.user_agent(USER_AGENT))
            .map_err(|_| invalid())?
            .origin(origin)
            .connect_timeout(options.connect_timeout)
            .http2_keep_alive_interval(options.keep_alive_interval)
            .keep_alive_timeout(options.keep_alive_timeout)
            .keep_alive_while_idle(true);
        let faults = Faults::default();
        let connector = matches!(address, Address::Tcp { .. })
            .then(|| Connector::new(tls, Some(options.connect_timeout), faults.clone()));
        let (is_stale, connection) = <_>::default();
        Ok(Self { name: address.to_string(), endpoint, connector, faults, is_stale, connection })
    }

    /// Returns the connection with its generation, and a key of at most this age. A changed key gets a new connection.
    fn connect(&self, key: &Key, max_age: Duration) -> (u64, OpenConnection, Option<AsciiMetadataValue>) {
        let mut connection = self.lock();
        let key = key.get(max_age);
        if key != connection.key.0 {
            (connection.open, connection.key) = (None, (key.clone(), connection.generation + 1));
        }
        if let Some(open) = &connection.open {
            return (connection.generation, open.clone(), key);
        }
        let channel = match &self.connector {
            Some(connector) => {
                self.endpoint.connect_with_connector_lazy(connector.clone().with_secret(needs_tls(key.as_ref())))
            }
            None => self.endpoint.connect_lazy(),
        };
        connection.generation += 1;
        (connection.generation, connection.open.insert((channel, Arc::default(), Arc::default())).clone(), key)
    }

    /// Ignores poisoning: no code under the lock can leave the connection half changed.
    fn lock(&self) -> MutexGuard<'_, Connection> {
        self.connection.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[tokio::test]
    async fn stuck_connection_is_replaced_once_per_generation() {
        let pool = Pool::new(ClientOptions::new(["127.0.0.1:1"])).unwrap();
        let first = pool.attempt(0, None).generation;
        assert_eq!(pool.attempt(0, None).generation, first);
        pool.reset_connection(0, first);
        let second = pool.attempt(0, None).generation;
        assert!(second > first);
        pool.reset_connection(0, first);
        assert_eq!(pool.attempt(0, None).generation, second);
    }

    #[tokio::test]
    async fn single_endpoint_pool_shares_the_connection() {
        let pool = Pool::new(ClientOptions::new(["127.0.0.1:1", "127.0.0.1:2"])).unwrap();
        let single = pool.with_only(1);
        assert_eq!(single.names().collect::<Vec<_>>(), ["127.0.0.1:2"]);
        let generation = single.attempt(0, None).generation;
        pool.reset_connection(1, generation);
        assert!(single.attempt(0, None).generation > generation);
    }
}
