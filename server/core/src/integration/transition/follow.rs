//! The member's side of a view transition, which another node leads.

use alloc::{collections::BTreeSet, sync::Arc, vec::Vec};

use super::{FollowerState, Settling, Stage, history::send_history};
use crate::{
    integration::{Effect, Integration, causes, effect::Out},
    types::{Duration, Identity, Member, NodeName, Now, ViewId, ViewRecord},
    wire::{Payload, Proposal, ProposalDiff, RejectReason},
};

impl Integration {
    /// Handles a proposal that comes as a difference, or asks for the whole one.
    pub(in crate::integration) fn on_prepare_diff(
        &mut self,
        now: Now,
        from: &Identity,
        diff: &ProposalDiff,
        out: Out<'_>,
    ) {
        match self.history.get(&diff.base).and_then(|base| diff.apply(base)) {
            Some(proposal) => self.on_prepare(now, from, Arc::new(proposal), out),
            None => self.reject(&from.name, diff.id.clone(), RejectReason::UnknownBase, out),
        }
    }

    /// Handles a controller's proposal.
    pub(in crate::integration) fn on_prepare(
        &mut self,
        now: Now,
        from: &Identity,
        proposal: Arc<Proposal>,
        out: Out<'_>,
    ) {
        // A proposal comes twice when the link was renewed. The promise may have been lost then, so send it again.
        match &self.stage {
            Stage::Promised(following) if following.proposal.id == proposal.id => {
                return self.send_promise(&from.name, proposal.id.clone(), out);
            }
            Stage::Promising(following, _) if following.proposal.id == proposal.id => return,
            _ => {}
        }
        // The sender works as a controller, so it may lead again.
        self.skipped.remove(&from.name);
        if let Some(reason) = self.reject_reason(from, &proposal) {
            return self.reject(&from.name, proposal.id.clone(), reason, out);
        }
        let mut settling = match &self.stage {
            Stage::Settling(settling) => settling.clone(),
            stage => stage.current_proposal().map_or_else(|| Settling::new(now), |(_, settling)| settling.clone()),
        };
        if self.is_large() && self.stage.is_under_way() {
            settling.abandon();
        }
        let causes = self.causes();
        self.leave_view(Some(from.name.clone()), causes::summary(&causes), out);
        let write = self.promise(proposal.id.incarnation, out);
        // In a large cluster the reports take a while, so the maps differ. Only the controller judges the others there.
        let in_map = |member: &&Member| {
            (!self.is_large() || member.identity == *from)
                && self.map.get(&member.identity.name) == Some(&member.identity)
        };
        let expected = proposal.members.iter().filter(in_map).map(|member| member.identity.name.clone()).collect();
        let deadline = now.at + self.phase_timeout(&settling) * 3 / 2;
        let following = FollowerState { proposal, expected, deadline, settling, learned: Vec::new() };
        self.stage = Stage::Promising(following, write);
        self.arm(deadline, out);
    }

    /// Returns the reason to reject a proposal, if any.
    pub(in crate::integration) fn reject_reason(&self, from: &Identity, proposal: &Proposal) -> Option<RejectReason> {
        if self.leaving {
            return Some(RejectReason::Leaving);
        }
        if proposal.id.controller != from.name || !proposal.members.iter().any(|member| member.identity == self.me) {
            return Some(RejectReason::NotMember);
        }
        if proposal.id.incarnation <= self.promised {
            return Some(RejectReason::Promised);
        }
        let topology = self.topology();
        let rank = |name| self.reports.roster().number(name).map(|number| topology.rank(number));
        let better = self.candidate().filter(|candidate| match (rank(candidate), rank(&from.name)) {
            (Some(candidate), Some(from)) => candidate < from,
            (candidate, _) => candidate.is_some(),
        });
        better.map(|_| RejectReason::Outranked)
    }

    pub(in crate::integration) fn reject(&self, to: &NodeName, id: ViewId, reason: RejectReason, out: Out<'_>) {
        out.push(Effect::send(to, Payload::Reject { id, reason, promised: self.promised }));
    }

    pub(in crate::integration) fn send_promise(&self, to: &NodeName, id: ViewId, out: Out<'_>) {
        out.push(Effect::send(to, Payload::Promise { id, head: self.view_id() }));
    }

    /// Sends the controller the views that it lacks, among those that precede the view that this node reported.
    pub(in crate::integration) fn on_fetch(&self, from: &NodeName, id: ViewId, known: &[ViewId], out: Out<'_>) {
        if !matches!(&self.stage, Stage::Promised(following) if following.proposal.id == id) {
            return self.reject(from, id, RejectReason::Promised, out);
        }
        let known: BTreeSet<&ViewId> = known.iter().collect();
        let missing: Vec<_> = self.history.iter().filter(|view| !known.contains(&view.id)).cloned().collect();
        send_history(from, &id, missing, out);
    }

    /// Handles a commit, the second phase, at a member.
    pub(in crate::integration) fn on_commit(
        &mut self,
        now: Now,
        from: &NodeName,
        view: &Arc<ViewRecord>,
        out: Out<'_>,
    ) {
        if self.in_view && self.current.as_ref().is_some_and(|current| current.id == view.id) {
            // The link was renewed, and the answer may have been lost with the old link, so send it again.
            return out.push(Effect::send(from, Payload::Installed { id: view.id.clone() }));
        }
        let Stage::Promised(following) = &mut self.stage else {
            return self.reject(from, view.id.clone(), RejectReason::Promised, out);
        };
        if following.proposal.id != view.id || following.proposal.id.controller != *from {
            return self.reject(from, view.id.clone(), RejectReason::Promised, out);
        }
        let learned = core::mem::take(&mut following.learned);
        let mut following = following.clone();
        following.deadline = now.at + self.phase_timeout(&following.settling);
        let with_members = || Arc::new(ViewRecord { members: following.proposal.members.clone(), ..(**view).clone() });
        let view = &if view.members.is_empty() { with_members() } else { view.clone() };
        self.merge_history(learned, out);
        self.install(now, view, out);
        let deadline = following.deadline;
        self.stage = Stage::Installed(following);
        self.arm(deadline, out);
        out.push(Effect::send(from, Payload::Installed { id: view.id.clone() }));
    }

    /// Handles the controller's message that every member has installed the view.
    pub(in crate::integration) fn on_stable(
        &mut self,
        now: Now,
        from: &NodeName,
        id: &ViewId,
        install: Duration,
        out: Out<'_>,
    ) {
        let Some(current) = &self.current else { return };
        if current.id == *id && self.in_view && !self.stable && id.controller == *from {
            self.become_stable(now, id.clone(), Some(install), out);
            self.arm_batch(now, out);
        }
    }
}
