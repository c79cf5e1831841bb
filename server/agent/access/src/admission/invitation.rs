//! Text encoding of an invitation: a prefix, then the message and its checksum in base64, without spaces.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use prost::Message;
use quorate_proto::store::v1::Invitation;
use ring::rand::{SystemRandom, generate};

/// Prefix of an invitation in this format.
const PREFIX: &str = "quorate-join-1.";

/// Generates the secret for a new invitation; none if the system gives no random numbers.
#[must_use]
pub fn secret() -> Option<Vec<u8>> {
    generate::<[u8; 16]>(&SystemRandom::new()).ok().map(|random| random.expose().to_vec())
}

/// Encodes an invitation.
#[must_use]
pub fn encode(invitation: &Invitation) -> String {
    let mut bytes = invitation.encode_to_vec();
    bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
    format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(bytes))
}

/// Decodes an invitation; none if the text is truncated, mistyped, or not an invitation.
#[must_use]
pub fn decode(text: &str) -> Option<Invitation> {
    let bytes = URL_SAFE_NO_PAD.decode(text.trim().strip_prefix(PREFIX)?).ok()?;
    let (body, sum) = bytes.split_last_chunk()?;
    let invitation = Invitation::decode(body).ok().filter(|invitation| !invitation.addresses.is_empty());
    invitation.filter(|_| crc32fast::hash(body) == u32::from_le_bytes(*sum))
}
