//! The errors of setting up TLS between nodes.

use quorate_agent_host::store::error::StoreError;
use quorate_core::types::NodeName;
use quorate_tls::FileError;

/// The reason why a node cannot set up TLS for its peers.
#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    /// The configured files cannot be used.
    #[error(transparent)]
    Files(#[from] FileError),
    /// The credentials in the data folder cannot be read or written.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The node's key cannot be generated.
    #[error(transparent)]
    Key(#[from] rcgen::Error),
    /// No certificate can have the node's name.
    #[error("node_name is {0}; it must be a DNS name, because the certificate contains it")]
    NodeName(NodeName),
}
