//! Resources and storage that a service controls and opens. They can pass from one service to another, and must not be
//! on two nodes (F8).

use alloc::{string::String, vec::Vec};
use core::hash::Hasher;

use siphasher::sip::SipHasher13;

/// The resource of a service.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Resource {
    /// The identity of its command, unit or resource agent, with all parameters.
    pub fingerprint: Fingerprint,
    /// The storage that the resource opens, as far as the definition shows.
    pub storage: Vec<Storage>,
    /// Identity of the object that a status check (*probe*) of the resource inspects, such as a mount point. Set if
    /// another service may have the same object on another node.
    pub probe_target: Option<Fingerprint>,
}

/// A hash that identifies a resource; 0 if that is unknown. The database stores it, so its computation never changes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Fingerprint(pub u64);

/// Storage that a resource opens.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Storage {
    /// Its kind and name, such as "the device /dev/sdb".
    pub name: String,
    /// Whether the resource uses only a part of it, as a file system does with a volume group.
    pub is_part: bool,
}

impl Fingerprint {
    /// Returns the fingerprint of a list of strings.
    pub fn of(parts: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        let mut hasher = SipHasher13::new();
        for part in parts {
            hasher.write(part.as_ref().as_bytes());
            // UTF-8 never has this byte.
            hasher.write(&[0xff]);
        }
        Self(hasher.finish())
    }
}

impl Storage {
    /// Returns whether two nodes must not open this storage and `other` at the same time.
    #[must_use]
    pub fn overlaps(&self, other: &Self) -> bool {
        self.name == other.name && !(self.is_part && other.is_part)
    }
}
