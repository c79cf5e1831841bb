//! Tests of crashes at the worst moments: the controller freezes in a transition, the controller and the next in rank
//! are killed together, and all agents restart repeatedly at random. Each test uses two networks.

use std::time::Instant;

use quorate::v1::ViewState;
use quorate_tests::{Agent, FaultScenario, ViewKey, id_of, names_of, seeded, wait_for_frames, wait_until};

use super::{FAST_RETRY_FLAGS, SETTLE_FRAMES};

const ALL: [&str; 5] = ["n1", "n2", "n3", "n4", "n5"];

/// Whether the agent has left its view and has no other yet.
async fn is_in_transition(agent: &Agent) -> bool {
    agent.view().await.is_ok_and(|response| response.state() == ViewState::Transition)
}

/// n5 crashes, and the view without it cannot be agreed on because n4 does not respond. During that transition, the
/// controller n1 is frozen and n4 resumes. The next in rank takes over.
#[tokio::test]
async fn v5_controller_frozen_in_transition_is_replaced() {
    let rest = ["n2", "n3", "n4"];
    let mut scenario = FaultScenario::start(5, &FAST_RETRY_FLAGS, &rest).await;
    assert_eq!(id_of(&scenario.first_view).1, "n1");
    scenario.cluster.agent("n4").sigstop();
    scenario.cluster.agent_mut("n5").sigkill();
    wait_until("a transition at n2", async || is_in_transition(scenario.cluster.agent("n2")).await).await;
    scenario.cluster.agent("n1").sigstop();
    scenario.cluster.agent("n4").sigcont();
    let frozen_at = Instant::now();
    let view_without = scenario.cluster.agree(&rest).await;
    println!("controller frozen in a transition: {:?} after {:?}", id_of(&view_without), frozen_at.elapsed());
    assert_eq!(id_of(&view_without).1, "n2", "the next in rank takes over");
    wait_for_frames(&scenario.cluster, &rest, SETTLE_FRAMES).await;
    // One view, or two when n4 was silent for so long that it was missed first.
    scenario.assert_max_views(&["n2", "n3"], 2);

    scenario.cluster.agent("n1").sigcont();
    let view_with = scenario.cluster.agree(&["n1", "n2", "n3", "n4"]).await;
    println!("controller goes on: {:?} after {:?}", id_of(&view_with), frozen_at.elapsed());
    scenario.cluster.restart_and_agree("n5").await;
    scenario.assert_views_grew(&rest);
    scenario.end("controller frozen in a transition", &["pinned n5"]).await;
}

/// The controller and the next in rank are killed at the same time: one view of the others.
#[tokio::test]
async fn v7_controller_and_next_in_rank_crash_together() {
    let rest = ["n3", "n4", "n5"];
    let mut scenario = FaultScenario::start(5, &FAST_RETRY_FLAGS, &rest).await;
    assert_eq!(id_of(&scenario.first_view).1, "n1");
    let killed_at = Instant::now();
    scenario.cluster.kill(&["n1", "n2"]);
    let view_without = scenario.cluster.agree(&rest).await;
    println!("controller and next killed: {:?} after {:?}", id_of(&view_without), killed_at.elapsed());
    wait_for_frames(&scenario.cluster, &rest, SETTLE_FRAMES).await;
    // One change for both, or one for each when the machine was busy between the two signals.
    scenario.assert_max_views(&rest, 2);
    scenario.cluster.restart(&["n1", "n2"]);
    let dropped = ["pinned n1", "pinned n2"];
    let full_view = scenario.end("controller and next killed", &dropped).await;
    assert!(full_view > id_of(&view_without), "V2: {full_view:?} after {:?}", id_of(&view_without));
}

/// Kills any number of agents, in any order, before or after the others agree, and starts them again: twenty times.
#[tokio::test]
async fn v2_view_ids_rise_over_twenty_random_restarts() {
    let (seed, mut rng) = seeded("restarts");
    let mut scenario = FaultScenario::start(5, &FAST_RETRY_FLAGS, &ALL).await;
    let mut last: ViewKey = id_of(&scenario.first_view);
    for round in 1..=20 {
        let mut names = ALL;
        rng.shuffle(&mut names);
        let down = &names[..rng.usize(1..=ALL.len())];
        scenario.cluster.kill(down);
        // Freshly restarted agents that have not met yet find each other only through a seed.
        let has_seed_left = ALL[..3].iter().any(|seed| !down.contains(seed));
        if rng.bool() && has_seed_left {
            scenario.cluster.agree_all().await;
        }
        scenario.cluster.restart(down);
        // Half of the time, the next round begins while the cluster still recovers from this one.
        if rng.bool() || round == 20 {
            let full_view = scenario.cluster.agree_all().await;
            assert!(
                id_of(&full_view) > last,
                "V2: {:?} after {last:?} in round {round} of seed {seed}",
                id_of(&full_view)
            );
            assert_eq!(names_of(&full_view), ALL);
            last = id_of(&full_view);
        }
    }
    // The history is lost whenever all agents were down, and streams may report that.
    let pinned = ALL.map(|name| format!("pinned {name}"));
    let dropped: Vec<_> = pinned.iter().map(String::as_str).chain(ALL).chain(["roaming"]).collect();
    scenario.end(&format!("twenty restarts of everything with seed {seed}"), &dropped).await;
}
