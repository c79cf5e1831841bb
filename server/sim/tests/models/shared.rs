//! Code that both models use: violations, identities, and copy-on-write parts of a state.

use std::{
    hash::{DefaultHasher, Hash, Hasher},
    ops::Deref,
    sync::{Arc, OnceLock},
};

use quorate_core::types::{Boot, Identity, NodeId};
use quorate_sim::host::name;

/// A violation of an invariant.
#[derive(Clone, Debug, Hash, PartialEq, Eq)]
pub struct Violation {
    /// The id of the invariant, or "core" for an assertion.
    pub invariant: &'static str,
    /// A description of the evidence.
    pub what: String,
}

/// Returns the identity of a node at its start number `count`.
pub fn identity(number: usize, count: u64) -> Identity {
    let id = [number as u8; 16];
    Identity { name: name(number), id: NodeId(id), boot: Boot { count, id } }
}

/// A part of a state. Most steps leave it unchanged, so states share it and hash it once. Two parts are equal if their
/// digests are, which is how the checker compares whole states.
#[derive(Clone, Debug)]
pub struct Shared<T>(Arc<Part<T>>);

#[derive(Clone, Debug)]
struct Part<T> {
    content: T,
    digest: OnceLock<u64>,
}

impl<T: Clone + Hash> Shared<T> {
    pub fn new(content: T) -> Self {
        Self(Arc::new(Part { content, digest: OnceLock::new() }))
    }

    /// Changes the part in this state only.
    pub fn change<R>(&mut self, act: impl FnOnce(&mut T) -> R) -> R {
        let part = Arc::make_mut(&mut self.0);
        part.digest = OnceLock::new();
        act(&mut part.content)
    }

    fn digest(&self) -> u64 {
        *self.0.digest.get_or_init(|| {
            let mut hasher = DefaultHasher::new();
            self.0.content.hash(&mut hasher);
            hasher.finish()
        })
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0.content
    }
}

impl<T: Clone + Hash> Hash for Shared<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.digest().hash(state);
    }
}

impl<T: Clone + Hash> PartialEq for Shared<T> {
    fn eq(&self, other: &Self) -> bool {
        self.digest() == other.digest()
    }
}
