//! Sizes of frames in the agent's wire encoding. Reports and views are sent repeatedly, so each is encoded only once.

use std::{cell::RefCell, collections::HashMap};

use prost::{Message as _, encoding::encoded_len_varint};
use quorate_core::{
    types::{NodeName, ViewId},
    wire::{Frame, Payload, Report},
};

#[derive(PartialEq, Eq, Hash)]
enum CacheKey {
    Beat(u64),
    Report(NodeName, u64, u64),
    Prepare(ViewId),
    Commit(ViewId),
}

thread_local! {
    static KNOWN: RefCell<HashMap<CacheKey, u64>> = RefCell::default();
}

/// Returns the size of a frame in bytes.
pub fn frame_size(frame: &Frame) -> u64 {
    let Frame::LinkData { payload, .. } = frame else {
        let Frame::Beat(beat) = frame else { return encoded_size(frame) };
        // A heartbeat grows by a byte whenever its sequence number needs another byte.
        return cached(CacheKey::Beat(u64::from(beat.seq.ilog2() / 7)), || encoded_size(frame));
    };
    match payload {
        Payload::Reports(reports) => HEADER_BYTES + reports.iter().map(report_size).sum::<u64>(),
        Payload::Prepare(proposal) => cached(CacheKey::Prepare(proposal.id.clone()), || encoded_size(frame)),
        Payload::Commit(view) => cached(CacheKey::Commit(view.id.clone()), || encoded_size(frame)),
        _ => encoded_size(frame),
    }
}

/// Size of a numbered message without its payload, accurate to a few bytes.
const HEADER_BYTES: u64 = 20;

fn report_size(report: &std::sync::Arc<Report>) -> u64 {
    let name = CacheKey::Report(report.origin.name.clone(), report.origin.boot.count, report.number);
    cached(name, || {
        let payload = Payload::Reports(vec![report.clone()]);
        encoded_size(&Frame::LinkData { own: 1, peer: 1, seq: 1, ack: 1, payload }) - HEADER_BYTES + 4
    })
}

fn cached(key: CacheKey, compute: impl FnOnce() -> u64) -> u64 {
    KNOWN.with_borrow_mut(|sizes| *sizes.entry(key).or_insert_with(compute))
}

/// Returns the size of a frame in bytes, without the cache.
pub fn encoded_size(frame: &Frame) -> u64 {
    let length = quorate_agent_wire::encode(frame).encoded_len();
    (length + encoded_len_varint(length as u64)) as u64
}
