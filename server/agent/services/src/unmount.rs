//! The check that a stop has released a file system (F1).
//!
//! `umount` succeeds while a bind mount, the mount namespace of a container, or an open file after a lazy unmount keeps the file system
//! alive. The kernel then still writes to the device. The commands of an instance record its devices, since a link to one may go.

use std::{
    collections::BTreeSet,
    env, fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    process::{Command, ExitCode},
    thread::sleep,
    time::{Duration, Instant},
};

use quorate_agent_definition as definition;
use quorate_core::types::service::Service;
use quorate_processes::{CONFIRMATION_FILE, RUN_VARIABLE, write_atomically};
use quorate_systemd::MountCheck;
use serde::{Deserialize, Serialize};

use super::{
    block_device::{BlockDevice, entries, escape},
    record::Record,
};

/// Time for which a user may outlast the stop, such as a process that is ending.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause between two searches for users.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Inode of the kernel's initial PID namespace: `PID_NS_INIT_INO`.
const INITIAL_PID_NAMESPACE: u64 = 0xEFFF_FFFC;
/// Name of the file with the [`Mounts`] of an instance.
const MOUNTS_FILE: &str = "mounts.json";

/// Runs an action of a `Filesystem` resource, whose command is in the arguments. Checks the result of `stop`.
pub fn main() -> ExitCode {
    let parameter = |name: &str| env::var(format!("OCF_RESKEY_{name}")).unwrap_or_default();
    let (check, mount_point) = (InstanceMounts::of_this_process(), PathBuf::from(parameter("directory")));
    let is_stop = env::args_os().next_back().is_some_and(|arg| arg == "stop");
    if let Some(check) = check.as_ref().filter(|_| is_stop) {
        check.record(&mount_point);
        check.reject_false_confirmation();
    }
    let mut args = env::args_os().skip(2);
    let result = match (Command::new(args.next().unwrap_or_default()).args(args).status(), check) {
        (Err(error), _) => Err(error.to_string()),
        (Ok(status), _) if !status.success() => {
            return status.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(1).into();
        }
        (Ok(_), Some(check)) if is_stop => check.check_unmounted(&parameter("device"), &mount_point),
        (Ok(_), check) => {
            check.inspect(|check| check.record(&mount_point));
            if !is_stop {
                quorate_systemd::order_mount_before_agent(&mount_point);
            }
            Ok(())
        }
    };
    result.inspect_err(|error| eprintln!("ocf-exit-reason:{error}")).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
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
    /// Returns the mounts of the instance that this process is a command of, if that instance requires fencing or is
    /// storage for one node.
    #[must_use]
    pub fn of_this_process() -> Option<Self> {
        let fencing_file = PathBuf::from(env::var_os(quorate_systemd::FENCING_FILE)?);
        let (folder, requires_fencing) = (fencing_file.parent()?.to_owned(), fencing_file.exists());
        let run = env::var(RUN_VARIABLE).ok()?;
        (requires_fencing || service_in(&folder).is_some_and(|service| service.is_exclusive_storage()))
            .then_some(Self { folder, run, requires_fencing })
    }

    /// Removes an operator's confirmation of the end while this node uses a device that the instance has mounted.
    ///
    /// The runner accepts a confirmation only if that outlasts a whole stop command, so each one calls this first.
    pub fn reject_false_confirmation(&self) {
        let file = self.folder.join(CONFIRMATION_FILE);
        let mount_point = || service_in(&self.folder).as_ref().and_then(definition::mount_point).unwrap_or_default();
        if file.exists()
            && let Some(reason) = self.find_user(None, Path::new(&mount_point()))
        {
            eprintln!("{} does not count, and is removed: {reason}", file.display());
            let _ = fs::remove_file(file);
        }
    }

    /// Describes a user of a recorded device, or of the `named` device.
    fn find_user(&self, named: Option<&BlockDevice>, mount_point: &Path) -> Option<String> {
        let recorded = self.devices();
        let others =
            self.folder.parent().map(|root| other_mount_points(root, mount_point, |_| true)).unwrap_or_default();
        recorded.iter().chain(named).filter(|device| !is_shared(device, &others)).find_map(|device| {
            let is_busy = || (recorded.contains(device) && device.is_busy()).then(|| "used by the kernel".to_owned());
            Some(format!("{} is still {}", device.path().display(), device.describe_user(true).or_else(is_busy)?))
        })
    }

    fn devices(&self) -> BTreeSet<BlockDevice> {
        let mounts = fs::read(self.folder.join(MOUNTS_FILE)).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        mounts.filter(|mounts: &Mounts| mounts.run == self.run).unwrap_or_default().devices
    }
}

impl MountCheck for InstanceMounts {
    fn record(&self, mount_point: &Path) {
        let mut devices = self.devices();
        if BlockDevice::first_mounted_on(mount_point).is_some_and(|device| devices.insert(device)) {
            let bytes = serde_json::to_vec(&Mounts { run: self.run.clone(), devices }).unwrap_or_default();
            if let Err(error) = write_atomically(&self.folder.join(MOUNTS_FILE), &bytes) {
                eprintln!("cannot record the device of {}: {error}", mount_point.display());
            }
        }
    }

    fn check_unmounted(&self, device: &str, mount_point: &Path) -> Result<(), String> {
        // The node may use a device for itself that this instance has never mounted.
        let named = BlockDevice::find(device).filter(|_| self.requires_fencing);
        let deadline = Instant::now() + RELEASE_TIMEOUT;
        loop {
            match self.find_user(named.as_ref(), mount_point) {
                None => return Ok(()),
                Some(reason) if Instant::now() > deadline => return Err(reason),
                Some(_) => sleep(POLL_INTERVAL),
            }
        }
    }
}

/// Describes how this node uses the device of a resource that its probe reports as stopped, if it does. `root` has the
/// folders of the instances. Blocks.
pub(super) fn hidden_user(service: &Service, root: &Path) -> Option<String> {
    let device = BlockDevice::find(&definition::mounted_device(service)?)?;
    // The first members of two groups may come to run on two nodes.
    let is_first = |member: &Service| member.is_exclusive_storage() && member.placement.with.is_none();
    let may_share = |other: &Service| !is_first(service) || !is_first(other);
    let others = other_mount_points(root, &definition::mount_point(service)?, may_share);
    if is_shared(&device, &others) {
        return None;
    }
    // In a container, the kernel may have the file system for the node that rightly runs the service.
    let has_kernel = fs::metadata("/proc/self/ns/pid").is_ok_and(|file| file.ino() == INITIAL_PID_NAMESPACE);
    Some(format!("{} is {}", device.path().display(), device.describe_user(has_kernel)?))
}

/// Returns whether another instance mounts a device. The last of their stops makes the check.
fn is_shared(device: &BlockDevice, other_mount_points: &BTreeSet<String>) -> bool {
    device.own_mount_points().iter().any(|path| other_mount_points.contains(path))
}

/// Returns the mount points of the selected instances in the folder `root`, except `own`.
fn other_mount_points(root: &Path, own: &Path, filter: impl Fn(&Service) -> bool) -> BTreeSet<String> {
    let services = entries(root).filter_map(|folder| service_in(&folder)).filter(filter);
    let (paths, own) = (services.filter_map(|service| definition::mount_point(&service)), escape(own));
    paths.map(|path| escape(&path)).filter(|path| *path != own).collect()
}

/// Returns the definition with which the instance in a folder was started.
fn service_in(folder: &Path) -> Option<Service> {
    let record = Record::read(folder)?;
    definition::decode(record.version, &record.definition()).ok()
}
