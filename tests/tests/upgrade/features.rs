//! Tests that a feature starts when all members support it. An agent with `--disable-feature` behaves like one of an
//! earlier release.

use quorate::{Reason, v1};
use quorate_tests::{
    Plan,
    services::{LONG_TIMEOUTS, ServiceFixture},
    wait_until,
};

use crate::support::*;

const DISABLE_FEATURES: &str = "--disable-feature=access-rules,tickets";

#[tokio::test(flavor = "multi_thread")]
async fn g2_g3_feature_waits_for_all_members_then_refuses_old_releases() {
    let mut plan = Plan::new(5).flags(&LONG_TIMEOUTS).flags(&["--bootstrap-expect=3"]);
    for spec in &mut plan.specs()[3..] {
        spec.flags.extend(["--vote=never".to_owned(), DISABLE_FEATURES.to_owned()]);
    }
    let mut cluster = plan.start_without(&["n5"]);
    cluster.quorum_all().await;
    let (client, fixture) = (cluster.agent("n1").client().clone(), ServiceFixture::default());
    let guard = async || client.set_access_mode(v1::AccessMode::Guarded, None).await;
    let services = vec![v1::Service { ticket: "shop".into(), ..fixture.single("db") }];
    let ticket = client.apply_services(v1::ApplyServicesRequest { services, ..<_>::default() }).await.unwrap_err();
    for (error, feature) in [(guard().await.unwrap_err(), "access-rules"), (ticket, "tickets")] {
        assert_eq!(error.reason(), Some(&Reason::ClusterState));
        assert!(error.to_string().contains(&format!("'n4' does not support {feature}")), "{error}");
    }
    assert!(cluster.cli(&["n1"]).stdout(&["upgrade"]).await.contains("not supported by n4"));

    cluster.agent_mut("n4").sigkill();
    cluster.agent_mut("n4").spec_mut().flags.pop();
    cluster.agent_mut("n4").restart();
    cluster.quorum_all().await;
    guard().await.unwrap();
    wait_until("the non-voter knows that the feature is in use", async || {
        let features = cluster.agent("n4").client().programs(Some("n4")).await.unwrap().features;
        features.iter().filter(|entry| entry.in_use).map(|entry| entry.name.as_str()).eq(["access-rules"])
    })
    .await;

    // A new node is refused.
    cluster.agent_mut("n5").restart();
    cluster.agent("n5").wait_for_log(&["the cluster uses access-rules, which n5 does not support"]).await;
    cluster.agent_mut("n5").sigkill();
    // A voter and a non-voter do not start on their data, which stays usable.
    for node in ["n2", "n4"] {
        cluster.agent_mut(node).terminate().await;
        cluster.agent_mut(node).spec_mut().flags.push(DISABLE_FEATURES.into());
        cluster.agent_mut(node).restart();
        assert_eq!(cluster.agent_mut(node).exit().await.code(), Some(2));
        cluster.agent(node).wait_for_log(&["the cluster uses access-rules, which this agent does not support"]).await;
        // A feature that is not in use keeps nobody out.
        *cluster.agent_mut(node).spec_mut().flags.last_mut().unwrap() = "--disable-feature=tickets".into();
        cluster.agent_mut(node).restart();
        cluster.quorum_all().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn g2_restore_refuses_backup_with_unsupported_feature() {
    let source = Plan::new(1).form_quorate().await;
    client(&source).set_access_mode(v1::AccessMode::Guarded, None).await.unwrap();
    let (backup, uid) = (client(&source).backup().await.unwrap(), source.quorum("n1").await.cluster_uid);
    let mut plan = Plan::new(1).flags(&[DISABLE_FEATURES]);
    plan.specs()[0].cluster.clone_from(&source.agent("n1").spec().cluster);
    let target = plan.form_quorate().await;
    let error = client(&target).restore(&backup, Some(&uid), false).await.unwrap_err();
    assert!(error.to_string().contains("does not support access-rules"), "{error}");
}
