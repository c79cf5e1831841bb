//! TCP health check: passes if an address accepts connections.

use std::fmt::Display;

use tokio::net::{TcpStream, ToSocketAddrs};

use super::error::CheckError;

/// Connects to an address, and returns the connection.
pub(super) async fn probe(address: impl ToSocketAddrs + Display) -> Result<TcpStream, CheckError> {
    let target = address.to_string();
    TcpStream::connect(address).await.map_err(|error| CheckError::Unreachable { target, reason: error.to_string() })
}
