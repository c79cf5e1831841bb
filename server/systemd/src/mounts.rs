//! The devices of mount units.

use std::{collections::BTreeMap, fmt::Write, os::unix::ffi::OsStrExt, path::Path};

use tokio::{runtime::Builder, time::timeout};

use crate::{
    failure::{Failure, is_booted},
    state::Mount,
    systemd::{RESPONSE_TIMEOUT, Systemd},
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
    runtime.and_then(|runtime| runtime.block_on(async { timeout(RESPONSE_TIMEOUT, read).await.ok() }));
    mounts
}

/// Makes a shutdown stop the agent before systemd unmounts a folder that another program has mounted (U7). Blocks for up to 5 s.
pub fn order_mount_before_agent(mount_point: &Path) {
    let Some(path) = mount_point.canonicalize().ok().filter(|_| is_booted()) else { return };
    let name = unit_name(&path);
    let order = async { Systemd::connect().await?.load(&name).await?.order_before_agent().await };
    if let Ok(runtime) = Builder::new_current_thread().enable_all().build() {
        // This fails if an earlier start has done it, or if the agent has no unit.
        let _ = runtime.block_on(async { timeout(RESPONSE_TIMEOUT, order).await });
    }
}

/// Returns the name of the mount unit of a canonical path, as systemd.unit(5) escapes it.
fn unit_name(path: &Path) -> String {
    let mut name = String::new();
    for byte in path.as_os_str().as_bytes().iter().skip(1) {
        match *byte {
            b'/' => name.push('-'),
            b'.' if !name.is_empty() => name.push('.'),
            b'0'..=b'9' | b'a'..=b'z' | b'A'..=b'Z' | b':' | b'_' => name.push(char::from(*byte)),
            _ => drop(write!(name, "\\x{byte:02x}")),
        }
    }
    name + ".mount"
}

/// The check that the stop of a mount has released its file system.
pub trait MountCheck {
    /// Records the device that is mounted on a folder now.
    fn record(&self, mount_point: &Path);

    /// Checks that this node no longer uses the recorded devices, nor the one with this name. Blocks.
    ///
    /// # Errors
    /// A message that names the user of the device.
    fn check_unmounted(&self, device: &str, mount_point: &Path) -> Result<(), String>;
}

/// Returns the mounts among a unit and its parts.
async fn mounts_of(name: &str) -> Result<Vec<Mount>, Failure> {
    let (systemd, mut mounts) = (Systemd::connect().await?, Vec::new());
    for name in systemd.with_parts(name).await?.iter().filter(|name| name.ends_with(".mount")) {
        mounts.push(systemd.load(name).await?.mount().await?);
    }
    Ok(mounts)
}

/// Records the devices of a unit and its parts. Without the bus, the check uses those of the start.
pub(crate) async fn record(name: &str, check: &impl MountCheck) {
    mounts_of(name).await.iter().flatten().for_each(|mount| check.record(&mount.folder));
}

/// Fails while this node uses a file system of a unit that has stopped, or of its parts.
pub(crate) async fn check_unmounted(name: &str, check: &impl MountCheck) -> Result<(), Failure> {
    let mounts = mounts_of(name).await?;
    mounts
        .iter()
        .try_for_each(|mount| check.check_unmounted(&mount.device, &mount.folder))
        .map_err(Failure::UnexpectedState)
}
