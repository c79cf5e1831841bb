//! The devices of mount units.

use std::collections::BTreeMap;

use tokio::{runtime::Builder, time::timeout};

use crate::{
    state::Mount,
    systemd::{ANSWER, Systemd},
};

/// Returns the sources of those mount units that systemd describes within 5 s. Blocks.
#[must_use]
pub fn mounts(units: &[String]) -> BTreeMap<String, Mount> {
    let mut mounts = BTreeMap::new();
    let read = async {
        let Ok(systemd) = Systemd::connect().await else { return };
        for name in units {
            if let Ok(unit) = systemd.load(name).await
                && let Ok(mount) = unit.mount().await
            {
                mounts.insert(name.clone(), mount);
            }
        }
    };
    let runtime = (!units.is_empty()).then(|| Builder::new_current_thread().enable_all().build().ok()).flatten();
    runtime.and_then(|runtime| runtime.block_on(async { timeout(ANSWER, read).await.ok() }));
    mounts
}
