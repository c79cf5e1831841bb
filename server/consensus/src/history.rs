//! A short record of the entries that a node has applied, which outlasts their removal from the log (D8).
//!
//! Raft takes for granted that committed entries never differ. They do when most voters return from old copies of their
//! disks. Such voters may even use a term twice, so the record has a checksum for each term besides its range.

use openraft::EntryPayload;
use serde::{Deserialize, Serialize};

use crate::raft::{Entry, LogId, term};

/// Maximum number of terms in a history (L1). The oldest ones are forgotten.
const MAX_TERMS: usize = 256;

/// The terms of consecutive committed entries. Stored with snapshots and sent to other nodes.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct History {
    spans: Vec<Span>,
    /// Index of the last entry.
    end: u64,
}

/// The entries of one term, up to the next span.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct Span {
    term: u64,
    first: u64,
    /// Index and checksum of the first change among them.
    sample: Option<(u64, u32)>,
}

impl History {
    /// Returns the history of which only this entry is known.
    pub(crate) fn of(id: Option<LogId>) -> Self {
        let span = id.map(|id| Span { term: term(&id), first: id.index, sample: None });
        Self { spans: span.into_iter().collect(), end: id.map_or(0, |id| id.index) }
    }

    /// Returns the part that ends with the entry `id`. If the history lacks that entry, the rest is of no use.
    pub(crate) fn until(mut self, id: Option<LogId>) -> Self {
        let Some(last) = id.filter(|id| id.index <= self.end) else { return Self::of(id) };
        self.spans.retain(|span| span.first <= last.index);
        self.end = last.index;
        if self.spans.last().is_some_and(|span| span.term == term(&last)) { self } else { Self::of(id) }
    }

    /// Adds the next entry.
    pub(crate) fn push(&mut self, entry: &Entry) {
        let (term, index) = (term(&entry.log_id), entry.log_id.index);
        if self.end.checked_add(1) != Some(index) {
            self.spans.clear();
        }
        self.end = index;
        if self.spans.last().is_none_or(|span| span.term != term) {
            self.spans.drain(..self.spans.len().saturating_sub(MAX_TERMS - 1));
            self.spans.push(Span { term, first: index, sample: None });
        }
        if let (Some(span), EntryPayload::Normal(_)) = (self.spans.last_mut(), &entry.payload) {
            span.sample.get_or_insert_with(|| (index, checksum(entry)));
        }
    }

    /// Whether a log with these entries cannot have an entry of this term at this index. Terms never fall along a log.
    pub(crate) fn excludes(&self, term: u64, index: u64) -> bool {
        match self.spans.iter().rfind(|span| span.first <= index) {
            Some(span) if index <= self.end => term != span.term,
            Some(last) => term < last.term,
            None => self.spans.first().is_some_and(|first| term > first.term),
        }
    }

    /// Returns the term and the index of the first and the last entry of each term.
    pub(crate) fn bounds(&self) -> impl Iterator<Item = (u64, u64)> {
        let ends = self.spans.iter().skip(1).map(|next| next.first.saturating_sub(1)).chain([self.end]);
        self.spans.iter().zip(ends).flat_map(|(span, last)| [(span.term, span.first), (span.term, last)])
    }

    /// Returns an index at which the two histories are known to have different changes.
    pub(crate) fn differing_sample(&self, other: &Self) -> Option<u64> {
        let differs = |(index, own): &(u64, u32)| {
            other.spans.iter().filter_map(|span| span.sample).any(|(at, theirs)| at == *index && theirs != *own)
        };
        self.spans.iter().filter_map(|span| span.sample).find(differs).map(|(index, _)| index)
    }
}

/// Returns the checksum of an entry's content. It does not depend on the encoding of the library's types.
pub(crate) fn checksum(entry: &Entry) -> u32 {
    match &entry.payload {
        EntryPayload::Blank => 0,
        EntryPayload::Membership(_) => 1,
        EntryPayload::Normal(change) => crc32fast::hash(&change.0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::{Change, log_id};

    /// Returns the history of entries with these terms, from index 10 on.
    fn history(terms: impl IntoIterator<Item = u64>, content: &str) -> History {
        let mut history = History::default();
        for (index, term) in (10..).zip(terms) {
            history.push(&Entry { log_id: log_id(term, index), payload: EntryPayload::Normal(Change(content.into())) });
        }
        history
    }

    #[test]
    fn only_entries_that_cannot_be_in_the_same_log_are_excluded() {
        let history = history([2, 2, 4, 4], "a");
        assert_eq!(history.bounds().collect::<Vec<_>>(), [(2, 10), (2, 11), (4, 12), (4, 13)]);
        for (term, index) in [(1, 9), (2, 9), (2, 11), (4, 12), (4, 14), (5, 14)] {
            assert!(!history.excludes(term, index), "{term} {index}");
        }
        for (term, index) in [(3, 9), (1, 10), (4, 11), (2, 12), (5, 13), (3, 14)] {
            assert!(history.excludes(term, index), "{term} {index}");
        }
        assert!(!History::default().excludes(1, 1));
    }

    #[test]
    fn samples_expose_a_term_that_was_used_twice() {
        assert_eq!(history([2, 4], "a").differing_sample(&history([2, 4, 4, 5], "a")), None);
        assert_eq!(history([2, 4], "a").differing_sample(&history([2, 4], "b")), Some(10));
    }

    #[test]
    fn history_that_lacks_the_end_of_a_snapshot_is_given_up() {
        assert_eq!(history([2, 2, 4], "a").until(Some(log_id(2, 11))), history([2, 2], "a"));
        for id in [None, Some(log_id(4, 13)), Some(log_id(3, 11)), Some(log_id(2, 9))] {
            assert_eq!(history([2, 2, 4], "a").until(id), History::of(id));
        }
    }

    #[test]
    fn oldest_terms_are_forgotten() {
        let history = history(1..=1000, "a");
        assert_eq!((history.spans.len(), history.bounds().last()), (MAX_TERMS, Some((1000, 1009))));
    }
}
