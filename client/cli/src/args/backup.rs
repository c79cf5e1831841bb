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
}

/// Flags of `restore`.
#[derive(Debug, Args)]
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
}

/// Flags of `force-new-cluster`.
#[derive(Debug, Args)]
pub struct ForceArgs {
    /// Confirm with the uid of the old cluster, as `quorate quorum` shows it
    #[arg(long, value_name = "UID")]
    pub cluster_uid: Option<String>,
}
