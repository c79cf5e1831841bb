//! TLS code that agents and clients share, below gRPC and the messages between agents.
//!
//! Owns how certificates are read from files and taken anew when the files change ([`Renewed`]), what can be wrong with
//! them ([`FileError`]), what can be wrong with the other end ([`Fault`]), and the connection that remembers it
//! ([`Stream`]). Whom to trust is the caller's business: agents have rules of their own for each other, clients use
//! [`ClientTls`]. Knows nothing of what is said on a connection.
//!
//! ```text
//!   files --Renewed--> rustls configuration --handshake--> Stream --> gRPC, messages between agents
//!                                               `--> Fault (words for people, a kind for programs)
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
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}
