//! The size of the caches, from the memory limit of the agent's control group (D5).

use std::{fs, path::Path, sync::LazyLock};

use procfs::{ProcessCGroup, process::Process};

use super::Config;

const MIB: usize = 1024 * 1024;

impl Config {
    /// Returns the bytes of memory for the caches of the database and the values.
    #[must_use]
    pub fn cache_bytes(&self) -> usize {
        if self.limits.cache_mib > 0 {
            return self.limits.cache_mib.saturating_mul(MIB);
        }
        (memory_limit() / 16).clamp(2 * MIB, 48 * MIB)
    }
}

/// Returns the memory limit of this process in bytes, which is very large if it has none.
#[must_use]
pub fn memory_limit() -> usize {
    let groups = Process::myself().and_then(|process| process.cgroups());
    lowest_limit(&groups.map(|groups| groups.0).unwrap_or_default(), Path::new("/sys/fs/cgroup"))
}

/// Returns the maximum size of a response to a client of etcd, in bytes. An agent holds a few copies of a response.
#[must_use]
pub fn max_response_bytes() -> usize {
    static BYTES: LazyLock<usize> = LazyLock::new(|| (memory_limit() / 16).clamp(8 * MIB, 1024 * MIB));
    *BYTES
}

/// Returns the lowest limit of the process's control group and those above it, in version 1 or 2.
fn lowest_limit(groups: &[ProcessCGroup], root: &Path) -> usize {
    let of_group = |group: &ProcessCGroup| {
        let (controllers, group) = (group.controllers.join(","), group.pathname.strip_prefix('/')?);
        let files: &[&str] =
            if controllers.is_empty() { &["memory.max", "memory.high"] } else { &["memory.limit_in_bytes"] };
        let paths = Path::new(group).ancestors().flat_map(|group| files.iter().map(|file| group.join(file)));
        paths.filter_map(|path| fs::read_to_string(root.join(&controllers).join(path)).ok()?.trim().parse().ok()).min()
    };
    groups.iter().filter_map(of_group).min().unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use procfs::{FromRead as _, ProcessCGroups};

    use super::*;

    #[test]
    fn d5_lowest_limit_of_all_enclosing_groups_counts() {
        let root = tempfile::tempdir().unwrap();
        for (file, text) in
            [("a/memory.high", "700\n"), ("a/b/memory.max", "max\n"), ("memory/memory.limit_in_bytes", "500\n")]
        {
            let path = root.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let limits = ["0::/a/b\n", "3:cpu:/a\n4:memory:/outside/container\n", "0::/c\n"]
            .map(|groups| lowest_limit(&ProcessCGroups::from_read(groups.as_bytes()).unwrap().0, root.path()));
        assert_eq!(limits, [700, 500, usize::MAX]);
    }
}
