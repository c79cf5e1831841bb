//! Tests of the audit history: it records each account's actions and refusals.

use quorate::{EventWatchOptions, v1};
use quorate_tests::{Cli, wait_until, web::http};

use crate::access::support::*;

/// Tests whose caller is `os:root`.
mod as_root {
    use super::*;

    #[tokio::test]
    async fn a14_changes_name_caller_and_survive_flood_of_refusals() {
        let mut cluster = enforced_cluster(1, RULES).await;
        let n1 = cluster.agent("n1");
        let (secret, bob, cli) = (new_key(n1, "admin").await, client(n1, "bob").await, Cli::new([n1.socket()]));
        let admin = with_key(n1, &secret);
        admin.set_setting("voter_grace", "2m").await.unwrap();
        admin.end_session(session(&bob).await.id(), true).await.unwrap();
        let changes = async || cli.stdout(&["history", "--kind=setting", "--kind=action"]).await;
        wait_until("the end of the session is recorded", async || changes().await.contains(" ended\n")).await;
        let before = changes().await;
        let by_admin = format!("by admin (key:{}) from 127.0.0.1 at n1", &secret[3..15]);
        assert_eq!(before.matches(&by_admin).count(), 2, "{before}");
        assert!(before.contains("others nothing\n    by root (os:root) from socket at n1"), "{before}");

        let refusals = EventWatchOptions::new().kinds([v1::EventKind::Refusal]);
        let mut events = admin.watch_events(refusals.clone()).unwrap();
        read_until(&mut events, "Snapshot").await.unwrap();
        for number in 0..500 {
            denied(bob.value(&format!("secret/{number}")).await);
        }
        read_until(&mut events, "ValueService/GetValue without read access to secret").await.unwrap();
        n1.wait_for_log(&["access denied", "bob"]).await;
        let metrics = http(n1.http(), "GET /metrics", &[("Host", "localhost")]).await;
        assert!(metrics.contains(r#"quorate_access_decisions_total{right="see",result="refused"} 500"#), "{metrics}");
        denied(read_until(&mut bob.watch_events(refusals).unwrap(), "Snapshot").await);
        let request = v1::ListHistoryRequest { kinds: vec![v1::HistoryKind::Refusal.into()], ..<_>::default() };
        denied(bob.list_history(request).await);
        let refusal_history = async || cli.json_lines(&["history", "--kind=refusal"]).await;
        wait_until("the refusal is recorded", async || !refusal_history().await.is_empty()).await;

        cluster.kill_and_restart(&["n1"]);
        admin.put_value("up", "").await.unwrap();
        let refusal_history = refusal_history().await;
        assert!(refusal_history.len() < 5 && refusal_history[0]["caller"]["account"] == "bob", "{refusal_history:?}");
        let after = changes().await;
        assert!(after.starts_with(&before), "{after}");
    }
}
