//! Writes the configuration files that join several clusters of `quorated dev` into a cluster of clusters.

use std::{
    fs, io,
    net::SocketAddr,
    path::{Path, PathBuf},
};

use quorate_tls::{Authority, Pair, Subject};
use serde::Serialize;

use super::plan::{NodePlan, voters};

/// Name of the cluster of clusters.
pub(super) const LEVEL: &str = "sites";
/// Number of other sites' addresses that each node knows.
const SEEDS: usize = 4;

#[derive(Serialize)]
struct File {
    above: Above,
}

#[derive(Serialize)]
struct Above {
    cluster: &'static str,
    network: [Network; 1],
    discovery: Discovery,
    quorum: Quorum,
    #[serde(skip_serializing_if = "Option::is_none")]
    tls: Option<Tls>,
}

#[derive(Serialize)]
struct Network {
    listen: SocketAddr,
}

#[derive(Serialize)]
struct Discovery {
    seeds: Vec<SocketAddr>,
}

#[derive(Serialize)]
struct Quorum {
    bootstrap_expect: u16,
}

#[derive(Serialize)]
struct Tls {
    peer: Files,
}

#[derive(Serialize)]
struct Files {
    certificate: PathBuf,
    key: PathBuf,
    ca: PathBuf,
}

/// Writes a file for each node, and makes its process read it. With `tls`, the sites get certificates from a CA that no
/// node has.
pub(super) fn write(nodes: &mut [NodePlan], sites: u16, data: &Path, tls: bool) -> io::Result<()> {
    let folder = data.join(LEVEL);
    fs::create_dir_all(&folder)?;
    let authority = tls.then(|| Authority::new("Quorate dev sites CA")).transpose().map_err(io::Error::other)?;
    let ca = folder.join("ca.pem");
    if let Some(authority) = &authority {
        fs::write(&ca, authority.pem())?;
    }
    let doors: Vec<(String, SocketAddr)> = nodes.iter().map(|node| (node.cluster.clone(), node.door)).collect();
    for node in nodes {
        let others = doors.iter().filter(|(cluster, _)| *cluster != node.cluster);
        let certified = |authority: &Authority| -> io::Result<Tls> {
            let issued = authority.issue(&Subject::node(&node.cluster, &[])).map_err(io::Error::other)?;
            let Pair { certificate, key } = issued.write(&folder, &node.name).map_err(io::Error::other)?;
            Ok(Tls { peer: Files { certificate, key, ca: ca.clone() } })
        };
        let above = Above {
            cluster: LEVEL,
            network: [Network { listen: node.door }],
            discovery: Discovery { seeds: others.map(|(_, door)| *door).take(SEEDS).collect() },
            quorum: Quorum { bootstrap_expect: voters(sites) },
            tls: authority.as_ref().map(certified).transpose()?,
        };
        let path = folder.join(format!("{}.toml", node.name));
        fs::write(&path, toml::to_string(&File { above }).map_err(io::Error::other)?)?;
        node.flags.push(format!("--config={}", path.display()));
    }
    Ok(())
}
