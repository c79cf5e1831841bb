//! Converts the messages between quorum layers to and from protobuf.

use std::{collections::BTreeSet, sync::Arc};

use quorate_core::{
    types::{Candidacy, ClusterUid, Duration, Epoch, Grant, NodeId, SeatAbility, Suffrage, Voter, VoterSets},
    wire::{QuorumMessage, Validity, Vote},
};
use quorate_proto::peer::v1::{self as pb, quorum_word::Word as Kind};

use super::{
    bounds::{WireError, id, list, name, required, text, truncate},
    primitives::{enum_conversions, identity, identity_to_pb, nanos, read_view_id, view_id, view_id_to_pb},
};

pub(super) fn message_to_pb(message: &QuorumMessage) -> pb::QuorumWord {
    let message = match message {
        QuorumMessage::Bootstrap { cluster, voters } => {
            Kind::Found(pb::Found { cluster_uid: cluster.0.to_vec(), voters: voters_to_pb(voters) })
        }
        QuorumMessage::GetLeaseTime { view } => Kind::Account(view_id_to_pb(view)),
        QuorumMessage::LeaseTime { view, left } => {
            Kind::Accounted(pb::Accounted { view: Some(view_id_to_pb(view)), left_nanos: nanos(*left) })
        }
        QuorumMessage::Next { grant, voter_sets, outside, within, over } => Kind::Next(pb::Next {
            regime: Some(grant_to_pb(grant)),
            basis: Some(voter_sets_to_pb(voter_sets)),
            outside_nanos: nanos(*outside),
            within_nanos: nanos(*within),
            over_nanos: nanos(*over),
        }),
        QuorumMessage::Complete { epoch } => Kind::CompleteEpoch(epoch.0),
        QuorumMessage::Outdated { epoch } => Kind::OutdatedEpoch(epoch.0),
        QuorumMessage::Support { epoch } => Kind::SupportEpoch(epoch.0),
        QuorumMessage::Granted { grant, cluster } => {
            Kind::Granted(pb::Granted { regime: Some(grant_to_pb(grant)), cluster_uid: cluster.0.to_vec() })
        }
        QuorumMessage::Voters { index, voters } => {
            Kind::Voters(pb::Voters { index: *index, voters: voters_to_pb(voters) })
        }
        QuorumMessage::Resigned => Kind::Resigned(pb::Resigned {}),
        QuorumMessage::Refounded { from, to } => {
            Kind::Refounded(pb::Refounded { from_uid: from.0.to_vec(), to_uid: to.0.to_vec() })
        }
    };
    pb::QuorumWord { word: Some(message) }
}

pub(super) fn message(from: pb::QuorumWord) -> Result<QuorumMessage, WireError> {
    Ok(match required("quorum.word", from.word)? {
        Kind::Found(from) => QuorumMessage::Bootstrap {
            cluster: uid("found.cluster_uid", &from.cluster_uid)?,
            voters: voters(from.voters)?,
        },
        Kind::Account(from) => QuorumMessage::GetLeaseTime { view: read_view_id("account", from)? },
        Kind::Accounted(from) => QuorumMessage::LeaseTime {
            view: view_id("accounted.view", from.view)?,
            left: Duration::from_nanos(from.left_nanos),
        },
        Kind::Next(from) => QuorumMessage::Next {
            grant: grant(required("next.regime", from.regime)?)?,
            voter_sets: voter_sets(required("next.basis", from.basis)?)?,
            outside: Duration::from_nanos(from.outside_nanos),
            within: Duration::from_nanos(from.within_nanos),
            over: Duration::from_nanos(from.over_nanos),
        },
        Kind::CompleteEpoch(epoch) => QuorumMessage::Complete { epoch: Epoch(epoch) },
        Kind::OutdatedEpoch(epoch) => QuorumMessage::Outdated { epoch: Epoch(epoch) },
        Kind::SupportEpoch(epoch) => QuorumMessage::Support { epoch: Epoch(epoch) },
        Kind::Granted(from) => QuorumMessage::Granted {
            grant: grant(required("granted.regime", from.regime)?)?,
            cluster: uid("granted.cluster_uid", &from.cluster_uid)?,
        },
        Kind::Voters(from) => QuorumMessage::Voters { index: from.index, voters: voters(from.voters)? },
        Kind::Resigned(pb::Resigned {}) => QuorumMessage::Resigned,
        Kind::Refounded(from) => QuorumMessage::Refounded {
            from: uid("refounded.from_uid", &from.from_uid)?,
            to: uid("refounded.to_uid", &from.to_uid)?,
        },
    })
}

pub(super) fn validity_to_pb(validity: Validity) -> pb::Vow {
    pb::Vow { epoch: validity.epoch.0, left_nanos: nanos(validity.left) }
}

pub(super) fn validity(from: pb::Vow) -> Validity {
    Validity { epoch: Epoch(from.epoch), left: Duration::from_nanos(from.left_nanos) }
}

pub(super) fn vote_to_pb(vote: &Vote) -> pb::Vote {
    pb::Vote { vow: Some(validity_to_pb(vote.validity)), basis: Some(voter_sets_to_pb(&vote.voter_sets)) }
}

pub(super) fn vote(from: pb::Vote) -> Result<Vote, WireError> {
    Ok(Vote {
        validity: validity(required("vote.vow", from.vow)?),
        voter_sets: voter_sets(required("vote.basis", from.basis)?)?,
    })
}

fn voter_sets_to_pb(voter_sets: &VoterSets) -> pb::Basis {
    let set = |set: &BTreeSet<NodeId>| set.iter().flat_map(|id| id.0).collect();
    pb::Basis { number: voter_sets.number, index: voter_sets.index, sets: voter_sets.sets.iter().map(set).collect() }
}

fn voter_sets(from: pb::Basis) -> Result<Arc<VoterSets>, WireError> {
    let sets = list("basis.sets", from.sets, |bytes| {
        let (ids, rest) = bytes.as_chunks::<16>();
        if !rest.is_empty() {
            return Err(WireError::Id { field: "basis.sets", found: rest.len() });
        }
        Ok(list("basis.sets", ids.to_vec(), |id| Ok(NodeId(id)))?.into_iter().collect())
    })?;
    Ok(Arc::new(VoterSets { number: from.number, index: from.index, sets }))
}

/// Converts a grant to protobuf.
pub fn grant_to_pb(grant: &Grant) -> pb::Regime {
    pb::Regime {
        epoch: grant.epoch.0,
        view: Some(view_id_to_pb(&grant.view)),
        holder: Some(identity_to_pb(&grant.primary)),
    }
}

/// Reads a grant.
///
/// # Errors
/// [`WireError`] when a field is missing or malformed.
pub fn grant(from: pb::Regime) -> Result<Grant, WireError> {
    Ok(Grant {
        epoch: Epoch(from.epoch),
        view: view_id("regime.view", from.view)?,
        primary: identity("regime.holder", from.holder)?,
    })
}

fn voters_to_pb(voters: &[Voter]) -> Vec<pb::Voter> {
    voters.iter().map(|voter| pb::Voter { node_id: voter.id.0.to_vec(), name: voter.name.to_string() }).collect()
}

fn voters(from: Vec<pb::Voter>) -> Result<Vec<Voter>, WireError> {
    list("voters", from, |from| {
        Ok(Voter { id: NodeId(id("voter.node_id", &from.node_id)?), name: name("voter.name", &from.name)? })
    })
}

pub(super) fn uid(field: &'static str, bytes: &[u8]) -> Result<ClusterUid, WireError> {
    id(field, bytes).map(ClusterUid)
}

/// Converts a cluster's uid, which may be absent to protobuf.
pub fn maybe_uid_to_pb(cluster: Option<ClusterUid>) -> Vec<u8> {
    cluster.map(|cluster| cluster.0.to_vec()).unwrap_or_default()
}

/// Reads and checks a cluster's uid, which may be absent.
pub fn maybe_uid(field: &'static str, bytes: &[u8]) -> Result<Option<ClusterUid>, WireError> {
    (!bytes.is_empty()).then(|| uid(field, bytes)).transpose()
}

enum_conversions!(suffrage_to_pb, suffrage, Suffrage, pb::Suffrage, "report.suffrage", {
    Voter, Witness;
    NonVoter = Unspecified
});

enum_conversions!(candidacy_to_pb, candidacy, Candidacy, pb::Candidacy, "report.candidacy", {
    Never, Witness;
    Auto = Unspecified
});

pub(super) fn labels_to_pb(labels: &[(String, String)]) -> Vec<pb::Label> {
    labels.iter().map(|(key, value)| pb::Label { key: truncate(key), value: truncate(value) }).collect()
}

pub(super) fn labels(from: Vec<pb::Label>) -> Result<Vec<(String, String)>, WireError> {
    list("labels", from, |from| Ok((text("label.key", from.key)?, text("label.value", from.value)?)))
}

/// Reads the fields `seat_ability` and `seat_identity` of a report.
pub(super) fn seat(ability: u32, identity: u64) -> SeatAbility {
    match ability {
        1 => SeatAbility::Unconfigured,
        2 => SeatAbility::Broken,
        3 => SeatAbility::Able(identity),
        _ => SeatAbility::Unknown,
    }
}

/// Returns the fields `seat_ability` and `seat_identity` of a report.
pub(super) fn seat_to_pb(seat: SeatAbility) -> (u32, u64) {
    match seat {
        SeatAbility::Unknown => (0, 0),
        SeatAbility::Unconfigured => (1, 0),
        SeatAbility::Broken => (2, 0),
        SeatAbility::Able(identity) => (3, identity),
    }
}
