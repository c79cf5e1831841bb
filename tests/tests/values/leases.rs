//! Tests of values with a time to live (D6).

use std::time::{Duration, Instant};

use quorate::v1;
use quorate_tests::wait_until;

use crate::values::support::*;

#[tokio::test]
async fn d6_leases_survive_a_restart_and_a_restore_and_never_end_early() {
    let mut cluster = plan(3).start_with_quorum().await;
    let grant = v1::GrantLeaseRequest { ttl: seconds(3660), ..<_>::default() };
    let lease_id = stub(&cluster, "n1").grant_lease(grant).await.unwrap().into_inner().lease.unwrap().id;
    stub(&cluster, "n2").put_value(v1::PutValueRequest { lease_id, ..put("long", "1") }).await.unwrap();
    let (backup, started) = (client(&cluster).backup().await.unwrap(), Instant::now());
    stub(&cluster, "n3").put_value(v1::PutValueRequest { ttl: seconds(4), ..put("short", "1") }).await.unwrap();
    restart_all(&mut cluster).await;
    let (client, mut stub) = (client(&cluster), stub(&cluster, "n2"));
    wait_until("the short lease to expire", async || read_all(&client).await.keys().eq(["long"])).await;
    assert!(started.elapsed() >= Duration::from_secs(4));

    client.restore(&backup, None, false).await.unwrap();
    let renewed = stub.renew_lease(v1::RenewLeaseRequest { lease_id }).await.unwrap().into_inner();
    assert_eq!(renewed.lease.unwrap().remaining, seconds(3660));
    let revoke = v1::RevokeLeaseRequest { lease_id, ..<_>::default() };
    assert_eq!(stub.revoke_lease(revoke).await.unwrap().get_ref().deleted, 1);
    assert_reason(stub.renew_lease(v1::RenewLeaseRequest { lease_id }).await, "LEASE_NOT_FOUND");
    assert_reason(stub.put_value(v1::PutValueRequest { lease_id, ..put("long", "2") }).await, "LEASE_NOT_FOUND");
}

#[tokio::test]
async fn d6_leader_pause_does_not_use_up_lease() {
    let cluster = plan(1).start_with_quorum().await;
    let (mut stub, agent, pause) = (stub(&cluster, "n1"), cluster.agent("n1"), Duration::from_secs(3));
    let (grant, started) = (v1::GrantLeaseRequest { ttl: seconds(3600), ..<_>::default() }, Instant::now());
    let lease_id = stub.grant_lease(grant).await.unwrap().into_inner().lease.unwrap().id;
    stub.renew_lease(v1::RenewLeaseRequest { lease_id }).await.unwrap();
    agent.sigstop();
    // This sleep is the pause under test.
    tokio::time::sleep(pause).await;
    agent.sigcont();
    let remaining = client(&cluster).lease(lease_id).await.unwrap().lease.unwrap().remaining.unwrap();
    let used = Duration::from_secs(3600) - Duration::try_from(remaining).unwrap();
    assert!(used + pause < started.elapsed() + Duration::from_secs(1), "{used:?} of {:?}", started.elapsed());
}
