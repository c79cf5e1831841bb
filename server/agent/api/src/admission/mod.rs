//! `AdmissionService`: invitations, and the recorded keys of the nodes.

pub(super) mod leader;

use std::{ops::RangeInclusive, time::Duration};

use quorate_agent_access::admission::invitation;
use quorate_agent_tls::{
    registry,
    x509::{hex, pem, sha256},
};
use quorate_core::{
    status::{MembershipState, NodeStatus},
    types::WallTime,
};
use quorate_proto::{
    store::v1::{Invitation, OpenInvitation, Registry, admission_request::Kind},
    v1::{
        CancelInvitationRequest, CancelInvitationResponse, GetAdmissionRequest, GetAdmissionResponse,
        InviteNodeRequest, InviteNodeResponse, NodeInvitation, NodeKey, admission_service_server::AdmissionService,
    },
};
use tonic::{Request, Response};

use self::leader::NOT_READY;
use super::shared::{
    context::{Caller, Handlers, RpcResult},
    error::ApiError,
    map, request,
};

/// Allowed lifetime of an invitation. The maximum is the default.
const TTL_RANGE: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_secs(3600);
/// Maximum number of addresses in an invitation.
const MAX_CONTACTS: usize = 3;

async fn members(caller: &Caller) -> Result<Vec<NodeStatus>, ApiError> {
    Ok(caller.handle.nodes().await?.into_iter().filter(|node| node.membership == MembershipState::Member).collect())
}

async fn invite(caller: &Caller, asked: InviteNodeRequest) -> Result<InviteNodeResponse, ApiError> {
    let node = request::node_name("node_name", &asked.node_name)?.to_string();
    if rustls::pki_types::DnsName::try_from(node.as_str()).is_err() {
        return Err(ApiError::bad_request("node_name", "must be a DNS name, because the certificate contains it"));
    }
    let ttl = asked.ttl.map_or(Ok(*TTL_RANGE.end()), |ttl| request::parse_duration("ttl", ttl))?;
    if !TTL_RANGE.contains(&ttl) {
        return Err(ApiError::bad_request("ttl", "must be 1 s to 1 h"));
    }
    let members = members(caller).await?;
    if members.iter().any(|member| member.name.as_str() == node) {
        let text = "a member has this name: choose another name, or stop its agent first to replace its key";
        return Err(ApiError::ClusterState { state: "member", text });
    }
    let secret = invitation::secret().ok_or(ApiError::Internal("the system gives no random numbers"))?;
    let (hash, ttl_millis) = (sha256(&secret), ttl.as_millis().try_into().unwrap_or_default());
    let open = OpenInvitation { node: node.clone(), secret_hash: hash.clone(), unix_millis: 0, ttl_millis };
    let registry = leader::request_registry(caller, &node, Kind::Invite(open)).await?;
    let open = registry.invitations.iter().find(|open| open.secret_hash == hash).ok_or(ApiError::OutcomeUnknown)?;
    let (network, addresses) = contacts(caller, &members, &registry).ok_or(NOT_READY)?;
    let invitation = invitation::encode(&Invitation {
        cluster: caller.info.cluster.clone(),
        node,
        secret,
        authority_hash: sha256(registry.authorities.first().ok_or(NOT_READY)?),
        least_revision: registry.least_revision,
        network,
        addresses,
    });
    Ok(InviteNodeResponse { header: caller.header(), invitation, expire_time: timestamp(registry::expiry(open)) })
}

/// Returns this node's first network, and addresses on it: of this node, and of other members with a recorded key.
fn contacts(caller: &Caller, members: &[NodeStatus], registry: &Registry) -> Option<(String, Vec<String>)> {
    let (network, own) = caller.info.advertise_addresses.first()?;
    let others = members.iter().filter(|member| registry::recorded_key(registry, member.name.as_str()).is_some());
    let others = others
        .flat_map(|member| &member.endpoints)
        .filter(|(member_network, member_address)| member_network == network && member_address != own);
    let addresses = std::iter::once(own).chain(others.map(|(_, address)| address));
    Some((network.to_string(), addresses.take(MAX_CONTACTS).map(ToString::to_string).collect()))
}

async fn cancel(caller: &Caller, asked: CancelInvitationRequest) -> Result<CancelInvitationResponse, ApiError> {
    let node = request::node_name("node_name", &asked.node_name)?.to_string();
    let before = leader::request_registry(caller, &node, Kind::Cancel(node.clone())).await?;
    let cancelled = before.invitations.iter().any(|open| open.node == node);
    Ok(CancelInvitationResponse { header: caller.header(), cancelled })
}

async fn get(caller: &Caller) -> Result<GetAdmissionResponse, ApiError> {
    let response = leader::request(caller, "", Kind::Read(true)).await?;
    let authority_certificate = if response.root.is_empty() { String::new() } else { pem(&response.root) };
    let registry = leader::registry_of(response)?;
    let members = members(caller).await?.into_iter().map(|member| member.name.to_string());
    let keys = registry.keys.iter().map(|key| NodeKey {
        node_name: key.node.clone(),
        fingerprint: hex(&key.fingerprint),
        admit_time: timestamp(key.unix_millis),
        invited: !key.secret_hash.is_empty() && registry.secrets.iter().all(|known| known.id != key.secret_hash),
        had_authority_key: registry.holders.contains(&key.node),
    });
    let invitation = |open: &OpenInvitation| NodeInvitation {
        node_name: open.node.clone(),
        expire_time: timestamp(registry::expiry(open)),
    };
    Ok(GetAdmissionResponse {
        header: caller.header(),
        authority_fingerprint: hex(&sha256(registry.authorities.first().ok_or(NOT_READY)?)),
        authority_generation: registry.generation,
        authority_certificate,
        keys: keys.collect(),
        invitations: registry.invitations.iter().map(invitation).collect(),
        members_without_key: members.filter(|name| registry::recorded_key(&registry, name).is_none()).collect(),
    })
}

fn timestamp(unix_millis: u64) -> Option<prost_types::Timestamp> {
    Some(map::timestamp(WallTime(unix_millis)))
}

#[tonic::async_trait]
impl AdmissionService for Handlers {
    async fn invite_node(&self, request: Request<InviteNodeRequest>) -> RpcResult<InviteNodeResponse> {
        Ok(Response::new(invite(&Caller::of(&request)?, request.into_inner()).await?))
    }

    async fn cancel_invitation(
        &self,
        request: Request<CancelInvitationRequest>,
    ) -> RpcResult<CancelInvitationResponse> {
        Ok(Response::new(cancel(&Caller::of(&request)?, request.into_inner()).await?))
    }

    async fn get_admission(&self, request: Request<GetAdmissionRequest>) -> RpcResult<GetAdmissionResponse> {
        Ok(Response::new(get(&Caller::of(&request)?).await?))
    }
}
