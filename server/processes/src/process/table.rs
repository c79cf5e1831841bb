//! A table of all processes, from one walk through `/proc`.

use std::{collections::BTreeMap, io};

use procfs::process::all_processes;

use super::Stat;

/// All processes that one walk found.
#[derive(Debug)]
pub(crate) struct ProcessTable {
    all: Vec<Stat>,
}

impl ProcessTable {
    pub(crate) fn read() -> io::Result<Self> {
        let pids = all_processes().map_err(io::Error::other)?.flatten().map(|process| process.pid);
        Ok(Self { all: pids.filter_map(Stat::read).collect() })
    }

    pub(crate) fn all(&self) -> &[Stat] {
        &self.all
    }

    /// Returns all descendants of `ancestor`, parents before their children.
    pub(crate) fn descendants(&self, ancestor: i32) -> Vec<Stat> {
        let mut children: BTreeMap<i32, Vec<Stat>> = BTreeMap::new();
        for stat in &self.all {
            children.entry(stat.parent).or_default().push(*stat);
        }
        let (mut found, mut pending) = (Vec::new(), vec![ancestor]);
        while let Some(parent) = pending.pop() {
            // Remove the entry, so that the loop ends even if reused pids have made a cycle.
            for stat in children.remove(&parent).unwrap_or_default().into_iter().filter(|stat| stat.pid != ancestor) {
                pending.push(stat.pid);
                found.push(stat);
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stat(pid: i32, parent: i32) -> Stat {
        Stat { pid, parent, state: 'S', group: 1, session: 1, start: 1 }
    }

    #[test]
    fn descendants_are_found_at_every_depth_despite_cycles() {
        let table = ProcessTable { all: vec![stat(4, 3), stat(2, 1), stat(3, 2), stat(5, 9), stat(6, 7), stat(7, 6)] };
        let mut below: Vec<_> = table.descendants(1).iter().map(|stat| stat.pid).collect();
        below.sort_unstable();
        assert_eq!(below, [2, 3, 4]);
        assert_eq!(table.descendants(6), [stat(7, 6)]);
        assert!(table.descendants(4).is_empty());
    }
}
