//! Converts Corosync's token timeout to the time for which the cluster bears a silent node.

use std::time::Duration;

use crate::tree::Element;

/// The keys of `totem` that make up the time.
pub const KEYS: [&str; 3] = ["token", "token_coefficient", "consensus"];
const DEFAULT_TOKEN_MILLIS: u64 = 3000;
const DEFAULT_COEFFICIENT_MILLIS: u64 = 650;
/// The range of `timing.detect_timeout` and `quorum.lease`.
const MIN_MILLIS: u64 = 300;
const MAX_MILLIS: u64 = 60_000;
/// The longest outage after which TCP repeats a packet within `MAX_MILLIS`, since it doubles its pauses from 200 ms.
const MAX_OUTAGE_MILLIS: u64 = 50_000;

/// The times of a cluster in Corosync.
pub struct Token {
    /// The longest outage that nobody notices.
    outage: u64,
    /// The time after which the others go on without a node.
    removal: u64,
}

impl Token {
    pub fn new(totem: Option<&Element>, nodes: usize) -> Self {
        let [token, coefficient, consensus] = KEYS.map(|key| totem?.peek(key)?.parse::<u32>().ok().map(u64::from));
        let outage = token.filter(|millis| *millis > 0).unwrap_or(DEFAULT_TOKEN_MILLIS)
            + coefficient.unwrap_or(DEFAULT_COEFFICIENT_MILLIS) * nodes.saturating_sub(2) as u64;
        // TCP can take twice the outage to recover from it, so a shorter `consensus` would cut the tolerance.
        Self { outage, removal: outage + consensus.unwrap_or(0).max(outage * 6 / 5) }
    }

    /// Returns `timing.detect_timeout`, which is also `quorum.lease`: a node must keep both its place and its quorum.
    pub fn silence(&self) -> Duration {
        Duration::from_millis(self.removal.clamp(MIN_MILLIS, MAX_MILLIS))
    }

    /// Marks the keys, and the default if `token` is missing.
    pub fn mark(&self, totem: &Element) {
        let (outage, silence) = (self.outage, self.silence().as_millis());
        let effect =
            format!("timing.detect_timeout and quorum.lease are {silence} ms, to outlast an outage of {outage} ms");
        let default = totem.attribute("token").is_none().then(|| totem.implied("token"));
        let keys = KEYS.into_iter().filter_map(|key| totem.attribute(key));
        for mark in keys.clone().map(|key| &key.mark).chain(default.as_deref()) {
            match self.removal {
                _ if outage > MAX_OUTAGE_MILLIS => mark.refuse("a node outlasts an outage of at most 50 s"),
                MIN_MILLIS..=MAX_MILLIS => mark.take(effect.clone()),
                _ => mark.change(format!("{effect}; they are limited to between 300 ms and 60 s")),
            }
        }
        keys.filter(|key| key.value.parse::<u32>().is_err())
            .for_each(|key| key.refuse("this is no number of milliseconds"));
    }
}
