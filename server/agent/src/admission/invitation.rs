//! An invitation as one word: a prefix, then the message and its checksum in base64.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use prost::Message;
use quorate_proto::store::v1::Invitation;
use ring::rand::{SystemRandom, generate};

/// How an invitation of this format begins.
const PREFIX: &str = "quorate-join-1.";

/// The secret for a new invitation; none if the system gives no random numbers.
#[must_use]
pub fn secret() -> Option<Vec<u8>> {
    generate::<[u8; 16]>(&SystemRandom::new()).ok().map(|random| random.expose().to_vec())
}

/// Writes an invitation.
#[must_use]
pub fn encode(invitation: &Invitation) -> String {
    let mut bytes = invitation.encode_to_vec();
    bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
    format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(bytes))
}

/// Reads an invitation; none if the text is cut off, mistyped, or something else.
#[must_use]
pub fn decode(text: &str) -> Option<Invitation> {
    let bytes = URL_SAFE_NO_PAD.decode(text.trim().strip_prefix(PREFIX)?).ok()?;
    let (body, sum) = bytes.split_last_chunk()?;
    let invitation = Invitation::decode(body).ok().filter(|invitation| !invitation.addresses.is_empty());
    invitation.filter(|_| crc32fast::hash(body) == u32::from_le_bytes(*sum))
}
