//! Codec for messages between agents. It rejects a message whose decoded form would take too much memory.
//!
//! Two bytes on the wire can be an empty list entry that takes hundreds of bytes in memory, so a limit on a message's
//! size does not limit its cost. [`PeerCodec`] counts the parts of a message before decoding it. The schema says which
//! fields are messages: client data in a bytes field counts as one part, whatever it contains.

use std::{collections::HashMap, marker::PhantomData, sync::LazyLock};

use bytes::Buf;
use prost::{Message, Name};
use prost_types::{DescriptorProto, FileDescriptorSet, field_descriptor_proto::Type};
use tonic::{
    Status,
    codec::{BufferSettings, Codec, DecodeBuf, Decoder},
};
use tonic_prost::{ProstCodec, ProstEncoder};

/// Maximum number of parts in one message: strings, bytes and messages, at all depths. A view of 10,000 members with
/// all their causes has fewer. Decoded, that many parts take at most 128 MiB.
pub const MAX_PARTS: usize = 262_144;
/// Maximum nesting depth. prost does not decode deeper messages either.
const MAX_DEPTH: usize = 100;

/// Maximum size of one frame, in bytes.
pub const MAX_BYTES: usize = 16 * 1024 * 1024;

/// Initial size of a buffer, in bytes. The buffer grows for a larger message.
const BUFFER_BYTES: usize = 8 * 1024;
/// Messages that are ready together are sent in chunks of about this many bytes. This is the default of tonic.
const CHUNK_BYTES: usize = 32 * 1024;

/// Codec of the stubs of `PeerService`: encodes `T`, and decodes `U` unless it has more than [`MAX_PARTS`] parts.
#[derive(Debug, Default)]
pub struct PeerCodec<T, U>(PhantomData<(T, U)>);

impl<T: Message + Send + 'static, U: Name + Default + Send + 'static> Codec for PeerCodec<T, U> {
    type Encode = T;
    type Decode = U;
    type Encoder = ProstEncoder<T>;
    type Decoder = Self;

    fn encoder(&mut self) -> Self::Encoder {
        ProstCodec::<T, U>::raw_encoder(BufferSettings::new(BUFFER_BYTES, CHUNK_BYTES))
    }

    fn decoder(&mut self) -> Self {
        Self(PhantomData)
    }
}

impl<T, U: Name + Default> Decoder for PeerCodec<T, U> {
    type Item = U;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<U>, Status> {
        let message = buffer.copy_to_bytes(buffer.remaining());
        if has_too_many_parts::<U>(&message) {
            return Err(Status::invalid_argument(format!("the message has more than {MAX_PARTS} parts")));
        }
        U::decode(message).map(Some).map_err(|error| Status::invalid_argument(error.to_string()))
    }
}

/// For each message of the schema, its message-typed fields: their numbers and their types.
struct MessageTypes {
    names: HashMap<String, usize>,
    fields: Vec<Vec<(u64, usize)>>,
}

static MESSAGE_TYPES: LazyLock<MessageTypes> = LazyLock::new(|| {
    let schema = FileDescriptorSet::decode(crate::FILE_DESCRIPTOR_SET).unwrap_or_default();
    let mut messages = Vec::new();
    for file in &schema.file {
        collect_messages(&format!(".{}", file.package()), &file.message_type, &mut messages);
    }
    let names: HashMap<String, usize> = messages.iter().map(|(name, _)| name.clone()).zip(0..).collect();
    let fields = messages.iter().map(|(_, message)| {
        let nested = message.field.iter().filter(|field| field.r#type() == Type::Message);
        let known = nested.filter_map(|field| {
            let number = u64::try_from(field.number()).ok()?;
            Some((number, *names.get(field.type_name())?))
        });
        known.collect()
    });
    MessageTypes { fields: fields.collect(), names }
});

fn collect_messages<'a>(scope: &str, messages: &'a [DescriptorProto], all: &mut Vec<(String, &'a DescriptorProto)>) {
    for message in messages {
        let name = format!("{scope}.{}", message.name());
        collect_messages(&name, &message.nested_type, all);
        all.push((name, message));
    }
}

/// Whether an encoded message has more than [`MAX_PARTS`] parts.
#[must_use]
pub fn has_too_many_parts<M: Name>(message: &[u8]) -> bool {
    // Each part takes at least two bytes, so short messages need no scan.
    if message.len() / 2 < MAX_PARTS {
        return false;
    }
    let mut remaining = MAX_PARTS;
    let type_index = MESSAGE_TYPES.names.get(&format!(".{}", M::full_name()));
    count_parts(message, type_index.copied(), MAX_DEPTH, &mut remaining);
    remaining == 0
}

/// Subtracts the parts of `message` from `remaining`, as far as the message can be parsed.
fn count_parts(mut message: &[u8], type_index: Option<usize>, depth: usize, remaining: &mut usize) {
    let fields = type_index.and_then(|type_index| MESSAGE_TYPES.fields.get(type_index));
    while let Some(part) = next_field(&mut message) {
        let Some((number, part)) = part else { continue };
        *remaining = remaining.saturating_sub(1);
        if *remaining == 0 {
            return;
        }
        let nested = fields.and_then(|fields| fields.iter().find(|(known, _)| *known == number));
        if let Some((_, type_index)) = nested
            && depth > 0
        {
            count_parts(part, Some(*type_index), depth - 1, remaining);
        }
    }
}

/// Parses the next field. Returns its number and bytes if it is length-delimited. None at the end, or if no field can
/// be parsed.
fn next_field<'a>(message: &mut &'a [u8]) -> Option<Option<(u64, &'a [u8])>> {
    let tag = varint(message)?;
    let length = match tag & 7 {
        0 => return varint(message).map(|_| None),
        1 => 8,
        2 => usize::try_from(varint(message)?).ok()?,
        5 => 4,
        // Groups, which proto3 lacks: prost skips them and discards their content.
        3 | 4 => return Some(None),
        _ => return None,
    };
    let (part, rest) = message.split_at_checked(length)?;
    *message = rest;
    Some((tag & 7 == 2).then_some((tag >> 3, part)))
}

fn varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for shift in (0..70).step_by(7) {
        let (&byte, rest) = bytes.split_first()?;
        *bytes = rest;
        value |= u64::from(byte & 0x7f).checked_shl(shift).unwrap_or(0);
        if byte & 0x80 == 0 {
            return Some(value);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use prost::Message;

    use super::{MAX_PARTS, MESSAGE_TYPES, count_parts, has_too_many_parts};
    use crate::peer::v1 as pb;

    fn frame(endpoints: usize) -> Vec<u8> {
        let endpoint = pb::Endpoint { network: "default".into(), address: "10.0.0.1:7501".into() };
        let hello = pb::Hello { cluster_id: "c".into(), endpoints: vec![endpoint; endpoints], ..pb::Hello::default() };
        let frame = pb::Frame { kind: Some(pb::frame::Kind::Hello(hello)) };
        pb::ChannelResponse { frames: vec![frame] }.encode_to_vec()
    }

    #[test]
    fn strings_and_messages_count_as_parts() {
        let mut remaining = MAX_PARTS;
        let type_index = MESSAGE_TYPES.names.get(".quorate.peer.v1.ChannelResponse").copied();
        assert!(type_index.is_some());
        count_parts(&frame(100), type_index, 100, &mut remaining);
        // The frame, the Hello, its cluster, and 100 times an endpoint with two texts.
        assert_eq!(MAX_PARTS - remaining, 3 + 300);
    }

    #[test]
    fn l1_long_list_of_empty_messages_has_too_many_parts() {
        assert!(!has_too_many_parts::<pb::ChannelResponse>(&frame(80_000)));
        assert!(has_too_many_parts::<pb::ChannelResponse>(&frame(90_000)));
        let empty = vec![pb::Report::default(); MAX_PARTS + 1];
        assert!(has_too_many_parts::<pb::Reports>(&pb::Reports { reports: empty }.encode_to_vec()));
    }

    #[test]
    fn garbage_is_left_to_the_decoder() {
        for garbage in [&b""[..], b"\xff", b"\x0a\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", b"\x07", &[0x80; 40]] {
            assert!(!has_too_many_parts::<pb::ChannelResponse>(garbage));
        }
    }

    #[test]
    fn bytes_field_counts_as_one_part() {
        // These empty lines would parse as a very large number of fields.
        let request = pb::Request { number: 1, body: vec![b'\n'; 2 * MAX_PARTS + 2] };
        assert!(!has_too_many_parts::<pb::Request>(&request.encode_to_vec()));
    }
}
