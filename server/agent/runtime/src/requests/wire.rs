//! Encodes and decodes the requests and replies that agents exchange.

use std::time::Duration;

use prost::Message;
use quorate_agent_wire::{
    WireError,
    parts::{token, token_to_pb},
    values,
};
use quorate_consensus::{NodeId, VoterTerm};
use quorate_core::{
    quorum::DeliveryError,
    values::{LeaseTimes, Limit, Outcome, RevisionUnavailable},
};
use quorate_proto::store::v1::{self as pb, leader_answer, leader_request, values_answer, values_request};

use super::{
    Change, ChangesAfter, HasSpace, LogEnd, Obstacle, Reply, Request, RequestError, Response, ValuesRequest,
    ValuesResponse, unexpected,
};

/// Maximum size of a reply in bytes (L1). With its envelopes, such a reply fits in a frame.
const MAX_REPLY_BYTES: usize = quorate_proto::codec::MAX_BYTES / 2;
/// The reply to a request of a later release, which another node may know.
const UNKNOWN_KIND: RequestError = RequestError::NotDone(Obstacle::NotLeader);

/// Encodes a request, with the term of its sender. [`Request::Abandon`] asks for nothing, and is the empty message.
#[must_use]
pub fn encode_request(request: Request, sender: Option<VoterTerm>) -> Vec<u8> {
    use leader_request::Kind;
    let kind = match request {
        Request::Propose(entry) => Kind::Propose(entry),
        Request::Read(piece) => Kind::Read(piece),
        Request::Values(request, author) => Kind::Values(encode_values_request(*request, author)),
        Request::Recovery(kind) => Kind::Recovery(pb::RecoveryRequest { kind: Some(kind) }),
        Request::Access(request) => Kind::Access(request),
        Request::Admission(request) => Kind::Admission(*request),
        Request::Program(request) => Kind::Program(request),
        Request::Abandon => return Vec::new(),
    };
    let sender = sender.map(|VoterTerm { id, term }| pb::VoterTerm { node_id: id.0.to_vec(), term });
    pb::LeaderRequest { kind: Some(kind), sender }.encode_to_vec()
}

/// Decodes a request, and the term of its sender.
///
/// # Errors
/// The reply to a request that is malformed or unknown.
pub fn decode_request(bytes: &[u8]) -> Result<(Request, Option<VoterTerm>), RequestError> {
    use leader_request::Kind;
    if bytes.is_empty() {
        return Ok((Request::Abandon, None));
    }
    let pb::LeaderRequest { kind, sender } = pb::LeaderRequest::decode(bytes).map_err(malformed)?;
    let sender = sender.and_then(|from| Some(VoterTerm { id: NodeId(from.node_id.try_into().ok()?), term: from.term }));
    let request = match kind.ok_or(UNKNOWN_KIND)? {
        Kind::Propose(entry) => Request::Propose(entry),
        Kind::Read(piece) => Request::Read(piece),
        Kind::Values(pb::ValuesRequest { held, kind, author }) => Request::Values(
            Box::new(decode_values_request(kind.ok_or(UNKNOWN_KIND)?, held).map_err(malformed)?),
            author,
        ),
        Kind::Recovery(request) => Request::Recovery(request.kind.ok_or(UNKNOWN_KIND)?),
        Kind::Access(request) => Request::Access(request),
        Kind::Admission(request) => Request::Admission(Box::new(request)),
        Kind::Program(request) => Request::Program(request),
    };
    Ok((request, sender))
}

/// Encodes a reply.
#[must_use]
pub fn encode_reply(reply: Reply) -> Vec<u8> {
    use leader_answer::Kind;
    let internal_error = if let Err(RequestError::Internal(reason)) = &reply { reason.clone() } else { String::new() };
    let kind = match reply {
        Ok(Response::Applied(result)) => Kind::Applied(result),
        Ok(Response::Piece(piece)) => Kind::Piece(piece),
        Ok(Response::Values(response)) => Kind::Values(encode_values_response(response)),
        Ok(Response::Recovery(kind)) => Kind::Recovery(pb::RecoveryAnswer { kind: Some(kind) }),
        Ok(Response::Access(inner)) => Kind::Access(*inner),
        Ok(Response::Admission(inner)) => Kind::Admission(*inner),
        Ok(Response::Program(program)) => Kind::Program(program),
        Err(RequestError::NotDone(Obstacle::NoQuorum)) => Kind::NoQuorum(true),
        Err(RequestError::NotDone(Obstacle::NotLeader)) => Kind::NotLeader(true),
        Err(RequestError::NotDone(Obstacle::Counting)) => Kind::Counting(true),
        Err(RequestError::NotDone(_)) => Kind::Busy(true),
        Err(RequestError::OutcomeUnknown | RequestError::Internal(_)) => Kind::Unknown(true),
        Err(RequestError::Refused(revision)) => Kind::Outdated(revision),
    };
    let bytes = pb::LeaderAnswer { kind: Some(kind), internal_error }.encode_to_vec();
    if bytes.len() > MAX_REPLY_BYTES {
        let reason =
            format!("a response has {} bytes, and only {MAX_REPLY_BYTES} can be sent to another agent", bytes.len());
        tracing::error!("{reason}");
        return encode_reply(Err(RequestError::Internal(reason)));
    }
    bytes
}

/// Decodes the reply that the link delivered.
///
/// # Errors
/// The failure of the attempt.
pub fn decode_reply(delivery: Result<Vec<u8>, DeliveryError>) -> Reply {
    use leader_answer::Kind;
    let bytes = delivery.map_err(|error| match error {
        DeliveryError::Unsent => RequestError::NotDone(Obstacle::NoLink),
        DeliveryError::Lost => RequestError::OutcomeUnknown,
    })?;
    let response = pb::LeaderAnswer::decode(bytes.as_slice()).map_err(malformed)?;
    match response.kind.ok_or_else(unexpected)? {
        Kind::Applied(result) => Ok(Response::Applied(result)),
        Kind::Piece(piece) => Ok(Response::Piece(piece)),
        Kind::Values(response) => decode_values_response(response).map(Response::Values).map_err(malformed),
        Kind::Recovery(response) => response.kind.map(Response::Recovery).ok_or_else(unexpected),
        Kind::Access(response) => Ok(Response::Access(Box::new(response))),
        Kind::Admission(response) => Ok(Response::Admission(Box::new(response))),
        Kind::Program(program) => Ok(Response::Program(program)),
        Kind::NotLeader(_) => Err(RequestError::NotDone(Obstacle::NotLeader)),
        Kind::NoQuorum(_) => Err(RequestError::NotDone(Obstacle::NoQuorum)),
        Kind::Counting(_) => Err(RequestError::NotDone(Obstacle::Counting)),
        Kind::Busy(_) => Err(RequestError::NotDone(Obstacle::Busy)),
        Kind::Unknown(_) if response.internal_error.is_empty() => Err(RequestError::OutcomeUnknown),
        Kind::Unknown(_) => Err(RequestError::Internal(response.internal_error)),
        Kind::Outdated(revision) => Err(RequestError::Refused(revision)),
    }
}

fn malformed(error: impl std::fmt::Display) -> RequestError {
    RequestError::Internal(format!("a message between agents is malformed: {error}"))
}

fn encode_values_request(request: ValuesRequest, author: Option<pb::Author>) -> pb::ValuesRequest {
    use values_request::Kind;
    let (kind, held) = match request {
        ValuesRequest::Change(Change { change, held }) => (Kind::Change(values::change_to_pb(&change)), held),
        ValuesRequest::Read(query) => (Kind::Read(values::query_to_pb(query)), Vec::new()),
        ValuesRequest::ChangesAfter(ChangesAfter(revision)) => (Kind::AfterRevision(revision), Vec::new()),
        ValuesRequest::Lease(query) => (Kind::Lease(query), Vec::new()),
        ValuesRequest::HasSpace(HasSpace) => (Kind::HasSpace(true), Vec::new()),
        ValuesRequest::LogEnd(LogEnd) => (Kind::LogEnd(true), Vec::new()),
        ValuesRequest::Etcd(request) => (Kind::Etcd(request), Vec::new()),
    };
    let held =
        held.into_iter().map(|(path, token)| pb::HeldName { path: path.to_string(), token: Some(token_to_pb(token)) });
    pb::ValuesRequest { held: held.collect(), kind: Some(kind), author }
}

fn decode_values_request(kind: values_request::Kind, held: Vec<pb::HeldName>) -> Result<ValuesRequest, WireError> {
    use values_request::Kind;
    let held = held
        .into_iter()
        .map(|held| values::parse_path(&held.path).map(|path| (path, token(held.token.unwrap_or_default()))));
    Ok(match kind {
        Kind::Change(change) => {
            ValuesRequest::Change(Change { change: values::change(change)?, held: held.collect::<Result<_, _>>()? })
        }
        Kind::Read(read) => ValuesRequest::Read(values::query(read)?),
        Kind::AfterRevision(revision) => ValuesRequest::ChangesAfter(ChangesAfter(revision)),
        Kind::Lease(query) => ValuesRequest::Lease(query),
        Kind::HasSpace(_) => ValuesRequest::HasSpace(HasSpace),
        Kind::LogEnd(_) => ValuesRequest::LogEnd(LogEnd),
        Kind::Etcd(request) => ValuesRequest::Etcd(request),
    })
}

fn encode_values_response(response: ValuesResponse) -> pb::ValuesAnswer {
    use values_answer::Kind;
    let (revision, kind) = match response {
        ValuesResponse::Change(outcome) => (0, Kind::Outcome(values::outcome_to_pb(&outcome))),
        ValuesResponse::Read(Ok(page)) => (page.revision, Kind::Page(values::page_to_pb(&page))),
        ValuesResponse::Read(Err(RevisionUnavailable { oldest, newest })) => (newest, Kind::OldestRevision(oldest)),
        ValuesResponse::ChangesAfter(since) => (0, Kind::News(values::changes_to_pb(since))),
        ValuesResponse::Lease((revision, times)) => {
            let [ttl_millis, remaining_millis] =
                times.map_or([0; 2], |times| [times.ttl, times.remaining].map(values::millis));
            (revision, Kind::Lease(pb::LeaseTimes { ttl_millis, remaining_millis }))
        }
        ValuesResponse::HasSpace(space) => (0, Kind::HasSpace(space.into())),
        ValuesResponse::LogEnd((term, index)) => (0, Kind::LogEnd(pb::LogPosition { term, index })),
        ValuesResponse::Etcd(answer) => (0, Kind::Etcd(answer)),
    };
    pb::ValuesAnswer { revision, kind: Some(kind) }
}

fn decode_values_response(pb::ValuesAnswer { revision, kind }: pb::ValuesAnswer) -> Result<ValuesResponse, WireError> {
    use values_answer::Kind;
    Ok(match kind.ok_or(WireError::Missing("answer.kind"))? {
        // Agents of 0.4.0 send these three. They also read the same outcomes as `Kind::Outcome`.
        Kind::NotHeld(_) => ValuesResponse::Change(Outcome::NotHeld),
        Kind::FullCount(_) => ValuesResponse::Change(Outcome::Limit(Limit::Values)),
        Kind::FullBytes(limit) => {
            ValuesResponse::Change(Outcome::Limit(if limit == 0 { Limit::Disk } else { Limit::Bytes }))
        }
        Kind::Outcome(outcome) => ValuesResponse::Change(values::outcome(outcome)?),
        Kind::Page(page) => ValuesResponse::Read(Ok(values::page(revision, page)?)),
        Kind::OldestRevision(oldest) => ValuesResponse::Read(Err(RevisionUnavailable { oldest, newest: revision })),
        Kind::News(changes) => ValuesResponse::ChangesAfter(values::changes(changes)?),
        Kind::Lease(times) => {
            let [ttl, remaining] = [times.ttl_millis, times.remaining_millis].map(Duration::from_millis);
            ValuesResponse::Lease((revision, (!ttl.is_zero()).then_some(LeaseTimes { ttl, remaining })))
        }
        Kind::HasSpace(space) => ValuesResponse::HasSpace(space.try_into().unwrap_or_default()),
        Kind::LogEnd(pb::LogPosition { term, index }) => ValuesResponse::LogEnd((term, index)),
        Kind::Etcd(answer) => ValuesResponse::Etcd(answer),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn c1_failures_and_outcomes_keep_their_kind_between_agents() {
        let not_done =
            [Obstacle::NotLeader, Obstacle::NoQuorum, Obstacle::Busy, Obstacle::Counting].map(RequestError::NotDone);
        let failures =
            not_done.into_iter().chain([RequestError::OutcomeUnknown, RequestError::Refused(7), unexpected()]);
        let limits = (0..).map_while(Limit::from_number).map(Outcome::Limit);
        let outcomes = limits.chain([Outcome::NotHeld, Outcome::Forgotten, Outcome::NoLease(9)]);
        for reply in
            failures.map(Err).chain(outcomes.map(|outcome| Ok(Response::Values(ValuesResponse::Change(outcome)))))
        {
            assert_eq!(decode_reply(Ok(encode_reply(reply.clone()))), reply);
        }
        assert_eq!(decode_reply(Err(DeliveryError::Lost)), Err(RequestError::OutcomeUnknown));
    }

    #[test]
    fn outcomes_are_read_in_the_forms_of_0_4_0() {
        use values_answer::Kind;
        for (kind, outcome) in [
            (Kind::NotHeld(String::new()), Outcome::NotHeld),
            (Kind::FullCount(1), Outcome::Limit(Limit::Values)),
            (Kind::FullBytes(1), Outcome::Limit(Limit::Bytes)),
            (Kind::FullBytes(0), Outcome::Limit(Limit::Disk)),
        ] {
            let response = decode_values_response(pb::ValuesAnswer { revision: 0, kind: Some(kind) });
            assert_eq!(response, Ok(ValuesResponse::Change(outcome)));
        }
    }

    #[test]
    fn malformed_request_and_oversized_response_are_internal_errors() {
        assert!(matches!(decode_request(&[0xff]), Err(RequestError::Internal(_))));
        let without_kind = pb::LeaderRequest { kind: None, sender: Some(pb::VoterTerm::default()) };
        assert_eq!(decode_request(&without_kind.encode_to_vec()), Err(UNKNOWN_KIND));
        assert_eq!(decode_request(&encode_request(Request::Abandon, None)), Ok((Request::Abandon, None)));
        let large = encode_reply(Ok(Response::Program(vec![0; MAX_REPLY_BYTES])));
        assert!(matches!(decode_reply(Ok(large)), Err(RequestError::Internal(_))));
    }
}
