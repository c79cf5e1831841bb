//! Stores the last known addresses of the other members in the data folder. Nodes then find each other after all were
//! stopped, even if every seed machine has been replaced.
//!
//! The file may be deleted at any time. An unreadable file does not prevent the start.

use std::{collections::BTreeSet, path::PathBuf};

use quorate_agent_host::store::peers;
use quorate_agent_runtime::driver::Handle;
use quorate_agent_transport::discovery::Sink;
use quorate_core::{
    STORED_PEERS_SOURCE,
    status::{MembershipState, NodeStatus, ViewState},
    types::{Address, NodeName},
};
use tokio::task::spawn_blocking;

/// Offers the stored addresses to discovery until this node is in a view with others. From then on, stores the
/// addresses of the view's members.
pub(super) async fn run(folder: PathBuf, me: NodeName, handle: Handle, sink: Sink) {
    let (mut stored, mut owners) = (peers::load(&folder), peers::load_owners(&folder));
    if !stored.is_empty() && sink.send((STORED_PEERS_SOURCE.into(), stored.iter().cloned().collect())).await.is_err() {
        return;
    }
    let mut views = handle.watch_view();
    let mut has_offered = !stored.is_empty();
    loop {
        let (state, members) = {
            let view = views.borrow_and_update();
            (view.state, view.view.as_ref().map_or(0, |view| view.members.len()))
        };
        if state == ViewState::Stable && members > 1 {
            // From here on, the core searches for lost members by itself.
            if std::mem::take(&mut has_offered) && sink.send((STORED_PEERS_SOURCE.into(), Vec::new())).await.is_err() {
                return;
            }
            let Ok(nodes) = handle.nodes().await else { return };
            let members =
                nodes.into_iter().filter(|node| node.membership == MembershipState::Member && node.name != me);
            let endpoints =
                |node: NodeStatus| node.endpoints.into_iter().map(move |(_, endpoint)| (endpoint, node.name.clone()));
            let current_owners: peers::Owners = members.flat_map(endpoints).take(peers::MAX_ADDRESSES).collect();
            let addresses: BTreeSet<Address> = current_owners.keys().cloned().collect();
            let former = owners.iter().filter(|(address, _)| !addresses.contains(*address)).take(peers::MAX_ADDRESSES);
            let all_owners =
                former.map(|(address, name)| (address.clone(), name.clone())).chain(current_owners).collect();
            if addresses != stored || all_owners != owners {
                (stored, owners) = (addresses, all_owners);
                let (folder, stored, owners) = (folder.clone(), stored.clone(), owners.clone());
                // A failure is ignored: its cause also fails the agent's essential writes, and those are reported.
                drop(spawn_blocking(move || peers::save(&folder, &stored, &owners)).await);
            }
        }
        if views.changed().await.is_err() {
            return;
        }
    }
}
