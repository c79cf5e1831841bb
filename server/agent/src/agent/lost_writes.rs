//! Reports the folders with changes that the cluster has lost, until an operator has removed them (D8).

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_agent_config::Config;
use quorate_agent_host::{
    problems::{Problems, Subject},
    store::{LOST_WRITES_SUFFIX, SET_ASIDE_PREFIX},
};
use tokio::{fs::try_exists, time::sleep};

/// Time between two checks whether the folders are still there.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Begins the reports at once, so that no status of this start lacks them. The returned task ends them.
pub(super) fn report(config: &Config, problems: &Problems) -> impl Future<Output = ()> + use<> {
    let is_kept = |name: &str| name.starts_with(SET_ASIDE_PREFIX) && name.ends_with(LOST_WRITES_SUFFIX);
    let entries = config.data_dir.read_dir().into_iter().flatten().flatten();
    let kept = entries.filter(|entry| entry.file_name().to_str().is_some_and(is_kept));
    let mut folders: Vec<PathBuf> = kept.map(|entry| entry.path()).collect();
    for folder in &folders {
        problems.begin(Subject::DataFolder, &folder.to_string_lossy(), text(config, folder));
    }
    let problems = problems.clone();
    async move {
        while !folders.is_empty() {
            sleep(CHECK_INTERVAL).await;
            for folder in std::mem::take(&mut folders) {
                if try_exists(&folder).await.unwrap_or(true) {
                    folders.push(folder);
                } else {
                    problems.end(Subject::DataFolder, &folder.to_string_lossy());
                }
            }
        }
    }
}

fn text(config: &Config, folder: &Path) -> String {
    let (cluster, name, folder) = (&config.cluster, &config.node_name, folder.display());
    format!(
        "the cluster has lost confirmed changes that this node had, as when voters return from old copies of their disks. \
         They are kept in {folder}. To read them, copy that folder to COPY on a machine outside the cluster, run `quorated --cluster {cluster} --node-name {name} \
         --data-dir COPY --api-listen 127.0.0.1:7491 --peer-listen 127.0.0.1:7591 --http-listen off`, and then \
         `quorate --endpoint unix:COPY/api.sock value export --local`. To end this report, move the folder away or delete it"
    )
}
