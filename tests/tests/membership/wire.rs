//! Round-trip test of the wire encoding, with all frames that simulated nodes send under faults.

use std::ops::RangeInclusive;

use prost::Message;
use quorate_agent_wire::{decode, encode};
use quorate_core::wire::{Frame, Payload};
use quorate_proto::peer::v1 as pb;
use quorate_sim::run::{RunConfig, random_with_frame_size};

fn round_trip(frame: &Frame) -> u64 {
    let bytes = encode(frame).encode_to_vec();
    let decoded = pb::Frame::decode(&*bytes).unwrap_or_else(|error| panic!("{frame:?} cannot be read: {error}"));
    let decoded = decode(decoded).unwrap_or_else(|error| panic!("{frame:?} is refused: {error}"));
    // Only these frames compare equal: others carry a silence in milliseconds.
    if matches!(frame, Frame::LinkData { payload: Payload::Coordination(_), .. }) {
        assert_eq!(decoded, *frame);
    }
    bytes.len() as u64
}

#[test]
fn simulated_frames_survive_round_trip() {
    check(1..=2);
}

#[test]
#[ignore = "slow"]
fn frames_of_more_seeds_survive_round_trip() {
    check(3..=12);
}

/// Checks runs with sessions, names and barriers, and with nodes that come back and need the whole state.
fn check(seeds: RangeInclusive<u64>) {
    for seed in seeds {
        let outcome = random_with_frame_size(seed, RunConfig::QUORUM, false, Some(round_trip));
        assert_eq!(outcome.violation, None, "{}", RunConfig::QUORUM.replay_command(seed));
        assert!(outcome.coordination.changes > 0, "seed {seed} has no sessions");
    }
}
