//! The values of the mock agent. Like an agent before 0.4.0, it ignores revisions, bounds and leases.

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

    /// Returns two pages, of different revisions.
    async fn list_values(&self, request: Request<v1::ListValuesRequest>) -> Reply<v1::ListValuesResponse> {
        let (path, next, revision) = if request.get_ref().page_token.is_empty() { ("a", "b", 1) } else { ("b", "", 2) };
        let page = v1::ListValuesResponse {
            header: Some(v1::ResponseHeader { revision, ..<_>::default() }),
            values: vec![v1::Value { path: path.to_owned(), ..<_>::default() }],
            next_page_token: next.to_owned(),
        };
        self.unary(format!("ListValues {path}"), page).await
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
