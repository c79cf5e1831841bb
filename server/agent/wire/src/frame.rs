//! Converts the frames of a channel to and from protobuf.

use std::sync::Arc;

use quorate_core::{
    types::{Duration, Epoch, Features, Incarnation, Network},
    wire::{Beat, Frame, Hello},
};
use quorate_proto::peer::v1::{self as pb, frame::Kind};

use super::{
    bounds::{WireError, name, network, required, text, truncate},
    payload,
    primitives::{
        endpoints, endpoints_to_pb, goodbye, goodbye_to_pb, identity, identity_to_pb, nanos, refusal, refusal_to_pb,
    },
    quorum::{maybe_uid, maybe_uid_to_pb, validity, validity_to_pb, vote, vote_to_pb},
};

/// Minimum size of the first heartbeat of a channel: more than the largest Ethernet packets, which have 9,000 bytes.
const FIRST_BEAT_PADDING: usize = 16 * 1024;

/// Converts a frame to protobuf. Texts that are too long are truncated.
#[must_use]
pub fn encode(frame: &Frame) -> pb::Frame {
    let kind = match frame {
        Frame::Hello(hello) => Kind::Hello(hello_to_pb(hello)),
        Frame::Welcome(hello) => Kind::Welcome(hello_to_pb(hello)),
        Frame::Refuse { reason, text, newest } => {
            Kind::Refuse(pb::Refuse { reason: refusal_to_pb(*reason), text: truncate(text), newest_start: *newest })
        }
        Frame::Beat(beat) => Kind::Beat(pb::Beat {
            sequence: beat.seq,
            echo_sequence: beat.echo,
            echo_held_nanos: nanos(beat.held),
            wanted: beat.wanted,
            self_distrust: beat.distrust > 0,
            distrust_level: beat.distrust,
            prompt: beat.prompt,
            period_nanos: nanos(beat.period),
            lease: beat.lease.map(validity_to_pb),
            vote: beat.vote.as_ref().map(vote_to_pb),
            applied_index: beat.applied,
            padding: if beat.seq == 1 { vec![0; FIRST_BEAT_PADDING] } else { Vec::new() },
        }),
        Frame::Close(reason) => Kind::Close(pb::Close { reason: goodbye_to_pb(*reason) }),
        Frame::LinkReset { own, peer } => Kind::LinkReset(pb::LinkReset { own_session: *own, peer_session: *peer }),
        Frame::LinkData { own, peer, seq, ack, payload } => Kind::LinkData(pb::LinkData {
            own_session: *own,
            peer_session: *peer,
            sequence: *seq,
            acknowledged: *ack,
            payload: Some(payload::encode(payload)),
        }),
        Frame::LinkAck { own, peer, ack } => {
            Kind::LinkAck(pb::LinkAck { own_session: *own, peer_session: *peer, acknowledged: *ack })
        }
        Frame::Relay { source, destination, frame } => Kind::Relay(Box::new(pb::Relay {
            source: source.to_string(),
            destination: destination.to_string(),
            frame: Some(Box::new(encode(frame))),
        })),
    };
    pb::Frame { kind: Some(kind) }
}

/// Reads a frame that came from outside.
///
/// # Errors
/// [`WireError`] when a field is missing, malformed or out of bounds.
pub fn decode(frame: pb::Frame) -> Result<Frame, WireError> {
    match required("frame.kind", frame.kind)? {
        Kind::Relay(from) => {
            let inner = required("relay.frame", from.frame)?;
            Ok(Frame::Relay {
                source: name("relay.source", &from.source)?,
                destination: name("relay.destination", &from.destination)?,
                frame: Box::new(decode_direct(required("relay.frame.kind", inner.kind)?)?),
            })
        }
        kind => decode_direct(kind),
    }
}

/// Reads a frame that may not be a relay.
fn decode_direct(kind: Kind) -> Result<Frame, WireError> {
    Ok(match kind {
        Kind::Hello(from) => Frame::Hello(hello(from)?),
        Kind::Welcome(from) => Frame::Welcome(hello(from)?),
        Kind::Refuse(from) => {
            let (reason, text) = (refusal(from.reason)?, text("refuse.text", from.text)?);
            Frame::Refuse { reason, text, newest: from.newest_start }
        }
        Kind::Beat(from) => Frame::Beat(Beat {
            seq: from.sequence,
            echo: from.echo_sequence,
            held: Duration::from_nanos(from.echo_held_nanos),
            wanted: from.wanted,
            distrust: from.distrust_level.max(from.self_distrust.into()),
            prompt: from.prompt,
            period: Duration::from_nanos(from.period_nanos),
            lease: from.lease.map(validity),
            vote: from.vote.map(vote).transpose()?,
            applied: from.applied_index,
        }),
        Kind::Close(from) => Frame::Close(goodbye(from.reason)?),
        Kind::LinkReset(from) => Frame::LinkReset { own: from.own_session, peer: from.peer_session },
        Kind::LinkData(from) => Frame::LinkData {
            own: from.own_session,
            peer: from.peer_session,
            seq: from.sequence,
            ack: from.acknowledged,
            payload: payload::decode(required("link_data.payload", from.payload)?)?,
        },
        Kind::LinkAck(from) => {
            Frame::LinkAck { own: from.own_session, peer: from.peer_session, ack: from.acknowledged }
        }
        Kind::Relay(_) => return Err(WireError::NestedRelay),
    })
}

fn hello_to_pb(hello: &Hello) -> pb::Hello {
    pb::Hello {
        min_version: hello.min_version,
        max_version: hello.max_version,
        cluster_id: truncate(&hello.cluster),
        identity: Some(identity_to_pb(&hello.identity)),
        endpoints: endpoints_to_pb(&hello.endpoints),
        network: hello.network.as_ref().map(Network::to_string).unwrap_or_default(),
        features: hello.features.0,
        cluster_uid: maybe_uid_to_pb(hello.uid),
        promised: hello.promised.0,
        site_epoch: hello.seat.map(|epoch| epoch.0),
    }
}

fn hello(from: pb::Hello) -> Result<Hello, WireError> {
    Ok(Hello {
        min_version: from.min_version,
        max_version: from.max_version,
        cluster: Arc::from(text("hello.cluster_id", from.cluster_id)?),
        identity: identity("hello.identity", from.identity)?,
        endpoints: endpoints(from.endpoints)?,
        network: network("hello.network", &from.network)?,
        features: Features(from.features),
        uid: maybe_uid("hello.cluster_uid", &from.cluster_uid)?,
        promised: Incarnation(from.promised),
        seat: from.site_epoch.map(Epoch),
    })
}
