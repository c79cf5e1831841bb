//! Detects a network whose interface has no carrier, or whose address is on no interface. Services that need this
//! network then move at once, without waiting for peers to time out.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use if_addrs::{Interface, get_if_addrs};
use quorate_core::types::Network;
use tokio::{sync::watch, time::sleep};

use crate::config::NetworkConfig;

/// Time between two checks of the interfaces.
const EVERY: Duration = Duration::from_millis(250);

/// The local address that identifies the interface of a network.
struct Own {
    network: Network,
    ip: IpAddr,
    /// Whether the address must belong to this machine. Behind address translation it does not.
    bound: bool,
}

/// Keeps `dead` up to date until it has no receivers.
pub async fn run(networks: Vec<NetworkConfig>, dead: watch::Sender<BTreeSet<Network>>) {
    let own: Vec<Own> = networks.into_iter().filter_map(local_address).collect();
    while !own.is_empty() && !dead.is_closed() {
        match get_if_addrs() {
            Ok(interfaces) => {
                let found = without_carrier(&own, &interfaces);
                dead.send_if_modified(|known| std::mem::replace(known, found.clone()) != found);
            }
            Err(why) => tracing::debug!("cannot list the network interfaces of this machine: {why}"),
        }
        sleep(EVERY).await;
    }
}

fn local_address(config: NetworkConfig) -> Option<Own> {
    let listens = config.listen.ip();
    let bound = !listens.is_unspecified();
    let advertises = || config.advertise.as_str().parse().ok().map(|address: SocketAddr| address.ip());
    let ip = if bound { Some(listens) } else { advertises() };
    let ip = ip.filter(|ip| !ip.is_loopback())?;
    Some(Own { network: config.name, ip, bound })
}

fn without_carrier(networks: &[Own], interfaces: &[Interface]) -> BTreeSet<Network> {
    let is_dead = |own: &&Own| match interfaces.iter().find(|interface| interface.ip() == own.ip) {
        Some(interface) => !interface.is_oper_up(),
        None => own.bound,
    };
    networks.iter().filter(is_dead).map(|own| own.network.clone()).collect()
}
