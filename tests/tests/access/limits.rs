//! Tests that one account cannot exhaust the cluster.

use quorate::{Attempt, Client, Error, Reason::LimitReached, Safety, SessionOptions, v1};
use quorate_tests::{Cli, wait_until};

use crate::access::support::*;

async fn watch(client: &Client) -> Result<tonic::Streaming<v1::WatchNamesResponse>, Error> {
    client
        .call(Safety::AtMostOnce, |attempt: Attempt| async move {
            attempt.names().watch_names(attempt.request(v1::WatchNamesRequest::default())).await
        })
        .await
}

#[tokio::test]
async fn limits_count_for_one_account_at_all_agents() {
    let limits = "accounts.bob.limits = { sessions = 2, names = 2, values = 1, value_bytes = 10, watches = 1 }";
    let cluster = enforced_cluster(3, &format!("{RULES}{limits}")).await;
    let (n1, n2) = (cluster.agent("n1"), cluster.agent("n2"));
    let (bob_n1, bob_n2, alice) = (client(n1, "bob").await, client(n2, "bob").await, client(n1, "alice").await);
    let (first, second) = (session(&bob_n1).await, session(&bob_n2).await);
    assert_fails(bob_n1.open_session(SessionOptions::new()).await, LimitReached);
    first.bind("a", "").await.unwrap();
    second.acquire(claim("b")).await.unwrap();
    assert!(assert_fails(second.bind("c", "").await, LimitReached).contains("one account (at most 2)"));
    first.close().await.unwrap();
    second.bind("c", "").await.unwrap();
    second.release("b").await.unwrap();
    session(&bob_n1).await.bind("d", "").await.unwrap();

    bob_n1.put_value("a", "1").await.unwrap();
    assert_fails(bob_n2.put_value("b", "1").await, LimitReached);
    assert_fails(bob_n2.put_value("a", "0123456789").await, LimitReached);
    bob_n2.delete_value("a").await.unwrap();
    bob_n2.put_value("b", "1").await.unwrap();

    let open = watch(&bob_n1).await.unwrap();
    assert_fails(watch(&bob_n1).await, LimitReached);
    watch(&alice).await.unwrap();
    drop(open);
    wait_until("the place is free", async || watch(&bob_n1).await.is_ok()).await;

    apply(n2, &format!("{RULES}accounts.bob.limits.requests_per_second = 1")).await;
    wait_until("the rate is exceeded", async || {
        bob_n2.view().await.is_err_and(|error| error.reason() == Some(&LimitReached))
    })
    .await;
    second.unbind("c").await.unwrap();
    bob_n2.quorum().await.unwrap();
    alice.put_value("c", "1").await.unwrap();
}

#[tokio::test]
async fn commands_of_several_calls_finish_at_the_lowest_rate() {
    let cluster = enforced_cluster(1, &format!("{RULES}accounts.bob.limits.requests_per_second = 1")).await;
    let agent = cluster.agent("n1");
    let file = key_file(agent, "bob").await;
    let export = agent.spec().log.with_extension("export").display().to_string();
    for path in ["a", "b", "c", "d"] {
        root(agent).put_value(path, vec![b'x'; 1_000_000]).await.unwrap();
    }
    let cli = Cli::new([agent.api()]);
    let run = async |args: &[&str]| cli.stdout(&[&["--key-file", &file, "--timeout=50s"], args].concat()).await;
    assert!(run(&["value", "export", "", "-f", &export, "--allow-incomplete"]).await.starts_with("4 values"));
    assert_eq!(run(&["value", "import", &export]).await, "4 values imported\n");
    let job = ["once", "job", "--every=100years", "--retry", "--", "echo", "ran"];
    assert_eq!(futures_util::future::join_all([run(&job), run(&job)]).await.concat(), "ran\n");
}

#[tokio::test]
async fn d6_rate_limit_refuses_no_renewal() {
    let cluster = enforced_cluster(1, &format!("{RULES}accounts.bob.limits.requests_per_second = 1")).await;
    let bob = client(cluster.agent("n1"), "bob").await;
    let lease = bob.grant_lease(quorate_tests::MAX_WAIT).await.unwrap().lease.unwrap();
    for _ in 0..10 {
        bob.renew_lease(lease.id).await.unwrap();
    }
}

#[tokio::test]
async fn job_that_lacks_a_right_claims_no_period() {
    let cluster = enforced_cluster(1, &format!("{RULES}accounts.cron.may = ['use']")).await;
    let agent = cluster.agent("n1");
    let file = key_file(agent, "cron").await;
    let job = ["--key-file", &file, "once", "job", "--every=1h", "--retry", "--", "true"];
    assert_eq!(Cli::new([agent.api()]).run(&job).await.code, 12);
    assert_eq!(root(agent).value("once/job").await.unwrap(), None);
}

#[tokio::test]
async fn a15_space_owner_cannot_exhaust_limits_or_claim_services() {
    let cluster = enforced_cluster(1, &format!("{RULES}accounts.alice.limits.names = 2")).await;
    let n1 = cluster.agent("n1");
    let file = key_file(n1, "alice").await;
    let cli = Cli::new([n1.api()]);
    let run = async |args: &[&str]| cli.run(&[&["--key-file", file.as_str()], args].concat()).await;
    let latch = run(&["barrier", "enter", "secret/latch", "--count=1", "--stays-open"]).await;
    assert!(latch.stderr.contains("new barriers that stay open"), "{latch:?}");
    let transfer = run(&["access", "space", "set", "secret/gift", "--owner=service:web"]).await;
    assert!(transfer.stderr.contains("operate:web"), "{transfer:?}");
    let long = format!("secret/{}", vec!["x".repeat(120); 8].join("/"));
    for number in 0.. {
        let output = run(&["access", "space", "set", &format!("{long}{number}"), "--owner=alice"]).await;
        if output.code != 0 {
            assert!(number > 50 && output.stderr.contains("bytes of the spaces inside one space"), "{output:?}");
            break;
        }
    }
}
