//! Finds all descendants of a process, top-down. The cost depends only on their number, not on other processes.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, Read as _},
};

use procfs::process::Process;

use super::{ProcessId, ProcessTable, Stat};

/// This file exists if the kernel has lists of children (`CONFIG_PROC_CHILDREN`).
const CHILDREN_FILE: &str = "/proc/thread-self/children";
/// Size in bytes of one read of such a list. The kernel may omit a child when a sibling exits between two reads.
const READ_BYTES: usize = 4096;

/// Returns all descendants of `ancestor`, parents before their children.
///
/// A process that loses its parent meanwhile may be missed. If none of the processes is running, none is missed.
pub(crate) fn descendants(ancestor: i32) -> io::Result<Vec<Stat>> {
    if fs::exists(CHILDREN_FILE)? { Ok(descend(ancestor)) } else { Ok(ProcessTable::read()?.descendants(ancestor)) }
}

/// Returns the children of this process's main thread, which also gets the orphans. Without lists of children, it finds none.
pub(crate) fn own_children() -> Vec<Stat> {
    let own = rustix::process::getpid().as_raw_pid();
    let list = Process::myself().and_then(|process| process.task_main_thread()?.children()).unwrap_or_default();
    list.into_iter().filter_map(|pid| Stat::read(pid.cast_signed())).filter(|child| child.parent == own).collect()
}

fn descend(ancestor: i32) -> Vec<Stat> {
    let (mut found, mut pending) = (Vec::new(), Vec::from_iter(Stat::read(ancestor)));
    let mut seen = BTreeSet::from([ancestor]);
    while let Some(parent) = pending.pop() {
        let children = children(parent.pid);
        // If the pid was reused, these children belong to another process.
        if children.is_empty() || ProcessId::of(parent.pid) != Some(parent.id()) {
            continue;
        }
        for pid in children {
            // Skip a child whose parent or pid has changed meanwhile: it is no longer below this process.
            let child = Stat::read(pid).filter(|child| child.parent == parent.pid && seen.insert(pid));
            found.extend(child);
            pending.extend(child);
        }
    }
    found
}

/// The children of all threads of a process. `procfs` would read the lists in smaller parts than [`READ_BYTES`].
fn children(parent: i32) -> Vec<i32> {
    let threads = fs::read_dir(format!("/proc/{parent}/task")).into_iter().flatten().flatten();
    let mut text = Vec::with_capacity(READ_BYTES);
    for thread in threads {
        // A thread that has exited has no children: they were reparented.
        let _ = File::open(thread.path().join("children")).and_then(|mut list| list.read_to_end(&mut text));
    }
    text.split(|byte| *byte == b' ').filter_map(|word| std::str::from_utf8(word).ok()?.parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use std::{
        process::Command,
        sync::mpsc::channel,
        thread,
        time::{Duration, Instant},
    };

    use rustix::process::Signal;

    use super::*;

    #[test]
    fn tree_walk_and_table_find_same_descendants() {
        let (done, wait) = channel::<()>();
        let (started, child) = channel();
        let script = "(sleep 1000 & setsid sleep 1000 & wait) & sleep 1000 & wait";
        // A thread that has not ended has children of its own.
        let parent = thread::spawn(move || {
            let mut child = Command::new("sh").args(["-c", script]).spawn().unwrap();
            started.send(i32::try_from(child.id()).unwrap()).unwrap();
            let _ = wait.recv();
            child.wait().unwrap();
        });
        let shell = child.recv().unwrap();
        let start = Instant::now();
        while descend(shell).len() < 4 && start.elapsed() < Duration::from_secs(60) {
            thread::sleep(Duration::from_millis(10));
        }
        let ids = |found: Vec<Stat>| found.iter().map(Stat::id).collect::<BTreeSet<_>>();
        let found = ids(descend(shell));
        let same = ids(ProcessTable::read().unwrap().descendants(shell));
        let own = ids(descendants(rustix::process::getpid().as_raw_pid()).unwrap());
        for process in found.iter().copied().chain(ProcessId::of(shell)) {
            process.signal(Signal::KILL).unwrap();
        }
        drop(done);
        parent.join().unwrap();
        assert_eq!((found.len(), &found), (4, &same));
        assert!(found.is_subset(&own), "{found:?} in {own:?}");
    }
}
