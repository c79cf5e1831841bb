//! Tests that a retry gets the response of the first attempt (C2).

use quorate::{SessionOptions, v1};
use quorate_tests::MAX_WAIT;

use crate::values::support::*;

#[tokio::test]
async fn c2_retry_after_lock_release_gets_first_response() {
    let cluster = plan(3).start_with_quorum().await;
    let session = client(&cluster).open_session(SessionOptions::new().ttl(MAX_WAIT)).await.unwrap();
    let token = session.acquire(v1::LockClaim { path: "lock".into(), ..<_>::default() }).await.unwrap().token;
    let condition = token.map(v1::value_condition::Condition::HeldUnder);
    let conditions = vec![v1::ValueCondition { path: "lock".into(), condition }];
    let request = v1::PutValueRequest { conditions, request_id: "one".into(), ..put("a", "1") };
    let first = stub(&cluster, "n1").put_value(request.clone()).await.unwrap().into_inner().modified_revision;
    session.release("lock").await.unwrap();
    for (node, request_age) in [("n2", None), ("n3", seconds(61))] {
        let retry = stub(&cluster, node).put_value(v1::PutValueRequest { request_age, ..request.clone() }).await;
        assert_eq!(retry.unwrap().into_inner().modified_revision, first);
    }
    let late = v1::PutValueRequest { request_id: "two".into(), request_age: seconds(61), ..put("b", "1") };
    assert_reason(stub(&cluster, "n2").put_value(late).await, "REQUEST_FORGOTTEN");
    assert_eq!(read_all(&client(&cluster)).await.len(), 1);
}

#[tokio::test]
async fn c1_duplicate_of_a_failed_request_fails_after_a_restart_too() {
    let mut cluster = plan(1).start_with_quorum().await;
    let condition = Some(v1::value_condition::Condition::ModifiedRevision(1));
    let conditions = vec![v1::ValueCondition { path: "a".into(), condition }];
    let request = v1::PutValueRequest { conditions, request_id: "one".into(), ..put("a", "late") };
    assert_reason(stub(&cluster, "n1").put_value(request.clone()).await, "VALUE_CHANGED");
    assert_eq!(put_all(&client(&cluster), ["a"], b"1").await, 1);
    restart_all(&mut cluster).await;
    assert_reason(stub(&cluster, "n1").put_value(request).await, "VALUE_CHANGED");
}

#[tokio::test]
async fn c1_first_read_after_majority_loss_shows_write_outcome() {
    let mut cluster = quorate_tests::Plan::new(3).with_quorum().start_with_quorum().await;
    put_all(&client(&cluster), ["other"], b"1").await;
    let leader = cluster.primary().await;
    let others: Vec<_> = cluster.others(&leader).into_iter().map(str::to_owned).collect();
    others.iter().for_each(|name| cluster.agent(name).sigstop());
    let result = cluster.agent(&leader).client().put_value("paid", "1").await;
    cluster.kill(&others);
    cluster.agent_mut(&others[0]).restart();
    let client = cluster.agent(&leader).client();
    let was_applied = read_all(client).await.contains_key("paid");
    quorate_tests::wait_for("a write", MAX_WAIT, async || client.put_value("other", "2").await).await;
    assert_eq!(read_all(client).await.contains_key("paid"), was_applied);
    assert!(!was_applied || result.as_ref().err().is_none_or(quorate::Error::outcome_unknown), "{result:?}");
}
