//! The requests with which simulated clients enter barriers.

use quorate_core::{
    types::{Duration, NodeName},
    wire::{Departure, Entrance, Parties, Plan},
};

use super::clients::path;

/// Returns the request number `count` of a client. `kind` chooses the barrier.
pub(super) fn entrance(kind: u64, client: usize, count: u64, node: NodeName) -> Entrance {
    let deadline = Some(Duration::from_secs(2));
    let three =
        Plan { parties: Parties::Count(3), double: false, departure: Departure::Abort, deadline, stays_open: false };
    let patient = Plan { departure: Departure::Wait, ..three.clone() };
    let rendezvous = Parties::Rendezvous { least: 2, most: 3, last_call: Duration::from_millis(300) };
    let (name, value) = (format!("w{client}"), format!("{client} {count}"));
    let (barrier, plan, participant, call) = match kind % 6 {
        0 => ("single", three, "", None),
        1 => ("double", Plan { double: true, ..three }, "", None),
        2 => ("named", patient, name.as_str(), None),
        3 => (
            "elastic",
            Plan { parties: rendezvous, deadline: Some(Duration::from_secs(1)), ..patient },
            name.as_str(),
            None,
        ),
        4 => ("calls", Plan { parties: Parties::Count(2), ..patient }, "", Some(value.as_str())),
        _ => ("anonymous", Plan { parties: Parties::Count(2), ..patient }, "", Some("")),
    };
    Entrance {
        path: path(barrier),
        plan,
        node,
        participant: participant.into(),
        generation: None,
        value: value.as_bytes().into(),
        call: call.map(Into::into),
        has_results: true,
    }
}
