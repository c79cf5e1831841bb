//! `SwitchOver`: asks the primary for a plan, and then to carry out exactly that plan.

use prost::Message as _;
use quorate_core::database::{ChangeKind, attributes::AttributeKey};
use quorate_core::{
    access::{Need, Right},
    types::ServiceName,
};
use quorate_proto::{
    store::v1::{
        RecoveryRefusalKind, recovery_answer::Kind as RecoveryResponse, recovery_request::Kind as RecoveryRequest,
    },
    v1::{SwitchOverRequest, SwitchOverResponse},
};

use crate::shared::{context::Caller, error::ApiError, request::node_name};

pub(super) async fn switch_over(caller: &Caller, request: SwitchOverRequest) -> Result<SwitchOverResponse, ApiError> {
    let service = ServiceName::or_role(&request.service);
    let service = service.map_err(|error| ApiError::bad_request("service", error.to_string()))?;
    caller.require(Need::Right(Right::OperateService(service.without_role().into())))?;
    for (field, text) in [("from_node", &request.from_node), ("to_node", &request.to_node)] {
        if !text.is_empty() {
            caller.check_quorate_member(node_name(field, text)?.as_str()).await?;
        }
    }
    let plan = ask(caller, &service, &request, RecoveryRequest::PlanSwitchover).await?;
    let RecoveryResponse::Switchover(bytes) = plan else {
        return Err(ApiError::Internal("unexpected response to SwitchOver"));
    };
    let plan =
        SwitchOverResponse::decode(&*bytes).map_err(|_| ApiError::Internal("unreadable plan of a switchover"))?;
    if !request.dry_run && plan.from_node != plan.to_node {
        check_writable(caller, &service).await?;
        let request = SwitchOverRequest { from_node: plan.from_node.clone(), to_node: plan.to_node.clone(), ..request };
        ask(caller, &service, &request, RecoveryRequest::SwitchOver).await?;
        let kind = if request.force { "forced switchover" } else { "switchover" };
        caller.audit(format!("{kind} of {} to {} requested", service.without_role(), plan.to_node));
    }
    Ok(SwitchOverResponse { header: caller.header(), ..plan })
}

/// Checks that the voters can write, as a promotion needs. It deletes a record that no role has.
async fn check_writable(caller: &Caller, service: &ServiceName) -> Result<(), ApiError> {
    let key = AttributeKey::data_nodes(&service.role());
    caller.change(ChangeKind::Attribute { key, attribute: None }).await.map(drop)
}

async fn ask(
    caller: &Caller,
    service: &ServiceName,
    request: &SwitchOverRequest,
    wrap: fn(Vec<u8>) -> RecoveryRequest,
) -> Result<RecoveryResponse, ApiError> {
    match caller.request_leader(wrap(request.encode_to_vec())).await? {
        RecoveryResponse::Refused(refusal) => Err(match refusal.kind() {
            RecoveryRefusalKind::CannotMove | RecoveryRefusalKind::UnknownNode => ApiError::CannotMove(refusal.text),
            _ => ApiError::ServiceNotFound { name: service.role().to_string() },
        }),
        response => Ok(response),
    }
}
