//! Tests that stale data is never served silently (C3), for generated stubs and the CLI. The conformance scenarios
//! cover the SDKs.

use std::{fmt::Debug, time::Duration};

use futures_util::{Stream, StreamExt};
use quorate::v1::{
    self, barrier_service_client::BarrierServiceClient, election_service_client::ElectionServiceClient,
    event_service_client::EventServiceClient, membership_service_client::MembershipServiceClient,
    name_service_client::NameServiceClient, session_service_client::SessionServiceClient,
    value_service_client::ValueServiceClient,
};
use quorate_tests::{Cluster, Impairment, Lab, MAX_WAIT, Plan, services::LONG_TIMEOUTS, wait_until};
use tokio::time::timeout;
use tonic::{Code, Request, Status};
use tonic_types::StatusExt;

use super::FAST_RETRY_FLAGS;

const VALUE_SERVICE: &str = "quorate.v1.ValueService";

pub(crate) fn assert_stale<T: Debug>(result: Result<T, Status>) {
    let status = result.unwrap_err();
    assert_eq!((status.code(), &*status.get_details_error_info().unwrap().reason), (Code::Unavailable, "STALE"));
}

/// Returns the first item that is an error, or that is wanted.
async fn first_matching<T>(
    stream: impl Stream<Item = Result<T, Status>> + Unpin,
    predicate: impl Fn(&T) -> bool,
) -> Result<T, Status> {
    let mut matches = stream.filter(|item| std::future::ready(item.as_ref().map_or(true, &predicate)));
    timeout(MAX_WAIT, matches.next()).await.expect("a message in time").expect("the stream goes on")
}

fn requiring_quorum<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.metadata_mut().insert("quorate-require-quorum", "true".parse().unwrap());
    request
}

async fn start_cluster(lab: Lab) -> Cluster {
    let cluster = Plan::inside(lab).with_quorum().flags(&FAST_RETRY_FLAGS).start();
    for agent in cluster.agents() {
        wait_until("readiness", async || agent.is_ready().await).await;
    }
    cluster.quorum_all().await;
    cluster.cli(&["n1"]).stdout(&["value", "put", "config/mode", "old"]).await;
    cluster
}

#[tokio::test]
async fn c3_isolated_agent_reports_stale_in_streams_responses_and_health() {
    let cluster = start_cluster(Lab::new(3, 1)).await;
    let (n3, path, require_quorum) = (cluster.agent("n3"), || "config".to_owned(), true);
    wait_until("n3 to serve values", async || n3.serves(VALUE_SERVICE).await).await;
    let (mut values, mut names) = (ValueServiceClient::new(n3.channel()), NameServiceClient::new(n3.channel()));
    let mut members = MembershipServiceClient::new(n3.channel());
    let tolerant = values.watch_values(v1::WatchValuesRequest::default()).await.unwrap().into_inner();
    let value_stream = values.watch_values(v1::WatchValuesRequest { require_quorum, ..<_>::default() }).await.unwrap();
    let name_stream = names.watch_names(requiring_quorum(v1::WatchNamesRequest::default())).await.unwrap();
    let observe = v1::ObserveLeaderRequest { path: path(), require_quorum };
    let leader_stream = ElectionServiceClient::new(n3.channel()).observe_leader(observe).await.unwrap();
    let watch = v1::WatchBarrierRequest { path: path(), require_quorum };
    let barrier_stream = BarrierServiceClient::new(n3.channel()).watch_barrier(watch).await.unwrap();
    let watch = v1::WatchEventsRequest { require_quorum, ..<_>::default() };
    let event_stream = EventServiceClient::new(n3.channel()).watch_events(watch).await.unwrap();
    let member_stream =
        members.watch_membership(requiring_quorum(v1::WatchMembershipRequest::default())).await.unwrap();

    cluster.lab().cut_off(3);
    assert_stale(first_matching(value_stream.into_inner(), |_| false).await);
    assert_stale(first_matching(name_stream.into_inner(), |_| false).await);
    assert_stale(first_matching(leader_stream.into_inner(), |_| false).await);
    assert_stale(first_matching(barrier_stream.into_inner(), |_| false).await);
    assert_stale(first_matching(event_stream.into_inner(), |_| false).await);
    first_matching(tolerant, |message| message.header.as_ref().unwrap().stale).await.unwrap();
    // This stream reports the partition itself.
    first_matching(member_stream.into_inner(), |message| message.header.as_ref().unwrap().stale).await.unwrap();
    assert_stale(names.list_names(v1::ListNamesRequest { require_quorum, ..<_>::default() }).await);
    assert_stale(members.get_view(requiring_quorum(v1::GetViewRequest {})).await);
    assert!(members.get_view(v1::GetViewRequest {}).await.unwrap().into_inner().header.unwrap().stale);
    wait_until("NOT_SERVING", async || !n3.serves("").await && !n3.serves(VALUE_SERVICE).await).await;
    assert!(!n3.is_ready().await && n3.serves("quorate.v1.MembershipService").await);

    cluster.lab().reconnect(3);
    wait_until("SERVING", async || n3.serves("").await && n3.serves(VALUE_SERVICE).await).await;
    assert!(
        !members.get_view(requiring_quorum(v1::GetViewRequest {})).await.unwrap().into_inner().header.unwrap().stale
    );
}

#[tokio::test]
async fn c3_cli_fails_over_from_isolated_agent_or_warns() {
    let cluster = start_cluster(Lab::new(3, 1)).await;
    let cli = cluster.cli(&["n3", "n1", "n2"]);
    let mut watch = cli.follow(&["value", "watch", "config/"]);
    while !watch.next().await.to_string().contains("old") {}
    cluster.lab().cut_off(3);
    cluster.wait_for_minority("n3").await;
    cluster.quorum_of(&["n1", "n2"]).await;
    cluster.cli(&["n1"]).stdout(&["value", "put", "config/mode", "new"]).await;
    while !watch.next().await.to_string().contains("new") {}

    let (moved, alone) = (cli.run(&["members"]).await, cluster.cli(&["n3"]).run(&["members"]).await);
    assert!(moved.code == 0 && moved.stdout.contains("n2") && moved.stderr.is_empty(), "{moved:?}");
    alone.assert_exit(0, "may be stale");
    let folder = tempfile::tempdir().unwrap();
    let backup = cluster.cli(&["n3"]).run(&["backup", folder.path().join("backup").to_str().unwrap()]).await;
    backup.assert_exit(3, "--allow-stale");
}

#[tokio::test]
async fn c3_minority_agent_refuses_keep_alive_at_once() {
    let cluster = start_cluster(Lab::new(3, 1)).await;
    let mut sessions = SessionServiceClient::new(cluster.agent("n3").channel());
    let session = sessions.open_session(v1::OpenSessionRequest::default()).await.unwrap().into_inner().session;
    cluster.lab().cut_off(3);
    cluster.wait_for_minority("n3").await;
    let request = futures_util::stream::iter([v1::KeepAliveRequest { session }]);
    let renewal = async { sessions.keep_alive(request).await?.into_inner().message().await };
    let status = timeout(Duration::from_secs(5), renewal).await.expect("the agent does not wait for a leader");
    assert_eq!(status.unwrap_err().get_details_error_info().unwrap().reason, "NOT_SERVED");
}

#[tokio::test]
async fn c3_command_keeps_lock_when_its_agent_hangs_or_is_isolated() {
    let check = async |hangs: bool| {
        let cluster = start_cluster(Lab::new(3, 1)).await;
        let holder = cluster.primary().await;
        let others = cluster.others(&holder);
        let (folder, cli) = (tempfile::tempdir().unwrap(), cluster.cli(&[others[0], others[1], &holder]));
        let started = folder.path().join("started");
        // The command lasts longer than one TTL.
        let script = format!("touch {}; sleep 13", started.display());
        let fault = async {
            wait_until("the command to start", async || started.exists()).await;
            if hangs {
                cluster.agent(others[0]).sigstop();
            } else {
                cluster.lab().cut_off(others[0][1..].parse().unwrap());
            }
        };
        let command = ["lock", "job", "--ttl=12s", "--", "sh", "-c", &script];
        let (output, ()) = tokio::join!(cli.run(&command), fault);
        assert_eq!(output.code, 0, "hangs: {hangs}: {output:?}");
    };
    tokio::join!(check(true), check(false));
}

#[tokio::test]
async fn c3_calls_fail_over_from_agent_with_new_disk() {
    let mut cluster = Plan::new(3).flags(&LONG_TIMEOUTS).form_quorate().await;
    cluster.cli(&["n1"]).stdout(&["value", "put", "config/mode", "fast"]).await;
    cluster.agent_mut("n3").restart_alone_with_new_disk().await;
    cluster.quorum_of(&["n1", "n2"]).await;

    let cli = cluster.cli(&["n3", "n1", "n2"]);
    assert_eq!(cli.stdout(&["value", "get", "config/mode"]).await.trim(), "fast");
    cli.stdout(&["value", "put", "config/mode", "slow"]).await;
    cli.stdout(&["once", "job", "--every=1h", "--", "true"]).await;
    cli.stdout(&["lock", "job", "--", "true"]).await;
    assert!(cli.stdout(&["voters"]).await.contains("n2"));
    let mut watch = cli.follow(&["value", "watch", "config/"]);
    while !watch.next().await.to_string().contains("slow") {}
}

#[tokio::test]
async fn c3_a_voter_that_lags_behind_the_others_is_stale() {
    let lab = Lab::new(3, 1);
    // With this window, a delay of 100 ms lets less than 1 MB a second through.
    for node in 1..=3 {
        let small_window = "echo 4096 65536 65536 >/proc/sys/net/ipv4/tcp_rmem";
        assert!(lab.command(node, "sh").args(["-c", small_window]).status().unwrap().success());
    }
    let cluster = start_cluster(lab).await;
    let (holder, file) = (cluster.primary().await, tempfile::NamedTempFile::new().unwrap());
    let slow = cluster.agent(cluster.others(&holder)[0]);
    let (node, delayed) =
        (slow.name()[1..].parse().unwrap(), Impairment { delay: Duration::from_millis(100), ..<_>::default() });
    cluster.lab().impair(0, node, [Impairment::default(), delayed]);
    std::fs::write(&file, vec![7; 900_000]).unwrap();
    for _ in 0..20 {
        cluster.cli(&[&holder]).stdout(&["value", "put", "big", "--file", file.path().to_str().unwrap()]).await;
    }
    wait_until("the voter to be stale with quorum", async || {
        let response = slow.client().quorum().await.unwrap();
        response.header.unwrap().stale && response.quorum.unwrap().granted
    })
    .await;
    cluster.lab().clear(0, node);
    wait_until("it to catch up", async || slow.is_ready().await).await;
}

#[tokio::test]
async fn c3_new_voter_serves_no_reads_from_incomplete_copy() {
    let mut cluster = start_cluster(Lab::new(3, 1)).await;
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, vec![7; 900_000]).unwrap();
    for number in 0..15 {
        let path = format!("big/{number}");
        cluster.cli(&["n1"]).stdout(&["value", "put", &path, "--file", file.path().to_str().unwrap()]).await;
    }
    cluster.cli(&["n1"]).stdout(&["value", "put", "last", "there"]).await;
    cluster.agent_mut("n3").sigkill();
    std::fs::remove_dir_all(&cluster.agent("n3").spec().data).unwrap();
    cluster.agent_mut("n3").restart();

    let n3 = cluster.agent("n3");
    let reads = async {
        let mut values = ValueServiceClient::new(n3.channel());
        loop {
            let request = v1::GetValueRequest { path: "last".into(), require_quorum: true, ..<_>::default() };
            if let Ok(response) = values.get_value(request).await {
                assert!(response.get_ref().value.is_some(), "the value reads as absent: {response:?}");
            }
        }
    };
    tokio::select! {
        () = reads => {}
        () = wait_until("n3 to be ready", async || n3.is_ready().await) => {}
    }
}
