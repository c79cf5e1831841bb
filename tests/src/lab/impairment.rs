//! Network impairments for one direction of a wire: loss, delay, jitter, duplication and reordering.

use std::time::Duration;

use fastrand::Rng;

/// Impairments of the frames in one direction. The default impairs nothing.
#[derive(Debug, Clone, Copy, Default)]
pub struct Impairment {
    /// Share of the frames that is lost, 0 to 1.
    pub loss: f64,
    /// Delay of each frame.
    pub delay: Duration,
    /// Maximum extra delay of each frame. Jitter does not reorder frames.
    pub jitter: Duration,
    /// Share of the frames that arrives twice, 0 to 1.
    pub duplicate: f64,
    /// Share of the frames that is not delayed and so overtakes the others, 0 to 1.
    pub reorder: f64,
    /// Maximum length of a frame that gets through, in bytes; `None` for no limit.
    pub max_length: Option<usize>,
    /// Impairs only the frames to or from this node; `None` impairs all.
    pub peer: Option<usize>,
}

/// Treatment of one frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Delivery {
    /// Number of copies that arrive: 0, 1 or 2.
    pub(super) copies: usize,
    /// Delay of the frame.
    pub(super) delay: Duration,
    /// Whether the frame may overtake earlier frames.
    pub(super) overtakes: bool,
}

impl Impairment {
    /// Loses this share of the frames, 0 to 1.
    #[must_use]
    pub fn with_loss(loss: f64) -> Self {
        Self { loss, ..Self::default() }
    }

    /// Restricts the impairments to the frames to or from this node, counted from 1.
    #[must_use]
    pub fn for_peer(self, node: usize) -> Self {
        Self { peer: Some(node), ..self }
    }

    /// Decides the treatment of an Ethernet frame.
    pub(super) fn delivery(&self, frame: &[u8], rng: &mut Rng) -> Delivery {
        let unimpaired = Delivery { copies: 1, delay: Duration::ZERO, overtakes: false };
        if self.peer.is_some_and(|peer| !involves_node(frame, peer)) {
            return unimpaired;
        }
        if self.max_length.is_some_and(|max_length| frame.len() > max_length) || rng.f64() < self.loss {
            return Delivery { copies: 0, ..unimpaired };
        }
        let copies = if rng.f64() < self.duplicate { 2 } else { 1 };
        if rng.f64() < self.reorder {
            return Delivery { copies, overtakes: true, ..unimpaired };
        }
        Delivery { copies, delay: self.delay + self.jitter.mul_f64(rng.f64()), overtakes: false }
    }
}

/// Whether a frame with IPv4 or ARP goes to or comes from this node: the last byte of an address is the node's number.
fn involves_node(frame: &[u8], node: usize) -> bool {
    let offsets = match frame.get(12..14) {
        Some([0x08, 0x00]) => [29, 33],
        Some([0x08, 0x06]) => [31, 41],
        _ => return false,
    };
    offsets.iter().any(|&offset| frame.get(offset).is_some_and(|&byte| usize::from(byte) == node))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ipv4(from: u8, to: u8) -> [u8; 60] {
        let mut frame = [0; 60];
        (frame[12], frame[29], frame[33]) = (0x08, from, to);
        frame
    }

    fn arp(from: u8, to: u8) -> [u8; 60] {
        let mut frame = [0; 60];
        (frame[12], frame[13], frame[31], frame[41]) = (0x08, 0x06, from, to);
        frame
    }

    #[test]
    fn default_impairs_nothing() {
        let delivery = Impairment::default().delivery(&ipv4(1, 2), &mut Rng::with_seed(1));
        assert_eq!(delivery, Delivery { copies: 1, delay: Duration::ZERO, overtakes: false });
    }

    #[test]
    fn impairment_for_one_peer_spares_others() {
        let impairment = Impairment::with_loss(1.0).for_peer(3);
        let copies = |frame: &[u8]| impairment.delivery(frame, &mut Rng::with_seed(1)).copies;
        assert_eq!([ipv4(2, 3), ipv4(3, 2), arp(2, 3), arp(3, 2)].map(|frame| copies(&frame)), [0; 4]);
        assert_eq!([ipv4(2, 4), arp(4, 2)].map(|frame| copies(&frame)), [1; 2]);
        assert_eq!(copies(&[0; 9]), 1, "a frame that is no frame");
    }

    #[test]
    fn long_frames_are_lost() {
        let impairment = Impairment { max_length: Some(59), ..Impairment::default() };
        let copies = |frame: &[u8]| impairment.delivery(frame, &mut Rng::with_seed(1)).copies;
        assert_eq!([&ipv4(1, 2)[..59], &ipv4(1, 2)].map(copies), [1, 0]);
    }

    #[test]
    fn loss_and_duplication_match_their_rates() {
        let impairment = Impairment { loss: 0.3, duplicate: 0.5, ..Impairment::default() };
        let mut rng = Rng::with_seed(7);
        let mut counts = [0; 3];
        (0..10_000).for_each(|_| counts[impairment.delivery(&ipv4(1, 2), &mut rng).copies] += 1);
        assert!((2800..3200).contains(&counts[0]) && (3300..3700).contains(&counts[2]), "{counts:?}");
    }

    #[test]
    fn delays_stay_within_the_jitter() {
        let (delay, jitter) = (Duration::from_millis(300), Duration::from_millis(100));
        let impairment = Impairment { delay, jitter, reorder: 0.1, ..Impairment::default() };
        let mut rng = Rng::with_seed(7);
        let deliveries: Vec<_> = (0..1000).map(|_| impairment.delivery(&ipv4(1, 2), &mut rng)).collect();
        let (fast, slow): (Vec<&Delivery>, Vec<&Delivery>) = deliveries.iter().partition(|delivery| delivery.overtakes);
        assert!((50..150).contains(&fast.len()) && fast.iter().all(|delivery| delivery.delay.is_zero()));
        assert!(slow.iter().all(|delivery| (delay..=delay + jitter).contains(&delivery.delay)));
    }
}
