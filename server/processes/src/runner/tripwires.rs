//! Ties the process groups of a daemon or a task to the runner, so that the kernel kills them with it (S3). Nothing else
//! would stop them if the agent is killed too, and another node starts the service after a while.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    thread::sleep,
    time::{Duration, Instant},
};

use quorate_tripwire::Tripwire;
use rustix::process::{Pid, getpgrp, getpid, test_kill_process_group};

use super::{error_log::log_error, thread::thread};
use crate::process::descendants;

/// First and shortest time between two searches for new groups. Most programs detach just after their start.
const FIRST_PAUSE: Duration = Duration::from_millis(10);
/// Longest time between two searches, unless they are slow.
const MAX_PAUSE: Duration = Duration::from_millis(500);
/// A pause is at least this many times as long as the search before it.
const PAUSE_FACTOR: u32 = 200;
/// Maximum number of groups, which need two descriptors each. Parents come first.
const MAX_GROUPS: usize = 128;

/// Ties the group of the main process, and starts the thread that ties those which its descendants found later.
pub(super) fn start(main_group: i32) -> io::Result<()> {
    // A program that has ended already has no group.
    let mut wires = BTreeMap::from_iter(tie(main_group));
    thread("tripwires", move || {
        let mut pause = FIRST_PAUSE;
        loop {
            sleep(pause);
            let start = Instant::now();
            update(&mut wires);
            pause = (pause * 2).min(MAX_PAUSE).max(start.elapsed() * PAUSE_FACTOR).min(MAX_PAUSE * 10);
        }
    })
}

fn update(wires: &mut BTreeMap<i32, Tripwire>) {
    // A search can miss a process that changes its parent, so only the kernel may say that a group has ended.
    let has_ended =
        |group| Pid::from_raw(group).is_none_or(|id| test_kill_process_group(id) == Err(rustix::io::Errno::SRCH));
    wires.retain(|group, _| !has_ended(*group));
    let mut seen = BTreeSet::from([getpgrp().as_raw_pid()]);
    for process in descendants(getpid().as_raw_pid()).unwrap_or_default() {
        if wires.len() < MAX_GROUPS && seen.insert(process.group) && !wires.contains_key(&process.group) {
            wires.extend(tie(process.group));
        }
    }
}

fn tie(group: i32) -> Option<(i32, Tripwire)> {
    let report = |error: &io::Error| {
        if error.raw_os_error() != Some(rustix::io::Errno::SRCH.raw_os_error()) {
            log_error(format_args!("the process group {group} would outlive a killed runner: {error}"));
        }
    };
    Tripwire::new(group).inspect_err(report).ok().map(|wire| (group, wire))
}
