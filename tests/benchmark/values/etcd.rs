//! etcd cluster for the benchmark of durable values.

use std::{ops::Range, path::PathBuf};

use rustix::process::Signal;

use super::{MEMBERS, Store, path, value};
use crate::etcd::{Api, Members};

/// Running members.
pub(super) struct Cluster {
    members: Members,
    api: Api,
}

impl Cluster {
    /// Starts the members, and waits for a leader.
    ///
    /// # Errors
    /// When they cannot be started.
    pub(super) async fn start() -> Result<Self, String> {
        let members = Members::start(MEMBERS)?;
        let leader = members.leader().await?;
        Ok(Self { api: Api::new(members.api(leader)), members })
    }
}

impl Store for Cluster {
    async fn write(&mut self, numbers: Range<usize>) -> Result<(), String> {
        let puts = numbers.map(|number| (path(number), value(number)));
        self.api.put_all(puts).await.map_err(|error| error.to_string())
    }

    async fn read(&mut self, number: usize) -> Result<(), String> {
        self.api.read(&path(number)).await.map(drop).map_err(|error| error.to_string())
    }

    async fn restart(&mut self) -> Result<(), String> {
        (0..MEMBERS).for_each(|member| self.members.signal(member, Signal::KILL));
        (0..MEMBERS).try_for_each(|member| self.members.restart(member))
    }

    fn members(&self) -> Vec<(u32, PathBuf)> {
        (0..MEMBERS).map(|member| (self.members.pid(member), self.members.folder(member))).collect()
    }
}
