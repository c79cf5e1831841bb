//! `RoleService`: switchovers of promoted roles, and the attributes of resource agents.

mod attributes;
mod switchover;

use quorate_proto::v1::{
    ListAttributesRequest, ListAttributesResponse, SetAttributeRequest, SetAttributeResponse, SwitchOverRequest,
    SwitchOverResponse, role_service_server::RoleService,
};
use tonic::{Request, Response};

use super::shared::context::{Caller, Handlers, RpcResult};

#[tonic::async_trait]
impl RoleService for Handlers {
    async fn switch_over(&self, request: Request<SwitchOverRequest>) -> RpcResult<SwitchOverResponse> {
        Ok(Response::new(switchover::switch_over(&Caller::of(&request)?, request.into_inner()).await?))
    }

    async fn list_attributes(&self, request: Request<ListAttributesRequest>) -> RpcResult<ListAttributesResponse> {
        let caller = Caller::of(&request)?;
        let attributes = attributes::list(&caller, request.into_inner().name).await?;
        Ok(Response::new(ListAttributesResponse { header: caller.header(), attributes }))
    }

    async fn set_attribute(&self, request: Request<SetAttributeRequest>) -> RpcResult<SetAttributeResponse> {
        let caller = Caller::of(&request)?;
        attributes::set(&caller, request.into_inner()).await?;
        Ok(Response::new(SetAttributeResponse { header: caller.header() }))
    }
}
