//! Tests of the promises in `WatchQuorum`, with a plain stub.

use std::time::{Duration, SystemTime};

use quorate::v1::{WatchQuorumRequest, watch_quorum_response::Message};
use quorate_proto::v1::quorum_service_client::QuorumServiceClient;
use quorate_tests::{Plan, services::LONG_TIMEOUTS};

#[tokio::test]
async fn m3_stream_renews_its_promise_in_time_and_keeps_it_when_the_node_leaves() {
    let cluster = Plan::new(3).flags(&LONG_TIMEOUTS).form_quorate().await;
    let mut stub = QuorumServiceClient::new(cluster.agent("n3").channel());
    let mut stream = stub.watch_quorum(WatchQuorumRequest {}).await.unwrap().into_inner();
    let mut next = async || {
        let response = stream.message().await.ok()??;
        let end = SystemTime::try_from(response.valid_until_time?).unwrap();
        Some((end - Duration::try_from(response.valid_duration?).unwrap(), end, response.message.unwrap()))
    };
    let (_, mut end, first) = next().await.unwrap();
    assert!(matches!(first, Message::Quorum(quorum) if quorum.granted));
    for _ in 0..5 {
        let (sent, next_end, _) = next().await.unwrap();
        assert!(sent < end, "a promise has run out {:?} before the next", sent.duration_since(end));
        end = next_end;
    }

    cluster.agent("n3").sigterm();
    while let Some((_, next_end, _)) = next().await {
        end = end.max(next_end);
    }
    cluster.agree(&["n1", "n2"]).await;
    assert!(SystemTime::now() > end, "the node has left before the end of its promise");
}
