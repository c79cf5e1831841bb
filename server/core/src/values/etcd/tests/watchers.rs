//! The watchers of a stream.

use alloc::vec;

use super::*;

fn watch(key: &str, start: u64) -> Watch {
    Watch { range: KeyRange::prefix(key.as_bytes()), start, wants_progress: true, ..Watch::default() }
}

/// Dispatches one write of `a` for each revision from 2 up to `next`, and returns the revisions that each watcher gets.
fn dispatch(watchers: &mut Watchers, next: u64) -> Vec<(i64, Vec<usize>)> {
    let selected = watchers.dispatch((2..next).map(|revision| (&b"a"[..], revision, false)), next);
    selected.into_iter().map(|(id, indices)| (id, indices.into_iter().map(|index| index + 2).collect())).collect()
}

#[test]
fn k3_watcher_of_an_old_revision_repeats_nothing_for_the_others() {
    let mut watchers = Watchers::default();
    assert_eq!(watchers.create(0, watch("a", 0), 4), Ok(0));
    assert_eq!(dispatch(&mut watchers, 7), [(0, vec![5, 6])]);
    assert_eq!(watchers.create(0, watch("a", 3), 6), Ok(1));
    assert_eq!(dispatch(&mut watchers, 5), [(1, vec![3, 4])]);
    assert_eq!((watchers.progress(), watchers.end_period().0), (None, vec![]), "watcher 0 has got revision 6");
    assert_eq!(dispatch(&mut watchers, 8), [(0, vec![7]), (1, vec![5, 6, 7])]);
    assert_eq!(watchers.progress(), Some(7));
    assert_eq!([(); 2].map(|()| watchers.end_period()), [(vec![], 7), (vec![0, 1], 7)]);
}

#[test]
fn k3_future_watcher_holds_back_progress_and_survives_compaction() {
    let mut watchers = Watchers::default();
    [(7, 9), (8, 2)].into_iter().for_each(|(id, start)| assert!(watchers.create(id, watch("a", start), 5).is_ok()));
    assert_eq!(watchers.skip_to(4), [8]);
    watchers.cancel(8);
    assert_eq!((dispatch(&mut watchers, 9), watchers.progress()), (vec![], None));
    assert_eq!((dispatch(&mut watchers, 10), watchers.progress()), (vec![(7, vec![9])], Some(9)));
}

#[test]
fn ids_are_unique_and_ranges_not_empty() {
    let mut watchers = Watchers::default();
    let one = Watch { range: KeyRange::key(b"a"), ..Watch::default() };
    assert_eq!(
        [1, 0, 0, 2].map(|id| watchers.create(id, one.clone(), 1)),
        [Ok(1), Ok(0), Ok(2), Err(WatchRefusal::DuplicateId)]
    );
    let empty = Watch { range: KeyRange::new("b".into(), "a".into()), ..Watch::default() };
    assert_eq!(watchers.create(0, empty, 1), Err(WatchRefusal::EmptyRange));
    assert_eq!([0, 0, 1].map(|id| watchers.cancel(id).is_some()), [true, false, true]);
    assert_eq!(dispatch(&mut watchers, 3), [(2, vec![2])]);
}
