//! State machine of the durable values: applies log entries to the tables.

use super::{
    ChangesSince, Cleanup, Leadership, LeaseTimes, Limit, MAX_LEASES, MAX_TOTAL_BYTES, MAX_VALUES, Outcome, Poll,
    ValuesChange,
    accounts::Accounts,
    etcd,
    head::Head,
    history,
    leases::Lease,
    recent::ChangeCache,
    requests::Requests,
    restore::Staged,
    schedule::Schedule,
    tables::{Result, Tables, TablesMut},
    tombstones::Tombstones,
    transaction::Transaction,
};
use crate::types::{Epoch, WallTime};

/// The position of a log entry, and the state of the cluster database there.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    /// Index in the log.
    pub index: u64,
    /// Clock time of the proposer.
    pub time: WallTime,
    /// The newest epoch of quorum.
    pub epoch: Epoch,
    /// Whether the cluster uses the feature `value-history`.
    pub has_history: bool,
}

/// The content of a log entry.
#[derive(Clone, Copy, Debug)]
pub enum Command<'a> {
    /// Applies a change.
    Change(&'a ValuesChange),
    /// Removes expired history, stored responses and leases, and the rows of large deletions.
    Cleanup(&'a Cleanup),
    /// Stores a piece (a batch of rows) of a backup beside the values.
    Stage {
        /// Id of the restore.
        id: u64,
        /// Number of the piece. Piece 0 discards an earlier restore.
        number: u64,
        /// The piece.
        piece: &'a [u8],
    },
    /// Replaces the values by the staged ones.
    Activate {
        /// Id of the restore.
        id: u64,
        /// Whether the backup is of this cluster.
        is_same_cluster: bool,
    },
}

/// The amount of stored data.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Usage {
    /// Number of values.
    pub count: u64,
    /// Bytes of all paths and contents.
    pub bytes: u64,
    /// Revision of the last change.
    pub revision: u64,
    /// Bytes of the history.
    pub history_bytes: u64,
    /// Bytes of the values of a restore in progress.
    pub staged_bytes: u64,
    /// Whether rows of a large deletion still take space.
    pub is_purging: bool,
    /// Number of leases.
    pub leases: u64,
    /// Number of stored responses.
    pub requests: u64,
    /// Index of the last log entry that was applied.
    pub applied: u64,
    /// The key space of etcd's clients.
    pub etcd: etcd::Head,
}

impl Usage {
    /// Returns the bytes of the values and keys, with their history.
    #[must_use]
    pub fn total_bytes(&self) -> u64 {
        self.bytes + self.history_bytes + self.etcd.bytes + self.etcd.history_bytes
    }

    /// Returns the number of values and keys.
    #[must_use]
    pub fn total_count(&self) -> u64 {
        self.count + self.etcd.count
    }

    /// Returns the number of leases of values and keys.
    #[must_use]
    pub fn total_leases(&self) -> u64 {
        self.leases + self.etcd.leases
    }
}

/// The state in memory that belongs to one set of tables. All its errors are storage errors of the tables.
#[derive(Clone, Debug, Default)]
pub struct Machine {
    pub(super) head: Head,
    /// None until the key space of etcd's clients is used.
    pub(super) etcd: Option<etcd::Head>,
    pub(super) accounts: Accounts,
    pub(super) recent: ChangeCache,
    /// The timers, while this node leads.
    pub(super) schedule: Option<Schedule>,
    pub(super) staged: Staged,
    pub(super) tombstones: Tombstones,
    /// The responses to recent requests, which expire.
    requests: Requests,
    /// The responses to retries. They do not expire, since an earlier attempt may arrive at any time.
    retries: Requests,
}

#[allow(clippy::missing_errors_doc)]
impl Machine {
    /// Loads the state. The cache of recent changes may take `cache_bytes` of memory.
    pub fn load(tables: &dyn Tables, cache_bytes: usize) -> Result<Self> {
        let head = Head::load(tables)?;
        let (accounts, [requests, retries]) = (Accounts::load(tables)?, Requests::load(tables, head.next_request)?);
        Ok(Self {
            head,
            etcd: etcd::Head::load(tables)?,
            accounts,
            recent: ChangeCache::new(head.revision, cache_bytes),
            schedule: None,
            staged: Staged::count(tables)?,
            tombstones: Tombstones::load(tables)?,
            requests,
            retries,
        })
    }

    /// Writes the counters that the [pieces](super::import) of a peer do not have.
    pub fn finish_import(tables: &mut dyn TablesMut) -> Result<()> {
        let tombstones = Tombstones::load(tables)?;
        Head::load(tables)?.store(tables, &tombstones)?;
        Accounts::count(tables)?.store(tables)
    }

    /// Writes the counters. The tables must not be committed or read without them.
    pub fn flush(&self, tables: &mut dyn TablesMut) -> Result<()> {
        Head { next_request: self.requests.next, ..self.head }.store(tables, &self.tombstones)?;
        self.etcd.iter().try_for_each(|head| head.store(tables))?;
        self.accounts.store(tables)
    }

    /// Returns the amount of stored data.
    #[must_use]
    pub fn usage(&self) -> Usage {
        let Head { count, bytes, revision, history_bytes, leases, applied, .. } = self.head;
        Usage {
            count,
            bytes,
            revision,
            history_bytes,
            staged_bytes: self.staged.bytes(),
            is_purging: !self.tombstones.is_empty(),
            leases,
            requests: self.requests.count(),
            applied,
            etcd: self.etcd_head(),
        }
    }

    /// Answers like [`Reader::changes_since`](super::Reader::changes_since), if the changes are in memory.
    #[must_use]
    pub fn changes_since(&self, revision: u64, bytes: usize) -> Option<ChangesSince> {
        self.recent.changes_since(revision, bytes)
    }

    /// Applies an entry. An entry that was already applied changes nothing, and its outcome is [`Outcome::Forgotten`].
    pub fn apply(&mut self, tables: &mut dyn TablesMut, entry: Entry, command: Command<'_>) -> Result<Outcome> {
        if !self.begin_entry(entry) {
            return Ok(Outcome::Forgotten);
        }
        match command {
            Command::Change(change) => {
                let outcome = self.apply_change(tables, entry, change)?;
                if change.is_retry
                    && self.head.has_history
                    && self.retries.stored_outcome(tables, change, true)?.is_none()
                {
                    self.retries.store_retry(tables, entry.time, change, &outcome)?;
                }
                return Ok(outcome);
            }
            Command::Cleanup(cleanup) => self.clean_up(tables, cleanup)?,
            Command::Stage { id, number, piece } => self.stage(tables, id, number, piece)?,
            Command::Activate { id, is_same_cluster } => self.activate(tables, id, is_same_cluster, entry.time)?,
        }
        Ok(Outcome::Done { revision: self.head.revision, changed: 0, lease: 0 })
    }

    /// Advances to an entry, and returns whether it is new.
    pub(super) fn begin_entry(&mut self, entry: Entry) -> bool {
        if entry.index <= self.head.applied {
            return false;
        }
        self.head.applied = entry.index;
        if entry.has_history && !self.head.has_history {
            (self.head.has_history, self.head.oldest) = (true, self.head.revision);
        }
        true
    }

    /// Returns the first response to a request, if it is stored.
    pub fn stored_outcome(&self, tables: &dyn Tables, change: &ValuesChange) -> Result<Option<Outcome>> {
        // An id may be used again for another request, once the first one is no longer recent.
        if let Some(first) =
            self.retries.stored_outcome(tables, change, true)?.filter(|first| *first != Outcome::OtherRequest)
        {
            return Ok(Some(first));
        }
        self.requests.stored_outcome(tables, change, self.head.has_history)
    }

    fn apply_change(&mut self, tables: &mut dyn TablesMut, entry: Entry, change: &ValuesChange) -> Result<Outcome> {
        if let Some(first) = self.stored_outcome(tables, change)? {
            return Ok(first);
        }
        let outcome = match self.refusal(tables, entry, change)? {
            Some(refusal) => refusal,
            None => Transaction::new(self, tables).run(change, entry.time)?,
        };
        if self.head.has_history {
            self.requests.store(tables, entry.time, change, &outcome)?;
        } else {
            self.requests.store_in_format_1(tables, entry.time, change, &outcome)?;
        }
        Ok(outcome)
    }

    fn refusal(&self, tables: &dyn Tables, entry: Entry, change: &ValuesChange) -> Result<Option<Outcome>> {
        if change.is_late {
            return Ok(Some(Outcome::Forgotten));
        }
        if change.fence.is_some_and(|fence| fence != entry.epoch) {
            return Ok(Some(Outcome::Fenced));
        }
        if change.not_held {
            return Ok(Some(Outcome::NotHeld));
        }
        if let Some(unmet) = self.unmet_condition(tables, change, entry.time)? {
            return Ok(Some(unmet));
        }
        for id in change.edits.iter().map(|edit| edit.lease).filter(|id| *id != 0).chain(change.revoke) {
            if Lease::get_for_account(tables, id, change.account())?.is_none() {
                return Ok(Some(Outcome::NoLease(id)));
            }
        }
        if let Some((account, limits)) = &change.writer {
            let max = [limits.values.into(), limits.value_bytes].map(|limit| if limit == 0 { u64::MAX } else { limit });
            match exceeds_limits(
                tables,
                &self.tombstones,
                change,
                Some(account.as_bytes()),
                self.accounts.get(account.as_bytes()),
                max,
            )? {
                [true, _] => return Ok(Some(Outcome::AccountValues(max[0]))),
                [_, true] => return Ok(Some(Outcome::AccountBytes(max[1]))),
                _ => {}
            }
        }
        Ok(if self.head.has_history { self.exceeded_limit(tables, change)?.map(Outcome::Limit) } else { None })
    }

    /// Returns the outcome of a change whose conditions on values do not hold at this time.
    pub fn unmet_condition(
        &self,
        tables: &dyn Tables,
        change: &ValuesChange,
        time: WallTime,
    ) -> Result<Option<Outcome>> {
        for condition in &change.conditions {
            let meta = self.tombstones.current(tables, condition.path().as_str().as_bytes())?.map(|record| record.meta);
            if !condition.holds(meta, time, self.head.has_history) {
                return Ok(Some(Outcome::Unmet {
                    path: condition.path().clone(),
                    modified: meta.map_or(0, |meta| meta.modified),
                }));
            }
        }
        Ok(None)
    }

    /// Returns the limit of the cluster that a change would exceed. Without history, the leader checks this beforehand.
    pub fn exceeded_limit(&self, tables: &dyn Tables, change: &ValuesChange) -> Result<Option<Limit>> {
        Ok(
            match exceeds_limits(
                tables,
                &self.tombstones,
                change,
                None,
                [self.head.count, self.head.bytes],
                [MAX_VALUES, MAX_TOTAL_BYTES],
            )? {
                [true, _] => Some(Limit::Values),
                [_, true] => Some(Limit::Bytes),
                _ => (change.grant.is_some() && self.head.leases >= MAX_LEASES).then_some(Limit::Leases),
            },
        )
    }

    fn clean_up(&mut self, tables: &mut dyn TablesMut, cleanup: &Cleanup) -> Result<()> {
        history::compact(tables, &mut self.head, cleanup)?;
        Transaction::new(self, tables).purge()?;
        self.requests.remove_before(tables, cleanup.request)?;
        for id in &cleanup.leases {
            let revocation = ValuesChange { revoke: Some(*id), ..ValuesChange::default() };
            Transaction::new(self, tables).run(&revocation, WallTime::default())?;
        }
        cleanup.etcd.iter().try_for_each(|cleanup| self.clean_up_etcd(tables, cleanup))
    }

    pub(super) fn take_schedule(&mut self, tables: &dyn Tables, term: u64) -> Result<Schedule> {
        self.schedule.take().filter(|schedule| schedule.term == term).map_or_else(|| Schedule::load(tables, term), Ok)
    }

    /// Returns the leader's next task. On a full disk the history is dropped, so that deletions free space. While there
    /// are leases, the leader must confirm its term before each call, as for a renewal.
    pub fn poll(
        &mut self,
        tables: &dyn Tables,
        Leadership { term, now }: Leadership,
        is_disk_full: bool,
    ) -> Result<Poll> {
        if !self.head.has_history {
            return Ok(Poll::Wait(None));
        }
        let schedule = self.take_schedule(tables, term)?;
        let (heads, is_purging) = ((&self.head, self.etcd), !self.tombstones.is_empty());
        self.schedule.insert(schedule).poll(tables, heads, &self.requests, now, [is_disk_full, is_purging])
    }

    /// Reads or renews a lease of an account. The leader must have confirmed its term after the request arrived.
    pub fn lease(
        &mut self,
        tables: &dyn Tables,
        leader: Leadership,
        account: &str,
        id: u64,
        renew: bool,
    ) -> Result<Option<LeaseTimes>> {
        let Some(lease) = Lease::get_for_account(tables, id, account.as_bytes())? else { return Ok(None) };
        let schedule = self.take_schedule(tables, leader.term)?;
        Ok(self.schedule.insert(schedule).leases.lease(leader.now, id, lease.ttl, renew))
    }
}

/// Returns whether a change would exceed the limits of `account`, or else of the cluster. Arrays are `[count, bytes]`.
fn exceeds_limits(
    tables: &dyn Tables,
    tombstones: &Tombstones,
    change: &ValuesChange,
    account: Option<&[u8]>,
    before: [u64; 2],
    max: [u64; 2],
) -> Result<[bool; 2]> {
    let exceeds = |after: [u64; 2]| [0, 1].map(|index| after[index] > max[index].max(before[index]));
    let lease = u64::from(account.is_some() && change.grant.is_some() && change.edits.is_empty());
    let puts = change.edits.iter().filter(|edit| edit.value.is_some());
    let mut after =
        puts.fold([before[0] + lease, before[1]], |[count, bytes], put| [count + 1, bytes + put.bytes() as u64]);
    if exceeds(after) != [false; 2] {
        for path in change.edits.iter().map(|edit| edit.path.as_str().as_bytes()) {
            if let Some(record) =
                tombstones.current(tables, path)?.filter(|record| account.is_none_or(|name| record.writer == name))
            {
                after = [after[0].saturating_sub(1), after[1].saturating_sub(record.size(path))];
            }
        }
    }
    Ok(exceeds(after))
}
