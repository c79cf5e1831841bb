//! Durable leases, which give values a time to live.

use std::time::Duration;

use quorate_proto::v1;

use super::to_wire;
use crate::client::Client;
use crate::error::Error;
use crate::request::request_id;

impl Client {
    /// Grants a lease of 1 s to 365 days. When it ends, all its values are deleted in one revision. Nothing renews it in the
    /// background: call [`renew_lease`](Self::renew_lease).
    ///
    /// As [`put_value`](Self::put_value).
    pub async fn grant_lease(&self, ttl: Duration) -> Result<v1::GrantLeaseResponse, Error> {
        let message = v1::GrantLeaseRequest { ttl: Some(to_wire(ttl)), request_id: request_id(), request_age: None };
        self.unary(message, |a, mut r| async move {
            r.get_mut().request_age = a.request_age();
            a.values().grant_lease(r).await
        })
        .await
    }

    /// Starts the time to live of a lease again. Count that time from before the call.
    ///
    /// Repeated when needed. Reasons: `BAD_REQUEST`, `LEASE_NOT_FOUND`, `CLUSTER_STATE`, `QUORUM_LOST`.
    pub async fn renew_lease(&self, lease_id: u64) -> Result<v1::RenewLeaseResponse, Error> {
        self.unary(v1::RenewLeaseRequest { lease_id }, |a, r| async move { a.values().renew_lease(r).await }).await
    }

    /// Returns a lease with its remaining time.
    ///
    /// As [`renew_lease`](Self::renew_lease).
    pub async fn lease(&self, lease_id: u64) -> Result<v1::GetLeaseResponse, Error> {
        let message = v1::GetLeaseRequest { lease_id, require_quorum: false };
        self.unary(message, |a, r| async move { a.values().get_lease(r).await }).await
    }

    /// Ends a lease and deletes its values.
    ///
    /// As [`put_value`](Self::put_value), with one more reason: `LEASE_NOT_FOUND`.
    pub async fn revoke_lease(&self, lease_id: u64) -> Result<v1::RevokeLeaseResponse, Error> {
        let message = v1::RevokeLeaseRequest { lease_id, request_id: request_id(), request_age: None };
        self.unary(message, |a, mut r| async move {
            r.get_mut().request_age = a.request_age();
            a.values().revoke_lease(r).await
        })
        .await
    }
}
