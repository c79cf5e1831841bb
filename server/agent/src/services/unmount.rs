//! The check that a stop has released a file system (F1).
//!
//! `umount` succeeds while a bind mount, the mount namespace of a container, or an open file after a lazy unmount keeps the file system
//! alive. The kernel then still writes to the device. The commands of an instance record its devices, since a link to one may go.

use std::{
    collections::BTreeSet,
    env, fs,
    path::{Path, PathBuf},
    process::{Command, ExitCode},
    thread::sleep,
    time::{Duration, Instant},
};

use quorate_core::types::service::Service;
use quorate_processes::write_whole;
use quorate_systemd::MountCheck;
use serde::{Deserialize, Serialize};

use super::{
    block_device::{BlockDevice, entries, escape},
    record::Record,
};
use crate::definition;

/// Time for which a user may outlast the stop, such as a process that is ending.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause between two searches for users.
const PAUSE: Duration = Duration::from_millis(100);
/// Name of the file with the [`Mounts`] of an instance.
const FILE: &str = "mounts.json";

/// Runs an action of a `Filesystem` resource, whose command is in the arguments. Checks the result of `stop`.
#[must_use]
pub fn main() -> ExitCode {
    let parameter = |name: &str| env::var(format!("OCF_RESKEY_{name}")).unwrap_or_default();
    let (check, mount_point) = (InstanceMounts::of_this_process(), PathBuf::from(parameter("directory")));
    let is_stop = env::args_os().next_back().is_some_and(|word| word == "stop");
    if let Some(check) = check.as_ref().filter(|_| is_stop) {
        check.record(&mount_point);
    }
    let mut words = env::args_os().skip(2);
    let result = match (Command::new(words.next().unwrap_or_default()).args(words).status(), check) {
        (Err(why), _) => Err(why.to_string()),
        (Ok(status), _) if !status.success() => {
            return status.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(1).into();
        }
        (Ok(_), Some(check)) if is_stop => check.check_unmounted(&parameter("device"), &mount_point),
        (Ok(_), check) => {
            check.inspect(|check| check.record(&mount_point));
            Ok(())
        }
    };
    result.inspect_err(|why| eprintln!("ocf-exit-reason:{why}")).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

/// The devices that one start of an instance has mounted.
#[derive(Default, Serialize, Deserialize)]
struct Mounts {
    run: String,
    devices: BTreeSet<BlockDevice>,
}

/// The file systems of an instance whose stop is checked.
#[derive(Debug)]
pub struct InstanceMounts {
    folder: PathBuf,
    run: String,
    requires_fencing: bool,
}

impl InstanceMounts {
    /// Returns those of the instance that this process is a command of, if it requires fencing or is storage for one node.
    #[must_use]
    pub fn of_this_process() -> Option<Self> {
        let fencing_file = PathBuf::from(env::var_os(quorate_systemd::FENCING_FILE)?);
        let (folder, requires_fencing) = (fencing_file.parent()?.to_owned(), fencing_file.exists());
        let is_storage = |service: Service| service.is_single() && !service.resource.storage.is_empty();
        let run = env::var("QUORATE_RUN").ok()?;
        (requires_fencing || service_in(&folder).is_some_and(is_storage)).then_some(Self {
            folder,
            run,
            requires_fencing,
        })
    }

    fn devices(&self) -> BTreeSet<BlockDevice> {
        let mounts = fs::read(self.folder.join(FILE)).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        mounts.filter(|mounts: &Mounts| mounts.run == self.run).unwrap_or_default().devices
    }

    /// Returns the mount points of the other instances of this node.
    fn other_mount_points(&self) -> BTreeSet<String> {
        let folders = self.folder.parent().into_iter().flat_map(entries).filter(|folder| *folder != self.folder);
        folders.filter_map(|folder| definition::mount_point(&service_in(&folder)?)).map(|path| escape(&path)).collect()
    }
}

impl MountCheck for InstanceMounts {
    fn record(&self, mount_point: &Path) {
        let mut devices = self.devices();
        if BlockDevice::first_mounted_on(mount_point).is_some_and(|device| devices.insert(device)) {
            let bytes = serde_json::to_vec(&Mounts { run: self.run.clone(), devices }).unwrap_or_default();
            if let Err(why) = write_whole(&self.folder.join(FILE), &bytes) {
                eprintln!("cannot record the device of {}: {why}", mount_point.display());
            }
        }
    }

    fn check_unmounted(&self, device: &str, mount_point: &Path) -> Result<(), String> {
        let (recorded, mut others) = (self.devices(), self.other_mount_points());
        others.remove(&escape(mount_point));
        // The node may use a device for itself that this instance has never mounted.
        let named = BlockDevice::find(device).filter(|_| self.requires_fencing);
        let user = |device: &BlockDevice| {
            // Several services may mount one file system. The last stop makes the check.
            let is_shared = device.own_mount_points().iter().any(|path| others.contains(path));
            let is_busy = || (recorded.contains(device) && device.is_busy()).then(|| "used by the kernel".to_owned());
            let user = (!is_shared).then(|| device.user().or_else(is_busy))??;
            Some(format!("{} is still {user}", device.path().display()))
        };
        let deadline = Instant::now() + RELEASE_TIMEOUT;
        loop {
            match recorded.iter().chain(&named).find_map(user) {
                None => return Ok(()),
                Some(why) if Instant::now() > deadline => return Err(why),
                Some(_) => sleep(PAUSE),
            }
        }
    }
}

/// Returns the definition with which the instance in a folder was started.
fn service_in(folder: &Path) -> Option<Service> {
    let record = Record::read(folder)?;
    definition::stored(record.version, &record.definition()).ok()
}
