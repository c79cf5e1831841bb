//! Tests that a running cluster moves from plain text to TLS, one agent after the other.

use std::time::Duration;

use quorate_tests::{Cluster, Plan, Probe, Spec, services::LONG_TIMEOUTS, tls::Certificates};

use crate::tls::support::{OWN_AUTHORITY, wait_for_expiry};

/// Restarts each agent in each mode. The other two must keep quorum meanwhile.
async fn migrate(modes: &[&str], configure: impl Fn(&mut Spec)) -> Cluster {
    let mut cluster = Plan::new(3).flags(&LONG_TIMEOUTS).form_quorate().await;
    let refusal = cluster.cli(&["n1"]).run(&["node", "invite", "n4"]).await;
    refusal.assert_exit(5, "no CA of its own");
    for mode in modes {
        for name in ["n1", "n2", "n3"] {
            let probe = Probe::with_streams(Duration::from_millis(100), &cluster);
            let agent = cluster.agent_mut(name);
            agent.terminate().await;
            agent.spec_mut().flags.retain(|flag| !flag.starts_with("--peer-tls"));
            agent.spec_mut().flags.push(format!("--peer-tls-mode={mode}"));
            configure(agent.spec_mut());
            agent.restart();
            cluster.quorum_all().await;
            probe.assert_no_gap(&cluster.others(name));
        }
        for agent in cluster.agents() {
            wait_for_expiry(agent, |_| true).await;
        }
    }
    let plain = cluster.add("plain", |spec| spec.flags.clear());
    plain.wait_for_log(&["it speaks TLS, this side speaks plain text"]).await;
    cluster
}

#[tokio::test]
async fn a_cluster_moves_to_certificates_from_files_without_losing_quorum() {
    let certificates = Certificates::new("ours");
    migrate(&["allow", "require"], |spec| certificates.secure_peers(spec)).await;
}

#[tokio::test]
async fn a_cluster_moves_to_its_own_ca_without_losing_quorum() {
    let cluster = migrate(&["prefer", "require"], |spec| spec.flags.push(OWN_AUTHORITY.into())).await;
    let admission = cluster.agent("n1").client().admission().await.unwrap();
    assert_eq!((admission.keys.len(), admission.members_without_key.len()), (3, 0));
}
