//! Look-ups of host and service names.
//!
//! Host names go to the system's resolver, so that all its sources (hosts file, DNS, more) count. That resolver cannot
//! look up service (SRV) names, so these go to the DNS servers of `resolv.conf`. When servers are configured, all names
//! go to them. Nothing is cached and `resolv.conf` is read each time, so that a change is seen at the next look-up.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use hickory_resolver::{
    Resolver, TokioResolver,
    config::{ConnectionConfig, NameServerConfig, ResolverConfig},
    net::runtime::TokioRuntimeProvider,
    proto::rr::{RData, rdata::SRV},
};
use quorate_core::types::Address;
use tokio::{
    net::TcpStream,
    time::{sleep, timeout},
};

/// Time between two attempts to connect while none is answered.
const CONNECT_RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// Service names may lead to at most this many hosts.
const MAX_TARGETS: usize = 64;

/// Resolver for host and service names.
#[derive(Clone, Debug, Default)]
pub struct Dns {
    servers: Vec<SocketAddr>,
}

impl Dns {
    /// Creates a resolver that asks these servers, or the system if there are none.
    #[must_use]
    pub fn new(servers: &[SocketAddr]) -> Self {
        Self { servers: servers.to_vec() }
    }

    /// Connects to `host:port`. Tries the addresses of the host one after the other.
    ///
    /// # Errors
    /// The error of the look-up, or that of the last address.
    pub async fn connect(&self, address: &str) -> io::Result<TcpStream> {
        let addresses = self.socket_addresses(address).await?;
        let connect = || TcpStream::connect(addresses.as_slice());
        // TCP repeats a lost SYN only after a second. Short attempts in parallel with the first find a repaired network
        // sooner.
        let retries = async {
            sleep(CONNECT_RETRY_INTERVAL).await;
            loop {
                if let Ok(result) = timeout(CONNECT_RETRY_INTERVAL, connect()).await {
                    return result;
                }
            }
        };
        tokio::select! {
            result = connect() => result,
            Ok(stream) = retries => Ok(stream),
        }
    }

    async fn socket_addresses(&self, address: &str) -> io::Result<Vec<SocketAddr>> {
        if self.servers.is_empty() || address.parse::<SocketAddr>().is_ok() {
            return Ok(tokio::net::lookup_host(address).await?.collect());
        }
        let parts = address.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse::<u16>().ok()?)));
        let (host, port) =
            parts.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, "the address has no port"))?;
        let lookup = self.resolver().map_err(io::Error::other)?.lookup_ip(host).await.map_err(io::Error::other)?;
        Ok(lookup.iter().map(|ip| SocketAddr::new(ip, port)).collect())
    }

    /// Resolves the addresses of a host.
    pub async fn resolve_host(&self, host: &str, port: u16) -> Result<Vec<Address>, String> {
        if self.servers.is_empty() {
            let lookup = tokio::net::lookup_host((host, port)).await.map_err(|error| error.to_string())?;
            return Ok(lookup.map(|address| to_address(address.ip(), port)).collect());
        }
        let lookup = self.resolver()?.lookup_ip(host).await.map_err(|error| error.to_string())?;
        Ok(lookup.iter().map(|ip| to_address(ip, port)).collect())
    }

    /// Resolves the addresses of all hosts that offer a service. Hosts without an address are left out, unless no host
    /// has one.
    pub async fn resolve_service(&self, name: &str) -> Result<Vec<Address>, String> {
        let response = self.resolver()?.srv_lookup(name).await.map_err(|error| error.to_string())?;
        let targets = response.answers().iter().filter_map(|record| match &record.data {
            RData::SRV(target) if target.port != 0 && !target.target.is_root() => Some(target),
            _ => None,
        });
        let mut all_addresses = Vec::new();
        let mut last_error = None;
        for SRV { target, port, .. } in targets.take(MAX_TARGETS) {
            match self.resolve_host(&target.to_string(), *port).await {
                Ok(addresses) => all_addresses.extend(addresses),
                Err(error) => last_error = Some(format!("{target}: {error}")),
            }
        }
        match last_error {
            Some(error) if all_addresses.is_empty() => Err(error),
            _ => Ok(all_addresses),
        }
    }

    fn resolver(&self) -> Result<TokioResolver, String> {
        let mut builder = if self.servers.is_empty() {
            Resolver::builder_tokio().map_err(|error| format!("no DNS server is known: {error}"))?
        } else {
            let servers = self.servers.iter().map(name_server).collect();
            let config = ResolverConfig::from_name_servers(servers);
            Resolver::builder_with_config(config, TokioRuntimeProvider::default())
        };
        builder.options_mut().cache_size = 0;
        builder.build().map_err(|error| error.to_string())
    }
}

fn name_server(address: &SocketAddr) -> NameServerConfig {
    let mut connections = [ConnectionConfig::udp(), ConnectionConfig::tcp()];
    for connection in &mut connections {
        connection.port = address.port();
    }
    NameServerConfig::new(address.ip(), true, connections.into())
}

fn to_address(ip: IpAddr, port: u16) -> Address {
    Address::new(&SocketAddr::new(ip, port).to_string())
}
