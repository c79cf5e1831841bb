//! The cost of idle sites.

use quorate_core::seat::report_period;
use quorate_sim::{
    hierarchy::{Cost, Hierarchy},
    network::Network,
};

use crate::common::S;

fn idle(sites: usize, nodes: usize) -> Cost {
    let network = Network::new(1, S / 200, S / 1000);
    let mut both = Hierarchy::new(1, &vec![nodes; sites], network, quorate_sim::run::tune_seats);
    both.publish_reports();
    both.start();
    both.run_for(S * 5 + report_period(sites));
    let cost = both.cost(report_period(sites));
    assert_eq!(both.violation(), None);
    assert!(both.above.running().len() == sites && both.has_reports());
    cost
}

#[test]
fn h7_a_node_sends_no_more_among_more_sites_and_a_seat_no_more_for_a_larger_site() {
    let (small, many, large) = (idle(3, 3), idle(8, 3), idle(3, 8));
    let is_same = |one: f64, other: f64| (one / other - 1.0).abs() < 0.05;
    assert!(is_same(many.node.frames, small.node.frames), "{many:?} against {small:?}");
    assert!(is_same(large.seat.frames, small.seat.frames), "{large:?} against {small:?}");
    // A seat stores nothing but the reports: a renewal and a new value of each site in ten seconds.
    assert!(large.writes <= 0.61 && many.writes <= 1.61, "{large:?}, {many:?}");
}

#[test]
fn h7_a_seat_stores_no_more_among_more_sites() {
    let (ten, twenty) = (idle(10, 1), idle(20, 1));
    assert!(twenty.writes <= 1.05 * ten.writes, "{twenty:?} against {ten:?}");
}
