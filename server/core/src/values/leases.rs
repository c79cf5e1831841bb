//! Stored form of durable leases. Only the leader knows their deadlines.

use alloc::vec::Vec;

use super::{
    codec::{encode, key, split_key, take_numbers},
    tables::{Cursor, Result, Table, Tables},
};
use crate::{access::ANONYMOUS, types::Duration};

/// Ids are 2^52 to 2^53 - 1, so that JSON parsers read them exactly.
const FIRST_ID: u64 = 1 << 52;

#[derive(Clone, Debug)]
pub struct Lease {
    pub ttl: Duration,
    /// Whether the lease was granted with a value, and ends with its last value.
    pub is_implicit: bool,
    /// Name of the account that was granted the lease, or empty.
    pub owner: Vec<u8>,
}

impl Lease {
    pub fn get(tables: &dyn Tables, id: u64) -> Result<Option<Self>> {
        tables.get(Table::Leases, &key(id, &[]))?.map(|row| Self::decode(&row)).transpose()
    }

    /// Returns a lease, if this account may use it. Every account has the rights of `anonymous`.
    pub fn get_for_account(tables: &dyn Tables, id: u64, account: &[u8]) -> Result<Option<Self>> {
        Ok(Self::get(tables, id)?
            .filter(|lease| [&[], ANONYMOUS.as_bytes(), account].contains(&lease.owner.as_slice())))
    }

    pub fn decode(mut row: &[u8]) -> Result<Self> {
        let [millis, implicit] = take_numbers(&mut row)?;
        Ok(Self { ttl: Duration::from_millis(millis), is_implicit: implicit != 0, owner: row.to_vec() })
    }

    pub fn encode(&self) -> Vec<u8> {
        [encode([self.ttl.as_millis() as u64, self.is_implicit.into()]).as_slice(), &self.owner].concat()
    }

    /// Returns the account for whose limits the lease counts, or an empty name.
    pub fn charged_account(&self) -> &[u8] {
        if self.is_implicit { &[] } else { &self.owner }
    }
}

pub fn unused_id(tables: &dyn Tables, mut seed: u64) -> Result<u64> {
    while Lease::get(tables, FIRST_ID + seed % FIRST_ID)?.is_some() {
        seed = seed.wrapping_add(1);
    }
    Ok(FIRST_ID + seed % FIRST_ID)
}

/// Returns the path of the first value of a lease.
pub fn first_path(tables: &dyn Tables, id: u64) -> Result<Option<Vec<u8>>> {
    let row = Cursor::new(Table::Leases, &key(id, &[0])).next(tables)?;
    Ok(row.and_then(|(key, _)| key.strip_prefix(&id.to_be_bytes()).map(<[u8]>::to_vec)))
}

pub fn for_each(tables: &dyn Tables, mut visit: impl FnMut(u64, Lease)) -> Result<()> {
    let mut cursor = Cursor::new(Table::Leases, &[]);
    while let Some((key, row)) = cursor.next(tables)? {
        if let (id, []) = split_key(&key)? {
            visit(id, Lease::decode(&row)?);
        }
    }
    Ok(())
}
