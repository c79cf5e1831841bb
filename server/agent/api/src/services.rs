//! The agent's own gRPC services.

use std::sync::Arc;

use quorate_core::values::MAX_CHANGE_BYTES;
use quorate_proto::v1::{
    access_service_server::{AccessServiceServer, SERVICE_NAME as ACCESS},
    admin_service_server::{AdminServiceServer, SERVICE_NAME as ADMIN},
    admission_service_server::{AdmissionServiceServer, SERVICE_NAME as ADMISSION},
    barrier_service_server::{BarrierServiceServer, SERVICE_NAME as BARRIERS},
    call_service_server::{CallServiceServer, SERVICE_NAME as CALLS},
    election_service_server::{ElectionServiceServer, SERVICE_NAME as ELECTIONS},
    etcd_service_server::{EtcdServiceServer, SERVICE_NAME as ETCD},
    event_service_server::{EventServiceServer, SERVICE_NAME as EVENTS},
    fencing_service_server::{FencingServiceServer, SERVICE_NAME as FENCING},
    hierarchy_service_server::{HierarchyServiceServer, SERVICE_NAME as HIERARCHY},
    lock_service_server::{LockServiceServer, SERVICE_NAME as LOCKS},
    membership_service_server::{MembershipServiceServer, SERVICE_NAME as MEMBERSHIP},
    name_service_server::{NameServiceServer, SERVICE_NAME as NAMES},
    quorum_service_server::{QuorumServiceServer, SERVICE_NAME as QUORUM},
    recovery_service_server::{RecoveryServiceServer, SERVICE_NAME as RECOVERY},
    role_service_server::{RoleServiceServer, SERVICE_NAME as ROLES},
    session_service_server::{SERVICE_NAME as SESSIONS, SessionServiceServer},
    value_service_server::{SERVICE_NAME as VALUES, ValueServiceServer},
};
use tonic::service::Routes;

use super::{
    call::CallHandler,
    shared::context::{Context, Handlers},
};

/// Maximum bytes of a request. This exceeds any cursor, which is the longest thing that a client sends.
pub const MAX_REQUEST_BYTES: usize = 1024 * 1024;
/// The names of the services.
pub const SERVICES: [&str; 18] = [
    MEMBERSHIP, QUORUM, SESSIONS, NAMES, VALUES, LOCKS, ELECTIONS, BARRIERS, EVENTS, RECOVERY, ROLES, FENCING,
    HIERARCHY, ACCESS, ADMIN, ADMISSION, CALLS, ETCD,
];

/// Builds the routes of all services.
pub fn services(context: &Arc<Context>) -> Routes {
    Routes::new(MembershipServiceServer::new(Handlers).max_decoding_message_size(MAX_REQUEST_BYTES))
        .add_service(QuorumServiceServer::new(Handlers).max_decoding_message_size(MAX_REQUEST_BYTES))
        .add_service(SessionServiceServer::new(Handlers).max_decoding_message_size(MAX_REQUEST_BYTES))
        .add_service(NameServiceServer::new(Handlers).max_decoding_message_size(MAX_REQUEST_BYTES))
        .add_service(ValueServiceServer::new(Handlers).max_decoding_message_size(MAX_CHANGE_BYTES + MAX_REQUEST_BYTES))
        .add_service(EtcdServiceServer::new(Handlers).max_decoding_message_size(MAX_CHANGE_BYTES + MAX_REQUEST_BYTES))
        .add_service(LockServiceServer::new(Handlers).max_decoding_message_size(MAX_REQUEST_BYTES))
        .add_service(ElectionServiceServer::new(Handlers).max_decoding_message_size(MAX_REQUEST_BYTES))
        .add_service(BarrierServiceServer::new(Handlers).max_decoding_message_size(MAX_REQUEST_BYTES))
        .add_service(
            CallServiceServer::new(CallHandler(Arc::clone(context))).max_decoding_message_size(MAX_REQUEST_BYTES),
        )
        .add_service(EventServiceServer::new(Handlers).max_decoding_message_size(MAX_REQUEST_BYTES))
        .add_service(RecoveryServiceServer::new(Handlers).max_decoding_message_size(MAX_REQUEST_BYTES))
        .add_service(RoleServiceServer::new(Handlers).max_decoding_message_size(MAX_REQUEST_BYTES))
        .add_service(AdmissionServiceServer::new(Handlers).max_decoding_message_size(MAX_REQUEST_BYTES))
        .add_service(FencingServiceServer::new(Handlers).max_decoding_message_size(MAX_REQUEST_BYTES))
        .add_service(HierarchyServiceServer::new(Handlers).max_decoding_message_size(MAX_REQUEST_BYTES))
        .add_service(AccessServiceServer::new(Handlers).max_decoding_message_size(MAX_REQUEST_BYTES))
        .add_service(AdminServiceServer::new(Handlers).max_decoding_message_size(MAX_REQUEST_BYTES))
}
