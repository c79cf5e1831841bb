//! The controller's side of a view transition, which this node leads.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    sync::Arc,
    vec::Vec,
};

use super::{ControllerState, Phase, Settling, Stage, history::send_history};
use crate::{
    integration::{Effect, Integration, causes, effect::Out, map::Topology, timing::MAX_DOUBLINGS},
    types::{Duration, Incarnation, Instant, Member, MemberDetails, Members, NodeName, Now, ViewId, ViewRecord},
    wire::{Payload, Proposal, ProposalDiff, RejectReason},
};

impl Integration {
    /// Starts to lead a transition. The controller makes its own promise first, like all members.
    pub(in crate::integration) fn start_leading(&mut self, now: Now, out: Out<'_>) {
        let Stage::Settling(settling) = &self.stage else { return };
        let settling = Settling { attempts: settling.attempts + 1, lead_deadline: None, ..settling.clone() };
        let id = ViewId { incarnation: self.promised.next(), controller: self.me.name.clone() };
        let topology = self.topology();
        let member = |name| self.next_member(&topology, name, id.incarnation);
        let members = self.ranking.iter().filter_map(member).collect();
        let causes = self.causes();
        let proposal = Arc::new(Proposal { id: id.clone(), members });
        self.leave_view(Some(self.me.name.clone()), causes::summary(&causes), out);
        let write = self.promise(id.incarnation, out);
        let deadline = now.at + self.phase_timeout(&settling);
        self.stage = Stage::Leading(ControllerState {
            proposal,
            settling,
            started: now.at,
            deadline,
            causes,
            heads: BTreeMap::new(),
            learned: Vec::new(),
            phase: Phase::Promising(write),
        });
        self.arm(deadline, out);
    }

    /// Sends a proposal to its members. In a large cluster, those of the present view get only the difference.
    pub(super) fn send_proposal(&self, proposal: &Arc<Proposal>, out: Out<'_>) {
        let base = self.current.as_ref().filter(|_| self.is_large());
        let diff = base.map(|base| (base, Arc::new(ProposalDiff::between(base, proposal))));
        for member in proposal.members.iter().filter(|member| member.identity != self.me) {
            let payload = match &diff {
                Some((base, diff)) if base.contains(&member.identity) => Payload::PrepareDiff(diff.clone()),
                _ => Payload::Prepare(proposal.clone()),
            };
            out.push(Effect::send(&member.identity.name, payload));
        }
    }

    /// Returns the deadline of a phase that this node begins now as the controller.
    fn phase_deadline(&self, now: Now) -> Instant {
        let settling = self.stage.current_proposal().map(|(_, settling)| settling);
        now.at + settling.map(|settling| self.phase_timeout(settling)).unwrap_or_default()
    }

    /// Converts a member of the map to a member of the next view.
    fn next_member(&self, topology: &Topology<'_>, name: &NodeName, next: Incarnation) -> Option<Member> {
        let identity = self.map.get(name)?.clone();
        let number = self.reports.roster().number(name);
        let since = number.and_then(|number| topology.rank(number).since()).unwrap_or(next);
        let details = self.reports.get(name).map(|report| MemberDetails {
            labels: report.profile.labels.clone(),
            api_address: report.profile.api_address.clone(),
        });
        Some(Member { identity, since, details: Arc::new(details.unwrap_or_default()) })
    }

    /// Handles a member's promise, which names the view that the member had.
    pub(in crate::integration) fn on_promise(
        &mut self,
        now: Now,
        from: &NodeName,
        id: &ViewId,
        head: Option<ViewId>,
        out: Out<'_>,
    ) {
        let deadline = self.phase_deadline(now);
        let Stage::Leading(lead) = &mut self.stage else { return };
        let is_member = lead.proposal.members.get(from).is_some();
        if lead.proposal.id != *id || !matches!(lead.phase, Phase::Preparing) || !is_member {
            return;
        }
        lead.heads.insert(from.clone(), head);
        if lead.heads.len() < lead.proposal.members.len() {
            return;
        }
        let mut unknown: BTreeMap<ViewId, NodeName> = BTreeMap::new();
        for (name, head) in &lead.heads {
            if let Some(head) = head.as_ref().filter(|head| !self.history.is_known_or_dropped(head)) {
                unknown.insert(head.clone(), name.clone());
            }
        }
        let holders: BTreeSet<NodeName> = unknown.into_values().collect();
        lead.deadline = deadline;
        lead.phase = Phase::Fetching(holders.clone());
        self.arm(deadline, out);
        for peer in &holders {
            self.send_fetch(peer, id.clone(), out);
        }
        if holders.is_empty() {
            self.commit(now, out);
        }
    }

    pub(in crate::integration) fn send_fetch(&self, peer: &NodeName, id: ViewId, out: Out<'_>) {
        let known = self.history.iter().map(|view| view.id.clone()).collect();
        out.push(Effect::send(peer, Payload::FetchHistory { id, known }));
    }

    /// Commits the view, once all members have promised and all earlier views are known.
    pub(in crate::integration) fn commit(&mut self, now: Now, out: Out<'_>) {
        let deadline = self.phase_deadline(now);
        let Stage::Leading(lead) = &mut self.stage else { return };
        let learned = core::mem::take(&mut lead.learned);
        let (proposal, heads, settling) = (lead.proposal.clone(), lead.heads.clone(), lead.settling.clone());
        let parents: BTreeSet<ViewId> = heads.values().flatten().cloned().collect();
        let view = Arc::new(ViewRecord {
            id: proposal.id.clone(),
            members: proposal.members.clone(),
            parents: parents.into_iter().collect(),
            causes: lead.causes.clone(),
            committed: now.wall,
            settle: lead.started.since(settling.started),
            prepare: now.at.since(lead.started),
            attempts: settling.attempts,
        });
        let others = proposal.members.iter().map(|member| &member.identity).filter(|identity| **identity != self.me);
        let waiting: BTreeSet<NodeName> = others.map(|identity| identity.name.clone()).collect();
        lead.deadline = deadline;
        lead.phase = Phase::Committing { view: view.clone(), waiting: waiting.clone(), since: now.at };
        self.arm(deadline, out);
        self.merge_history(learned, out);
        let mut missing: BTreeMap<&Option<ViewId>, Vec<Arc<ViewRecord>>> = BTreeMap::new();
        let without_members = || Arc::new(ViewRecord { members: Members::default(), ..(*view).clone() });
        let commit = if self.is_large() { without_members() } else { view.clone() };
        for name in &waiting {
            let Some(head) = heads.get(name) else { continue };
            let views = missing.entry(head).or_insert_with(|| self.history.missing_from(head.as_ref()));
            if !views.is_empty() {
                send_history(name, &view.id, views.clone(), out);
            }
            out.push(Effect::send(name, Payload::Commit(commit.clone())));
        }
        self.install(now, &view, out);
        self.check_stable(now, out);
    }

    /// Handles a member's confirmation that it has installed the view.
    pub(in crate::integration) fn on_installed(&mut self, now: Now, from: &NodeName, id: &ViewId, out: Out<'_>) {
        let Stage::Leading(lead) = &mut self.stage else { return };
        let Phase::Committing { waiting, .. } = &mut lead.phase else { return };
        if lead.proposal.id == *id && waiting.remove(from) {
            self.check_stable(now, out);
        }
    }

    /// Declares the view stable once all members have installed it.
    pub(in crate::integration) fn check_stable(&mut self, now: Now, out: Out<'_>) {
        let Stage::Leading(lead) = &self.stage else { return };
        let Phase::Committing { view, waiting, since } = &lead.phase else { return };
        if !waiting.is_empty() {
            return;
        }
        let (view, install) = (view.clone(), now.at.since(*since));
        for member in view.members.iter().filter(|member| member.identity != self.me) {
            out.push(Effect::send(&member.identity.name, Payload::Stable { id: view.id.clone(), install }));
        }
        for report in self.reports.iter().filter(|report| report.leaving) {
            out.push(Effect::send(&report.origin.name, Payload::Farewell { id: view.id.clone() }));
        }
        self.become_stable(now, view.id.clone(), Some(install), out);
        self.arm_batch(now, out);
    }

    /// Handles a member's rejection of the proposal.
    pub(in crate::integration) fn on_reject(
        &mut self,
        now: Now,
        from: &NodeName,
        id: &ViewId,
        reason: RejectReason,
        promised: Incarnation,
        out: Out<'_>,
    ) {
        let Stage::Leading(lead) = &self.stage else { return };
        if lead.proposal.id != *id {
            return;
        }
        let message = match reason {
            RejectReason::UnknownBase => return out.push(Effect::send(from, Payload::Prepare(lead.proposal.clone()))),
            RejectReason::Promised => format!("{from} has promised a higher view, or stopped waiting"),
            RejectReason::Outranked => format!("{from} prefers another controller"),
            RejectReason::NotMember => format!("{from} restarted"),
            RejectReason::Leaving => format!("{from} is leaving"),
        };
        self.promised = self.promised.max(promised);
        // The member answers, so it may lead again.
        self.skipped.remove(from);
        self.abort(now, message, out);
    }

    /// Handles the timeout of a phase. Members without an answer are reported, and excluded for a while.
    pub(in crate::integration) fn on_phase_timeout(&mut self, now: Now, out: Out<'_>) {
        let Stage::Leading(lead) = &self.stage else { return };
        let deadline = lead.deadline;
        if now.at < deadline {
            return self.arm(deadline, out);
        }
        let names = lead.proposal.members.iter().map(|member| &member.identity.name);
        let silent: Vec<NodeName> = match &lead.phase {
            Phase::Promising(_) => return self.abort_on_slow_disk(now, deadline, out),
            Phase::Preparing => names.filter(|name| !lead.heads.contains_key(*name)).cloned().collect(),
            Phase::Fetching(holders) => holders.iter().cloned().collect(),
            Phase::Committing { waiting, .. } => waiting.iter().cloned().collect(),
        };
        let list: Vec<&str> = silent.iter().map(NodeName::as_str).collect();
        let reason = format!("no answer in time from {}", list.join(", "));
        // When many are late, they probably share the cause. Longer timeouts come first then.
        let are_many = self.is_large() && silent.len() > (lead.proposal.members.len() / 10).max(2);
        let may_wait_longer = are_many && lead.settling.abandoned < MAX_DOUBLINGS;
        if self.is_in_time(now, deadline) && !may_wait_longer {
            self.unresponsive.extend(silent.into_iter().map(|name| (name, now.at)));
        }
        self.abort(now, reason, out);
    }

    /// Resends the messages of the transition when a link comes up, since the earlier link may have lost them.
    pub(in crate::integration) fn resend_transition(&self, peer: &NodeName, out: Out<'_>) {
        let Stage::Leading(lead) = &self.stage else {
            let stable_view = self.stable.then_some(self.current.as_ref()).flatten();
            if let Some(view) =
                stable_view.filter(|view| view.id.controller == self.me.name && view.member(peer).is_some())
            {
                out.push(Effect::send(peer, Payload::Stable { id: view.id.clone(), install: Duration::ZERO }));
            }
            return;
        };
        let is_member = lead.proposal.members.get(peer).is_some();
        match &lead.phase {
            Phase::Preparing if is_member && !lead.heads.contains_key(peer) => {
                out.push(Effect::send(peer, Payload::Prepare(lead.proposal.clone())));
            }
            Phase::Fetching(holders) if holders.contains(peer) => self.send_fetch(peer, lead.proposal.id.clone(), out),
            Phase::Committing { view, waiting, .. } if waiting.contains(peer) => {
                let head = lead.heads.get(peer).cloned().flatten();
                let mut views = self.history.missing_from(head.as_ref());
                views.retain(|known| known.id != view.id);
                send_history(peer, &view.id, views, out);
                out.push(Effect::send(peer, Payload::Commit(view.clone())));
            }
            _ => {}
        }
    }
}
