//! Durable values: changes and their conditions. The caller stores the values.

use alloc::{sync::Arc, vec::Vec};

use crate::{
    access::AccountLimits,
    types::{Duration, Epoch, Path, WallTime},
};

/// Most bytes of a value.
pub const MAX_VALUE_BYTES: usize = 1024 * 1024;
/// Most values that one change sets or deletes, and most conditions.
pub const MAX_EDITS: usize = 128;
/// Most bytes of all paths and values of one change.
pub const MAX_CHANGE_BYTES: usize = 2 * 1024 * 1024;
/// Most values there are.
pub const MAX_VALUES: u64 = 1_000_000;
/// Most bytes of all paths and values.
pub const MAX_VALUES_BYTES: u64 = 2 * 1024 * 1024 * 1024;

/// Sets and deletes values, all at once or none.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct ValuesChange {
    /// The same for each attempt of one request: it is carried out once.
    pub id: Option<Arc<str>>,
    /// The grant under which certain names were held when this was proposed: void once there is a later one. None when
    /// no name has to be held.
    pub fence: Option<Epoch>,
    /// The conditions.
    pub conditions: Vec<Condition>,
    /// The edits, at most one for each path.
    pub edits: Vec<Edit>,
    /// The account to which the values count, and its limits; none while the cluster has no access rules.
    pub writer: Option<(Arc<str>, AccountLimits)>,
}

/// A condition on a value.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Condition {
    /// It was last changed at this revision; with 0, there is none.
    Modified {
        /// Its path.
        path: Path,
        /// The revision.
        revision: u64,
    },
    /// The value does not exist, or its last change is at least this old.
    OlderThan {
        /// Its path.
        path: Path,
        /// So long.
        age: Duration,
    },
}

/// Sets a value, or deletes it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Edit {
    /// Its path.
    pub path: Path,
    /// The value; none deletes it.
    pub value: Option<Arc<[u8]>>,
}

/// The metadata of a value.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Mark {
    /// The revision at which there was one again.
    pub created: u64,
    /// The revision at which it was last changed.
    pub modified: u64,
    /// When, by the clock of the node that led.
    pub time: WallTime,
}

/// The result of a change.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Outcome {
    /// It was made.
    Done {
        /// At this revision; the newest one when nothing had to be changed.
        revision: u64,
        /// How many values were set or deleted.
        changed: u32,
    },
    /// A condition does not hold.
    Unmet {
        /// Of this value.
        path: Path,
        /// When it was last changed; 0 when there is none.
        modified: u64,
    },
    /// Whether the names are held has to be checked once more.
    Fenced,
    /// The id was used for another change.
    OtherRequest,
    /// The account would have more values than this.
    AccountValues(u64),
    /// The values of the account would have more bytes than this.
    AccountBytes(u64),
}

impl ValuesChange {
    /// Whether it may be made now. `epoch` is that of the newest grant; `look` finds values.
    ///
    /// # Errors
    /// Those of `look`.
    pub fn check<E>(
        &self,
        now: WallTime,
        epoch: Epoch,
        mut look: impl FnMut(&Path) -> Result<Option<Mark>, E>,
    ) -> Result<Result<(), Outcome>, E> {
        if self.fence.is_some_and(|fence| fence != epoch) {
            return Ok(Err(Outcome::Fenced));
        }
        for condition in &self.conditions {
            let (Condition::Modified { path, .. } | Condition::OlderThan { path, .. }) = condition;
            let found = look(path)?;
            let holds = match condition {
                Condition::Modified { revision, .. } => found.map_or(0, |mark| mark.modified) == *revision,
                // The clock of an earlier leader may have been ahead, so a time far in the future also counts as long
                // ago.
                Condition::OlderThan { age, .. } => {
                    found.is_none_or(|mark| u128::from(mark.time.0.abs_diff(now.0)) >= age.as_millis())
                }
            };
            if !holds {
                return Ok(Err(Outcome::Unmet { path: path.clone(), modified: found.map_or(0, |mark| mark.modified) }));
            }
        }
        Ok(Ok(()))
    }

    /// The bytes of all its paths and values.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let edit = |edit: &Edit| edit.path.as_str().len() + edit.value.as_ref().map_or(0, |value| value.len());
        self.edits.iter().map(edit).sum()
    }
}

#[cfg(test)]
mod tests {
    use alloc::{vec, vec::Vec};
    use core::convert::Infallible;

    use super::{Condition, Mark, Outcome, ValuesChange};
    use crate::types::{Duration, Epoch, Path, WallTime};

    fn path(text: &str) -> Path {
        Path::new(text).unwrap()
    }

    fn check(conditions: Vec<Condition>, fence: Option<u64>) -> Result<(), Outcome> {
        let change = ValuesChange { fence: fence.map(Epoch), conditions, ..ValuesChange::default() };
        let look = |wanted: &Path| {
            let mark = Mark { created: 3, modified: 7, time: WallTime(100_000) };
            Ok::<_, Infallible>((wanted.as_str() == "known").then_some(mark))
        };
        let Ok(checked) = change.check(WallTime(160_000), Epoch(5), look);
        checked
    }

    #[test]
    fn a_change_is_made_when_all_that_must_hold_does() {
        let modified = |text: &str, revision| Condition::Modified { path: path(text), revision };
        let older = |text: &str, secs| Condition::OlderThan { path: path(text), age: Duration::from_secs(secs) };
        assert_eq!(
            check(vec![modified("known", 7), modified("new", 0), older("known", 60), older("new", 60)], None),
            Ok(())
        );
        let unmet = |text: &str, modified| Err(Outcome::Unmet { path: path(text), modified });
        assert_eq!(check(vec![modified("known", 6)], None), unmet("known", 7));
        assert_eq!(check(vec![modified("known", 7), modified("new", 1)], None), unmet("new", 0));
        assert_eq!(check(vec![older("known", 61)], None), unmet("known", 7));
    }

    #[test]
    fn s1_what_was_checked_under_an_earlier_grant_is_checked_again() {
        assert_eq!(check(vec![], Some(5)), Ok(()));
        assert_eq!(check(vec![], Some(4)), Err(Outcome::Fenced));
        assert_eq!(check(vec![], Some(6)), Err(Outcome::Fenced));
    }
}
