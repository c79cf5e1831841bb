//! Tests of the access modes: the default rights, and from `open` to `enforced` and back.

use std::{collections::BTreeSet, time::Duration};

use quorate::{
    Client, Reason, SessionOptions,
    v1::{self, AccessMode},
};
use quorate_tests::{Cli, Plan, wait_until};

use crate::access::support::*;

const OPEN: &str = "--access-mode=open";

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
    let cluster = form(Plan::new(3).with_quorum().flags(&[OPEN])).await;
    let [n1, n2, n3] = ["n1", "n2", "n3"].map(|name| cluster.agent(name));
    apply(n1, &(powerless_user() + RULES)).await;
    let clients =
        [("alice", client(n1, "alice").await), ("bob", client(n2, "bob").await), ("user", n3.client().clone())];
    assert_eq!(refused_calls(&clients).await, BTreeSet::new());
    let report = root(n1).access_report().await.unwrap().refused.into_iter();
    let reported: BTreeSet<_> = report.map(|calls| (calls.caller.unwrap().account, calls.method)).collect();
    enforce(&root(n1)).await;
    for (_, client) in &clients {
        wait_until("the agent enforces", async || client.caller().await.unwrap().mode() == AccessMode::Enforced).await;
    }
    assert_eq!((refused_calls(&clients).await, reported.len()), (reported.clone(), 9));

    apply(n1, &Cli::new([n1.socket()]).stdout(&["access", "report", "--as-rules"]).await).await;
    let remaining: BTreeSet<_> =
        root(n1).access_report().await.unwrap().refused.into_iter().map(|calls| calls.lacks).collect();
    assert_eq!(remaining, ["read access to secret".to_owned(), "write access to secret".to_owned()].into());
    assert_eq!(refused_calls(&clients).await.len(), 4, "a draft opens no space");
}

#[tokio::test]
async fn a5_nobody_locks_themselves_out() {
    let cluster = form(Plan::new(1).with_quorum().flags(&[OPEN])).await;
    let n1 = cluster.agent("n1");
    let before = root(n1).backup().await.unwrap();
    apply(n1, &(powerless_user() + RULES)).await;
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
async fn a19_no_call_opens_an_agent_that_is_not_configured_so() {
    let cluster = form(Plan::new(1).with_quorum()).await;
    let root = root(cluster.agent("n1"));
    assert!(
        assert_fails(root.set_access_mode(AccessMode::Open, None).await, Reason::ClusterState).contains("access.mode")
    );
    assert_fails(root.set_access_mode(AccessMode::Guarded, None).await, Reason::BadRequest);
    let enforced = root.set_access_mode(AccessMode::Enforced, Some(Duration::from_secs(1))).await.unwrap();
    assert_eq!((enforced.mode(), enforced.trial_end_time), (AccessMode::Enforced, None));
}

#[tokio::test]
async fn a15_a_key_has_only_the_rights_of_its_account() {
    let cluster = form(Plan::new(1).with_quorum()).await;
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

    /// Runs the commands that the refusal of a write names, and then writes.
    #[tokio::test]
    async fn a19_the_command_in_a_refusal_grants_the_right() {
        let cluster = enforced_cluster(1, RULES).await;
        let n1 = cluster.agent("n1");
        for path in ["a", "secret/a"] {
            let (sender, refusal) = std::sync::mpsc::channel();
            as_nobody(n1.api(), async move |client| sender.send(denied(client.put_value(path, "1").await)).unwrap())
                .await;
            let refusal = refusal.recv().unwrap();
            for command in refusal.split("sudo quorate ").skip(1) {
                let words = command.split(' ').take_while(|word| !word.starts_with(['&', '(']));
                Cli::new([n1.socket()]).stdout(&words.collect::<Vec<_>>()).await;
            }
            as_nobody(n1.api(), async move |client| drop(client.put_value(path, "1").await.expect(&refusal))).await;
        }
        Cli::new([n1.socket()]).stdout(&["access", "revoke", "os:nobody", "use"]).await;
        as_nobody(n1.api(), async |client| drop(denied(client.put_value("a", "2").await))).await;
    }
}
