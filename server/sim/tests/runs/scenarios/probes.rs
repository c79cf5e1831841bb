//! Probes: a resource starts only when all nodes have looked for it, and other copies have stopped (F1).

use quorate_sim::scenario::*;

use super::failed_stops::r;

#[test]
fn new_resource_waits_for_the_probe_of_a_lost_voter() {
    play(|c| {
        c.start_by_hand(N3, "r");
        c.damage(&[N3], "r", Flaw::HangsInCheck);
        c.define([resource("r").fenced()]);
        c.cut(N3);
        c.assert_nothing_starts();
        c.status().has("r/0 cannot run on n3: lost");
        c.repair(&[N3], "r");
        c.heal();
        c.wait_on("r", &[N3]);
        c.trace().matching("r starts").is(&["n3"]);
    });
}

#[test]
fn start_of_a_group_probes_its_later_members_again() {
    play(|c| {
        c.run(group([command("fs").on(&[N3]), resource("r")]));
        c.stop("fs");
        c.settle();
        assert_eq!(c.active_on("r"), []);
        c.start_by_hand(N2, "r");
        c.start("fs");
        c.settle();
        assert_eq!(c.active_on("r"), [N3]);
    });
}

#[test]
fn witness_stops_a_resource_before_it_starts_elsewhere() {
    play(|c| {
        c.make_witness(N3);
        c.start_by_hand(N3, "r");
        c.run([resource("r")]);
        c.trace().is(&["n3 r stops", "n3 r ended", "r starts", "r is ready"]);
    });
}

#[test]
fn resource_that_could_start_nowhere_is_not_moved_or_restarted() {
    play(|c| {
        c.run([r().fenced()]);
        c.stop_agent(N2);
        c.damage(&[N2], "r", Flaw::FailsInProbe);
        c.start_agent(N2);
        c.wait_for_status("fencing of n2 * the probe of r fails there");
        c.if_drained(&[N3]).has("starts nowhere while the probe of r fails on n2");
        c.if_lost(N3).has("r/0 n3 -> none");
        assert!(matches!(c.try_move("r", N1), Err(DirectiveError::NoStart(_))));
        assert!(matches!(c.try_restart("r"), Err(DirectiveError::NoStart(_))));
        c.assert_nothing_starts();
        assert_eq!(c.ready_on("r"), [N3]);
    });
}

#[test]
fn forecast_names_a_missing_program() {
    play(|c| {
        c.damage(&[N1], "r", Flaw::NotInstalled);
        c.run([resource("r").on(&[N3, N1])]);
        c.if_drained(&[N3]).has("its probe misses a program on n1");
        c.repair(&[N1], "r");
        c.wait_for("the next probe", |c| c.if_drained(&[N3]).count("misses a program") == 0);
    });
}

#[test]
fn change_during_a_probe_is_probed_too() {
    play(|c| {
        c.run([resource("r").on(&[N1])]);
        c.damage(&[N3], "r", Flaw::HangsInCheck);
        for seconds in [1, 2] {
            c.define([resource("r").on(&[N1]).starts_in(seconds)]);
            c.assert_nothing_starts();
            c.status().has("r/0 * n3 has not probed it yet");
        }
        c.repair(&[N3], "r");
        c.wait_on("r", &[N1]);
    });
}

/// Ends a maintenance while n2 has this flaw, and cuts n2 off.
fn waits_for_the_loss_of_a_prober(c: &mut Scenario, has_copy: bool, flaw: Flaw) {
    c.run([r().fenced()]);
    c.begin_maintenance(Scope::Service("r"));
    if has_copy {
        c.start_by_hand(N2, "r");
    }
    c.damage(&[N2], "r", flaw);
    c.end_maintenance(Scope::Service("r"));
    c.pass(1);
    c.cut(N2);
    c.wait_for_stage(N2, FenceStage::Blocked);
    assert_eq!(c.try_move("r", N1), Err(DirectiveError::Unfenced(N2.name())));
    c.drain(N3);
    c.pass_timeouts();
    c.status().has("r/0 on n3 is Ready * may run on n2");
    c.stop("r");
    c.wait_for_trace(&["n3 r ended"]);
    c.start("r");
    c.assert_nothing_starts();
    c.status().has("r/0 cannot run on n2: lost");
    c.confirm_off(N2);
    c.wait_on("r", &[N1]);
}

#[test]
fn second_copy_outlasts_the_loss_of_its_node() {
    play(|c| waits_for_the_loss_of_a_prober(c, true, Flaw::FailsToStop));
}

#[test]
fn unfinished_probe_outlasts_the_loss_of_its_node() {
    play(|c| waits_for_the_loss_of_a_prober(c, false, Flaw::HangsInCheck));
}

#[test]
fn storage_is_probed_after_the_wait_for_a_proof() {
    play(|c| {
        c.run([r().fenced()]);
        c.drain(N2);
        c.power_off(N3);
        c.wait_for_stage(N3, FenceStage::Blocked);
        c.start_by_hand(N2, "r");
        c.confirm_off(N3);
        c.wait_on("r", &[N1]);
        assert_eq!(c.active_on("r"), [N1]);
    });
}

#[test]
fn new_group_starts_where_its_storage_is_found() {
    play(|c| {
        c.start_by_hand(N1, "fs");
        c.run(group([command("vip").on(&[N3]), resource("fs").fenced()]));
        c.trace().lacks("n2").lacks("n3");
    });
}

#[test]
fn new_agent_probes_storage_that_is_stopped() {
    play(|c| {
        c.run(group([resource("fs").fenced().on(&[N3]), command("db")]));
        c.stop("fs");
        c.settle();
        c.kill_agent(N2);
        c.start_by_hand(N2, "fs");
        c.start_agent(N2);
        c.wait_for_trace(&["n2 fs ended"]);
    });
}
