//! JSON output for invitations and node keys.

use quorate::v1;
use serde::Serialize;

use super::common::Header;
use crate::formatting::rfc3339;

/// `node invite`
#[derive(Debug, Serialize)]
pub struct InviteOutput {
    header: Option<Header>,
    node_name: String,
    invitation: String,
    expire_time: Option<String>,
}

impl InviteOutput {
    pub fn new(node: &str, response: &v1::InviteNodeResponse) -> Self {
        Self {
            header: response.header.as_ref().map(Header::from),
            node_name: node.to_owned(),
            invitation: response.invitation.clone(),
            expire_time: response.expire_time.as_ref().and_then(rfc3339),
        }
    }
}

/// `node uninvite`
#[derive(Debug, Serialize)]
pub struct UninviteOutput {
    header: Option<Header>,
    node_name: String,
    cancelled: bool,
}

impl UninviteOutput {
    pub fn new(node: &str, response: &v1::CancelInvitationResponse) -> Self {
        let header = response.header.as_ref().map(Header::from);
        Self { header, node_name: node.to_owned(), cancelled: response.cancelled }
    }
}

/// `node keys`
#[derive(Debug, Serialize)]
pub struct NodeKeys {
    header: Option<Header>,
    authority_fingerprint: String,
    authority_generation: u64,
    keys: Vec<Key>,
    invitations: Vec<Invitation>,
    members_without_key: Vec<String>,
}

#[derive(Debug, Serialize)]
struct Key {
    node_name: String,
    fingerprint: String,
    admit_time: Option<String>,
    invited: bool,
    had_authority_key: bool,
}

#[derive(Debug, Serialize)]
struct Invitation {
    node_name: String,
    expire_time: Option<String>,
}

impl From<&v1::GetAdmissionResponse> for NodeKeys {
    fn from(response: &v1::GetAdmissionResponse) -> Self {
        let key = |key: &v1::NodeKey| Key {
            node_name: key.node_name.clone(),
            fingerprint: key.fingerprint.clone(),
            admit_time: key.admit_time.as_ref().and_then(rfc3339),
            invited: key.invited,
            had_authority_key: key.had_authority_key,
        };
        let invitation = |open: &v1::NodeInvitation| Invitation {
            node_name: open.node_name.clone(),
            expire_time: open.expire_time.as_ref().and_then(rfc3339),
        };
        Self {
            header: response.header.as_ref().map(Header::from),
            authority_fingerprint: response.authority_fingerprint.clone(),
            authority_generation: response.authority_generation,
            keys: response.keys.iter().map(key).collect(),
            invitations: response.invitations.iter().map(invitation).collect(),
            members_without_key: response.members_without_key.clone(),
        }
    }
}
