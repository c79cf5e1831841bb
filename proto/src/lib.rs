//! The gRPC schema of Quorate and its Rust stubs.
//!
//! [`v1`] is the public API, [`peer::v1`] is the protocol between agents, and [`store::v1`] is their stored state. The
//! stubs in `src/gen` are written by `cargo run -p quorate-codegen` and committed, so that building needs neither
//! protoc nor a generator.

pub mod codec;
mod public_codec;

/// The encoded `FileDescriptorSet` of all packages with their comments, for server reflection.
pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!("gen/descriptors.bin");

/// The domain of every `google.rpc.ErrorInfo` of the public API.
pub const ERROR_DOMAIN: &str = "quorate.v1";

/// The public API, package `quorate.v1`.
#[allow(missing_docs, clippy::all, clippy::pedantic, unused_qualifications, rustdoc::all)]
pub mod v1 {
    include!("gen/quorate.v1.rs");
}

/// The protocol between agents.
pub mod peer {
    /// Package `quorate.peer.v1`.
    #[allow(missing_docs, clippy::all, clippy::pedantic, unused_qualifications, rustdoc::all)]
    pub mod v1 {
        include!("gen/quorate.peer.v1.rs");
    }
}

/// The file format of the cluster database.
pub mod store {
    /// Package `quorate.store.v1`.
    #[allow(missing_docs, clippy::all, clippy::pedantic, unused_qualifications, rustdoc::all)]
    pub mod v1 {
        include!("gen/quorate.store.v1.rs");
    }
}

/// The part of etcd's v3 protocol that agents serve.
pub mod etcd {
    /// The encoded `FileDescriptorSet` of its packages, without comments.
    pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!("gen/etcd_descriptors.bin");

    /// Keys and events.
    #[allow(missing_docs, clippy::all, clippy::pedantic, unused_qualifications, rustdoc::all)]
    pub mod mvccpb {
        include!("gen/mvccpb.rs");
    }

    /// The main services.
    #[allow(missing_docs, clippy::all, clippy::pedantic, unused_qualifications, rustdoc::all)]
    pub mod etcdserverpb {
        include!("gen/etcdserverpb.rs");
    }

    /// Locks.
    #[allow(missing_docs, clippy::all, clippy::pedantic, unused_qualifications, rustdoc::all)]
    pub mod v3lockpb {
        include!("gen/v3lockpb.rs");
    }

    /// Elections.
    #[allow(missing_docs, clippy::all, clippy::pedantic, unused_qualifications, rustdoc::all)]
    pub mod v3electionpb {
        include!("gen/v3electionpb.rs");
    }
}
