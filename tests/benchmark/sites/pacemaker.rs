//! Site failover with Pacemaker: two clusters of one node each, whose service needs a ticket. The ticket is moved with
//! `crm_ticket`, which booth also calls. The rounds with booth use the same clusters.

use std::{fs, path::Path, process::Command};

use quorate_tests::{Lab, wait_for};
use tokio::time::sleep;

use super::{LIMIT, ROUND_TRIP, SITES, What, delay, journal::Journal, journal::now, node};
use crate::{run::CALM, systems::Process};

const SCRIPT: &str = include_str!("pacemaker.sh");
/// Timeout of a command, in seconds.
const PATIENCE: &str = "30";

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
pub(super) async fn run() -> Result<Vec<(What, f64)>, String> {
    let clusters = Clusters::start().await?;
    let [old, new] = SITES;
    clusters.ticket(old, "--grant").await?;
    clusters.journal.runs_in(old, 0.0).await;
    sleep(CALM).await;
    let moment = now();
    clusters.ticket(old, "--revoke").await?;
    clusters.ticket(new, "--grant").await?;
    let first = clusters.journal.runs_in(new, moment).await;
    sleep(CALM).await;
    clusters.journal.move_times(old, &first, moment)
}

impl Clusters {
    /// Starts both clusters, and leaves a third namespace for an arbitrator.
    pub(super) async fn start() -> Result<Self, String> {
        let journal = Journal::new().map_err(|why| why.to_string())?;
        let script = journal.folder().join("pacemaker.sh");
        fs::write(&script, SCRIPT).map_err(|why| why.to_string())?;
        let lab = Lab::new(SITES.len() + 1, 1);
        delay(&lab, ROUND_TRIP);
        let mut clusters = Self { lab, journal, children: Vec::new() };
        for site in SITES {
            let child = clusters.spawn(site, &script)?;
            clusters.children.push(child);
        }
        for site in SITES {
            wait_for(format!("Pacemaker in {site} to know the service"), LIMIT, async || {
                clusters.command(site, &["crm_resource", "--wait"]).await?;
                clusters.command(site, &["crm_resource", "--resource", "service", "--locate"]).await
            })
            .await;
        }
        Ok(clusters)
    }

    /// Starts Pacemaker for a site. Pacemaker and its children die with the benchmark, however the benchmark ends.
    fn spawn(&self, site: &str, script: &Path) -> Result<Process, String> {
        let own = self.journal.folder().join(site);
        let mut command = self.lab.command(node(site), "setpriv");
        command.args(["--pdeathsig", "KILL", "unshare", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"]);
        command.arg("bash").arg(script).arg(site).arg(own);
        command.arg(self.journal.program()).arg(self.journal.file());
        Process::start_silent(&mut command).map_err(|why| format!("{command:?} cannot be started: {why}"))
    }

    async fn ticket(&self, site: &str, what: &str) -> Result<(), String> {
        self.command(site, &["crm_ticket", "--ticket", "shop", what, "--force"]).await
    }

    /// Runs a command in the namespaces of a site.
    async fn command(&self, site: &str, args: &[&str]) -> Result<(), String> {
        let mut command = self.inside(site, "timeout")?;
        command.arg(PATIENCE).args(args);
        succeed(command).await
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
pub(super) async fn succeed(command: Command) -> Result<(), String> {
    let shown = format!("{command:?}");
    let output = tokio::process::Command::from(command).output().await.map_err(|why| why.to_string())?;
    let said = String::from_utf8_lossy(&output.stderr);
    if output.status.success() { Ok(()) } else { Err(format!("{shown}: {}", said.trim())) }
}

impl Drop for Clusters {
    /// Kills all processes before the namespaces are removed.
    fn drop(&mut self) {
        (1..=self.lab.size()).for_each(|node| self.lab.kill_all(node));
    }
}
