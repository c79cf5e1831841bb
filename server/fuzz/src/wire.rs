//! Fuzzes the decoding of peer frames: from bytes to protobuf to the core's types, and back.

use prost::Message;
use quorate_agent_wire::{decode, encode};
use quorate_proto::{codec::has_too_many_parts, peer::v1 as pb};

/// Decodes the bytes as a frame, as the transport does. A valid frame must stay the same when it is encoded and decoded
/// again.
pub fn wire(bytes: &[u8]) {
    if has_too_many_parts::<pb::Frame>(bytes) {
        return;
    }
    let Ok(frame) = pb::Frame::decode(bytes) else { return };
    let Ok(frame) = decode(frame) else { return };
    let again = encode(&frame).encode_to_vec();
    let back = pb::Frame::decode(again.as_slice()).expect("what was encoded is protobuf");
    assert_eq!(decode(back), Ok(frame), "what was read is not what was written");
}
