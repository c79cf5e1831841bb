//! Floods reports and views through the cluster. A member forwards them at once to each neighbour in the overlay that
//! does not have them yet.
//!
//! The overlay connects all members by many short paths. So a node with links to all members need not forward
//! everything: it receives each node's own reports on their common link. A node outside the view receives everything.
//! At a new link, and when two linked nodes begin to watch each other, both exchange summaries, and each receives what
//! it lacks. So no earlier update is missing.

use alloc::{collections::BTreeSet, sync::Arc, vec::Vec};

use super::{
    Effect, Integration, Peer,
    effect::Out,
    map::Topology,
    pacing::News,
    reports::{self, InsertOutcome},
    transition::chunk_views,
};
use crate::{
    types::{Identity, NodeName, Now, ViewId, ViewRecord},
    wire::{Payload, Report, Stamp},
};

/// Maximum number of other nodes' views that are stored to interpret their reports (L1).
const MAX_FOREIGN_VIEWS: usize = 256;
/// Number of neighbours that send all updates to a node without a cluster, among many nodes.
const FEEDERS: usize = 2;

impl Integration {
    /// Builds a summary of this node's view and known reports.
    pub(super) fn summary(&self, wants_reply: bool) -> Payload {
        Payload::Summary { view: self.view_id(), stamps: self.reports.stamps(), wants_reply }
    }

    /// Handles a peer's summary. Sends the peer the reports that it lacks, and the views to which they refer.
    pub(super) fn on_summary(
        &self,
        from: &NodeName,
        view: Option<&ViewId>,
        stamps: &[Stamp],
        wants_reply: bool,
        out: Out<'_>,
    ) {
        let mut send = |payload: Payload| out.push(Effect::send(from, payload));
        let missing = self.reports.newer_than(stamps);
        for reports in missing.chunks(reports::REPORTS_PER_MESSAGE) {
            send(Payload::Reports(reports.to_vec()));
        }
        let referenced: BTreeSet<&ViewId> = missing.iter().filter_map(|report| report.view.as_ref()).collect();
        let foreign = referenced.into_iter().filter_map(|id| self.foreign_views.get(id));
        let current = self.current.iter().filter(|current| view != Some(&current.id));
        let views = foreign.chain(current).cloned().collect();
        chunk_views(views).into_iter().for_each(|views| send(Payload::Views(views)));
        if wants_reply {
            send(self.summary(false));
        }
    }

    /// Handles received reports, and keeps new ones to pass them on.
    pub(super) fn on_reports(&mut self, now: Now, from: &NodeName, reports: Vec<Arc<Report>>, out: Out<'_>) {
        for report in reports {
            if report.origin.name == self.me.name {
                continue;
            }
            if report.cluster.is_some() && report.cluster == self.cluster {
                self.use_features(now, report.features_used, out);
            }
            let origin = &report.origin;
            match self.reports.insert(report.clone(), Some(from)) {
                InsertOutcome::Outdated => {}
                InsertOutcome::Full => out.push(Effect::LimitReached { name: "max_nodes", limit: self.reports.len() }),
                InsertOutcome::New { previous } => {
                    let name = origin.name.clone();
                    self.record_silences(now, previous.as_deref(), &name);
                    self.unconnected.remove(&name);
                    let is_linked = self.peers.get(&name).is_some_and(|peer| peer.up);
                    if !is_linked && previous.as_ref().is_none_or(|previous| previous.origin != *origin) {
                        out.push(Effect::DialNow { peer: name.clone() });
                    }
                    out.push(Effect::Changed { name });
                    if previous.is_some_and(|previous| News::between(&previous, &report) == News::Urgent) {
                        self.arm_batch(now, out);
                    } else {
                        self.arm_routine_batch(now, out);
                    }
                }
            }
        }
    }

    /// Handles views to which the reports of other nodes refer, and keeps new ones to pass them on.
    pub(super) fn on_views(&mut self, now: Now, from: &NodeName, mut views: Vec<Arc<ViewRecord>>, out: Out<'_>) {
        let referenced: BTreeSet<&ViewId> = self.reports.iter().filter_map(|report| report.view.as_ref()).collect();
        self.foreign_views.retain(|id, _| referenced.contains(id));
        let is_current = |id: &ViewId| self.current.as_ref().is_some_and(|current| current.id == *id);
        views.retain(|view| {
            referenced.contains(&view.id) && !is_current(&view.id) && !self.foreign_views.contains_key(&view.id)
        });
        for view in views {
            for member in &view.members {
                self.reports.intern(&member.identity.name);
            }
            self.unforwarded_views.insert(view.id.clone(), from.clone());
            self.foreign_views.insert(view.id.clone(), view);
            self.foreign_version += 1;
            self.arm_routine_batch(now, out);
        }
        while self.foreign_views.len() > MAX_FOREIGN_VIEWS {
            self.foreign_views.pop_first();
        }
        self.unforwarded_views.retain(|id, _| self.foreign_views.contains_key(id));
    }

    /// Passes on new reports, and then the views to which they refer.
    pub(super) fn flood(&mut self, now: Now, out: Out<'_>) {
        let (unforwarded, views) = (self.reports.take_unforwarded(), core::mem::take(&mut self.unforwarded_views));
        if unforwarded.is_empty() && views.is_empty() {
            return;
        }
        self.pacing.last_flood = (now.at, unforwarded.len() as u32);
        let is_large = self.is_large();
        let is_for_all = self.reports_for_all_peers(unforwarded.iter().map(|(report, _)| report));
        for (name, peer) in self.peers.iter_mut().filter(|(_, peer)| peer.up) {
            let is_for_peer = |((report, from), is_for_all): &(&(Arc<Report>, Vec<NodeName>), &bool)| {
                // The origin sends its reports to the nodes that it reaches.
                let has_it =
                    || is_large && report.origin.name != self.me.name && report.reached.binary_search(name).is_ok();
                (peer.gets_all_updates || **is_for_all)
                    && !from.contains(name)
                    && report.origin != peer.identity
                    && !has_it()
            };
            let updates = unforwarded.iter().zip(&is_for_all).filter(is_for_peer);
            let updates: Vec<_> = updates.map(|((report, _), _)| report.clone()).collect();
            for chunk in updates.chunks(reports::REPORTS_PER_MESSAGE) {
                out.push(Effect::send(name, Payload::Reports(chunk.to_vec())));
            }
            let foreign = views.iter().filter(|(_, from)| peer.gets_all_updates && *from != name);
            let foreign = foreign.filter_map(|(id, _)| self.foreign_views.get(id));
            let mut views: Vec<_> = foreign.cloned().collect();
            // A node outside the view needs the view to interpret the reports that refer to it.
            let needs_view = |view: &&Arc<ViewRecord>| !peer.has_view && !view.contains(&peer.identity);
            if let Some(view) = self.current.as_ref().filter(needs_view)
                && updates.iter().any(|report| report.view.as_ref() == Some(&view.id))
            {
                peer.has_view = true;
                views.push(view.clone());
            }
            out.extend(chunk_views(views).into_iter().map(|views| Effect::send(name, Payload::Views(views))));
        }
    }

    /// Returns for each report whether all peers get it. That holds for this node's own. A node without a cluster also speaks for
    /// others like it that do not reach the best-ranked node.
    fn reports_for_all_peers<'a>(&self, reports: impl Iterator<Item = &'a Arc<Report>>) -> Vec<bool> {
        let best = (self.is_large() && !self.is_clustered()).then(|| self.best_connected(&self.topology(), 1));
        let best = best.into_iter().flatten().next().map(|best| self.reports.roster().name(best));
        let is_stray = |report: &Report, best: &NodeName| {
            report.since.is_none() && report.origin.name != *best && report.reached.binary_search(best).is_err()
        };
        reports
            .map(|report| report.origin.name == self.me.name || best.is_some_and(|best| is_stray(report, best)))
            .collect()
    }

    /// Whether this node has a view with other members.
    pub(super) fn is_clustered(&self) -> bool {
        self.current.as_ref().is_some_and(|view| view.members.len() > 1)
    }

    /// Whether a peer must receive all updates. Members that watch each other forward updates to all others, so other
    /// links need not. A node outside the view must receive everything. Among many nodes, one without a cluster
    /// gets that only from its best-ranked neighbours.
    pub(super) fn needs_all_updates(&self, topology: &Topology<'_>, peer: &Identity) -> bool {
        if self.current.as_ref().is_some_and(|view| view.contains(peer)) {
            return self.watches(&peer.name);
        }
        let numbers = self.reports.roster().number(&self.me.name).zip(self.reports.roster().number(&peer.name));
        let Some((me, peer)) = numbers.filter(|_| self.is_large()) else { return true };
        if topology.rank(peer).since().is_some() {
            return self.is_clustered();
        }
        self.reports.reached(peer).filter(|&other| topology.rank(other) < topology.rank(me)).nth(FEEDERS - 1).is_none()
    }

    /// Recomputes the neighbours that receive all updates. New neighbours exchange summaries.
    pub(super) fn update_flood_peers(&mut self, out: Out<'_>) {
        let topology = self.topology();
        let needs_all = |peer: &Peer| self.needs_all_updates(&topology, &peer.identity);
        let changed = |(_, peer): &(&NodeName, &Peer)| peer.up && needs_all(peer) != peer.gets_all_updates;
        let changed: Vec<NodeName> = self.peers.iter().filter(changed).map(|(name, _)| name.clone()).collect();
        for name in changed {
            let Some(peer) = self.peers.get_mut(&name) else { continue };
            peer.gets_all_updates = !peer.gets_all_updates;
            if peer.gets_all_updates {
                out.push(Effect::Send { peer: name, payload: self.summary(true) });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::{collections::BTreeSet, format, sync::Arc, vec, vec::Vec};

    use super::{Effect, Identity, Integration, NodeName, Peer, ViewId, ViewRecord};
    use crate::{
        integration::overlay::{MAX_WATCHERS, Overlay},
        settings::Settings,
        types::{Boot, Incarnation, Instant, Member, NodeId, Now, WallTime},
        wire::Payload,
    };

    fn identity(number: usize) -> Identity {
        let name = NodeName::new(&format!("n{number}")).unwrap();
        Identity { name, id: NodeId::default(), boot: Boot { count: 1, id: [0; 16] } }
    }

    /// Returns the node `n0`, with a link to each of `links` other nodes.
    fn node(links: usize) -> Integration {
        let mut node =
            Integration::new(&Settings::new("c", identity(0), vec![]), Incarnation(0), vec![], None, <_>::default());
        for other in (1..=links).map(identity) {
            node.peers.insert(
                other.name.clone(),
                Peer { gets_all_updates: node.needs_all_updates(&node.topology(), &other), ..Peer::new(other, true) },
            );
        }
        node
    }

    /// Installs a view of the first `members` nodes. Returns the nodes that the node asks for summaries.
    fn install(node: &mut Integration, members: usize) -> Vec<NodeName> {
        let id = ViewId { incarnation: Incarnation(members as u64), controller: identity(0).name };
        let member = |identity| Member::new(identity, Incarnation(1));
        let view = ViewRecord::plain(id, (0..members).map(identity).map(member).collect(), vec![]);
        for member in &view.members {
            node.reports.intern(&member.identity.name);
        }
        node.overlay = Overlay::of_view(node.reports.roster(), &view);
        node.current = Some(Arc::new(view));
        let mut out = Vec::new();
        node.update_flood_peers(&mut out);
        let recipient = |effect| match effect {
            Effect::Send { peer, payload: Payload::Summary { wants_reply: true, .. } } => peer,
            other => panic!("{other:?}"),
        };
        out.into_iter().map(recipient).collect()
    }

    fn flood_peers(node: &Integration) -> BTreeSet<NodeName> {
        node.peers.iter().filter(|(_, peer)| peer.gets_all_updates).map(|(name, _)| name.clone()).collect()
    }

    #[test]
    fn v8_fully_linked_node_floods_to_few_peers() {
        let mut node = node(40);
        assert_eq!(flood_peers(&node).len(), 40, "while it forms, to all");
        assert!(install(&mut node, 36).is_empty());
        let outsiders: BTreeSet<_> = (36..=40).map(|number| identity(number).name).collect();
        let recipients = flood_peers(&node);
        assert!(recipients.is_superset(&outsiders), "who is not in the view has to learn what is known");
        assert!(recipients.len() <= MAX_WATCHERS + outsiders.len(), "{recipients:?}");
    }

    #[test]
    fn v5_new_flood_peer_gets_summary_request() {
        let mut node = node(35);
        install(&mut node, 36);
        let before = flood_peers(&node);
        let recipients: BTreeSet<_> = install(&mut node, 12).into_iter().collect();
        assert!(!recipients.is_empty());
        assert_eq!(recipients, flood_peers(&node).difference(&before).cloned().collect());
    }

    #[test]
    fn v5_summary_request_returns_missing_reports_and_summary() {
        let mut node = node(1);
        node.refresh_report(Now { at: Instant::ZERO, wall: WallTime(0) });
        let mut out = Vec::new();
        node.on_summary(&identity(1).name, None, &[], true, &mut out);
        let payloads: Vec<_> = out
            .iter()
            .map(|effect| match effect {
                Effect::Send { payload: Payload::Reports(reports), .. } => format!("{} report", reports.len()),
                Effect::Send { payload: Payload::Summary { stamps, wants_reply, .. }, .. } => {
                    format!("knows {}, asks {wants_reply}", stamps.len())
                }
                other => format!("{other:?}"),
            })
            .collect();
        assert_eq!(payloads, ["1 report", "knows 1, asks false"]);
    }
}
