//! Tests that spaces hide and protect their paths, across changes of rules, owners and agents.

use std::{
    fs,
    time::{Duration, Instant},
};

use futures_util::StreamExt;
use prost::Message as _;
use quorate::{
    Attempt, Client, EventWatchOptions, NameWatchOptions, Reason, Safety, SessionOptions, ValueWatchOptions,
    v1::{self, hold_lock_response::Message},
};
use quorate_tests::{Plan, services::millis, wait_until, web::grpc_web};

use crate::access::support::*;

/// Opens a session, and creates a name, a lock, a barrier and values under `prefix`.
async fn populate(client: &Client, prefix: &str) -> quorate::Session {
    let session = client.open_session(SessionOptions::new().label(prefix).ttl(Duration::from_secs(60))).await.unwrap();
    let plan = v1::BarrierPlan { parties: Some(v1::barrier_plan::Parties::Count(1)), ..<_>::default() };
    session.enter_barrier(&format!("{prefix}/barrier"), plan).await.unwrap();
    session.acquire(claim(&format!("{prefix}/lock"))).await.unwrap();
    session.bind(&format!("{prefix}/last"), "").await.unwrap();
    for name in ["first", "last"] {
        client.put_value(&format!("{prefix}/{name}"), "").await.unwrap();
    }
    session
}

#[tokio::test]
async fn a2_no_list_or_watch_reveals_hidden_paths() {
    let cluster = enforced_cluster(4, &format!("{RULES}{}accounts.user.may = ['see']", powerless_user())).await;
    let alice = client(cluster.agent("n1"), "alice").await;
    let holder = populate(&alice, "secret/old").await;
    for name in ["n2", "n4"] {
        let bob = client(cluster.agent(name), "bob").await;
        let mut names = bob.watch_names(NameWatchOptions::new("")).unwrap();
        let mut values = bob.watch_values(ValueWatchOptions::new("")).unwrap();
        let mut events = bob.watch_events(EventWatchOptions::new()).unwrap();
        let mut watch_texts = vec![
            read_until(&mut names, "Snapshot").await,
            read_until(&mut values, "Snapshot").await,
            read_until(&mut events, "Coordination").await,
        ];
        populate(&alice, &format!("secret/{name}")).await.close().await.unwrap();
        let (own_session, last) = (populate(&bob, &format!("visible/{name}")).await, format!("visible/{name}/last"));
        watch_texts.extend([
            read_until(&mut names, &last).await,
            read_until(&mut values, &last).await,
            read_until(&mut events, &last).await,
        ]);
        let page_request = v1::ListValuesRequest { page_size: 1, ..<_>::default() };
        let page_request = &page_request;
        let page = bob.call(Safety::Idempotent, |a: Attempt| async move {
            a.values().list_values(a.request(page_request.clone())).await
        });
        let page = page.await.unwrap();
        assert_eq!(page.values[0].path, "visible/n2/first", "a page does not end at a hidden path");
        let web =
            grpc_web(cluster.agent(name).http(), "quorate.v1.NameService/ListNames", &[("Host", "localhost")], &[])
                .await;
        holder.acquire(claim(&format!("common/{name}"))).await.unwrap();
        let common = bob.lock(&format!("common/{name}")).await.unwrap();
        assert!(!format!("{common:?}").contains("secret"), "the label of a holder: {common:?}");
        let lists = [
            format!("{:?}", bob.names("").await),
            format!("{:?}", bob.values("sec").await),
            format!("{:?}", bob.barriers("").await),
            format!("{:?}", bob.sessions().await),
            format!("{:?} {:?}", bob.session(holder.id()).await, bob.list_history(<_>::default()).await.unwrap()),
            format!("{:?}", v1::ListNamesResponse::decode(&*web.frames[0].1)),
        ];
        for text in watch_texts.into_iter().map(Result::unwrap).chain(lists) {
            assert!(text.contains("filtered: true") && !text.contains("secret"), "{text}");
        }
        assert!(!bob.names("visible/").await.unwrap().header.unwrap().filtered);

        for prefix in ["", "sec", "secret/old/"] {
            let request = || v1::DeleteValuesRequest { prefix: prefix.into(), all: true, ..<_>::default() };
            let delete =
                |attempt: Attempt| async move { attempt.values().delete_values(attempt.request(request())).await };
            denied(bob.call(Safety::Idempotent, delete).await);
        }

        // The answer is the same whether the path is in use or not.
        for path in ["secret/old/lock", "secret/old/barrier", "secret/old/last", "secret/none"] {
            let absent = v1::ValueCondition {
                path: path.into(),
                condition: Some(v1::value_condition::Condition::ModifiedRevision(0)),
            };
            let edits = vec![v1::ValueEdit { path: "a".into(), edit: Some(v1::value_edit::Edit::Delete(true)) }];
            denied(
                bob.change_values(v1::ChangeValuesRequest { conditions: vec![absent], edits, ..<_>::default() }).await,
            );
            denied(bob.value(path).await);
            denied(bob.delete_value(path).await);
            denied(bob.name(path).await);
            denied(bob.names(path).await);
            denied(bob.lock(path).await);
            denied(bob.leader(path).await);
            denied(bob.barrier(path).await);
            denied(read_until(&mut bob.observe_leader(path), "header").await);
            denied(read_until(&mut bob.watch_barrier(path), "header").await);
            denied(own_session.acquire(claim(path)).await);
            denied(own_session.release(path).await);
            denied(own_session.bind(path, "").await);
            denied(own_session.unbind(path).await);
            denied(own_session.campaign(path, "").await);
            denied(own_session.resign(path).await);
            denied(own_session.leave_barrier(path).await);
            denied(own_session.abort_barrier(path, "").await);
        }
    }
}

#[tokio::test]
async fn a2_open_and_resumed_watches_follow_changes_of_the_rules() {
    let cluster = enforced_cluster(1, RULES).await;
    let n1 = cluster.agent("n1");
    let (bob, _holder) = (client(n1, "bob").await, populate(&root(n1), "secret").await);
    let (all_names, all_values) = (NameWatchOptions::new(""), ValueWatchOptions::new(""));
    let (mut names, mut values) =
        (bob.watch_names(all_names.clone()).unwrap(), bob.watch_values(all_values.clone()).unwrap());
    let cursors = (names.next().await.unwrap().unwrap().cursor, values.next().await.unwrap().unwrap().cursor);
    apply(n1, &format!("{RULES}spaces.secret.others = 'see'")).await;
    let texts = [
        read_until(&mut names, "AccessChanged").await,
        read_until(&mut values, "AccessChanged").await,
        read_until(&mut bob.watch_names(all_names.cursor(cursors.0)).unwrap(), "AccessChanged").await,
        read_until(&mut bob.watch_values(all_values.cursor(cursors.1)).unwrap(), "AccessChanged").await,
    ];
    assert!(texts.iter().all(|text| text.as_ref().unwrap().contains("secret/last")), "{texts:?}");
    let mut leader = bob.observe_leader("secret/leader");
    read_until(&mut leader, "NoLeader").await.unwrap();
    apply(n1, RULES).await;
    let later = populate(&root(n1), "secret/later").await;
    later.campaign("secret/leader", "").await.unwrap();
    denied(read_until(&mut leader, "secret").await);
    for text in [read_until(&mut names, "AccessChanged").await, read_until(&mut values, "AccessChanged").await] {
        assert!(!text.unwrap().contains("secret"));
    }
}

#[tokio::test]
async fn a6_agent_frozen_during_rule_change_allows_no_write() {
    let cluster = enforced_cluster(4, RULES).await;
    let (n1, n4) = (cluster.agent("n1"), cluster.agent("n4"));
    let bob = client(n4, "bob").await;
    let session = session(&bob).await;
    n4.sigstop();
    apply(n1, &format!("{RULES}spaces.new.owner = 'alice'")).await;
    let (lock, value, ()) = tokio::join!(session.acquire(claim("new/a")), bob.put_value("new/a", ""), async {
        // Both requests reach the frozen agent meanwhile.
        root(n1).view().await.unwrap();
        n4.sigcont();
    });
    denied(lock);
    denied(value);
}

#[tokio::test]
async fn a6_a_waiter_that_loses_the_space_never_gets_the_lock() {
    let cluster = enforced_cluster(3, RULES).await;
    let (n1, n2) = (cluster.agent("n1"), cluster.agent("n2"));
    let (holder, bob) = (session(&root(n1)).await, session(&client(n2, "bob").await).await);
    let alice = session(&client(n2, "alice").await).await;
    holder.acquire(claim("new/a")).await.unwrap();
    let waiting = async |count| {
        wait_until("the queue", async || root(n1).lock("new/a").await.unwrap().waiting == count).await;
    };
    let waiting_claim = || v1::LockClaim { no_wait: false, ..claim("new/a") };
    let second = async {
        waiting(1).await;
        alice.acquire(waiting_claim()).await
    };
    let first = async { denied(bob.acquire(waiting_claim()).await) };
    let (_, second, ()) = tokio::join!(first, second, async {
        waiting(2).await;
        apply(n1, &format!("{RULES}spaces.new.owner = 'alice'")).await;
        holder.release("new/a").await.unwrap();
    });
    second.unwrap();
}

#[tokio::test]
async fn a6_a_caller_that_loses_its_right_stops_waiting_at_a_barrier() {
    let cluster = enforced_cluster(1, RULES).await;
    let n1 = cluster.agent("n1");
    let bob = session(&client(n1, "bob").await).await;
    let plan = v1::BarrierPlan { parties: Some(v1::barrier_plan::Parties::Count(2)), ..<_>::default() };
    let arrived = async || root(n1).barrier("gate").await.unwrap_or_default().barrier.unwrap_or_default().arrived_count;
    let (entered, ()) = tokio::join!(bob.enter_barrier("gate", plan), async {
        wait_until("bob waits", async || arrived().await == 1).await;
        apply(n1, &format!("{RULES}spaces.gate.owner = 'alice'")).await;
    });
    denied(entered);
    assert_eq!(arrived().await, 0);
}

#[tokio::test]
async fn an_operator_frees_all_reserved_names_only_with_access_to_all_spaces() {
    let cluster = enforced_cluster(1, &format!("{RULES}accounts.carl.may = ['operate']")).await;
    let free = |a: Attempt| async move { a.names().end_reservation(a.request(<_>::default())).await };
    let text = denied(client(cluster.agent("n1"), "carl").await.call(Safety::Idempotent, free).await);
    assert!(text.contains("secret"), "{text}");
}

#[tokio::test]
async fn a7_holder_without_rights_keeps_lock_until_release_or_expiry() {
    let cluster = enforced_cluster(1, RULES).await;
    let n1 = cluster.agent("n1");
    let (bob, next) = (client(n1, "bob").await, session(&root(n1)).await);
    let own_session = session(&bob).await;
    own_session.acquire(claim("db/a")).await.unwrap();
    let hold = |a: Attempt| async move {
        let mut request =
            a.request(v1::HoldLockRequest { claim: Some(claim("db/b")), ttl: millis(4000), ..<_>::default() });
        request.metadata_mut().remove("grpc-timeout");
        a.locks().hold_lock(request).await
    };
    let mut stream = bob.call(Safety::AtMostOnce, hold).await.unwrap();
    stream.message().await.unwrap();

    apply(n1, "accounts.bob.may = []\nspaces.db.owner = 'root'").await;
    denied(own_session.acquire(claim("db/c")).await);
    let _renewed = bob.resume_session(own_session.token()).await.unwrap();
    assert_fails(next.acquire(claim("db/a")).await, Reason::NameHeld);
    own_session.release("db/a").await.unwrap();
    next.acquire(claim("db/a")).await.unwrap();

    let Some(Message::Extended(extended)) = stream.message().await.unwrap().unwrap().message else {
        panic!("the lock is lost")
    };
    let (promised, start) = (Duration::try_from(extended.valid_for.unwrap()).unwrap(), Instant::now());
    apply(n1, "").await;
    wait_until("the session of the removed account runs out", async || next.acquire(claim("db/b")).await.is_ok()).await;
    // The message may have been delayed by part of the interval between two renewals.
    assert!(start.elapsed() > promised / 2, "free after {:?} of {promised:?}", start.elapsed());
}

#[tokio::test]
async fn a8_spaces_survive_restart_damaged_copy_and_restore() {
    let mut cluster = enforced_cluster(4, RULES).await;
    let bob = new_key(cluster.agent("n1"), "bob").await;
    root(cluster.agent("n1")).put_value("secret/a", "1").await.unwrap();
    let (backup, uid) = (root(cluster.agent("n1")).backup().await.unwrap(), cluster.quorum("n1").await.cluster_uid);
    let file = cluster.agent("n4").spec().data.join("access.quorate");
    wait_until("n4 has stored the key", async || {
        String::from_utf8_lossy(&fs::read(&file).unwrap_or_default()).contains(&bob[3..15])
    })
    .await;
    cluster.kill(&["n1", "n2", "n3", "n4"]);
    cluster.agent_mut("n4").restart();
    denied(with_key(cluster.agent("n4"), &bob).value("secret/a").await);

    let newer = Client::new(options(cluster.agent("n4").api()).key("qk.made.meanwhile").rounds(1)).unwrap();
    assert!(matches!(newer.agent().await, Err(quorate::Error::Unavailable { .. })));

    cluster.agent_mut("n4").sigkill();
    fs::write(&file, "damaged").unwrap();
    cluster.agent_mut("n4").restart();
    root(cluster.agent("n4")).agent().await.unwrap();
    let stranger = Client::new(options(cluster.agent("n4").api()).rounds(1)).unwrap();
    assert!(stranger.agent().await.unwrap_err().to_string().contains("access rules"));
    cluster.restart(&["n1", "n2"]);
    denied(with_key(cluster.agent("n4"), &bob).value("secret/a").await);

    let mut plan = Plan::new(1).with_quorum();
    plan.specs()[0].cluster.clone_from(&cluster.agent("n1").spec().cluster);
    let new = form(plan).await;
    root(new.agent("n1")).restore(&backup, Some(&uid), false).await.unwrap();
    root(new.agent("n1")).enable_access_keys(&[&bob[3..15]]).await.unwrap();
    denied(with_key(new.agent("n1"), &bob).value("secret/a").await);
}

#[tokio::test]
async fn a13_an_owner_shares_only_what_is_inside_its_space() {
    let cluster = enforced_cluster(1, RULES).await;
    let (alice, bob) = (client(cluster.agent("n1"), "alice").await, client(cluster.agent("n1"), "bob").await);
    let for_bob = |path: &str| v1::SetSpaceRequest {
        space: Some(v1::Space { path: path.into(), owner: "bob".into(), ..<_>::default() }),
        remove: false,
    };
    denied(bob.set_space(for_bob("secret/bob")).await);
    denied(alice.set_space(for_bob("secrets")).await);
    denied(alice.create_access_key("admin", Duration::from_secs(60)).await);
    alice.set_space(for_bob("secret/bob")).await.unwrap();
    bob.put_value("secret/bob/a", "1").await.unwrap();
    denied(bob.set_space(v1::SetSpaceRequest { remove: true, ..for_bob("secret") }).await);
    for _ in 0..99 {
        alice.set_space(for_bob("secret/bob")).await.unwrap();
    }
    let no_retry =
        Client::new(options(cluster.agent("n1").api()).key(new_key(cluster.agent("n1"), "alice").await).rounds(1));
    let mut refusals = String::new();
    for _ in 0..3 {
        refusals += &format!("{:?}", no_retry.as_ref().unwrap().set_space(for_bob("secret/bob")).await);
    }
    assert!(refusals.contains("changes of spaces per hour"), "{refusals}");
}

/// Tests whose caller is `os:root`.
mod as_root {
    use super::*;

    #[tokio::test]
    async fn a2_only_root_sees_rules_and_credentials_in_the_history() {
        let cluster = enforced_cluster(1, RULES).await;
        let n1 = cluster.agent("n1");
        root(n1).set_setting("voter_grace", "2m").await.unwrap();
        let history =
            async |account| format!("{:?}", client(n1, account).await.list_history(<_>::default()).await.unwrap());
        // No space is hidden from alice.
        let (all, filtered) = (history("admin").await, history("alice").await);
        for word in ["account bob added", "os:root"] {
            assert!(all.contains(word) && !filtered.contains(word), "{word}: {filtered}");
        }
        assert!(filtered.contains("voter_grace") && filtered.contains("filtered: true"), "{filtered}");
    }
}

#[tokio::test]
async fn range_within_hidden_space_is_denied() {
    let cluster = enforced_cluster(1, RULES).await;
    let bob = client(cluster.agent("n1"), "bob").await;
    let range = |start: &str| quorate::ValueRange::all().start(start).end("secret/z");
    denied(bob.count_values(&range("secret/a"), <_>::default()).await);
    bob.count_values(&range("search"), <_>::default()).await.unwrap();
}
