//! The devices of mount units.

use std::collections::BTreeMap;

use tokio::{runtime::Builder, time::timeout};

use crate::{
    failure::Failure,
    state::Mount,
    systemd::{ANSWER, Systemd},
};

/// Returns the sources of those mount units that systemd describes within 5 s. Blocks.
#[must_use]
pub fn mounts(units: &[String]) -> BTreeMap<String, Mount> {
    let mut mounts = BTreeMap::new();
    let read = async {
        let systemd = Systemd::connect().await?;
        for name in units {
            mounts.insert(name.clone(), systemd.load(name).await?.mount().await?);
        }
        Ok::<_, Failure>(())
    };
    match Builder::new_current_thread().enable_all().build() {
        Ok(runtime) if !units.is_empty() => drop(runtime.block_on(async { timeout(ANSWER, read).await })),
        _ => drop(read),
    }
    mounts
}
