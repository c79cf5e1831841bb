//! Tests of what commands say and refuse about promoted roles.

use crate::cli::operator::Operator;

const NOTIFY_READY: &str = "import os, socket
socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b'READY=1', os.environ['NOTIFY_SOCKET'])";

#[tokio::test]
async fn promotion_that_waits_for_a_start_or_a_maintenance_is_reported() {
    let db = "[services.db]
        command = [$SH, 'while [ -e $DIR/$QUORATE_NODE.hang ]; do sleep .05; done; python3 -S $DIR/ready.py; exec sleep 1000']
        placement.instances = 3
        start_timeout = '30m'
        readiness = 'notify'
        promoted = { $ROLE, preferred = ['n3'], interval = '200ms' }";
    let mut op = Operator::new(3).await;
    op.write("ready.py", NOTIFY_READY);
    op.touch("n2.hang");
    op.define(db).await;
    op.wait_for("status", "! *first promotion needs the score of n2").await;
    op.remove("n2.hang");
    op.wait_for("attribute list quorate-in-sync-db", "n1 n2 n3").await;
    op.run("service stop db --wait=60s").await;
    op.touch("n2.hang");
    op.run("service start db").await;
    op.wait_for("status --check", "! db* on n2 is starting").await.exits(11);
    op.remove("n2.hang");
    op.wait_on("db:promoted", &["n3"]).await;

    op.run("maintenance on --service db --reason test").await;
    op.cluster.kill(&["n3"]);
    op.wait_for("status", "quorate service why db").await;
}

#[tokio::test]
async fn failing_replica_is_explained_and_the_last_primary_is_not_restarted() {
    let db = |version: u8| {
        format!(
            "[services.db]
            command = [$SH, 'if [ -e $DIR/$QUORATE_NODE.broken ]; then echo no disk; exit 1; fi; while sleep .05; do echo fine {version}; done']
            placement.instances = 3
            promoted = {{ $ROLE, min_ready = 2, preferred = ['n1'], interval = '200ms' }}"
        )
    };
    let op = Operator::new(3).await;
    op.apply(&db(1)).await;
    op.touch("n3.broken");
    op.run("service restart db --node n3").await;
    op.wait_for("service why db", "What helps: quorate service restart db --node n3").await.says("no disk");
    op.plan(&db(2)).await.exits(0).lacks("starts nowhere");

    op.run("drain n3 --reason test").await;
    op.run("drain n2 --reason test").await;
    op.wait_on("db", &["n1"]).await;
    op.plan(&db(2)).await.says("starts nowhere while promoted.min_ready needs 2");
    op.try_run("service restart db").await.exits(5).says("would have no primary");
    op.try_run("service restart db --node n1").await.exits(5).says("would have no primary");
}

#[tokio::test]
async fn renamed_service_is_not_promoted_beside_the_old_one() {
    let db = |name: &str| format!("services.{name} = {{ $SLEEP, promoted = {{ $ROLE }} }}");
    let op = Operator::new(1).await;
    op.run("backup $DIR/empty").await;
    op.apply(&db("old")).await;
    op.run("backup $DIR/backup").await;
    op.with_file("service apply --yes --prune", &db("new")).await.says("could be promoted beside old");
    op.run("maintenance on --node n1 --reason test").await;
    op.run("service remove old --yes").await;
    op.try_apply(&db("new")).await.says("removed service old* still runs");
    op.run("maintenance off --node n1 --yes").await;
    op.write("new.toml", &db("new"));
    op.wait_for_success("service apply $DIR/new.toml --yes").await;
    op.wait_on("new:promoted", &["n1"]).await;

    op.try_run("restore $DIR/backup --yes").await.says("could be promoted beside new");
    op.wait_for("attribute list", "quorate-primary-new").await;
    op.try_run("attribute delete quorate-primary-new").await.exits(2).says("only the cluster");
    op.run("maintenance on --service new --reason test").await;
    op.try_run("restore $DIR/empty --yes").await.says("end the maintenance first");
    op.run("maintenance off --service new --yes").await;
    op.run("restore $DIR/empty --yes").await;
    op.wait_for_success("attribute delete quorate-primary-new").await;
}
