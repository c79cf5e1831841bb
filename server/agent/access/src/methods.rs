//! The right that each API method requires, read from the protobuf schema (A1).

use std::{collections::HashMap, sync::LazyLock};

use prost::Message;
use quorate_core::access::{Need, Right};
use quorate_proto::{FILE_DESCRIPTOR_SET, v1};

/// Path prefix of all methods of the public API.
const PACKAGE: &str = "/quorate.v1.";

static METHODS: LazyLock<HashMap<String, Method>> = LazyLock::new(|| {
    let declared = schema_methods().filter(|method| method.right != v1::Right::Unspecified);
    declared.map(|method| (method.name.clone(), method)).collect()
});

/// The calls of the etcd listener, whose schema cannot declare rights. A transaction that reads also needs `see`.
const ETCD_RIGHTS: [(v1::Right, &[&str]); 3] = [
    // Clients list the members before they authenticate.
    (v1::Right::Anyone, &["Status"]),
    (v1::Right::See, &["Range", "ReadTxn", "Watch", "LeaseTimeToLive", "Observe"]),
    (
        v1::Right::Use,
        &[
            "Put",
            "DeleteRange",
            "Txn",
            "Compact",
            "LeaseGrant",
            "LeaseRevoke",
            "LeaseKeepAlive",
            "Lock",
            "Unlock",
            "Campaign",
            "Resign",
        ],
    ),
];

static ETCD_METHODS: LazyLock<HashMap<&str, Method>> = LazyLock::new(|| {
    let method =
        |name, right| Method { name: format!("etcd/{name}"), right, is_streaming: false, may_require_quorum: false };
    ETCD_RIGHTS.iter().flat_map(|(right, names)| names.iter().map(move |name| (*name, method(name, *right)))).collect()
});

/// A method of the public API, or of the etcd listener.
#[derive(Debug)]
pub struct Method {
    /// Its service and name, such as `LockService/AcquireLock`.
    pub name: String,
    /// The right that the method requires.
    pub right: v1::Right,
    /// Whether its response is a stream.
    pub is_streaming: bool,
    /// Whether its request has the field `require_quorum`.
    pub may_require_quorum: bool,
}

impl Method {
    /// Whether a request with this path is for the public API. Health and reflection are not.
    #[must_use]
    pub fn is_public(path: &str) -> bool {
        path.starts_with(PACKAGE)
    }

    /// Returns the method with this request path; none if it does not exist or declares no right.
    #[must_use]
    pub fn by_path(path: &str) -> Option<&'static Self> {
        METHODS.get(path.strip_prefix(PACKAGE)?)
    }

    /// Returns the method with this name, given with or without its service.
    #[must_use]
    pub fn by_name(name: &str) -> Option<&'static Self> {
        let short = |name: &str| name.rsplit('/').next().unwrap_or_default().to_ascii_lowercase();
        let own = METHODS.values().filter(|_| !name.starts_with("etcd/"));
        own.chain(ETCD_METHODS.values()).find(|method| short(&method.name) == short(name))
    }

    /// Returns the method of the etcd listener with this name.
    #[must_use]
    pub fn of_etcd(name: &str) -> Option<&'static Self> {
        ETCD_METHODS.get(name)
    }

    /// Returns the need that all calls of this method have. The service checks the needs that depend on the request.
    #[must_use]
    pub fn need(&self) -> Option<Need> {
        match self.right {
            v1::Right::Anyone | v1::Right::Holder => None,
            v1::Right::Members => Some(Need::Members),
            v1::Right::See => Some(Need::Right(Right::See)),
            v1::Right::Use => Some(Need::Right(Right::Use)),
            v1::Right::Operate => Some(Need::Right(Right::Operate)),
            v1::Right::OperateService => Some(Need::AnyOperate),
            v1::Right::Define => Some(Need::AnyDefine),
            v1::Right::Root | v1::Right::Unspecified => Some(Need::Right(Right::Root)),
        }
    }

    /// Whether the method counts towards `requests_per_second`. A renewal or a release does not, or other calls could
    /// make values expire, or keep a lock held (D6).
    #[must_use]
    pub fn is_rate_limited(&self) -> bool {
        let exempt =
            ["ValueService/RenewLease", "etcd/LeaseKeepAlive", "etcd/LeaseRevoke", "etcd/Unlock", "etcd/Resign"];
        self.need().is_some() && !exempt.contains(&self.name.as_str())
    }

    /// Whether the method is for operators.
    #[must_use]
    pub fn is_for_operators(&self) -> bool {
        !self.only_reads() && !matches!(self.right, v1::Right::Anyone | v1::Right::Holder | v1::Right::Use)
    }

    /// Whether the method needs a right only to read.
    #[must_use]
    pub fn only_reads(&self) -> bool {
        matches!(self.right, v1::Right::Members | v1::Right::See)
    }

    /// Returns the name of the method's right, for metrics.
    #[must_use]
    pub fn right_name(&self) -> &'static str {
        match self.right {
            v1::Right::Anyone => "anyone",
            v1::Right::Holder => "holder",
            v1::Right::Members | v1::Right::See => "see",
            v1::Right::Use => "use",
            v1::Right::Operate | v1::Right::OperateService => "operate",
            v1::Right::Define => "define",
            v1::Right::Root | v1::Right::Unspecified => "root",
        }
    }
}

fn schema_methods() -> impl Iterator<Item = Method> {
    let files = FileSet::decode(FILE_DESCRIPTOR_SET).unwrap_or_default().files;
    let (services, messages): (Vec<_>, Vec<_>) = files
        .into_iter()
        .filter(|file| file.package == "quorate.v1")
        .map(|file| (file.services, file.messages))
        .unzip();
    let has_field = |message: &MessageType| message.fields.iter().any(|field| field.name == "require_quorum");
    let with_field = messages.into_iter().flatten().filter(has_field);
    let with_field: Vec<String> = with_field.map(|message| format!(".quorate.v1.{}", message.name)).collect();
    services.into_iter().flatten().flat_map(move |Service { name, methods }| {
        let method = |rpc: Rpc| Method {
            name: format!("{name}/{}", rpc.name),
            right: rpc.options.unwrap_or_default().right(),
            is_streaming: rpc.streams,
            may_require_quorum: with_field.contains(&rpc.request),
        };
        methods.into_iter().map(method).collect::<Vec<_>>()
    })
}

/// The parts of `google.protobuf.FileDescriptorSet` that describe a method. The types of prost drop extensions.
#[derive(Message)]
struct FileSet {
    #[prost(message, repeated, tag = "1")]
    files: Vec<File>,
}

#[derive(Message)]
struct File {
    #[prost(string, tag = "2")]
    package: String,
    #[prost(message, repeated, tag = "4")]
    messages: Vec<MessageType>,
    #[prost(message, repeated, tag = "6")]
    services: Vec<Service>,
}

#[derive(Message)]
struct MessageType {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(message, repeated, tag = "2")]
    fields: Vec<Field>,
}

#[derive(Message)]
struct Field {
    #[prost(string, tag = "1")]
    name: String,
}

#[derive(Message)]
struct Service {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(message, repeated, tag = "2")]
    methods: Vec<Rpc>,
}

#[derive(Message)]
struct Rpc {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "2")]
    request: String,
    #[prost(message, optional, tag = "4")]
    options: Option<Options>,
    #[prost(bool, tag = "6")]
    streams: bool,
}

#[derive(Message)]
struct Options {
    #[prost(enumeration = "v1::Right", tag = "50701")]
    right: i32,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a1_every_method_declares_a_right() {
        for method in schema_methods() {
            assert_ne!(method.right, v1::Right::Unspecified, "{} needs `option (required_right)`", method.name);
        }
        assert_eq!(
            Method::by_path("/quorate.v1.AdminService/Backup").map(|method| method.right),
            Some(v1::Right::Root)
        );
        assert!(Method::by_path("/quorate.v1.AdminService/GetSecrets").is_none());
    }
}
