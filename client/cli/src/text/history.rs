//! Text output for the cluster database: history, settings, restores and forced clusters.

use quorate::v1::{self, history_record::Kind};

use crate::formatting::{escape, or_dash, plural, time_or_dash, view_id};
use crate::output::{Paint, Tone};

/// Formats a record: a line for the event, then its causes.
pub fn record(record: &v1::HistoryRecord, paint: Paint) -> String {
    let timestamp = time_or_dash(record.time.as_ref());
    let mut details = Vec::new();
    let headline = match &record.kind {
        Some(Kind::View(view)) => {
            details.extend(view.causes.iter().map(|cause| escape(cause)));
            let title = paint.bold(format!("view {}", view_id(view.view_id.as_ref())));
            let change =
                |sign: char, names: &[String]| names.iter().map(|name| format!(" {sign}{}", escape(name))).collect();
            let (came, went): (String, String) = (change('+', &view.came), change('-', &view.went));
            format!("{title}  {}{came}{went}", plural(view.member_count as usize, "member"))
        }
        Some(Kind::Grant(grant)) => {
            let title = paint.text("quorum granted", Tone::Good);
            format!("{title}  view {}, primary {}", view_id(grant.view_id.as_ref()), escape(&grant.holder))
        }
        Some(Kind::Setting(setting)) => {
            let value = if setting.value.is_empty() { "as configured".to_owned() } else { escape(&setting.value) };
            format!("set  {}: {value}", escape(&setting.name))
        }
        Some(Kind::Eviction(eviction)) => {
            details.extend((!eviction.reason.is_empty()).then(|| escape(&eviction.reason)));
            let title = if eviction.evicted { paint.text("evicted", Tone::Bad) } else { "readmitted".to_owned() };
            format!("{title}  {}", escape(&eviction.node_name))
        }
        Some(Kind::Restore(restore)) => {
            let title = paint.text("backup restored", Tone::Warning);
            let made_at = time_or_dash(restore.made_time.as_ref());
            format!("{title}  made {made_at}, at epoch {}", restore.backup_epoch)
        }
        Some(Kind::Forced(forced)) => {
            let title = paint.text("new cluster forced", Tone::Bad);
            format!("{title}  by {}", escape(&forced.node_name))
        }
        Some(Kind::Action(action)) if action.text.is_empty() => {
            "an action that the access rules hide from you".to_owned()
        }
        Some(Kind::Action(action)) => escape(&action.text),
        Some(Kind::Refusal(refusal)) => super::access::refusal(refusal, paint),
        None => "a record of a kind this version does not know".to_owned(),
    };
    details.extend(record.caller.as_ref().map(super::access::caller));
    let details: String = details.iter().map(|line| format!("    {line}\n")).collect();
    format!("{timestamp}  epoch {}  {headline}\n{details}", record.epoch)
}

/// The settings as a table.
pub fn settings(response: &v1::ListSettingsResponse, paint: Paint) -> String {
    let rows = response.settings.iter().map(|setting| {
        let value = if setting.value.is_empty() { "as configured" } else { &setting.value };
        [setting.name.as_str(), value, &setting.allowed, &setting.description]
    });
    paint.plain_table(["SETTING", "VALUE", "ALLOWED", "MEANING"], rows)
}

/// Returns the confirmation prompt for a restore.
pub fn restore_prompt(response: &v1::RestoreResponse) -> String {
    format!(
        "The backup made {} by quorated {} at epoch {} with {} and {} will be restored.{}",
        time_or_dash(response.made_time.as_ref()),
        escape(&response.program_version),
        response.epoch,
        plural(response.record_count as usize, "record"),
        plural(response.value_count as usize, "value"),
        match response.value_count {
            _ if response.values_kept => "",
            0 => " All current values will be deleted.",
            _ => " Its values replace all current values.",
        },
    )
}

/// Formats the result of a restore or of its dry run.
pub fn restore_result(response: &v1::RestoreResponse, is_done: bool) -> String {
    let made_at = time_or_dash(response.made_time.as_ref());
    let mut text = format!("Backup   made {made_at}, by quorated {}\n", escape(&response.program_version));
    text += &format!("Cluster  {}\n", escape(&response.cluster_uid));
    let (records, values) =
        (plural(response.record_count as usize, "record"), plural(response.value_count as usize, "value"));
    text += &format!("Content  {records}, {values}, epochs up to {}\n", response.epoch);
    text + if is_done { "Restored\n" } else { "Nothing was done: the backup can be restored\n" }
}

/// Formats the result or the preview of `force-new-cluster`, and its consequences.
pub fn force_result(response: &v1::ForceNewClusterResponse, is_done: bool, paint: Paint) -> String {
    let mut text = format!("Members  {}\n", or_dash(&response.members.join(", ")));
    text += &format!("Lost     {}\n", or_dash(&response.lost_voters.join(", ")));
    for consequence in &response.consequences {
        text += &format!("Warning  {}\n", escape(consequence));
    }
    if !is_done {
        let uid = escape(&response.cluster_uid);
        return text + &format!("Nothing was done. To form the new cluster, add --cluster-uid {uid}\n");
    }
    let granted = response.quorum.as_ref().is_some_and(|quorum| quorum.granted);
    let (label, tone) = if granted { ("yes", Tone::Good) } else { ("not yet", Tone::Bad) };
    text += &format!("Cluster  {} from now on\n", escape(&response.cluster_uid));
    text + &format!("Quorum   {}\n", paint.text(label, tone))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at_noon(epoch: u64, kind: Kind) -> v1::HistoryRecord {
        let noon = prost_types::Timestamp { seconds: 1_795_348_800, nanos: 0 };
        v1::HistoryRecord { caller: None, number: 4, time: Some(noon), epoch, kind: Some(kind) }
    }

    #[test]
    fn record_shows_event_and_causes() {
        let view_id = Some(v1::ViewId { incarnation: 12, controller: "n1".to_owned() });
        let view = v1::HistoryView {
            view_id: view_id.clone(),
            member_count: 2,
            went: vec!["n3".to_owned()],
            causes: vec!["n3 was lost".to_owned()],
            ..v1::HistoryView::default()
        };
        assert_eq!(
            record(&at_noon(3, Kind::View(view)), Paint::NONE),
            "2026-11-22T12:00:00.000Z  epoch 3  view 12@n1  2 members -n3\n    n3 was lost\n"
        );
        let grant = v1::HistoryGrant { view_id, holder: "n1".to_owned() };
        assert_eq!(
            record(&at_noon(3, Kind::Grant(grant)), Paint::NONE),
            "2026-11-22T12:00:00.000Z  epoch 3  quorum granted  view 12@n1, primary n1\n"
        );
        let setting = v1::HistorySetting { name: "voter_grace".to_owned(), value: String::new() };
        assert_eq!(
            record(&at_noon(3, Kind::Setting(setting)), Paint::NONE),
            "2026-11-22T12:00:00.000Z  epoch 3  set  voter_grace: as configured\n"
        );
    }
}
