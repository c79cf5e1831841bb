//! The mock's `RoleService`. The instance on n1 is promoted, and the one on n2 has the next best score.

use quorate::v1::{self, role_service_server::RoleService};
use tonic::Request;

use super::services::{Mock, Reply};

#[tonic::async_trait]
impl RoleService for Mock {
    async fn switch_over(&self, request: Request<v1::SwitchOverRequest>) -> Reply<v1::SwitchOverResponse> {
        let v1::SwitchOverRequest { service, to_node, from_node, dry_run, force } = request.into_inner();
        let call = format!("SwitchOver {service} {from_node}>{to_node} {dry_run} {force}");
        let (from_node, to_node) = ("n1".to_owned(), if to_node.is_empty() { "n2".to_owned() } else { to_node });
        let mut response = v1::SwitchOverResponse { header: self.header(), from_node, to_node, ..<_>::default() };
        if response.from_node != response.to_node {
            let (from_node, to_node) = (response.from_node.clone(), response.to_node.clone());
            response.warnings.push(format!("{to_node} lags"));
            let service = format!("{service}:promoted");
            response.shifts.push(v1::Shift { service, from_node, to_node, ..<_>::default() });
        }
        self.unary(call, response).await
    }

    async fn list_attributes(&self, request: Request<v1::ListAttributesRequest>) -> Reply<v1::ListAttributesResponse> {
        let attribute = |name: &str, node: &str| v1::Attribute {
            name: name.to_owned(),
            node_name: node.to_owned(),
            until_reboot: !node.is_empty(),
            value: "5".to_owned(),
        };
        let attributes = vec![attribute("master-db", "n1"), attribute("timeline", "")];
        let response = v1::ListAttributesResponse { header: self.header(), attributes };
        self.unary(format!("ListAttributes {}", request.into_inner().name), response).await
    }

    async fn set_attribute(&self, request: Request<v1::SetAttributeRequest>) -> Reply<v1::SetAttributeResponse> {
        let v1::SetAttributeRequest { attribute, delete } = request.into_inner();
        let v1::Attribute { name, node_name, until_reboot, value } = attribute.unwrap();
        let call = format!("SetAttribute {node_name}/{name}={value} {until_reboot} {delete}");
        self.unary(call, v1::SetAttributeResponse { header: self.header() }).await
    }
}
