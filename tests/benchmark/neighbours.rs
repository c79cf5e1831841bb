//! Enlarges the kernel's neighbour (ARP) table for the benchmarks.
//!
//! The kernel keeps one neighbour table for all namespaces, with 1,024 entries by default. 64 members that all know
//! each other need 4,032, more than any real machine, and a full table would drop frames. So the table is enlarged
//! while the benchmark runs.

use std::{fs, path::Path};

const FOLDER: &str = "/proc/sys/net/ipv4/neigh/default";
/// Limits of the table, with their minimum values. The greatest comes first, because the kernel does not sort them.
const LIMITS: [(&str, u32); 3] = [("gc_thresh3", 65_536), ("gc_thresh2", 32_768), ("gc_thresh1", 16_384)];

/// Guard of the enlarged table; restores the old limits when dropped.
#[derive(Debug)]
pub(crate) struct NeighbourTable {
    previous_limits: Vec<(&'static str, u32)>,
    /// The reason why the table is too small, if it is.
    pub(crate) problem: Option<String>,
}

impl NeighbourTable {
    /// Makes the table large enough for all sizes that are measured.
    pub(crate) fn enlarge() -> Self {
        let mut table = Self { previous_limits: Vec::new(), problem: None };
        for (name, minimum) in LIMITS {
            let path = Path::new(FOLDER).join(name);
            let current = fs::read_to_string(&path).ok().and_then(|text| text.trim().parse().ok());
            if current.is_some_and(|current: u32| current >= minimum) {
                continue;
            }
            match fs::write(&path, minimum.to_string()) {
                Ok(()) => table.previous_limits.extend(current.map(|current| (name, current))),
                Err(error) => table.problem = Some(format!("{} stays as it is: {error}", path.display())),
            }
        }
        table
    }
}

impl Drop for NeighbourTable {
    fn drop(&mut self) {
        for (name, value) in self.previous_limits.iter().rev() {
            // A failure is harmless: the table only stays large.
            let _ = fs::write(Path::new(FOLDER).join(name), value.to_string());
        }
    }
}
