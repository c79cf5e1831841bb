//! The values of the mock agent.

use quorate::v1::{self, value_service_server::ValueService};
use tonic::Request;

use super::services::{Messages, Mock, Reply, not_mocked};

#[tonic::async_trait]
impl ValueService for Mock {
    type WatchValuesStream = Messages<v1::WatchValuesResponse>;

    async fn get_value(&self, _: Request<v1::GetValueRequest>) -> Reply<v1::GetValueResponse> {
        self.unary("GetValue", v1::GetValueResponse { header: self.header(), value: None }).await
    }

    async fn put_value(&self, request: Request<v1::PutValueRequest>) -> Reply<v1::PutValueResponse> {
        self.0.puts.lock().unwrap().push(request.into_inner());
        self.unary("PutValue", v1::PutValueResponse::default()).await
    }

    async fn change_values(&self, _: Request<v1::ChangeValuesRequest>) -> Reply<v1::ChangeValuesResponse> {
        self.unary("ChangeValues", v1::ChangeValuesResponse::default()).await
    }

    /// Returns two pages of revision 7.
    async fn list_values(&self, request: Request<v1::ListValuesRequest>) -> Reply<v1::ListValuesResponse> {
        let v1::ListValuesRequest { page_token, revision, .. } = request.into_inner();
        let (path, next) = if page_token.is_empty() { ("a", "b") } else { ("b", "") };
        let page = v1::ListValuesResponse {
            header: Some(v1::ResponseHeader { revision: 7, ..<_>::default() }),
            values: vec![v1::Value { path: path.to_owned(), ..<_>::default() }],
            next_page_token: next.to_owned(),
        };
        self.unary(format!("ListValues {path} at {revision}"), page).await
    }

    async fn watch_values(&self, request: Request<v1::WatchValuesRequest>) -> Reply<Self::WatchValuesStream> {
        self.watch(format!("WatchValues {}", request.get_ref().cursor), &self.0.values)
    }

    async fn delete_value(&self, _: Request<v1::DeleteValueRequest>) -> Reply<v1::DeleteValueResponse> {
        Err(not_mocked())
    }

    async fn delete_values(&self, _: Request<v1::DeleteValuesRequest>) -> Reply<v1::DeleteValuesResponse> {
        Err(not_mocked())
    }

    async fn count_values(&self, _: Request<v1::CountValuesRequest>) -> Reply<v1::CountValuesResponse> {
        Err(not_mocked())
    }

    async fn grant_lease(&self, _: Request<v1::GrantLeaseRequest>) -> Reply<v1::GrantLeaseResponse> {
        Err(not_mocked())
    }

    async fn renew_lease(&self, _: Request<v1::RenewLeaseRequest>) -> Reply<v1::RenewLeaseResponse> {
        Err(not_mocked())
    }

    async fn get_lease(&self, _: Request<v1::GetLeaseRequest>) -> Reply<v1::GetLeaseResponse> {
        Err(not_mocked())
    }

    async fn revoke_lease(&self, _: Request<v1::RevokeLeaseRequest>) -> Reply<v1::RevokeLeaseResponse> {
        Err(not_mocked())
    }
}
