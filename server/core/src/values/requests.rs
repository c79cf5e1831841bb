//! Deduplication of retries: the first responses to recent requests (C2). They are stored in order, with 8 bytes of
//! index in memory for each.
//!
//! ```text
//!   time | digest | revision or limit | count: 32 bits, kind of outcome: 32 bits | unless the kind is 0: lease, account | id
//! ```

use alloc::{collections::BTreeSet, vec::Vec};
use core::hash::Hasher;

use siphasher::sip::SipHasher13;

use super::{
    Condition, Limit, Outcome, ValuesChange,
    codec::{encode, put_field, split_key, take_field, take_numbers},
    tables::{Cursor, Result, Table, Tables, TablesMut, damaged},
};
use crate::types::{Duration, WallTime};

/// Time after the first attempt within which a retry may make a change.
pub const RETRY_WINDOW: Duration = Duration::from_secs(60);
/// Maximum number of requests that one log entry forgets.
const MAX_REMOVED_REQUESTS: u64 = 8192;
/// Number of the first row for the outcomes of retries.
const FIRST_RETRY_ROW: u64 = 1 << 63;
/// Maximum number of stored outcomes of retries.
const MAX_RETRIES: u64 = 50_000;
/// Maximum number of requests that format 1 keeps.
const MAX_FORMAT_1_REQUESTS: u64 = 50_000;

#[derive(Clone, Debug, Default)]
pub struct Requests {
    /// The hash of each id, and the low half of the number of its row.
    index: BTreeSet<(u32, u32)>,
    /// Numbers of the first row, and of the one after the last.
    pub first: u64,
    pub next: u64,
}

struct Response<'a> {
    time: u64,
    digest: u64,
    /// Kind, number, count and lease, as `outcome_fields` sets them. Success is kind 0 in format 1, and else kind 1.
    outcome: (u32, u64, u32, u64),
    account: &'a [u8],
    id: &'a [u8],
}

impl<'a> Response<'a> {
    fn decode(mut row: &'a [u8]) -> Result<Self> {
        let [time, digest, number, packed] = take_numbers(&mut row)?;
        let kind = (packed >> 32) as u32;
        let ([lease], account) =
            if kind == 0 { ([0], &[][..]) } else { (take_numbers(&mut row)?, take_field(&mut row)?) };
        Ok(Self { time, digest, outcome: (kind, number, packed as u32, lease), account, id: row })
    }

    fn outcome(&self, change: &ValuesChange) -> Option<Outcome> {
        Some(match self.outcome {
            (0 | 1, revision, changed, lease) => Outcome::Done { revision, changed, lease },
            (2, modified, index, _) => {
                Outcome::Unmet { path: change.conditions.get(index as usize)?.path().clone(), modified }
            }
            (3, ..) => Outcome::NotHeld,
            (4, lease, ..) => Outcome::NoLease(lease),
            (5, limit, ..) => Outcome::AccountValues(limit),
            (6, limit, ..) => Outcome::AccountBytes(limit),
            (7, _, limit, _) => Outcome::Limit(Limit::from_number(limit)?),
            _ => return None,
        })
    }
}

/// Returns the stored fields of an outcome; none if it is not final.
fn outcome_fields(outcome: &Outcome, change: &ValuesChange) -> Option<(u32, u64, u32, u64)> {
    Some(match outcome {
        Outcome::Done { revision, changed, lease } => (1, *revision, *changed, *lease),
        Outcome::Unmet { path, modified } => {
            (2, *modified, change.conditions.iter().position(|condition| condition.path() == path)? as u32, 0)
        }
        Outcome::NotHeld => (3, 0, 0, 0),
        Outcome::NoLease(lease) => (4, *lease, 0, 0),
        Outcome::AccountValues(limit) => (5, *limit, 0, 0),
        Outcome::AccountBytes(limit) => (6, *limit, 0, 0),
        Outcome::Limit(limit) => (7, 0, *limit as u32, 0),
        Outcome::Fenced | Outcome::OtherRequest | Outcome::Forgotten => return None,
    })
}

impl Requests {
    /// Builds the indexes of all recent requests, and of retries. `next` applies if there is no recent request.
    pub fn load(tables: &dyn Tables, next: u64) -> Result<[Self; 2]> {
        let mut indexes = [next, FIRST_RETRY_ROW].map(|next| Self { next, ..Self::default() });
        let mut cursor = Cursor::new(Table::Requests, &[]);
        while let Some((key, row)) = cursor.next(tables)? {
            let (number, response) = (split_key(&key)?.0, Response::decode(&row)?);
            let requests = &mut indexes[usize::from(number >= FIRST_RETRY_ROW)];
            requests.index.insert((hash(response.account, response.id), number as u32));
            requests.next = number + 1;
        }
        Ok(indexes.map(|requests| Self { first: requests.next - requests.count(), ..requests }))
    }

    /// Stores the outcome of a retry without a time limit. An earlier attempt may wait in a paused machine for any time.
    pub fn store_retry(
        &mut self,
        tables: &mut dyn TablesMut,
        time: WallTime,
        change: &ValuesChange,
        outcome: &Outcome,
    ) -> Result<()> {
        (self.first, self.next) = (self.first.max(FIRST_RETRY_ROW), self.next.max(FIRST_RETRY_ROW));
        self.store(tables, time, change, outcome)?;
        self.remove_before(tables, self.next - MAX_RETRIES)
    }

    pub fn count(&self) -> u64 {
        self.index.len() as u64
    }

    fn row(tables: &dyn Tables, number: u64) -> Result<Vec<u8>> {
        tables.get(Table::Requests, &number.to_be_bytes())?.ok_or_else(|| damaged("a request is missing"))
    }

    /// Returns the first response to a request, if it is stored.
    pub fn stored_outcome(
        &self,
        tables: &dyn Tables,
        change: &ValuesChange,
        by_account: bool,
    ) -> Result<Option<Outcome>> {
        let account = if by_account { change.account() } else { &[] };
        match self.find(tables, change, account)? {
            // The first attempt may be older than the access rules or than format 2, so also search without an account.
            None if !account.is_empty() => {
                Ok(self.find(tables, change, &[])?.filter(|first| *first != Outcome::OtherRequest))
            }
            first => Ok(first),
        }
    }

    fn find(&self, tables: &dyn Tables, change: &ValuesChange, account: &[u8]) -> Result<Option<Outcome>> {
        let Some(id) = change.id.as_deref().map(str::as_bytes) else { return Ok(None) };
        let hash = hash(account, id);
        for (_, low) in self.index.range((hash, 0)..=(hash, u32::MAX)) {
            let row = Self::row(tables, self.first + u64::from(low.wrapping_sub(self.first as u32)))?;
            let response = Response::decode(&row)?;
            if response.id != id || response.account != account && !is_random_id(id) {
                continue;
            }
            if response.digest == digest(change) {
                return response.outcome(change).map(Some).ok_or_else(|| damaged("a request has an unknown outcome"));
            }
            // Released programs may reuse the id of a failed request for the corrected one, so only successes count.
            if response.outcome.0 <= 1 && response.account == account {
                return Ok(Some(Outcome::OtherRequest));
            }
        }
        Ok(None)
    }

    /// Stores a final outcome. Failures count too: a delayed duplicate must not succeed after the client has received a
    /// failure.
    pub fn store(
        &mut self,
        tables: &mut dyn TablesMut,
        time: WallTime,
        change: &ValuesChange,
        outcome: &Outcome,
    ) -> Result<()> {
        let (Some(id), Some((kind, number, count, lease))) = (&change.id, outcome_fields(outcome, change)) else {
            return Ok(());
        };
        let mut row = encode([time.0, digest(change), number, (u64::from(kind) << 32) | u64::from(count), lease]);
        put_field(&mut row, change.account());
        self.push(tables, row, change.account(), id.as_bytes())
    }

    /// Stores a success and forgets old ones, for an entry from before `value-history`. All voters must replay it alike.
    pub fn store_in_format_1(
        &mut self,
        tables: &mut dyn TablesMut,
        time: WallTime,
        change: &ValuesChange,
        outcome: &Outcome,
    ) -> Result<()> {
        let (Some(id), Outcome::Done { revision, changed, .. }) = (&change.id, outcome) else { return Ok(()) };
        self.push(tables, encode([time.0, digest(change), *revision, u64::from(*changed)]), &[], id.as_bytes())?;
        let oldest = time.0.saturating_sub(RETRY_WINDOW.as_millis() as u64);
        while self.count() > MAX_FORMAT_1_REQUESTS || Response::decode(&Self::row(tables, self.first)?)?.time < oldest {
            self.remove_before(tables, self.first + 1)?;
        }
        Ok(())
    }

    fn push(&mut self, tables: &mut dyn TablesMut, mut row: Vec<u8>, account: &[u8], id: &[u8]) -> Result<()> {
        row.extend_from_slice(id);
        tables.insert(Table::Requests, &self.next.to_be_bytes(), &row)?;
        self.index.insert((hash(account, id), self.next as u32));
        self.next += 1;
        Ok(())
    }

    pub fn remove_before(&mut self, tables: &mut dyn TablesMut, end: u64) -> Result<()> {
        for number in self.first..end.min(self.next).min(self.first + MAX_REMOVED_REQUESTS) {
            let row = Self::row(tables, number)?;
            let response = Response::decode(&row)?;
            self.index.remove(&(hash(response.account, response.id), number as u32));
            tables.remove(Table::Requests, &number.to_be_bytes())?;
            self.first = number + 1;
        }
        Ok(())
    }
}

/// Returns whether an id has 128 random bits, like the ids of all SDKs: a UUID, or 26 digits of base 32. The retry of
/// such a request is found under any account, since the account of a caller can differ by endpoint, and change with the
/// rules.
fn is_random_id(id: &[u8]) -> bool {
    match id.len() {
        26 => id.iter().all(|digit| matches!(digit, b'A'..=b'Z' | b'2'..=b'7')),
        32 | 36 => id.iter().all(|digit| digit.is_ascii_hexdigit() || *digit == b'-'),
        _ => false,
    }
}

fn hash(account: &[u8], id: &[u8]) -> u32 {
    let mut hasher = SipHasher13::new();
    hasher.write(if is_random_id(id) { &[] } else { account });
    hasher.write(id);
    hasher.finish() as u32
}

/// Returns a digest that distinguishes two requests with the same id. Digests are stored, so a field that is not set adds nothing.
fn digest(change: &ValuesChange) -> u64 {
    let mut hasher = SipHasher13::new();
    let mut add = |bytes: &[u8]| {
        hasher.write(&(bytes.len() as u64).to_le_bytes());
        hasher.write(bytes);
    };
    for condition in &change.conditions {
        add(condition.path().as_str().as_bytes());
        match condition {
            Condition::Modified { revision, .. } => add(&revision.to_le_bytes()),
            Condition::OlderThan { age, .. } => add(&age.as_millis().to_le_bytes()),
        }
    }
    for edit in &change.edits {
        add(edit.path.as_str().as_bytes());
        add(if edit.value.is_some() { b"set" } else { b"delete" });
        add(edit.value.as_deref().unwrap_or_default());
        if edit.lease != 0 {
            add(&edit.lease.to_le_bytes());
        }
    }
    change
        .delete_range
        .iter()
        .flat_map(|range| [&range.prefix, &range.start, &range.end])
        .for_each(|text| add(text.as_bytes()));
    change.grant.iter().for_each(|grant| add(&grant.ttl.as_millis().to_le_bytes()));
    change.revoke.iter().for_each(|lease| add(&lease.to_le_bytes()));
    hasher.finish()
}
