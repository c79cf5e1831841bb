//! JSON output for the cluster database: history, settings, backups, restores and forced clusters.

use std::time::{Duration, UNIX_EPOCH};

use quorate::v1::{self, history_record::Kind};
use serde::Serialize;

use super::common::{Header, ViewId, some_text};
use super::quorum::Quorum;
use crate::words::time;

/// Each line of `history`.
#[derive(Debug, Serialize)]
pub struct HistoryRecord {
    number: u64,
    time: Option<String>,
    epoch: u64,
    caller: serde_json::Value,
    #[serde(flatten)]
    what: What,
}

/// The content of a history record.
#[derive(Debug, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
enum What {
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
        let what = match record.kind.clone() {
            Some(Kind::View(v1::HistoryView { view_id, member_count, came, went, causes })) => {
                What::View { view_id: view_id.as_ref().map(ViewId::from), member_count, came, went, causes }
            }
            Some(Kind::Grant(v1::HistoryGrant { view_id, holder })) => {
                What::Grant { view_id: view_id.as_ref().map(ViewId::from), holder }
            }
            Some(Kind::Setting(v1::HistorySetting { name, value })) => What::Setting { name, value: some_text(&value) },
            Some(Kind::Eviction(v1::HistoryEviction { node_name, evicted, reason })) => {
                What::Eviction { node_name, evicted, reason: some_text(&reason) }
            }
            Some(Kind::Restore(v1::HistoryRestore { made_time, backup_epoch })) => {
                What::Restore { made_time: made_time.as_ref().and_then(time), backup_epoch }
            }
            Some(Kind::Forced(v1::HistoryForced { node_name })) => What::Forced { node_name },
            Some(Kind::Action(v1::HistoryAction { text })) => What::Action { text: some_text(&text) },
            Some(Kind::Refusal(v1::Refusal { text, count, .. })) => What::Refusal { text, count },
            None => What::Unknown {},
        };
        Self {
            number: record.number,
            time: record.time.as_ref().and_then(time),
            epoch: record.epoch,
            caller: super::access::caller(record.caller.as_ref()),
            what,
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
    fn from(answer: &v1::ListSettingsResponse) -> Self {
        let setting = |setting: &v1::Setting| Setting {
            name: setting.name.clone(),
            value: some_text(&setting.value),
            allowed: setting.allowed.clone(),
            description: setting.description.clone(),
        };
        Self {
            header: answer.header.as_ref().map(Header::from),
            settings: answer.settings.iter().map(setting).collect(),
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
        let made = UNIX_EPOCH + Duration::from_millis(summary.made_unix_millis);
        Self {
            cluster_id: summary.cluster,
            cluster_uid: uuid::Uuid::from_bytes(summary.cluster_uid).to_string(),
            made_time: time(&made.into()),
            age_seconds: made.elapsed().unwrap_or_default().as_secs_f64(),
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
pub struct Restored {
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

impl Restored {
    pub fn new(answer: &v1::RestoreResponse, restored: bool) -> Self {
        Self {
            header: answer.header.as_ref().map(Header::from),
            restored,
            made_time: answer.made_time.as_ref().and_then(time),
            cluster_uid: answer.cluster_uid.clone(),
            epoch: answer.epoch,
            record_count: answer.record_count,
            value_count: answer.value_count,
            values_kept: answer.values_kept,
            program_version: answer.program_version.clone(),
        }
    }
}

/// `force-new-cluster`.
#[derive(Debug, Serialize)]
pub struct Forced {
    header: Option<Header>,
    /// Whether the cluster was forced; false for a preview.
    forced: bool,
    cluster_uid: String,
    members: Vec<String>,
    lost_voters: Vec<String>,
    consequences: Vec<String>,
    quorum: Option<Quorum>,
}

impl Forced {
    pub fn new(answer: &v1::ForceNewClusterResponse, forced: bool) -> Self {
        Self {
            header: answer.header.as_ref().map(Header::from),
            forced,
            cluster_uid: answer.cluster_uid.clone(),
            members: answer.members.clone(),
            lost_voters: answer.lost_voters.clone(),
            consequences: answer.consequences.clone(),
            quorum: answer.quorum.as_ref().map(Quorum::from),
        }
    }
}
