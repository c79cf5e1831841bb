//! Quorate agents of the site benchmark: two sites of three agents each, and an arbitrator with one agent. Each site is
//! in a network namespace.
//!
//! The agents of a site speak with each other through the loopback of their namespace, and with other sites over the
//! delayed network. The first agent of each site serves clients outside.

use std::fs;

use quorate::{Client, ClientOptions};
use quorate_tests::{Cli, Cluster, Lab, Plan, Spec, wait_for};

use super::{ROUND_TRIP, SITES, Timing, WAIT_TIMEOUT, journal::Journal, node, set_round_trip};

/// Name of the cluster of clusters.
pub(super) const LEVEL: &str = "sites";
/// Port on which the first agent of each site listens for other sites.
pub(super) const PORT: &str = "7701";
/// The arbitrator. No fault hits it.
pub(super) const ARBITRATOR: &str = "rome";
/// Number of agents per site.
const AGENTS: usize = 3;

/// Running sites whose service has a ticket.
pub(super) struct Sites {
    pub(super) cluster: Cluster,
    pub(super) journal: Journal,
}

impl Sites {
    /// Starts all agents, defines the service and its ticket, and waits until the service runs in the first site.
    ///
    /// # Errors
    /// When files cannot be written.
    pub(super) async fn start(timing: Timing) -> Result<Self, String> {
        let journal = Journal::new().map_err(|error| error.to_string())?;
        let lab = Lab::new(SITES.len() + 1, 1);
        set_round_trip(&lab, ROUND_TRIP);
        let mut plan = Plan::inside(lab);
        let templates = std::mem::take(plan.specs());
        for (template, site) in templates.iter().zip([SITES[0], SITES[1], ARBITRATOR]) {
            let count = if site == ARBITRATOR { 1 } else { AGENTS };
            for number in 1..=count {
                plan.specs().push(agent_spec(template, site, number, count, timing));
            }
        }
        let sites = Self { cluster: plan.start(), journal };
        sites.wait_for_quorum().await;
        sites.define().await?;
        sites.journal.wait_for_run(SITES[0], 0.0).await;
        Ok(sites)
    }

    /// Returns a client of the cluster of clusters, through the first agent of a site.
    pub(super) fn parent_client(&self, site: &str) -> Result<Client, String> {
        let options = ClientOptions::new([self.first_endpoint(site)]).at(LEVEL).call_timeout(WAIT_TIMEOUT).rounds(100);
        Client::new(options).map_err(|error| error.to_string())
    }

    /// Returns the command line client, through the first agent of a site.
    pub(super) fn cli(&self, site: &str) -> Cli {
        Cli::new([self.first_endpoint(site)])
    }

    /// The agent that represents a site.
    ///
    /// # Errors
    /// When the site does not respond.
    pub(super) async fn representative(&self, site: &str) -> Result<String, String> {
        let client = self.cluster.agent(&format!("{site}-1")).client();
        let response = client.quorum().await.map_err(|error| error.to_string())?;
        Ok(response.quorum.unwrap_or_default().holder)
    }

    /// Kills all processes of a site at one moment.
    pub(super) fn kill(&mut self, site: &str) {
        self.cluster.lab().kill_all(node(site));
        for number in 1..=AGENTS {
            self.cluster.agent_mut(&format!("{site}-{number}")).sigkill();
        }
    }

    fn first_endpoint(&self, site: &str) -> String {
        self.cluster.agent(&format!("{site}-1")).api().to_owned()
    }

    async fn wait_for_quorum(&self) {
        for site in [SITES[0], SITES[1], ARBITRATOR] {
            wait_for(format!("quorum of the sites at {site}"), WAIT_TIMEOUT, async || {
                let client = self.parent_client(site)?;
                let view = client.view().await.map_err(|error| error.to_string())?.view.unwrap_or_default();
                let quorum = client.quorum().await.map_err(|error| error.to_string())?.quorum.unwrap_or_default();
                let all = quorum.granted && view.members.len() == SITES.len() + 1;
                if all { Ok(()) } else { Err(format!("{quorum:?}, {view:?}")) }
            })
            .await;
        }
    }

    async fn define(&self) -> Result<(), String> {
        let [program, log] = [self.journal.program(), self.journal.file()].map(|path| path.display().to_string());
        for site in SITES {
            let command = ["/bin/bash", &program, site, &log];
            let text = format!("[services.shop]\ncommand = {command:?}\nticket = \"shop\"\n");
            self.apply(site, &[], &text).await?;
        }
        self.apply(ARBITRATOR, &["--at", LEVEL], &format!("[tickets.shop]\nsites = {SITES:?}\n")).await
    }

    async fn apply(&self, site: &str, level: &[&str], text: &str) -> Result<(), String> {
        let file = self.journal.folder().join("definitions.toml");
        fs::write(&file, text).map_err(|error| error.to_string())?;
        let name = file.display().to_string();
        self.cli(site).stdout(&[level, &["service", "apply", "--yes", &name]].concat()).await;
        Ok(())
    }
}

impl Drop for Sites {
    /// Kills the agents together with the processes that run services.
    fn drop(&mut self) {
        (1..=SITES.len() + 1).for_each(|node| self.cluster.lab().kill_all(node));
    }
}

/// Returns the spec of an agent in a site with `count` agents. `template` is the spec of an agent in the site's namespace.
fn agent_spec(template: &Spec, site: &str, number: usize, count: usize, timing: Timing) -> Spec {
    let host = |node: usize| format!("10.90.0.{node}");
    let name = format!("{site}-{number}");
    let folder = template.data.parent().unwrap_or(&template.data);
    let (data, log) = (folder.join(&name), folder.join(format!("{name}.log")));
    let own = node(site);
    let others = (1..=SITES.len() + 1).filter(|&other| other != own);
    let seeds: Vec<String> = others.map(|node| format!("{}:{PORT}", host(node))).collect();
    let vote = if site == ARBITRATOR { "vote = \"witness\"\n" } else { "" };
    let text = format!(
        "[above]\ncluster = {LEVEL:?}\n[[above.network]]\nlisten = \"{}:770{number}\"\n[above.discovery]\nseeds = \
         {seeds:?}\n[above.quorum]\nbootstrap_expect = {}\n{vote}{}",
        host(own),
        SITES.len() + 1,
        timing.config_keys(),
    );
    let mut spec = Spec {
        name,
        cluster: site.to_owned(),
        data,
        log,
        api: format!("127.0.0.1:740{number}"),
        http: format!("127.0.0.1:760{number}"),
        peers: vec![("default".to_owned(), format!("127.0.0.1:750{number}"))],
        seeds: vec!["127.0.0.1:7501".to_owned()],
        flags: vec![format!("--bootstrap-expect={count}")],
        ..template.clone()
    };
    spec.configure(&text);
    spec
}
