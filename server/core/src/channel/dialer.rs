//! Schedules connection attempts: backoff with jitter, and no second connection where one is enough.

use alloc::{collections::BTreeMap, vec::Vec};

use rand_core::Rng;
use rand_pcg::Pcg32;

use crate::types::{Address, ConnId, Duration, Instant, NodeName};

/// First pause after a failed attempt.
const FIRST_BACKOFF: Duration = Duration::from_millis(100);
/// Longest pause while peers are needed urgently.
const MAX_URGENT_BACKOFF: Duration = Duration::from_millis(200);

/// The addresses to dial.
#[derive(Clone, Debug)]
pub struct Dialer {
    me: NodeName,
    targets: BTreeMap<Address, Target>,
    next_conn: u64,
    /// Time to wait for the other end to dial, when both ends are likely to dial.
    grace: Duration,
    redial_max: Duration,
    urgent: bool,
    rng: Pcg32,
}

#[derive(Clone, Debug)]
struct Target {
    /// The expected peer; `None` if it is unknown.
    peer: Option<NodeName>,
    attempts: u32,
    due: Instant,
    conn: Option<ConnId>,
    /// Whether the address is still to be dialled. If not, the target is removed when its connection ends.
    wanted: bool,
}

impl Dialer {
    /// A dialer without targets.
    pub fn new(me: NodeName, grace: Duration, redial_max: Duration, rng: Pcg32) -> Self {
        Self { me, targets: BTreeMap::new(), next_conn: 0, grace, redial_max, urgent: false, rng }
    }

    /// Replaces the targets; known targets keep their backoff. Two nodes often need each other at the same time, so the
    /// one with the greater name waits for a moment, and only one connection is made.
    pub fn set_targets(&mut self, now: Instant, wanted: &BTreeMap<Address, Option<NodeName>>) {
        self.targets.retain(|address, target| {
            target.wanted = wanted.contains_key(address);
            target.wanted || target.conn.is_some()
        });
        for (address, peer) in wanted {
            let peer_dials_first = peer.as_ref().is_some_and(|peer| *peer < self.me);
            let target = self.targets.entry(address.clone()).or_insert(Target {
                peer: None,
                attempts: 0,
                due: if peer_dials_first { now + self.grace } else { now },
                conn: None,
                wanted: true,
            });
            target.peer.clone_from(peer);
        }
    }

    /// Returns the addresses that are due and that `is_covered` does not rule out, each with the connection to open.
    pub fn take_due(
        &mut self,
        now: Instant,
        is_covered: impl Fn(&Address, Option<&NodeName>) -> bool,
    ) -> Vec<(ConnId, Address)> {
        let mut dials = Vec::new();
        for (address, target) in &mut self.targets {
            if target.conn.is_none() && target.due <= now && !is_covered(address, target.peer.as_ref()) {
                self.next_conn += 2;
                let conn = ConnId(self.next_conn);
                target.conn = Some(conn);
                dials.push((conn, address.clone()));
            }
        }
        dials
    }

    /// Sets whether peers are needed urgently. If so, the pauses between attempts are short.
    pub fn set_urgent(&mut self, now: Instant, urgent: bool) {
        self.urgent = urgent;
        if urgent {
            self.targets.values_mut().for_each(|target| target.due = target.due.min(now + MAX_URGENT_BACKOFF));
        }
    }

    /// Handles a failed connection. Retries after a pause that grows with each attempt, and is at least `min_backoff`.
    pub fn on_failed(&mut self, now: Instant, address: &Address, min_backoff: Duration) {
        let jitter = self.rng.next_u32() % 256;
        let max_backoff = if self.urgent { self.redial_max.min(MAX_URGENT_BACKOFF) } else { self.redial_max };
        let Some(target) = self.release(address) else { return };
        let backoff = (FIRST_BACKOFF * 2u32.pow(target.attempts.min(10))).min(max_backoff).max(min_backoff);
        target.attempts = target.attempts.saturating_add(1);
        target.due = now + backoff - backoff / 4 * jitter / 256;
    }

    /// Handles the end of a connection that worked. Retries at once.
    pub fn on_ended(&mut self, now: Instant, address: &Address) {
        if let Some(target) = self.release(address) {
            target.attempts = 0;
            target.due = now;
        }
    }

    /// Notes that the connection to an address has ended. Returns the target, if it is still wanted.
    fn release(&mut self, address: &Address) -> Option<&mut Target> {
        if self.targets.get(address).is_some_and(|target| !target.wanted) {
            self.targets.remove(address);
        }
        let target = self.targets.get_mut(address)?;
        target.conn = None;
        Some(target)
    }

    /// Makes the addresses of `peer` due at once, because it was just heard of.
    pub fn reset_backoff(&mut self, now: Instant, peer: &NodeName) {
        for target in self.targets.values_mut().filter(|target| target.peer.as_ref() == Some(peer)) {
            target.attempts = 0;
            target.due = target.due.min(now);
        }
    }

    /// The expected peer at an address.
    pub fn expected_peer(&self, address: &Address) -> Option<&NodeName> {
        self.targets.get(address)?.peer.as_ref()
    }

    /// Whether an address stopped being a target while it was dialled.
    pub fn is_withdrawn(&self, address: &Address) -> bool {
        self.targets.get(address).is_some_and(|target| !target.wanted)
    }

    /// Returns the number of targets.
    pub fn len(&self) -> usize {
        self.targets.len()
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;

    use rand_core::SeedableRng;
    use rand_pcg::Pcg32;

    use super::Dialer;
    use crate::types::{Address, ConnId, Duration, Instant, NodeName};

    const GRACE: Duration = Duration::from_millis(100);

    /// Returns the dialer of `me` with one target, and the address of that target.
    fn dialer(me: &str, peer: Option<NodeName>) -> (Dialer, Address) {
        let mut dialer =
            Dialer::new(NodeName::new(me).unwrap(), GRACE, Duration::from_secs(5), Pcg32::seed_from_u64(1));
        dialer.set_targets(Instant::ZERO, &BTreeMap::from([(Address::new("a:1"), peer)]));
        (dialer, Address::new("a:1"))
    }

    #[test]
    fn lower_name_dials_first() {
        let dials_to = |me: &str, other: &str, after: Duration| {
            let (mut dialer, _) = dialer(me, NodeName::new(other).ok());
            dialer.take_due(Instant::ZERO + after, |_, _| false).len()
        };
        assert_eq!(dials_to("a", "b", Duration::ZERO), 1);
        assert_eq!(dials_to("b", "a", Duration::ZERO), 0);
        assert_eq!(dials_to("b", "a", GRACE), 1, "the other end may not know that it is needed");
    }

    #[test]
    fn backoff_grows_and_is_bounded() {
        let (mut dialer, address) = dialer("me", None);
        let mut now = Instant::ZERO;
        for attempt in 0..12 {
            assert_eq!(dialer.take_due(now, |_, _| false).len(), 1);
            dialer.on_failed(now, &address, Duration::ZERO);
            let backoff = (super::FIRST_BACKOFF * 2u32.pow(attempt)).min(dialer.redial_max);
            assert!(dialer.take_due(now + backoff / 4 * 3, |_, _| false).is_empty(), "attempt {attempt}");
            now = now + backoff;
        }
    }

    #[test]
    fn q5_backoff_is_short_while_urgent() {
        let (mut dialer, address) = dialer("me", None);
        let mut now = Instant::ZERO;
        for _ in 0..10 {
            assert_eq!(dialer.take_due(now, |_, _| false).len(), 1);
            dialer.on_failed(now, &address, Duration::ZERO);
            now = now + Duration::from_secs(5);
        }
        dialer.on_failed(now, &address, Duration::ZERO);
        assert!(dialer.take_due(now + super::MAX_URGENT_BACKOFF, |_, _| false).is_empty());
        dialer.set_urgent(now, true);
        for _ in 0..10 {
            now = now + super::MAX_URGENT_BACKOFF;
            assert_eq!(dialer.take_due(now, |_, _| false).len(), 1);
            dialer.on_failed(now, &address, Duration::ZERO);
        }
    }

    #[test]
    fn a_busy_or_covered_address_is_not_dialled() {
        let (mut dialer, address) = dialer("me", None);
        assert!(dialer.take_due(Instant::ZERO, |_, _| true).is_empty());
        assert_eq!(dialer.take_due(Instant::ZERO, |_, _| false), [(ConnId(2), address)]);
        assert!(dialer.take_due(Instant::ZERO, |_, _| false).is_empty());
    }
}
