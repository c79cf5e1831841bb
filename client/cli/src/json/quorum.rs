//! JSON output for quorum and voters.

use quorate::v1;

use super::common::{Header, ViewId, list, non_empty};
use super::object::objects;
use crate::formatting::{enum_name, seconds};

objects! {
    /// The state of quorum.
    pub struct Quorum from(quorum: &v1::Quorum) {
        granted: bool,
        epoch: u64,
        view_id: Option<ViewId> = quorum.view_id.as_ref().map(ViewId::from),
        valid_seconds: Option<f64> = quorum.valid_duration.as_ref().and_then(seconds),
        /// The reason for the lack of quorum; null with quorum.
        reason: Option<String> = (!quorum.granted).then(|| enum_name::<v1::QuorumReason>(quorum.reason)),
        text: Option<String> = non_empty(&quorum.text),
        missing_voters: Vec<String>,
        holder: Option<String> = non_empty(&quorum.holder),
        cluster_uid: Option<String> = non_empty(&quorum.cluster_uid),
    }

    /// `quorum`.
    pub struct QuorumOutput from(response: &v1::GetQuorumResponse) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        quorum: Option<Quorum> = response.quorum.as_ref().map(Quorum::from),
    }

    /// A node that votes.
    pub struct Voter from(voter: &v1::Voter) {
        node_name: String,
        node_id: String,
        present: bool,
        leader: bool,
        witness: bool,
        zone: Option<String> = non_empty(&voter.zone),
    }

    /// `voters`.
    pub struct Voters from(response: &v1::ListVotersResponse) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        voters: Vec<Voter> = list(&response.voters),
        /// `auto` or `pinned`.
        mode: String = enum_name::<v1::VoterMode>(response.mode),
        most: u32,
        pinned_names: Vec<String>,
        copy_names: Vec<String>,
    }

    /// `explain`.
    pub struct Explanation from(response: &v1::ExplainQuorumResponse) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        kept: bool,
        voters: Vec<String>,
        voters_left: Vec<String>,
        needed: u32,
        spare: u32,
        advice: Vec<String>,
    }
}
