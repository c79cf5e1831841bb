//! Requests to other nodes, mostly to the leader of the log. No request is answered twice.

use alloc::{collections::BTreeMap, vec::Vec};

use super::{
    Quorum,
    effect::{DeliveryError, Effect, Out},
};
use crate::{types::NodeName, wire::Payload};

/// Maximum number of open requests (L1).
const MAX_PENDING: usize = 1024;

/// Requests that wait for their answers.
#[derive(Clone, Hash, Debug, Default)]
pub struct Requests {
    /// By number: the id of the caller, and the receiver.
    pending: BTreeMap<u64, (u64, NodeName)>,
}

impl Requests {
    /// Handles the answer to a request.
    pub fn on_response(&mut self, from: &NodeName, number: u64, body: Vec<u8>, out: Out<'_>) {
        if self.pending.get(&number).is_some_and(|(_, to)| to == from)
            && let Some((caller_id, _)) = self.pending.remove(&number)
        {
            out.push(Effect::Response { caller_id, result: Ok(body) });
        }
    }

    /// Fails a request because there is no link to its receiver. The request is not retried.
    pub fn on_unsent(&mut self, number: u64, out: Out<'_>) {
        if let Some((caller_id, _)) = self.pending.remove(&number) {
            out.push(Effect::Response { caller_id, result: Err(DeliveryError::Unsent) });
        }
    }

    /// Fails the requests on a link that went down. They may or may not have taken effect.
    pub fn on_link_down(&mut self, peer: &NodeName, out: Out<'_>) {
        let lost = self.pending.values().filter(|(_, to)| to == peer);
        out.extend(
            lost.map(|(caller_id, _)| Effect::Response { caller_id: *caller_id, result: Err(DeliveryError::Lost) }),
        );
        self.pending.retain(|_, (_, to)| to != peer);
    }
}

impl Quorum {
    /// Sends a request to the node `to`, or without it to the leader.
    pub fn send_request(&mut self, caller_id: u64, to: Option<NodeName>, body: Vec<u8>, out: Out<'_>) {
        let peer = to.or_else(|| self.leader()).filter(|name| *name != self.me.name);
        match peer.filter(|_| self.requests.pending.len() < MAX_PENDING) {
            Some(peer) => {
                let number = self.next_number();
                self.requests.pending.insert(number, (caller_id, peer.clone()));
                out.push(Effect::Send { peer, payload: Payload::Request { number, body } });
            }
            None => out.push(Effect::Response { caller_id, result: Err(DeliveryError::Unsent) }),
        }
    }

    /// Sends an answer back to the requester.
    pub fn send_response(&self, to: NodeName, number: u64, body: Vec<u8>, out: Out<'_>) {
        out.push(Effect::Send { peer: to, payload: Payload::Answer { number, body } });
    }

    /// The leader of the log, if known: a member of the view.
    #[must_use]
    pub fn leader(&self) -> Option<NodeName> {
        if self.state.leading {
            return Some(self.me.name.clone());
        }
        let reported = self.state.leader.and_then(|id| self.name_of(&id));
        let primary = self.right.grant().map(|grant| &grant.primary).filter(|primary| self.is_member(primary));
        reported.or_else(|| primary.map(|primary| primary.name.clone()))
    }
}

#[cfg(test)]
mod tests {
    use alloc::{vec, vec::Vec};

    use super::{DeliveryError, Effect, Requests};
    use crate::types::NodeName;

    #[test]
    fn unsent_request_fails_once() {
        let leader = NodeName::new("n1").expect("a name");
        let mut requests = Requests::default();
        requests.pending.insert(7, (70, leader.clone()));
        requests.pending.insert(8, (80, leader.clone()));
        let mut out = Vec::new();
        requests.on_unsent(7, &mut out);
        requests.on_unsent(7, &mut out);
        assert_eq!(out, vec![Effect::Response { caller_id: 70, result: Err(DeliveryError::Unsent) }]);
        out.clear();
        requests.on_link_down(&leader, &mut out);
        assert_eq!(out, vec![Effect::Response { caller_id: 80, result: Err(DeliveryError::Lost) }]);
    }
}
