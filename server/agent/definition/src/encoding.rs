//! Deterministic encoding of service definitions. Equal definitions have equal bytes on all nodes, since the cluster
//! database compares them.
//!
//! Protobuf writes the entries of a map in any order. This module sorts them, and keeps the size of the message.

use std::collections::{BTreeMap, HashMap};

use prost::{Message, encoding::encode_varint};
use quorate_proto::v1::{self, service::Kind};

/// Returns the bytes of a definition.
#[must_use]
pub fn encode(service: &v1::Service) -> Vec<u8> {
    let mut rest = service.clone();
    let placement = rest.placement.take().map(|placement| {
        let empty = v1::Service { placement: Some(<_>::default()), ..<_>::default() };
        encode_field(&empty, &encode_sorted(placement, |placement| &mut placement.selector))
    });
    let with_kind = |kind: Kind| v1::Service { kind: Some(kind), ..<_>::default() };
    let program = |program: v1::Program| encode_sorted(program, |program| &mut program.environment);
    let kind = rest.kind.take().map(|kind| match kind {
        Kind::Program(command) => encode_field(&with_kind(Kind::Program(<_>::default())), &program(command)),
        Kind::Task(command) => encode_field(&with_kind(Kind::Task(<_>::default())), &program(command)),
        Kind::Ocf(agent) => {
            encode_field(&with_kind(Kind::Ocf(<_>::default())), &encode_sorted(agent, |agent| &mut agent.parameters))
        }
        kind @ (Kind::Systemd(_) | Kind::SiteGroup(_)) => with_kind(kind).encode_to_vec(),
    });
    [encode_sorted(rest, |service| &mut service.secrets), placement.unwrap_or_default(), kind.unwrap_or_default()]
        .concat()
}

/// Encodes a message with one map. The entries come last, in the order of their keys.
fn encode_sorted<M: Message + Default>(mut message: M, map: fn(&mut M) -> &mut HashMap<String, String>) -> Vec<u8> {
    let entries = BTreeMap::from_iter(map(&mut message).drain());
    let mut bytes = message.encode_to_vec();
    for (key, value) in entries {
        let mut entry = M::default();
        map(&mut entry).insert(key, value);
        bytes.extend(entry.encode_to_vec());
    }
    bytes
}

/// Encodes a field with this content. `empty` has only that field, with an empty message.
fn encode_field(empty: &v1::Service, content: &[u8]) -> Vec<u8> {
    let mut bytes = empty.encode_to_vec();
    // The last byte is the length 0.
    bytes.pop();
    encode_varint(content.len() as u64, &mut bytes);
    bytes.extend(content);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_definitions_have_equal_bytes() {
        let map = || ('a'..='z').map(|letter| (letter.to_string(), "value".to_owned())).collect::<HashMap<_, _>>();
        let program = || v1::Program { command: vec!["b".into(), "a".into()], environment: map(), ..<_>::default() };
        let agent = || v1::OcfAgent { agent: "heartbeat:Dummy".into(), parameters: map() };
        let unit = || v1::SystemdUnit { unit: "a.service".into() };
        let kinds = || [Kind::Program(program()), Kind::Task(program()), Kind::Ocf(agent()), Kind::Systemd(unit())];
        let service = |kind| v1::Service {
            name: "db".into(),
            kind: Some(kind),
            secrets: map(),
            placement: Some(v1::Placement { selector: map(), with: "fs".into(), ..<_>::default() }),
            ..<_>::default()
        };
        for (first, second) in kinds().map(service).into_iter().zip(kinds().map(service)) {
            let bytes = encode(&first);
            assert_eq!((&bytes, bytes.len()), (&encode(&second), first.encoded_len()));
            assert_eq!(v1::Service::decode(&*bytes), Ok(first));
        }
    }
}
