//! The content of the identity file, encoded as protobuf so that later versions can add to it.

use prost::Message;
use quorate_consensus::Position;
use quorate_core::{
    DurableState,
    types::{Boot, ClusterUid, Features, Identity, Incarnation, NodeId, NodeName},
    wire::Eviction,
};

/// The content of the identity file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct IdentityFile {
    pub(super) cluster: String,
    pub(super) node_name: NodeName,
    pub(super) node_id: NodeId,
    pub(super) boot_count: u64,
    /// When the folder was made, in milliseconds since 1970; 0 in folders that were made before this was recorded.
    pub(super) created_millis: u64,
    pub(super) durable: DurableState,
    /// A copy of the watermark of the database.
    pub(super) watermark: Position,
    /// The last known starts of members, the most recent members first.
    pub(super) known_starts: Vec<Identity>,
}

#[derive(Message)]
struct IdentityMessage {
    #[prost(string, tag = "1")]
    cluster: String,
    #[prost(string, tag = "2")]
    node_name: String,
    #[prost(bytes = "vec", tag = "3")]
    node_id: Vec<u8>,
    #[prost(uint64, tag = "4")]
    boot_count: u64,
    #[prost(uint64, tag = "5")]
    promised: u64,
    #[prost(message, repeated, tag = "6")]
    evictions: Vec<EvictionMessage>,
    #[prost(bytes = "vec", tag = "7")]
    cluster_uid: Vec<u8>,
    #[prost(uint64, tag = "8")]
    born: u64,
    #[prost(uint64, tag = "9")]
    features_used: u64,
    #[prost(uint64, tag = "10")]
    journal_generation: u64,
    #[prost(uint32, tag = "11")]
    journal_frames: u32,
    #[prost(message, repeated, tag = "12")]
    known_starts: Vec<StartMessage>,
    #[prost(uint64, tag = "13")]
    outdated_voters_index: u64,
    #[prost(bool, tag = "14")]
    had_long_votes: bool,
}

#[derive(Message)]
struct StartMessage {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(bytes = "vec", tag = "2")]
    node_id: Vec<u8>,
    #[prost(uint64, tag = "3")]
    boot_count: u64,
    #[prost(bytes = "vec", tag = "4")]
    boot_id: Vec<u8>,
}

impl StartMessage {
    fn of(Identity { name, id, boot }: &Identity) -> Self {
        Self { name: name.to_string(), node_id: id.0.to_vec(), boot_count: boot.count, boot_id: boot.id.to_vec() }
    }

    fn into_identity(self) -> Result<Identity, String> {
        let id = |bytes: Vec<u8>| bytes.try_into().map_err(|_| "an id of a member is not 16 bytes long");
        let boot = Boot { count: self.boot_count, id: id(self.boot_id)? };
        Ok(Identity { name: parse_name(&self.name)?, id: NodeId(id(self.node_id)?), boot })
    }
}

#[derive(Message)]
struct EvictionMessage {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(uint64, tag = "2")]
    stamp: u64,
    #[prost(bool, tag = "3")]
    evicted: bool,
    #[prost(string, tag = "4")]
    reason: String,
}

impl IdentityFile {
    /// Creates a new identity, which has not started yet.
    pub(super) fn new(cluster: &str, name: &NodeName, created_millis: u64) -> Self {
        let (cluster, node_name, node_id) = (cluster.into(), name.clone(), NodeId(uuid::Uuid::new_v4().into_bytes()));
        let (boot_count, durable, watermark, known_starts) = <_>::default();
        Self { cluster, node_name, node_id, boot_count, created_millis, durable, watermark, known_starts }
    }

    /// Encodes the body.
    pub(super) fn encode(&self) -> Vec<u8> {
        let evictions = self.durable.evictions.iter().map(|eviction| EvictionMessage {
            name: eviction.name.to_string(),
            stamp: eviction.stamp,
            evicted: eviction.evicted,
            reason: eviction.reason.clone(),
        });
        let message = IdentityMessage {
            cluster: self.cluster.clone(),
            node_name: self.node_name.to_string(),
            node_id: self.node_id.0.to_vec(),
            boot_count: self.boot_count,
            born: self.created_millis,
            journal_generation: self.watermark.0,
            journal_frames: self.watermark.1,
            known_starts: self.known_starts.iter().map(StartMessage::of).collect(),
            features_used: self.durable.features_used.0,
            outdated_voters_index: self.durable.outdated_voters_index,
            had_long_votes: self.durable.had_long_votes,
            promised: self.durable.promised.0,
            evictions: evictions.collect(),
            cluster_uid: self.durable.cluster.map(|cluster| cluster.0.to_vec()).unwrap_or_default(),
        };
        message.encode_to_vec()
    }

    /// Decodes the body. The error describes the invalid part.
    pub(super) fn decode(bytes: &[u8]) -> Result<Self, String> {
        let message = IdentityMessage::decode(bytes).map_err(|error| error.to_string())?;
        let node_id = message.node_id.try_into().map_err(|_| "its node id is not 16 bytes long")?;
        let cluster = match message.cluster_uid.as_slice() {
            [] => None,
            bytes => Some(ClusterUid(bytes.try_into().map_err(|_| "its cluster uid is not 16 bytes long")?)),
        };
        let evictions = message.evictions.into_iter().map(|eviction| {
            let EvictionMessage { name, stamp, evicted, reason } = eviction;
            Ok(Eviction { name: parse_name(&name)?, stamp, evicted, reason })
        });
        let starts = message.known_starts.into_iter().map(StartMessage::into_identity);
        Ok(Self {
            cluster: message.cluster,
            node_name: parse_name(&message.node_name)?,
            node_id: NodeId(node_id),
            boot_count: message.boot_count,
            created_millis: message.born,
            watermark: (message.journal_generation, message.journal_frames),
            known_starts: starts.collect::<Result<_, _>>()?,
            durable: DurableState {
                promised: Incarnation(message.promised),
                evictions: evictions.collect::<Result<_, String>>()?,
                cluster,
                features_used: Features(message.features_used),
                outdated_voters_index: message.outdated_voters_index,
                had_long_votes: message.had_long_votes,
            },
        })
    }
}

fn parse_name(text: &str) -> Result<NodeName, String> {
    NodeName::new(text).map_err(|error| error.to_string())
}
