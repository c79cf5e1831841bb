//! Refusals: duplicates, limits and permissions.

use alloc::{string::ToString, vec};

use super::*;
use crate::access::{AccountLimits, PathAccess};

#[test]
fn refused_transaction_writes_nothing() {
    let mut store = Store::default();
    let keeps = Operation::Put(Put { key: "b".into(), value: None, lease: Some(0), with_previous: false });
    let future = Operation::Range(RangeQuery { revision: 2, ..RangeQuery::default() });
    for (last, error) in
        [(keeps, Error::KeyNotFound), (put("b", b"", 9), Error::LeaseNotFound), (future, Error::FutureRevision)]
    {
        let txn = Txn { success: vec![put("a", b"", 0), last], ..Txn::default() };
        assert_eq!((store.apply(ChangeKind::Txn(txn)), store.head()), (Err(error), Head::default()));
    }
}

#[test]
fn k1_write_keeps_the_value_of_a_key_that_its_transaction_has_deleted() {
    let mut store = Store::default();
    let value = [7; 5000];
    store.write(put("a", &value, 0)).unwrap();
    let keeps = Operation::Put(Put { key: "a".into(), value: None, lease: Some(0), with_previous: false });
    store.apply(ChangeKind::Txn(Txn { success: vec![delete_all(), keeps], ..Txn::default() })).unwrap();
    let expected = KeyValue { key: "a".into(), value: value.into(), created: 3, modified: 3, version: 1, lease: 0 };
    assert_eq!((store.all_at(0), store.head().count), (Ok(vec![expected]), 1));
}

#[test]
fn key_may_be_set_in_both_branches_but_not_twice_in_one() {
    let check = |success| Txn { success, ..Txn::default() }.check_duplicates();
    let either =
        || Operation::Txn(Txn { success: vec![put("a", b"", 0)], failure: vec![put("a", b"", 0)], ..Txn::default() });
    let delete = |prefix: &[u8]| Operation::Delete { range: KeyRange::prefix(prefix), with_previous: false };
    assert_eq!(check(vec![either(), put("b", b"", 0), delete(b"c"), delete(b"c")]), Ok(()));
    for other in [either(), put("a", b"", 0), delete(b"a")] {
        assert_eq!(check(vec![either(), other]), Err(Error::DuplicateKey));
    }
}

#[test]
fn a15_keys_and_leases_count_towards_the_limits_of_an_account() {
    let mut store = Store::default();
    let writer = Some(("db".into(), AccountLimits { values: 2, value_bytes: 10, ..AccountLimits::default() }));
    let mut apply =
        |kind| store.change(&Change { kind, writer: writer.clone(), is_restricted: true, is_disk_full: false }).err();
    let set = |key, value| ChangeKind::Txn(put(key, value, 0).into());
    assert_eq!(
        [set("a", &[0; 10]), set("a", &[0; 9]), set("a", &[1; 9])].map(&mut apply),
        [Some(Error::AccountLimit), None, None]
    );
    assert_eq!([1, 2].map(|id| apply(ChangeKind::Grant { id, seconds: 9 })), [None, Some(Error::AccountLimit)]);
}

#[test]
fn d5_response_beyond_the_budget_is_refused_unless_a_limit_bounds_it() {
    let mut store = Store::default();
    (0..100).for_each(|number| assert!(store.write(put(&number.to_string(), &[0; 1000], 0)).is_ok()));
    let read = |limit| {
        let query = RangeQuery { limit, sort_by: SortTarget::Modified, is_descending: true, ..RangeQuery::default() };
        Reader::new(&store.tables, 20_000).unwrap().read(&Operation::Range(query).into()).unwrap().err()
    };
    assert_eq!([0, 3].map(read), [Some(Error::ResponseTooLarge), None]);
    let revision = store.write(delete_all()).unwrap().revision;
    let events = |from| {
        let query = EventQuery { from, range: KeyRange::default(), with_previous: true };
        Reader::new(&store.tables, 20_000).unwrap().events(&query).unwrap()
    };
    assert!(matches!(events(revision - 1), Events::Batch { events, next } if events.len() == 1 && next == revision));
    assert_eq!(events(revision), Events::Unavailable(revision + 1));
}

#[test]
fn a2_range_needs_access_to_all_that_it_may_contain() {
    let cases: [(&[u8], &[u8], &str); 9] = [
        (b"/a/b", b"", "etcd/a/b"),
        (b"a//b", b"", "etcd/a"),
        (b"/a/b\xff", b"", "etcd/a"),
        (b"\0", b"", "etcd"),
        (b"/a/", b"/a0", "all of etcd/a/"),
        (b"/a/x\0", b"/a0", "all of etcd/a/"),
        (b"/a/", b"/a00", "all of etcd/a"),
        (b"/a/", b"/c", "all of etcd/"),
        (b"/a/", b"\0", "all of etcd/"),
    ];
    for (key, end, text) in cases {
        let need = KeyRange::new(key.into(), end.into()).need(PathAccess::See);
        assert_eq!(need.to_string(), alloc::format!("read access to {text}"));
    }
}
