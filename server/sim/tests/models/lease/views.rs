//! Model of the views that the integration layer delivers: agreed (V1), in rising order (V2), installed when all
//! members have left the previous view, and stable when all have installed it (V3).

use std::{collections::BTreeMap, sync::Arc};

use quorate_core::types::{Identity, Incarnation, Instant, Member, Members, ViewId, ViewRecord, WallTime};

use crate::lease::world::NODES;

/// All views, and each node's progress into its newest view.
#[derive(Clone, Hash, Debug, Default)]
pub struct Views {
    /// The highest incarnation of all views.
    pub incarnation: u64,
    /// The view that each node is in, or is about to install.
    targets: [Option<Target>; NODES],
    /// The incarnation of the view in which each agent start joined.
    since: BTreeMap<Identity, Incarnation>,
    /// The nodes of each view.
    pub nodes: BTreeMap<ViewId, Vec<usize>>,
}

#[derive(Clone, Hash, Debug)]
struct Target {
    view: Arc<ViewRecord>,
    installed: bool,
    stable: bool,
}

impl Views {
    /// Makes these nodes agree on a view of themselves, and leave the previous one.
    pub fn agree(&mut self, nodes: &[(usize, Identity)]) {
        self.incarnation += 1;
        let incarnation = Incarnation(self.incarnation);
        let mut members: Vec<Member> = Vec::new();
        for (_, identity) in nodes {
            let since = *self.since.entry(identity.clone()).or_insert(incarnation);
            members.push(Member::new(identity.clone(), since));
        }
        members.sort_by_key(|member| (member.since, member.identity.name.clone()));
        let id = ViewId { incarnation, controller: members[0].identity.name.clone() };
        self.nodes.insert(id.clone(), nodes.iter().map(|(number, _)| *number).collect());
        let view = Arc::new(ViewRecord {
            id,
            members: Members::from(members),
            parents: Vec::new(),
            causes: Vec::new(),
            committed: WallTime(0),
            settle: Instant::ZERO.since(Instant::ZERO),
            prepare: Instant::ZERO.since(Instant::ZERO),
            attempts: 1,
        });
        for (number, _) in nodes {
            self.targets[*number] = Some(Target { view: view.clone(), installed: false, stable: false });
        }
    }

    /// Whether a view of exactly these nodes is installed or agreed.
    pub fn is_agreed(&self, nodes: &[(usize, Identity)]) -> bool {
        let fits = |target: &Target| {
            target.view.members.len() == nodes.len() && nodes.iter().all(|(_, identity)| target.view.contains(identity))
        };
        nodes.iter().all(|(number, _)| self.targets[*number].as_ref().is_some_and(fits))
    }

    /// The view that a node may install.
    pub fn to_install(&self, number: usize) -> Option<Arc<ViewRecord>> {
        self.targets[number].as_ref().filter(|target| !target.installed).map(|target| target.view.clone())
    }

    pub fn mark_installed(&mut self, number: usize) {
        self.targets[number].iter_mut().for_each(|target| target.installed = true);
    }

    /// The view that becomes stable for a node: all its members have it, and none has gone on to the next.
    pub fn to_stabilize(&self, number: usize) -> Option<ViewId> {
        let target = self.targets[number].as_ref().filter(|target| target.installed && !target.stable)?;
        let has = |other: &usize| {
            self.targets[*other].as_ref().is_some_and(|other| other.installed && other.view.id == target.view.id)
        };
        self.nodes[&target.view.id].iter().all(has).then(|| target.view.id.clone())
    }

    pub fn mark_stable(&mut self, number: usize) {
        self.targets[number].iter_mut().for_each(|target| target.stable = true);
    }

    /// Forgets the view of a node whose agent has died.
    pub fn forget(&mut self, number: usize) {
        self.targets[number] = None;
    }
}
