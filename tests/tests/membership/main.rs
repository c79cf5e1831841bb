//! System tests of membership: clusters form, change and end as agents start, leave, crash and are evicted.

#![allow(clippy::unwrap_used)]

use std::{fs, io::ErrorKind, path::Path};

use quorate::v1;
use quorate_tests::{Agent, Cluster, MAX_WAIT, wait_for, wait_until};

mod addresses;
mod crash;
mod data_folders;
mod evict;
mod form;
mod grpc;
mod leave;
mod pause;
mod random_returns;
mod refuse;
mod restart;
mod seeds;
mod wire;

/// Kills these agents, and then starts them again.
fn kill_and_restart(cluster: &mut Cluster, names: &[&str]) {
    names.iter().for_each(|name| cluster.agent_mut(name).sigkill());
    names.iter().for_each(|name| cluster.agent_mut(name).restart());
}

/// Sends SIGTERM to all these agents at once, and checks that each exits with code 0.
async fn stop(cluster: &mut Cluster, names: &[&str]) {
    names.iter().for_each(|name| cluster.agent(name).sigterm());
    for name in names {
        assert_eq!(cluster.agent_mut(name).exit().await.code(), Some(0), "{name}");
    }
}

async fn wait_for_view(agent: &Agent, description: &str, condition: impl Fn(&v1::View) -> bool) {
    let view = async || agent.view().await.ok().and_then(|response| response.view);
    wait_until(description, async || view().await.is_some_and(|view| condition(&view))).await;
}

/// Waits until all nodes vote and are present, according to the agent `name`.
async fn wait_for_all_voters(cluster: &Cluster, name: &str) {
    wait_for("all to vote", MAX_WAIT, async || {
        let voters = cluster.agent(name).client().voters().await.map_err(|error| error.to_string())?.voters;
        let all = voters.len() == cluster.agents().len() && voters.iter().all(|voter| voter.present);
        if all { Ok(()) } else { Err(format!("{voters:?}")) }
    })
    .await;
}

/// Copies a data folder while its agent runs.
fn copy(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    for file in fs::read_dir(from).unwrap().map(Result::unwrap).filter(|file| file.path().is_file()) {
        match fs::copy(file.path(), to.join(file.file_name())) {
            // The agent writes a file under a temporary name and renames it, so a listed name can be gone.
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            copied => assert!(copied.is_ok(), "{copied:?}"),
        }
    }
}
