//! Tests of what plans and rollbacks warn of and refuse.

use crate::cli::{operator::Operator, support::send_signal};

#[tokio::test]
async fn plans_warn_of_doubtful_definitions() {
    let op = Operator::new(1).await;
    groups_refuse_or_ignore_placement(&op).await;
    unknown_nodes_and_parameters(&op).await;
    waits_of_failovers(&op).await;
    times_of_databases(&op).await;
    two_groups_cannot_share_a_device(&op).await;
    storage_in_units_and_secrets(&op).await;
}

async fn groups_refuse_or_ignore_placement(op: &Operator) {
    let apart = "groups.g = ['a', 'b', 'c']
        services = { a = { $SLEEP, placement.apart = ['c'] }, b = { $SLEEP }, c = { $SLEEP } }";
    op.plan(apart).await.exits(2).says("c must run both with and apart from a");
    let preference = "groups.g = ['fs', 'db']
        services = { fs = { $SLEEP }, db = { $SLEEP, placement.preferred = ['n1'] } }";
    op.plan(preference).await.exits(0).says("db: placement.preferred has no effect in a group");
}

async fn unknown_nodes_and_parameters(op: &Operator) {
    let services = "services.web = { $SLEEP, placement.preferred = ['n1', 'm2'] }
        services.db = { $SLEEP, placement.instances = 3, promoted = { $ROLE, preferred = ['m3'] } }";
    let plan = op.plan(services).await.exits(0).says("service web: it prefers nodes that are not members: m2");
    plan.says("service db:promoted: it prefers nodes that are not members: m3").lacks("not members: m2,");
    op.plan("services.r = { $RESOURCE, ocf.parameters.dsik = 'x' }")
        .await
        .exits(2)
        .says("no parameter*unknown-parameters");
    op.plan("services.r = { $RESOURCE, ocf.parameters.dsik = 'x', accept_risks = ['unknown-parameters'] }")
        .await
        .exits(0);
    op.plan("services.r = { $RESOURCE, ocf.parameters.OCF_CHECK_LEVEL = '10' }").await.exits(0).lacks("no parameter");
}

async fn waits_of_failovers(op: &Operator) {
    let services = "services = { r = { $RESOURCE }, web = { $SLEEP } }";
    op.plan(services).await.exits(0).says("failover of r waits for *fence confirm").lacks("web waits").lacks("!");
    let json = op.with_file("service apply --dry-run -o json", services).await.in_one_line();
    json.says("\"failover_waits\": [ { \"service\": \"r\", \"reason\":");
}

async fn times_of_databases(op: &Operator) {
    let db = "[services.db]\nocf.agent = 'heartbeat:pgsql'\nfencing = 'required'";
    op.plan(db).await.says("db: * set loss_timeout");
    op.plan(&format!("{db}\nloss_timeout = '5s'")).await.exits(0).lacks("set loss_timeout");
    let replicas = "services.db = { $SLEEP, placement.instances = 3, promoted = { $ROLE, replication = 'asynchronous' }, grace = '60s' }";
    op.plan(replicas).await.says("more than promoted.max_lag");
}

async fn two_groups_cannot_share_a_device(op: &Operator) {
    let fs = "ocf = { agent = 'heartbeat:Filesystem', parameters = { device = '/dev/none', directory = '/mnt', fstype = 'ext4' } }";
    let plan = async |a: &str, b: &str| {
        let base = "services.base = { $SLEEP, placement.instances = 2 }";
        op.plan(&format!("{base}\nservices.a = {{ {fs}, {a} }}\nservices.b = {{ {fs}, {b} }}")).await
    };
    let (fenced, unfenced, apart) =
        ("fencing = 'required'", "fencing = 'none'", "fencing = 'none', placement.apart = ['a']");
    plan("level = 0", "level = 0").await.exits(2).says("a and b both use the device /dev/none");
    plan(fenced, "level = 0").await.exits(2).says("put them in one group");
    plan(fenced, "placement.with = 'a'").await.lacks("both use");
    plan(unfenced, unfenced).await.exits(2).lacks("both use").says("missing-storage");
    plan(unfenced, "placement.instances = 2").await.exits(2).says("b: several nodes use the device");
    let with_base = "placement.with = 'base'";
    plan(&format!("{fenced}, {with_base}"), with_base).await.exits(2).says("put them in one group");
    plan(fenced, unfenced).await.exits(2).says("has the mount point /mnt, as * does");
    plan(fenced, apart).await.exits(0).lacks("mount point");
    let slow_user = format!("{apart}, requires = ['a'], loss_timeout = '50m'");
    plan(fenced, &slow_user).await.exits(0).says("a: its lost node is fenced only after 3001 s");
    plan(&format!("{fenced}, grace = '50m'"), apart)
        .await
        .exits(0)
        .says("a: its lost node is fenced only after 3000 s");
    let twice = format!("{fenced}, placement.instances = 2");
    plan(&twice, apart).await.exits(2).says("several nodes use * set fencing = \"none\"");
    plan(unfenced, "failover = 'manual', placement.with = 'a'").await.exits(2).says("does not hold a back");
}

async fn storage_in_units_and_secrets(op: &Operator) {
    for (services, refusal) in [
        ("m.systemd = 'srv.mount', u = { systemd = 'u.service', requires = ['m'] }", "may run without m"),
        ("m = { ocf.agent = 'heartbeat:Filesystem', secrets.device = '/run/device' }", "a secret names its storage"),
        ("m = { systemd = 'srv.mount', placement.instances = 2 }", "m: several nodes use"),
    ] {
        op.plan(&format!("services = {{ {services} }}")).await.exits(2).says(refusal);
    }
}

#[tokio::test]
async fn plans_and_rollbacks_say_what_becomes_of_running_services() {
    let op = Operator::new(1).await;
    joining_and_leaving_a_group(&op).await;
    op.reset().await;
    rollback_does_not_take_a_service_from_its_storage(&op).await;
    op.reset().await;
    members_of_a_group_roll_back_in_one_step(&op).await;
    op.reset().await;
    history_names_a_rollback_that_restarts_nothing(&op).await;
}

async fn joining_and_leaving_a_group(op: &Operator) {
    let (list, services) =
        ("groups.g = ['fs', 'db']", "services = { fs = { $SLEEP, fencing = 'required' }, db = { $SLEEP } }");
    let group = format!("{list}\n{services}");
    op.apply("services.db = { $SLEEP }").await;
    op.plan(&group).await.exits(0).lacks("db is changed, and keeps running");
    op.apply(services).await;
    op.apply(&group).await.says("db is changed, and keeps running");
    op.plan("services.db = { $SLEEP }").await.exits(2).says("db: it leaves the group of fs");
}

async fn rollback_does_not_take_a_service_from_its_storage(op: &Operator) {
    op.define("services = { fs = { $SLEEP, fencing = 'required' }, db = { $SLEEP } }").await;
    op.define("services.db = { $SLEEP, placement.with = 'fs' }").await;
    op.try_run("service rollback db").await.exits(2).says("db: it leaves the group of fs*missing-storage");
}

async fn members_of_a_group_roll_back_in_one_step(op: &Operator) {
    for members in ["'a', 'b'", "'b', 'a'"] {
        op.define(&format!("groups.g = [{members}]\nservices = {{ a = {{ $SLEEP }}, b = {{ $SLEEP }} }}")).await;
    }
    op.try_run("service rollback a b unknown").await.says("does not exist");
    op.run("service rollback b a --wait=60s").await;
    op.run("service show b --toml").await.says("with = \"a\"");
}

async fn history_names_a_rollback_that_restarts_nothing(op: &Operator) {
    op.apply("services.r = { $RESOURCE, fencing = 'required' }").await;
    op.apply("services.r = { $RESOURCE, fencing = 'required', stop_timeout = '1m' }").await;
    op.run("service rollback r --wait=60s").await;
    op.run("history").await.says("r returned to its previous definition");
    assert_eq!(op.fixture.lines(), ["r starts"]);
}

#[tokio::test]
async fn commands_follow_the_starts_and_stops_of_one_node() {
    let op = Operator::new(1).await;
    check_has_the_environment_of_its_service(&op).await;
    stop_of_a_task_waits_for_its_dependent(&op).await;
    op.reset().await;
    status_reports_a_start_after_a_failure(&op).await;
    signals_for_a_reload_leave_the_agent_running(&op).await;
}

async fn check_has_the_environment_of_its_service(op: &Operator) {
    op.apply("services.web = { $SLEEP, environment.PORT = '80', readiness.command = ['printenv', 'PORT'] }").await;
    op.wait_on("web", &["n1"]).await;
}

async fn stop_of_a_task_waits_for_its_dependent(op: &Operator) {
    let services = "groups.g = ['prepare', 'db']
        services.prepare = { task = true, command = ['true'] }
        services.db.command = [$SH, 'trap : TERM; echo >$DIR/up; sleep 1000; trap \"\" TERM; sleep 1; echo db ended >$DIR/log']
        services.db.readiness.command = ['test', '-e', '$DIR/up']";
    op.apply(services).await;
    op.run("service stop prepare --wait=60s").await;
    assert_eq!(op.fixture.lines(), ["db ended"]);
}

async fn status_reports_a_start_after_a_failure(op: &Operator) {
    let db = "[services.db]
        command = [$SH, 'until rm $DIR/crash 2>/dev/null; do sleep .05; done; exit 1']
        readiness.command = ['test', '!', '-e', '$DIR/ill']
        start_timeout = '5m'";
    op.apply(db).await;
    op.touch("ill");
    op.touch("crash");
    op.wait_for("status --check", "db/0 on n1 is starting").await.exits(11);
}

async fn signals_for_a_reload_leave_the_agent_running(op: &Operator) {
    let agent = op.cluster.agent("n1");
    ["USR1", "USR2", "HUP"].into_iter().for_each(|signal| send_signal(signal, agent.pid()));
    agent.wait_for_log(&["SIGHUP has no effect"]).await;
    op.run("members").await;
}

#[tokio::test]
async fn u10_database_keeps_its_score_and_has_one_name() {
    let op = Operator::new(3).await;
    let database =
        |name: &str| format!("services.{name} = {{ $SLEEP, placement.instances = 3, promoted = {{ $ROLE }} }}");
    op.apply(&database("db")).await;
    op.plan(&database("copy")).await.exits(2).says("db runs the same database*runs-twice");
    op.plan("services.db = { $SLEEP }").await.exits(2).says("a copy that lacks writes*lost-writes");
    let everywhere = database("db").replace("instances = 3", "every_member = true");
    op.plan(&everywhere).await.exits(2).says("would restart at once*lost-writes");
}
