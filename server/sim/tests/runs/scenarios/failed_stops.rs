//! Stops that fail: the earlier members of the group stay, and nothing starts elsewhere (U7, F4, F8).

use quorate_sim::scenario::*;

/// Runs `fs` on n3, and after it in its group the resource `r`, which fails to stop there.
#[track_caller]
pub fn run_stuck_group(c: &mut Scenario, fs: Definition, r: Definition) {
    c.run(group([fs.on(&[N3]), r]));
    c.damage(&[N3], "r", Flaw::FailsToStop);
    c.clear_trace();
}

/// Returns a resource on n3 with a short time to stop.
pub fn r() -> Definition {
    resource("r").stop_timeout(2).on(&[N3])
}

#[track_caller]
fn wait_for_failed_stop(c: &mut Scenario) {
    c.wait_for_failure(N3, "r", FailureKind::Stop);
}

fn waits_for_the_retry_after(c: &mut Scenario, cause: fn(&mut Scenario)) {
    run_stuck_group(c, command("fs"), resource("r"));
    cause(c);
    wait_for_failed_stop(c);
    c.wait_for_status("fencing of n3 for [r/0]");
    c.pass(10);
    c.trace().lacks("fs stops");
    c.repair(&[N3], "r");
    c.wait_for_trace(&["n3 fs ended"]);
}

#[test]
fn removed_group_waits_for_a_failed_stop() {
    play(|c| waits_for_the_retry_after(c, |c| c.remove(&["fs", "r"])));
}

#[test]
fn leaving_group_waits_for_a_failed_stop() {
    play(|c| waits_for_the_retry_after(c, |c| c.ask_to_leave(N3)));
}

#[test]
fn group_stays_after_the_removal_of_the_member_that_fails_to_stop() {
    play(|c| {
        run_stuck_group(c, command("fs"), resource("r"));
        c.move_to("fs", N1);
        wait_for_failed_stop(c);
        c.remove(&["r"]);
        c.assert_nothing_starts();
        c.status().has("r/0 on n3 is Stopping: it is busy");
        c.trace().lacks("fs stops");
        c.repair(&[N3], "r");
        c.wait_on("fs", &[N1]);
    });
}

#[test]
fn move_outlasts_the_loss_of_another_node() {
    play_with_primary(N1, |c| {
        run_stuck_group(c, command("fs"), resource("r"));
        c.move_to("fs", N1);
        wait_for_failed_stop(c);
        let epoch = |c: &Scenario| c.recovery().unwrap().epoch.0;
        let before = epoch(c);
        c.kill_agent(N2);
        c.wait_for_members(2);
        // Now and then the new grant skips an epoch. That cancels the move, and the operator repeats it.
        if epoch(c) > before + 1 {
            c.move_to("fs", N1);
        }
        c.repair(&[N3], "r");
        c.wait_on("r", &[N1]);
    });
}

#[test]
fn agent_leaves_once_only_a_failed_stop_is_left() {
    play(|c| {
        run_stuck_group(c, command("fs").fenced().stop_timeout(600), r().fenced());
        c.move_to("fs", N2);
        wait_for_failed_stop(c);
        c.pass(1);
        c.if_lost(N3).has("r/0 n3 -> n2: only after an operator");
        c.if_drained(&[N3]).has("fs/0 n3 -> n2: only after r has ended on n3");
        c.if_lost(N2).lacks("r/0 n2");
        c.stop_agent(N3);
        c.trace().has("n3 fs ended");
        c.wait_for_stage(N3, FenceStage::Blocked);
        c.pass_timeouts();
        c.trace().lacks("starts");
    });
}

#[test]
fn shutdown_gives_up_a_failed_stop() {
    play(|c| {
        run_stuck_group(c, command("fs"), resource("r"));
        c.shut_down();
        c.trace().has("n3 fs ended");
    });
}

#[test]
fn new_name_waits_for_the_failed_stop_of_the_old_one() {
    play(|c| {
        c.run([r().fenced()]);
        c.damage(&[N3], "r", Flaw::FailsToStop);
        c.remove(&["r"]);
        wait_for_failed_stop(c);
        c.define([resource("new").program("r")]);
        c.assert_nothing_starts();
        c.status().has("new/0 * the removed service r may still run");
        c.repair(&[N3], "r");
        c.wait_on("new", &ALL);
    });
}

#[test]
fn single_instance_waits_for_those_of_every_member() {
    play(|c| {
        c.run([resource("r").every_member()]);
        c.damage(&[N3], "r", Flaw::FailsToStop);
        c.define([resource("r").without_probe().on(&[N1])]);
        c.assert_nothing_starts();
        c.status().has("r/0 * must stop on n3 first");
        wait_for_failed_stop(c);
        c.repair(&[N3], "r");
        c.wait_on("r", &ALL);
    });
}

#[test]
fn group_starts_elsewhere_only_after_its_last_member_has_ended() {
    play(|c| {
        run_stuck_group(c, command("vg").fenced(), r());
        c.kill_agent(N3);
        c.assert_nothing_starts();
        c.trace().has("n3 vg ended");
        c.repair(&[N3], "r");
        c.wait_on("r", &[N1, N2]);
    });
}

#[test]
fn storage_stays_below_a_removed_service_that_fails_to_stop() {
    play(|c| {
        run_stuck_group(c, command("vg").fenced(), r());
        c.remove(&["r"]);
        wait_for_failed_stop(c);
        c.drain(N3);
        c.assert_nothing_starts();
        c.trace().lacks("vg stops");
    });
}

fn storage_waits_for_its_former_user(c: &mut Scenario, leave_group: fn(&mut Scenario)) {
    run_stuck_group(c, command("vg").fenced(), r());
    leave_group(c);
    wait_for_failed_stop(c);
    c.pass(1);
    c.kill_agent(N3);
    c.assert_nothing_starts();
    c.trace().has("n3 vg ended");
    c.status().has("vg/0 * r may still");
    c.repair(&[N3], "r");
    c.wait_on("vg", &[N1, N2]);
}

#[test]
fn storage_waits_for_a_removed_member() {
    play(|c| storage_waits_for_its_former_user(c, |c| c.remove(&["r"])));
}

#[test]
fn storage_waits_for_a_changed_member() {
    play(|c| storage_waits_for_its_former_user(c, |c| c.define([resource("r").program("y").stop_timeout(2)])));
}

#[test]
fn renamed_member_stays_below_a_failed_stop() {
    play(|c| {
        run_stuck_group(c, command("vg").fenced(), r());
        c.remove_and_define(&["vg"], group([command("new").program("vg").fenced(), resource("r").stop_timeout(2)]));
        wait_for_failed_stop(c);
        c.assert_nothing_starts();
        c.status().has("new/0 * r must stop on n3 first");
        c.trace().lacks("vg stops");
        c.repair(&[N3], "r");
        c.wait_on("r", &ALL);
    });
}

#[test]
fn failed_stop_of_a_removed_service_fences() {
    play(|c| {
        c.add_fence_device();
        c.run([r().fence_on_stop_failure()]);
        c.damage(&[N3], "r", Flaw::FailsToStop);
        c.remove(&["r"]);
        c.wait_for_trace(&["n3 is switched off"]);
    });
}

#[test]
fn storage_stays_below_a_failed_stop_until_its_node_is_fenced() {
    play(|c| {
        c.add_fence_device();
        c.run([command("base").on(&[N3])]);
        run_stuck_group(c, command("vg").fenced().requires("base"), r().fence_on_stop_failure());
        c.move_to("vg", N1);
        c.wait_for_trace(&["n3 is switched off", "r starts"]);
        c.trace().lacks("n3 vg stops");
    });
}

#[test]
fn fencing_after_a_failed_stop_goes_on_under_the_next_primary() {
    play_with_primary(N3, |c| {
        c.add_fence_device();
        c.run([r().fence_on_stop_failure().set(|service| service.loss_timeout *= 1200)]);
        c.damage(&[N3], "r", Flaw::FailsToStop);
        c.move_to("r", N2);
        c.wait_on("r", &[N1, N2]);
    });
}

#[test]
fn later_member_inherits_fence_on_stop_failure() {
    play(|c| {
        c.add_fence_device();
        c.run([command("fs").fence_on_stop_failure().on(&[N3]), r().with("fs")]);
        c.damage(&[N3], "r", Flaw::FailsToStop);
        // The node is fenced only under a later grant, when quorum lasts without it.
        c.stop_agent(N1);
        c.move_to("fs", N2);
        c.wait_for_status("fencing of n3 * as soon as quorum lasts without it");
        c.start_agent(N1);
        c.wait_for_trace(&["n3 is switched off"]);
        c.wait_on("r", &[N1, N2]);
    });
}

#[test]
fn two_members_with_failed_stops_are_fenced_in_turn() {
    play(|c| {
        let resources = [("a", N3), ("b", N2)];
        c.run(resources.map(|(name, node)| resource(name).stop_timeout(2).fence_on_stop_failure().on(&[node])));
        for (name, node) in resources {
            c.damage(&[node], name, Flaw::FailsToStop);
            c.stop(name);
            c.wait_for_failure(node, name, FailureKind::Stop);
        }
        c.add_fence_device();
        c.wait_for_trace(&["n2 is switched off", "n3 is switched off"]);
    });
}
