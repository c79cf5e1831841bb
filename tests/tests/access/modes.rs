//! Tests of the access modes: from `open` to `enforced`, and back.

use std::{collections::BTreeSet, time::Duration};

use prost::Message;
use quorate::{
    Client, Reason, SessionOptions,
    v1::{self, AccessMode},
};
use quorate_tests::{Cli, Plan, wait_until, web::grpc_web};

use crate::access::support::*;

#[tokio::test]
async fn a1_a_caller_without_rights_is_refused_by_every_method() {
    let cluster = enforced_cluster(1, "").await;
    let schema = prost_types::FileDescriptorSet::decode(quorate_proto::FILE_DESCRIPTOR_SET).unwrap();
    let mut allowed = BTreeSet::new();
    for service in schema.file.iter().filter(|file| file.package() == "quorate.v1").flat_map(|file| &file.service) {
        // WatchQuorum is allowed, and never ends.
        for method in service.method.iter().map(|method| method.name()).filter(|name| *name != "WatchQuorum") {
            let path = format!("quorate.v1.{}/{method}", service.name());
            let response = grpc_web(cluster.agent("n1").api(), &path, &[("Host", "localhost")], &[]).await;
            if response.status() != Some(tonic::Code::PermissionDenied as u32) {
                allowed.insert(method);
            }
        }
    }
    let need_a_session = ["CloseSession", "KeepAlive", "LeaveBarrier", "ReleaseLock", "Resign", "UnbindName"];
    assert_eq!(
        allowed,
        need_a_session.into_iter().chain(["GetCaller", "GetQuorum", "RenewCertificate", "StreamCalls"]).collect()
    );
}

/// The SDK sends these calls on one stream, as long as none fails.
#[tokio::test]
async fn a1_each_call_on_open_stream_is_checked_by_current_rules() {
    let cluster = enforced_cluster(1, RULES).await;
    let agent = cluster.agent("n1");
    let secret = new_key(agent, "bob").await;
    let bob = with_key(agent, &secret);
    let holder = session(&bob).await;
    holder.acquire(claim("a")).await.unwrap();
    apply(agent, &RULES.replace(r#"bob.may = ["see", "use"]"#, r#"bob.may = ["see"]"#)).await;
    denied(bob.put_value("a", "1").await);
    denied(bob.delete_value("a").await);
    denied(bob.change_values(<_>::default()).await);
    denied(holder.acquire(claim("b")).await);
    denied(holder.bind("b", "").await);
    denied(holder.enter_barrier("b", <_>::default()).await);
    holder.release("a").await.unwrap();
    root(agent).revoke_access_key(&secret[3..15]).await.unwrap();
    assert_fails(holder.release("a").await, Reason::BadKey);
}

/// Makes calls of several kinds. Returns the account and the method of each refused one.
async fn refused_calls(clients: &[(&str, Client)]) -> BTreeSet<(String, String)> {
    let mut all = BTreeSet::new();
    for (account, client) in clients {
        let calls = [
            ("MembershipService/GetView", client.view().await.map(drop)),
            ("QuorumService/GetQuorum", client.quorum().await.map(drop)),
            ("SessionService/OpenSession", client.open_session(SessionOptions::new()).await.map(drop)),
            ("ValueService/PutValue", client.put_value("secret/a", "1").await.map(drop)),
            ("ValueService/GetValue", client.value("secrets").await.map(drop)),
            ("NameService/ListNames", client.names("secret/").await.map(drop)),
            ("AdminService/SetSetting", client.set_setting("voter_grace", "2m").await.map(drop)),
        ];
        for (method, result) in calls.into_iter().filter(|(_, result)| result.is_err()) {
            denied(result);
            all.insert(((*account).to_owned(), method.to_owned()));
        }
    }
    all
}

#[tokio::test]
async fn a3_a4_open_mode_allows_and_reports_what_enforced_refuses() {
    let cluster = form(Plan::new(3).with_quorum()).await;
    let [n1, n2, n3] = ["n1", "n2", "n3"].map(|name| cluster.agent(name));
    apply(n1, RULES).await;
    let clients =
        [("alice", client(n1, "alice").await), ("bob", client(n2, "bob").await), ("anonymous", n3.client().clone())];
    assert_eq!(refused_calls(&clients).await, BTreeSet::new());
    let report = root(n1).access_report().await.unwrap().refused.into_iter();
    let reported: BTreeSet<_> = report.map(|calls| (calls.caller.unwrap().account, calls.method)).collect();
    enforce(&root(n1)).await;
    for (_, client) in &clients {
        wait_until("the agent enforces", async || client.caller().await.unwrap().mode() == AccessMode::Enforced).await;
    }
    assert_eq!((refused_calls(&clients).await, reported.len()), (reported.clone(), 10));

    apply(n1, &Cli::new([n1.socket()]).stdout(&["access", "report", "--as-rules"]).await).await;
    let remaining: BTreeSet<_> =
        root(n1).access_report().await.unwrap().refused.into_iter().map(|calls| calls.lacks).collect();
    assert_eq!(remaining, ["read access to secret".to_owned(), "write access to secret".to_owned()].into());
    assert_eq!(refused_calls(&clients).await.len(), 4, "a draft opens no space");
}

#[tokio::test]
async fn a5_nobody_locks_themselves_out() {
    let cluster = form(Plan::new(1).with_quorum()).await;
    let n1 = cluster.agent("n1");
    let before = root(n1).backup().await.unwrap();
    apply(n1, RULES).await;
    assert_fails(n1.client().set_access_mode(AccessMode::Enforced, None).await, Reason::ClusterState);
    let admin = client(n1, "admin").await;
    enforce(&admin).await;
    let empty_rules = v1::ApplyAccessRulesRequest { rules: Some(<_>::default()), ..<_>::default() };
    assert_fails(admin.apply_access_rules(empty_rules.clone()).await, Reason::ClusterState);
    admin.restore(&before, None, false).await.unwrap();
    let own_key = admin.access().await.unwrap().keys.remove(0);
    assert_fails(admin.revoke_access_key(&own_key.key_id).await, Reason::ClusterState);
    let stale = v1::ApplyAccessRulesRequest { expected_revision: Some(0), ..empty_rules.clone() };
    assert_fails(root(n1).apply_access_rules(stale).await, Reason::Conflict);
    root(n1).apply_access_rules(empty_rules).await.unwrap();
    root(n1).set_access_mode(AccessMode::Open, None).await.unwrap();
}

#[tokio::test]
async fn a_trial_ends_although_the_leader_that_started_it_is_gone() {
    let mut cluster = form(Plan::new(3).with_quorum()).await;
    let leader = cluster.primary().await;
    root(cluster.agent(&leader)).set_access_mode(AccessMode::Enforced, Some(Duration::from_secs(2))).await.unwrap();
    cluster.agent_mut(&leader).sigkill();
    let other = root(cluster.agent(cluster.others(&leader)[0]));
    wait_until("the trial ends", async || {
        other.access().await.is_ok_and(|now| (now.revision, now.mode()) == (2, AccessMode::Open))
    })
    .await;
    assert_fails(other.confirm_access_mode().await, Reason::ClusterState);
}

#[tokio::test]
async fn a15_guarded_mode_limits_key_to_rights_of_its_account() {
    let cluster = form(Plan::new(1).with_quorum().flags(&["--access-mode=guarded"])).await;
    let n1 = cluster.agent("n1");
    apply(n1, &format!("{RULES}accounts.monitor.may = ['see']")).await;
    client(n1, "alice").await.put_value("secret/a", "1").await.unwrap();
    let monitor = client(n1, "monitor").await;
    monitor.view().await.unwrap();
    denied(monitor.backup().await);
    denied(monitor.apply_services(<_>::default()).await);
    denied(monitor.create_access_key("admin", Duration::from_secs(60)).await);
    denied(monitor.drain_node("n1", "test").await);
    denied(monitor.put_value("a", "1").await);
    assert!(!format!("{:?}", monitor.values("").await.unwrap()).contains("secret/a"));
    client(n1, "admin").await.backup().await.unwrap();
}

/// Tests that call as another user.
mod as_root {
    use super::*;

    #[tokio::test]
    async fn guarded_checks_only_calls_that_need_root_or_define() {
        let cluster = form(Plan::new(1).with_quorum().flags(&["--access-mode=guarded"])).await;
        let n1 = cluster.agent("n1");
        n1.client().set_access_mode(AccessMode::Open, None).await.unwrap();
        with_key(n1, "the-token-of-a-proxy").backup().await.unwrap();
        as_nobody(n1.api(), async |client| {
            assert_eq!(refused_calls(&[("", client.clone())]).await, BTreeSet::new());
            denied(client.backup().await);
            assert!(denied(client.apply_services(<_>::default()).await).contains("at that member's own agent"));
            denied(client.values("_quorate/").await);
        })
        .await;
    }
}
