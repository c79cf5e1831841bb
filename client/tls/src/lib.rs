//! TLS code that agents and clients share, below gRPC and the messages between agents.
//!
//! This crate reads certificates from files and reloads them when the files change ([`Renewed`]). It defines the errors
//! of those files ([`FileError`]), the faults of a peer ([`Fault`]), and a connection that records such a fault
//! ([`Stream`]). The caller decides whom to trust: agents have their own rules for each other, and clients use
//! [`ClientTls`]. The crate knows nothing of the data on a connection.
//!
//! ```text
//!   files --Renewed--> rustls configuration --handshake--> Stream --> gRPC, messages between agents
//!                                               `--> Fault (a text for people, a kind for programs)
//! ```

#[cfg(any(test, feature = "authority"))]
mod authority;
mod client;
mod connect;
mod fault;
mod files;
mod names;
mod renewed;
mod stream;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use rustls::crypto::CryptoProvider;

#[cfg(any(test, feature = "authority"))]
pub use authority::{Authority, Issued, Subject, Usage};
pub use client::ClientTls;
pub use connect::Connector;
pub use fault::Fault;
pub use files::{FileError, Pair, certificates, certified, roots};
pub use names::{dns_names, has_extended_key_usage, identities, is_issuer, key_hash, validity};
pub use renewed::Renewed;
pub use stream::{Faults, SPEAKS_TLS, Stream};

/// Returns the cryptography provider. It is the same for the whole program, and independent of the process default.
#[must_use]
#[expect(deprecated, reason = "ring has no post-quantum key exchange; see Cargo.toml of the workspace for the choice")]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}
