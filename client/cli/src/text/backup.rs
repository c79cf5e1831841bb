//! Text output and warnings for backup files.

use std::time::Duration;

use crate::formatting::{escape, plural};
use crate::json::VerifiedBackup;

/// The risk of a backup of an agent that was cut off.
pub const STALE_RISK: &str = "the backup is stale, and may lack confirmed changes; \
    if most voters are lost, force-new-cluster keeps more than a restore of it";
/// The risk of a backup that was made during a copy of etcd's keys.
pub const INCOMPLETE_COPY_RISK: &str =
    "the backup has an incomplete copy of etcd's keys, which clients of etcd cannot use";
/// The risk of a backup that does not say whether it has values.
pub const NO_VALUES_RISK: &str = "this backup of data format 1 or 2 has no values, and cannot prove that it is whole; \
    a restore leaves the existing values alone";
/// The risk of a restore that changes the voters.
pub const VOTER_POLICY_RISK: &str =
    "the backup chooses voters differently than the cluster does now, which may leave fewer copies of the data";
/// The risk of a restore in a cluster that serves etcd's clients.
pub const ETCD_RISK: &str = "the locks and leader keys of etcd's clients go back to those of the backup, so a former leader \
    may take over, or two may act at once: stop those clients first";

/// Returns the warning for a replicated service that a restore disables.
pub fn disabled_warning(service: &str) -> String {
    format!(
        "a restore disables {service}, since its data may have moved after the backup: check its nodes, and run `quorate service enable {service}`"
    )
}

/// The result of `backup --verify`.
pub fn verify_result(backup: &VerifiedBackup) -> String {
    let made_at = backup.made_time.as_deref().unwrap_or("-");
    let age = humantime::format_duration(Duration::from_secs(backup.age_seconds as u64));
    let mut text =
        format!("Backup   made {made_at}, by quorated {}\nAge      {age}\n", escape(&backup.program_version));
    text += &format!("Cluster  {} ({})\n", backup.cluster_uid, escape(&backup.cluster_id));
    text += &format!("Content  {}, epochs up to {}\n", plural(backup.value_count as usize, "value"), backup.epoch);
    text.extend(backup.revision.map(|revision| format!("Revision {revision}\n")));
    text + "All checksums match\n"
}
