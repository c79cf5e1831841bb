//! Tests that a call between sites must pass the rules of both its site and the cluster of clusters.

use quorate::{Client, NameWatchOptions, Reason, v1};
use quorate_tests::{
    Cli,
    sites::{LEVEL, Sites},
    wait_until,
};

use crate::support::*;

#[tokio::test(flavor = "multi_thread")]
async fn both_levels_decide() {
    let sites = Sites::form(&[("berlin", 2), ("paris", 1)]).await;
    let berlin = sites.site("berlin");
    // This agent forwards calls to the agent that represents the site.
    let agent = berlin.agent(berlin.others(&berlin.holder().await)[0]);
    apply(agent, RULES).await;
    enforce(&root(agent)).await;
    let above = |endpoint: &str| options(endpoint).at(LEVEL);
    denied(Client::new(above(agent.api())).unwrap().view().await);

    let rules = "accounts.a = { shows = ['site:berlin/alice'], may = ['see', 'use'] }
        accounts.b = { shows = ['account:bob'], may = ['see', 'use'] }
        spaces.global.owner = 'a'";
    apply_at(agent, LEVEL, rules).await;
    enforce(&Client::new(above(&agent.socket())).unwrap()).await;
    let keys = [key(agent, "alice").await, key(agent, "bob").await];
    let [alice, bob] = keys.each_ref().map(|key| Client::new(above(agent.api()).key(key)).unwrap());
    let held = session(&alice).await;
    held.acquire(claim("global/lock")).await.unwrap();
    denied(bob.lock("global/lock").await);
    let paris = sites.client("paris");
    wait_until("the other site enforces", async || paris.view().await.is_err()).await;
    denied(paris.put_value("a", "1").await);

    let mut watch = bob.watch_names(NameWatchOptions::new("")).unwrap();
    assert!(!until(&mut watch, "filtered: true").await.unwrap().contains("global"));
    root(agent).revoke_access_key(&keys[1][3..15]).await.unwrap();
    fails(until(&mut watch, "never").await, Reason::BadKey);
}

#[tokio::test(flavor = "multi_thread")]
async fn author_of_services_changes_no_ticket_and_a_hidden_level_fails_the_check() {
    let sites = Sites::form(&[("berlin", 1), ("paris", 1)]).await;
    let agent = sites.site("berlin").agent("n1");
    apply(agent, "accounts.author.may = ['see', 'define:nobody']").await;
    enforce(&root(agent)).await;
    let (key, folder) = (key(agent, "author").await, tempfile::tempdir().unwrap());
    let author = Client::new(options(agent.api()).at(LEVEL).key(&key)).unwrap();
    denied(author.apply_services(v1::ApplyServicesRequest { prune: true, ..<_>::default() }).await);

    enforce(&Client::new(options(&agent.socket()).at(LEVEL)).unwrap()).await;
    let file = folder.path().join("key");
    std::fs::write(&file, key).unwrap();
    let status = Cli::new([agent.api()]).run(&["--key-file", file.to_str().unwrap(), "status", "--check"]).await;
    assert!(status.code == 11 && status.stdout.contains("eu: its state is unknown"), "{status:?}");
}
