//! The served methods of etcd, and the errors for all others.

use std::sync::LazyLock;

use prost_reflect::{DescriptorPool, MethodDescriptor};
use quorate_proto::etcd::FILE_DESCRIPTOR_SET;
use tonic::Status;

/// Our way to do what a method of etcd does, by the start of its path in gRPC and in the gateway.
const ALTERNATIVES: [(&str, &str, &str); 7] = [
    ("/etcdserverpb.KV/RangeStream", "/v3/kv/rangestream", "use Range with a limit"),
    (
        "/etcdserverpb.Cluster/",
        "/v3/cluster/",
        "agents join by themselves; see `quorate members` and `quorate evict NODE --reason TEXT`",
    ),
    ("/etcdserverpb.Auth/", "/v3/auth/", "use `quorate access`, and an access key as the password"),
    ("/etcdserverpb.Maintenance/Snapshot", "/v3/maintenance/snapshot", "use `quorate backup FILE`"),
    (
        "/etcdserverpb.Maintenance/Defragment",
        "/v3/maintenance/defragment",
        "agents free unused space by themselves; see `quorate status`",
    ),
    ("/etcdserverpb.Maintenance/Downgrade", "/v3/maintenance/downgrade", "see `quorate upgrade`"),
    (
        "/etcdserverpb.Maintenance/",
        "/v3/maintenance/",
        "agents check their data and choose their leader; see `quorate quorum`",
    ),
];

static SCHEMA: LazyLock<DescriptorPool> =
    LazyLock::new(|| DescriptorPool::decode(FILE_DESCRIPTOR_SET).unwrap_or_default());

/// Returns the served method with this gRPC path.
pub fn method(path: &str) -> Option<MethodDescriptor> {
    let (service, name) = path.strip_prefix('/')?.split_once('/')?;
    SCHEMA.get_service_by_name(service)?.methods().find(|method| method.name() == name)
}

/// Returns the error for a path of gRPC or of the gateway that is not served; none if etcd has no such path either.
pub fn unimplemented(path: &str) -> Option<Status> {
    let (.., alternative) =
        ALTERNATIVES.iter().find(|(grpc, json, _)| path.starts_with(grpc) || path.starts_with(json))?;
    Some(Status::unimplemented(format!("Quorate does not serve this method of etcd: {alternative}")))
}
