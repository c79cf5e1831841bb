//! `ListHistory`: lists the history records of the cluster database.

use std::collections::BTreeSet;

use quorate_agent_wire::access as records;
use quorate_core::{
    access::{Need, PathFilter, Right},
    database::{Record, RecordKind},
    types::{NodeName, VoterPolicy, WallTime},
};
use quorate_proto::v1::{
    self, HistoryAction, HistoryEviction, HistoryForced, HistoryGrant, HistoryKind, HistoryRecord, HistoryRestore,
    HistorySetting, HistoryView, ListHistoryRequest, ListHistoryResponse, Refusal, ResponseHeader,
    history_record::Kind,
};

use crate::shared::{
    context::Caller, coordination::free_text, error::ApiError, map, page, page::PageTokens, request::wall_time,
    settings,
};

/// Default number of records in a page.
const DEFAULT_PAGE_SIZE: usize = 100;

/// Lists the requested records.
///
/// # Errors
/// [`ApiError::BadRequest`], [`ApiError::BadPageToken`], and those of [`Caller::database`].
pub async fn list(caller: &Caller, request: ListHistoryRequest) -> Result<ListHistoryResponse, ApiError> {
    let size = page::size(request.page_size, DEFAULT_PAGE_SIZE)?;
    let since = wall_time("since_time", request.since_time)?.unwrap_or(WallTime(0));
    let until = wall_time("until_time", request.until_time)?.unwrap_or(WallTime(u64::MAX));
    let kinds = super::parse_kinds::<HistoryKind>(&request.kinds, "record", 8)?;
    let pages = PageTokens::of("history", &format!("{} {} {:?}", since.0, until.0, request.kinds));
    let after = pages.read_number(&request.page_token)?;
    let refusals = kinds.contains(&HistoryKind::Refusal);
    if refusals {
        caller.require(Need::Right(Right::Root))?;
    }
    if refusals && kinds.len() > 1 {
        return Err(ApiError::bad_request("kinds", "refusals have a history of their own: ask for them alone"));
    }
    let database = caller.database().await?;
    let (history, filter) =
        (if refusals { &database.refusals } else { &database.history }, caller.permit.path_filter());
    let sees_rules = caller.permit.can_see_rules();
    let is_selected = |record: &&Record| {
        if !sees_rules && record.kind.changes_access() {
            return false;
        }
        let is_in_range = record.time >= since && record.time <= until;
        let has_kind = kinds.is_empty() || kinds.contains(&kind(&record.kind));
        is_in_range && has_kind && after.is_none_or(|after| record.number > after)
    };
    let selected = without_duplicates(history.iter()).filter(is_selected).take(size + 1);
    let mut records: Vec<_> = selected.map(|stored| record_message(stored, &filter, sees_rules)).collect();
    let last = page::truncate(&mut records, size).map(|record| record.number);
    Ok(ListHistoryResponse {
        header: caller.database_header(&database).map(|header| ResponseHeader { filtered: !sees_rules, ..header }),
        next_page_token: last.map(|number| pages.after_number(number)).unwrap_or_default(),
        records,
        history_dropped: history.has_gaps(),
    })
}

/// Leaves out the second copy of an agent's note. The agent repeats a write whose outcome it does not know.
fn without_duplicates<'a>(records: impl Iterator<Item = &'a Record>) -> impl Iterator<Item = &'a Record> {
    let mut seen = BTreeSet::new();
    records.filter(move |record| match (&record.kind, &record.author) {
        (RecordKind::Action(text), None) => seen.insert((record.time, text)),
        _ => true,
    })
}

fn kind(kind: &RecordKind) -> HistoryKind {
    match kind {
        RecordKind::View { .. } => HistoryKind::View,
        RecordKind::Granted { .. } => HistoryKind::Grant,
        RecordKind::Policy(_) | RecordKind::VoterGrace(_) | RecordKind::Catalog(_) => HistoryKind::Setting,
        RecordKind::Evicted { .. } | RecordKind::Readmitted { .. } => HistoryKind::Eviction,
        RecordKind::Restored { .. } => HistoryKind::Restore,
        RecordKind::Forced { .. } => HistoryKind::Forced,
        RecordKind::Action(_) => HistoryKind::Action,
        RecordKind::Refused { .. } => HistoryKind::Refusal,
    }
}

fn record_message(record: &Record, filter: &PathFilter, sees_rules: bool) -> HistoryRecord {
    let without_credential =
        |author: v1::Caller| v1::Caller { credential: String::new(), address: String::new(), ..author };
    let caller = record
        .author
        .as_ref()
        .map(records::caller)
        .map(|author| if sees_rules { author } else { without_credential(author) });
    let names = |names: &[NodeName]| names.iter().map(NodeName::to_string).collect();
    let eviction = |name: &NodeName, evicted, reason: &str| {
        Kind::Eviction(HistoryEviction { node_name: name.to_string(), evicted, reason: reason.to_owned() })
    };
    let kind = match &record.kind {
        RecordKind::View { id, members, joined: came, departed: went, causes } => Kind::View(HistoryView {
            view_id: Some(map::view_id(id)),
            member_count: *members,
            came: names(came),
            went: names(went),
            causes: causes.clone(),
        }),
        RecordKind::Granted { view, primary } => {
            Kind::Grant(HistoryGrant { view_id: Some(map::view_id(view)), holder: primary.to_string() })
        }
        RecordKind::Policy(policy) => {
            Kind::Setting(HistorySetting { name: "voters".into(), value: describe_policy(policy) })
        }
        RecordKind::VoterGrace(grace) => {
            let value = grace.map(settings::format_duration).unwrap_or_default();
            Kind::Setting(HistorySetting { name: settings::VOTER_GRACE.into(), value })
        }
        RecordKind::Catalog(changes) => {
            Kind::Setting(HistorySetting { name: "services".into(), value: changes.join("; ") })
        }
        RecordKind::Evicted { name, reason } => eviction(name, true, reason),
        RecordKind::Readmitted { name } => eviction(name, false, ""),
        RecordKind::Restored { made, epoch } => {
            Kind::Restore(HistoryRestore { made_time: Some(map::timestamp(*made)), backup_epoch: epoch.0 })
        }
        RecordKind::Action(text) => Kind::Action(HistoryAction { text: free_text(text, filter) }),
        RecordKind::Refused { text, count } => {
            Kind::Refusal(Refusal { caller: caller.clone(), text: text.clone(), count: *count })
        }
        RecordKind::Forced { by } => Kind::Forced(HistoryForced { node_name: by.to_string() }),
    };
    HistoryRecord {
        number: record.number,
        time: Some(map::timestamp(record.time)),
        epoch: record.epoch.0,
        kind: Some(kind),
        caller,
    }
}

/// Describes the voter policy as text.
fn describe_policy(policy: &VoterPolicy) -> String {
    match policy {
        VoterPolicy::Auto { most } => format!("auto, at most {most}"),
        VoterPolicy::Pinned { names } => {
            let names: Vec<_> = names.iter().map(NodeName::as_str).collect();
            format!("pinned to {}", names.join(", "))
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::types::Epoch;

    use super::*;

    #[test]
    fn duplicate_action_record_is_listed_once() {
        let note = |number: u64, time: u64, text: &str| Record {
            number,
            time: WallTime(time),
            epoch: Epoch(number),
            kind: RecordKind::Action(text.into()),
            author: None,
        };
        let records = [note(0, 5, "killed"), note(1, 5, "failed"), note(2, 5, "killed"), note(3, 6, "killed")];
        assert_eq!(Vec::from_iter(without_duplicates(records.iter()).map(|record| record.number)), [0, 1, 3]);
    }
}
