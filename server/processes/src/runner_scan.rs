//! Finds runners in the process table, for when their folders were deleted, moved or emptied.

use std::{
    ffi::OsStr,
    fs,
    os::unix::{ffi::OsStrExt as _, fs::MetadataExt as _},
    path::{Path, PathBuf},
};

use procfs::process::Process;

use crate::{
    launch::RunId,
    process::{ProcessId, Stat},
    run_record::RunRecord,
};

/// The runner's process name. It differs from the agent's, so that killing agents by name spares the runners.
pub(crate) const RUNNER_NAME: &str = "quorate-runner";
/// Environment variable of a runner that holds the original path of its folder.
pub(crate) const FOLDER_VARIABLE: &str = "QUORATE_RUNNER_FOLDER";
/// Environment variable of a runner that holds its run, as JSON.
pub(crate) const ID_VARIABLE: &str = "QUORATE_RUNNER_RUN";

/// Returns the runners of this user that were started in a folder directly below `root`. `root` need not exist.
pub(crate) fn find_runners(root: &Path) -> Vec<(PathBuf, RunRecord)> {
    let Some(parent) = root.parent().and_then(|parent| parent.canonicalize().ok()) else { return Vec::new() };
    let real_root = root.canonicalize().unwrap_or_else(|_| parent.join(root.file_name().unwrap_or_default()));
    let find = |runner: ProcessId| {
        let (folder, run) = read_runner(runner).filter(|(folder, _)| folder.parent() == Some(&real_root))?;
        // A container may use the same path for another folder.
        let runner_parent = Path::new(&format!("/proc/{}/root", runner.pid)).join(parent.strip_prefix("/").ok()?);
        file_id(&runner_parent).filter(|id| file_id(&parent) == Some(*id))?;
        Some((root.join(folder.file_name()?), RunRecord::of_runner(run, runner).ok()?))
    };
    let pids =
        fs::read_dir("/proc").into_iter().flatten().filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
    let is_named =
        |pid: &i32| fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|name| name.trim_end() == RUNNER_NAME);
    pids.filter(is_named).filter_map(|pid| find(Stat::read(pid)?.id())).collect()
}

/// Returns the device and the inode of a file.
pub(crate) fn file_id(path: &Path) -> Option<(u64, u64)> {
    path.metadata().ok().map(|file| (file.dev(), file.ino()))
}

fn read_runner(process: ProcessId) -> Option<(PathBuf, RunId)> {
    let process = Process::new(process.pid).ok()?;
    // Any user can give a process the name of a runner. The owner of the `/proc` entry does not show the user, since it is root
    // for a setuid program.
    process.status().ok().filter(|status| status.ruid == rustix::process::getuid().as_raw())?;
    let environment = process.environ().ok()?;
    let variable = |name: &str| environment.get(OsStr::new(name));
    Some((variable(FOLDER_VARIABLE)?.into(), serde_json::from_slice(variable(ID_VARIABLE)?.as_bytes()).ok()?))
}
