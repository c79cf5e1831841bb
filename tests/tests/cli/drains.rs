//! Tests of what commands say about drains, moves and stops that do not end.

use crate::cli::operator::Operator;

#[tokio::test]
async fn drains_and_moves_name_what_they_cost() {
    let op = Operator::new(3).await;
    failures_are_on_record_and_a_drain_reports_what_it_stops(&op).await;
    op.reset().await;
    drain_names_the_instance_that_it_costs(&op).await;
    op.reset().await;
    list_and_forecast_name_the_node_that_a_group_has_not_left(&op).await;
}

async fn failures_are_on_record_and_a_drain_reports_what_it_stops(op: &Operator) {
    let db = "[services.db]
        command = [$SH, 'test $QUORATE_NODE != n3 && exec sleep 1000']
        placement = { preferred = ['n3', 'n2'], only_preferred = true }";
    op.define(db).await;
    op.wait_on("db", &["n2"]).await;
    op.wait_for("history", "db/0 failed on n3, and moves*exited with 1").await;
    op.wait_for("events --since 10m", "db/0 failed on n3").await;
    op.run("drain n3 --reason test --wait=60s").await;
    op.try_run("drain n2 --reason test --wait=60s").await.exits(10).says("db ran before, and now nowhere");
    op.run("undrain n2").await;
    op.run("undrain n3").await;
}

async fn drain_names_the_instance_that_it_costs(op: &Operator) {
    op.apply("services.web = { $SLEEP, placement.instances = 3 }").await;
    op.run("drain n3 --reason test --wait=60s").await.says("drained, but web/* can run nowhere");
    op.run("undrain n3").await;
}

async fn list_and_forecast_name_the_node_that_a_group_has_not_left(op: &Operator) {
    let group = "groups.g = ['fs', 'db']
        services.fs = { $SLEEP, fencing = 'required', placement.preferred = ['n3'] }
        services.db.command = [$SH, 'trap \"echo stops >>$DIR/log\" TERM; echo starts >>$DIR/log; while :; do sleep 1; done']
        services.db.stop_timeout = '10m'
        services.web = { $SLEEP, placement.preferred = ['n3'] }";
    op.apply(group).await;
    let failback = "services.web = { $SLEEP, placement = { preferred = ['n2'], failback = true } }";
    op.plan(failback).await.says("web is changed, and *restart");
    op.fixture.wait_for_lines(1).await;
    op.run("service move fs n2").await;
    op.fixture.wait_for_lines(2).await;
    op.wait_for("service list", "fs *still runs on n3").await;
    op.run("recovery what-if --fail n2").await.lacks("fs/0 n2");
}

#[tokio::test]
async fn commands_name_a_failed_stop() {
    let mut op = Operator::new(3).await;
    let group = "groups.g = ['fs', 'r']
        services.fs = { $SLEEP, fencing = 'required', stop_timeout = '10m', placement.preferred = ['n3'] }
        services.r = { $RESOURCE, stop_timeout = '2s' }
        services.single = { $RESOURCE, ocf.parameters.disk = 'x', stop_timeout = '2s', fencing = 'required', placement.preferred = ['n2'] }";
    op.apply(group).await;
    move_back_names_the_failed_stop(&op).await;

    op.touch("n3.busy");
    op.run("service move fs n1").await;
    op.wait_for("history", "r/0 fails to stop on n3").await;
    op.wait_for("service why fs", "r/0 fails to stop on n3").await;
    op.run("service list").await.says("still runs on n3, where r fails to stop").says("it fails to stop on n3");
    op.wait_for("fence list", "r/0").await;
    op.run("service remove r --yes").await;
    op.wait_for("recovery --wait=1s", "r/0 fails to stop on n3").await;

    op.cli = op.cluster.cli(&["n3"]);
    op.try_run("leave --yes").await.exits(10).says("1 instance failed to stop on n3");
    op.cluster.agent_mut("n3").exit().await;
}

async fn move_back_names_the_failed_stop(op: &Operator) {
    op.touch("n2.busy");
    op.run("service move single n1").await;
    op.wait_for("status", "fails to stop").await;
    op.run("service remove single --dry-run").await.says("single/0 stops on n2");
    op.try_run("service move single n2 --wait=1s").await.exits(6).says("single/0 *stop");
    op.remove("n2.busy");
    op.wait_on("single", &["n2"]).await;
}
