//! Tests of cases that the simulator does not reach: large numbers, format 1, periods and limits.

mod tombstones;

use alloc::{format, string::ToString, vec, vec::Vec};

use super::*;
use crate::{
    access::AccountLimits,
    types::{Duration, Epoch, Instant, Path, WallTime},
};

#[derive(Default)]
struct Store {
    machine: Machine,
    tables: MemoryTables,
    is_format_1: bool,
    millis: u64,
}

impl Store {
    fn run(&mut self, command: Command<'_>) -> Outcome {
        let index = self.machine.usage().applied + 1;
        let entry = Entry { index, time: WallTime(self.millis), epoch: Epoch(1), has_history: !self.is_format_1 };
        let outcome = self.machine.apply(&mut self.tables, entry, command).unwrap();
        self.machine.flush(&mut self.tables).unwrap();
        outcome
    }

    fn apply(&mut self, change: &ValuesChange) -> Outcome {
        self.run(Command::Change(change))
    }

    fn clean_up(&mut self, seconds: u64) {
        let leader = Leadership { term: 1, now: Instant::ZERO + Duration::from_secs(seconds) };
        while let Poll::Due(cleanup) = self.machine.poll(&self.tables, leader, false).unwrap() {
            self.run(Command::Cleanup(&cleanup));
        }
    }

    fn reader(&self) -> Reader<'_> {
        Reader::new(&self.tables).unwrap()
    }
}

fn path(text: &str) -> Path {
    Path::new(text).unwrap()
}

fn put(text: &str, value: &[u8]) -> ValuesChange {
    ValuesChange {
        edits: vec![Edit { path: path(text), value: Some(value.into()), lease: 0 }],
        ..ValuesChange::default()
    }
}

fn with_id(id: &str, change: ValuesChange) -> ValuesChange {
    ValuesChange { id: Some(id.into()), ..change }
}

fn done(revision: u64, changed: u32) -> Outcome {
    Outcome::Done { revision, changed, lease: 0 }
}

#[test]
fn c2_retry_gets_first_response_until_it_expires() {
    let (mut store, first) = (Store::default(), with_id("first", put("a", b"old")));
    store.apply(&first);
    (0..60_000).for_each(|number| drop(store.apply(&with_id(&number.to_string(), put("a", b"new")))));
    [0, 89].into_iter().for_each(|seconds| store.clean_up(seconds));
    let late = ValuesChange { is_late: true, ..first.clone() };
    assert_eq!([store.apply(&first), store.apply(&late)], [done(1, 1), done(1, 1)]);
    store.clean_up(96);
    assert_eq!((store.apply(&late), store.machine.usage().requests), (Outcome::Forgotten, 0));
}

#[test]
fn format_1_keeps_its_rules_and_its_responses_survive_the_upgrade() {
    let mut store = Store { is_format_1: true, ..Store::default() };
    let writer = Some(("app".into(), AccountLimits::default()));
    let conditions = vec![Condition::Modified { path: path("a"), revision: 1 }];
    let (first, second) =
        (with_id("1", put("a", &[1; 9000])), ValuesChange { conditions, writer, ..with_id("2", put("a", &[2; 9000])) });
    assert!(matches!(store.apply(&second), Outcome::Unmet { .. }));
    store.apply(&first);
    store.millis = 60_001;
    assert_eq!((store.apply(&second), store.machine.usage().requests), (done(2, 1), 1));
    let piece = Export::for_peer().next_piece(&store.tables).unwrap().unwrap();
    assert_eq!(export::rows(&piece).map(|row| row.unwrap().0).collect::<Vec<_>>(), b"vrh");
    store.is_format_1 = false;
    assert_eq!([store.apply(&second), store.apply(&put("a", b"3"))], [done(2, 1), done(3, 1)]);
    let read = |revision| store.reader().page(&Query { revision, ..Query::default() }).unwrap();
    assert_eq!(*read(2).unwrap().values[0].1.value, [2; 9000]);
    assert_eq!(read(1), Err(RevisionUnavailable { oldest: 2, newest: 3 }));
}

#[test]
fn c4_bulk_deletion_arrives_in_pages_with_one_cursor() {
    let mut store = Store::default();
    (0..2500).for_each(|number| drop(store.apply(&put(&format!("a/{number}"), b"x"))));
    store.apply(&put("_quorate/seat", b"x"));
    assert_eq!(
        store.apply(&ValuesChange { delete_range: Some(PathRange::default()), ..<_>::default() }),
        done(2502, 2500)
    );
    let mut feed = Feed::new("a/".into(), None, Some(2500));
    feed.on_changes(2500, store.reader().changes_since(2500, 0).unwrap(), |_| true, false);
    while let Some(query) = feed.query() {
        feed.on_page(store.reader().page(&query).unwrap().ok());
    }
    let cursors: Vec<_> = core::iter::from_fn(|| feed.pop()).map(|(_, cursor)| cursor).collect();
    assert_eq!(cursors, [vec![None; 2499], vec![Some(2502)]].concat());
}

#[test]
fn d5_history_is_bounded_by_size_and_time_and_leaves_no_rows() {
    let mut store = Store::default();
    for size in (0..40).map(|step| MAX_VALUE_BYTES - step * 997) {
        let content: Vec<_> = (0..size).map(|index| (index % 251) as u8).collect();
        store.apply(&put("a", &content));
        assert_eq!(*store.reader().page(&Query::default()).unwrap().unwrap().values[0].1.value, content);
    }
    store.apply(&put("a", b""));
    store.clean_up(0);
    assert!((24 << 20..=32 << 20).contains(&store.machine.usage().history_bytes));
    store.clean_up(3606);
    for table in [Table::Chunks, Table::Changes, Table::Versions] {
        assert_eq!(store.tables.rows(table, &[], 1), Ok(vec![]), "{table:?}");
    }
}

#[test]
fn late_run_does_not_cancel_the_next_period_and_skew_gives_no_second_run() {
    let (age, period) = (Duration::from_secs(3540), Some(Duration::from_secs(3600)));
    let claim =
        ValuesChange { conditions: vec![Condition::OlderThan { path: path("job"), age, period }], ..put("job", b"") };
    let runs = |is_format_1| {
        let mut store = Store { is_format_1, ..Store::default() };
        let mut starts = vec![0, 20, 6000, 7195, 7105, 7205, 9000, 14_365, 14_375, 900_000, 18_000];
        starts.retain(|seconds| {
            store.millis = seconds * 1000;
            matches!(store.apply(&claim), Outcome::Done { .. })
        });
        starts
    };
    assert_eq!(
        (runs(false), runs(true)),
        (vec![0, 6000, 7195, 14_365, 900_000, 18_000], vec![0, 6000, 14_365, 900_000, 18_000])
    );
}

#[test]
fn a15_lease_belongs_to_its_account_and_counts_for_its_limit() {
    let with_limit = |account: &str, change| ValuesChange {
        writer: Some((account.into(), AccountLimits { values: 1, ..<_>::default() })),
        ..change
    };
    let (mut store, grant) = (Store::default(), Some(LeaseGrant { seed: 1, ttl: Duration::from_secs(5) }));
    let bare_grant = with_limit("shop", ValuesChange { grant, ..<_>::default() });
    let Outcome::Done { lease, .. } = store.apply(&bare_grant) else { panic!("no lease") };
    assert_eq!(store.apply(&bare_grant), Outcome::AccountValues(1));
    assert_eq!(
        store.apply(&with_limit("mail", ValuesChange { revoke: Some(lease), ..<_>::default() })),
        Outcome::NoLease(lease)
    );
    (0..3).for_each(|_| drop(store.apply(&with_limit("mail", ValuesChange { grant, ..put("a", b"") }))));
    assert_eq!(
        (store.machine.usage().revision, store.machine.usage().leases),
        (3, 2),
        "a replaced value takes its lease along"
    );
}

fn by_account(account: &str, change: ValuesChange) -> ValuesChange {
    ValuesChange { writer: Some((account.into(), AccountLimits::default())), ..change }
}

#[test]
fn c2_retry_under_another_account_is_found_only_by_a_unique_id() {
    let uuid = "0c4f7a52-9d1e-4b36-8a70-5e2d91c3f6b8";
    for (id, writes) in [(uuid, 2), (&uuid.replace('-', ""), 2), ("K7QW2MZX4TBN6RJD3VHC5YFALP", 2), ("order-1", 3)] {
        let mut store = Store::default();
        for (account, content) in [("root", b"1"), ("anonymous", b"1"), ("shop", b"2")] {
            let outcome = store.apply(&by_account(account, ValuesChange { id: Some(id.into()), ..put("a", content) }));
            assert!(matches!(outcome, Outcome::Done { .. }), "{outcome:?}");
        }
        assert_eq!(store.machine.usage().revision, writes, "{id}");
    }
}

#[test]
fn d6_anonymous_caller_keeps_its_lease_when_it_gets_an_account() {
    let (mut store, grant) = (Store::default(), Some(LeaseGrant { seed: 1, ttl: Duration::from_secs(5) }));
    let granted = store.apply(&by_account("anonymous", ValuesChange { grant, ..put("a", b"") }));
    let Outcome::Done { lease, .. } = granted else { panic!("no lease") };
    let revoked = store.apply(&by_account("shop", ValuesChange { revoke: Some(lease), ..<_>::default() }));
    assert!(matches!(revoked, Outcome::Done { changed: 1, .. }), "{revoked:?}");
}

#[test]
fn d5_huge_deletion_ends_the_history_instead_of_copying_its_rows() {
    let mut store = Store::default();
    (0..9000).for_each(|number| drop(store.apply(&put(&format!("a/{number}"), &[1; 1900]))));
    store.apply(&ValuesChange { delete_range: Some(PathRange::under("a/")), ..<_>::default() });
    assert!(store.tables.rows(Table::Changes, &9001_u64.to_be_bytes(), usize::MAX).unwrap().len() < 4500);
    assert_eq!(store.reader().changes_since(9000, 0), Ok(ChangesSince::Compacted));
    store.clean_up(0);
    assert_eq!((store.machine.usage().history_bytes, store.tables.rows(Table::Chunks, &[], 1)), (0, Ok(vec![])));
}

#[test]
fn c2_attempt_that_arrives_long_after_its_retry_changes_nothing() {
    for was_made in [false, true] {
        let (mut store, first) = (Store::default(), with_id("first", put("a", b"old")));
        was_made.then(|| store.apply(&first));
        store.apply(&ValuesChange { is_retry: true, ..first.clone() });
        store.apply(&put("a", b"new"));
        [0, 96].into_iter().for_each(|seconds| store.clean_up(seconds));
        store.machine.flush(&mut store.tables).unwrap();
        store.machine = Machine::load(&store.tables, 0).unwrap();
        assert_eq!((store.apply(&first), store.machine.usage().requests), (done(1, 1), 0));
        assert_eq!(store.apply(&with_id("first", put("a", b"other"))), done(3, 1));
    }
}
