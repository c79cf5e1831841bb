//! Stored form of the leases of keys. Only the leader knows their deadlines.

use alloc::vec::Vec;

use super::{Error, Reader, Verdict};
use crate::{
    access::ANONYMOUS,
    types::Duration,
    values::{
        Leadership, LeaseTimes, Machine, StorageError,
        codec::{encode, key, split_key, take_numbers},
        tables::{Cursor, Result, Table, Tables},
    },
};

#[derive(Clone, Debug)]
pub struct Lease {
    pub seconds: u64,
    /// Index of the log entry that granted the lease; 0 after a restore. Clients choose ids, and may use one again.
    pub index: u64,
    /// False if the client may have lost keys by a restore, a forced cluster or an import.
    pub is_renewable: bool,
    /// Name of the account that was granted the lease, or empty.
    pub owner: Vec<u8>,
}

/// The leases that a caller may use.
#[derive(Clone, Copy, Debug)]
pub enum LeaseUser<'a> {
    /// All leases.
    Any,
    /// The leases of this account and of `anonymous`.
    Account(&'a str),
}

/// The state of a lease at the leader.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LeaseStatus {
    /// The times; none if the caller has no such lease, it has expired, or it cannot be renewed.
    pub times: Option<LeaseTimes>,
    /// The current revision.
    pub revision: u64,
}

/// Returns the key of a lease's row, or of the row that ties a key to the lease.
pub fn row_key(id: i64, tied_key: &[u8]) -> Vec<u8> {
    key(id.cast_unsigned(), tied_key)
}

impl Lease {
    pub fn new(seconds: u64, index: u64, owner: &str) -> Self {
        Self { seconds, index, is_renewable: true, owner: owner.into() }
    }

    pub fn get(tables: &dyn Tables, id: i64, user: LeaseUser<'_>) -> Result<Option<Self>> {
        let lease = tables.get(Table::KeyLeases, &row_key(id, &[]))?.map(|row| Self::decode(&row)).transpose()?;
        Ok(lease.filter(|lease| lease.is_usable_by(user)))
    }

    fn is_usable_by(&self, user: LeaseUser<'_>) -> bool {
        match user {
            LeaseUser::Any => true,
            LeaseUser::Account(name) => ["", ANONYMOUS, name].iter().any(|name| name.as_bytes() == self.owner),
        }
    }

    pub fn decode(mut row: &[u8]) -> Result<Self> {
        let [seconds, index, is_renewable] = take_numbers(&mut row)?;
        Ok(Self { seconds, index, is_renewable: is_renewable != 0, owner: row.to_vec() })
    }

    pub fn encode(&self) -> Vec<u8> {
        [encode([self.seconds, self.index, self.is_renewable.into()]).as_slice(), &self.owner].concat()
    }

    pub fn ttl(&self) -> Duration {
        Duration::from_secs(self.seconds)
    }
}

pub fn for_each(tables: &dyn Tables, visit: impl FnMut(i64, Lease)) -> Result<()> {
    for_each_in(tables, Table::KeyLeases, visit)
}

pub fn for_each_in(tables: &dyn Tables, table: Table, mut visit: impl FnMut(i64, Lease)) -> Result<()> {
    let mut cursor = Cursor::new(table, &[]);
    while let Some((key, row)) = cursor.next(tables)? {
        if let (id, []) = split_key(&key)? {
            visit(id.cast_signed(), Lease::decode(&row)?);
        }
    }
    Ok(())
}

/// Position among the keys of a lease.
pub struct LeaseKeys(i64, Cursor);

impl LeaseKeys {
    pub fn new(id: i64) -> Self {
        Self::in_table(Table::KeyLeases, id)
    }

    pub fn in_table(table: Table, id: i64) -> Self {
        Self(id, Cursor::new(table, &row_key(id, &[0])))
    }

    pub fn next(&mut self, tables: &dyn Tables) -> Result<Option<Vec<u8>>> {
        Ok(self.1.next(tables)?.and_then(|(key, _)| key.strip_prefix(&self.0.to_be_bytes()).map(<[u8]>::to_vec)))
    }
}

#[allow(clippy::missing_errors_doc)]
impl Reader<'_> {
    /// Returns the ids of the leases that a caller may use.
    pub fn leases(&self, user: LeaseUser<'_>) -> core::result::Result<Vec<i64>, StorageError> {
        let mut ids = Vec::new();
        for_each(self.tables, |id, lease| ids.extend(lease.is_usable_by(user).then_some(id)))?;
        Ok(ids)
    }

    /// Returns the keys of a lease.
    pub fn lease_keys(&mut self, id: i64) -> Verdict<Vec<Vec<u8>>> {
        let (mut cursor, mut keys) = (LeaseKeys::new(id), Vec::new());
        while let Some(key) = cursor.next(self.tables)? {
            self.budget = self.budget.and_then(|budget| budget.checked_sub(key.len() as u64));
            if self.budget.is_none() {
                return Ok(Err(Error::ResponseTooLarge));
            }
            keys.push(key);
        }
        Ok(Ok(keys))
    }
}

impl Machine {
    /// Reads or renews a lease of keys. The leader must have confirmed its term after the request arrived.
    ///
    /// # Errors
    /// Storage errors of the tables.
    pub fn etcd_lease(
        &mut self,
        tables: &dyn Tables,
        leader: Leadership,
        (id, user): (i64, LeaseUser<'_>),
        renew: bool,
    ) -> core::result::Result<LeaseStatus, StorageError> {
        let revision = self.etcd_head().revision;
        let Some(lease) = Lease::get(tables, id, user)?.filter(|lease| lease.is_renewable || !renew) else {
            return Ok(LeaseStatus { times: None, revision });
        };
        let schedule = self.take_schedule(tables, leader.term)?;
        let timers = &mut self.schedule.insert(schedule).etcd.leases;
        Ok(LeaseStatus { times: timers.lease(leader.now, id.cast_unsigned(), lease.ttl(), renew), revision })
    }
}
