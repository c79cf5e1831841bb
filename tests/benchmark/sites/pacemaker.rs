//! Site failover with Pacemaker: two clusters of one node each, whose service needs a ticket. The ticket is moved with
//! `crm_ticket`, which booth also calls. The rounds with booth use the same clusters.

use std::{fs, path::Path, process::Command};

use quorate_tests::{Lab, wait_for};
use tokio::time::sleep;

use super::{Metric, ROUND_TRIP, SITES, WAIT_TIMEOUT, journal::Journal, journal::now, node, set_round_trip};
use crate::{run::SETTLE_TIME, systems::Process};

const SCRIPT: &str = include_str!("pacemaker.sh");
/// Timeout of a command, in seconds.
const COMMAND_TIMEOUT: &str = "30";

/// Running clusters; all end when this is dropped.
pub(super) struct Clusters {
    pub(super) children: Vec<Process>,
    pub(super) lab: Lab,
    pub(super) journal: Journal,
}

/// Runs one round: revokes the ticket in one site, and grants it to the other at once.
///
/// # Errors
/// When the clusters cannot be started, or refuse the ticket.
pub(super) async fn run() -> Result<Vec<(Metric, f64)>, String> {
    let clusters = Clusters::start().await?;
    let [old, new] = SITES;
    clusters.ticket(old, "--grant").await?;
    clusters.journal.wait_for_run(old, 0.0).await;
    sleep(SETTLE_TIME).await;
    let moment = now();
    clusters.ticket(old, "--revoke").await?;
    clusters.ticket(new, "--grant").await?;
    let first = clusters.journal.wait_for_run(new, moment).await;
    sleep(SETTLE_TIME).await;
    clusters.journal.move_times(old, &first, moment)
}

impl Clusters {
    /// Starts both clusters, and leaves a third namespace for an arbitrator.
    pub(super) async fn start() -> Result<Self, String> {
        let journal = Journal::new().map_err(|error| error.to_string())?;
        let script = journal.folder().join("pacemaker.sh");
        fs::write(&script, SCRIPT).map_err(|error| error.to_string())?;
        let lab = Lab::new(SITES.len() + 1, 1);
        set_round_trip(&lab, ROUND_TRIP);
        let mut clusters = Self { lab, journal, children: Vec::new() };
        for site in SITES {
            let child = clusters.spawn(site, &script)?;
            clusters.children.push(child);
        }
        for site in SITES {
            wait_for(format!("Pacemaker in {site} to know the service"), WAIT_TIMEOUT, async || {
                clusters.command(site, &["crm_resource", "--wait"]).await?;
                clusters.command(site, &["crm_resource", "--resource", "service", "--locate"]).await
            })
            .await;
        }
        Ok(clusters)
    }

    /// Starts Pacemaker for a site. Pacemaker and its children die with the benchmark, however the benchmark ends.
    fn spawn(&self, site: &str, script: &Path) -> Result<Process, String> {
        let site_folder = self.journal.folder().join(site);
        let mut command = self.lab.command(node(site), "setpriv");
        command.args(["--pdeathsig", "KILL", "unshare", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"]);
        command.arg("bash").arg(script).arg(site).arg(site_folder);
        command.arg(self.journal.program()).arg(self.journal.file());
        Process::start_silent(&mut command).map_err(|error| format!("{command:?} cannot be started: {error}"))
    }

    async fn ticket(&self, site: &str, action: &str) -> Result<(), String> {
        self.command(site, &["crm_ticket", "--ticket", "shop", action, "--force"]).await
    }

    /// Runs a command in the namespaces of a site.
    async fn command(&self, site: &str, args: &[&str]) -> Result<(), String> {
        let mut command = self.inside(site, "timeout")?;
        command.arg(COMMAND_TIMEOUT).args(args);
        run_checked(command).await
    }

    /// Returns a command that runs `program` in the namespaces of a site.
    pub(super) fn inside(&self, site: &str, program: &str) -> Result<Command, String> {
        let process = self.lab.programs(node(site), "pacemakerd").pop().ok_or("Pacemaker does not run")?;
        let mut command = Command::new("nsenter");
        command.args(["--target", &process.to_string(), "--mount", "--pid", "--net", program]);
        Ok(command)
    }
}

/// Runs a command to its end.
pub(super) async fn run_checked(command: Command) -> Result<(), String> {
    let description = format!("{command:?}");
    let output = tokio::process::Command::from(command).output().await.map_err(|error| error.to_string())?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    if output.status.success() { Ok(()) } else { Err(format!("{description}: {}", stderr.trim())) }
}

impl Drop for Clusters {
    /// Kills all processes before the namespaces are removed.
    fn drop(&mut self) {
        (1..=self.lab.size()).for_each(|node| self.lab.kill_all(node));
    }
}
