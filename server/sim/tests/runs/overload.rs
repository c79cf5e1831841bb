//! Many agents on two processors: overload makes the cluster slower, and never breaks it (V9).

use std::sync::Arc;

use quorate_core::types::{Duration, Profile};
use quorate_sim::{
    check::Install,
    host::Host,
    network::Network,
    world::{Budget, World},
};

use crate::common::{S, assert_no_violation};

const HOSTS: usize = 100;

/// Returns hosts with default settings that share two processors. The first three are the seeds.
fn crowded() -> World {
    let network = Network::new(1, Duration::from_micros(20), Duration::from_micros(50));
    let mut world = World::new(1, HOSTS, network, |_| ());
    world.enable_voters();
    for host in &mut world.hosts {
        host.profile = Arc::new(Profile { bootstrap_expect: 3, ..Profile::default() });
    }
    world.checks_all_hosts = false;
    world.set_budget(Some(Budget { processors: 2, slowdown: 1 }));
    world
}

/// Waits until these hosts agree and have quorum. Returns how many views with others the last host has installed.
#[track_caller]
fn views_until_agreement(world: &mut World, hosts: &[usize], limit: Duration) -> usize {
    let before = world.check.installs.len();
    assert!(world.wait_for(limit, |world| world.agree(hosts)), "no view of {} hosts", hosts.len());
    let has_quorum =
        |world: &World, host: &Host| host.node.as_ref().is_none_or(|node| node.granted(host.now(world.time)).is_some());
    assert!(world.wait_for(S * 15, |world| world.hosts.iter().all(|host| has_quorum(world, host))), "no quorum");
    world.run_for(S * 3);
    assert!(world.agree(hosts), "the view did not last");
    assert_no_violation(world);
    let is_counted = |install: &&Install| Some(&install.host) == hosts.last() && install.size > 1;
    world.check.installs[before..].iter().filter(is_counted).count()
}

#[test]
fn v9_hosts_that_start_or_fail_together_cause_one_view() {
    let (mut world, mut hosts) = (crowded(), Vec::from_iter(0..HOSTS));
    hosts.iter().for_each(|&host| world.start(host));
    assert_eq!(views_until_agreement(&mut world, &hosts, S * 10), 1);
    hosts.split_off(HOSTS / 5 * 4).into_iter().for_each(|host| world.crash(host));
    assert_eq!(views_until_agreement(&mut world, &hosts, S * 2), 1);
    world.crash(hosts.remove(0));
    assert_eq!(views_until_agreement(&mut world, &hosts, S * 2), 1);
}

#[test]
fn v9_hosts_that_were_alone_join_late_seeds_together() {
    let (mut world, hosts) = (crowded(), Vec::from_iter(0..HOSTS));
    hosts[3..].iter().for_each(|&host| world.start(host));
    world.run_for(S * 4);
    hosts[..3].iter().for_each(|&host| world.start(host));
    assert_eq!(views_until_agreement(&mut world, &hosts, S * 10), 1);
}

#[test]
fn v9_hosts_that_start_one_by_one_join_in_groups() {
    let (mut world, hosts) = (crowded(), Vec::from_iter(0..HOSTS));
    for &host in &hosts {
        world.start(host);
        world.run_for(S / 10);
    }
    views_until_agreement(&mut world, &hosts, S * 10);
    assert!(world.check.installed.len() <= 15, "{} views", world.check.installed.len());
}
