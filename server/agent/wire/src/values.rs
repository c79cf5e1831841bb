//! Converts changes of values for the log, and responses between nodes, to and from protobuf.

use std::sync::Arc;

use quorate_core::{
    types::{Duration, Epoch, Path, WallTime},
    values::{
        ChangeEvent, ChangesSince, Cleanup, Condition, Edit, LeaseGrant, Limit, Outcome, Page, PathRange, Query, Tally,
        Value, ValueMeta, ValuesChange,
    },
};
use quorate_proto::store::v1::{
    self as pb, StoredValue, value_condition::Kind as ConditionKind, values_outcome::Kind as OutcomeKind,
};

use super::bounds::{WireError, required};

/// Reads a path.
///
/// # Errors
/// [`WireError`].
pub fn parse_path(text: &str) -> Result<Path, WireError> {
    Path::new(text).map_err(|error| WireError::Service(error.to_string()))
}

/// Encodes a change for the log.
#[must_use]
pub fn change_to_pb(change: &ValuesChange) -> pb::ValuesChange {
    let condition = |condition: &Condition| match condition {
        Condition::Modified { path, revision } => pb::ValueCondition {
            path: path.to_string(),
            kind: Some(ConditionKind::ModifiedRevision(*revision)),
            period_millis: 0,
        },
        Condition::OlderThan { path, age, period } => pb::ValueCondition {
            path: path.to_string(),
            kind: Some(ConditionKind::OlderThanMillis(millis(*age))),
            period_millis: period.map_or(0, millis),
        },
    };
    let edit = |edit: &Edit| pb::ValueEdit {
        path: edit.path.to_string(),
        value: edit.value.as_deref().map(Into::into),
        lease: edit.lease,
    };
    pb::ValuesChange {
        id: change.id.as_deref().unwrap_or_default().to_owned(),
        fence_epoch: change.fence.unwrap_or_default().0,
        conditions: change.conditions.iter().map(condition).collect(),
        edits: change.edits.iter().map(edit).collect(),
        delete_range: change.delete_range.clone().map(|PathRange { prefix, start, end }| pb::PathRange {
            prefix,
            start,
            end,
        }),
        tally: change.tally.clone().map(|Tally { revision, accounts }| pb::RangeTally {
            revision,
            accounts: accounts
                .into_iter()
                .map(|(account, [count, bytes])| pb::AccountTally { account, count, bytes })
                .collect(),
        }),
        grant: change.grant.map(|grant| pb::LeaseGrant { seed: grant.seed, ttl_millis: millis(grant.ttl) }),
        revoke: change.revoke.unwrap_or(0),
        not_held: change.not_held,
        late: change.is_late,
        retry: change.is_retry,
    }
}

/// Reads a change.
///
/// # Errors
/// [`WireError`].
pub fn change(from: pb::ValuesChange) -> Result<ValuesChange, WireError> {
    let condition = |from: pb::ValueCondition| {
        let path = parse_path(&from.path)?;
        let period = (from.period_millis > 0).then(|| Duration::from_millis(from.period_millis));
        Ok::<_, WireError>(match required("condition.kind", from.kind)? {
            ConditionKind::ModifiedRevision(revision) => Condition::Modified { path, revision },
            ConditionKind::OlderThanMillis(millis) => {
                Condition::OlderThan { path, age: Duration::from_millis(millis), period }
            }
        })
    };
    let edit = |from: pb::ValueEdit| {
        Ok::<_, WireError>(Edit { path: parse_path(&from.path)?, value: from.value.map(Arc::from), lease: from.lease })
    };
    Ok(ValuesChange {
        writer: None,
        delete_range: from.delete_range.map(|pb::PathRange { prefix, start, end }| PathRange { prefix, start, end }),
        tally: from.tally.map(|pb::RangeTally { revision, accounts }| Tally {
            revision,
            accounts: accounts.into_iter().map(|of| (of.account, [of.count, of.bytes])).collect(),
        }),
        grant: from.grant.map(|grant| LeaseGrant { seed: grant.seed, ttl: Duration::from_millis(grant.ttl_millis) }),
        revoke: (from.revoke > 0).then_some(from.revoke),
        not_held: from.not_held,
        is_late: from.late,
        is_retry: from.retry,
        id: (!from.id.is_empty()).then(|| Arc::from(from.id)),
        fence: (from.fence_epoch > 0).then_some(Epoch(from.fence_epoch)),
        conditions: from.conditions.into_iter().map(condition).collect::<Result<_, _>>()?,
        edits: from.edits.into_iter().map(edit).collect::<Result<_, _>>()?,
    })
}

/// Encodes an outcome.
#[must_use]
pub fn outcome_to_pb(outcome: &Outcome) -> pb::ValuesOutcome {
    let kind = match outcome {
        Outcome::Done { revision, changed, lease } => {
            OutcomeKind::Done(pb::MadeChange { revision: *revision, changed: *changed, lease: *lease })
        }
        Outcome::Unmet { path, modified } => {
            OutcomeKind::Unmet(pb::UnmetCondition { path: path.to_string(), modified_revision: *modified })
        }
        Outcome::AccountValues(limit) => OutcomeKind::AccountValues(*limit),
        Outcome::AccountBytes(limit) => OutcomeKind::AccountBytes(*limit),
        Outcome::Limit(limit) => OutcomeKind::Limit(*limit as u32),
        Outcome::NoLease(id) => OutcomeKind::NoLease(*id),
        Outcome::NotHeld => OutcomeKind::NotHeld(true),
        Outcome::Forgotten => OutcomeKind::Forgotten(true),
        Outcome::Fenced => OutcomeKind::Fenced(true),
        Outcome::OtherRequest => OutcomeKind::OtherRequest(true),
    };
    pb::ValuesOutcome { kind: Some(kind) }
}

/// Reads an outcome.
///
/// # Errors
/// [`WireError`].
pub fn outcome(from: pb::ValuesOutcome) -> Result<Outcome, WireError> {
    Ok(match required("outcome.kind", from.kind)? {
        OutcomeKind::Done(pb::MadeChange { revision, changed, lease }) => Outcome::Done { revision, changed, lease },
        OutcomeKind::Unmet(from) => Outcome::Unmet { path: parse_path(&from.path)?, modified: from.modified_revision },
        OutcomeKind::AccountValues(limit) => Outcome::AccountValues(limit),
        OutcomeKind::AccountBytes(limit) => Outcome::AccountBytes(limit),
        OutcomeKind::Limit(number) => {
            Outcome::Limit(Limit::from_number(number).ok_or(WireError::Missing("outcome.limit"))?)
        }
        OutcomeKind::NoLease(id) => Outcome::NoLease(id),
        OutcomeKind::NotHeld(_) => Outcome::NotHeld,
        OutcomeKind::Forgotten(_) => Outcome::Forgotten,
        OutcomeKind::Fenced(_) => Outcome::Fenced,
        OutcomeKind::OtherRequest(_) => Outcome::OtherRequest,
    })
}

fn value_to_pb(path: &Path, value: &Value) -> StoredValue {
    StoredValue {
        path: path.to_string(),
        value: value.value.to_vec(),
        created_revision: value.meta.created,
        modified_revision: value.meta.modified,
        unix_millis: value.meta.time.0,
        lease: value.meta.lease,
    }
}

fn value(from: StoredValue) -> Result<(Path, Value), WireError> {
    let StoredValue { path, value, created_revision: created, modified_revision: modified, unix_millis, lease } = from;
    Ok((
        parse_path(&path)?,
        Value { meta: ValueMeta { created, modified, time: WallTime(unix_millis), lease }, value: value.into() },
    ))
}

/// Encodes a page.
#[must_use]
pub fn page_to_pb(page: &Page) -> pb::ValuesPage {
    pb::ValuesPage {
        values: page.values.iter().map(|(path, value)| value_to_pb(path, value)).collect(),
        more: page.more,
    }
}

/// Reads a page of values.
///
/// # Errors
/// [`WireError`].
pub fn page(revision: u64, from: pb::ValuesPage) -> Result<Page, WireError> {
    Ok(Page { revision, values: from.values.into_iter().map(value).collect::<Result<_, _>>()?, more: from.more })
}

/// Encodes changes.
#[must_use]
pub fn changes_to_pb(since: ChangesSince) -> pb::ValuesNews {
    let change = |changed: &Arc<ChangeEvent>| pb::ValueNews {
        revision: changed.revision,
        path: changed.path.to_string(),
        value: changed.value.as_ref().map(|value| value_to_pb(&changed.path, value)),
    };
    match since {
        ChangesSince::Compacted => pb::ValuesNews { forgotten: true, ..<_>::default() },
        ChangesSince::BulkDeletion(bulk_deletion) => pb::ValuesNews { bulk_deletion, ..<_>::default() },
        ChangesSince::Changes(changes) => {
            pb::ValuesNews { changes: changes.iter().map(change).collect(), ..<_>::default() }
        }
    }
}

/// Reads changes.
///
/// # Errors
/// [`WireError`].
pub fn changes(from: pb::ValuesNews) -> Result<ChangesSince, WireError> {
    let change = |from: pb::ValueNews| {
        let value = from.value.map(value).transpose()?.map(|(_, value)| value);
        Ok::<_, WireError>(Arc::new(ChangeEvent { revision: from.revision, path: parse_path(&from.path)?, value }))
    };
    match from.forgotten {
        true => Ok(ChangesSince::Compacted),
        false if from.bulk_deletion > 0 => Ok(ChangesSince::BulkDeletion(from.bulk_deletion)),
        false => Ok(ChangesSince::Changes(from.changes.into_iter().map(change).collect::<Result<_, _>>()?)),
    }
}

/// Returns whole milliseconds.
#[must_use]
pub fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// Encodes a query.
#[must_use]
pub fn query_to_pb(query: Query) -> pb::ReadValues {
    let Query { path, range: PathRange { prefix, start, end }, after, count, paths_only, revision, replaced } = query;
    let path = path.map(|path| path.to_string()).unwrap_or_default();
    pb::ReadValues { path, prefix, after, count, paths_only, revision, start, end, replaced }
}

/// Reads a query.
///
/// # Errors
/// [`WireError`].
pub fn query(from: pb::ReadValues) -> Result<Query, WireError> {
    let pb::ReadValues { path, prefix, after, count, paths_only, revision, start, end, replaced } = from;
    let path = (!path.is_empty()).then(|| parse_path(&path)).transpose()?;
    Ok(Query { path, range: PathRange { prefix, start, end }, after, count, paths_only, revision, replaced })
}

/// Encodes a cleanup.
#[must_use]
pub fn cleanup_to_pb(Cleanup { revision, history_bytes, request, leases, etcd }: Cleanup) -> pb::ValuesCleanup {
    pb::ValuesCleanup { revision, history_bytes, request, leases, etcd: etcd.map(super::etcd::cleanup_to_pb) }
}

/// Reads a cleanup.
#[must_use]
pub fn cleanup(pb::ValuesCleanup { revision, history_bytes, request, leases, etcd }: pb::ValuesCleanup) -> Cleanup {
    Cleanup { revision, history_bytes, request, leases, etcd: etcd.map(super::etcd::cleanup) }
}
