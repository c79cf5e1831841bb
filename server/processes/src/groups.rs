//! Supplementary groups for child processes.
//!
//! `CommandExt::groups` is unstable, and `pre_exec` needs unsafe code. So a child inherits the groups of the thread that spawns it: Linux keeps
//! credentials for each thread. `CommandExt::uid` clears the groups only with `CAP_SETGID` (rust-lang/rust#121650), so the thread suspends that.

use std::io;

use rustix::{
    process::{Gid, getgid, getgroups},
    thread::{CapabilitySet, CapabilitySets, capabilities, set_capabilities, set_thread_groups, set_thread_res_gid},
};

use crate::account::Account;

/// The original credentials of a thread. Dropping this value restores them.
struct SavedCredentials {
    capabilities: CapabilitySets,
    group: Gid,
    groups: Vec<Gid>,
}

/// Calls `spawn`, whose command must have the user and the group of the account. The child also gets the account's
/// supplementary groups. A process that may not change groups passes on its own groups.
pub(crate) fn with_groups<T>(account: &Account, spawn: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    let Some(group) = account.group.filter(|_| !account.groups.is_empty()).map(Gid::from_raw) else { return spawn() };
    let own = capabilities(None)?;
    if !own.effective.contains(CapabilitySet::SETGID) {
        return spawn();
    }
    let _original = SavedCredentials { capabilities: own, group: getgid(), groups: getgroups()? };
    set_thread_groups(&account.groups.iter().copied().map(Gid::from_raw).collect::<Vec<_>>())?;
    // The child may then make this its effective group. A change of the effective group here would end core dumps of the process.
    set_thread_res_gid(group, None, None)?;
    set_capabilities(None, CapabilitySets { effective: own.effective - CapabilitySet::SETGID, ..own })?;
    spawn()
}

impl Drop for SavedCredentials {
    fn drop(&mut self) {
        // The capability is still permitted, so these calls are allowed if the earlier ones were.
        let _ = set_capabilities(None, self.capabilities);
        let _ = set_thread_res_gid(self.group, None, None);
        let _ = set_thread_groups(&self.groups);
    }
}
