//! JSON output for the cluster database: history, settings, backups, restores and forced clusters.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quorate::v1::{self, history_record::Kind};
use serde::Serialize;

use super::common::{Header, ViewId, list, non_empty};
use super::object::objects;
use super::quorum::Quorum;
use crate::formatting::rfc3339;

objects! {
    /// Each line of `history`.
    pub struct HistoryRecord from(record: &v1::HistoryRecord) {
        number: u64,
        time: Option<String> = record.time.as_ref().and_then(rfc3339),
        epoch: u64,
        caller: serde_json::Value = super::access::caller(record.caller.as_ref()),
        #[serde(flatten)]
        kind: RecordKind = record.into(),
    }

    /// `settings`.
    pub struct Settings from(response: &v1::ListSettingsResponse) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        settings: Vec<Setting> = list(&response.settings),
    }

    struct Setting from(setting: &v1::Setting) {
        name: String,
        /// Null when each agent uses its own configuration.
        value: Option<String> = non_empty(&setting.value),
        allowed: String,
        description: String,
    }

    /// `backup --verify`.
    pub struct VerifiedBackup from(summary: quorate_backup::Summary) {
        pub cluster_id: String = summary.cluster.clone(),
        pub cluster_uid: String = uuid::Uuid::from_bytes(summary.cluster_uid).to_string(),
        pub made_time: Option<String> = rfc3339(&made_at(&summary).into()),
        pub age_seconds: f64 = made_at(&summary).elapsed().unwrap_or_default().as_secs_f64(),
        pub program_version: String,
        pub epoch: u64,
        pub value_count: u64 = summary.value_count.unwrap_or_default(),
        pub revision: Option<u64>,
        values_kept: bool = summary.value_count.is_none(),
        stale: bool,
    }

    /// `restore`.
    pub struct RestoreOutput new(response: &v1::RestoreResponse, is_restored: bool) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        /// Whether the backup was restored; false for a dry run.
        restored: bool = is_restored,
        made_time: Option<String> = response.made_time.as_ref().and_then(rfc3339),
        cluster_uid: String,
        epoch: u64,
        record_count: u32,
        value_count: u64,
        values_kept: bool,
        program_version: String,
    }

    /// `force-new-cluster`.
    pub struct ForceOutput new(response: &v1::ForceNewClusterResponse, is_forced: bool) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        /// Whether the cluster was forced; false for a preview.
        forced: bool = is_forced,
        cluster_uid: String,
        members: Vec<String>,
        lost_voters: Vec<String>,
        consequences: Vec<String>,
        quorum: Option<Quorum> = response.quorum.as_ref().map(Quorum::from),
    }
}

/// The content of a history record.
#[derive(Debug, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
enum RecordKind {
    View { view_id: Option<ViewId>, member_count: u32, came: Vec<String>, went: Vec<String>, causes: Vec<String> },
    Grant { view_id: Option<ViewId>, holder: String },
    Setting { name: String, value: Option<String> },
    Eviction { node_name: String, evicted: bool, reason: Option<String> },
    Restore { made_time: Option<String>, backup_epoch: u64 },
    Forced { node_name: String },
    Action { text: Option<String> },
    Refusal { text: String, count: u64 },
    Unknown {},
}

impl From<&v1::HistoryRecord> for RecordKind {
    fn from(record: &v1::HistoryRecord) -> Self {
        match record.kind.clone() {
            Some(Kind::View(v1::HistoryView { view_id, member_count, came, went, causes })) => {
                Self::View { view_id: view_id.as_ref().map(ViewId::from), member_count, came, went, causes }
            }
            Some(Kind::Grant(v1::HistoryGrant { view_id, holder })) => {
                Self::Grant { view_id: view_id.as_ref().map(ViewId::from), holder }
            }
            Some(Kind::Setting(v1::HistorySetting { name, value })) => Self::Setting { name, value: non_empty(&value) },
            Some(Kind::Eviction(v1::HistoryEviction { node_name, evicted, reason })) => {
                Self::Eviction { node_name, evicted, reason: non_empty(&reason) }
            }
            Some(Kind::Restore(v1::HistoryRestore { made_time, backup_epoch })) => {
                Self::Restore { made_time: made_time.as_ref().and_then(rfc3339), backup_epoch }
            }
            Some(Kind::Forced(v1::HistoryForced { node_name })) => Self::Forced { node_name },
            Some(Kind::Action(v1::HistoryAction { text })) => Self::Action { text: non_empty(&text) },
            Some(Kind::Refusal(v1::Refusal { text, count, .. })) => Self::Refusal { text, count },
            None => Self::Unknown {},
        }
    }
}

/// `backup`.
#[derive(Debug, Serialize)]
pub struct BackupFile {
    pub file: String,
    pub bytes: u64,
    pub stale: bool,
}

fn made_at(summary: &quorate_backup::Summary) -> SystemTime {
    UNIX_EPOCH + Duration::from_millis(summary.created_unix_millis)
}
