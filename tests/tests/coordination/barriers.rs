//! Tests of barriers without a session, with generated stubs: retries at other agents, and results.

use quorate::v1::{
    BarrierPlan, DeparturePolicy, EnterBarrierRequest, EnterBarrierResponse, GetBarrierRequest, barrier_plan::Parties,
    barrier_service_client::BarrierServiceClient,
};
use quorate_tests::{Agent, MAX_WAIT, Plan, wait_until};
use tokio::{task::JoinHandle, time::timeout};
use tonic::Status;

type Call = JoinHandle<Result<EnterBarrierResponse, Status>>;

fn enter(agent: &Agent, request_id: &str, value: &str) -> Call {
    let departure = DeparturePolicy::Wait.into();
    let request = EnterBarrierRequest {
        path: "start".into(),
        plan: Some(BarrierPlan { parties: Some(Parties::Count(2)), departure, ..<_>::default() }),
        request_id: request_id.into(),
        value: value.into(),
        with_participants: true,
        ..<_>::default()
    };
    let mut barriers = BarrierServiceClient::new(agent.channel());
    tokio::spawn(async move { Ok(barriers.enter_barrier(request).await?.into_inner()) })
}

/// Waits until one session waits at the barrier, other than `not`. Returns its id.
async fn sole_arrival(agent: &Agent, not: &str) -> String {
    let mut found = String::new();
    wait_until("one participant waits", async || {
        let request = GetBarrierRequest { path: "start".into(), ..<_>::default() };
        let barrier = BarrierServiceClient::new(agent.channel()).get_barrier(request).await;
        let arrived =
            barrier.ok().and_then(|barrier| barrier.into_inner().barrier).unwrap_or_default().arrived_session_ids;
        found = arrived.first().cloned().unwrap_or_default();
        arrived.len() == 1 && found != not
    })
    .await;
    found
}

/// The rank of the caller, and all values.
async fn passed(call: Call) -> (u32, Vec<Vec<u8>>) {
    let result = timeout(MAX_WAIT, call).await.expect("it passes").unwrap().unwrap().result.unwrap();
    (result.rank.unwrap(), result.participants.into_iter().map(|participant| participant.value).collect())
}

#[tokio::test]
async fn b2_a_caller_that_retries_at_another_agent_does_not_meet_itself() {
    for request_id in ["", "mine"] {
        let mut cluster = Plan::new(3).form_quorate().await;
        let first = enter(cluster.agent("n3"), request_id, "me");
        let lost = sole_arrival(cluster.agent("n1"), "").await;
        cluster.agent_mut("n3").sigkill();
        first.await.unwrap().unwrap_err();
        let retry = enter(cluster.agent("n1"), request_id, "me");
        sole_arrival(cluster.agent("n1"), &lost).await;
        let other = enter(cluster.agent("n2"), "", "other");
        let values = vec![b"me".to_vec(), b"other".to_vec()];
        assert_eq!([passed(retry).await, passed(other).await], [(0, values.clone()), (1, values.clone())]);
        if !request_id.is_empty() {
            assert_eq!(passed(enter(cluster.agent("n2"), request_id, "me")).await, (0, values), "B4: a retry");
        }
    }
}
