//! The errors that end the agent, and the exit code of each.

mod join;

use std::{io, net::SocketAddr, process::ExitCode};

use quorate_agent_config::ConfigError;
use quorate_agent_host::store::error::StoreError;
use quorate_agent_tls::SetupError;
use quorate_consensus::OpenError;
use quorate_core::types::Features;
use quorate_tls::FileError;

pub use self::join::JoinError;

/// The reason why the agent ended.
#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    /// The configuration cannot be used.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The data folder was refused, or failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The cluster database in the data folder was refused.
    #[error(transparent)]
    Database(#[from] OpenError),
    /// The data folder failed while the agent ran.
    #[error("the data folder can no longer be written: see the log for why")]
    Disk,
    /// A forced cluster has replaced the cluster of the data folder.
    #[error(
        "force-new-cluster has replaced the cluster of this node. To join the new cluster, empty the data folder. To use the old data, \
         make the new cluster unreachable, and remove the file `superseded` from the data folder"
    )]
    Superseded,
    /// The cluster knows a newer start of this node than that of its data folder.
    #[error("the data folder is an old copy: start {newest} of this node is known")]
    Outdated {
        /// The number of the newer start.
        newest: u64,
    },
    /// The cluster has lost changes that the data folder has.
    #[error("the cluster has lost confirmed changes that this node has: start the agent again")]
    Contradicted,
    /// The data folder was an old copy and is set aside: start the program again.
    #[error("the data folder was an old copy: start the agent again")]
    Renewed,
    /// An operator has requested a restart: start the installed program.
    #[error("the agent was asked to restart: start it again")]
    Restart,
    /// An operator has shut the cluster down. The exit code tells a supervisor not to start the agent again.
    #[error("the cluster was shut down: start the agents to run it again")]
    Shutdown,
    /// The cluster uses features that this agent does not support. The data folder is unchanged.
    #[error(
        "the cluster uses {0}, which this agent does not support: install the release that the other members run, and check \
         disabled_features"
    )]
    Unsupported(Features),
    /// The files for TLS cannot be used.
    #[error("{key}: {source}")]
    Tls {
        /// The configuration section that names the files.
        key: &'static str,
        /// The file and the reason.
        source: FileError,
    },
    /// An address cannot be listened on.
    #[error("cannot listen on {address} for {purpose}: {source}")]
    Listen {
        /// The purpose of the listener: "the API", "peers on network 'default'", "HTTP".
        purpose: String,
        /// The address.
        address: SocketAddr,
        /// The cause.
        source: io::Error,
    },
    /// The node is not set up as it must be, or `quorated init` cannot write a configuration.
    #[error("{0}")]
    Setup(String),
    /// `quorated join` failed.
    #[error(transparent)]
    Join(#[from] JoinError),
    /// Anything else that ended the agent.
    #[error("{0}")]
    Runtime(String),
}

impl From<SetupError> for AgentError {
    fn from(error: SetupError) -> Self {
        match error {
            SetupError::Files(source) => Self::Tls { key: "tls.peer", source },
            SetupError::Store(error) => Self::Store(error),
            SetupError::Key(error) => Self::runtime(error),
            SetupError::NodeName(_) => Self::Setup(error.to_string()),
        }
    }
}

impl AgentError {
    /// Wraps an error that ends the agent and has no variant of its own.
    pub fn runtime(error: impl std::fmt::Display) -> Self {
        Self::Runtime(error.to_string())
    }

    /// The exit code, as `quorated --help` documents it.
    pub fn exit_code(&self) -> ExitCode {
        ExitCode::from(match self {
            Self::Runtime(_) | Self::Restart => 1,
            Self::Config(_) | Self::Setup(_) | Self::Tls { .. } | Self::Unsupported(_) | Self::Superseded => 2,
            Self::Store(_)
            | Self::Database(_)
            | Self::Disk
            | Self::Outdated { .. }
            | Self::Contradicted
            | Self::Renewed => 3,
            Self::Listen { .. } => 4,
            Self::Shutdown => 6,
            Self::Join(error) => error.exit_code(),
        })
    }
}
