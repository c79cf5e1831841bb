//! Promoted roles: who is promoted, and when a primary may be fenced (P3, P4).

use quorate_sim::scenario::*;

const ROLE: &str = "db:promoted";

fn db() -> Definition {
    database("db").promoted_on(&[N1])
}

#[test]
fn failover_tries_an_equal_replica_after_a_late_promotion() {
    play(|c| {
        c.run([db().min_ready(2).role(|role| role.on(&[N1, N2]).start_timeout(3))]);
        c.damage(&[N2], ROLE, Flaw::HangsInStart);
        c.wait_in_sync("db", &ALL);
        c.lose(N1);
        c.wait_on(ROLE, &[N3]);
        c.trace().has("n2 db:promoted starts");
    });
}

#[test]
fn first_promotion_waits_for_a_copy_that_fails() {
    play(|c| {
        c.set_scores([1, 1, 9]);
        c.damage(&[N3], "db", Flaw::FailsToStart);
        c.define([database("db")]);
        c.pass_timeouts();
        c.status().has("first promotion needs the score of n3");
        c.repair(&[N3], "db");
        c.wait_on(ROLE, &[N3]);
        c.trace().matching("db:promoted starts").is(&["n3"]);
    });
}

#[test]
fn agent_that_stops_hands_over_to_an_outdated_replica_only_if_it_catches_up() {
    play(|c| {
        c.set_scores([1, 2, 0]);
        c.run([database("db").instances(2).on(&[N1, N2]).role(|role| role.stops_in(1))]);
        c.wait_in_sync("db", &[N2]);
        c.stop_agent(N2);
        c.pass_timeouts();
        c.status().has("db:promoted/0 cannot run on n1 * may lack data of the one on n2");

        c.start_agent(N2);
        c.wait_on(ROLE, &[N2]);
        c.clear_trace();
        c.ask_to_leave(N2);
        c.wait_for_trace(&["n2 db:promoted stops"]);
        c.set_scores([2, 2, 0]);
        c.wait_on(ROLE, &[N1]);
    });
}

#[test]
fn replica_that_ends_during_a_demotion_is_out_of_sync() {
    play(|c| {
        // The service gets its role while it is stopped.
        c.run([command("db").instances(3)]);
        c.stop("db");
        c.settle();
        c.define([db().role(|role| role.stops_in(9999).stop_timeout(3600))]);
        c.start("db");
        c.settle();
        c.wait_in_sync("db", &ALL);
        c.switch_over("db", N2);
        c.wait_for_status("db:promoted/0 on n1 is Stopping");
        c.lose(N3);
        c.wait_in_sync("db", &[N1, N2]);
    });
}

#[test]
fn switchover_warns_of_a_rival_in_maintenance() {
    play(|c| {
        c.run([db(), command("backup").apart(ROLE).on(&[N2])]);
        c.wait_in_sync("db", &ALL);
        c.switchover_warnings("db", N2).unwrap().lacks("must run apart");
        c.begin_maintenance(Scope::Service("backup"));
        c.switchover_warnings("db", N2).unwrap().has("backup must run apart from the role, but stays on n2");
    });
}

/// Promotes `db` on n1, beside an address with `fence_on_stop_failure` that cannot stop there.
#[track_caller]
fn run_fenced_address(c: &mut Scenario) {
    c.add_fence_device();
    c.run([db(), resource("vip").with(ROLE).stop_timeout(2).fence_on_stop_failure()]);
    c.wait_in_sync("db", &ALL);
    c.damage(&[N1], "vip", Flaw::FailsToStop);
}

#[track_caller]
fn assert_keeps_its_primary(c: &mut Scenario) {
    c.pass_timeouts();
    c.status().has("vip/0 on n1 is Stopping * n1 is not fenced, since").has("fencing of n1 * switchover db --force");
    c.trace().lacks("db:promoted stops").lacks("is switched off");
}

/// The address may run on n1 again, which boots at once.
#[track_caller]
fn assert_recovers_by_fencing(c: &mut Scenario, node: &str) {
    c.wait_for_trace(&[&format!("{node} is switched off"), "vip is ready"]);
}

#[test]
fn failed_stop_in_a_switchover_fences_the_primary_only_by_force() {
    play(|c| {
        run_fenced_address(c);
        c.switch_over("db", N2);
        assert_keeps_its_primary(c);
        c.force_switchover("db");
        assert_recovers_by_fencing(c, "n1");
    });
}

#[test]
fn drain_goes_on_without_fencing_when_the_failed_stop_succeeds() {
    play(|c| {
        run_fenced_address(c);
        c.drain(N1);
        assert_keeps_its_primary(c);
        c.repair(&[N1], "vip");
        c.wait_on("vip", &[N2, N3]);
        c.trace().lacks("is switched off");
    });
}

#[test]
fn failed_stop_in_a_stop_of_the_database_spares_its_primary() {
    play(|c| {
        run_fenced_address(c);
        c.stop("db");
        assert_keeps_its_primary(c);
        c.start("db");
        c.force_switchover("db");
        assert_recovers_by_fencing(c, "n1");
    });
}

#[test]
fn address_that_can_neither_start_nor_stop_gets_its_primary_fenced() {
    play(|c| {
        run_fenced_address(c);
        c.repair(&[N1], "vip");
        c.damage(&[N2], "vip", Flaw::FailsToStart);
        c.damage(&[N2], "vip", Flaw::FailsToStop);
        c.switch_over("db", N2);
        assert_recovers_by_fencing(c, "n2");
    });
}

#[test]
fn failed_address_that_cannot_stop_gets_its_primary_fenced() {
    play(|c| {
        run_fenced_address(c);
        c.stop_by_hand(N1, "vip");
        assert_recovers_by_fencing(c, "n1");
    });
}

#[test]
fn failed_move_of_another_service_fences_a_primary_only_after_its_switchover() {
    play(|c| {
        c.add_fence_device();
        c.run([db(), resource("disk").on(&[N1]).fence_on_stop_failure()]);
        c.wait_in_sync("db", &ALL);
        c.damage(&[N1], "disk", Flaw::FailsToStop);
        c.move_to("disk", N3);
        c.pass_timeouts();
        c.status().has("n1 is not fenced, since it has the primary of db");
        c.trace().lacks("is switched off");
        c.switch_over("db", N2);
        c.wait_for_trace(&["n1 db:promoted ended", "n1 is switched off", "disk is ready"]);
    });
}
