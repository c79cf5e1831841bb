//! Recognises peers of 0.2.0 and 0.3.0 by their first bytes, and tells the operator what to do. They speak no gRPC.

use std::time::Duration;

use quorate_agent_host::problems::Subject;

use super::{connector::CallError, shared::Shared};

/// The first bytes of such a peer when it asks for a channel.
pub(super) const GREETING: [u8; 6] = *b"\0\0\0\x02\x0a\0";
/// The first bytes of its response to HTTP/2: empty SETTINGS, and the length of a GOAWAY with its text.
pub(super) const RESPONSE_TO_HTTP2: [u8; 12] = *b"\0\0\0\x04\0\0\0\0\0\0\0\x3a";
/// The response to the greeting: the channel is open, and a `Refuse` frame, whose text such a peer shows as its problem.
pub(super) const REFUSAL: &[u8] = b"\0\0\0\x02\x12\0\
    \0\0\0\x28\x1a\x26\x1a\x24\x08\x01\x12\x20upgrade this node to 0.4.0 first";

/// Time for which a peer is listed as a problem after its last attempt, or ours.
const PROBLEM_TTL: Duration = Duration::from_secs(60);

impl Shared {
    /// Lists the peer at this address as a problem, which also logs it.
    pub(super) fn report_outdated(&self, remote: &str) {
        let text = format!("{remote} is refused: {}", CallError::Outdated);
        self.problems.begin_for(PROBLEM_TTL, Subject::Peer, &problem_id(remote), text);
    }

    /// Ends that problem.
    pub(super) fn clear_outdated(&self, remote: &str) {
        self.problems.end(Subject::Peer, &problem_id(remote));
    }
}

fn problem_id(remote: &str) -> String {
    format!("outdated {remote}")
}
