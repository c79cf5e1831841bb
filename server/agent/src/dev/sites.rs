//! Writes the configuration files that join several clusters of `quorated dev` into a cluster of clusters.

use std::{fs, io, net::SocketAddr, path::Path};

use quorate_tls::{Authority, Pair, Subject};
use serde_json::{json, to_value};

use super::plan::{NodePlan, bootstrap_expect};

/// Name of the cluster of clusters.
pub(super) const TOP_CLUSTER: &str = "sites";
/// Number of other sites' addresses that each node knows.
const SEED_COUNT: usize = 4;

/// Writes a file for each node, and makes its process read it. With `tls`, the sites get certificates from a CA that no
/// node has.
pub(super) fn write(nodes: &mut [NodePlan], sites: u16, data: &Path, tls: bool) -> io::Result<()> {
    let folder = data.join(TOP_CLUSTER);
    fs::create_dir_all(&folder)?;
    let authority = tls.then(|| Authority::new("Quorate dev sites CA")).transpose().map_err(io::Error::other)?;
    let ca = folder.join("ca.pem");
    if let Some(authority) = &authority {
        fs::write(&ca, authority.pem())?;
    }
    let listeners: Vec<(String, SocketAddr)> =
        nodes.iter().map(|node| (node.cluster.clone(), node.site_peer)).collect();
    for node in nodes {
        let others = listeners.iter().filter(|(cluster, _)| *cluster != node.cluster);
        let seeds: Vec<SocketAddr> = others.map(|(_, address)| *address).take(SEED_COUNT).collect();
        let (listen, expected) = (node.site_peer, bootstrap_expect(sites));
        let mut config = json!({ "above": {
            "cluster": TOP_CLUSTER,
            "network": [{ "listen": listen }],
            "discovery": { "seeds": seeds },
            "quorum": { "bootstrap_expect": expected },
        } });
        if let Some(authority) = &authority {
            let issued = authority.issue(&Subject::node(&node.cluster, &[])).map_err(io::Error::other)?;
            let Pair { certificate, key } = issued.write(&folder, &node.name).map_err(io::Error::other)?;
            // `json!` would panic on a path that is not UTF-8.
            let (certificate, key, ca) = (to_value(certificate)?, to_value(key)?, to_value(&ca)?);
            config["above"]["tls"] = json!({ "peer": { "certificate": certificate, "key": key, "ca": ca } });
        }
        let path = folder.join(format!("{}.toml", node.name));
        fs::write(&path, toml::to_string(&config).map_err(io::Error::other)?)?;
        node.flags.push(format!("--config={}", path.display()));
    }
    Ok(())
}
