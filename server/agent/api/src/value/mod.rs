//! `ValueService`: durable values.

mod change;
mod message;
mod position;
mod request;
mod visible;
mod watch;

use quorate_core::{
    access::Need,
    values::{Edit, INTERNAL_PREFIX, LeaseTimes, PathRange, Query, ValuesChange},
};
use quorate_proto::{
    store::v1::LeaseQuery,
    v1::{self, ResponseHeader, value_service_server::ValueService},
};
use tonic::{Request, Response};

use self::{
    change::ChangeReceipt, message::value, request::check_reserved_path, visible::check_revision, watch::ValueWatch,
};
use super::{
    shared::{
        context::{Caller, Handlers, RpcResult, RpcStream, mark_filtered},
        error::ApiError,
        page::{self, PageTokens},
        request::{claimable_path, is_latest},
        watch::respond,
    },
    staleness::LocalRead,
};

/// Default number of values in a page.
const DEFAULT_PAGE_SIZE: usize = 100;

impl Caller {
    /// Returns the response of a read. Only a local read can be stale.
    fn read_response<T>(
        &self,
        consistency: i32,
        revision: u64,
        message: impl FnOnce(Option<ResponseHeader>) -> T,
    ) -> RpcResult<T> {
        if is_latest(consistency) {
            return Ok(Response::new(message(self.confirmed_header(revision))));
        }
        let mut response = Response::new(message(self.storage_header(revision)));
        response.extensions_mut().insert(LocalRead);
        Ok(response)
    }

    /// Returns whether a read needs the leader. A node that has not joined sends a local read to another agent.
    async fn needs_leader(&self, consistency: i32) -> Result<bool, ApiError> {
        if !is_latest(consistency) && self.expects_cluster().await? {
            self.check_joined()?;
        }
        Ok(is_latest(consistency))
    }

    async fn query_lease(
        &self,
        id: u64,
        renew: bool,
    ) -> Result<(Option<ResponseHeader>, Option<v1::ValueLease>), ApiError> {
        let query = LeaseQuery { id: request::lease_id(id)?, renew };
        self.check_cluster()?;
        let (revision, times) = self.request_leader(query).await?;
        Ok((self.confirmed_header(revision), Some(message::lease(id, times.ok_or(ApiError::LeaseNotFound(id))?))))
    }
}

#[tonic::async_trait]
impl ValueService for Handlers {
    type WatchValuesStream = RpcStream<v1::WatchValuesResponse>;

    async fn get_value(&self, request: Request<v1::GetValueRequest>) -> RpcResult<v1::GetValueResponse> {
        let caller = Caller::of(&request)?;
        let v1::GetValueRequest { path, consistency, revision, .. } = request.into_inner();
        let query = Query { path: Some(caller.readable_path("path", &path)?), revision, ..Query::default() };
        check_reserved_path(&caller, &path)?;
        let page = check_revision(revision, caller.read_values(query, caller.needs_leader(consistency).await?).await?)?;
        let value = page.values.first().map(|(path, stored)| value(path, stored));
        caller.read_response(consistency, page.revision, |header| v1::GetValueResponse { header, value })
    }

    async fn put_value(&self, request: Request<v1::PutValueRequest>) -> RpcResult<v1::PutValueResponse> {
        let caller = Caller::of(&request)?;
        let v1::PutValueRequest { path, value, conditions, request_id, lease_id, ttl, period, request_age } =
            request.into_inner();
        if ttl.is_some() && lease_id != 0 {
            return Err(ApiError::bad_request("ttl", "must not be set together with lease_id").into());
        }
        let edit = Edit {
            path: claimable_path("path", &path)?,
            value: Some(request::check_content("value", value)?),
            lease: lease_id,
        };
        let change =
            ValuesChange { edits: vec![edit], grant: ttl.map(request::lease_grant).transpose()?, ..<_>::default() };
        let ChangeReceipt { revision, lease, .. } = caller
            .change_values(change, request::Conditions { all: conditions, period }, &request_id, request_age)
            .await?;
        let header = caller.confirmed_header(revision);
        Ok(Response::new(v1::PutValueResponse { header, modified_revision: revision, lease_id: lease.max(lease_id) }))
    }

    async fn delete_value(&self, request: Request<v1::DeleteValueRequest>) -> RpcResult<v1::DeleteValueResponse> {
        let caller = Caller::of(&request)?;
        let v1::DeleteValueRequest { path, conditions, request_id, request_age } = request.into_inner();
        let edits = vec![Edit { path: claimable_path("path", &path)?, value: None, lease: 0 }];
        let change = ValuesChange { edits, ..<_>::default() };
        let receipt = caller.change_values(change, conditions.into(), &request_id, request_age).await?;
        Ok(Response::new(v1::DeleteValueResponse {
            header: caller.confirmed_header(receipt.revision),
            deleted: receipt.changed > 0,
        }))
    }

    async fn change_values(&self, request: Request<v1::ChangeValuesRequest>) -> RpcResult<v1::ChangeValuesResponse> {
        let caller = Caller::of(&request)?;
        let v1::ChangeValuesRequest { conditions, edits, request_id, period, request_age } = request.into_inner();
        let change = ValuesChange { edits: request::edits(edits)?, ..<_>::default() };
        let ChangeReceipt { revision, changed, .. } = caller
            .change_values(change, request::Conditions { all: conditions, period }, &request_id, request_age)
            .await?;
        Ok(Response::new(v1::ChangeValuesResponse { header: caller.confirmed_header(revision), revision, changed }))
    }

    async fn delete_values(&self, request: Request<v1::DeleteValuesRequest>) -> RpcResult<v1::DeleteValuesResponse> {
        let caller = Caller::of(&request)?;
        let v1::DeleteValuesRequest { prefix, start_path, end_path, all, conditions, request_id, request_age } =
            request.into_inner();
        let range = request::range(&caller, prefix, start_path, end_path)?;
        if range == PathRange::default() && !all {
            return Err(ApiError::bad_request("prefix", "is empty: set `all` to delete all values").into());
        }
        if range.prefix.starts_with(INTERNAL_PREFIX) {
            return Err(ApiError::bad_request(
                "prefix",
                format!("paths under {INTERNAL_PREFIX} belong to the cluster"),
            )
            .into());
        }
        caller.require(Need::UseAll(range.prefix.clone()))?;
        let change = ValuesChange { delete_range: Some(range), ..<_>::default() };
        let ChangeReceipt { revision, changed, .. } =
            caller.change_values(change, conditions.into(), &request_id, request_age).await?;
        Ok(Response::new(v1::DeleteValuesResponse {
            header: caller.confirmed_header(revision),
            revision,
            deleted: changed,
        }))
    }

    async fn count_values(&self, request: Request<v1::CountValuesRequest>) -> RpcResult<v1::CountValuesResponse> {
        let caller = Caller::of(&request)?;
        let v1::CountValuesRequest { prefix, start_path, end_path, consistency, revision, .. } = request.into_inner();
        let query = Query {
            range: request::range(&caller, prefix.clone(), start_path, end_path)?,
            revision,
            ..Query::default()
        };
        let filter = caller.permit.path_filter();
        let (revision, count) = caller.count_values(query, caller.needs_leader(consistency).await?, &filter).await?;
        caller.read_response(consistency, revision, |header| v1::CountValuesResponse {
            header: mark_filtered(header, &filter, &prefix),
            count,
        })
    }

    async fn grant_lease(&self, request: Request<v1::GrantLeaseRequest>) -> RpcResult<v1::GrantLeaseResponse> {
        let caller = Caller::of(&request)?;
        let v1::GrantLeaseRequest { ttl, request_id, request_age } = request.into_inner();
        let grant = request::lease_grant(ttl.unwrap_or_default())?;
        let change = ValuesChange { grant: Some(grant), ..<_>::default() };
        let receipt = caller.change_values(change, Vec::new().into(), &request_id, request_age).await?;
        let age = request_age.and_then(|age| age.try_into().ok()).unwrap_or_default();
        let lease =
            message::lease(receipt.lease, LeaseTimes { ttl: grant.ttl, remaining: grant.ttl.saturating_sub(age) });
        Ok(Response::new(v1::GrantLeaseResponse {
            header: caller.confirmed_header(receipt.revision),
            lease: Some(lease),
        }))
    }

    async fn renew_lease(&self, request: Request<v1::RenewLeaseRequest>) -> RpcResult<v1::RenewLeaseResponse> {
        let caller = Caller::of(&request)?;
        let (header, lease) = caller.query_lease(request.into_inner().lease_id, true).await?;
        Ok(Response::new(v1::RenewLeaseResponse { header, lease }))
    }

    async fn get_lease(&self, request: Request<v1::GetLeaseRequest>) -> RpcResult<v1::GetLeaseResponse> {
        let caller = Caller::of(&request)?;
        let (header, lease) = caller.query_lease(request.into_inner().lease_id, false).await?;
        Ok(Response::new(v1::GetLeaseResponse { header, lease }))
    }

    async fn revoke_lease(&self, request: Request<v1::RevokeLeaseRequest>) -> RpcResult<v1::RevokeLeaseResponse> {
        let caller = Caller::of(&request)?;
        let v1::RevokeLeaseRequest { lease_id, request_id, request_age } = request.into_inner();
        let change = ValuesChange { revoke: Some(request::lease_id(lease_id)?), ..<_>::default() };
        let ChangeReceipt { revision, changed, .. } =
            caller.change_values(change, Vec::new().into(), &request_id, request_age).await?;
        Ok(Response::new(v1::RevokeLeaseResponse {
            header: caller.confirmed_header(revision),
            revision,
            deleted: changed,
        }))
    }

    async fn list_values(&self, request: Request<v1::ListValuesRequest>) -> RpcResult<v1::ListValuesResponse> {
        let caller = Caller::of(&request)?;
        let request = request.into_inner();
        let range = request::range(&caller, request.prefix.clone(), request.start_path, request.end_path)?;
        let (count, listing) =
            (page::size(request.page_size, DEFAULT_PAGE_SIZE)? as u32, PageTokens::of("values", &request.prefix));
        let token = listing.read_text(&request.page_token)?.unwrap_or_default();
        if !token.is_empty() {
            caller.check_joined()?;
        }
        let (after, revision) = position::parse(&token, request.revision, caller.handle.cluster())?;
        let _memory = caller.memory.admit_page().await;
        let query = Query { range, after, count, paths_only: request.paths_only, revision, ..Query::default() };
        let filter = caller.permit.path_filter();
        let page = check_revision(
            request.revision,
            caller.visible_values(query, caller.needs_leader(request.consistency).await?, &filter).await?,
        )?;
        let last = page.values.last().filter(|_| page.more);
        caller.read_response(request.consistency, page.revision, |header| v1::ListValuesResponse {
            header: mark_filtered(header, &filter, &request.prefix),
            values: page.values.iter().map(|(path, stored)| value(path, stored)).collect(),
            next_page_token: last
                .map(|(path, _)| {
                    listing.after_text(&position::format(path.as_str(), page.revision, caller.handle.cluster()))
                })
                .unwrap_or_default(),
        })
    }

    async fn watch_values(&self, request: Request<v1::WatchValuesRequest>) -> RpcResult<Self::WatchValuesStream> {
        let caller = Caller::of(&request)?;
        let watch = ValueWatch::open(&caller, request.into_inner()).await?;
        Ok(respond(watch, caller.permit))
    }
}
