//! JSON output for the cluster database: history, settings, backups, restores and forced clusters.

use std::time::{Duration, UNIX_EPOCH};

use quorate::v1::{self, history_record::Kind};
use serde::Serialize;

use super::common::{Header, ViewId, non_empty};
use super::quorum::Quorum;
use crate::formatting::rfc3339;

/// Each line of `history`.
#[derive(Debug, Serialize)]
pub struct HistoryRecord {
    number: u64,
    time: Option<String>,
    epoch: u64,
    caller: serde_json::Value,
    #[serde(flatten)]
    what: RecordKind,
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

impl From<&v1::HistoryRecord> for HistoryRecord {
    fn from(record: &v1::HistoryRecord) -> Self {
        let kind = match record.kind.clone() {
            Some(Kind::View(v1::HistoryView { view_id, member_count, came, went, causes })) => {
                RecordKind::View { view_id: view_id.as_ref().map(ViewId::from), member_count, came, went, causes }
            }
            Some(Kind::Grant(v1::HistoryGrant { view_id, holder })) => {
                RecordKind::Grant { view_id: view_id.as_ref().map(ViewId::from), holder }
            }
            Some(Kind::Setting(v1::HistorySetting { name, value })) => {
                RecordKind::Setting { name, value: non_empty(&value) }
            }
            Some(Kind::Eviction(v1::HistoryEviction { node_name, evicted, reason })) => {
                RecordKind::Eviction { node_name, evicted, reason: non_empty(&reason) }
            }
            Some(Kind::Restore(v1::HistoryRestore { made_time, backup_epoch })) => {
                RecordKind::Restore { made_time: made_time.as_ref().and_then(rfc3339), backup_epoch }
            }
            Some(Kind::Forced(v1::HistoryForced { node_name })) => RecordKind::Forced { node_name },
            Some(Kind::Action(v1::HistoryAction { text })) => RecordKind::Action { text: non_empty(&text) },
            Some(Kind::Refusal(v1::Refusal { text, count, .. })) => RecordKind::Refusal { text, count },
            None => RecordKind::Unknown {},
        };
        Self {
            number: record.number,
            time: record.time.as_ref().and_then(rfc3339),
            epoch: record.epoch,
            caller: super::access::caller(record.caller.as_ref()),
            what: kind,
        }
    }
}

/// `settings`.
#[derive(Debug, Serialize)]
pub struct Settings {
    header: Option<Header>,
    settings: Vec<Setting>,
}

#[derive(Debug, Serialize)]
struct Setting {
    name: String,
    /// Null when each agent uses its own configuration.
    value: Option<String>,
    allowed: String,
    description: String,
}

impl From<&v1::ListSettingsResponse> for Settings {
    fn from(response: &v1::ListSettingsResponse) -> Self {
        let setting = |setting: &v1::Setting| Setting {
            name: setting.name.clone(),
            value: non_empty(&setting.value),
            allowed: setting.allowed.clone(),
            description: setting.description.clone(),
        };
        Self {
            header: response.header.as_ref().map(Header::from),
            settings: response.settings.iter().map(setting).collect(),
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

/// `backup --verify`.
#[derive(Debug, Serialize)]
pub struct VerifiedBackup {
    pub cluster_id: String,
    pub cluster_uid: String,
    pub made_time: Option<String>,
    pub age_seconds: f64,
    pub program_version: String,
    pub epoch: u64,
    pub value_count: u64,
    pub revision: Option<u64>,
    values_kept: bool,
    stale: bool,
}

impl From<quorate_backup::Summary> for VerifiedBackup {
    fn from(summary: quorate_backup::Summary) -> Self {
        let made_at = UNIX_EPOCH + Duration::from_millis(summary.created_unix_millis);
        Self {
            cluster_id: summary.cluster,
            cluster_uid: uuid::Uuid::from_bytes(summary.cluster_uid).to_string(),
            made_time: rfc3339(&made_at.into()),
            age_seconds: made_at.elapsed().unwrap_or_default().as_secs_f64(),
            program_version: summary.program_version,
            epoch: summary.epoch,
            value_count: summary.value_count.unwrap_or_default(),
            revision: summary.revision,
            values_kept: summary.value_count.is_none(),
            stale: summary.stale,
        }
    }
}

/// `restore`.
#[derive(Debug, Serialize)]
pub struct RestoreOutput {
    header: Option<Header>,
    /// Whether the backup was restored; false for a dry run.
    restored: bool,
    made_time: Option<String>,
    cluster_uid: String,
    epoch: u64,
    record_count: u32,
    value_count: u64,
    values_kept: bool,
    program_version: String,
}

impl RestoreOutput {
    pub fn new(response: &v1::RestoreResponse, restored: bool) -> Self {
        Self {
            header: response.header.as_ref().map(Header::from),
            restored,
            made_time: response.made_time.as_ref().and_then(rfc3339),
            cluster_uid: response.cluster_uid.clone(),
            epoch: response.epoch,
            record_count: response.record_count,
            value_count: response.value_count,
            values_kept: response.values_kept,
            program_version: response.program_version.clone(),
        }
    }
}

/// `force-new-cluster`.
#[derive(Debug, Serialize)]
pub struct ForceOutput {
    header: Option<Header>,
    /// Whether the cluster was forced; false for a preview.
    forced: bool,
    cluster_uid: String,
    members: Vec<String>,
    lost_voters: Vec<String>,
    consequences: Vec<String>,
    quorum: Option<Quorum>,
}

impl ForceOutput {
    pub fn new(response: &v1::ForceNewClusterResponse, forced: bool) -> Self {
        Self {
            header: response.header.as_ref().map(Header::from),
            forced,
            cluster_uid: response.cluster_uid.clone(),
            members: response.members.clone(),
            lost_voters: response.lost_voters.clone(),
            consequences: response.consequences.clone(),
            quorum: response.quorum.as_ref().map(Quorum::from),
        }
    }
}
