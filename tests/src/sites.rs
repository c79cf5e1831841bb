//! Test harness for sites: several clusters on this machine that form the cluster of clusters `eu`.

use std::fs;

use quorate::{Client, ClientOptions, v1};

use crate::{
    agent::Spec,
    cluster::{Cluster, Plan},
    lab::Lab,
    ports::free_address,
    services::LONG_TIMEOUTS,
    tls::Certificates,
    views::{ViewKey, id_of, names_of},
    wait::{MAX_WAIT, wait_for},
};

/// Name of the cluster of clusters.
pub const LEVEL: &str = "eu";

/// Name of the site that only votes.
pub const ARBITRATOR: &str = "arbitrator";
/// Index of the network between sites. The first network of the `Lab` connects the agents within each site.
const INTER_SITE_NETWORK: usize = 1;

/// The sites.
#[derive(Debug)]
pub struct Sites {
    names: Vec<String>,
    clusters: Vec<Cluster>,
    /// The `Lab`, if the sites have private networks. The agents of all sites occupy its nodes from 1 on.
    lab: Option<Lab>,
}

/// Settings for the membership of clusters in a cluster of clusters.
#[derive(Debug, Clone, Copy)]
pub struct ParentConfig<'a> {
    /// The table of the configuration: `above`, or `above.above`.
    pub table: &'a str,
    /// Name of the cluster of clusters.
    pub cluster: &'a str,
    /// How many members form it.
    pub expected: usize,
}

impl ParentConfig<'_> {
    /// Returns the configuration of an agent whose site is called `name`. `seeds` are addresses of other members.
    #[must_use]
    pub fn toml(&self, name: &str, listen: &str, seeds: &[String], vote: &str) -> String {
        let Self { table, cluster, expected } = self;
        let in_lab = format!("unsafe_form_at_start = \"on\"\n[{table}.tls.peer]\ninsecure_plain_text = \"on\"\n");
        let in_lab = if listen.starts_with("127.") { "" } else { &in_lab };
        format!(
            "[{table}]\ncluster = {cluster:?}\nsite_name = {name:?}\n[[{table}.network]]\nlisten = {listen:?}\n\
             [{table}.discovery]\nseeds = {seeds:?}\n[{table}.quorum]\nbootstrap_expect = {expected}\n\
             vote = {vote:?}\n{in_lab}[{table}.timing]\nform_time = \"1s\"\n"
        )
    }
}

impl Plan {
    /// Makes the cluster a site of the cluster of clusters, which forms with `expected` sites. `seeds` are addresses of
    /// other sites. Returns the addresses of this site.
    pub fn make_site(&mut self, name: &str, seeds: &[String], expected: usize) -> Vec<String> {
        let parent = ParentConfig { table: "above", cluster: LEVEL, expected };
        let vote = if name == ARBITRATOR { "witness" } else { "auto" };
        let address_of = |spec: &Spec| match spec.peers.get(INTER_SITE_NETWORK) {
            Some((_, address)) => address.clone(),
            None => free_address("127.0.0.1"),
        };
        let addresses: Vec<String> = self.specs().iter().map(address_of).collect();
        for (spec, address_of) in self.specs().iter_mut().zip(&addresses) {
            spec.peers.truncate(INTER_SITE_NETWORK);
            spec.configure(&parent.toml(name, address_of, seeds, vote));
        }
        addresses
    }

    /// Gives all agents of a site its certificate for other sites.
    fn secure_site(&mut self, name: &str, authority: &Certificates) {
        let (pair, ca) = (authority.node(name), authority.ca());
        let table =
            format!("[above.tls.peer]\ncertificate = {:?}\nkey = {:?}\nca = {ca:?}\n", pair.certificate, pair.key);
        self.append(&table);
    }

    /// Appends lines to the configuration of all agents.
    fn append(&mut self, lines: &str) {
        for spec in self.specs() {
            let file = spec.data.with_extension("toml");
            let text = fs::read_to_string(&file).expect("the agent has a file");
            fs::write(&file, text + lines).expect("it can be written");
        }
    }
}

impl Sites {
    /// Starts sites with these names and numbers of agents, and waits until they have quorum.
    pub async fn form(sites: &[(&str, usize)]) -> Self {
        Self::start(sites, sites.iter().map(|(_, size)| Plan::new(*size)).collect(), None, None, "").await
    }

    /// Like `form`, with this program installed for the agents.
    pub async fn form_with_program(sites: &[(&str, usize)], program: &std::path::Path, flags: &[&str]) -> Self {
        let mut plans: Vec<_> = sites.iter().map(|(_, size)| Plan::new(*size).flags(flags)).collect();
        plans.iter_mut().flat_map(Plan::specs).for_each(|spec| spec.install(program));
        Self::start(sites, plans, None, None, "").await
    }

    /// Like `form`, with TLS between sites.
    pub async fn form_with_tls(sites: &[(&str, usize)], authority: &Certificates) -> Self {
        Self::start(sites, sites.iter().map(|(_, size)| Plan::new(*size)).collect(), None, Some(authority), "").await
    }

    /// Like `form`, in network namespaces: each agent is on one network for its own site, and on another between sites.
    pub async fn form_in_lab(sites: &[(&str, usize)]) -> Self {
        Self::form_in_lab_with_timing(sites, "").await
    }

    /// Like `form_in_lab`, with these lines in the table `parent.timing`.
    pub async fn form_in_lab_with_timing(sites: &[(&str, usize)], timing: &str) -> Self {
        let lab = Lab::new(sites.iter().map(|(_, size)| size).sum(), INTER_SITE_NETWORK + 1);
        let mut first = 1;
        let mut plan = |size: usize| {
            let nodes = first..first + size;
            first = nodes.end;
            Plan::on_nodes(&lab, nodes)
        };
        let plans = sites.iter().map(|(_, size)| plan(*size)).collect();
        Self::start(sites, plans, Some(lab), None, timing).await
    }

    async fn start(
        sites: &[(&str, usize)],
        plans: Vec<Plan>,
        lab: Option<Lab>,
        tls: Option<&Certificates>,
        timing: &str,
    ) -> Self {
        let mut plans: Vec<Plan> = plans.into_iter().map(|plan| plan.flags(&LONG_TIMEOUTS).with_quorum()).collect();
        let mut addresses = Vec::new();
        for ((name, _), plan) in sites.iter().zip(&mut plans) {
            addresses.extend(plan.make_site(name, &addresses, sites.len()));
            plan.append(timing);
            if let Some(authority) = tls {
                plan.secure_site(name, authority);
            }
        }
        let names = sites.iter().map(|(name, _)| (*name).to_owned()).collect();
        let sites = Self { names, clusters: plans.into_iter().map(Plan::start).collect(), lab };
        sites.quorum().await;
        sites
    }

    /// The cluster of a site.
    #[must_use]
    pub fn site(&self, name: &str) -> &Cluster {
        &self.clusters[self.index(name)]
    }

    /// Like `site`, to kill and start its agents.
    pub fn site_mut(&mut self, name: &str) -> &mut Cluster {
        let index = self.index(name);
        &mut self.clusters[index]
    }

    /// Has a site join as a new member when its agents start next.
    pub fn rejoin(&self, name: &str) {
        for agent in self.site(name).agents() {
            let file = agent.spec().data.with_extension("toml");
            let text = fs::read_to_string(&file).expect("the agent has a file");
            fs::write(&file, text.replacen("[above]\n", "[above]\nrejoin = 1\n", 1)).expect("it can be written");
        }
    }

    /// Calls `action` for each agent of a site, on the network between sites.
    ///
    /// # Panics
    /// When the sites have no networks of their own.
    pub fn for_each_uplink(&self, name: &str, action: impl Fn(&Lab, usize, usize)) {
        let lab = self.lab.as_ref().expect("the sites are in a laboratory");
        let before: usize = self.clusters[..self.index(name)].iter().map(|site| site.agents().len()).sum();
        (1..=self.site(name).agents().len()).for_each(|node| action(lab, INTER_SITE_NETWORK, before + node));
    }

    fn index(&self, name: &str) -> usize {
        self.names.iter().position(|known| known == name).unwrap_or_else(|| panic!("there is no site {name}"))
    }

    /// Returns a client of the cluster of clusters, through the agents of a site.
    #[must_use]
    pub fn client(&self, site: &str) -> Client {
        let endpoints = self.site(site).agents().iter().map(|agent| agent.api().to_owned());
        let options = ClientOptions::new(endpoints).at(LEVEL).call_timeout(MAX_WAIT).rounds(100);
        Client::new(options).expect("there are endpoints")
    }

    /// Waits until every site has quorum in the cluster of clusters, for one stable view of exactly the running sites.
    /// Returns the view's id.
    pub async fn quorum(&self) -> ViewKey {
        let is_up = |cluster: &Cluster| cluster.agents().iter().any(|agent| agent.is_running());
        let up: Vec<&str> = self.names.iter().map(String::as_str).filter(|name| is_up(self.site(name))).collect();
        let mut sorted = up.clone();
        sorted.sort_unstable();
        wait_for(format!("quorum of the sites {up:?}"), MAX_WAIT, async || {
            let mut agreed = None;
            for site in &up {
                let view = self.view(site).await?;
                let quorum = self.client(site).quorum().await.map_err(|error| error.to_string())?.quorum;
                let has_quorum = quorum.as_ref().is_some_and(|quorum| quorum.granted && quorum.view_id == view.id);
                if names_of(&view) != sorted || !has_quorum {
                    return Err(format!("{site} has view {view:?} and {quorum:?}"));
                }
                if *agreed.get_or_insert(id_of(&view)) != id_of(&view) {
                    return Err(format!("{site} is in another view"));
                }
            }
            agreed.ok_or_else(|| "no site runs".to_owned())
        })
        .await
    }

    async fn view(&self, site: &str) -> Result<v1::View, String> {
        let response = self.client(site).view().await.map_err(|error| format!("{site}: {error}"))?;
        let stable = response.state() == v1::ViewState::Stable;
        response.view.filter(|_| stable).ok_or_else(|| format!("{site} has no stable view"))
    }
}
