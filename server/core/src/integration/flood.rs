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
    reports::{self, InsertOutcome},
};
use crate::{
    types::{Identity, NodeName, Now, ViewId, ViewRecord},
    wire::{Payload, Report, Stamp},
};

/// Maximum number of other nodes' views that are stored to interpret their reports (L1).
const MAX_FOREIGN_VIEWS: usize = 256;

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
        for view in foreign.chain(current) {
            send(Payload::Views([view.clone()].into()));
        }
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
            let origin = report.origin.clone();
            match self.reports.insert(report, Some(from)) {
                InsertOutcome::Outdated => {}
                InsertOutcome::Full => out.push(Effect::LimitReached { name: "max_nodes", limit: self.reports.len() }),
                InsertOutcome::New { previous } => {
                    let name = origin.name.clone();
                    self.record_silences(now, previous.as_deref(), &name);
                    self.unconnected.remove(&name);
                    let is_linked = self.peers.get(&name).is_some_and(|peer| peer.up);
                    if !is_linked && previous.is_none_or(|previous| previous.origin != origin) {
                        out.push(Effect::DialNow { peer: name.clone() });
                    }
                    out.push(Effect::Changed { name });
                    self.arm_batch(now, out);
                }
            }
        }
    }

    /// Handles views to which the reports of other nodes refer. Forwards them to nodes that may need them.
    pub(super) fn on_views(&mut self, now: Now, from: &NodeName, views: Vec<Arc<ViewRecord>>, out: Out<'_>) {
        for view in views {
            let known = self.current.as_ref().is_some_and(|current| current.id == view.id)
                || self.foreign_views.contains_key(&view.id);
            let is_referenced = self.reports.iter().any(|report| report.view.as_ref() == Some(&view.id));
            if known || !is_referenced {
                continue;
            }
            for member in &view.members {
                self.reports.intern(&member.identity.name);
            }
            self.foreign_views.insert(view.id.clone(), view.clone());
            self.foreign_version += 1;
            for (name, peer) in &self.peers {
                if peer.up && peer.gets_all_updates && name != from {
                    out.push(Effect::send(name, Payload::Views([view.clone()].into())));
                }
            }
            self.arm_batch(now, out);
        }
        self.foreign_views.retain(|id, _| self.reports.iter().any(|report| report.view.as_ref() == Some(id)));
        while self.foreign_views.len() > MAX_FOREIGN_VIEWS {
            self.foreign_views.pop_first();
        }
    }

    /// Passes on new reports and views.
    pub(super) fn flood(&mut self, now: Now, out: Out<'_>) {
        let unforwarded = self.reports.take_unforwarded();
        if unforwarded.is_empty() {
            return;
        }
        self.last_flood = (now.at, unforwarded.len() as u32);
        for (name, peer) in self.peers.iter_mut().filter(|(_, peer)| peer.up) {
            let is_for_peer = |(report, from): &(Arc<Report>, Vec<NodeName>)| {
                let is_own = report.origin.name == self.me.name;
                (peer.gets_all_updates || is_own) && !from.contains(name) && report.origin != peer.identity
            };
            let updates: Vec<_> =
                unforwarded.iter().filter(|updates| is_for_peer(updates)).map(|(report, _)| report.clone()).collect();
            for chunk in updates.chunks(reports::REPORTS_PER_MESSAGE) {
                out.push(Effect::send(name, Payload::Reports(chunk.to_vec())));
            }
            // A node outside the view needs the view to interpret the reports that refer to it.
            let needs_view = |view: &&Arc<ViewRecord>| !peer.has_view && !view.contains(&peer.identity);
            if let Some(view) = self.current.as_ref().filter(needs_view)
                && updates.iter().any(|report| report.view.as_ref() == Some(&view.id))
            {
                peer.has_view = true;
                out.push(Effect::send(name, Payload::Views([view.clone()].into())));
            }
        }
    }

    /// Whether a peer must receive all updates. Members that watch each other forward updates to all others, so other
    /// links need not. A node outside the view must receive everything.
    pub(super) fn needs_all_updates(&self, peer: &Identity) -> bool {
        self.current.as_ref().is_none_or(|view| !view.contains(peer)) || self.watches(&peer.name)
    }

    /// Recomputes the neighbours that receive all updates. New neighbours exchange summaries.
    pub(super) fn update_flood_peers(&mut self, out: Out<'_>) {
        let needs_all = |peer: &Peer| self.needs_all_updates(&peer.identity);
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
                Peer { gets_all_updates: node.needs_all_updates(&other), ..Peer::new(other, true) },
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
