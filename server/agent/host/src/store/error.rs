//! Errors of the data folder.

use std::path::PathBuf;

/// The reason why a data folder cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The file system failed.
    #[error("cannot {action} {}: {source}", path.display())]
    Io {
        /// The failed action.
        action: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// The cause.
        source: std::io::Error,
    },
    /// Another agent uses the folder.
    #[error(
        "another agent{} runs on the data folder {}: stop it first, or give this one another --data-dir",
        pid.map(|pid| format!(" (pid {pid})")).unwrap_or_default(),
        path.display()
    )]
    Locked {
        /// The folder.
        path: PathBuf,
        /// The other agent's process, when it could be read.
        pid: Option<u32>,
    },
    /// The file was not written by this program.
    #[error("{} is no identity file of Quorate", path.display())]
    Foreign {
        /// The file.
        path: PathBuf,
    },
    /// The file is damaged.
    #[error("{} is damaged ({detail})", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// A description of the damage.
        detail: String,
    },
    /// The file was written by a newer version.
    #[error("{} has format {found}, this agent knows up to {known}: run a newer quorated", path.display())]
    Newer {
        /// The file.
        path: PathBuf,
        /// The format version of the file.
        found: u32,
        /// The newest format known.
        known: u32,
    },
    /// The folder belongs to another cluster.
    #[error(
        "{} belongs to cluster '{found}', the configuration says '{wanted}': correct `cluster` or give another --data-dir",
        path.display()
    )]
    OtherCluster {
        /// The file.
        path: PathBuf,
        /// The cluster in the file.
        found: String,
        /// The cluster of the configuration.
        wanted: String,
    },
    /// The folder belongs to another node.
    #[error(
        "{} belongs to node '{found}', the configuration says '{wanted}': correct `node_name` or give another --data-dir",
        path.display()
    )]
    OtherNode {
        /// The file.
        path: PathBuf,
        /// The node in the file.
        found: String,
        /// The node of the configuration.
        wanted: String,
    },
}
