//! Usage per account: the number and the bytes of the values that each account wrote last. A lease that was granted
//! without a value counts as an empty value. The keys and leases of etcd's clients count like values.

use alloc::{collections::BTreeMap, vec::Vec};

use super::{
    Machine,
    codec::{encode, put_field, take_field, take_numbers},
    leases,
    record::Record,
    tables::{Cursor, Result, Table, Tables, TablesMut},
    tombstones::Tombstones,
};

const KEY: &[u8] = b"writers";

/// The number of values and their bytes, by the name of the account.
#[derive(Clone, Debug, Default)]
pub struct Accounts(BTreeMap<Vec<u8>, [u64; 2]>);

impl Accounts {
    /// Reads the counts. A file of format 1 may have none.
    pub fn load(tables: &dyn Tables) -> Result<Self> {
        let Some(row) = tables.get(Table::Meta, KEY)? else { return Self::count(tables) };
        let (mut accounts, mut rest) = (Self::default(), row.as_slice());
        while !rest.is_empty() {
            let counts = take_numbers(&mut rest)?;
            accounts.0.insert(take_field(&mut rest)?.to_vec(), counts);
        }
        Ok(accounts)
    }

    pub fn count(tables: &dyn Tables) -> Result<Self> {
        let (mut accounts, mut cursor) = (Self::default(), Cursor::new(Table::Values, &[]));
        let tombstones = Tombstones::load(tables)?;
        while let Some((path, record)) = tombstones.next_value(tables, &mut cursor)? {
            accounts.add(&record.writer, record.size(&path));
        }
        Record::for_each(tables, Table::Keys, |key, record| accounts.add(&record.writer, record.size(key)))?;
        accounts.add_leases(tables).map(|()| accounts)
    }

    pub fn add_leases(&mut self, tables: &dyn Tables) -> Result<()> {
        leases::for_each(tables, |_, lease| self.add(lease.charged_account(), 0))?;
        Machine::for_each_key_lease_owner(tables, |account| self.add(account, 0))
    }

    pub fn store(&self, tables: &mut dyn TablesMut) -> Result<()> {
        let mut row = Vec::new();
        for (name, counts) in &self.0 {
            row.extend(encode(*counts));
            put_field(&mut row, name);
        }
        tables.insert(Table::Meta, KEY, &row)
    }

    pub fn get(&self, account: &[u8]) -> [u64; 2] {
        self.0.get(account).copied().unwrap_or_default()
    }

    pub fn add(&mut self, account: &[u8], size: u64) {
        if !account.is_empty() {
            let [count, bytes] = self.get(account);
            self.0.insert(account.to_vec(), [count + 1, bytes + size]);
        }
    }

    /// Removes a number of values, and their bytes.
    pub fn remove(&mut self, account: &[u8], removed: [u64; 2]) {
        if let Some((name, [count, bytes])) = self.0.remove_entry(account)
            && count > removed[0]
        {
            self.0.insert(name, [count - removed[0], bytes.saturating_sub(removed[1])]);
        }
    }
}
