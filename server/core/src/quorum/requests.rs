//! Requests to other nodes, mostly to the leader of the log. No request is answered twice.

use alloc::{collections::BTreeMap, vec::Vec};

use super::{
    Quorum,
    effect::{Effect, Out, Unanswered},
};
use crate::{types::NodeName, wire::Payload};

/// Maximum number of open requests (L1).
const LIMIT: usize = 1024;

/// Requests that wait for their answers.
#[derive(Clone, Hash, Debug, Default)]
pub struct Requests {
    /// By number: the id of the caller, and the receiver.
    waiting: BTreeMap<u64, (u64, NodeName)>,
}

impl Requests {
    /// Handles the answer to a request.
    pub fn on_answer(&mut self, from: &NodeName, number: u64, body: Vec<u8>, out: Out<'_>) {
        if self.waiting.get(&number).is_some_and(|(_, to)| to == from)
            && let Some((ticket, _)) = self.waiting.remove(&number)
        {
            out.push(Effect::Answered { ticket, answer: Ok(body) });
        }
    }

    /// Fails a request because there is no link to its receiver. The request is not retried.
    pub fn on_unsent(&mut self, number: u64, out: Out<'_>) {
        if let Some((ticket, _)) = self.waiting.remove(&number) {
            out.push(Effect::Answered { ticket, answer: Err(Unanswered::Unsent) });
        }
    }

    /// Fails the requests on a link that went down. They may or may not have taken effect.
    pub fn on_link_down(&mut self, peer: &NodeName, out: Out<'_>) {
        let lost = self.waiting.values().filter(|(_, to)| to == peer);
        out.extend(lost.map(|(ticket, _)| Effect::Answered { ticket: *ticket, answer: Err(Unanswered::Lost) }));
        self.waiting.retain(|_, (_, to)| to != peer);
    }
}

impl Quorum {
    /// Sends a request to a node, or to the leader.
    pub fn ask(&mut self, ticket: u64, to: Option<NodeName>, body: Vec<u8>, out: Out<'_>) {
        let peer = to.or_else(|| self.leader()).filter(|name| *name != self.me.name);
        match peer.filter(|_| self.requests.waiting.len() < LIMIT) {
            Some(peer) => {
                let number = self.next_number();
                self.requests.waiting.insert(number, (ticket, peer.clone()));
                out.push(Effect::Send { peer, payload: Payload::Request { number, body } });
            }
            None => out.push(Effect::Answered { ticket, answer: Err(Unanswered::Unsent) }),
        }
    }

    /// Sends an answer back to the requester.
    pub fn answer(&self, to: NodeName, number: u64, body: Vec<u8>, out: Out<'_>) {
        out.push(Effect::Send { peer: to, payload: Payload::Answer { number, body } });
    }

    /// The leader of the log, if known: a member of the view.
    #[must_use]
    pub fn leader(&self) -> Option<NodeName> {
        if self.state.leading {
            return Some(self.me.name.clone());
        }
        let told = self.state.leader.and_then(|id| self.name_of(&id));
        let primary = self.right.grant().map(|grant| &grant.primary).filter(|primary| self.is_member(primary));
        told.or_else(|| primary.map(|primary| primary.name.clone()))
    }
}

#[cfg(test)]
mod tests {
    use alloc::{vec, vec::Vec};

    use super::{Effect, Requests, Unanswered};
    use crate::types::NodeName;

    #[test]
    fn what_was_not_sent_is_said_to_be_so_once() {
        let leader = NodeName::new("n1").expect("a name");
        let mut requests = Requests::default();
        requests.waiting.insert(7, (70, leader.clone()));
        requests.waiting.insert(8, (80, leader.clone()));
        let mut out = Vec::new();
        requests.on_unsent(7, &mut out);
        requests.on_unsent(7, &mut out);
        assert_eq!(out, vec![Effect::Answered { ticket: 70, answer: Err(Unanswered::Unsent) }]);
        out.clear();
        requests.on_link_down(&leader, &mut out);
        assert_eq!(out, vec![Effect::Answered { ticket: 80, answer: Err(Unanswered::Lost) }]);
    }
}
