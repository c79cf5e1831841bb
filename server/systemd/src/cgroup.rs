//! Inspects and kills the processes of a unit through its control group, independently of the bus.

use std::{
    fs,
    path::{Path, PathBuf},
};

/// Mount points of cgroup v2: alone, or beside cgroup v1.
const ROOTS: [&str; 2] = ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"];

/// The folders of unit files. A link to another file there is an alias of that unit.
const UNIT_FOLDERS: [&str; 4] =
    ["/etc/systemd/system", "/run/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"];

/// Returns the name under which systemd runs a unit, as far as the unit files show it.
pub(crate) fn primary_name(unit: &str) -> String {
    alias_target(&UNIT_FOLDERS.map(Path::new), unit).unwrap_or_else(|| unit.to_owned())
}

fn alias_target(folders: &[&Path], unit: &str) -> Option<String> {
    let target = folders.iter().find_map(|folder| fs::read_link(folder.join(unit)).ok())?;
    let name = target.file_name()?.to_str()?.to_owned();
    (name != "null").then_some(name)
}

/// Kills all processes of a unit. Without cgroup v2, that is left to systemd.
pub(crate) fn kill(unit: &str) {
    for folder in cgroups(unit) {
        // The remaining processes show whether this worked.
        let _ = fs::write(folder.join("cgroup.kill"), "1");
    }
}

/// Whether a process of a unit is left.
pub(crate) fn is_populated(unit: &str) -> bool {
    cgroups(unit).iter().any(|folder| has_processes(folder))
}

fn cgroups(unit: &str) -> Vec<PathBuf> {
    ROOTS.iter().flat_map(|root| find_cgroups(Path::new(root), unit)).collect()
}

/// Finds the control groups of a unit. Searches only in slices, which may be nested: groups elsewhere belong to a
/// user's own systemd or to a container.
fn find_cgroups(root: &Path, unit: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(root).into_iter().flatten().flatten() {
        let name = entry.file_name();
        if name == unit {
            found.push(entry.path());
        } else if name.to_string_lossy().ends_with(".slice") {
            found.extend(find_cgroups(&entry.path(), unit));
        }
    }
    found
}

fn has_processes(folder: &Path) -> bool {
    let events = fs::read_to_string(folder.join("cgroup.events")).unwrap_or_default();
    events.lines().any(|line| line == "populated 1")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn symlink_resolves_alias() {
        let root = tempfile::tempdir().unwrap();
        std::os::unix::fs::symlink("/lib/systemd/system/ssh.service", root.path().join("sshd.service")).unwrap();
        std::os::unix::fs::symlink("/dev/null", root.path().join("off.service")).unwrap();
        let linked = |unit| alias_target(&[Path::new("/nowhere"), root.path()], unit);
        assert_eq!(linked("sshd.service").as_deref(), Some("ssh.service"));
        assert_eq!((linked("ssh.service"), linked("off.service")), (None, None));
    }

    #[test]
    fn cgroup_is_found_only_in_slices() {
        let root = tempfile::tempdir().unwrap();
        let make = |path: &str, events: &str| {
            let folder = root.path().join(path);
            fs::create_dir_all(&folder).unwrap();
            fs::write(folder.join("cgroup.events"), events).unwrap();
            folder
        };
        let own = make("system.slice/system-a.slice/a@1.service", "populated 1\nfrozen 0\n");
        make("user.slice/user-1.slice/user@1.service/app.slice/a@1.service", "populated 1\n");
        make("system.slice/a@1.service.d", "populated 1\n");
        let found = find_cgroups(root.path(), "a@1.service");
        assert_eq!(found, [own]);
        assert!(has_processes(&found[0]));
        assert!(!has_processes(&make("system.slice/b.service", "populated 0\n")));
        assert!(find_cgroups(root.path(), "c.service").is_empty());
    }
}
