//! Test cluster: starts agents on this machine, and waits for their views and quorum.

use std::{collections::BTreeMap, fs, ops::Range};

use quorate::{
    Client, ClientOptions,
    v1::{self, Recovery, RecoveryStage, ViewState},
};
use tempfile::TempDir;

use crate::{
    agent::{Agent, Spec},
    cli::Cli,
    lab::Lab,
    ports::free_address,
    services::{LONG_TIMEOUTS, recovery},
    views::{History, ViewKey, id_of, members_of, names_of},
    wait::{MAX_WAIT, wait_for},
};

/// Start parameters of a cluster.
#[derive(Debug)]
pub struct Plan {
    specs: Vec<Spec>,
    lab: Option<Lab>,
    folder: TempDir,
}

impl Plan {
    /// Plans `size` agents, `n1`, `n2`, ..., on one network, with the first three as seeds.
    #[must_use]
    pub fn new(size: usize) -> Self {
        Self::on(size, &[("default", "127.0.0.1")])
    }

    /// Like `new`, on these networks. Each network has a name and a local address.
    #[must_use]
    pub fn on(size: usize, networks: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let cluster = format!("test-{:08x}", fastrand::u32(..));
        let spec = |number| {
            let name = format!("n{number}");
            let peers = networks.iter().map(|(network, host)| ((*network).to_owned(), free_address(host))).collect();
            Spec {
                data: folder.path().join(&name),
                log: folder.path().join(format!("{name}.log")),
                name,
                cluster: cluster.clone(),
                api: free_address("127.0.0.1"),
                http: free_address("127.0.0.1"),
                peers,
                ..Spec::default()
            }
        };
        let specs = (1..=size).map(spec).collect();
        Self { specs, lab: None, folder }.with_seeds()
    }

    /// Like `new`, with each agent in a network namespace of `lab`, and with an address on each of its networks.
    #[must_use]
    pub fn inside(lab: Lab) -> Self {
        let plan = Self::on_nodes(&lab, 1..lab.size() + 1);
        Self { lab: Some(lab), ..plan }
    }

    /// Like `inside`, on these nodes of a shared `Lab`.
    #[must_use]
    pub fn on_nodes(lab: &Lab, nodes: Range<usize>) -> Self {
        let mut plan = Self::on(nodes.len(), &[]);
        for (node, spec) in nodes.zip(&mut plan.specs) {
            lab.configure_agent(node, spec);
        }
        plan.with_seeds()
    }

    fn with_seeds(mut self) -> Self {
        let first = |spec: &Spec| spec.peers.first().map(|(_, address)| address.clone());
        let seeds: Vec<_> = self.specs.iter().take(3).filter_map(first).collect();
        for spec in &mut self.specs {
            spec.seeds.clone_from(&seeds);
        }
        self
    }

    /// Gives every agent these flags too.
    #[must_use]
    pub fn flags(mut self, flags: &[&str]) -> Self {
        for spec in &mut self.specs {
            spec.flags.extend(flags.iter().map(|&flag| flag.to_owned()));
        }
        self
    }

    /// Returns the agents' start parameters, for changes.
    pub fn specs(&mut self) -> &mut Vec<Spec> {
        &mut self.specs
    }

    /// Makes the cluster wait for all possible voters before it forms, so that it gets quorum.
    #[must_use]
    pub fn with_quorum(self) -> Self {
        let expect = self.specs.len().min(7).to_string();
        self.flags(&["--bootstrap-expect", &expect])
    }

    /// Starts all agents.
    #[must_use]
    pub fn start(self) -> Cluster {
        self.start_without(&[])
    }

    /// Starts all agents but these, which are to be started later.
    #[must_use]
    pub fn start_without(self, late: &[&str]) -> Cluster {
        let start =
            |spec: Spec| if late.contains(&spec.name.as_str()) { Agent::not_started(spec) } else { Agent::start(spec) };
        let agents = self.specs.into_iter().map(start).collect();
        Cluster { agents, lab: self.lab, folder: Some(self.folder) }
    }

    /// Starts all agents and waits until they agree.
    pub async fn form(self) -> Cluster {
        let cluster = self.start();
        cluster.agree_all().await;
        cluster
    }

    /// Like `with_quorum` and `form` together. Also waits until all agents have quorum.
    pub async fn form_quorate(self) -> Cluster {
        let cluster = self.with_quorum().form().await;
        cluster.quorum_all().await;
        cluster
    }

    /// Starts all agents, and waits until they have quorum. The flags must let the cluster get it.
    pub async fn start_with_quorum(self) -> Cluster {
        let cluster = self.start();
        cluster.quorum_all().await;
        cluster
    }

    /// Like `form`, but the first two agents get the first two ranks, also on a busy machine: each joins before the
    /// next agents start.
    pub async fn form_around_first(self) -> Cluster {
        let names: Vec<String> = self.specs.iter().map(|spec| spec.name.clone()).collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let [first, second, others @ ..] = names.as_slice() else { panic!("there are fewer than two agents") };
        let mut cluster = self.start_without(&names[1..]);
        cluster.agree(&[first]).await;
        cluster.agent_mut(second).restart();
        cluster.agree(&[first, second]).await;
        cluster.restart(others);
        cluster.agree_all().await;
        cluster
    }
}

/// Agents that were started together.
#[derive(Debug)]
pub struct Cluster {
    agents: Vec<Agent>,
    lab: Option<Lab>,
    folder: Option<TempDir>,
}

impl Cluster {
    /// Starts `size` agents that agree on one view, and keep it when the machine is busy.
    pub async fn form(size: usize) -> Self {
        Plan::new(size).flags(&LONG_TIMEOUTS).form().await
    }

    /// All agents, running or not.
    #[must_use]
    pub fn agents(&self) -> &[Agent] {
        &self.agents
    }

    /// The agent of that name.
    #[must_use]
    pub fn agent(&self, name: &str) -> &Agent {
        self.agents.iter().find(|agent| agent.name() == name).unwrap_or_else(|| panic!("there is no {name}"))
    }

    /// The agent of that name, to be killed or started.
    pub fn agent_mut(&mut self, name: &str) -> &mut Agent {
        self.agents.iter_mut().find(|agent| agent.name() == name).unwrap_or_else(|| panic!("there is no {name}"))
    }

    /// Starts one more agent. Its spec is the first agent's with its own name, folder and ports, modified by `change`.
    /// `label` names the agent and its log.
    pub fn add(&mut self, label: &str, change: impl FnOnce(&mut Spec)) -> Agent {
        let folder = self.folder.as_ref().expect("the folder is there").path();
        let mut spec = self.agents[0].spec().clone();
        spec.name = label.to_owned();
        spec.data = folder.join(label);
        spec.log = folder.join(format!("{label}.log"));
        spec.api = free_address("127.0.0.1");
        spec.http = free_address("127.0.0.1");
        for (_, address) in &mut spec.peers {
            let host = address.rsplit_once(':').map_or("127.0.0.1", |(host, _)| host).to_owned();
            *address = free_address(&host);
        }
        change(&mut spec);
        Agent::start(spec)
    }

    /// Kills these agents.
    pub fn kill(&mut self, names: &[impl AsRef<str>]) {
        names.iter().for_each(|name| self.agent_mut(name.as_ref()).sigkill());
    }

    /// Kills all agents that run.
    pub fn kill_all(&mut self) {
        self.agents.iter_mut().filter(|agent| agent.is_running()).for_each(Agent::sigkill);
    }

    /// Starts these agents again.
    pub fn restart(&mut self, names: &[impl AsRef<str>]) {
        names.iter().for_each(|name| self.agent_mut(name.as_ref()).restart());
    }

    /// Kills these agents, and then starts them again.
    pub fn kill_and_restart(&mut self, names: &[impl AsRef<str>]) {
        self.kill(names);
        self.restart(names);
    }

    /// Kills all agents, starts them again with their data or as a new cluster, and waits for quorum.
    pub async fn restart_all(&mut self, keeps_data: bool) {
        self.kill_all();
        for agent in &mut self.agents {
            if !keeps_data {
                fs::remove_dir_all(&agent.spec().data).expect("the data folder can be removed");
            }
            agent.restart();
        }
        self.quorum_all().await;
    }

    /// Sends SIGTERM to all these agents at once, and checks that each exits with code 0.
    pub async fn stop(&mut self, names: &[impl AsRef<str>]) {
        names.iter().for_each(|name| self.agent(name.as_ref()).sigterm());
        for name in names {
            let agent = self.agent_mut(name.as_ref());
            let status = agent.exit().await;
            assert_eq!(status.code(), Some(0), "{}", agent.name());
        }
    }

    /// Kills an agent, and waits until the remaining agents agree on a view of themselves.
    pub async fn kill_and_agree(&mut self, name: &str) -> v1::View {
        self.agent_mut(name).sigkill();
        self.agree_all().await
    }

    /// Restarts an agent, and waits until all running agents agree on a view of themselves.
    pub async fn restart_and_agree(&mut self, name: &str) -> v1::View {
        self.agent_mut(name).restart();
        self.agree_all().await
    }

    /// Returns the `Lab` that the agents run in.
    #[must_use]
    pub fn lab(&self) -> &Lab {
        self.lab.as_ref().expect("the agents are in a laboratory")
    }

    /// The addresses of all APIs, those of `first` before the others.
    #[must_use]
    pub fn endpoints(&self, first: &str) -> Vec<String> {
        let start = self.agents.iter().position(|agent| agent.name() == first).unwrap_or(0);
        let rotated = self.agents[start..].iter().chain(&self.agents[..start]);
        rotated.map(|agent| agent.api().to_owned()).collect()
    }

    /// Returns a client of all agents that tries `first` first. Its timeout lets busy disks write large values.
    #[must_use]
    pub fn client(&self, first: &str) -> Client {
        Client::new(ClientOptions::new(self.endpoints(first)).call_timeout(MAX_WAIT)).expect("there are endpoints")
    }

    /// The command line client with these endpoints.
    #[must_use]
    pub fn cli(&self, names: &[&str]) -> Cli {
        Cli::new(names.iter().map(|name| self.agent(name).api()))
    }

    /// Waits until all running agents agree on one stable view of exactly themselves.
    pub async fn agree_all(&self) -> v1::View {
        self.agree(&self.running()).await
    }

    /// Returns the names of the running agents.
    pub(crate) fn running(&self) -> Vec<&str> {
        self.agents.iter().filter(|agent| agent.is_running()).map(Agent::name).collect()
    }

    /// Waits until the agents of these names agree on one stable view of exactly themselves, and returns it (V5).
    pub async fn agree(&self, names: &[&str]) -> v1::View {
        wait_for(format!("one stable view of {names:?}"), MAX_WAIT, async || self.agreed_view(names).await).await
    }

    /// Returns the stable view of exactly these agents, if they currently agree on one.
    pub(crate) async fn agreed_view(&self, names: &[&str]) -> Result<v1::View, String> {
        let mut sorted = names.to_vec();
        sorted.sort_unstable();
        let mut agreed: Option<v1::View> = None;
        for name in names {
            let view = self.stable_view(name, &sorted).await?;
            if agreed.as_ref().is_some_and(|agreed| agreed.id != view.id) {
                return Err(format!("{name} is in another view: {:?}", id_of(&view)));
            }
            agreed = Some(view);
        }
        agreed.ok_or_else(|| "nobody was asked".to_owned())
    }

    async fn stable_view(&self, name: &str, members: &[&str]) -> Result<v1::View, String> {
        let response = self.agent(name).view().await.map_err(|error| format!("{name}: {error}"))?;
        let state = response.state();
        let view = response.view.ok_or_else(|| format!("{name} answers without a view"))?;
        let names = names_of(&view);
        if state == ViewState::Stable && names == members {
            return Ok(view);
        }
        Err(format!("{name} has view {:?} of {names:?} in state {}", id_of(&view), state.as_str_name()))
    }

    /// Waits until all running agents have quorum for one stable view of exactly themselves; returns its epoch.
    pub async fn quorum_all(&self) -> u64 {
        self.quorum_of(&self.running()).await
    }

    /// Waits until the agents of these names have quorum for one stable view of exactly themselves; returns its epoch.
    pub async fn quorum_of(&self, names: &[&str]) -> u64 {
        wait_for(format!("quorum of {names:?}"), MAX_WAIT, async || {
            // Check the view again: an earlier agreement may be stale, because agents may notice a repaired fault late.
            let view = self.agreed_view(names).await?;
            let mut epoch = None;
            for name in names {
                let quorum = self.quorum(name).await;
                if !quorum.granted || quorum.view_id != view.id {
                    return Err(format!("{name} has {quorum:?}, and the view is {:?}", id_of(&view)));
                }
                if *epoch.get_or_insert(quorum.epoch) != quorum.epoch {
                    return Err(format!("{name} has epoch {}, others {epoch:?}", quorum.epoch));
                }
            }
            epoch.ok_or_else(|| "nobody was asked".to_owned())
        })
        .await
    }

    /// Returns an agent's quorum status, as soon as the agent responds.
    pub async fn quorum(&self, name: &str) -> v1::Quorum {
        let client = self.agent(name).client();
        let response =
            wait_for(format!("{name} to say how quorum stands"), MAX_WAIT, async || client.quorum().await).await;
        response.quorum.expect("an answer says how quorum stands")
    }

    /// Returns the primary, according to the first running agent.
    pub async fn primary(&self) -> String {
        let first = self.agents.iter().find(|agent| agent.is_running()).expect("an agent that runs");
        self.quorum(first.name()).await.holder
    }

    /// Waits until the primary is a node other than `previous`, according to the agent `observer`.
    pub async fn wait_for_new_primary(&self, observer: &str, previous: &str) {
        wait_for(format!("another than {previous} to hold quorum"), MAX_WAIT, async || {
            let quorum = self.quorum(observer).await;
            if quorum.granted && quorum.holder != previous { Ok(()) } else { Err(format!("{quorum:?}")) }
        })
        .await;
    }

    /// The names of all agents but one.
    #[must_use]
    pub fn others(&self, name: &str) -> Vec<&str> {
        self.agents.iter().map(Agent::name).filter(|other| *other != name).collect()
    }

    /// Waits until an agent reports that it is in a minority, and returns the voters that it misses.
    pub async fn wait_for_minority(&self, name: &str) -> Vec<String> {
        wait_for(format!("{name} to say that it is in a minority"), MAX_WAIT, async || {
            let quorum = self.quorum(name).await;
            let is_minority =
                quorum.reason() == v1::QuorumReason::Minority && !quorum.granted && quorum.valid_duration.is_none();
            if is_minority { Ok(quorum.missing_voters) } else { Err(format!("{quorum:?}")) }
        })
        .await
    }

    /// Returns the voters' names according to an agent, as soon as the agent responds.
    pub async fn voters(&self, name: &str) -> Vec<String> {
        let client = self.agent(name).client();
        let response = wait_for(format!("{name} to name the voters"), MAX_WAIT, async || client.voters().await).await;
        response.voters.into_iter().map(|voter| voter.node_name).collect()
    }

    /// Like `voters`, but waits for `count` voters: an agent with quorum may not know all of them yet.
    pub async fn wait_for_voters(&self, name: &str, count: usize) -> Vec<String> {
        wait_for(format!("{name} to know {count} voters"), MAX_WAIT, async || {
            let voters = self.voters(name).await;
            if voters.len() == count { Ok(voters) } else { Err(format!("{voters:?}")) }
        })
        .await
    }

    /// Waits until all nodes vote and are present, according to the agent `name`.
    pub async fn wait_for_all_voters(&self, name: &str) {
        wait_for("all to vote", MAX_WAIT, async || {
            let voters = self.agent(name).client().voters().await.map_err(|error| error.to_string())?.voters;
            let all = voters.len() == self.agents().len() && voters.iter().all(|voter| voter.present);
            if all { Ok(()) } else { Err(format!("{voters:?}")) }
        })
        .await;
    }

    /// Waits until recovery is complete at these nodes and `condition` holds. Queries the first node.
    pub async fn recovered(&self, names: &[&str], condition: impl Fn(&Recovery) -> Result<(), String>) -> Recovery {
        let first = self.agent(names[0]);
        // Many services take long on a busy machine.
        wait_for("recovery to be complete", 2 * MAX_WAIT, async || {
            let status = recovery(first).await.map_err(|error| error.to_string())?;
            let nodes: Vec<&str> = status.nodes.iter().map(|node| node.node_name.as_str()).collect();
            if status.stage() != RecoveryStage::Recovered || nodes != names {
                return Err(format!(
                    "stage {:?} {} at {nodes:?}, waits: {:?}",
                    status.stage(),
                    status.level,
                    status.waits
                ));
            }
            condition(&status).map(|()| status)
        })
        .await
    }

    /// Returns the view history of each running agent.
    pub async fn histories(&self) -> BTreeMap<String, History> {
        let mut all = BTreeMap::new();
        for agent in self.agents.iter().filter(|agent| agent.is_running()) {
            let listed = agent.client().list_events(v1::ListEventsRequest::default()).await;
            let listed = listed.unwrap_or_else(|error| panic!("{} does not list its history: {error}", agent.name()));
            assert!(!listed.history_dropped, "{} has dropped history", agent.name());
            let views = listed.events.into_iter().filter_map(|event| match event.kind {
                Some(v1::event::Kind::View(view)) => Some((id_of(&view), view)),
                _ => None,
            });
            all.insert(agent.name().to_owned(), views.collect());
        }
        all
    }

    /// Waits until all running agents agree on a view, and returns their common history (V1, V4).
    ///
    /// # Panics
    /// When the histories differ in a view or in its members.
    pub async fn history(&self) -> History {
        loop {
            let view = self.agree_all().await;
            match merge_histories(&self.histories().await) {
                Ok(history) => return history,
                Err(error) => assert_ne!(self.agree_all().await.id, view.id, "{error}"),
            }
            // The view changed between the queries, so try again.
        }
    }
}

/// Merges the histories. Fails unless every agent knows every view.
fn merge_histories(histories: &BTreeMap<String, History>) -> Result<History, String> {
    let mut merged = History::new();
    for (id, view) in histories.values().flatten() {
        let known = merged.entry(id.clone()).or_insert_with(|| view.clone());
        assert_eq!(members_of(known), members_of(view), "V1: {id:?} has different members");
    }
    let every: Vec<&ViewKey> = merged.keys().collect();
    for (name, history) in histories {
        let known: Vec<&ViewKey> = history.keys().collect();
        if known != every {
            return Err(format!("V4: {name} does not know every view: {known:?} of {every:?}"));
        }
    }
    Ok(merged)
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        if let Some(folder) = self.folder.take() {
            println!("---- all logs are kept in {}", folder.keep().display());
        }
    }
}
