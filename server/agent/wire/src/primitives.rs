//! Protobuf conversions for the types that frames and payloads share: identities, endpoints, views, losses, reasons.

use std::sync::Arc;

use quorate_core::{
    types::{
        Address, Boot, Cause, CauseKind, Duration, Epoch, Identity, Incarnation, Loss, Member, MemberDetails, Members,
        Network, NodeId, ServiceName, Sighting, Slot, Token, ViewId, ViewRecord, WallTime,
    },
    wire::{Goodbye, Refusal, RejectReason},
};
use quorate_proto::{peer::v1 as pb, v1};

use super::{
    bounds::{WireError, id, list, name, network, required, text, truncate},
    quorum::{labels, labels_to_pb},
    values::millis,
};

/// Defines the conversions of an enum to its protobuf number and back. Lists the variants that have the same name on
/// both sides, then each other one as `; Core = Proto`.
macro_rules! enum_conversions {
    ($out:ident, $read:ident, $core:ident, $proto:path, $field:literal,
     { $($same:ident),* $(; $own:ident = $their:ident)* }) => {
        pub(super) fn $out(value: $core) -> i32 {
            use $proto as Proto;
            match value { $($core::$same => Proto::$same as i32,)* $($core::$own => Proto::$their as i32,)* }
        }

        pub(super) fn $read(value: i32) -> Result<$core, WireError> {
            use $proto as Proto;
            match Proto::try_from(value) {
                $(Ok(Proto::$same) => Ok($core::$same),)*
                $(Ok(Proto::$their) => Ok($core::$own),)*
                _ => Err(WireError::Unknown { field: $field, value: i64::from(value) }),
            }
        }
    };
}

pub(super) use enum_conversions;

enum_conversions!(refusal_to_pb, refusal, Refusal, pb::RefuseReason, "refuse.reason", {
    ProtocolVersion, WrongCluster, ForeignCluster, Superseded, NameTaken, Evicted, StaleBoot, BadHello, Leaving;
    Myself = Self_
});

enum_conversions!(goodbye_to_pb, goodbye, Goodbye, pb::CloseReason, "close.reason", {
    Idle, Duplicate, Leaving, Evicted, Silent
});

enum_conversions!(reject_to_pb, reject, RejectReason, pb::RejectReason, "reject.reason", {
    Promised, Outranked, NotMember, Leaving, UnknownBase
});

enum_conversions!(cause_kind_to_pb, cause_kind, CauseKind, v1::CauseKind, "cause.kind", {
    Joined, Restarted, Returned, Lost, Left, Evicted, Unresponsive, Interrupted
});

pub(super) fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// Converts a node's identity to protobuf.
pub fn identity_to_pb(identity: &Identity) -> pb::Identity {
    pb::Identity {
        name: identity.name.as_str().to_owned(),
        node_id: identity.id.0.to_vec(),
        boot_count: identity.boot.count,
        boot_id: identity.boot.id.to_vec(),
    }
}

/// Reads and checks a node's identity.
pub fn identity(field: &'static str, from: Option<pb::Identity>) -> Result<Identity, WireError> {
    let from = required(field, from)?;
    Ok(Identity {
        name: name(field, &from.name)?,
        id: NodeId(id("identity.node_id", &from.node_id)?),
        boot: Boot { count: from.boot_count, id: id("identity.boot_id", &from.boot_id)? },
    })
}

pub(super) fn endpoints_to_pb(endpoints: &[(Network, Address)]) -> Vec<pb::Endpoint> {
    let convert = |(network, address): &(Network, Address)| pb::Endpoint {
        network: network.to_string(),
        address: truncate(address.as_str()),
    };
    endpoints.iter().map(convert).collect()
}

pub(super) fn endpoints(from: Vec<pb::Endpoint>) -> Result<Vec<(Network, Address)>, WireError> {
    list("endpoints", from, |from| {
        let network = required("endpoint.network", network("endpoint.network", &from.network)?)?;
        Ok((network, Address::new(&text("endpoint.address", from.address)?)))
    })
}

/// Converts the id of a view to protobuf.
pub fn view_id_to_pb(view: &ViewId) -> pb::ViewId {
    pb::ViewId { incarnation: view.incarnation.0, controller: view.controller.to_string() }
}

/// Reads and checks the id of a view.
pub fn view_id(field: &'static str, from: Option<pb::ViewId>) -> Result<ViewId, WireError> {
    read_view_id(field, required(field, from)?)
}

pub(super) fn maybe_view_id(field: &'static str, from: Option<pb::ViewId>) -> Result<Option<ViewId>, WireError> {
    from.map(|from| read_view_id(field, from)).transpose()
}

pub(super) fn read_view_id(field: &'static str, from: pb::ViewId) -> Result<ViewId, WireError> {
    Ok(ViewId { incarnation: Incarnation(from.incarnation), controller: name(field, &from.controller)? })
}

pub(super) fn members_to_pb(members: &[Member]) -> Vec<pb::Member> {
    let convert = |member: &Member| pb::Member {
        identity: Some(identity_to_pb(&member.identity)),
        since_incarnation: member.since.0,
        labels: labels_to_pb(&member.details.labels),
        api_address: member.details.api_address.clone(),
    };
    members.iter().map(convert).collect()
}

pub(super) fn members(from: Vec<pb::Member>) -> Result<Members, WireError> {
    let members: Vec<Member> = list("members", from, |from| {
        let since = Incarnation(from.since_incarnation);
        let details =
            MemberDetails { labels: labels(from.labels)?, api_address: text("member.api_address", from.api_address)? };
        Ok(Member { identity: identity("member.identity", from.identity)?, since, details: Arc::new(details) })
    })?;
    Ok(members.into())
}

/// Defines the conversions of the kind of a loss. Lists the kinds without a duration.
macro_rules! loss_conversions {
    ($($kind:ident),*) => {
        fn loss_kind_to_pb(loss: Loss) -> (pb::LossKind, Duration) {
            match loss {
                Loss::Silent(duration) => (pb::LossKind::Silent, duration),
                $(Loss::$kind => (pb::LossKind::$kind, Duration::ZERO),)*
            }
        }

        fn loss_kind(from: &pb::LossNote) -> Result<Loss, WireError> {
            match pb::LossKind::try_from(from.kind) {
                Ok(pb::LossKind::Silent) => Ok(Loss::Silent(Duration::from_millis(from.silent_millis))),
                $(Ok(pb::LossKind::$kind) => Ok(Loss::$kind),)*
                _ => Err(WireError::Unknown { field: "loss.kind", value: i64::from(from.kind) }),
            }
        }
    };
}

loss_conversions! { Reset, Refused, Unreachable, Restarted, PeerSilent, Damped, Rejected, Overflow, Left, Closed, Truncated }

pub(super) fn loss_to_pb(network: Option<&Network>, loss: Loss) -> pb::LossNote {
    let (kind, silent) = loss_kind_to_pb(loss);
    pb::LossNote {
        network: network.map(Network::to_string).unwrap_or_default(),
        kind: kind.into(),
        silent_millis: millis(silent),
    }
}

pub(super) fn loss(from: &pb::LossNote) -> Result<(Option<Network>, Loss), WireError> {
    let loss = loss_kind(from)?;
    Ok((network("loss.network", &from.network)?, loss))
}

fn cause_to_pb(cause: &Cause) -> pb::Cause {
    let sighting = |sighting: &Sighting| pb::Sighting {
        observer: sighting.observer.to_string(),
        loss: Some(loss_to_pb(sighting.network.as_ref(), sighting.loss)),
    };
    pb::Cause {
        kind: cause_kind_to_pb(cause.kind).unsigned_abs(),
        name: cause.name.to_string(),
        sightings: cause.sightings.iter().map(sighting).collect(),
        detail: truncate(&cause.detail),
    }
}

fn cause(from: pb::Cause) -> Result<Cause, WireError> {
    let unknown = |_| WireError::Unknown { field: "cause.kind", value: i64::from(from.kind) };
    Ok(Cause {
        kind: cause_kind(i32::try_from(from.kind).map_err(unknown)?)?,
        name: name("cause.name", &from.name)?,
        sightings: list("cause.sightings", from.sightings, |from| {
            let (network, loss) = loss(&required("sighting.loss", from.loss)?)?;
            Ok(Sighting { observer: name("sighting.observer", &from.observer)?, network, loss })
        })?,
        detail: text("cause.detail", from.detail)?,
    })
}

/// Converts a view to protobuf.
pub fn view_to_pb(view: &ViewRecord) -> pb::ViewRecord {
    pb::ViewRecord {
        id: Some(view_id_to_pb(&view.id)),
        members: members_to_pb(&view.members),
        parents: view.parents.iter().map(view_id_to_pb).collect(),
        causes: view.causes.iter().map(cause_to_pb).collect(),
        commit_unix_millis: view.committed.0,
        settle_nanos: nanos(view.settle),
        prepare_nanos: nanos(view.prepare),
        attempts: view.attempts,
    }
}

/// Reads and checks a view.
pub fn view(from: pb::ViewRecord) -> Result<Arc<ViewRecord>, WireError> {
    Ok(Arc::new(ViewRecord {
        id: view_id("view.id", from.id)?,
        members: members(from.members)?,
        parents: list("view.parents", from.parents, |from| read_view_id("view.parents", from))?,
        causes: list("view.causes", from.causes, cause)?,
        committed: WallTime(from.commit_unix_millis),
        settle: Duration::from_nanos(from.settle_nanos),
        prepare: Duration::from_nanos(from.prepare_nanos),
        attempts: from.attempts,
    }))
}

/// Reads the name of a service.
pub fn service_name(field: &'static str, text: &str) -> Result<ServiceName, WireError> {
    ServiceName::or_role(text).map_err(|source| WireError::Name { field, source })
}

/// Reads a list of names of services.
pub(super) fn service_names(field: &'static str, texts: Vec<String>) -> Result<Vec<ServiceName>, WireError> {
    list(field, texts, |text| service_name(field, &text))
}

pub(super) fn slot_to_pb(slot: &Slot) -> pb::Slot {
    pb::Slot { service: slot.service.to_string(), index: slot.index }
}

pub(super) fn slot(from: pb::Slot) -> Result<Slot, WireError> {
    Ok(Slot { service: service_name("slot.service", &from.service)?, index: from.index })
}

/// Converts a fencing token to protobuf.
pub fn token_to_pb(token: Token) -> pb::Token {
    pb::Token { epoch: token.epoch.0, counter: token.counter }
}

/// Reads a fencing token.
pub fn token(from: pb::Token) -> Token {
    Token { epoch: Epoch(from.epoch), counter: from.counter }
}
