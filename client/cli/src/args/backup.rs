//! Arguments of `quorate backup`, `quorate restore` and `quorate force-new-cluster`.

use std::path::PathBuf;

use clap::Args;

/// Flags of `backup`.
#[derive(Debug, Args)]
pub struct BackupArgs {
    /// File to write; - for standard output
    pub file: PathBuf,
    /// Overwrite the file if it exists
    #[arg(long)]
    pub force: bool,
    /// Check FILE instead of writing it, and show what it has; needs no agent
    #[arg(long, conflicts_with = "force")]
    pub verify: bool,
    /// The gaps to accept.
    #[command(flatten)]
    pub gaps: GapArgs,
}

/// Flags that accept a backup which may lack data.
#[derive(Debug, Args)]
pub struct GapArgs {
    /// Accept a backup from an agent without quorum, which may lack confirmed changes
    #[arg(long)]
    pub allow_stale: bool,
    /// Accept a backup with only a part of etcd's keys, or one of format 1 or 2 without values
    #[arg(long)]
    pub allow_incomplete: bool,
    /// Accept a backup whose format is too new for this program to check
    #[arg(long)]
    pub allow_unverified: bool,
}

/// Flags of `restore`.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "independent flags")]
pub struct RestoreArgs {
    /// Backup file; - for standard input, which is first copied to a temporary file
    pub file: PathBuf,
    /// Uid of the cluster that made the backup, if that was another cluster
    #[arg(long, value_name = "UID")]
    pub from_cluster: Option<String>,
    /// Only check whether the backup can be restored
    #[arg(long)]
    pub dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    /// The gaps to accept.
    #[command(flatten)]
    pub gaps: GapArgs,
    /// Accept that the locks and leader keys of etcd's clients go back in time; stop those clients first
    #[arg(long)]
    pub allow_etcd_rollback: bool,
    /// Accept that the backup chooses other voters, and perhaps fewer
    #[arg(long)]
    pub allow_voter_change: bool,
}

/// Flags of `force-new-cluster`.
#[derive(Debug, Args)]
pub struct ForceArgs {
    /// Confirm with the uid of the old cluster, as `quorate quorum` shows it
    #[arg(long, value_name = "UID")]
    pub cluster_uid: Option<String>,
}
