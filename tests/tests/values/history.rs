//! Tests of lists at one revision, ranges, and watches that feed a cache, with plain stubs (C4, D7).

use quorate::v1::{self, watch_values_response::Message};
use quorate_tests::{Plan, services::LONG_TIMEOUTS};

use crate::values::support::*;

fn watch(prefix: &str) -> v1::WatchValuesRequest {
    v1::WatchValuesRequest { prefix: prefix.into(), ..<_>::default() }
}

#[tokio::test]
async fn d7_list_and_watch_survive_bulk_deletion_at_any_node() {
    let mut plan = Plan::new(2).flags(&LONG_TIMEOUTS);
    plan.specs()[0].flags.push("--bootstrap-expect=1".into());
    plan.specs()[1].flags.push("--vote=never".into());
    let cluster = plan.start_with_quorum().await;
    for node in ["n1", "n2"] {
        let (mut stub, mut revision) = (stub(&cluster, node), 0);
        for block in 0..12 {
            revision = put_all(&client(&cluster), (0..100).map(|index| format!("a/{block:02}{index:02}")), b"1").await;
        }
        let mut stream = stub.watch_values(watch("a/")).await.unwrap().into_inner();
        let snapshot = next_batch(&mut stream).await;
        let firsts = snapshot.iter().map(|part| matches!(&part.message, Some(Message::Snapshot(page)) if page.first));
        assert_eq!(firsts.collect::<Vec<_>>(), [true, false]);
        let list = v1::ListValuesRequest { page_size: 1000, ..<_>::default() };
        let page_token = stub.list_values(list.clone()).await.unwrap().into_inner().next_page_token;

        assert_reason(stub.delete_values(v1::DeleteValuesRequest::default()).await, "BAD_REQUEST");
        let delete = v1::DeleteValuesRequest { prefix: "a/".into(), start_path: "a/0050".into(), ..<_>::default() };
        let deletion = stub.delete_values(delete).await.unwrap().into_inner();
        assert_eq!((deletion.deleted, deletion.revision), (1150, revision + 1));

        let last_page = stub.list_values(v1::ListValuesRequest { page_token, ..list }).await.unwrap().into_inner();
        assert_eq!(last_page.values.len(), 200);
        assert_eq!(next_batch(&mut stream).await.len(), 1150);
        for (revision, count) in [(revision, 100), (0, 50)] {
            let request = v1::CountValuesRequest { revision, end_path: "a/0100".into(), ..<_>::default() };
            assert_eq!(stub.count_values(request).await.unwrap().get_ref().count, count);
        }
    }
}

#[tokio::test]
async fn d10_large_deletion_is_exact_and_survives_a_restart_of_all_agents() {
    let mut cluster = plan(3).start_with_quorum().await;
    // Long paths make the deletion too large for the history.
    let path = |number: u32| format!("a/{}{number:04}", "x/".repeat(100));
    for block in 0..50 {
        put_all(&client(&cluster), (0..100).map(|index| path(block * 100 + index)), &[1; 900]).await;
    }
    let mut stream = stub(&cluster, "n2").watch_values(watch(&path(7))).await.unwrap().into_inner();
    next_batch(&mut stream).await;
    let range = quorate::ValueRange::prefix("a/");
    assert_eq!(client(&cluster).delete_values(&range, Vec::new()).await.unwrap().deleted, 5000);
    let snapshot = next_batch(&mut stream).await;
    assert!(matches!(&snapshot[0].message, Some(Message::Snapshot(page)) if page.first && page.values.is_empty()));
    put_all(&client(&cluster), [path(4999)], b"new").await;
    restart_all(&mut cluster).await;
    for node in ["n1", "n2", "n3"] {
        let count = stub(&cluster, node).count_values(v1::CountValuesRequest::default()).await;
        assert_eq!(count.unwrap().get_ref().count, 1);
    }
}

#[tokio::test]
async fn d7_list_does_not_continue_in_a_new_cluster_of_the_same_name() {
    let mut cluster = plan(1).start_with_quorum().await;
    put_all(&client(&cluster), ["a", "b"], b"old").await;
    let list = v1::ListValuesRequest { page_size: 1, ..<_>::default() };
    let page_token = stub(&cluster, "n1").list_values(list.clone()).await.unwrap().into_inner().next_page_token;
    wipe_and_restart_all(&mut cluster).await;
    put_all(&client(&cluster), ["a", "b"], b"new").await;
    let next_page = v1::ListValuesRequest { page_token, ..list };
    assert_reason(stub(&cluster, "n1").list_values(next_page).await, "BAD_PAGE_TOKEN");
}

#[tokio::test]
async fn c4_filtered_watch_resumes_with_previous_values_after_all_agents_restart() {
    let mut cluster = plan(3).start_with_quorum().await;
    let after_revision = put_all(&client(&cluster), ["a"], b"1").await;
    let request = v1::WatchValuesRequest { exact: true, with_previous: true, after_revision, ..watch("a") };
    put_all(&client(&cluster), ["a", "ab", "z"], b"2").await;
    put_all(&client(&cluster), ["a", "z"], b"3").await;
    let mut cursor = String::new();
    for (node, previous) in [("n1", b"1"), ("n2", b"2")] {
        let stream = stub(&cluster, node).watch_values(v1::WatchValuesRequest { cursor, ..request.clone() }).await;
        let [change] = <[_; 1]>::try_from(next_batch(&mut stream.unwrap().into_inner()).await).unwrap();
        assert_eq!(change.previous.unwrap().value, previous);
        cursor = change.cursor;
        if node == "n1" {
            restart_all(&mut cluster).await;
        }
    }
}

#[tokio::test]
async fn c4_agent_with_new_disk_refuses_watches_and_local_reads() {
    let mut cluster = plan(3).start_with_quorum().await;
    let mut stream = stub(&cluster, "n1").watch_values(watch("")).await.unwrap().into_inner();
    let cursor = next_batch(&mut stream).await.pop().unwrap().cursor;
    cluster.kill(&["n1", "n2", "n3"]);
    std::fs::remove_dir_all(&cluster.agent("n3").spec().data).unwrap();
    cluster.agent_mut("n3").restart();
    let is_unformed = async || {
        let result = stub(&cluster, "n3").count_values(v1::CountValuesRequest::default()).await;
        result.is_err_and(|status| status.message().contains("never formed"))
    };
    quorate_tests::wait_until("the end of the search for a cluster", is_unformed).await;
    let local = v1::GetValueRequest { path: "a".into(), consistency: v1::Consistency::Local.into(), ..<_>::default() };
    assert_reason(stub(&cluster, "n3").get_value(local).await, "STALE");
    for cursor in [cursor, String::new()] {
        let refusal = stub(&cluster, "n3").watch_values(v1::WatchValuesRequest { cursor, ..watch("") }).await;
        assert_eq!(refusal.unwrap_err().code(), tonic::Code::Unavailable);
    }
}

/// While writes follow each other closely, a follower learns of each commit late.
#[tokio::test]
async fn latest_reads_at_a_follower_show_the_last_write() {
    let cluster = Plan::new(3).flags(&LONG_TIMEOUTS).form_quorate().await;
    let leader = cluster.primary().await;
    let (writer, reader) = (cluster.agent(&leader).client(), cluster.agent(cluster.others(&leader)[0]).client());
    put_all(writer, (0..100).map(|index| format!("a/{index:02}")), b"").await;
    for round in 0..100 {
        writer.put_value("a/99", []).await.unwrap();
        writer.put_value("a/99", [round]).await.unwrap();
        let (list, value) = tokio::join!(reader.values("a/"), reader.value("a/99"));
        assert_eq!([&list.unwrap().values[99].value, &value.unwrap().unwrap().value], [&[round]; 2]);
    }
}
