//! Tests that resource agents of the Open Cluster Framework (OCF) run as Pacemaker runs them.

use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

use quorate::v1::{self, InstanceState, placement::Count, service::Kind};
use quorate_tests::{Cluster, MAX_WAIT, services::*, wait_for, wait_until};

use super::{plan, ready_count};

/// A resource agent that logs its calls, and counts as running while its state file exists. Files beside the state file
/// control its behaviour.
const AGENT_SCRIPT: &str = r#"#!/bin/sh
state="$OCF_RESKEY_folder/$(basename "$0")-$OCF_RESOURCE_INSTANCE-$OCF_RESKEY_CRM_meta_on_node"
if [ "$1" = meta-data ]; then
    echo '<?xml version="1.0"?><!DOCTYPE resource-agent SYSTEM "ra-api-1.dtd"><resource-agent name="Thing">'
    echo '<parameters><parameter name="folder"/></parameters><actions>'
    echo '<action name="start" timeout="25s"/><action name="stop" timeout="35s"/>'
    echo '<action name="monitor" timeout="15s" interval="1s"/></actions></resource-agent>'
    exit 0
fi
echo "$1 $OCF_RESOURCE_INSTANCE $OCF_RESKEY_CRM_meta_timeout $OCF_RESKEY_CRM_meta_interval" >> "$OCF_RESKEY_folder/calls"
case "$1" in
start)
    if [ -e "$OCF_RESKEY_folder/hasty" ]; then
        python3 -S -c 'import os, socket
socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"READY=1", os.environ["NOTIFY_SOCKET"])'
        sleep 2
        exit 1
    fi
    touch "$state" ;;
monitor)
    [ -e "$state" ] || exit 7
    exit "$(cat "$OCF_RESKEY_folder/code" 2> /dev/null || echo 0)" ;;
stop)
    [ -e "$OCF_RESKEY_folder/busy" ] && echo 'ocf-exit-reason:device busy' >&2 && exit 1
    rm -f "$state" ;;
*) exit 3 ;;
esac
"#;

fn ocf_service(folder: &Path, name: &str, instances: u32) -> v1::Service {
    let parameters = [("folder".to_owned(), folder.display().to_string())].into();
    let agent = v1::OcfAgent { agent: "test:Thing".to_owned(), parameters };
    let placement = v1::Placement { count: Some(Count::Instances(instances)), ..<_>::default() };
    let restart = v1::RestartPolicy { tries: Some(0), ..<_>::default() };
    let (placement, restart) = (Some(placement), Some(restart));
    v1::Service { name: name.to_owned(), kind: Some(Kind::Ocf(agent)), placement, restart, ..<_>::default() }
}

fn install_agent(folder: &Path, name: &str, script: &str) {
    let agents = folder.join("ocf/resource.d/test");
    fs::create_dir_all(&agents).unwrap();
    fs::write(agents.join(name), script).unwrap();
    fs::set_permissions(agents.join(name), fs::Permissions::from_mode(0o755)).unwrap();
}

async fn start_cluster(folder: &Path) -> Cluster {
    install_agent(folder, "Thing", AGENT_SCRIPT);
    let mut plan = plan(2);
    for spec in plan.specs().iter_mut() {
        spec.launcher = ["env".to_owned(), format!("OCF_ROOT={}", folder.join("ocf").display())].into();
    }
    plan.form_quorate().await
}

fn calls(folder: &Path) -> Vec<String> {
    fs::read_to_string(folder.join("calls")).unwrap_or_default().lines().map(str::to_owned).collect()
}

fn state_files(folder: &Path) -> Vec<PathBuf> {
    let files = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    files.filter(|path| path.to_string_lossy().contains("/Thing-")).collect()
}

/// Sets the exit code of `monitor`. A monitor that runs meanwhile must not read an empty file.
fn set_exit_code(folder: &Path, code: &str) {
    fs::write(folder.join("next-code"), code).unwrap();
    fs::rename(folder.join("next-code"), folder.join("code")).unwrap();
}

#[tokio::test]
async fn ocf_agent_gets_pacemaker_environment_and_exit_codes_apply() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let cluster = start_cluster(folder).await;
    let n1 = cluster.agent("n1");
    apply(n1, vec![ocf_service(folder, "one", 2)]).await.unwrap();
    cluster.recovered(&["n1", "n2"], ready_count(2)).await;
    assert_eq!(state_files(folder).len(), 2);
    let has_call = |line: &str| calls(folder).iter().any(|call| call == line);
    assert!(has_call("start one 25000 0"), "{:?}", calls(folder));
    wait_until("it is monitored", async || has_call("monitor one 15000 1000")).await;

    // Degraded, but active.
    set_exit_code(folder, "190");
    let monitor_calls = || calls(folder).iter().filter(|call| call.starts_with("monitor one ")).count();
    let before = monitor_calls();
    wait_until("it is monitored again", async || monitor_calls() > before + 1).await;
    assert_eq!(calls(folder).iter().filter(|call| call.starts_with("start")).count(), 2, "{:?}", calls(folder));
    fs::remove_file(folder.join("code")).unwrap();

    // A resource that has disappeared is restarted.
    fs::remove_file(&state_files(folder)[0]).unwrap();
    wait_until("it is started again", async || state_files(folder).len() == 2).await;
    apply(n1, Vec::new()).await.unwrap();
    wait_until("all are stopped", async || state_files(folder).is_empty()).await;
    assert!(has_call("stop one 35000 0"), "{:?}", calls(folder));
}

#[tokio::test]
async fn ocf_start_ignores_notify_and_reports_failures() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let cluster = start_cluster(folder).await;
    let n1 = cluster.agent("n1");
    fs::write(folder.join("hasty"), "").unwrap();
    // This resource agent lacks a parameter, and reports that for every action.
    let misconfigured = v1::OcfAgent { agent: "test:Lacks".to_owned(), ..<_>::default() };
    let mut misconfigured = v1::Service { kind: Some(Kind::Ocf(misconfigured)), ..ocf_service(folder, "lacks", 1) };
    misconfigured.set_fencing(v1::Fencing::None);
    install_agent(folder, "Lacks", "#!/bin/sh\necho 'ocf-exit-reason:no database is given' >&2\nexit 6\n");
    let missing = v1::OcfAgent { agent: "test:Nothing".to_owned(), ..<_>::default() };
    let missing = v1::Service { kind: Some(Kind::Ocf(missing)), ..ocf_service(folder, "missing", 1) };
    apply(n1, vec![ocf_service(folder, "hasty", 1), missing, misconfigured]).await.unwrap();
    let reason = wait_for("all to fail", MAX_WAIT, async || {
        let status = recovery(n1).await.map_err(|reason| reason.to_string())?;
        let hasty = status.instances.iter().find(|instance| instance.service == "hasty");
        assert!(hasty.is_none_or(|instance| instance.state() != InstanceState::Ready), "{hasty:?}");
        failed_everywhere(&status, &["hasty", "lacks", "missing"], &["n1", "n2"])
    })
    .await;
    let reason = |service: &str| reason[&(service.to_owned(), "n1".to_owned())].as_str();
    assert_eq!(reason("hasty"), "the start command exited with 1");
    assert_eq!(reason("lacks"), "the start command exited with 6: no database is given");
    let missing = reason("missing");
    assert!(missing.starts_with("resource agent test:Nothing is not installed on this node"), "{missing}");
    apply(n1, Vec::new()).await.unwrap();
}

#[tokio::test]
async fn u4_restarted_agent_reports_failed_stop_of_earlier_run() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let mut cluster = start_cluster(folder).await;
    let placement = v1::Placement { count: Some(Count::EveryMember(v1::EveryMember {})), ..<_>::default() };
    let everywhere = v1::Service { placement: Some(placement), ..ocf_service(folder, "one", 1) };
    apply(cluster.agent("n2"), vec![everywhere]).await.unwrap();
    cluster.recovered(&["n1", "n2"], ready_count(2)).await;
    fs::write(folder.join("busy"), "").unwrap();
    cluster.kill_and_restart(&["n1"]);
    let expected = "an earlier run of it has not ended: it cannot be stopped: device busy; if you are sure that it has ended, create ";
    wait_until("the reason is told", async || {
        let status = recovery(cluster.agent("n2")).await.unwrap_or_default();
        status.instances.iter().any(|instance| instance.node_name == "n1" && instance.reason.starts_with(expected))
    })
    .await;
    fs::remove_file(folder.join("busy")).unwrap();
    cluster.recovered(&["n1", "n2"], ready_count(2)).await;
    apply(cluster.agent("n2"), Vec::new()).await.unwrap();
}

#[tokio::test]
async fn monitor_uses_its_timeout_and_failure_limit() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let cluster = start_cluster(folder).await;
    set_exit_code(folder, "1");
    let health = v1::HealthCheck { check: None, interval: millis(100), failures: 3 };
    let service =
        v1::Service { health: Some(health), monitor_timeout: millis(44_000), ..ocf_service(folder, "one", 1) };
    apply(cluster.agent("n1"), vec![service]).await.unwrap();
    wait_until("a stop", async || calls(folder).iter().any(|call| call.starts_with("stop"))).await;
    let after_probes = Vec::from_iter(calls(folder).into_iter().skip_while(|call| !call.starts_with("start")));
    assert_eq!(after_probes[1..4], ["monitor one 44000 100"; 3]);
}
