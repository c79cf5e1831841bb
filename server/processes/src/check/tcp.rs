//! TCP health check: passes if an address accepts connections.

use std::fmt::Display;

use tokio::net::{TcpStream, ToSocketAddrs};

use super::unwell::Unwell;

/// Connects to an address, and returns the connection.
pub(super) async fn probe(address: impl ToSocketAddrs + Display) -> Result<TcpStream, Unwell> {
    let to = address.to_string();
    TcpStream::connect(address).await.map_err(|why| Unwell::Unreachable { to, why: why.to_string() })
}
