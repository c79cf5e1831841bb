//! Opens the data folder. Sets damaged files aside, and waits for a failing disk.

use std::{
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_agent_config::Config;
use quorate_agent_host::{
    problems::{Problems, Subject},
    store::{self, Store, error::StoreError},
};
use quorate_agent_runtime::consensus::ConsensusHandle;
use quorate_consensus::OpenError;
use quorate_core::{DurableState, types::Identity};
use quorate_paged_store::Files;
use tokio::{
    runtime::Handle as Runtime,
    time::{sleep, timeout},
};

use super::signals::Signals;
use crate::error::AgentError;

/// Retry interval for a disk that refuses all writes.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Key of the problem that reports data set aside. The problem ends when the node has quorum.
pub(super) const SET_ASIDE_PROBLEM: &str = "set aside";

/// Name of the file that marks the data as replaced by a forced cluster.
const SUPERSEDED_FILE: &str = "superseded";

/// The contents of an opened data folder.
pub(super) struct OpenedFolder {
    pub(super) store: Store,
    pub(super) identity: Identity,
    pub(super) durable: DurableState,
    pub(super) consensus: ConsensusHandle,
    pub(super) damage: Option<Damage>,
}

/// Damage that this start has found.
#[derive(Clone, Debug)]
pub(super) struct Damage {
    reason: String,
    old_data: PathBuf,
}

impl Damage {
    /// Reports the damage of a repaired node until an operator has deleted the old files.
    pub(super) fn report(&self, problems: &Problems) {
        let Self { reason, old_data } = self;
        let text = || format!("{reason}. The node has joined again: check its disk, and delete {}", old_data.display());
        problems.set(Subject::DataFolder, "repaired", old_data.exists().then(text));
    }
}

/// Waits while the disk cannot be written for a possibly temporary reason. A missing folder is created later, after all
/// other checks have passed.
pub(super) async fn wait_until_usable(folder: &Path) {
    if !folder.exists() {
        return;
    }
    Files::from(folder).release_reserve_if_full();
    let mut last_logged = String::new();
    while let Err(StoreError::Io { source, action, path }) = store::check_writable(folder) {
        if !is_transient(&source) {
            return;
        }
        let text = format!("cannot {action} {}: {source}", path.display());
        if text != last_logged {
            tracing::error!("{text}; the agent starts as soon as it can");
            last_logged = text;
        }
        sleep(RETRY_INTERVAL).await;
    }
}

fn is_transient(error: &io::Error) -> bool {
    use io::ErrorKind::{QuotaExceeded, ReadOnlyFilesystem, StaleNetworkFileHandle, StorageFull};
    let kinds = [StorageFull, QuotaExceeded, ReadOnlyFilesystem, StaleNetworkFileHandle];
    kinds.contains(&error.kind()) || error.raw_os_error() == Some(rustix::io::Errno::IO.raw_os_error())
}

/// Opens the data folder. Damaged or incomplete data is set aside, and the node joins as a new node, as if the disk had
/// been lost.
pub(super) async fn open(config: &Config, runtime: &Runtime, problems: &Problems) -> Result<OpenedFolder, AgentError> {
    if config.data_dir.join(SUPERSEDED_FILE).exists() {
        return Err(AgentError::Superseded);
    }
    let reason = match try_open(config, runtime, problems).await {
        // A disk may lose the beginning of a file as well as its end.
        Err(AgentError::Store(reason @ (StoreError::Damaged { .. } | StoreError::Foreign { .. }))) => {
            reason.to_string()
        }
        Err(AgentError::Database(OpenError::OtherNode { path, .. })) => {
            format!("{} was missing, or is that of another node than {}", store::FILE, path.display())
        }
        Err(AgentError::Database(reason @ (OpenError::Damaged { .. } | OpenError::Missing { .. }))) => {
            reason.to_string()
        }
        result => return result,
    };
    let old_data = store::renew_identity(&config.data_dir, &config.cluster, &config.node_name, 0)?;
    let text = format!(
        "{reason}. The old data is in {} now, and the node joins as a new one. If no other node has the cluster's data, \
         restore a backup into a new cluster",
        old_data.display()
    );
    problems.begin(Subject::DataFolder, SET_ASIDE_PROBLEM, text);
    Ok(OpenedFolder { damage: Some(Damage { reason, old_data }), ..try_open(config, runtime, problems).await? })
}

/// Returns the report of the last folder that an earlier start has set aside.
pub(super) fn set_aside_report(folder: &Path) -> Option<String> {
    let names = folder.read_dir().ok()?.flatten().filter_map(|entry| entry.file_name().into_string().ok());
    let old_data = folder.join(names.filter(|name| name.starts_with(store::SET_ASIDE_PREFIX)).max()?);
    Some(format!(
        "this node has moved damaged or outdated data to {}, and has no quorum. If no other node has the cluster's data, \
         restore a backup into a new cluster",
        old_data.display()
    ))
}

async fn try_open(config: &Config, runtime: &Runtime, problems: &Problems) -> Result<OpenedFolder, AgentError> {
    let (store, identity, durable) = Store::open(&config.data_dir, &config.cluster, &config.node_name)?;
    let missing = durable.features_used.without(config.features());
    if !missing.is_empty() {
        return Err(AgentError::Unsupported(missing));
    }
    // A new identity has not voted yet, whatever cluster it is to join.
    let has_voted = durable.cluster.is_some() && store.start_count() > 1;
    let (folder, lease) = (&config.data_dir, config.quorum.lease);
    let mut signals = None;
    loop {
        let (watermark, cache_bytes) = (has_voted.then(|| store.watermark()), config.cache_bytes());
        match ConsensusHandle::open(folder, &identity, watermark, lease, cache_bytes, runtime, problems.clone()).await {
            Err(OpenError::Io { source, path, action }) if is_transient(&source) => {
                let signals = match &mut signals {
                    Some(signals) => signals,
                    None => {
                        let signals = signals.insert(Signals::new()?);
                        tracing::error!(
                            "cannot {action} {}: {source}; the agent starts as soon as it can",
                            path.display()
                        );
                        signals
                    }
                };
                Files::from(folder).release_reserve_if_full();
                if timeout(RETRY_INTERVAL, signals.next()).await.is_ok() {
                    return Err(OpenError::Io { source, path, action }.into());
                }
            }
            consensus => return Ok(OpenedFolder { consensus: consensus?, store, identity, durable, damage: None }),
        }
    }
}

/// Keeps later agents from serving this data, also while they do not reach the new cluster.
pub(super) fn mark_superseded(folder: &Path) -> Result<(), StoreError> {
    store::replace(folder, SUPERSEDED_FILE, format!("{}\n", AgentError::Superseded).as_bytes())
}
