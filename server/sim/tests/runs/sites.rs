//! The cost of idle sites, and the return of a site whose seat has moved during a partition.

use quorate_core::{Event, seat::report_period, types::Duration};
use quorate_sim::{
    fault::Fault,
    hierarchy::{Cost, Hierarchy},
    network::Network,
    world::World,
};

use crate::common::{S, expect, with_voters};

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

/// Returns three sites, of which site 0 is cut off. Its seat has been on both of its machines.
fn with_isolated_site(seed: u64) -> World {
    let mut world = with_voters(seed, 3, S / 1000, quorate_sim::run::tune_seats);
    world.enable_sites();
    world.start_all();
    world.run_for(S * 20);
    world.move_seat(0, S / 10, None);
    world.run_for(S * 20);
    expect(&mut world, "H2", S, World::all_agree);
    Fault::Split(vec![0]).apply(&mut world);
    expect(&mut world, "H2", S * 20, |world| world.agree(&[0]) && world.agree(&[1, 2]));
    world.run_for(S);
    world
}

/// Moves the seat of site 0 to a machine without seeds, ends the partition, and waits for one view.
fn move_seat_and_merge(world: &mut World) {
    world.move_seat(0, Duration::ZERO, None);
    world.run_for(S / 10);
    world.handle(0, Event::Discovered { source: "static".to_owned(), addresses: Vec::new() });
    world.run_for(S * 10);
    world.heal();
    expect(world, "H2", S * 25, World::all_agree);
}

#[test]
fn lost_site_is_found_at_another_seed() {
    for seed in 0..4 {
        let mut world = with_isolated_site(seed);
        world.hosts[0].site.as_mut().unwrap().stored.peers.clear();
        move_seat_and_merge(&mut world);
    }
}

#[test]
fn next_seat_of_a_lost_site_remembers_the_other_sites() {
    for seed in 0..4 {
        let mut world = with_isolated_site(seed);
        world.withdraw_seeds();
        move_seat_and_merge(&mut world);
    }
}
