//! Lost nodes: what waits for a proof that their instances have ended (F1, F6, F8).

use quorate_core::database::fencing::Proof;
use quorate_sim::scenario::*;

use super::failed_stops::{r, run_stuck_group};

#[test]
fn list_shows_no_earlier_proof_while_a_node_lacks_one() {
    play(|c| {
        let proof = |c: &Scenario| Some(c.fencing(N3)?.proof?.proof);
        c.run([r().fenced()]);
        c.reboot(&[N3]);
        c.wait_for("the report of n3", |c| proof(c) == Some(Proof::Node));
        c.wait_for_stage(N3, FenceStage::Member);
        c.move_to("r", N3);
        c.settle();
        c.power_off(N3);
        c.wait_for_stage(N3, FenceStage::Blocked);
        assert_eq!(proof(c), None);
    });
}

#[test]
fn earlier_member_waits_for_the_proof_of_a_later_one() {
    play(|c| {
        run_stuck_group(c, command("vg"), r().fenced());
        c.if_lost(N3).has("vg/0 * only after an operator");
        c.cut(N3);
        c.assert_nothing_starts();
        c.confirm_off(N3);
        c.wait_on("r", &[N1, N2]);
    });
}

#[test]
fn fencing_that_comes_after_the_loss_holds_the_failover() {
    play(|c| {
        let db = command("db").grace(60);
        c.run([db.clone().on(&[N3])]);
        c.freeze(N3);
        c.wait_for_stage(N3, FenceStage::Pending);
        c.define([db.fenced()]);
        c.wait_for_stage(N3, FenceStage::Blocked);
        c.pass(60);
        c.assert_nothing_starts();
        assert_eq!(c.trace().count("db starts"), 1);
        c.confirm_off(N3);
        c.wait_on("db", &[N1, N2]);
    });
}

#[test]
fn instance_on_a_lost_node_is_not_renamed() {
    play(|c| {
        c.run([command("db").fenced().on(&[N3])]);
        c.freeze(N3);
        c.wait_for_stage(N3, FenceStage::Blocked);
        c.stop("db");
        c.drain(N3);
        c.remove_and_define(&["db"], [command("new").program("db")]);
        c.assert_nothing_starts();
        c.status().has("new/0 * the removed service db may still run");
    });
}

#[test]
fn disk_of_a_changed_service_passes_on_only_with_a_proof() {
    play(|c| {
        let [a, b] = ["a", "b"].map(|name| resource(name).fenced());
        c.run([a.clone().program("x").on(&[N3]), b.clone().program("y").on(&[N2])]);
        c.freeze(N3);
        c.wait_for_stage(N3, FenceStage::Blocked);
        // The definition of b names the disk x in another way.
        let changed = [a.program("z"), b.program("x").starts_in(1)];
        c.if_defined(&changed).has("b/0 * starts only after a has ended on n3");
        c.define(changed);
        c.reboot(&[N1, N2]);
        c.assert_nothing_starts();
        c.status().has("b/0 * a may still use the same storage on n3");
        c.confirm_off(N3);
        c.wait_on("b", &[N1, N2]);
    });
}

#[test]
fn storage_needs_no_proof_after_a_shutdown() {
    play(|c| {
        c.run([command("db").fenced().on(&[N3]).stops_in(2)]);
        c.shut_down();
        c.reboot(&[N1, N2]);
        c.wait_on("db", &[N1, N2]);
    });
}
