//! `ListAttributes` and `SetAttribute`. Both read from the primary, whose placement uses the scores (P4).

use quorate_core::database::{
    Applied, ChangeKind,
    attributes::{Attribute, AttributeKey, MAX_NAME_BYTES, MAX_TOTAL_BYTES, MAX_VALUE_BYTES},
};
use quorate_proto::{
    store::v1::{
        AttributeList, AttributeQuery, StoredAttribute, recovery_answer::Kind as RecoveryResponse,
        recovery_request::Kind as RecoveryRequest,
    },
    v1::{self, SetAttributeRequest},
};

use crate::shared::{context::Caller, error::ApiError, request::node_name};

pub(super) async fn list(caller: &Caller, name: String) -> Result<Vec<v1::Attribute>, ApiError> {
    let public = |StoredAttribute { name, node, until_reboot, value, .. }| v1::Attribute {
        name,
        node_name: node,
        until_reboot,
        value: value.unwrap_or_default(),
    };
    Ok(read(caller, AttributeQuery { name, node: String::new() }).await?.attributes.into_iter().map(public).collect())
}

/// Returns whether the service of a record is not defined. Such records stay, in case the service returns.
async fn lacks_service(caller: &Caller, record: &AttributeKey) -> Result<bool, ApiError> {
    let catalog = caller.latest_database().await?.rules.catalog;
    Ok(catalog.services.keys().all(|name| !AttributeKey::records(name).contains(record)))
}

pub(super) async fn set(caller: &Caller, request: SetAttributeRequest) -> Result<(), ApiError> {
    let given = request.attribute.ok_or_else(|| ApiError::bad_request("attribute", "is missing"))?;
    let key = check(&given)?;
    if key.is_record() && !(request.delete && lacks_service(caller, &key).await?) {
        return Err(ApiError::bad_request("attribute.name", "only the cluster writes this record of a role"));
    }
    let query = AttributeQuery { name: given.name, node: given.node_name };
    let known = read(caller, query.clone()).await?;
    let value = (!request.delete).then_some(given.value);
    // Resource agents write their scores in each `monitor`.
    let is_same = |entry: &&StoredAttribute| entry.node == query.node && entry.until_reboot == key.until_reboot;
    if known.attributes.iter().find(is_same).and_then(|entry| entry.value.as_ref()) == value.as_ref() {
        return Ok(());
    }
    let machine = match known.machine {
        _ if !key.until_reboot || value.is_none() => 0,
        Some(machine) => machine,
        None => return Err(ApiError::NotMember { name: query.node }),
    };
    let attribute = value.map(|value| Attribute { value, machine });
    if caller.change(ChangeKind::Attribute { key, attribute }).await? != Applied::Done {
        return Err(ApiError::LimitReached { resource: "bytes of attributes", limit: Some(MAX_TOTAL_BYTES) });
    }
    // A read makes the primary take the change in, before it learns that the caller's action has ended. A new primary has it.
    let _ = read(caller, query).await;
    Ok(())
}

fn check(given: &v1::Attribute) -> Result<AttributeKey, ApiError> {
    let v1::Attribute { name, node_name: node, until_reboot, value } = given;
    if !(1..=MAX_NAME_BYTES).contains(&name.len()) || name.contains(char::is_control) {
        let problem = format!("1 to {MAX_NAME_BYTES} bytes without control characters are allowed");
        return Err(ApiError::bad_request("attribute.name", problem));
    } else if value.len() > MAX_VALUE_BYTES {
        return Err(ApiError::bad_request("attribute.value", format!("at most {MAX_VALUE_BYTES} bytes are allowed")));
    } else if *until_reboot && node.is_empty() {
        return Err(ApiError::bad_request("attribute.until_reboot", "needs a node"));
    }
    let node = Some(node).filter(|node| !node.is_empty()).map(|node| node_name("attribute.node_name", node));
    Ok(AttributeKey { name: name.clone(), node: node.transpose()?, until_reboot: *until_reboot })
}

/// Reads attributes. A member's machine number is missing for a moment after each change of the members.
async fn read(caller: &Caller, query: AttributeQuery) -> Result<AttributeList, ApiError> {
    let view = caller.handle.view().view;
    let is_member =
        view.iter().flat_map(|view| &view.members).any(|member| member.identity.name.as_str() == query.node);
    let is_final: fn(&RecoveryResponse) -> bool = match is_member {
        true => |response| !matches!(response, RecoveryResponse::Attributes(AttributeList { machine: None, .. })),
        false => |_| true,
    };
    match caller.request_leader_until(RecoveryRequest::Attributes(query), is_final).await? {
        RecoveryResponse::Attributes(list) => Ok(list),
        _ => Err(ApiError::Internal("unexpected response to a request for attributes")),
    }
}
