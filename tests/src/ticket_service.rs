//! Test service that runs in one site at a time, under the ticket `shop`, and logs its site.

use std::{collections::BTreeSet, fs, path::PathBuf};

use crate::{
    agent::Agent,
    cli::Cli,
    process::kill_with_variable,
    services::ServiceFixture,
    sites::{LEVEL, Sites},
    wait::{MAX_WAIT, wait_for},
};

/// On a busy machine, the first change in a new cluster can take longer than the CLI waits by default.
const TIMEOUT_FLAG: &str = "--timeout=30s";

/// The service, and the folder with its log.
#[derive(Debug, Default)]
pub struct TicketService {
    fixture: ServiceFixture,
}

impl Drop for TicketService {
    /// Ends the runners of resources, which would repeat a failed stop for ever.
    fn drop(&mut self) {
        kill_with_variable(self.ocf_variable());
    }
}

impl TicketService {
    /// Returns the entry of the environment with which an agent finds resource agents in the folder `ocf`.
    #[must_use]
    pub fn ocf_variable(&self) -> String {
        format!("OCF_ROOT={}", self.file("ocf").display())
    }

    /// A file of the folder.
    #[must_use]
    pub fn file(&self, name: &str) -> PathBuf {
        self.fixture.file(name).into()
    }

    /// Returns the path of the log.
    #[must_use]
    pub fn log(&self) -> PathBuf {
        self.file("log")
    }

    /// Returns the log's lines, each with a site and a process.
    #[must_use]
    pub fn lines(&self) -> Vec<(String, String)> {
        let lines = self.fixture.lines();
        let complete = lines.iter().filter_map(|line| line.split_once(' '));
        complete.map(|(site, process)| (site.to_owned(), process.to_owned())).collect()
    }

    /// Returns the sites in which the service has run, in order.
    #[must_use]
    pub fn sites(&self) -> Vec<String> {
        let mut order: Vec<String> = self.lines().into_iter().map(|(site, _)| site).collect();
        order.dedup();
        order
    }

    /// Waits until the service runs in a site. Returns its process.
    pub async fn wait_for_run_in(&self, site: &str) -> String {
        let line_count = self.lines().len();
        wait_for(format!("the service to run in {site}"), MAX_WAIT, async || {
            match self.lines().split_off(line_count).pop() {
                Some((at, process)) if at == site => Ok(process),
                last => Err(format!("{last:?}")),
            }
        })
        .await
    }

    /// Waits until the service runs. Returns its site.
    pub async fn wait_for_run(&self) -> String {
        let line_count = self.lines().len();
        wait_for("the service to run", MAX_WAIT, async || {
            self.lines().split_off(line_count).pop().map(|(site, _)| site).ok_or("it does not run")
        })
        .await
    }

    /// Checks that no two processes of the service have run at the same time.
    ///
    /// # Panics
    /// When two processes have overlapped.
    pub fn assert_no_overlap(&self) {
        let mut runs = self.lines();
        runs.dedup();
        let distinct: BTreeSet<_> = runs.iter().collect();
        assert_eq!(runs.len(), distinct.len(), "no process ran at the same time as another: {runs:?}");
    }

    /// Defines the service in a site, to run `script` there. `keys` are further lines of the definition.
    pub async fn define(&self, sites: &Sites, site: &str, script: &str, keys: &str) {
        let file = self.write(
            site,
            &format!("[services.db]\nticket = \"shop\"\ncommand = [\"/bin/sh\", \"-c\", {script:?}]\n{keys}"),
        );
        let names: Vec<&str> = sites.site(site).agents().iter().map(Agent::name).collect();
        sites.site(site).cli(&names).stdout(&[TIMEOUT_FLAG, "service", "apply", "--yes", &file]).await;
    }

    /// Defines the service in all these sites, with a script that only logs.
    pub async fn define_in_all(&self, sites: &Sites, names: &[&str]) {
        for site in names {
            self.define(sites, site, &self.script(site), "").await;
        }
    }

    /// A script that writes the name of its site again and again.
    #[must_use]
    pub fn script(&self, site: &str) -> String {
        format!("while :; do echo {site} $$ >> {}; sleep 0.05; done", self.log().display())
    }

    /// Defines the ticket in the cluster of clusters. `keys` are the lines of the definition.
    pub async fn define_ticket(&self, cli: &Cli, keys: &str) {
        let file = self.write("ticket", &format!("[tickets.shop]\n{keys}"));
        cli.stdout(&[TIMEOUT_FLAG, "--at", LEVEL, "service", "apply", "--yes", &file]).await;
    }

    fn write(&self, name: &str, text: &str) -> String {
        let file = self.file(&format!("{name}.toml"));
        fs::write(&file, text).expect("the folder can be written");
        file.display().to_string()
    }
}
