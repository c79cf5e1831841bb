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
const CONNECT_AGAIN: Duration = Duration::from_millis(200);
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
        let addresses = self.addresses(address).await?;
        let connect = || TcpStream::connect(addresses.as_slice());
        // TCP repeats a lost SYN only after a second. Short attempts in parallel with the first find a repaired network
        // sooner.
        let retries = async {
            sleep(CONNECT_AGAIN).await;
            loop {
                if let Ok(result) = timeout(CONNECT_AGAIN, connect()).await {
                    return result;
                }
            }
        };
        tokio::select! {
            result = connect() => result,
            Ok(stream) = retries => Ok(stream),
        }
    }

    async fn addresses(&self, address: &str) -> io::Result<Vec<SocketAddr>> {
        if self.servers.is_empty() || address.parse::<SocketAddr>().is_ok() {
            return Ok(tokio::net::lookup_host(address).await?.collect());
        }
        let parts = address.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse::<u16>().ok()?)));
        let (host, port) =
            parts.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, "the address has no port"))?;
        let found = self.resolver().map_err(io::Error::other)?.lookup_ip(host).await.map_err(io::Error::other)?;
        Ok(found.iter().map(|ip| SocketAddr::new(ip, port)).collect())
    }

    /// Resolves the addresses of a host.
    pub(crate) async fn host(&self, host: &str, port: u16) -> Result<Vec<Address>, String> {
        if self.servers.is_empty() {
            let found = tokio::net::lookup_host((host, port)).await.map_err(|why| why.to_string())?;
            return Ok(found.map(|address| written(address.ip(), port)).collect());
        }
        let found = self.resolver()?.lookup_ip(host).await.map_err(|why| why.to_string())?;
        Ok(found.iter().map(|ip| written(ip, port)).collect())
    }

    /// Resolves the addresses of all hosts that offer a service. Hosts without an address are left out, unless no host
    /// has one.
    pub(crate) async fn service(&self, name: &str) -> Result<Vec<Address>, String> {
        let answer = self.resolver()?.srv_lookup(name).await.map_err(|why| why.to_string())?;
        let targets = answer.answers().iter().filter_map(|record| match &record.data {
            RData::SRV(target) if target.port != 0 && !target.target.is_root() => Some(target),
            _ => None,
        });
        let mut found = Vec::new();
        let mut failed = None;
        for SRV { target, port, .. } in targets.take(MAX_TARGETS) {
            match self.host(&target.to_string(), *port).await {
                Ok(addresses) => found.extend(addresses),
                Err(why) => failed = Some(format!("{target}: {why}")),
            }
        }
        match failed {
            Some(why) if found.is_empty() => Err(why),
            _ => Ok(found),
        }
    }

    fn resolver(&self) -> Result<TokioResolver, String> {
        let mut builder = if self.servers.is_empty() {
            Resolver::builder_tokio().map_err(|why| format!("no DNS server is known: {why}"))?
        } else {
            let servers = self.servers.iter().map(server).collect();
            let config = ResolverConfig::from_name_servers(servers);
            Resolver::builder_with_config(config, TokioRuntimeProvider::default())
        };
        builder.options_mut().cache_size = 0;
        builder.build().map_err(|why| why.to_string())
    }
}

fn server(address: &SocketAddr) -> NameServerConfig {
    let mut connections = [ConnectionConfig::udp(), ConnectionConfig::tcp()];
    for connection in &mut connections {
        connection.port = address.port();
    }
    NameServerConfig::new(address.ip(), true, connections.into())
}

fn written(ip: IpAddr, port: u16) -> Address {
    Address::new(&SocketAddr::new(ip, port).to_string())
}
