//! Records the starts of the members, so that this node also refuses an old copy of a data folder after its own restart (D2, U5).

use std::sync::Weak;

use quorate_agent_host::store::Store;
use quorate_agent_runtime::driver::Handle;
use quorate_core::types::Identity;
use tokio::task::spawn_blocking;

/// Runs until the driver ends. The reference is weak because the store holds the lock of the data folder.
pub(super) async fn record(store: Weak<Store>, handle: Handle) {
    let mut views = handle.watch_view();
    drop(handle);
    loop {
        let view = views.borrow_and_update().view.clone();
        if let Some(view) = view.filter(|view| view.members.len() > 1) {
            let members: Vec<Identity> = view.members.iter().map(|member| member.identity.clone()).collect();
            let Some(store) = store.upgrade() else { return };
            // The writer of promises reports a failing disk.
            drop(spawn_blocking(move || store.record_starts(&members)).await);
        }
        if views.changed().await.is_err() {
            return;
        }
    }
}
