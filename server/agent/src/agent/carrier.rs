//! Detects a network whose interface has no carrier, or whose address is on no interface. Services that need this
//! network then move at once, without waiting for peers to time out.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use if_addrs::{Interface, get_if_addrs};
use quorate_agent_config::NetworkConfig;
use quorate_core::types::Network;
use tokio::{sync::watch, time::sleep};

/// Time between two checks of the interfaces.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The local address that identifies the interface of a network.
struct LocalAddress {
    network: Network,
    ip: IpAddr,
    /// Whether the address must belong to this machine. Behind address translation it does not.
    is_bound: bool,
}

/// Keeps `dead` up to date until it has no receivers.
pub async fn run(networks: Vec<NetworkConfig>, dead: watch::Sender<BTreeSet<Network>>) {
    let addresses: Vec<LocalAddress> = networks.into_iter().filter_map(local_address).collect();
    while !addresses.is_empty() && !dead.is_closed() {
        match get_if_addrs() {
            Ok(interfaces) => {
                let current = without_carrier(&addresses, &interfaces);
                dead.send_if_modified(|previous| std::mem::replace(previous, current.clone()) != current);
            }
            Err(error) => tracing::debug!("cannot list the network interfaces of this machine: {error}"),
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn local_address(config: NetworkConfig) -> Option<LocalAddress> {
    let listen_ip = config.listen.ip();
    let is_bound = !listen_ip.is_unspecified();
    let advertised_ip = || config.advertise.as_str().parse().ok().map(|address: SocketAddr| address.ip());
    let ip = if is_bound { Some(listen_ip) } else { advertised_ip() };
    let ip = ip.filter(|ip| !ip.is_loopback())?;
    Some(LocalAddress { network: config.name, ip, is_bound })
}

fn without_carrier(networks: &[LocalAddress], interfaces: &[Interface]) -> BTreeSet<Network> {
    let is_dead = |address: &&LocalAddress| match interfaces.iter().find(|interface| interface.ip() == address.ip) {
        Some(interface) => !interface.is_oper_up(),
        None => address.is_bound,
    };
    networks.iter().filter(is_dead).map(|address| address.network.clone()).collect()
}
