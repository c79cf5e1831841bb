//! Tests of what commands say and refuse while a node is absent, and something may run on it (F1).

use crate::cli::operator::Operator;

#[tokio::test]
async fn plans_name_the_node_that_cannot_be_asked() {
    let mut op = Operator::new(3).await;
    op.apply("services = { r = { $RESOURCE, fencing = 'required', placement.preferred = ['n3'] }, web = { $SLEEP } }")
        .await;
    op.apply("services.all = { $SLEEP, placement.every_member = true, without_quorum = 'carry-on' }").await;
    op.stop_agent("n2").await;
    op.plan("services.all = { $SLEEP }").await.exits(2).says("may still run on absent nodes: n2*runs-twice");
    op.try_run("service move web n2").await.exits(4).says("'n2' is no member");
    let changed = "services.r = { $RESOURCE, ocf.parameters.disk = 'y', fencing = 'required' }";
    op.plan(changed).await.exits(2).says("may already run on absent nodes: n2*runs-twice");
    op.plan("services.web = { $SLEEP, fencing = 'required' }").await.exits(0).says("fencing does not cover");
    let replicas = "services.db = { $SLEEP, placement.every_member = true, promoted = { $ROLE } }";
    op.plan(replicas).await.exits(2).says("cannot compare the data on absent nodes: n2");
}

#[tokio::test]
async fn resource_keeps_its_definition_and_its_node_until_all_nodes_have_probed_it() {
    let mut op = Operator::new(3).await;
    op.run("backup $DIR/backup").await;
    op.apply("services.r = { $RESOURCE, fencing = 'required', placement.preferred = ['n3'] }").await;
    op.run("maintenance on --node n3 --reason test").await;
    let change = "[services.r]\n$RESOURCE\nocf.parameters.disk = 'y'\nfencing = 'required'";
    op.try_run("restore $DIR/backup --yes").await.says("end the maintenance first");
    op.with_file("service apply --yes", change).await.says("end the maintenance first");
    op.try_run("service remove r --yes").await.says("end the maintenance first");
    op.stop_agent("n2").await;
    op.run("maintenance off --node n3").await.says("r/0 may run on n2");
    op.with_file("service apply --yes", change).await.says("it may run on n2, which is absent");
    op.try_run("service move r n1").await.exits(5).says("may still run on n2");
    op.try_run("service restart r").await.exits(5).says("would stop and start nowhere");
    op.try_run("drain n3 --reason test --wait=60s").await.exits(10).says("r and its group stay on n3: *may run on n2");
    op.run("undrain n3 --wait=60s").await;
    op.define(&format!("{change}\nprobe = false")).await;
}

#[tokio::test]
async fn plan_names_the_members_that_stay_down_and_rollback_is_refused() {
    let group = |version: u8| {
        format!(
            "groups.g = ['db', 'r', 'web']
            services.db = {{ $SLEEP, environment.VERSION = '{version}' }}
            services.r = {{ $RESOURCE, fencing = 'required' }}
            services.web = {{ $SLEEP }}"
        )
    };
    let mut op = Operator::new(3).await;
    op.run("drain n2 --reason test").await;
    op.apply(&group(1)).await;
    op.apply(&group(2)).await;
    op.run("maintenance on --service db --reason test").await;
    op.try_run("maintenance off --service web").await.says("web stays in maintenance until that of db ends");
    op.stop_agent("n2").await;
    op.run("maintenance off --service db --yes").await.says("r/0 may run on n2");
    op.write("plan.toml", &group(1));
    let plan = op.wait_for("service apply $DIR/plan.toml --dry-run", "web/0*nowhere while r may run on n2").await;
    plan.lacks("db/0*nowhere");
    op.try_run("service rollback db").await.exits(5).says("r would run nowhere after the rollback");
    op.wait_on("web", &["n1", "n3"]).await;
}

#[tokio::test]
async fn commands_name_what_may_run_on_a_node_that_has_left_in_maintenance() {
    let mut op = Operator::new(3).await;
    let groups = "groups = { g = ['db', 'r'], h = ['fs', 'web'] }
        services.db = { $SLEEP, fencing = 'required', placement.preferred = ['n1'] }
        services.r = { $RESOURCE }
        services.fs = { $SLEEP, fencing = 'required', placement.preferred = ['n3'] }
        services.web = { $SLEEP }";
    op.apply(groups).await;
    op.run("maintenance on --node n3 --reason test").await;
    op.stop_agent("n3").await;
    op.wait_for("service why web", "web runs on no member, and may run on n3").await.lacks("does not run");
    op.run("service stop db --wait=60s").await;
    op.try_run("service start db --wait=60s").await.exits(10).says("service why r");
}

#[tokio::test]
async fn instance_on_a_lost_node_has_not_stopped() {
    let op = Operator::new(3).await;
    let group = "groups.g = ['fs', 'db']
        services = { fs = { $SLEEP, fencing = 'required', placement.preferred = ['n3'] }, db = { $SLEEP } }";
    op.apply(group).await;
    op.cluster.agent("n3").sigstop();
    op.wait_for("fence list", "n3 blocked").await;
    op.try_run("service stop fs --wait=60s").await.exits(10).says("/0 may still run on n3");
    op.wait_for("service why fs", "fs may still run on n3").await.lacks("service start");
    op.try_run("drain n3 --reason test --wait=60s").await.exits(10).says("/0 may still run on n3");
}
