//! The order of starts and stops (R1, U6, U7).

use quorate_core::types::service::InTransition;
use quorate_sim::scenario::*;

#[test]
fn moves_and_fencing_keep_the_order_of_starts() {
    play(|c| {
        let r = resource("r").fenced().on(&[N3]).starts_in(2);
        c.run([r, command("with").with("r"), command("after").after("r").on(&[N3])]);
        c.if_lost(N3).has("after/0 * only after r has its proof");
        c.power_off(N3);
        c.assert_nothing_starts();
        c.clear_trace();
        c.confirm_off(N3);
        c.wait_on("r", &[N1, N2]);
        c.settle();
        c.trace().has_in_order(&["r is ready", "with starts"]).has_in_order(&["r is ready", "after starts"]);
        assert_eq!(c.trace().count("starts"), 3);
        c.start_agent(N3);
        c.wait_for_members(3);
        c.move_to("r", N3);
        c.wait_for_trace(&["n3 r is ready", "n3 with starts"]);
    });
}

#[test]
fn dependent_runs_on_while_an_instance_of_its_requirement_arrives() {
    play(|c| {
        c.run([command("api").instances(2).on(&[N3, N2]), command("app").requires("api").on(&[N1])]);
        c.drain(N2);
        c.settle();
        c.trace().has("n1 api starts").lacks("app stops");
    });
}

#[test]
fn service_with_a_level_stops_before_lower_levels() {
    play(|c| {
        c.run([command("store").on(&[N2]), command("app").level(5).on(&[N3]).stops_in(2)]);
        c.shut_down();
        c.trace().has_in_order(&["app ended", "n2 store stops"]);
    });
}

#[test]
fn service_waits_for_the_end_of_one_that_runs_apart() {
    play(|c| {
        c.run([command("a").on(&[N3]).stops_in(3), command("b").apart("a").on(&[N2])]);
        c.move_to("a", N1);
        c.move_to("b", N3);
        c.settle();
        c.trace().has_in_order(&["n3 a ended", "n3 b starts"]);
        c.begin_maintenance(Scope::Service("a"));
        assert_eq!(c.try_move("a", N2), Err(DirectiveError::Obstacle(Obstacle::Maintenance)));
    });
}

#[test]
fn stop_of_a_task_waits_for_its_dependent() {
    play(|c| {
        c.run(group([command("prepare").set(|service| service.task = true).on(&[N1]), command("db").stops_in(3)]));
        c.if_drained(&[N1, N2]).has("prepare/0 * does not run again");
        c.stop("prepare");
        c.settle();
        c.trace().has("db ended");
    });
}

#[test]
fn follower_of_storage_stops_first_without_requires() {
    play(|c| {
        let fs = command("fs").fenced().on(&[N3]);
        c.run([fs.clone(), command("db").with("fs").stops_in(1)]);
        c.if_defined([fs.program("fs-2")]).has("db/0 * restarts");
        c.restart("fs");
        c.wait_for_trace(&["n3 db ended", "n3 fs stops", "n3 db is ready"]);
        c.settle();
        c.clear_trace();
        c.damage(&[N3], "fs", Flaw::Unhealthy);
        c.wait_for_trace(&["fs stops"]);
        c.trace().has_in_order(&["n3 db stops", "n3 db ended", "n3 fs stops"]);
    });
}

#[test]
fn storage_that_restarts_in_a_transition_waits_for_its_users() {
    play(|c| {
        let fs = command("fs").fenced().on(&[N3]).set(|service| service.in_transition = InTransition::Restart);
        c.run(group([fs, command("db").stops_in(1)]));
        c.ask_to_leave(N2);
        c.wait_for_trace(&["fs stops", "db starts"]);
        c.trace().has_in_order(&["n3 db stops", "n3 db ended", "n3 fs stops"]);
    });
}

#[test]
fn services_that_join_a_group_while_they_run_stop_in_order() {
    play(|c| {
        let services = [command("fs").on(&[N3]), command("db").on(&[N3]).stops_in(2)];
        c.run(&services);
        c.if_defined(group(services.clone())).is(&[]);
        c.run(group(services));
        c.trace().lacks("stops");
        c.stop("fs");
        c.settle();
        c.trace().has_in_order(&["db ended", "n3 fs stops"]);
    });
}

#[test]
fn service_with_a_long_grace_outlasts_the_switch() {
    play(|c| {
        c.run([command("db").grace(120).on(&[N3])]);
        ALL.into_iter().for_each(|node| c.cut(node));
        c.pass(4);
        c.heal();
        c.pass_timeouts();
        c.wait_on("db", &[N3]);
        c.trace().is(&["n3 db starts", "n3 db is ready"]);
    });
}

#[test]
fn group_stops_in_order_when_its_node_returns_within_its_grace() {
    play(|c| {
        c.run(group([command("fs").grace(300).on(&[N3]), command("db").grace(300).stop_timeout(60).stops_in(3)]));
        c.cut(N3);
        c.wait_for_stage(N3, FenceStage::Pending);
        c.heal();
        c.wait_for_trace(&["db starts", "db starts"]);
        c.trace().has_in_order(&["n3 db stops", "n3 db ended", "n3 fs stops"]);
    });
}

#[test]
fn probe_waits_for_the_ordered_stop_of_the_former_service() {
    play(|c| {
        c.run(group([resource("fs").program("x").fenced().on(&[N3]), command("db").stops_in(2)]));
        c.run([resource("fs").program("y").fenced(), resource("new").program("x").fenced().only_on(&[N2])]);
        c.trace().has_in_order(&["n3 db ended", "n3 x stops", "n2 x starts"]);
        assert_eq!(c.trace().count("x stops"), 1);
    });
}
