//! Rolling changes and restarts (U8), and services that fail.

use quorate_core::types::Network;
use quorate_sim::scenario::*;

/// Asserts that this many instances were replaced, and that each was ready again before the next one stopped.
#[track_caller]
fn assert_rolled(c: &Scenario, old: &str, new: &str, count: usize) {
    let turn = [format!("{old} stops"), format!("{old} ended"), format!("{new} starts"), format!("{new} is ready")];
    c.trace().is(&turn.each_ref().map(String::as_str).repeat(count));
}

#[test]
fn broken_version_halts_and_rolls_back() {
    play(|c| {
        let api = command("api").instances(3);
        c.run([api.clone().program("v1")]);
        c.damage(&ALL, "v2", Flaw::FailsToStart);
        c.define([api.program("v2")]);
        c.wait_for_halt("api");
        c.pass_timeouts();
        c.roll_back("api");
        c.settle();
        assert_eq!(c.trace().count("v1 stops"), 1);
        c.clear_trace();
        c.restart("api");
        c.pass_timeouts();
        assert_rolled(c, "v1", "v1", 3);
    });
}

#[test]
fn change_halts_when_only_a_dependent_fails_with_it() {
    play(|c| {
        let [back, front] = group([command("back").instances(2), command("front").instances(2)]);
        c.run([back.clone(), front]);
        c.damage(&ALL, "front", Flaw::FailsToStart);
        c.define([back.program("back-2")]);
        c.wait_for_halt("back");
        c.pass_timeouts();
        assert_eq!(c.ready_on("front").len(), 1);
        c.repair(&ALL, "front");
        c.roll_back("back");
        c.wait_for("both instances", |c| c.ready_on("front").len() == 2);
    });
}

#[test]
fn group_returns_to_a_repaired_node() {
    play(|c| {
        c.damage(&[N3], "db", Flaw::FailsToStart);
        c.define(group([command("fs").on(&[N3, N2]), command("db")]));
        c.wait_on("db", &[N2]);
        c.repair(&[N3], "db");
        c.move_to("fs", N3);
        c.wait_on("db", &[N3]);
    });
}

#[test]
fn new_requirement_rolls_and_the_plan_foresees_a_halt() {
    play(|c| {
        let api = command("api").instances(2).stops_in(1);
        c.run([api.clone()]);
        c.clear_trace();
        c.run([api.clone().program("api-2").requires("cache"), command("cache")]);
        let turn = ["api stops", "api ended", "api-2 starts", "api-2 is ready"];
        c.trace().without("cache").is(&turn.repeat(2));
        let typo = api.set(|service| service.placement.selector = vec![("typo".into(), "x".into())]);
        c.if_defined([typo]).has("api/1 * the change halts");
    });
}

#[test]
fn change_rolls_after_a_maintenance_in_which_agents_restarted() {
    play(|c| {
        let api = command("api").instances(3);
        c.run([api.clone().program("v1").stops_in(1)]);
        c.begin_maintenance(Scope::Cluster);
        c.define([api.program("v2")]);
        for node in [N2, N3] {
            c.stop_agent(node);
            c.start_agent(node);
            c.wait_for_members(3);
        }
        c.clear_trace();
        c.end_maintenance(Scope::Cluster);
        c.settle();
        assert_rolled(c, "v1", "v2", 3);
    });
}

#[test]
fn change_stays_halted_without_the_node_of_a_missing_secret() {
    play(|c| {
        let web = command("web").every_member();
        c.run([web.clone()]);
        c.damage(&ALL, "web-2", Flaw::CannotRun);
        c.define([web.program("web-2")]);
        c.wait_for_halt("web");
        c.if_drained(&[N2]).has("n2 * not while its change is halted");
        c.drain(N1);
        c.pass_timeouts();
        let status = c.recovery().unwrap();
        assert!(status.halted.contains("web") && status.queued.iter().map(|(_, node)| node.as_str()).eq(["n2", "n3"]));
        c.trace().matching("web stops").is(&["n1"]);
    });
}

#[test]
fn unknown_network_halts_a_change() {
    play(|c| {
        let web = command("web").instances(2);
        c.run([web.clone()]);
        c.define([web.set(|service| service.placement.network = Network::new("frnot").ok())]);
        c.wait_for_halt("web");
        c.pass_timeouts();
        c.trace().lacks("web stops");
    });
}

#[test]
fn change_waits_for_a_dependent_that_restarts() {
    play(|c| {
        c.run(group([command("base").instances(2).on(&[N1, N2]), command("web").instances(2).stops_in(3)]));
        c.restart("web");
        c.wait_for_trace(&["n2 web stops"]);
        c.clear_trace();
        c.restart("base");
        c.wait_for_trace(&["n1 base is ready", "n2 base is ready"]);
        c.trace().has_in_order(&["n2 web ended", "n2 web is ready", "n1 web stops"]);
    });
}

#[test]
fn later_member_does_not_change_ahead_of_an_earlier_one() {
    play(|c| {
        for [fs, db] in [["fs-1", "db-1"], ["fs-2", "db-2"]] {
            c.run(group(
                [command("fs").program(fs).healthy_in(6), command("db").program(db)].map(|of| of.instances(2)),
            ));
        }
        c.trace().lacks("db-2 stops");
    });
}

#[test]
fn forecast_shows_the_instance_that_a_halted_change_keeps() {
    play(|c| {
        c.run([command("w").instances(2)]);
        c.damage(&ALL, "broken", Flaw::FailsToStart);
        c.define([command("w").instances(2).program("broken")]);
        c.wait_for_halt("w");
        let (_, name) = c.recovery().unwrap().queued.pop_first().unwrap();
        let node = ALL.into_iter().find(|node| node.name() == name).unwrap();
        c.if_drained(&[node]).has(&format!("runs on unchanged on {name}"));
        c.drain(node);
        c.pass_timeouts();
        c.trace().lacks(&format!("{name} w stops"));
    });
}
