//! Changes of values as the log has them, and answers as they go from node to node; both ways.

use std::sync::Arc;

use quorate_core::{
    database::values::{Condition, Edit, Mark, Outcome, ValuesChange},
    types::{Duration, Epoch, Path, WallTime},
};
use quorate_proto::store::v1::{
    self as pb, StoredValue, value_condition::Kind as Condit, values_outcome::Kind as OutcomeKind,
};
use quorate_values::{Changed, Since, Value};

use crate::wire::WireError;

/// Reads a path.
///
/// # Errors
/// [`WireError`].
pub fn path_of(text: &str) -> Result<Path, WireError> {
    Path::new(text).map_err(|why| WireError::Service(why.to_string()))
}

/// A change, for the log.
#[must_use]
pub fn change_out(change: &ValuesChange) -> pb::ValuesChange {
    let condition = |condition: &Condition| match condition {
        Condition::Modified { path, revision } => {
            pb::ValueCondition { path: path.to_string(), kind: Some(Condit::ModifiedRevision(*revision)) }
        }
        Condition::OlderThan { path, age } => {
            let millis = u64::try_from(age.as_millis()).unwrap_or(u64::MAX);
            pb::ValueCondition { path: path.to_string(), kind: Some(Condit::OlderThanMillis(millis)) }
        }
    };
    let edit =
        |edit: &Edit| pb::ValueEdit { path: edit.path.to_string(), value: edit.value.as_deref().map(Into::into) };
    pb::ValuesChange {
        id: change.id.as_deref().unwrap_or_default().to_owned(),
        fence_epoch: change.fence.unwrap_or_default().0,
        conditions: change.conditions.iter().map(condition).collect(),
        edits: change.edits.iter().map(edit).collect(),
    }
}

/// Reads a change.
///
/// # Errors
/// [`WireError`].
pub fn change(from: pb::ValuesChange) -> Result<ValuesChange, WireError> {
    let condition = |from: pb::ValueCondition| {
        let path = path_of(&from.path)?;
        Ok::<_, WireError>(match from.kind.ok_or(WireError::Missing("condition.kind"))? {
            Condit::ModifiedRevision(revision) => Condition::Modified { path, revision },
            Condit::OlderThanMillis(millis) => Condition::OlderThan { path, age: Duration::from_millis(millis) },
        })
    };
    let edit =
        |from: pb::ValueEdit| Ok::<_, WireError>(Edit { path: path_of(&from.path)?, value: from.value.map(Arc::from) });
    Ok(ValuesChange {
        writer: None,
        id: (!from.id.is_empty()).then(|| Arc::from(from.id)),
        fence: (from.fence_epoch > 0).then_some(Epoch(from.fence_epoch)),
        conditions: from.conditions.into_iter().map(condition).collect::<Result<_, _>>()?,
        edits: from.edits.into_iter().map(edit).collect::<Result<_, _>>()?,
    })
}

/// What came of a change, for whoever asked.
#[must_use]
pub fn outcome_out(outcome: &Outcome) -> pb::ValuesOutcome {
    let kind = match outcome {
        Outcome::Done { revision, changed } => {
            OutcomeKind::Done(pb::MadeChange { revision: *revision, changed: *changed })
        }
        Outcome::Unmet { path, modified } => {
            OutcomeKind::Unmet(pb::UnmetCondition { path: path.to_string(), modified_revision: *modified })
        }
        Outcome::AccountValues(limit) => OutcomeKind::AccountValues(*limit),
        Outcome::AccountBytes(limit) => OutcomeKind::AccountBytes(*limit),
        Outcome::Fenced => OutcomeKind::Fenced(true),
        Outcome::OtherRequest => OutcomeKind::OtherRequest(true),
    };
    pb::ValuesOutcome { kind: Some(kind) }
}

/// Reads what came of a change.
///
/// # Errors
/// [`WireError`].
pub fn outcome(from: pb::ValuesOutcome) -> Result<Outcome, WireError> {
    Ok(match from.kind.ok_or(WireError::Missing("outcome.kind"))? {
        OutcomeKind::Done(pb::MadeChange { revision, changed }) => Outcome::Done { revision, changed },
        OutcomeKind::Unmet(from) => Outcome::Unmet { path: path_of(&from.path)?, modified: from.modified_revision },
        OutcomeKind::AccountValues(limit) => Outcome::AccountValues(limit),
        OutcomeKind::AccountBytes(limit) => Outcome::AccountBytes(limit),
        OutcomeKind::Fenced(_) => Outcome::Fenced,
        OutcomeKind::OtherRequest(_) => Outcome::OtherRequest,
    })
}

fn value_out(path: &Path, value: &Value) -> StoredValue {
    StoredValue {
        path: path.to_string(),
        value: value.value.to_vec(),
        created_revision: value.mark.created,
        modified_revision: value.mark.modified,
        unix_millis: value.mark.time.0,
    }
}

fn value(from: StoredValue) -> Result<(Path, Value), WireError> {
    let StoredValue { path, value, created_revision: created, modified_revision: modified, unix_millis } = from;
    Ok((path_of(&path)?, Value { mark: Mark { created, modified, time: WallTime(unix_millis) }, value: value.into() }))
}

/// A page of values, for whoever asked.
#[must_use]
pub fn page_out(page: &quorate_values::Page) -> pb::ValuesPage {
    pb::ValuesPage { values: page.values.iter().map(|(path, value)| value_out(path, value)).collect(), more: page.more }
}

/// Reads a page of values.
///
/// # Errors
/// [`WireError`].
pub fn page(from: pb::ValuesPage) -> Result<quorate_values::Page, WireError> {
    Ok(quorate_values::Page { values: from.values.into_iter().map(value).collect::<Result<_, _>>()?, more: from.more })
}

/// What changed, for whoever asked.
#[must_use]
pub fn news_out(since: Since) -> pb::ValuesNews {
    let change = |changed: &Arc<Changed>| pb::ValueNews {
        revision: changed.revision,
        path: changed.path.to_string(),
        value: changed.value.as_ref().map(|value| value_out(&changed.path, value)),
    };
    match since {
        Since::Forgotten => pb::ValuesNews { forgotten: true, changes: Vec::new() },
        Since::Changes(changes) => pb::ValuesNews { forgotten: false, changes: changes.iter().map(change).collect() },
    }
}

/// Reads what changed.
///
/// # Errors
/// [`WireError`].
pub fn news(from: pb::ValuesNews) -> Result<Since, WireError> {
    let change = |from: pb::ValueNews| {
        let value = from.value.map(value).transpose()?.map(|(_, value)| value);
        Ok::<_, WireError>(Arc::new(Changed { revision: from.revision, path: path_of(&from.path)?, value }))
    };
    match from.forgotten {
        true => Ok(Since::Forgotten),
        false => Ok(Since::Changes(from.changes.into_iter().map(change).collect::<Result<_, _>>()?)),
    }
}
