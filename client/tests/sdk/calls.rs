//! Tests of calls: failover, retries, deadlines, typed reasons and pagination.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use crate::support::{self, MockAgent, MockReply, data, refusal};
use quorate::{Attempt, Cause, Client, ClientOptions, Code, Error, Reason, Safety, v1};

pub fn client(endpoints: &[&str]) -> Client {
    Client::new(options(endpoints)).unwrap()
}

/// Returns options with timeouts far longer than a busy machine needs, so that only tests about time depend on timing.
pub fn options(endpoints: &[&str]) -> ClientOptions {
    ClientOptions::new(endpoints.iter().copied())
        .connect_timeout(Duration::from_secs(30))
        .call_timeout(support::TIMEOUT)
        .attempt_timeout(support::TIMEOUT)
}

fn node_name(response: &v1::GetViewResponse) -> &str {
    &response.header.as_ref().unwrap().node_name
}

#[tokio::test]
async fn dead_endpoint_is_skipped_and_live_one_is_preferred() {
    let dead = support::refusing_address().await;
    let agent = MockAgent::start("n2").await;
    let client = client(&[&dead, &agent.address]);
    assert_eq!(node_name(&client.view().await.unwrap()), "n2");
    assert_eq!(node_name(&client.view().await.unwrap()), "n2");
    assert_eq!(agent.calls(), ["GetView", "GetView"]);
}

#[tokio::test]
async fn agent_without_view_is_skipped() {
    let (first, second) = (MockAgent::start("n1").await, MockAgent::start("n2").await);
    first.script_replies([MockReply::Refuse(refusal(Code::Unavailable, "NO_VIEW", "no view yet"))]);
    let client = client(&[&first.address, &second.address]);
    assert_eq!(node_name(&client.view().await.unwrap()), "n2");
    assert_eq!(first.calls(), ["GetView"]);
}

#[tokio::test]
async fn a_call_that_a_proxy_cuts_is_repeated_only_if_that_is_safe() {
    for code in [Code::Cancelled, Code::Internal, Code::Unknown, Code::Unavailable] {
        let agent = MockAgent::start("n1").await;
        let (client, cut) =
            (client(&[&agent.address]), || [MockReply::Refuse(tonic::Status::new(code, "stream reset"))]);
        agent.script_replies(cut());
        assert_eq!(node_name(&client.view().await.unwrap()), "n1");
        agent.script_replies(cut());
        let view = |attempt: Attempt| async move { attempt.membership().get_view(v1::GetViewRequest {}).await };
        assert!(client.call(Safety::AtMostOnce, view).await.is_err());
        assert_eq!(agent.calls().len(), 3, "{code}");
    }
}

#[tokio::test]
async fn single_endpoint_is_retried_after_a_pause() {
    let agent = MockAgent::start("n1").await;
    agent.script_replies([MockReply::Refuse(refusal(Code::Unavailable, "NO_VIEW", "no view yet"))]);
    assert_eq!(node_name(&client(&[&agent.address]).view().await.unwrap()), "n1");
    assert_eq!(agent.calls().len(), 2);
}

#[tokio::test]
async fn unavailable_error_lists_each_endpoint_with_its_cause() {
    let (dead, (closing, connections)) = (support::refusing_address().await, support::closing_address().await);
    let agent = MockAgent::start("n3").await;
    agent.script_replies([(); 2].map(|()| MockReply::Refuse(refusal(Code::Unavailable, "STOPPING", "stopping"))));
    let options = options(&[&dead, &closing, &agent.address]).rounds(2);
    let error = Client::new(options).unwrap().view().await.unwrap_err();
    let Error::Unavailable { tried } = &error else { panic!("{error}") };
    assert_eq!(tried.iter().map(|t| t.endpoint.as_str()).collect::<Vec<_>>(), [&dead, &closing, &agent.address]);
    assert!(matches!(&tried[0].cause, Cause::Connect(text) if text.contains("refused")), "{error}");
    assert!(matches!(tried[1].cause, Cause::Lost(_)), "{error}");
    assert_eq!(tried[2].cause.reason(), Some(&Reason::Stopping));
    assert_eq!(error.reason(), Some(&Reason::Stopping));
    assert_eq!(*connections.lock().unwrap(), 2);
}

#[tokio::test]
async fn a_refusal_is_typed_and_ends_the_call() {
    let (first, second) = (MockAgent::start("n1").await, MockAgent::start("n2").await);
    first.script_replies([MockReply::Refuse(refusal(Code::NotFound, "NODE_NOT_FOUND", "no node n9"))]);
    let error = client(&[&first.address, &second.address]).node("n9").await.unwrap_err();
    let Error::Refused(refusal) = &error else { panic!("{error}") };
    assert_eq!((refusal.code, refusal.reason.as_ref()), (Code::NotFound, Some(&Reason::NodeNotFound)));
    assert_eq!(error.to_string(), "no node n9 (NODE_NOT_FOUND)");
    assert!(second.calls().is_empty());
}

#[tokio::test]
async fn unknown_reason_is_returned_as_text() {
    let agent = MockAgent::start("n1").await;
    agent.script_replies([MockReply::Refuse(refusal(Code::FailedPrecondition, "QUITE_NEW", ""))]);
    let error = client(&[&agent.address]).view().await.unwrap_err();
    assert_eq!(error.reason(), Some(&Reason::Unknown("QUITE_NEW".to_owned())));
}

#[tokio::test]
async fn a_silent_endpoint_gets_its_share_of_the_deadline() {
    let (silent, _listener) = support::silent_address().await;
    let agent = MockAgent::start("n2").await;
    let options = options(&[&silent, &agent.address]).attempt_timeout(Duration::from_secs(1));
    assert_eq!(node_name(&Client::new(options).unwrap().view().await.unwrap()), "n2");
}

#[tokio::test]
async fn the_deadline_ends_a_call() {
    let agent = MockAgent::start("n1").await;
    agent.script_replies([MockReply::Hang]);
    // Long enough to reach the agent.
    let limit = Duration::from_secs(2);
    let client = Client::new(ClientOptions::new([&agent.address]).call_timeout(limit)).unwrap();
    let start = Instant::now();
    let error = client.view().await.unwrap_err();
    assert!(start.elapsed() >= limit - Duration::from_millis(50));
    let Error::Deadline { tried, .. } = &error else { panic!("{error}") };
    assert!(matches!(tried[0].cause, Cause::Silent(_)));
}

#[tokio::test]
async fn at_most_once_call_is_not_retried_after_sending() {
    let ((closing, connections), agent) = (support::closing_address().await, MockAgent::start("n2").await);
    let call = |a: Attempt| async move { a.membership().get_view(a.request(v1::GetViewRequest {})).await };
    let both = client(&[&closing, &agent.address]);
    let error = both.call(Safety::AtMostOnce, call).await.unwrap_err();
    assert!(matches!(&error, Error::Lost(tried) if tried.endpoint == closing), "{error}");
    assert_eq!(*connections.lock().unwrap(), 1);
    assert!(agent.calls().is_empty());

    agent.script_replies([MockReply::Refuse(refusal(Code::Unavailable, "NO_VIEW", ""))]);
    let error = client(&[&agent.address, &closing]).call(Safety::AtMostOnce, call).await.unwrap_err();
    assert!(matches!(error, Error::Refused(_)), "{error}");
    assert_eq!(agent.calls().len(), 1);
}

#[tokio::test]
async fn at_most_once_call_fails_over_if_not_sent() {
    let (dead, agent) = (support::refusing_address().await, MockAgent::start("n2").await);
    let call = |a: Attempt| async move { a.membership().get_view(a.request(v1::GetViewRequest {})).await };
    let response = client(&[&dead, &agent.address]).call(Safety::AtMostOnce, call).await.unwrap();
    assert_eq!(node_name(&response), "n2");
}

#[tokio::test]
async fn leave_requires_a_single_endpoint() {
    let (first, second) = (MockAgent::start("n1").await, MockAgent::start("n2").await);
    let client = client(&[&first.address, &second.address]);
    assert_eq!(client.leave().await.unwrap_err(), Error::SeveralEndpoints(2));
    assert!(client.at("127.0.0.1:1").is_none());
    let response = client.at(&format!("http://{}/", second.address)).unwrap().leave().await.unwrap();
    assert!(response.confirmed);
    assert!(first.calls().is_empty());
    assert_eq!(second.calls(), ["Leave"]);
}

#[tokio::test]
async fn eviction_with_lost_response_succeeds_on_retry() {
    let ((closing, _), agent) = (support::closing_address().await, MockAgent::start("n2").await);
    let already_evicted = || MockReply::Refuse(refusal(Code::FailedPrecondition, "EVICTION_STATE", "evicted already"));
    agent.script_replies([already_evicted(), already_evicted()]);
    let both = client(&[&closing, &agent.address]);
    assert_eq!(both.evict("n3", "broken disk").await.unwrap().header, None);
    assert_eq!(agent.calls(), ["EvictNode n3 broken disk"]);

    let error = client(&[&agent.address]).evict("n3", "broken disk").await.unwrap_err();
    assert_eq!(error.reason(), Some(&Reason::EvictionState));
}

#[tokio::test]
async fn readmit_agent_and_nodes_reach_their_methods() {
    let agent = MockAgent::start("n1").await;
    let client = Client::connect([&agent.address]).await.unwrap();
    client.readmit("n3").await.unwrap();
    assert_eq!(client.nodes().await.unwrap().nodes.len(), 3);
    assert_eq!(agent.calls(), ["GetAgent", "ReadmitNode n3", "ListNodes"]);
}

fn page(incarnation: u64) -> v1::ListEventsResponse {
    v1::ListEventsResponse { events: vec![data::event(incarnation)], ..v1::ListEventsResponse::default() }
}

fn incarnations(response: &v1::ListEventsResponse) -> Vec<String> {
    response.events.iter().map(|event| event.cursor.clone()).collect()
}

#[tokio::test]
async fn all_pages_come_from_one_agent() {
    let agent = MockAgent::start("n1").await;
    agent.pages(vec![page(1), page(2), page(3)]);
    let response = client(&[&agent.address]).list_events(v1::ListEventsRequest::default()).await.unwrap();
    assert_eq!(incarnations(&response), ["c1", "c2", "c3"]);
    assert!(response.next_page_token.is_empty());
    assert_eq!(agent.calls(), ["ListEvents ", "ListEvents 1", "ListEvents 2"]);
}

#[tokio::test]
async fn listing_restarts_at_next_agent_when_its_agent_stops() {
    let (first, second) = (MockAgent::start("n1").await, MockAgent::start("n2").await);
    first.pages(vec![page(1), page(2)]);
    let stopping = || MockReply::Refuse(refusal(Code::Unavailable, "STOPPING", ""));
    first.script_replies([MockReply::Normal, stopping(), stopping()]);
    second.pages(vec![page(7), page(8)]);
    let options = options(&[&first.address, &second.address]).rounds(1);
    let client = Client::new(options).unwrap();
    let response = client.list_events(v1::ListEventsRequest::default()).await.unwrap();
    assert_eq!(incarnations(&response), ["c7", "c8"]);
}

#[tokio::test]
async fn connect_fails_without_reachable_agent() {
    let dead = support::refusing_address().await;
    let error = Client::connect([dead]).await.unwrap_err();
    assert!(matches!(error, Error::Unavailable { .. }), "{error}");
    assert!(matches!(Client::connect(["nonsense"]).await.unwrap_err(), Error::Options(_)));
}

#[tokio::test]
async fn observer_sees_each_attempt_and_its_panic_is_contained() {
    let dead = support::refusing_address().await;
    let agent = MockAgent::start("n2").await;
    let reports = Arc::new(Mutex::new(Vec::new()));
    let recorder = Arc::clone(&reports);
    let observed = options(&[&dead, &agent.address]).observer(move |report| {
        recorder.lock().unwrap().push((report.method, report.endpoint.to_owned(), report.failure.is_some()));
        panic!("an observer with a fault");
    });
    assert_eq!(node_name(&Client::new(observed).unwrap().view().await.unwrap()), "n2");
    assert_eq!(*reports.lock().unwrap(), [("GetView", dead, true), ("GetView", agent.address.clone(), false)]);
}
