//! Tests that a call between sites must pass the rules of both its site and the cluster of clusters.

use quorate::{Client, NameWatchOptions, Reason, v1};
use quorate_tests::{
    Cli,
    sites::{LEVEL, Sites},
};

use crate::access::support::*;

#[tokio::test(flavor = "multi_thread")]
async fn call_must_pass_rules_of_both_levels() {
    let sites = Sites::form(&[("berlin", 2), ("paris", 1)]).await;
    let berlin = sites.site("berlin");
    // This agent forwards calls to the agent that represents the site.
    let agent = berlin.agent(berlin.others(&berlin.primary().await)[0]);
    apply(agent, &(powerless_user() + RULES)).await;
    let parent_options = |endpoint: &str| options(endpoint).at(LEVEL);
    denied(Client::new(parent_options(agent.api())).unwrap().agent().await);

    let rules = "accounts.a = { shows = ['site:berlin/alice'], may = ['see', 'use'] }
        accounts.b = { shows = ['account:bob'], may = ['see', 'use'] }
        spaces.global.owner = 'a'";
    apply_at(agent, LEVEL, rules).await;
    let keys = [new_key(agent, "alice").await, new_key(agent, "bob").await];
    let [alice, bob] = keys.each_ref().map(|key| Client::new(parent_options(agent.api()).key(key)).unwrap());
    let holder = session(&alice).await;
    holder.acquire(claim("global/lock")).await.unwrap();
    denied(bob.lock("global/lock").await);
    let paris = sites.site("paris").agent("n1");
    apply(paris, RULES).await;
    let namesake = Client::new(parent_options(paris.api()).key(new_key(paris, "alice").await)).unwrap();
    assert!(
        denied(namesake.put_value("a", "1").await).contains(&format!("--at {LEVEL} access grant site:paris/alice use"))
    );

    let mut watch = bob.watch_names(NameWatchOptions::new("")).unwrap();
    assert!(!read_until(&mut watch, "filtered: true").await.unwrap().contains("global"));
    root(agent).revoke_access_key(&keys[1][3..15]).await.unwrap();
    assert_fails(read_until(&mut watch, "never").await, Reason::BadKey);
}

#[tokio::test(flavor = "multi_thread")]
async fn service_author_changes_no_ticket_and_hidden_level_fails_check() {
    let sites = Sites::form(&[("berlin", 1), ("paris", 1)]).await;
    let agent = sites.site("berlin").agent("n1");
    apply(agent, "accounts.author.may = ['see', 'define:nobody']").await;
    let (key, folder) = (new_key(agent, "author").await, tempfile::tempdir().unwrap());
    let author = Client::new(options(agent.api()).at(LEVEL).key(&key)).unwrap();
    denied(author.apply_services(v1::ApplyServicesRequest { prune: true, ..<_>::default() }).await);

    let file = folder.path().join("key");
    std::fs::write(&file, key).unwrap();
    let status = Cli::new([agent.api()]).run(&["--key-file", file.to_str().unwrap(), "status", "--check"]).await;
    assert!(status.code == 11 && status.stdout.contains("eu: its state is unknown"), "{status:?}");
}

/// Tests that call as another user.
mod as_root {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a18_gateway_turns_another_user_away() {
        let mut plan = quorate_tests::Plan::new(1).with_quorum();
        let address = plan.make_site("berlin", &[], 1).remove(0);
        let cluster = form(plan).await;
        Cli::new([cluster.agent("n1").socket()]).wait_for_success(&["--at", LEVEL, "quorum"]).await;
        as_nobody(&address, async |client| assert!(client.view().await.is_err())).await;
        cluster.agent("n1").wait_for_log(&["a site is refused", "uid 65534"]).await;
    }
}
