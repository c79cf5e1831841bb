//! Simulator tests of the stability of views (V5 to V8), one for each case that the design names.

use std::sync::Arc;

use crate::common::{S, assert_no_violation, formed, with_voters};
use quorate_core::{
    status::LinkState,
    types::{Duration, Profile},
};
use quorate_sim::{fault::Fault, host::name, network::Network, world::World};

/// `n` agents that have quorum, on one network.
fn with_quorum(seed: u64, n: usize) -> World {
    let mut world = with_voters(seed, n, Duration::from_micros(100), |_| ());
    world.start_all();
    world.run_for(S * 15);
    assert!(world.all_have_quorum());
    world
}

/// Returns the number of distinct views that are installed while `act` runs and for half a minute after it.
fn views_during(world: &mut World, act: impl FnOnce(&mut World)) -> usize {
    let before = world.check.installed.len();
    act(world);
    world.run_for(S * 30);
    assert_no_violation(world);
    world.check.installed.len() - before
}

#[test]
fn v6_cut_pair_is_relayed_and_keeps_view() {
    for n in [3, 5, 10] {
        let mut world = formed(1, n, 1);
        let views = views_during(&mut world, |world| Fault::CutPair(0, 1, None).apply(world));
        assert_eq!(views, 0, "{n} nodes");
        if n <= 9 {
            let now = world.hosts[0].now(world.time);
            let node = world.hosts[0].node.as_ref().and_then(|node| node.node(now, &name(1)));
            let link = node.and_then(|node| node.link).expect("n0 has a link to n1");
            assert_eq!(link.state, LinkState::Up, "{n} nodes");
            assert!(!link.trusted, "a relayed peer does not count as reached");
            assert!(link.channels.iter().any(|channel| channel.relay.is_some()), "{n} nodes");
        }
    }
}

#[test]
fn v6_asymmetric_cut_keeps_view() {
    for n in [3, 5, 10] {
        let mut world = formed(2, n, 1);
        assert_eq!(views_during(&mut world, |world| Fault::CutOneWay(0, 1, None).apply(world)), 0, "{n} nodes");
    }
}

#[test]
fn v6_loss_of_one_of_two_networks_keeps_view() {
    let mut world = formed(3, 5, 2);
    assert_eq!(views_during(&mut world, |world| Fault::CutNetwork(2, 0).apply(world)), 0);
    assert_eq!(views_during(&mut world, World::heal), 0);
    assert_eq!(views_during(&mut world, |world| Fault::CutNetwork(2, 1).apply(world)), 0);
}

#[test]
fn v6_a_flapping_node_costs_one_view_change() {
    for (down, up) in [(2, 2), (3, 3), (2, 4), (20, 20)] {
        let mut world = formed(4, 5, 1);
        let views = views_during(&mut world, |world| {
            (0..120 / (down + up)).for_each(|_| world.flap(&[4], S * down, S * up));
            Fault::CutNetwork(4, 0).apply(world);
        });
        // One view without the node, and the node's view of itself alone.
        assert_eq!(views, 2, "down {down} s, up {up} s");
    }
}

/// An outage may end after the node has given up on the others, but before they have given up on it.
#[test]
fn v6_flapping_near_detect_timeout_costs_one_view_change() {
    for down in (900..1500).step_by(10) {
        let mut world = formed(4, 4, 1);
        let views = views_during(&mut world, |world| {
            (0..20).for_each(|_| world.flap(&[3], S / 1000 * down, S * 2));
            Fault::CutNetwork(3, 0).apply(world);
        });
        assert_eq!(views, 2, "down {down} ms");
    }
}

/// An outage may end while the others are changing to a view without the node, which has not given up on them yet. The
/// bug was a view of all nodes and, at the next outage, a view without the node. These two seeds triggered it.
#[test]
fn v6_node_returning_during_its_exclusion_stays_out() {
    for (seed, down) in [(376, 1076), (1298, 1098)] {
        let mut world = formed(seed, 4, 1);
        // A connection attempt fails at once for lack of a route, so the node may be back at any time.
        world.network.connect_timeout = S / 50;
        let views = views_during(&mut world, |world| {
            world.flap(&[3], S / 1000 * down, S * 2);
            Fault::CutNetwork(3, 0).apply(world);
        });
        assert_eq!(views, 2, "seed {seed}");
    }
}

/// All nodes but one know that a node is lost. The last one hears it for a while longer, and stays with the others.
#[test]
fn v6_last_peer_of_lost_node_stays_in_view() {
    for (n, lost) in [4, 5, 7].into_iter().flat_map(|n| (0..n).map(move |lost| (n, lost))) {
        for late in [S / 10, S / 2, S, S * 3, S * 40] {
            let mut world = formed(7, n, 1);
            let last = (lost + 1) % n;
            let views = views_during(&mut world, |world| {
                for other in (0..n).filter(|other| ![lost, last].contains(other)) {
                    Fault::CutPair(lost, other, None).apply(world);
                }
                world.run_for(late);
                Fault::CutPair(lost, last, None).apply(world);
            });
            // One view without the lost node, and that node's view of itself alone.
            assert_eq!(views, 2, "{n} nodes, n{last} hears n{lost} for {late:?} longer");
        }
    }
}

#[test]
fn v6_lossy_node_costs_at_most_one_view_change() {
    for loss in [0.1, 0.3, 0.8] {
        let mut world = formed(5, 5, 1);
        let views = views_during(&mut world, |world| {
            Fault::Lossy(3, loss).apply(world);
            world.run_for(S * 120);
        });
        assert!(views <= 2, "{views} views at a loss of {loss}");
    }
}

#[test]
fn v7_failures_that_come_together_are_one_transition() {
    let mut world = formed(6, 9, 1);
    let views = views_during(&mut world, |world| [1, 4, 7].map(|host| world.crash(host)).into_iter().collect());
    assert_eq!(views, 1);
    let views = views_during(&mut world, |world| [1, 4, 7].map(|host| world.start(host)).into_iter().collect());
    assert_eq!(views, 1);
}

#[test]
fn v7_silent_failures_that_come_together_are_one_transition() {
    let mut world = formed(7, 9, 1);
    let views = views_during(&mut world, |world| Fault::Split(vec![2, 5]).apply(world));
    // One view on each side.
    assert_eq!(views, 2);
}

#[test]
fn v7_agents_that_start_together_form_one_view() {
    for n in [3, 9, 16] {
        let world = formed(8, n, 1);
        assert_eq!(world.check.installed.len(), 1, "{n} agents");
    }
}

#[test]
fn v8_idle_cost_does_not_depend_on_the_size() {
    let frames_of = |n: usize| {
        let mut world = formed(9, n, 1);
        world.run_for(S * 60);
        let before = world.traffic.clone();
        world.run_for(S * 30);
        assert_no_violation(&world);
        let frames = |host: usize| world.traffic[host].frames - before[host].frames;
        let messages: u64 = (0..n).map(|host| world.traffic[host].messages - before[host].messages).sum();
        assert_eq!(messages, 0, "while nothing changes, nothing but heartbeats is sent");
        let mean = (0..n).map(frames).sum::<u64>() as f64 / n as f64;
        (mean, (0..n).map(frames).max().unwrap_or_default())
    };
    let ((small, _), (large, busiest)) = (frames_of(9), frames_of(40));
    assert!(large < small * 1.1, "a node sends {small} frames in 30 s among 9, {large} among 40");
    // Ten frames a second to each of eight watchers, and at most as many to all nodes that merely keep a link.
    assert!(busiest < 2 * 8 * 10 * 30, "the busiest node sends {busiest} frames in 30 s");
}

#[test]
fn v5_a_cluster_that_was_split_in_three_comes_together_in_one_transition() {
    let mut world = formed(10, 7, 1);
    for a in 0..7usize {
        for b in 0..7usize {
            if a != b && a % 3 != b % 3 {
                world.network.change_all(a, b, |route| route.cut = true);
            }
        }
    }
    world.run_for(S * 10);
    for side in [[0usize, 3, 6].as_slice(), &[1, 4], &[2, 5]] {
        assert!(world.agree(side), "{side:?}");
    }
    let before = world.check.installed.len();
    world.heal();
    assert!(world.wait_for(S * 60, World::all_agree));
    world.run_for(S * 10);
    assert_no_violation(&world);
    let views = world.check.installed.len() - before;
    assert!(views <= 3, "{views} views to come together");
}

/// One of two nodes is cut off when it is about to form the cluster. The other forms it with a third node, and later
/// admits the first.
#[test]
fn q1_isolated_founder_forms_no_second_cluster() {
    for seed in 1..6 {
        let network = Network::new(1, Duration::from_micros(50), Duration::from_micros(100));
        let mut world = World::new(seed, 3, network, |_| ());
        for host in &mut world.hosts {
            host.profile = Arc::new(Profile { bootstrap_expect: 2, ..Profile::default() });
        }
        world.start(0);
        world.start(1);
        for _ in 0..10_000 {
            if !world.agree(&[0, 1]) {
                world.run_for(Duration::from_millis(1));
            }
        }
        Fault::Split(vec![0]).apply(&mut world);
        world.run_for(S * 10);
        world.start(2);
        world.run_for(S * 10);
        world.heal();
        let together = world.wait_for(S * 120, |world| world.agree(&[0, 1, 2]));
        world.run_for(S * 10);
        assert_no_violation(&world);
        assert!(together && world.all_have_quorum(), "seed {seed}: all are in one cluster");
    }
}

/// The longest hold is ten minutes here. A checker verifies that quorum returns in time (Q5).
#[test]
fn q5_all_nodes_merge_after_flapping_switch() {
    for (n, down, up) in [(3, 3, 3), (5, 2, 4), (4, 5, 1)] {
        let mut world = with_quorum(13, n);
        (0..8).for_each(|_| world.flap(&Vec::from_iter(0..n), S * down, S * up));
        world.run_for(S * 10);
        assert_no_violation(&world);
        assert!(world.all_agree(), "{n} nodes are together again");
    }
}

/// One node is held back after its silence, and one has lost its memory. The third alone cannot know which requests
/// were answered.
#[test]
fn q5_damped_node_counts_when_quorum_needs_it() {
    for seed in 14..24 {
        let mut world = with_quorum(seed, 3);
        world.crash(0);
        world.start(0);
        world.run_for(S * 3);
        world.pause(0, S * 8, false);
        world.run_for(S * 9);
        world.crash(1);
        world.start(1);
        world.run_for(S * 10);
        assert_no_violation(&world);
    }
}

/// The only voter of two nodes is asked to leave while the other node returns: before, during and after the view
/// change.
#[test]
fn q6_a_vote_is_handed_over_also_while_the_view_changes() {
    for step in 0..10 {
        let mut world = with_quorum(16, 2);
        let voter = usize::from(!world.is_voter(0));
        let other = 1 - voter;
        world.crash(other);
        world.run_for(S * 3);
        world.start(other);
        world.run_for(Duration::from_millis(50) * step);
        world.leave(voter);
        world.run_for(S * 20);
        assert_no_violation(&world);
        assert!(world.hosts[voter].node.is_none(), "step {step}: n{voter} has departed");
        let now = world.hosts[other].now(world.time);
        let granted = world.hosts[other].node.as_ref().and_then(|node| node.granted(now));
        assert!(granted.is_some(), "step {step}: n{other} has quorum");
    }
}

#[test]
fn a_clean_leave_needs_no_detection() {
    let mut world = formed(11, 5, 1);
    let start = world.time;
    world.leave(2);
    assert!(world.wait_for(S * 5, |world| world.agree(&[0, 1, 3, 4])));
    assert!(world.time.since(start) < Duration::from_millis(400), "{:?}", world.time.since(start));
    assert!(world.hosts[2].node.is_none(), "the node has departed");
    assert_no_violation(&world);
}

#[test]
fn crash_is_detected_at_once_and_silence_after_timeout() {
    let mut world = formed(12, 5, 1);
    let start = world.time;
    world.crash(1);
    assert!(world.wait_for(S * 5, |world| world.agree(&[0, 2, 3, 4])));
    assert!(world.time.since(start) < Duration::from_millis(200), "{:?}", world.time.since(start));
    let start = world.time;
    Fault::CutNetwork(2, 0).apply(&mut world);
    assert!(world.wait_for(S * 5, |world| world.agree(&[0, 3, 4])));
    assert!(world.time.since(start) < Duration::from_millis(1400), "{:?}", world.time.since(start));
    assert_no_violation(&world);
}

/// The other voters still regard the node as the leader, and do not campaign.
#[test]
fn q5_a_leader_that_has_stepped_down_campaigns_at_once_whatever_its_rank() {
    let time_to_leader = |seed| {
        let mut world = with_quorum(seed, 5);
        // The restarts make n4 the leader. After the cut it ranks last.
        for host in 0..4 {
            world.crash(host);
            world.run_for(S * 3);
            world.start(host);
            world.run_for(S * 10);
        }
        (0..5).for_each(|host| Fault::CutNetwork(host, 0).apply(&mut world));
        world.run_for(S * 10);
        [2, 3].into_iter().for_each(|host| world.crash(host));
        world.heal();
        assert!(world.wait_for(S * 10, |world| world.agree(&[0, 1, 4])));
        let (agreed, host) = (world.time, |world: &World| world.hosts[0].now(world.time));
        // Only a leader has a catalog. Its grant waits a little for the crashed members.
        assert!(world.wait_for(S * 5, |world| world.catalog().is_some()));
        let time = world.time.since(agreed);
        assert!(world.wait_for(S * 5, |world| world.hosts[0].node.as_ref().unwrap().granted(host(world)).is_some()));
        assert_no_violation(&world);
        time
    };
    // The model of consensus refuses some campaigns by chance.
    let mut times = Vec::from_iter((1..=11).map(time_to_leader));
    times.sort();
    assert!(times[5] < S * 2 / 5, "{times:?}");
}

/// Two of five voters are cut off just before the cluster is formed. After their return they must get the log too.
/// Otherwise nothing could be committed once another voter loses its disk.
#[test]
fn q6_voters_that_missed_the_founding_count_once_they_are_back() {
    let mut world = with_voters(10, 5, Duration::from_micros(100), |_| ());
    world.start_all();
    let mut agree = || {
        world.run_for(Duration::from_millis(1));
        world.agree(&[0, 1, 2, 3, 4])
    };
    assert!((0..60_000).any(|_| agree()), "five agents agree");
    Fault::Split(vec![3, 4]).apply(&mut world);
    world.run_for(S * 5);
    world.heal();
    assert!(world.wait_for(S * 60, World::all_have_quorum), "{:?}", world.check.violation());
    world.run_for(S);
    world.replace(2);
    world.start(2);
    assert!(world.wait_for(S * 30, World::all_have_quorum), "{:?}", world.check.violation());
    assert_no_violation(&world);
}

/// A round trip to one of three nodes takes about 300 ms. No node loses quorum, whether or not the distant node leads.
#[test]
fn q4_high_latency_node_keeps_quorum() {
    let ms = Duration::from_millis;
    for far in [0, 2] {
        let mut world = with_quorum(9, 3);
        for near in (0..3).filter(|host| *host != far) {
            for (from, to) in [(near, far), (far, near)] {
                world.network.change_all(from, to, |route| (route.delay, route.jitter) = (ms(140), ms(20)));
            }
        }
        world.run_for(S * 10);
        let mut lacks = 0;
        for _ in 0..20_000 {
            world.run_for(ms(1));
            lacks += usize::from(!world.all_have_quorum());
        }
        assert_no_violation(&world);
        assert_eq!(lacks, 0, "n{far} is far away");
    }
}

/// A node can learn of its seed from others before the seed has answered it.
#[test]
fn slow_seed_is_not_reported_as_unknown_node() {
    for delay in [20, 50, 100, 200].map(Duration::from_millis) {
        let network = Network::new(1, Duration::from_micros(50), Duration::from_micros(100));
        let mut world = World::new(1, 24, network, |_| ());
        for (from, to) in (3..24).flat_map(|host| [(2, host), (host, 2)]) {
            world.network.change_all(from, to, |route| route.delay = delay);
        }
        world.trace = Some(Vec::new());
        world.start_all();
        world.run_for(S * 3);
        let trace = world.trace.unwrap_or_default();
        assert_eq!(trace.iter().find(|line| line.contains("Stranger")), None, "{delay:?}");
    }
}
