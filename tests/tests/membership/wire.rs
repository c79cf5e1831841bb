//! Round-trip test of the wire encoding, with all frames that simulated nodes send under faults.

use std::ops::RangeInclusive;

use prost::Message;
use quorate_agent::wire::{decode, encode};
use quorate_core::wire::{Frame, Payload};
use quorate_proto::peer::v1 as pb;
use quorate_sim::run::{Size, weighed};

fn there_and_back(frame: &Frame) -> u64 {
    let bytes = encode(frame).encode_to_vec();
    let read = pb::Frame::decode(&*bytes).unwrap_or_else(|error| panic!("{frame:?} cannot be read: {error}"));
    let read = decode(read).unwrap_or_else(|error| panic!("{frame:?} is refused: {error}"));
    // Only these frames compare equal: others carry a silence in milliseconds.
    if matches!(frame, Frame::LinkData { payload: Payload::Coordination(_), .. }) {
        assert_eq!(read, *frame);
    }
    bytes.len() as u64
}

#[test]
fn whatever_simulated_nodes_say_survives_the_wire() {
    check(1..=2);
}

#[test]
#[ignore = "slow"]
fn messages_of_more_seeds_survive_the_wire() {
    check(3..=12);
}

/// Checks runs with sessions, names and barriers, and with nodes that come back and need the whole state.
fn check(seeds: RangeInclusive<u64>) {
    for seed in seeds {
        let outcome = weighed(seed, Size::QUORATE, false, Some(there_and_back));
        assert_eq!(outcome.violation, None, "{}", Size::QUORATE.replay(seed));
        assert!(outcome.coordinated.news > 0, "seed {seed} has no sessions");
    }
}
