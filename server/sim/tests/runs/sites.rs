//! The cost of idle sites.

use quorate_core::seat::report_period;
use quorate_sim::{
    hierarchy::{Cost, Hierarchy},
    network::Network,
};

use crate::common::S;

fn idle_cost(sites: usize, nodes: usize) -> Cost {
    let network = Network::new(1, S / 200, S / 1000);
    let mut hierarchy = Hierarchy::new(1, &vec![nodes; sites], network, quorate_sim::run::tune_seats);
    hierarchy.publish_reports();
    hierarchy.start();
    hierarchy.run_for(S * 5 + report_period(sites));
    let cost = hierarchy.cost(report_period(sites));
    assert_eq!(hierarchy.violation(), None);
    assert!(hierarchy.above.running().len() == sites && hierarchy.has_reports());
    cost
}

#[test]
fn h7_node_and_seat_traffic_is_independent_of_other_level() {
    let (small, many, large) = (idle_cost(3, 3), idle_cost(8, 3), idle_cost(3, 8));
    let is_same = |value: f64, other: f64| (value / other - 1.0).abs() < 0.05;
    assert!(is_same(many.node.frames, small.node.frames), "{many:?} against {small:?}");
    assert!(is_same(large.seat.frames, small.seat.frames), "{large:?} against {small:?}");
    // A seat stores nothing but the reports: a renewal and a new value of each site in ten seconds.
    assert!(large.writes <= 0.61 && many.writes <= 1.61, "{large:?}, {many:?}");
}

#[test]
fn h7_a_seat_stores_no_more_among_more_sites() {
    let (ten, twenty) = (idle_cost(10, 1), idle_cost(20, 1));
    assert!(twenty.writes <= 1.05 * ten.writes, "{twenty:?} against {ten:?}");
}
