//! `quorated dev`: a cluster of real agents on this machine, to try things out. Each *site* is one such cluster.
//!
//! Every node is a process of this same program, configured only by flags. This module starts, watches and stops the
//! nodes, and queries their views as any client would. The kernel kills the nodes when this process ends for any
//! reason, so none is left behind.
//!
//! ```text
//!   plan --> child (one per node) --exit--> cluster --> stdout
//!                  ^ gRPC                      ^
//!                  +------ views --------------+
//! ```

mod certificates;
mod child;
mod cluster;
mod commands;
mod plan;
mod sites;
mod style;
mod views;

use std::{net::TcpListener, path::PathBuf};

use tempfile::TempDir;

use self::{
    cluster::Cluster,
    plan::{Certificates, Plan},
};
use crate::output::print_error;
use crate::{cli::DevArgs, error::AgentError};

/// Maximum number of nodes: each kind of listener has this many ports.
const MAX_NODES: u16 = 99;

/// Runs the cluster until Ctrl-C, a termination signal, or the end of all its nodes.
///
/// # Errors
/// When it cannot be started, or all nodes have ended by themselves.
pub fn run(args: &DevArgs) -> Result<(), AgentError> {
    if args.nodes * args.sites > MAX_NODES {
        let text = format!("{} clusters of {} nodes: at most {MAX_NODES} nodes can be started", args.sites, args.nodes);
        return Err(AgentError::Runtime(text));
    }
    let (dir, _temporary) = data_folder(args)?;
    let mut plan = Plan::new(args, dir);
    check_addresses_free(&plan)?;
    if args.tls {
        plan.certificates = Some(Certificates::create(&plan.data_dir.join("tls"), &mut plan.nodes)?);
    }
    if args.sites > 1 {
        sites::write(&mut plan.nodes, args.sites, &plan.data_dir, args.tls)
            .map_err(|error| AgentError::Runtime(format!("cannot write to {}: {error}", plan.data_dir.display())))?;
    }
    // One thread: the kernel ties a child to the thread that started it, and this one lives until the end.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| AgentError::Runtime(format!("cannot start: {error}")))?;
    runtime.block_on(Cluster::new(plan, args.respawn).run())
}

/// Returns the folder for all nodes. A temporary folder is deleted when the second value is dropped.
fn data_folder(args: &DevArgs) -> Result<(PathBuf, Option<TempDir>), AgentError> {
    if let Some(dir) = &args.data_dir {
        let dir =
            std::path::absolute(dir).map_err(|error| AgentError::Runtime(format!("{}: {error}", dir.display())))?;
        return Ok((dir, None));
    }
    let temporary = tempfile::Builder::new().prefix("quorate-dev-").tempdir();
    let temporary =
        temporary.map_err(|error| AgentError::Runtime(format!("cannot make a temporary folder: {error}")))?;
    Ok((temporary.path().to_path_buf(), Some(temporary)))
}

/// Reports all addresses that are already in use, before anything is started.
fn check_addresses_free(plan: &Plan) -> Result<(), AgentError> {
    let mut first_error = None;
    for (purpose, address) in plan.addresses() {
        if let Err(source) = TcpListener::bind(address) {
            print_error(format_args!("{address} ({purpose}) cannot be listened on: {source}"));
            first_error.get_or_insert(AgentError::Listen { purpose, address, source });
        }
    }
    let Some(error) = first_error else { return Ok(()) };
    print_error("Another cluster may be running; --base-port chooses other ports.");
    Err(error)
}

#[cfg(test)]
mod tests;
