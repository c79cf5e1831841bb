//! The service `Lease`.

use futures_util::{StreamExt, TryStreamExt};
use quorate_agent_api::etcd::Failure;
use quorate_core::{
    access::PathAccess,
    values::etcd::{Error, KeyRange, MAX_LEASE_SECONDS, MIN_LEASE_SECONDS},
};
use quorate_proto::{
    etcd::etcdserverpb::{self as pb, lease_server::Lease},
    store::v1::{EtcdGrant, EtcdLeaseQuery, EtcdRevoke, etcd_change, etcd_request::Kind},
};
use tonic::{Code, Request, Response, Status, Streaming};

use crate::{
    Server,
    caller::{Call, RpcResult, RpcStream},
    error::{etcd_error, status},
};

/// A bit that each random id has. CoreDNS takes the low half of an id as a time to live, and ignores a large one.
const LARGE_ID_BIT: i64 = 1 << 30;
/// Maximum number of renewals of one stream that are under way. Clients renew all their leases on one stream.
const CONCURRENT_RENEWALS: usize = 64;

impl Call {
    pub async fn grant(&self, request: pb::LeaseGrantRequest) -> Result<pb::LeaseGrantResponse, Status> {
        let seconds = u64::try_from(request.ttl).unwrap_or(0).max(MIN_LEASE_SECONDS);
        if seconds > MAX_LEASE_SECONDS {
            return Err(etcd_error(Code::OutOfRange, "too large lease TTL"));
        }
        let id = if request.id == 0 { fastrand::i64(0..) | LARGE_ID_BIT } else { request.id };
        let grant = etcd_change::Kind::Grant(EtcdGrant { id, seconds });
        let (revision, ()) = self.caller.change_keys(grant).await.map_err(status)?;
        Ok(pb::LeaseGrantResponse { header: self.header(revision), id, ttl: seconds.cast_signed() })
    }

    async fn lease(&self, query: EtcdLeaseQuery) -> Result<pb::LeaseTimeToLiveResponse, Status> {
        let query = EtcdLeaseQuery { restricted: self.caller.has_restricted_leases(), ..query };
        let (revision, response) = self.caller.read_keys(Kind::Lease(query)).await.map_err(status)?;
        Ok(pb::LeaseTimeToLiveResponse { header: self.header(revision), ..response })
    }

    fn check_keys(&self, keys: &[Vec<u8>], access: PathAccess) -> Result<(), Status> {
        keys.iter().try_for_each(|key| self.caller.permit.check(&KeyRange::key(key).need(access))).map_err(status)
    }

    /// Ends a lease if the caller may delete all its keys, and returns the revision.
    async fn revoke(&self, id: i64) -> Result<u64, Status> {
        loop {
            let mut revoke = EtcdRevoke { id, checked_revision: 0 };
            if !self.caller.permit.allows(&KeyRange::default().need(PathAccess::Use)) {
                let lease = self.lease(EtcdLeaseQuery { id, with_keys: true, ..<_>::default() }).await?;
                self.check_keys(&lease.keys, PathAccess::Use)?;
                revoke.checked_revision = lease.header.map_or(1, |header| header.revision.cast_unsigned());
            }
            match self.caller.change_keys(etcd_change::Kind::Revoke(revoke)).await {
                Err(Failure::Refused(Error::LeaseChanged)) => {}
                result => return result.map(|(revision, ())| revision).map_err(status),
            }
        }
    }

    async fn renew(self, id: i64) -> Result<pb::LeaseKeepAliveResponse, Status> {
        self.caller.permit.recheck(0).await.map_err(status)?;
        let lease = self.lease(EtcdLeaseQuery { id, renew: true, ..<_>::default() }).await?;
        Ok(pb::LeaseKeepAliveResponse { header: lease.header, id, ttl: lease.granted_ttl })
    }
}

#[tonic::async_trait]
impl Lease for Server {
    type LeaseKeepAliveStream = RpcStream<pb::LeaseKeepAliveResponse>;

    async fn lease_grant(&self, request: Request<pb::LeaseGrantRequest>) -> RpcResult<pb::LeaseGrantResponse> {
        let (call, request) = self.accept("LeaseGrant", request).await?;
        call.grant(request).await.map(Response::new)
    }

    async fn lease_revoke(&self, request: Request<pb::LeaseRevokeRequest>) -> RpcResult<pb::LeaseRevokeResponse> {
        let (call, request) = self.accept("LeaseRevoke", request).await?;
        let revision = call.revoke(request.id).await?;
        Ok(Response::new(pb::LeaseRevokeResponse { header: call.header(revision) }))
    }

    async fn lease_keep_alive(
        &self,
        request: Request<Streaming<pb::LeaseKeepAliveRequest>>,
    ) -> RpcResult<Self::LeaseKeepAliveStream> {
        let (call, requests) = self.accept("LeaseKeepAlive", request).await?;
        let renewer = call.clone();
        let renewals = requests.map_ok(move |request| renewer.clone().renew(request.id));
        Ok(Response::new(call.stream(renewals.try_buffered(CONCURRENT_RENEWALS).boxed())))
    }

    async fn lease_time_to_live(
        &self,
        request: Request<pb::LeaseTimeToLiveRequest>,
    ) -> RpcResult<pb::LeaseTimeToLiveResponse> {
        let (call, request) = self.accept("LeaseTimeToLive", request).await?;
        let lease = call.lease(EtcdLeaseQuery { id: request.id, with_keys: request.keys, ..<_>::default() }).await?;
        call.check_keys(&lease.keys, PathAccess::See)?;
        Ok(Response::new(lease))
    }

    async fn lease_leases(&self, request: Request<pb::LeaseLeasesRequest>) -> RpcResult<pb::LeaseLeasesResponse> {
        let (call, _) = self.accept("LeaseTimeToLive", request).await?;
        let leases = call.caller.read_keys(Kind::ListLeases(call.caller.has_restricted_leases())).await;
        let (revision, leases) = leases.map_err(status)?;
        Ok(Response::new(pb::LeaseLeasesResponse { header: call.header(revision), ..leases }))
    }
}
