//! JSON output for invitations and node keys.

use quorate::v1;

use super::common::{Header, list};
use super::object::objects;
use crate::formatting::rfc3339;

objects! {
    /// `node invite`
    pub struct InviteOutput new(node: &str, response: &v1::InviteNodeResponse) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        node_name: String = node.to_owned(),
        invitation: String = response.invitation.clone(),
        expire_time: Option<String> = response.expire_time.as_ref().and_then(rfc3339),
    }

    /// `node uninvite`
    pub struct UninviteOutput new(node: &str, response: &v1::CancelInvitationResponse) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        node_name: String = node.to_owned(),
        cancelled: bool = response.cancelled,
    }

    /// `node keys`
    pub struct NodeKeys from(response: &v1::GetAdmissionResponse) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        authority_fingerprint: String,
        authority_generation: u64,
        keys: Vec<Key> = list(&response.keys),
        invitations: Vec<Invitation> = list(&response.invitations),
        members_without_key: Vec<String>,
    }

    struct Key from(key: &v1::NodeKey) {
        node_name: String,
        fingerprint: String,
        admit_time: Option<String> = key.admit_time.as_ref().and_then(rfc3339),
        invited: bool,
        had_authority_key: bool,
    }

    struct Invitation from(invitation: &v1::NodeInvitation) {
        node_name: String,
        expire_time: Option<String> = invitation.expire_time.as_ref().and_then(rfc3339),
    }
}
