//! The envelope of a consensus message: its header and checksum.
//!
//! ```text
//!   0         1      2         18       26      30
//!   | version | kind | cluster | number | crc32 | body ...|
//! ```
//!
//! Numbers are little-endian; the checksum covers everything else. Links have checksums too, but the decoded content of
//! a message goes straight into the log.

use crate::{ids::ClusterUid, raft::codec::checksum};

const VERSION: u8 = 1;
const HEADER_BYTES: usize = 30;

/// The kind of a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    Request,
    Response,
}

/// One message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Envelope {
    pub kind: Kind,
    /// The cluster that the message belongs to.
    pub cluster: ClusterUid,
    /// Matches a response to its request.
    pub number: u64,
    pub body: Vec<u8>,
}

impl Envelope {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(HEADER_BYTES + self.body.len());
        bytes.push(VERSION);
        bytes.push(match self.kind {
            Kind::Request => 1,
            Kind::Response => 2,
        });
        bytes.extend_from_slice(&self.cluster.0);
        bytes.extend_from_slice(&self.number.to_le_bytes());
        bytes.extend_from_slice(&checksum(&bytes, &self.body).to_le_bytes());
        bytes.extend_from_slice(&self.body);
        bytes
    }

    pub(crate) fn decode(mut bytes: Vec<u8>) -> Result<Self, &'static str> {
        let (Some(header), Some(body)) = (bytes.first_chunk::<HEADER_BYTES>(), bytes.get(HEADER_BYTES..)) else {
            return Err("too short");
        };
        let [version, kind, fields @ ..] = header;
        let (cluster, fields) = fields.split_first_chunk().ok_or("too short")?;
        let (number, fields) = fields.split_first_chunk().ok_or("too short")?;
        let sum = fields.first_chunk().ok_or("too short")?;
        if *version != VERSION {
            return Err("unknown version");
        }
        if u32::from_le_bytes(*sum) != checksum(&header[..HEADER_BYTES - 4], body) {
            return Err("wrong checksum");
        }
        let kind = match kind {
            1 => Kind::Request,
            2 => Kind::Response,
            _ => return Err("unknown kind"),
        };
        let (cluster, number) = (ClusterUid(*cluster), u64::from_le_bytes(*number));
        bytes.drain(..HEADER_BYTES);
        Ok(Self { kind, cluster, number, body: bytes })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample() -> Envelope {
        Envelope { kind: Kind::Response, cluster: ClusterUid([3; 16]), number: 1 << 40, body: b"body".to_vec() }
    }

    #[test]
    fn envelope_round_trips() {
        assert_eq!(Envelope::decode(sample().encode()), Ok(sample()));
    }

    #[test]
    fn bit_flip_or_truncation_is_detected() {
        let bytes = sample().encode();
        for at in 0..bytes.len() {
            assert!(Envelope::decode(bytes[..at].to_vec()).is_err(), "cut at {at}");
            for bit in 0..8 {
                let mut bad = bytes.clone();
                bad[at] ^= 1 << bit;
                assert!(Envelope::decode(bad).is_err(), "bit {bit} of byte {at}");
            }
        }
    }
}
