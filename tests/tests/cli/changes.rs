//! Tests of what commands say about rolling changes that halt (U8).

use quorate_tests::{services::recovery, wait_until};

use crate::cli::operator::Operator;

/// Returns three instances that log their starts. Only the version `v1` works.
fn api(version: &str, keys: &str) -> String {
    let script = format!("echo {version} >>$DIR/log; test {version} = v1 && exec sleep 1000");
    format!("[services.api]\ncommand = [$SH, '{script}']\nrestart.tries = 0\n{keys}")
}

const THREE: &str = "placement.instances = 3";

#[tokio::test]
async fn halted_change_is_explained_and_rolled_back() {
    let op = Operator::new(3).await;
    op.apply(&api("v1", THREE)).await;
    plans_warn_of_changes_that_cannot_roll(&op).await;
    broken_versions_halt(&op).await;
    drain_leaves_the_instance_that_the_change_keeps(&op).await;

    // The rollback skips the first broken version, and starts only the missing instance.
    let starts = || op.fixture.lines().iter().filter(|line| *line == "v1").count();
    for (command, count) in [("service rollback api --wait=60s", 4), ("service restart api/2 --wait=60s", 5)] {
        op.run(command).await;
        wait_until("the start in the log", async || starts() >= count).await;
        assert_eq!(starts(), count);
    }
    wait_fails_when_its_change_is_rolled_back(&op).await;
}

async fn plans_warn_of_changes_that_cannot_roll(op: &Operator) {
    op.plan(&api("v1", "placement.every_member = true")).await.says("all instances stop at once");
    // All instances would stop at once for a requirement that does not run yet.
    let requirement = api("v1", &format!("{THREE}\nrequires = ['cache']\n[services.cache]\n$SLEEP"));
    op.plan(&requirement).await.exits(0).says("api is changed").lacks("keeps running");
}

async fn broken_versions_halt(op: &Operator) {
    op.try_apply(&api("v2", THREE)).await.exits(10).says("has halted");
    op.try_run("service why api").await.says("quorate service rollback api");
    op.plan(&api("v2", "")).await.says("may be the only ones that work");
    op.try_apply(&api("v3", THREE)).await.exits(10).says("has halted");
    op.wait_for("service list", "api * 2/3").await;
}

async fn drain_leaves_the_instance_that_the_change_keeps(op: &Operator) {
    let status = recovery(op.cluster.agent("n1")).await.unwrap();
    let node = &status.rollouts[0].queued_nodes[0];
    op.try_run(&format!("drain {node} --reason test --wait=60s")).await.exits(10).says("has halted");
    let service = op.cli.json(&["service", "show", "api"]).await;
    assert!(service["service"]["node_names"].as_array().unwrap().contains(&node.as_str().into()), "{service}");
    op.run(&format!("undrain {node}")).await;
}

async fn wait_fails_when_its_change_is_rolled_back(op: &Operator) {
    let never_ready = api("v1", &format!("{THREE}\nenvironment.A = 'b'\nreadiness = 'notify'\nstart_timeout = '5m'"));
    op.fixture.clear_log();
    let roll_back = async {
        op.fixture.wait_for_lines(1).await;
        op.run("service rollback api").await;
    };
    let (answer, ()) = tokio::join!(op.try_apply(&never_ready), roll_back);
    answer.exits(10).says("api was changed again");
}
