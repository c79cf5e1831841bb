//! Compares random transactions with a model that keeps a full copy of the keys for each revision.

use alloc::{collections::BTreeMap, vec};

use rand_core::{Rng, SeedableRng};
use rand_pcg::Pcg32;

use super::*;

type State = BTreeMap<Vec<u8>, KeyValue>;

/// Keys that are prefixes of each other, with the bytes that the index escapes.
const KEYS: [&[u8]; 8] = [b"\0", b"a", b"a\0", b"a\0\0", b"a\0\x01", b"a\x01", b"b", b"\xff"];

struct Random(Pcg32);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0.next_u64() % bound
    }

    fn flag(&mut self) -> bool {
        self.below(2) == 0
    }

    fn key(&mut self) -> Vec<u8> {
        KEYS[self.below(8) as usize].to_vec()
    }

    fn range(&mut self) -> KeyRange {
        let end = if self.flag() { Vec::new() } else { self.key() };
        KeyRange::new(self.key(), end)
    }

    fn operation(&mut self, revision: u64, depth: u64) -> Operation {
        match self.below(6 + depth) {
            0 | 1 => Operation::Range(RangeQuery {
                range: self.range(),
                limit: self.below(4),
                revision: if self.flag() { 0 } else { self.below(revision + 1) },
                sort_by: if self.flag() { SortTarget::Key } else { SortTarget::Modified },
                is_descending: self.flag(),
                ..RangeQuery::default()
            }),
            2..=4 => {
                let value = vec![self.below(256) as u8; if self.flag() { 3 } else { 1000 }];
                Operation::Put(Put { key: self.key(), value: Some(value), lease: Some(0), with_previous: self.flag() })
            }
            5 => Operation::Delete { range: self.range(), with_previous: self.flag() },
            _ => Operation::Txn(self.txn(revision, depth - 1)),
        }
    }

    fn txn(&mut self, revision: u64, depth: u64) -> Txn {
        let target = CompareTarget::Version(self.below(3) as i64);
        let compare = vec![Compare { range: self.range(), target, relation: Relation::Greater }];
        let [success, failure] =
            [(); 2].map(|()| (0..self.below(4)).map(|_| self.operation(revision, depth)).collect());
        Txn { compare, success, failure }
    }
}

/// The state of each revision, and all events.
struct Model {
    states: Vec<State>,
    events: Vec<Event>,
}

fn select(state: &State, range: &KeyRange) -> Vec<KeyValue> {
    state.values().filter(|version| range.contains(&version.key)).cloned().collect()
}

impl Model {
    fn run(&mut self, txn: &Txn, state: &mut State, events_before: usize) -> TxnResult {
        let (before, next) = (self.states.last().unwrap().clone(), self.states.len() as u64);
        let Compare { range, target: CompareTarget::Version(version), .. } = &txn.compare[0] else { unreachable!() };
        let compared = select(&before, range);
        let is_success = !compared.is_empty() && compared.iter().all(|key| key.version as i64 > *version);
        let mut results = Vec::new();
        for operation in txn.branch(is_success) {
            let result = match operation {
                Operation::Range(query) => self.range(query, state),
                Operation::Put(Put { key, value, with_previous, .. }) => {
                    let (created, version) = state.get(key).map_or((next, 1), |old| (old.created, old.version + 1));
                    let (key, value) = (key.clone(), value.clone().unwrap());
                    let current = KeyValue { key: key.clone(), value, created, modified: next, version, lease: 0 };
                    let previous = state.insert(key, current.clone());
                    self.events.push(Event { current, previous: previous.clone() });
                    OperationResult::Put(previous.filter(|_| *with_previous))
                }
                Operation::Delete { range, with_previous } => {
                    let deleted = select(state, range);
                    for KeyValue { key, .. } in &deleted {
                        let current = KeyValue { key: key.clone(), modified: next, ..KeyValue::default() };
                        self.events.push(Event { current, previous: state.remove(key) });
                    }
                    OperationResult::Delete(deleted.len() as u64, if *with_previous { deleted } else { Vec::new() })
                }
                Operation::Txn(nested) => OperationResult::Txn(self.run(nested, state, events_before)),
            };
            results.push((next - u64::from(self.events.len() == events_before), result));
        }
        TxnResult { is_success, results }
    }

    fn range(&self, query: &RangeQuery, state: &State) -> OperationResult {
        let mut keys =
            select(if query.revision == 0 { state } else { &self.states[query.revision as usize] }, &query.range);
        let (count, sign) = (keys.len() as u64, if query.is_descending { -1 } else { 1 });
        match query.sort_by {
            SortTarget::Modified => keys.sort_by_key(|key| sign * key.modified as i64),
            _ if query.is_descending => keys.reverse(),
            _ => {}
        }
        keys.truncate(if query.limit == 0 { usize::MAX } else { query.limit as usize });
        OperationResult::Range { has_more: (keys.len() as u64) < count, keys, count }
    }
}

#[test]
fn k1_results_and_events_match_a_model() {
    for seed in 0..3 {
        let (mut random, mut store) = (Random(Pcg32::seed_from_u64(seed)), Store::default());
        let (mut model, mut applied) = (Model { states: vec![State::new(); 2], events: Vec::new() }, Vec::new());
        // So many changes make scans of old revisions use the index.
        while model.events.len() < 2500 {
            let txn = random.txn(store.head().revision, 2);
            let (mut state, events_before) = (model.states.last().unwrap().clone(), model.events.len());
            let expected = model.run(&txn, &mut state, events_before);
            model.states.extend((model.events.len() > events_before).then_some(state));
            let receipt = store.apply(ChangeKind::Txn(txn.clone())).unwrap();
            assert_eq!(receipt.revision + 1, model.states.len() as u64, "seed {seed}: {txn:?}");
            assert_eq!(store.reader().respond(&txn, receipt).unwrap().as_ref(), Ok(&expected), "seed {seed}: {txn:?}");
            assert!(txn.result_of(receipt).is_none_or(|result| result == expected), "seed {seed}: {txn:?}");
            applied.extend((applied.len() < 60).then_some((txn, receipt, expected)));
        }
        for (txn, receipt, expected) in applied {
            assert_eq!(store.reader().respond(&txn, receipt).unwrap(), Ok(expected), "seed {seed}, late: {txn:?}");
        }
        let (mut all, mut from) = (Vec::<Event>::new(), 1);
        while let Events::Batch { events, next } = store.events_from(from)
            && next > from
        {
            assert!(events.iter().all(|event| (from..next).contains(&event.current.modified)), "a revision is split");
            (from, _) = (next, all.extend(events));
        }
        assert!(all == model.events, "seed {seed}: the events differ");
    }
}
