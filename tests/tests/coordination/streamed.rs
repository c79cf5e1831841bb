//! Tests of calls as messages on a stream: `CallService` without the SDK, and the SDK's use of it.

use std::time::Duration;

use quorate::{Client, ClientOptions, SessionOptions};
use quorate_proto::v1::{
    AcquireLockRequest, PutValueRequest, StreamCallsRequest, StreamCallsResponse,
    call_service_client::CallServiceClient, stream_calls_request::Call, stream_calls_response::Call as CallResponse,
};
use quorate_tests::{Agent, MAX_WAIT, Plan, lock_claim, wait_until};
use tokio::time::timeout;
use tokio_stream::StreamExt;
use tonic::{Code, Request, Status, Streaming};

use crate::coordination::grants::reason;

/// Opens a stream that sends these requests and stays open.
async fn open(
    agent: &Agent,
    at: &str,
    requests: Vec<StreamCallsRequest>,
) -> Result<Streaming<StreamCallsResponse>, Status> {
    let mut request = Request::new(tokio_stream::iter(requests).chain(tokio_stream::pending()));
    request.metadata_mut().insert("quorate-at", at.parse().unwrap());
    Ok(CallServiceClient::new(agent.channel()).stream_calls(request).await?.into_inner())
}

async fn stream(agent: &Agent, requests: Vec<StreamCallsRequest>) -> Streaming<StreamCallsResponse> {
    open(agent, &agent.spec().cluster, requests).await.unwrap()
}

async fn next(responses: &mut Streaming<StreamCallsResponse>) -> Result<CallResponse, Status> {
    Ok(timeout(MAX_WAIT, responses.message()).await.unwrap()?.unwrap().call.unwrap())
}

fn put(path: &str) -> StreamCallsRequest {
    let put = PutValueRequest { path: path.into(), ..<_>::default() };
    StreamCallsRequest { timeout: None, call: Some(Call::PutValue(put)), require_quorum: false }
}

#[tokio::test]
async fn calls_are_executed_in_order_until_one_fails() {
    let cluster = Plan::new(1).form_quorate().await;
    let agent = cluster.agent("n1");
    for bad in [put(""), StreamCallsRequest::default()] {
        let mut responses = stream(agent, vec![put("a"), put("b"), bad, put("c")]).await;
        let (Ok(CallResponse::PutValue(a)), Ok(CallResponse::PutValue(b))) =
            (next(&mut responses).await, next(&mut responses).await)
        else {
            panic!("two puts have no two responses");
        };
        assert!(a.header.unwrap().revision < b.header.unwrap().revision);
        assert_eq!(reason(&next(&mut responses).await.unwrap_err()), "BAD_REQUEST");
    }
    assert_eq!(agent.client().value("c").await.unwrap(), None);
}

#[tokio::test]
async fn timed_out_call_keeps_its_session_queued() {
    let cluster = Plan::new(1).form_quorate().await;
    let (agent, client) = (cluster.agent("n1"), cluster.agent("n1").client());
    let session = async || client.open_session(SessionOptions::new().ttl(MAX_WAIT)).await.unwrap();
    let (holder, waiter) = (session().await, session().await);
    holder.acquire(lock_claim("a")).await.unwrap();
    let acquire = AcquireLockRequest { session: waiter.token().into(), claim: Some(lock_claim("a")), ..<_>::default() };
    let timeout = Duration::from_millis(500).try_into().ok();
    let request = StreamCallsRequest { timeout, call: Some(Call::AcquireLock(acquire)), require_quorum: false };
    let mut responses = stream(agent, vec![request]).await;
    assert_eq!(next(&mut responses).await.unwrap_err().code(), Code::DeadlineExceeded);
    wait_until("the session is in the queue", async || client.lock("a").await.unwrap().waiting == 1).await;
}

#[tokio::test]
async fn an_open_stream_ends_with_the_agent_and_the_sdk_opens_another_one() {
    let mut cluster = Plan::new(1).form_quorate().await;
    let agent = cluster.agent_mut("n1");
    // One round: a stream that has ended must not cost an attempt.
    let client = Client::new(ClientOptions::new([agent.api()]).call_timeout(MAX_WAIT).rounds(1)).unwrap();
    client.put_value("a", "1").await.unwrap();
    let mut responses = stream(agent, vec![put("b")]).await;
    next(&mut responses).await.unwrap();
    agent.sigterm();
    assert_eq!(reason(&next(&mut responses).await.unwrap_err()), "STOPPING");
    agent.exit().await;
    agent.restart();
    wait_until("values can be written", async || agent.client().put_value("b", "2").await.is_ok()).await;
    client.put_value("a", "2").await.unwrap();
}

#[tokio::test]
async fn waiting_call_does_not_block_others() {
    let cluster = Plan::new(1).form_quorate().await;
    let client = cluster.agent("n1").client();
    let session = async || client.open_session(SessionOptions::new().ttl(MAX_WAIT)).await.unwrap();
    let (holder, waiter) = (session().await, session().await);
    holder.acquire(lock_claim("a")).await.unwrap();
    let release = async {
        wait_until("the session is in the queue", async || client.lock("a").await.unwrap().waiting == 1).await;
        holder.release("a").await
    };
    timeout(MAX_WAIT, async { tokio::try_join!(waiter.acquire(lock_claim("a")), release) }).await.unwrap().unwrap();
}

#[tokio::test]
async fn stream_for_another_level_is_refused() {
    let cluster = Plan::new(1).form_quorate().await;
    let status = open(cluster.agent("n1"), "above", vec![put("a")]).await.unwrap_err();
    assert_eq!(reason(&status), "BAD_REQUEST");
    assert!(status.message().contains("StreamCalls"), "{status}");
}
