//! Harness of a network fault scenario: agents in a `Lab`, with event streams of every kind from before the first fault
//! to after the last.

use std::time::Instant;

use quorate::v1;

use crate::{
    agent::Agent,
    cluster::{Cluster, Plan},
    lab::Lab,
    links::{both_directions, every_pair, has_trusted},
    streams::StreamChecker,
    views::{ViewKey, id_of},
};

/// How many networks each node is on.
const NETWORKS: usize = 2;

/// A cluster under faults, with the record of its streams.
#[derive(Debug)]
pub struct FaultScenario {
    /// The agents, each on two networks.
    pub cluster: Cluster,
    /// An SDK stream and a pinned stream for each agent, and a stream that roams among the agents in `together`.
    pub checker: StreamChecker,
    /// The view before the first fault.
    pub first_view: v1::View,
    start_time: Instant,
}

/// Largest cluster in which every pair of nodes has a link.
const MAX_FULL_MESH_SIZE: usize = 9;

impl FaultScenario {
    /// Starts `size` agents on two networks with these flags. Waits until each reaches all others on both networks, in
    /// one view that n1 leads. The roaming stream moves among the agents in `together`, which must reach each other all
    /// the time. If `together` is empty, there is no such stream.
    pub async fn start(size: usize, flags: &[&str], together: &[&str]) -> Self {
        let cluster = Plan::inside(Lab::new(size, NETWORKS)).flags(flags).form_around_first().await;
        let names: Vec<_> = cluster.agents().iter().map(Agent::name).collect();
        if size <= MAX_FULL_MESH_SIZE {
            every_pair(&cluster, "both networks up", &names, |link| has_trusted(link, NETWORKS)).await;
        } else {
            // In a larger cluster not every pair has a link, but every node has a link to the best-ranked nodes, which
            // include n2.
            for other in names.iter().filter(|name| **name != "n2") {
                both_directions(&cluster, "both networks up", ["n2", other], |link| has_trusted(link, NETWORKS)).await;
            }
        }
        let mut checker = StreamChecker::follow(&cluster).await;
        for agent in cluster.agents() {
            checker.pin(agent).await;
        }
        if !together.is_empty() {
            checker.roam(together.iter().map(|name| cluster.agent(name))).await;
        }
        let first_view = cluster.agree_all().await;
        Self { cluster, checker, first_view, start_time: Instant::now() }
    }

    /// The networks.
    #[must_use]
    pub fn lab(&self) -> &Lab {
        self.cluster.lab()
    }

    /// The names of all agents.
    #[must_use]
    pub fn names(&self) -> Vec<&str> {
        self.cluster.agents().iter().map(Agent::name).collect()
    }

    /// The views that this agent has installed since the scenario began, by its pinned stream.
    #[must_use]
    pub fn installed(&self, name: &str) -> Vec<v1::View> {
        let reported = self.checker.reported_views(&format!("pinned {name}"));
        reported.into_iter().filter(|view| !view.missed).collect()
    }

    /// Checks that the view is still the first view, and that no stream has reported another.
    ///
    /// # Panics
    /// When the view has changed, with the stream's messages.
    pub async fn assert_same_view(&self, names: &[&str]) {
        for name in names {
            let stream = format!("pinned {name}");
            let reported = self.checker.reported_views(&stream);
            assert!(
                reported.is_empty(),
                "V6: the view changed, stream {stream} told:\n{}",
                self.checker.transcript(&stream)
            );
            let view = self.cluster.agent(name).view().await.ok().and_then(|response| response.view);
            assert_eq!(view.as_ref().map(id_of), Some(id_of(&self.first_view)), "{name} is in another view");
        }
    }

    /// Checks that each of these agents has installed at most `max_views` views.
    ///
    /// # Panics
    /// When an agent has installed more, with its stream's messages.
    pub fn assert_max_views(&self, names: &[&str], max_views: usize) {
        for name in names {
            let views: Vec<_> = self.installed(name).iter().map(id_of).collect();
            let transcript = self.checker.transcript(&format!("pinned {name}"));
            assert!(
                views.len() <= max_views,
                "V6: {name} installed {views:?}, {max_views} at most were expected:\n{transcript}"
            );
        }
    }

    /// Checks that, after the first view that these agents installed, no view was smaller than its predecessor: no node
    /// had to leave while others joined.
    ///
    /// # Panics
    /// When a view shrank, with the stream's messages.
    pub fn assert_views_grew(&self, names: &[&str]) {
        for name in names {
            let sizes: Vec<_> = self.installed(name).iter().map(|view| view.members.len()).collect();
            let transcript = self.checker.transcript(&format!("pinned {name}"));
            assert!(sizes.is_sorted(), "V6: {name} installed views of {sizes:?} while nodes came:\n{transcript}");
        }
    }

    /// Prints `label`, with the number and the sizes of the views that each agent installed.
    pub fn report(&self, label: &str) {
        let summaries = self.names().into_iter().map(|name| {
            let views = self.installed(name);
            let sizes: Vec<_> = views.iter().map(|view| view.members.len()).collect();
            format!("{name} {} {sizes:?}", views.len())
        });
        println!(
            "{label}: after {:.1?}: views and sizes: {}",
            self.start_time.elapsed(),
            summaries.collect::<Vec<_>>().join(", ")
        );
    }

    /// Waits until all agents agree on one view of all, prints the report, and checks all streams (V1 to V4, E1). The
    /// streams in `dropped` may report dropped history. Returns the view's id.
    pub async fn end(self, label: &str, dropped: &[&str]) -> ViewKey {
        let view = self.cluster.agree_all().await;
        self.checker.verify(&self.cluster, dropped).await;
        self.report(label);
        id_of(&view)
    }
}
