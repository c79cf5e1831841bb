//! Tests of large deletions: they have the results of small ones, and each entry touches few rows.

use core::cell::Cell;

use super::*;
use crate::values::{accounts::Accounts, tables::Result};

/// A deterministic source of choices.
struct Choices(u64);

impl Choices {
    fn below(&mut self, end: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % end
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.below(all.len() as u64) as usize]
    }

    fn path(&mut self) -> Path {
        path(&format!("{}{}", self.pick(&["A/", "a/", "b/", "b/é/", INTERNAL_PREFIX]), self.below(200)))
    }

    fn range(&mut self) -> PathRange {
        let [prefix, start, end] =
            [&["", "a", "b/", "b/1", "_"][..], &["", "", "a/5"], &["", "", "b/15"]].map(|all| self.pick(all).into());
        PathRange { prefix, start, end }
    }

    fn change(&mut self) -> ValuesChange {
        let paths: alloc::collections::BTreeSet<_> = (0..=self.below(128)).map(|_| self.path()).collect();
        let edits = paths.into_iter().map(|path| {
            let size = if path.as_str().starts_with(INTERNAL_PREFIX) { 1 } else { self.pick(&[0, 1, 10, 1000]) };
            Edit { path, value: (size > 0).then(|| vec![self.below(256) as u8; size].into()), lease: 0 }
        });
        let edits = edits.collect();
        let grant = (self.below(5) == 0).then(|| LeaseGrant { seed: self.0, ttl: Duration::from_secs(3600) });
        let absent = (self.below(5) == 0).then(|| Condition::Modified { path: self.path(), revision: 0 });
        let writer = self.pick(&[None, Some("x"), Some("y")]).map(|name| (name.into(), AccountLimits::default()));
        ValuesChange { edits, grant, conditions: absent.into_iter().collect(), writer, ..ValuesChange::default() }
    }
}

impl Store {
    fn list(&self, range: &PathRange, revision: u64) -> core::result::Result<Page, RevisionUnavailable> {
        self.reader().page(&Query { range: range.clone(), count: u32::MAX, revision, ..Query::default() }).unwrap()
    }

    fn rows(&self, table: Table) -> Vec<Row> {
        self.tables.rows(table, &[], usize::MAX).unwrap()
    }

    fn pieces(&self, mut export: Export) -> Vec<Vec<u8>> {
        core::iter::from_fn(|| export.next_piece(&self.tables).unwrap()).collect()
    }

    fn backed_up_values(&self) -> Vec<Row> {
        let pieces = self.pieces(Export::for_backup());
        let rows = pieces.iter().flat_map(|piece| export::rows(piece)).map(|row| row.unwrap());
        rows.filter(|(tag, ..)| *tag == export::VALUE_TAG).map(|(_, key, row)| (key.into(), row.into())).collect()
    }

    fn copy_for_peer(&self) -> Self {
        let mut tables = MemoryTables::default();
        self.pieces(Export::for_peer()).iter().for_each(|piece| _ = import(&mut tables, piece).unwrap());
        Machine::finish_import(&mut tables).unwrap();
        Self { machine: Machine::load(&tables, 1 << 20).unwrap(), tables, ..Self::default() }
    }

    fn counters(&self) -> ([u64; 3], [[u64; 2]; 2]) {
        let Usage { count, bytes, revision, .. } = self.machine.usage();
        ([count, bytes, revision], [b"x", b"y"].map(|name| self.machine.accounts.get(name)))
    }

    fn format(&self) -> u64 {
        head::read::<1>(&self.tables, b"format").unwrap().unwrap()[0]
    }
}

#[test]
fn d10_deletion_by_a_tombstone_has_the_results_of_a_deletion_row_by_row() {
    for seed in 0..30 {
        let (mut choices, [mut lazy, mut eager]) = (Choices(seed), <[Store; 2]>::default());
        let mut counted = Vec::new();
        for step in 0..150 {
            let change = match choices.below(12) {
                0 | 1 => {
                    let (range, Machine { tombstones, head, .. }) = (choices.range(), &lazy.machine);
                    counted.push((Tally::count(&lazy.tables, tombstones, &range, head.revision).unwrap().0, range));
                    choices.change()
                }
                2 if let Some((tally, range)) = counted.pop() => {
                    ValuesChange { delete_range: Some(range), tally: Some(tally), ..ValuesChange::default() }
                }
                3 if step % 3 == 0 => ValuesChange { delete_range: Some(choices.range()), ..ValuesChange::default() },
                4 => {
                    lazy.run(Command::Cleanup(&Cleanup { history_bytes: u64::MAX, ..Cleanup::default() }));
                    choices.change()
                }
                5 if step % 3 == 0 => {
                    lazy = lazy.copy_for_peer();
                    assert_eq!(lazy.backed_up_values(), eager.backed_up_values(), "seed {seed}");
                    choices.change()
                }
                _ => choices.change(),
            };
            let before = lazy.machine.usage().revision;
            assert_eq!(lazy.apply(&change), eager.apply(&ValuesChange { tally: None, ..change }), "seed {seed}");
            assert_eq!(lazy.counters(), eager.counters(), "seed {seed}");
            let range = choices.range();
            assert_eq!(lazy.list(&range, 0), eager.list(&range, 0), "seed {seed}");
            if let Ok(older) = lazy.list(&range, before) {
                assert_eq!(Ok(older), eager.list(&range, before), "seed {seed}");
            }
            let cached = lazy.machine.changes_since(before, usize::MAX);
            for changes in cached.into_iter().chain(lazy.reader().changes_since(before, usize::MAX)) {
                let is_deletion = lazy.machine.head.oldest > before;
                assert_eq!(changes == ChangesSince::Compacted, is_deletion, "seed {seed}");
            }
            assert_eq!(lazy.format() == 3, lazy.machine.usage().is_purging);
        }
        for store in [&mut lazy, &mut eager] {
            store.clean_up(0);
            while store.machine.usage().history_bytes > 0 {
                store.run(Command::Cleanup(&Cleanup::default()));
            }
        }
        for table in [Table::Values, Table::Chunks, Table::Leases, Table::Rewritten] {
            assert!(lazy.rows(table) == eager.rows(table), "seed {seed}: {table:?} differs");
        }
        assert_eq!((lazy.machine.usage().leases, lazy.format()), (eager.machine.usage().leases, 2));
    }
}

/// Tables that count the rows which are read or written.
struct CountingTables<'a>(&'a mut MemoryTables, Cell<usize>);

impl Tables for CountingTables<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.1.update(|rows| rows + 1);
        self.0.get(table, key)
    }

    fn rows(&self, table: Table, from: &[u8], limit: usize) -> Result<Vec<Row>> {
        self.0.rows(table, from, limit).inspect(|found| self.1.update(|rows| rows + found.len()))
    }
}

impl TablesMut for CountingTables<'_> {
    fn insert(&mut self, table: Table, key: &[u8], content: &[u8]) -> Result<()> {
        self.1.update(|rows| rows + 1);
        self.0.insert(table, key, content)
    }

    fn remove(&mut self, table: Table, key: &[u8]) -> Result<()> {
        self.1.update(|rows| rows + 1);
        self.0.remove(table, key)
    }

    fn clear(&mut self, table: Table) -> Result<()> {
        self.0.clear(table)
    }

    fn rename(&mut self, from: Table, to: Table) -> Result<()> {
        self.0.rename(from, to)
    }
}

impl Store {
    fn filled(count: usize) -> Self {
        let mut store = Self::default();
        let writer = Some(("x".into(), AccountLimits::default()));
        for first in (0..count).step_by(100) {
            let edits = (first..first + 100).flat_map(|number| put(&format!("v/{number}"), &[1; 100]).edits).collect();
            store.apply(&ValuesChange { edits, writer: writer.clone(), ..ValuesChange::default() });
        }
        store
    }

    /// Applies a command, and returns the number of rows that it touched.
    fn rows_touched(&mut self, command: Command<'_>) -> usize {
        let index = self.machine.usage().applied + 1;
        let mut tables = CountingTables(&mut self.tables, Cell::new(0));
        let entry = Entry { index, time: WallTime(0), epoch: Epoch(1), has_history: true };
        self.machine.apply(&mut tables, entry, command).unwrap();
        self.machine.flush(&mut tables).unwrap();
        tables.1.get()
    }
}

#[test]
fn l4_large_deletion_and_reads_after_it_touch_few_rows() {
    let (mut store, range) = (Store::filled(30_000), PathRange::under("v/"));
    assert_eq!(store.reader().tally(&PathRange::under("v/2000")).unwrap(), None);
    let tally = store.reader().tally(&range).unwrap();
    store.apply(&put("v/late", b""));
    let deletion = ValuesChange { delete_range: Some(range.clone()), tally, ..ValuesChange::default() };
    assert!(store.rows_touched(Command::Change(&deletion)) < 20);
    assert_eq!(store.machine.usage().count, 0);

    store.apply(&put("v/5", b"new"));
    let tables = CountingTables(&mut store.tables, Cell::new(0));
    let page = Reader::new(&tables).unwrap().page(&Query { range, count: 9, ..Query::default() }).unwrap().unwrap();
    assert!(page.values.len() == 1 && tables.1.get() < 20);
    while store.machine.usage().is_purging {
        assert!(store.rows_touched(Command::Cleanup(&Cleanup::default())) < 5000);
    }
    assert_eq!(store.rows(Table::Values).len(), 1);
}

#[test]
fn l4_activation_of_a_restore_touches_few_rows() {
    let source = Store::filled(10_000);
    for (mut store, is_same_cluster) in [(Store::filled(10_000), true), (Store::filled(100), false)] {
        for (piece, number) in source.pieces(Export::for_backup()).iter().zip(0..) {
            store.run(Command::Stage { id: 1, number, piece });
            if number == 1 {
                store.machine = Machine::load(&store.tables, 0).unwrap();
            }
        }
        assert!(store.rows_touched(Command::Activate { id: 1, is_same_cluster }) < 2000);
        assert_eq!(store.counters().0[..2], source.counters().0[..2]);
        assert_eq!(store.machine.accounts.get(b"x"), Accounts::count(&store.tables).unwrap().get(b"x"));
    }
}
