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
    reports::{self, Taken},
};
use crate::{
    types::{Identity, NodeName, Now, ViewId, ViewRecord},
    wire::{Payload, Report, Stamp},
};

/// Maximum number of other nodes' views that are stored to interpret their reports (L1).
const FOREIGN_VIEWS: usize = 256;

impl Integration {
    /// Builds a summary of this node's view and known reports.
    pub(super) fn summary(&self, ask: bool) -> Payload {
        Payload::Summary { view: self.view_id(), stamps: self.reports.stamps(), ask }
    }

    /// Handles a peer's summary. Sends the peer the reports that it lacks, and the views to which they refer.
    pub(super) fn on_summary(&self, from: &NodeName, view: Option<&ViewId>, stamps: &[Stamp], ask: bool, out: Out<'_>) {
        let mut send = |payload: Payload| out.push(Effect::send(from, payload));
        let news = self.reports.newer_than(stamps);
        for reports in news.chunks(reports::CHUNK) {
            send(Payload::Reports(reports.to_vec()));
        }
        let spoken_of: BTreeSet<&ViewId> = news.iter().filter_map(|report| report.view.as_ref()).collect();
        let foreign = spoken_of.into_iter().filter_map(|id| self.foreign.get(id));
        let current = self.current.iter().filter(|current| view != Some(&current.id));
        for view in foreign.chain(current) {
            send(Payload::Views([view.clone()].into()));
        }
        if ask {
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
            match self.reports.take(report, Some(from)) {
                Taken::Old => {}
                Taken::Full => out.push(Effect::LimitReached { what: "max_nodes", limit: self.reports.len() }),
                Taken::News { before } => {
                    let name = origin.name.clone();
                    self.note_silences(now, before.as_deref(), &name);
                    self.unconnected.remove(&name);
                    let known = self.peers.get(&name).is_some_and(|peer| peer.up);
                    if !known && before.is_none_or(|before| before.origin != origin) {
                        out.push(Effect::Nudge { peer: name.clone() });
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
                || self.foreign.contains_key(&view.id);
            let spoken_of = self.reports.iter().any(|report| report.view.as_ref() == Some(&view.id));
            if known || !spoken_of {
                continue;
            }
            for member in &view.members {
                self.reports.enter(&member.identity.name);
            }
            self.foreign.insert(view.id.clone(), view.clone());
            self.foreign_news += 1;
            for (name, peer) in &self.peers {
                if peer.up && peer.close && name != from {
                    out.push(Effect::send(name, Payload::Views([view.clone()].into())));
                }
            }
            self.arm_batch(now, out);
        }
        self.foreign.retain(|id, _| self.reports.iter().any(|report| report.view.as_ref() == Some(id)));
        while self.foreign.len() > FOREIGN_VIEWS {
            self.foreign.pop_first();
        }
    }

    /// Passes on new reports and views.
    pub(super) fn flood(&mut self, now: Now, out: Out<'_>) {
        let fresh = self.reports.drain_fresh();
        if fresh.is_empty() {
            return;
        }
        self.flooded = (now.at, fresh.len() as u32);
        for (name, peer) in self.peers.iter_mut().filter(|(_, peer)| peer.up) {
            let theirs = |(report, from): &(Arc<Report>, Vec<NodeName>)| {
                let is_mine = report.origin.name == self.me.name;
                (peer.close || is_mine) && !from.contains(name) && report.origin != peer.identity
            };
            let news: Vec<_> = fresh.iter().filter(|news| theirs(news)).map(|(report, _)| report.clone()).collect();
            for chunk in news.chunks(reports::CHUNK) {
                out.push(Effect::send(name, Payload::Reports(chunk.to_vec())));
            }
            // A node outside the view needs the view to interpret the reports that refer to it.
            let strange = |view: &&Arc<ViewRecord>| !peer.told && !view.contains(&peer.identity);
            if let Some(view) = self.current.as_ref().filter(strange)
                && news.iter().any(|report| report.view.as_ref() == Some(&view.id))
            {
                peer.told = true;
                out.push(Effect::send(name, Payload::Views([view.clone()].into())));
            }
        }
    }

    /// Whether a peer must receive all updates. Members that watch each other forward updates to all others, so other
    /// links need not. A node outside the view must receive everything.
    pub(super) fn is_close(&self, peer: &Identity) -> bool {
        self.current.as_ref().is_none_or(|view| !view.contains(peer)) || self.watches(&peer.name)
    }

    /// Recomputes the neighbours that receive all updates. New neighbours exchange summaries.
    pub(super) fn draw_close(&mut self, out: Out<'_>) {
        let close = |peer: &Peer| self.is_close(&peer.identity);
        let changed = |(_, peer): &(&NodeName, &Peer)| peer.up && close(peer) != peer.close;
        let changed: Vec<NodeName> = self.peers.iter().filter(changed).map(|(name, _)| name.clone()).collect();
        for name in changed {
            let Some(peer) = self.peers.get_mut(&name) else { continue };
            peer.close = !peer.close;
            if peer.close {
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
        integration::overlay::{Overlay, WATCHED},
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
            node.peers.insert(other.name.clone(), Peer { close: node.is_close(&other), ..Peer::new(other, true) });
        }
        node
    }

    /// Installs a view of the first `members` nodes. Returns the nodes that the node asks for summaries.
    fn install(node: &mut Integration, members: usize) -> Vec<NodeName> {
        let id = ViewId { incarnation: Incarnation(members as u64), controller: identity(0).name };
        let member = |identity| Member { identity, since: Incarnation(1) };
        let view = ViewRecord::plain(id, (0..members).map(identity).map(member).collect(), vec![]);
        for member in &view.members {
            node.reports.enter(&member.identity.name);
        }
        node.overlay = Overlay::of_view(node.reports.roster(), &view);
        node.current = Some(Arc::new(view));
        let mut out = Vec::new();
        node.draw_close(&mut out);
        let asked = |effect| match effect {
            Effect::Send { peer, payload: Payload::Summary { ask: true, .. } } => peer,
            other => panic!("{other:?}"),
        };
        out.into_iter().map(asked).collect()
    }

    fn close(node: &Integration) -> BTreeSet<NodeName> {
        node.peers.iter().filter(|(_, peer)| peer.close).map(|(name, _)| name.clone()).collect()
    }

    #[test]
    fn v8_who_has_links_to_everybody_passes_news_on_to_a_few() {
        let mut node = node(40);
        assert_eq!(close(&node).len(), 40, "while it forms, to all");
        assert!(install(&mut node, 36).is_empty());
        let strangers: BTreeSet<_> = (36..=40).map(|number| identity(number).name).collect();
        let close = close(&node);
        assert!(close.is_superset(&strangers), "who is not in the view has to learn what is known");
        assert!(close.len() <= WATCHED + strangers.len(), "{close:?}");
    }

    #[test]
    fn v5_who_comes_to_be_close_is_asked_what_it_knows() {
        let mut node = node(35);
        install(&mut node, 36);
        let before = close(&node);
        let asked: BTreeSet<_> = install(&mut node, 12).into_iter().collect();
        assert!(!asked.is_empty());
        assert_eq!(asked, close(&node).difference(&before).cloned().collect());
    }

    #[test]
    fn v5_who_is_asked_sends_what_the_other_lacks_and_says_what_it_knows() {
        let mut node = node(1);
        node.refresh_report(Now { at: Instant::ZERO, wall: WallTime(0) });
        let mut out = Vec::new();
        node.on_summary(&identity(1).name, None, &[], true, &mut out);
        let payloads: Vec<_> = out
            .iter()
            .map(|effect| match effect {
                Effect::Send { payload: Payload::Reports(reports), .. } => format!("{} report", reports.len()),
                Effect::Send { payload: Payload::Summary { stamps, ask, .. }, .. } => {
                    format!("knows {}, asks {ask}", stamps.len())
                }
                other => format!("{other:?}"),
            })
            .collect();
        assert_eq!(payloads, ["1 report", "knows 1, asks false"]);
    }
}
