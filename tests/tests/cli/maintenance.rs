//! Tests of what commands say and refuse during a maintenance, and at its end.

use crate::cli::operator::Operator;

/// The key of a command that ends once for each file `crash`.
const CRASHING: &str =
    "command = [$SH, 'echo db starts >>$DIR/log; until rm $DIR/crash 2>/dev/null; do sleep .05; done']";

#[tokio::test]
async fn end_of_maintenance_asks_about_a_command_that_has_ended() {
    let op = Operator::new(1).await;
    op.apply(&format!("services.db = {{ {CRASHING}, fencing = 'required' }}")).await;
    for (starts, scope) in [(1, "--node=n1"), (2, "--service=db")] {
        op.run(&format!("maintenance on {scope} --reason test")).await;
        op.touch("crash");
        op.wait_for("service why db", "can run nowhere*in maintenance").await;
        op.try_run(&format!("maintenance off {scope}")).await.exits(2).says("db * by hand*--yes");
        assert_eq!(op.fixture.lines().len(), starts);
        op.run(&format!("maintenance off {scope} --yes --wait=60s")).await;
    }
    op.reset().await;

    // The fencing of its group counts too, also that by default.
    let resource = "groups.g = ['r', 'db']\nservices.r = { $RESOURCE }";
    op.apply(&format!("{resource}\nservices.db = {{ {CRASHING} }}")).await;
    op.run("maintenance on --reason test").await;
    op.touch("crash");
    op.wait_for("service why db", "can run nowhere*in maintenance").await;
    op.try_run("maintenance off").await.exits(2).says("db may start now");
}

#[tokio::test]
async fn commands_name_the_maintenance_that_holds_them_up() {
    let mut op = Operator::new(3).await;
    list_counts_the_instances_whose_change_waits(&op).await;
    op.reset().await;
    let group = "groups.g = ['fs', 'db']
        services = { fs = { $SLEEP, fencing = 'required', placement.preferred = ['n3'] }, db = { $SLEEP } }";
    op.apply(group).await;
    refusals_and_forecasts_name_the_group(&op).await;
    stop_and_restart_name_the_maintenance_of_their_group(&op).await;
    drain_leaves_a_group_with_its_member_in_maintenance(&op).await;
    op.reset().await;
    shutdown_passes_an_empty_node_in_maintenance(&mut op).await;
}

async fn list_counts_the_instances_whose_change_waits(op: &Operator) {
    op.apply("services.web = { $SLEEP, placement.instances = 3 }").await;
    op.run("maintenance on --reason test").await;
    op.define("services.web = { $SLEEP, placement.instances = 3, environment.A = 'b' }").await;
    op.run("service list").await.says("web * 3/3 ");
    op.try_run("service why web").await.says("runs, but not as defined");
    op.run("maintenance off").await;
}

async fn refusals_and_forecasts_name_the_group(op: &Operator) {
    op.try_run("service remove fs --dry-run").await.says("db names fs, which this change removes (SERVICE");
    op.try_run("service move db n1").await.exits(5).says("move fs, and the other members follow");
    op.run("maintenance on --service db --reason test").await;
    op.try_run("recovery what-if --drain n3").await.says("fs and its group would stay on n3");
}

async fn stop_and_restart_name_the_maintenance_of_their_group(op: &Operator) {
    op.try_run("service restart fs --wait=60s").await.exits(6).says("fs/0 on n3 is in maintenance");
    op.try_run("service stop db --wait=60s").await.exits(6).says("db/0 on n3 is in maintenance");
    let why = op.try_run("service why db").await.in_one_line();
    why.says("is to stop*still runs on n3 until its maintenance ends");
    op.run("service list").await.says("still runs on n3");
    op.run("service start db").await;
    op.run("maintenance off --service db --wait=60s").await;
}

async fn drain_leaves_a_group_with_its_member_in_maintenance(op: &Operator) {
    op.run("maintenance on --service fs --reason test").await;
    op.try_run("fence plan n3").await.says("not fenced while");
    op.try_run("drain n3 --reason test --wait=60s").await.exits(10).says("and its group stay on n3");
    op.wait_on("db", &["n3"]).await;
    op.run("maintenance off --service fs").await;
    op.wait_on("db", &["n1", "n2"]).await;
    op.run("undrain n3").await;
}

async fn shutdown_passes_an_empty_node_in_maintenance(op: &mut Operator) {
    let db = "[services.db]
        command = [$SH, 'trap : TERM; echo starts >>$DIR/log; until [ -e $DIR/done ]; do sleep .05; done; echo ended >>$DIR/log']
        stop_timeout = '5m'
        placement.preferred = ['n3']";
    op.apply(db).await;
    op.fixture.wait_for_lines(1).await;
    op.run("maintenance on --node n3 --reason test").await;
    op.try_run("shutdown --yes").await.exits(5).says("end the maintenance first");
    op.run("maintenance off --node n3 --wait=60s").await;
    op.run("maintenance on --node n2 --reason test").await;
    let refuse_maintenance = async {
        op.wait_for("recovery -o json", "\"shutting_down\":*true").await;
        op.try_run("maintenance on --reason test").await.says("is shutting down");
        op.touch("done");
    };
    tokio::join!(op.run("shutdown --yes"), refuse_maintenance);
    assert_eq!(op.fixture.lines(), ["starts", "ended"]);
    op.cluster.agent_mut("n2").exit().await;
}
