//! Tests of what plain stubs get without any option: current reads, and no second run of a late retry.

use quorate_proto::v1::{
    self, lock_service_client::LockServiceClient, name_service_client::NameServiceClient,
    session_service_client::SessionServiceClient, value_service_client::ValueServiceClient,
};
use quorate_tests::{Agent, Plan, lock_claim};

use super::grants::reason;

const NODES: [&str; 3] = ["n1", "n2", "n3"];

async fn open(agent: &Agent) -> v1::OpenSessionResponse {
    let request =
        v1::OpenSessionRequest { ttl: Some(prost_types::Duration { seconds: 600, nanos: 0 }), ..<_>::default() };
    SessionServiceClient::new(agent.channel()).open_session(request).await.unwrap().into_inner()
}

#[tokio::test]
async fn c7_read_without_options_has_the_write_before_it() {
    let mut cluster = Plan::new(3).form_quorate().await;
    for round in 0..90 {
        let (writer, reader) = (cluster.agent(NODES[round % 3]), cluster.agent(NODES[(round + 1) % 3]));
        let value = round.to_string().into_bytes();
        let put = v1::PutValueRequest { path: "k".into(), value: value.clone(), ..<_>::default() };
        ValueServiceClient::new(writer.channel()).put_value(put).await.unwrap();
        let get = v1::GetValueRequest { path: "k".into(), ..<_>::default() };
        let read = ValueServiceClient::new(reader.channel()).get_value(get).await.unwrap().into_inner();
        assert_eq!(read.value.map(|stored| stored.value), Some(value));

        let get = v1::GetSessionRequest { session_id: open(writer).await.session_id, ..<_>::default() };
        SessionServiceClient::new(reader.channel()).get_session(get).await.unwrap();
    }

    // An agent's own copy is seldom behind here. But only a read of that copy succeeds without the others.
    cluster.agent_mut("n2").sigkill();
    cluster.agent_mut("n3").sigkill();
    cluster.wait_for_minority("n1").await;
    let mut values = ValueServiceClient::new(cluster.agent("n1").channel());
    let get = v1::GetValueRequest { path: "k".into(), ..<_>::default() };
    values.get_value(get.clone()).await.unwrap_err();
    values.get_value(v1::GetValueRequest { consistency: v1::Consistency::Local.into(), ..get }).await.unwrap();
}

#[tokio::test]
async fn c6_late_retry_frees_no_later_grant() {
    let cluster = Plan::new(3).form_quorate().await;
    let (agent, other) = (cluster.agent("n1"), cluster.agent("n2"));
    let (session, mut locks) = (open(agent).await.session, LockServiceClient::new(agent.channel()));
    let acquire = |id: &str| v1::AcquireLockRequest {
        session: session.clone(),
        claim: Some(lock_claim("job")),
        request_id: id.into(),
    };
    let release = |id: &str, age: Option<i64>| v1::ReleaseLockRequest {
        session: session.clone(),
        path: "job".into(),
        request_id: id.into(),
        request_age: age.map(|seconds| prost_types::Duration { seconds, nanos: 0 }),
        token: None,
    };
    locks.acquire_lock(acquire("first")).await.unwrap();
    locks.release_lock(release("release", None)).await.unwrap();
    let token = locks.acquire_lock(acquire("second")).await.unwrap().into_inner().token;
    locks.release_lock(release("release", Some(600))).await.expect("the first response");
    for number in 0..70 {
        let bind = v1::BindNameRequest { session: session.clone(), path: format!("other/{number}"), ..<_>::default() };
        NameServiceClient::new(agent.channel()).bind_name(bind).await.unwrap();
    }

    let mut locks = LockServiceClient::new(other.channel());
    for retry in [release("release", None), release("long ago", Some(600))] {
        assert_eq!(reason(&locks.release_lock(retry).await.unwrap_err()), "REQUEST_FORGOTTEN");
    }
    assert_eq!(locks.acquire_lock(acquire("second")).await.unwrap().into_inner().token, token);
}
