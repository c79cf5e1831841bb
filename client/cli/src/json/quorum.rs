//! JSON output for quorum and voters.

use quorate::v1;
use serde::Serialize;

use super::common::{Header, ViewId, list, non_empty};
use crate::formatting::{enum_name, seconds};

/// The state of quorum.
#[derive(Debug, Serialize)]
pub struct Quorum {
    granted: bool,
    epoch: u64,
    view_id: Option<ViewId>,
    valid_seconds: Option<f64>,
    /// The reason for the lack of quorum; null with quorum.
    reason: Option<String>,
    text: Option<String>,
    missing_voters: Vec<String>,
    holder: Option<String>,
    cluster_uid: Option<String>,
}

impl From<&v1::Quorum> for Quorum {
    fn from(quorum: &v1::Quorum) -> Self {
        Self {
            granted: quorum.granted,
            epoch: quorum.epoch,
            view_id: quorum.view_id.as_ref().map(ViewId::from),
            valid_seconds: quorum.valid_duration.as_ref().and_then(seconds),
            reason: (!quorum.granted).then(|| enum_name::<v1::QuorumReason>(quorum.reason)),
            text: non_empty(&quorum.text),
            missing_voters: quorum.missing_voters.clone(),
            holder: non_empty(&quorum.holder),
            cluster_uid: non_empty(&quorum.cluster_uid),
        }
    }
}

/// `quorum`.
#[derive(Debug, Serialize)]
pub struct QuorumOutput {
    header: Option<Header>,
    quorum: Option<Quorum>,
}

impl From<&v1::GetQuorumResponse> for QuorumOutput {
    fn from(response: &v1::GetQuorumResponse) -> Self {
        Self { header: response.header.as_ref().map(Header::from), quorum: response.quorum.as_ref().map(Quorum::from) }
    }
}

/// A node that votes.
#[derive(Debug, Serialize)]
pub struct Voter {
    node_name: String,
    node_id: String,
    present: bool,
    leader: bool,
    witness: bool,
    zone: Option<String>,
}

impl From<&v1::Voter> for Voter {
    fn from(voter: &v1::Voter) -> Self {
        Self {
            node_name: voter.node_name.clone(),
            node_id: voter.node_id.clone(),
            present: voter.present,
            leader: voter.leader,
            witness: voter.witness,
            zone: non_empty(&voter.zone),
        }
    }
}

/// `voters`.
#[derive(Debug, Serialize)]
pub struct Voters {
    header: Option<Header>,
    voters: Vec<Voter>,
    /// `auto` or `pinned`.
    mode: String,
    most: u32,
    pinned_names: Vec<String>,
    copy_names: Vec<String>,
}

impl From<&v1::ListVotersResponse> for Voters {
    fn from(response: &v1::ListVotersResponse) -> Self {
        Self {
            header: response.header.as_ref().map(Header::from),
            voters: list(&response.voters),
            mode: enum_name::<v1::VoterMode>(response.mode),
            most: response.most,
            pinned_names: response.pinned_names.clone(),
            copy_names: response.copy_names.clone(),
        }
    }
}

/// `explain`.
#[derive(Debug, Serialize)]
pub struct Explanation {
    header: Option<Header>,
    kept: bool,
    voters: Vec<String>,
    voters_left: Vec<String>,
    needed: u32,
    spare: u32,
    advice: Vec<String>,
}

impl From<&v1::ExplainQuorumResponse> for Explanation {
    fn from(response: &v1::ExplainQuorumResponse) -> Self {
        Self {
            header: response.header.as_ref().map(Header::from),
            kept: response.kept,
            voters: response.voters.clone(),
            voters_left: response.voters_left.clone(),
            needed: response.needed,
            spare: response.spare,
            advice: response.advice.clone(),
        }
    }
}
