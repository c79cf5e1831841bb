//! Maintenance, in which operators start and stop resources by hand, and its end.

use quorate_sim::scenario::*;

use super::failed_stops::r;

/// Runs the storage `fs` and its user `db` on n3.
#[track_caller]
fn run_database(c: &mut Scenario) {
    c.run(group([resource("fs").fenced().on(&[N3]), command("db").stops_in(2)]));
    c.clear_trace();
}

fn move_by_hand(c: &mut Scenario, from: Node, to: Node) {
    c.stop_by_hand(from, "r");
    c.start_by_hand(to, "r");
}

#[test]
fn maintenance_covers_the_earlier_members_of_a_group() {
    play(|c| {
        c.run(group([command("fs").on(&[N3]), resource("r")]));
        c.begin_maintenance(Scope::Service("r"));
        c.kill_agent(N3);
        c.assert_nothing_starts();
        c.trace().lacks("stops");
    });
}

#[test]
fn node_in_maintenance_probes_a_new_resource() {
    play(|c| {
        c.start_by_hand(N3, "r");
        c.begin_maintenance(Scope::Node(N3));
        c.define([resource("r").on(&[N1])]);
        c.assert_nothing_starts();
        c.status().has("r/0 on n3 * a probe found it * maintenance off");
        c.end_maintenance(Scope::Node(N3));
        c.wait_on("r", &[N3]);
        c.trace().lacks("n1").lacks("n2");
    });
}

#[test]
fn agent_leaves_a_resource_that_it_has_found_in_maintenance() {
    play(|c| {
        c.start_by_hand(N3, "r");
        c.begin_maintenance(Scope::Node(N3));
        c.define([resource("r").fenced()]);
        c.wait_for_status("r/0 on n3 * a probe found it");
        c.begin_maintenance(Scope::Cluster);
        c.stop_agent(N3);
        c.wait_for_stage(N3, FenceStage::Blocked);
        assert_eq!(c.active_on("r"), [N3]);
    });
}

#[test]
fn start_after_a_wait_finds_the_copy_on_a_node_in_maintenance() {
    play(|c| {
        c.begin_maintenance(Scope::Node(N2));
        c.damage(&[N3], "san", Flaw::HangsInStart);
        c.define(group([command("san").start_timeout(300).on(&[N3]), resource("r").fenced()]));
        c.wait_for_trace(&["san starts"]);
        c.start_by_hand(N2, "r");
        c.wait_for_status("r/0 on n2");
        c.repair(&[N3], "san");
        c.pass_timeouts();
        c.status().has("r/0 on n2 * maintenance");
        c.trace().lacks("r starts");
    });
}

#[test]
fn storage_waits_for_a_voter_that_is_absent_when_maintenance_ends() {
    play(|c| {
        c.run([r().fenced()]);
        c.begin_maintenance(Scope::Cluster);
        c.stop_agent(N2);
        move_by_hand(c, N3, N2);
        c.end_maintenance(Scope::Cluster);
        c.assert_nothing_starts();
        c.status().has("r/0 cannot run on n2: lost");
        c.start_agent(N2);
        c.wait_on("r", &ALL);
        assert_eq!(c.active_on("r").len(), 1);
    });
}

#[test]
fn storage_waits_for_absent_nodes_however_its_maintenance_ends() {
    play(|c| {
        run_database(c);
        c.begin_maintenance(Scope::Service("db"));
        c.stop_by_hand(N3, "fs");
        c.stop_agent(N2);
        c.wait_for_stage(N2, FenceStage::Absent);
        c.remove(&["db"]);
        c.assert_nothing_starts();
        c.status().has("fs/0 cannot run on n2: lost");
    });
}

#[test]
fn resource_that_was_moved_by_hand_is_not_restarted_in_place() {
    play(|c| {
        // The records of these services delay the one that lets r leave its node.
        c.define(Vec::from_iter((1..=15).map(|number| command(&format!("a{number}")))));
        c.run([r().fenced()]);
        c.begin_maintenance(Scope::Cluster);
        move_by_hand(c, N3, N2);
        c.end_maintenance(Scope::Cluster);
        c.wait_on("r", &[N2]);
        c.trace().lacks("n2 r stops");
    });
}

#[test]
fn resource_that_was_moved_by_hand_waits_for_the_check_on_its_former_node() {
    play(|c| {
        c.run([r().fenced()]);
        c.begin_maintenance(Scope::Cluster);
        move_by_hand(c, N3, N2);
        c.damage(&[N3], "r", Flaw::HangsInCheck);
        c.end_maintenance(Scope::Cluster);
        c.wait_for_status("r/0 on n2");
        c.pass(10);
        c.repair(&[N3], "r");
        c.wait_on("r", &[N2]);
        c.trace().lacks("n2 r stops");
    });
}

#[test]
fn end_of_maintenance_probes_all_nodes() {
    play(|c| {
        c.run([r().fenced()]);
        c.begin_maintenance(Scope::Node(N3));
        move_by_hand(c, N3, N2);
        c.end_maintenance(Scope::Node(N3));
        c.wait_for_trace(&["r is ready", "r is ready"]);
        assert_eq!(c.active_on("r").len(), 1);
        c.stop("r");
        c.settle();
        c.begin_maintenance(Scope::Cluster);
        c.start_by_hand(N2, "r");
        c.end_maintenance(Scope::Cluster);
        c.wait_for("the end of the copy", |c| c.active_on("r").is_empty());
        c.wait_for_failure(N2, "r", FailureKind::Stray);
    });
}

#[test]
fn node_that_has_left_in_maintenance_is_not_fenced_after_it() {
    play(|c| {
        c.add_fence_device();
        c.run([r().fenced()]);
        c.begin_maintenance(Scope::Cluster);
        c.stop_agent(N3);
        c.end_maintenance(Scope::Cluster);
        c.pass_timeouts();
        c.status().has("fencing of n3 * it has left during maintenance");
        c.start_agent(N3);
        c.wait_on("r", &[N3]);
        c.trace().is(&["n3 r starts", "n3 r is ready"]);
    });
}

#[test]
fn node_that_was_lost_in_maintenance_is_fenced_after_it() {
    play(|c| {
        c.add_fence_device();
        c.run([r().fenced()]);
        c.begin_maintenance(Scope::Service("r"));
        c.cut(N3);
        c.wait_for_stage(N3, FenceStage::Blocked);
        c.end_maintenance(Scope::Service("r"));
        c.wait_on("r", &[N1, N2]);
        c.trace().has("n3 is switched off");
    });
}

#[test]
fn maintenance_of_a_service_without_fencing_spares_no_lost_node() {
    play(|c| {
        c.add_fence_device();
        c.run([r().fenced(), command("web").every_member()]);
        c.damage(&[N3], "r", Flaw::FailsToStop);
        c.begin_maintenance(Scope::Service("web"));
        c.if_lost(N3).has("r/0 * after n3 is fenced");
        c.status().lacks("is not fenced");
        c.cut(N3);
        c.wait_on("r", &[N1, N2]);
    });
}

#[test]
fn maintenance_on_a_shared_base_spares_only_its_own_node() {
    play(|c| {
        c.add_fence_device();
        let [a, b] = [("a", N1), ("b", N3)].map(|(name, node)| resource(name).fenced().with("base").on(&[node]));
        c.run([command("base").every_member(), a, b]);
        c.begin_maintenance(Scope::Service("a"));
        c.cut(N3);
        c.wait_on("b", &[N1, N2]);
    });
}

#[test]
fn failback_waits_while_storage_could_start_nowhere() {
    play(|c| {
        c.drain(N3);
        c.run([resource("fs").fenced().on(&[N3, N1]).failback()]);
        c.begin_maintenance(Scope::Cluster);
        c.power_off(N2);
        c.wait_for_members(2);
        c.end_maintenance(Scope::Cluster);
        c.undrain(N3);
        c.pass_timeouts();
        assert_eq!(c.ready_on("fs"), [N1]);
        c.confirm_off(N2);
        c.wait_on("fs", &[N3]);
    });
}

#[test]
fn manual_failover_waits_for_probes_in_a_cluster_with_a_device() {
    play(|c| {
        c.add_fence_device();
        c.run([r().manual_failover()]);
        c.begin_maintenance(Scope::Cluster);
        c.power_off(N2);
        c.wait_for_members(2);
        c.end_maintenance(Scope::Cluster);
        c.wait_for_status("fencing of n2 for [r/0]");
    });
}

#[test]
fn storage_stays_with_a_node_that_reboots_in_its_maintenance() {
    play(|c| {
        run_database(c);
        c.begin_maintenance(Scope::Node(N3));
        c.reboot(&[N3]);
        c.assert_nothing_starts();
        c.status().has("fs/0 cannot run on n3: in maintenance");
        assert_eq!(c.try_move("fs", N1), Err(DirectiveError::Obstacle(Obstacle::Maintenance)));
        c.end_maintenance(Scope::Node(N3));
        c.wait_on("db", &[N3]);
    });
}

#[test]
fn short_maintenance_counts_for_a_node_that_cannot_answer() {
    play_with_primary(N1, |c| {
        c.run([command("db").on(&[N3])]);
        c.mute(N3);
        c.begin_maintenance(Scope::Cluster);
        c.end_maintenance(Scope::Cluster);
        c.assert_nothing_starts();
        c.status().has("db/0 cannot run on n3: absent since maintenance");
    });
}

#[test]
fn restart_at_the_end_of_maintenance_stops_later_members_first() {
    play(|c| {
        run_database(c);
        c.begin_maintenance(Scope::Cluster);
        c.restart("fs");
        c.end_maintenance(Scope::Cluster);
        c.wait_for_trace(&["n3 db ended", "n3 fs stops", "n3 fs starts"]);
    });
}

#[test]
fn shutdown_stops_what_agents_have_yet_to_take_over() {
    play(|c| {
        run_database(c);
        c.begin_maintenance(Scope::Cluster);
        ALL.into_iter().for_each(|node| c.kill_agent(node));
        ALL.into_iter().for_each(|node| c.start_agent(node));
        c.wait_for_members(3);
        c.end_maintenance(Scope::Cluster);
        c.shut_down();
        c.trace().is(&["db stops", "db ended", "fs stops", "fs ended"]);
    });
}
