//! How changes become part of the file: gathered in one transaction, until somebody reads or they are many.

use std::io;

use quorate_core::{
    database::values::{Edit, Mark, Outcome, ValuesChange},
    types::{Epoch, Path, WallTime},
};
use redb::{Database, Durability, ReadableDatabase, ReadableTable, Table, WriteTransaction};

use crate::{
    AFTER_OWN, OWN, Usage,
    pieces::{checked, entries},
    recent::{Changed, Recent},
    requests::Requests,
    table::{self, FORMAT, Fault, HEAD, Head, META, REQUESTS, STAGE, STAGED, VALUES, VERSION, damaged},
    view::Value,
    writers::Writers,
};

/// As many changes, or bytes, are in one transaction of the file.
const MANY: usize = 1000;
const LARGE: u64 = 4 * 1024 * 1024;

/// State that one change at a time works on.
pub(super) struct Pending {
    pub(super) head: Head,
    requests: Requests,
    writers: Writers,
    pub(super) recent: Recent,
    /// Bytes that were changed and may not be on the disk.
    pub(super) unsettled: u64,
    /// The newest changes, which become part of the file when somebody reads, or when they are many.
    batch: Option<Batch>,
    /// Whether changes were lost: the log has them, and all is read from the file and the log once more.
    pub(super) is_broken: bool,
}

struct Batch {
    write: WriteTransaction,
    changes: usize,
    bytes: u64,
}

impl Pending {
    /// How much there is.
    pub(super) fn usage(&self) -> Usage {
        let Head { count, bytes, revision, .. } = self.head;
        Usage { count, bytes, revision }
    }

    /// Reads how far a file is.
    pub(super) fn load(database: &Database) -> Result<Self, Fault> {
        let read = database.begin_read()?;
        let meta = read.open_table(META)?;
        let format = table::meta(&meta, FORMAT)?.ok_or_else(|| damaged("its format is missing"))?;
        match table::number(&mut format.as_slice())? {
            VERSION => {}
            newer => {
                return Err(damaged(&format!("it has format {newer}, and this agent knows up to {VERSION}")).into());
            }
        }
        let head = match table::meta(&meta, HEAD)? {
            Some(bytes) => Head::decode(&bytes)?,
            None => Head::default(),
        };
        let requests = Requests::load(&read.open_table(REQUESTS)?)?;
        let recent = Recent::after(head.revision);
        let writers = Writers::load(&meta, &read.open_table(VALUES)?)?;
        Ok(Self { head, requests, writers, recent, unsettled: 0, batch: None, is_broken: false })
    }

    /// Gives up the newest changes that are not part of the file: the log has them.
    pub(super) fn drop_batch(&mut self) {
        self.batch = None;
    }

    /// A change that failed half-way takes those before it along.
    pub(super) fn checked<T>(&mut self, result: Result<T, Fault>) -> Result<T, Fault> {
        if result.is_err() {
            (self.batch, self.is_broken) = (None, true);
        }
        result
    }

    /// Makes the newest changes part of the file, where readers see them.
    pub(super) fn commit(&mut self) -> Result<(), Fault> {
        if self.is_broken {
            return Err(io::Error::other("an earlier change could not be written").into());
        }
        let Some(Batch { write, .. }) = self.batch.take() else { return Ok(()) };
        let (head, writers) = (self.head, &self.writers);
        let committed = (move || {
            let mut meta = write.open_table(META)?;
            table::put_head(&mut meta, &head)?;
            writers.store(&mut meta)?;
            drop(meta);
            Ok(write.commit()?)
        })();
        self.checked(committed)
    }

    pub(super) fn stage(
        &mut self,
        database: &Database,
        index: u64,
        id: u64,
        number: u64,
        piece: &[u8],
    ) -> Result<(), Fault> {
        if index <= self.head.applied {
            return Ok(());
        }
        let mut write = database.begin_write()?;
        write.set_durability(Durability::None)?;
        if number == 0 {
            write.delete_table(STAGED)?;
        }
        let head = Head { applied: index, ..self.head };
        {
            let (mut meta, mut staged) = (write.open_table(META)?, write.open_table(STAGED)?);
            let known = table::meta(&meta, STAGE)?.map(|bytes| Head::decode(&bytes)).transpose()?;
            // The head of what is staged: its id and the number of the next piece stand in the place of index and revision.
            let mut stage =
                known.filter(|stage| stage.applied == id).unwrap_or(Head { applied: id, ..Head::default() });
            if stage.revision != number {
                return Err(damaged("a piece of a restore is missing").into());
            }
            stage.revision += 1;
            for entry in entries(piece) {
                let (table, key, value) = entry?;
                if table != b'v' {
                    continue;
                }
                let path = checked(key, value)?;
                if staged.insert(path, value)?.is_none() {
                    stage.count += 1;
                    stage.bytes += table::share(path, value).1;
                }
            }
            meta.insert(STAGE, stage.encode().as_slice())?;
            table::put_head(&mut meta, &head)?;
        }
        write.commit()?;
        self.head = head;
        self.unsettled += piece.len() as u64 + 1;
        Ok(())
    }

    pub(super) fn activate(&mut self, database: &Database, index: u64, id: u64) -> Result<(), Fault> {
        if index <= self.head.applied {
            return Ok(());
        }
        let mut write = database.begin_write()?;
        write.set_durability(Durability::None)?;
        let stage = table::meta(&write.open_table(META)?, STAGE)?.map(|bytes| Head::decode(&bytes)).transpose()?;
        let Some(Head { mut count, mut bytes, .. }) = stage.filter(|stage| stage.applied == id) else {
            return Err(damaged("the values of a restore are missing").into());
        };
        {
            // Those of the cluster itself stay.
            let (known, mut staged) = (write.open_table(VALUES)?, write.open_table(STAGED)?);
            for item in known.range::<&str>(OWN..AFTER_OWN)? {
                let (path, value) = item?;
                staged.insert(path.value(), value.value())?;
                count += 1;
                bytes += (path.value().len() + table::value(path.value(), value.value())?.1.len()) as u64;
            }
        }
        write.delete_table(VALUES)?;
        write.rename_table(STAGED, VALUES)?;
        // Revisions go on above all that were ever given, also by the cluster of the backup.
        let newest = newest(&write.open_table(VALUES)?)?;
        let writers = Writers::count(&write.open_table(VALUES)?)?;
        let head = Head { applied: index, revision: self.head.revision.max(newest) + 1, count, bytes };
        {
            let mut meta = write.open_table(META)?;
            meta.remove(STAGE)?;
            writers.store(&mut meta)?;
            table::put_head(&mut meta, &head)?;
        }
        write.commit()?;
        self.head = head;
        self.writers = writers;
        self.recent = Recent::after(head.revision);
        self.unsettled += 1;
        Ok(())
    }

    pub(super) fn apply(
        &mut self,
        database: &Database,
        index: u64,
        now: WallTime,
        epoch: Epoch,
        change: &ValuesChange,
    ) -> Result<Outcome, Fault> {
        if self.is_broken {
            self.commit()?;
        }
        if index <= self.head.applied {
            // Nobody waits for the answer: it was given before this node was started.
            return Ok(Outcome::Done { revision: self.head.revision, changed: 0 });
        }
        if let Some(known) = self.requests.recall(change) {
            return Ok(known);
        }
        let batch = match &mut self.batch {
            Some(batch) => batch,
            None => {
                let mut write = database.begin_write()?;
                write.set_durability(Durability::None)?;
                self.batch.insert(Batch { write, changes: 0, bytes: 0 })
            }
        };
        let (mut head, mut changes) = (Head { applied: index, ..self.head }, Vec::new());
        {
            let mut values = batch.write.open_table(VALUES)?;
            let look = |path: &Path| match values.get(path.as_str())? {
                Some(found) => Ok::<_, Fault>(Some(table::value(path.as_str(), found.value())?.0)),
                None => Ok(None),
            };
            if let Err(unmet) = change.check(now, epoch, look)? {
                return Ok(unmet);
            }
            if let Some(limit) = self.writers.exceeded(&values, change)? {
                return Ok(limit);
            }
            let writer = change.writer.as_ref().map_or("", |(account, _)| account);
            let revision = head.revision + 1;
            for edit in &change.edits {
                changes.extend(carry_out(&mut values, &mut head, &mut self.writers, writer, edit, revision, now)?);
            }
        }
        if !changes.is_empty() {
            head.revision += 1;
        }
        let changed = u32::try_from(changes.len()).unwrap_or(u32::MAX);
        self.requests.remember(&mut batch.write.open_table(REQUESTS)?, now, change, (head.revision, changed))?;
        let bytes = change.bytes() as u64 + 1;
        (batch.changes, batch.bytes) = (batch.changes + 1, batch.bytes + bytes);
        let are_many = batch.changes >= MANY || batch.bytes >= LARGE;
        self.head = head;
        self.unsettled += bytes;
        let told = changes.into_iter().filter(|changed| !changed.path.as_str().starts_with(OWN));
        told.for_each(|changed| self.recent.push(changed));
        if are_many {
            self.commit()?;
        }
        Ok(Outcome::Done { revision: head.revision, changed })
    }
}

/// The highest revision of any value.
fn newest(values: &impl ReadableTable<&'static str, &'static [u8]>) -> Result<u64, Fault> {
    let mut newest = 0;
    for item in values.iter()? {
        let (path, value) = item?;
        newest = newest.max(table::value(path.value(), value.value())?.0.modified);
    }
    Ok(newest)
}

/// Sets or deletes one value; none when there was nothing to delete.
fn carry_out(
    values: &mut Table<'_, &'static str, &'static [u8]>,
    head: &mut Head,
    writers: &mut Writers,
    writer: &str,
    edit: &Edit,
    revision: u64,
    now: WallTime,
) -> Result<Option<Changed>, Fault> {
    let path = edit.path.as_str();
    let before = match values.get(path)? {
        Some(found) => {
            let (mark, value) = table::value(path, found.value())?;
            writers.remove(path, found.value());
            Some((mark, value.len()))
        }
        None => None,
    };
    if let Some((_, size)) = before {
        head.count -= 1;
        head.bytes -= (path.len() + size) as u64;
    }
    let value = match &edit.value {
        Some(value) => {
            let created = before.map_or(revision, |(mark, _)| mark.created);
            let mark = Mark { created, modified: revision, time: now };
            let entry = table::value_out(path, mark, writer, value);
            values.insert(path, entry.as_slice())?;
            writers.add(path, &entry);
            head.count += 1;
            head.bytes += (path.len() + value.len()) as u64;
            Some(Value { mark, value: value.clone() })
        }
        None if before.is_none() => return Ok(None),
        None => {
            values.remove(path)?;
            None
        }
    };
    Ok(Some(Changed { revision, path: edit.path.clone(), value }))
}
