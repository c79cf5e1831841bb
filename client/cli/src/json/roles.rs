//! JSON output for promoted roles, their switchovers, and attributes.

use quorate::v1;

use super::common::{Header, list, non_empty};
use super::coordination::Token;
use super::object::objects;
use super::recovery::{Recovery, Shift};
use crate::service_status::RoleStatus;

objects! {
    /// A running instance of a service with a promoted role.
    pub struct Replica new(replica: &v1::Replica, role_token: Option<&v1::Token>) {
        service: String,
        node_name: String,
        promoted: bool,
        /// The score as text, since jq and JavaScript round numbers above 2^53.
        score: Option<String> = replica.score.map(|score| score.to_string()),
        stalled: bool,
        out_of_sync: bool,
        /// The token of the role, while the instance is promoted.
        token: Option<Token> = role_token.map(Token::from),
    }

    /// A promoted role.
    pub struct Role from(role: &RoleStatus<'_>) {
        service: String = role.service.to_owned(),
        promoted_nodes: Vec<String> = role.promoted_nodes().into_iter().map(str::to_owned).collect(),
        replicas: Vec<Replica> = replicas(role),
    }

    /// `service switchover`.
    pub struct Switchover new(
        response: &v1::SwitchOverResponse,
        name: &str,
        is_applied: bool,
        recovery: Option<&v1::Recovery>,
    ) {
        action: &'static str = "switchover",
        service: String = name.to_owned(),
        header: Option<Header> = response.header.as_ref().map(Header::from),
        applied: bool = is_applied,
        from_node: Option<String> = non_empty(&response.from_node),
        to_node: String,
        shifts: Vec<Shift> = list(&response.shifts),
        restarts: Vec<Shift> = list(&response.restarts),
        warnings: Vec<String>,
        recovery: Option<Recovery> = recovery.map(Recovery::from),
    }

    struct Attribute from(attribute: &v1::Attribute) {
        name: String,
        node_name: Option<String> = non_empty(&attribute.node_name),
        until_reboot: bool,
        value: String,
    }

    /// `attribute list`.
    pub struct Attributes from(response: &v1::ListAttributesResponse) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        attributes: Vec<Attribute> = list(&response.attributes),
    }

    /// `attribute set` and `attribute delete`.
    pub struct AttributeChange new(attribute: &v1::Attribute, is_deleted: bool, response: &v1::SetAttributeResponse) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        name: String,
        node_name: Option<String> = non_empty(&attribute.node_name),
        until_reboot: bool,
        /// Null after a deletion.
        value: Option<String> = (!is_deleted).then(|| attribute.value.clone()),
    }
}

/// Returns the replicas of a role.
pub(super) fn replicas(role: &RoleStatus<'_>) -> Vec<Replica> {
    role.replicas.iter().map(|(replica, token)| Replica::new(replica, *token)).collect()
}
