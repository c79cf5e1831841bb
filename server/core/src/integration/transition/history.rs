//! Transfers earlier views, before a commit, to the members that lack them (V4).

use alloc::{sync::Arc, vec::Vec};

use super::{ControllerState, Phase, Stage};
use crate::{
    integration::{Effect, Integration, effect::Out},
    types::{NodeName, Now, ViewId, ViewRecord},
    wire::Payload,
};

/// Maximum number of views in one message, and of members listed in them.
const MESSAGE_LIMITS: (usize, usize) = (64, 2_000);
/// Maximum number of views that a controller may send ahead of a commit (L1).
const MAX_LEARNED_VIEWS: usize = 8_192;

impl Integration {
    /// Handles earlier views that were fetched, or sent ahead of a commit. Buffers them until the view is installed.
    pub(in crate::integration) fn on_history(
        &mut self,
        now: Now,
        from: &NodeName,
        id: &ViewId,
        views: Vec<Arc<ViewRecord>>,
        last: bool,
        out: Out<'_>,
    ) {
        match &mut self.stage {
            Stage::Promised(following) if following.proposal.id == *id && id.controller == *from => {
                extend_bounded(&mut following.learned, views);
            }
            Stage::Leading(ControllerState { phase: Phase::Fetching(holders), learned, proposal, .. })
                if proposal.id == *id && holders.contains(from) =>
            {
                extend_bounded(learned, views);
                if last && holders.remove(from) && holders.is_empty() {
                    self.commit(now, out);
                }
            }
            _ => {}
        }
    }

    /// Adds the views that this node did not know, oldest first, each once (V4).
    pub(in crate::integration) fn merge_history(&mut self, mut views: Vec<Arc<ViewRecord>>, out: Out<'_>) {
        views.sort_by(|a, b| a.id.cmp(&b.id));
        for view in views {
            if self.history.insert(view.clone()) {
                out.push(Effect::View { view, installed: false });
            }
        }
    }
}

fn extend_bounded(learned: &mut Vec<Arc<ViewRecord>>, views: Vec<Arc<ViewRecord>>) {
    let room = MAX_LEARNED_VIEWS.saturating_sub(learned.len());
    learned.extend(views.into_iter().take(room));
}

/// Splits views into the contents of messages of bounded size.
pub fn chunk_views(views: Vec<Arc<ViewRecord>>) -> Vec<Vec<Arc<ViewRecord>>> {
    let (mut chunks, mut members) = (Vec::<Vec<_>>::new(), 0);
    for view in views {
        members += view.members.len();
        match chunks.last_mut().filter(|chunk| chunk.len() < MESSAGE_LIMITS.0 && members <= MESSAGE_LIMITS.1) {
            Some(chunk) => chunk.push(view),
            None => {
                members = view.members.len();
                chunks.push(Vec::from([view]));
            }
        }
    }
    chunks
}

/// Sends earlier views, and marks the last message.
pub(super) fn send_history(to: &NodeName, id: &ViewId, views: Vec<Arc<ViewRecord>>, out: Out<'_>) {
    let mut chunks = chunk_views(views);
    let last = chunks.pop().unwrap_or_default();
    let messages = chunks.into_iter().map(|views| (views, false)).chain([(last, true)]);
    out.extend(messages.map(|(views, last)| Effect::send(to, Payload::History { id: id.clone(), views, last })));
}
