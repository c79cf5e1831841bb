//! Tests that `apply` refuses what is known to do harm, and says what a failover will wait for.

use quorate::v1;
use quorate_tests::services::*;

use super::plan;

#[tokio::test]
async fn u10_definition_is_refused_until_it_names_its_risk() {
    let (fixture, cluster) = (ServiceFixture::default(), plan(1).form_quorate().await);
    let n1 = cluster.agent("n1");
    let mut disk = fixture.single("disk");
    disk.set_fencing(v1::Fencing::Required);
    let placement = Some(v1::Placement { with: "disk".into(), ..<_>::default() });
    let member = v1::Service { placement, ..fixture.single("db") };
    let waits = apply(n1, vec![disk.clone(), member]).await.unwrap().failover_waits;
    assert!(
        matches!(&waits[..], [wait] if wait.service == "disk" && wait.reason.contains("fence confirm")),
        "{waits:?}"
    );

    let accepting =
        |risk: v1::Risk| vec![disk.clone(), v1::Service { accept_risks: vec![risk.into()], ..fixture.single("db") }];
    let refusal = apply(n1, accepting(v1::Risk::LostWrites)).await.unwrap_err();
    assert!(refusal.message().contains("add \"missing-storage\" to its accept_risks"), "{refusal}");
    apply(n1, accepting(v1::Risk::MissingStorage)).await.unwrap();
    super::remove_services(&fixture, &cluster).await;
}
