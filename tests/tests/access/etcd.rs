//! The access rules at the etcd listener.

use quorate_proto::etcd::etcdserverpb::{self as pb, auth_client::AuthClient};
use quorate_tests::{
    Plan,
    etcd::{Etcd, under, with_listeners},
    wait_until,
};
use tonic::Status;

use crate::access::support::*;

#[track_caller]
fn assert_error<T: std::fmt::Debug>(result: Result<T, Status>, text: &str) {
    assert_eq!(result.unwrap_err().message(), format!("etcdserver: {text}"));
}

#[tokio::test]
async fn a2_a15_keys_leases_and_watches_follow_the_rules() {
    let cluster = form(with_listeners(Plan::new(1).with_quorum().flags(&["--access-mode=open"]))).await;
    let (agent, anonymous) = (cluster.agent("n1"), Etcd::at(cluster.agent("n1")));
    let authenticate = async |password: &str| {
        let request = pb::AuthenticateRequest { name: "any".into(), password: password.into() };
        AuthClient::new(anonymous.channel.clone())
            .authenticate(request)
            .await
            .map(|response| response.into_inner().token)
    };
    assert_error(authenticate("old password").await, "authentication is not enabled");
    let old_lease = anonymous.grant(3600).await.unwrap();
    anonymous.put("/secret/old", b"", old_lease).await.unwrap();
    let rules = format!("{RULES}accounts.writer.may = [\"use\"]\nspaces.\"etcd/secret\".owner = \"alice\"\n");
    let rules = powerless_user() + &rules;
    apply(agent, &rules).await;
    enforce(&root(agent)).await;
    assert_error(authenticate("old password").await, "authentication failed, invalid user ID or password");
    assert_error(anonymous.put("/a", b"", 0).await, "permission denied");
    assert_error(anonymous.clone().with("token", "qk.1.2").put("/a", b"", 0).await, "invalid auth token");
    let alice = anonymous.clone().with("token", &authenticate(&new_key(agent, "alice").await).await.unwrap());
    let bob = anonymous.clone().with("authorization", &new_key(agent, "bob").await);

    let lease = alice.grant(3600).await.unwrap();
    alice.put("/secret/a", b"1", lease).await.unwrap();
    for key in ["/secret/a", "secret/a", "/secret", "/secret/\0"] {
        assert_error(bob.put(key, b"", 0).await, "permission denied");
    }
    for prefix in ["/", "/secret/", "/secret/a/"] {
        assert_error(bob.range(under(prefix)).await, "permission denied");
        assert!(bob.watch(prefix, 1).await.unwrap().1.cancel_reason.ends_with("permission denied"));
    }
    let compare = vec![pb::Compare { key: "/secret/a".into(), ..<_>::default() }];
    assert_error(bob.kv().txn(bob.request(pb::TxnRequest { compare, ..<_>::default() })).await, "permission denied");
    assert_error(
        bob.kv().compact(bob.request(pb::CompactionRequest { revision: 2, physical: false })).await,
        "permission denied",
    );
    assert_error(
        bob.leases().lease_revoke(bob.request(pb::LeaseRevokeRequest { id: lease })).await,
        "requested lease not found",
    );
    let keys = bob.leases().lease_time_to_live(bob.request(pb::LeaseTimeToLiveRequest { id: lease, keys: true })).await;
    assert_eq!(keys.unwrap().into_inner().ttl, -1);

    assert_error(
        bob.leases().lease_revoke(bob.request(pb::LeaseRevokeRequest { id: old_lease })).await,
        "permission denied",
    );
    let writer = anonymous.clone().with("token", &new_key(agent, "writer").await);
    writer.put("/a", b"", 0).await.unwrap();
    let swap = pb::PutRequest { key: "/a".into(), prev_kv: true, ..<_>::default() };
    assert_error(writer.kv().put(writer.request(swap)).await, "permission denied");
    let why =
        quorate_tests::Cli::new([agent.socket()]).run(&["access", "why", "bob", "etcd/Put", "etcd/secret/a"]).await;
    assert!(why.stdout.contains("etcd/Put needs write access to etcd/secret/a, which bob lacks"), "{why:?}");

    let (mut watch, _) = bob.watch("/secrets/", 0).await.unwrap();
    let revision = alice.put("/secrets/a", b"", 0).await.unwrap();
    assert_eq!(watch.revisions(1).await, [revision]);
    apply(agent, &format!("{rules}spaces.\"etcd/secrets\".owner = \"alice\"\n")).await;
    alice.put("/secrets/a", b"hidden", 0).await.unwrap();
    let end = watch.next().await.unwrap();
    assert!(end.canceled && end.events.is_empty(), "{end:?}");
}

#[tokio::test]
async fn d6_rate_limit_spares_the_calls_that_release() {
    let cluster = form(with_listeners(Plan::new(1).with_quorum())).await;
    let agent = cluster.agent("n1");
    apply(agent, &format!("{RULES}accounts.bob.limits.requests_per_second = 1")).await;
    enforce(&root(agent)).await;
    let bob = Etcd::at(agent).with("token", &new_key(agent, "bob").await);
    let is_limited = async |path| {
        let token = bob.request(()).metadata().get("token").unwrap().to_str().unwrap().to_owned();
        bob.post(path, &format!("authorization: {token}\r\n"), "{}").await.contains("too many requests")
    };
    for release in ["/v3/lock/unlock", "/v3/election/resign", "/v3/lease/revoke"] {
        wait_until("the limit", async || is_limited("/v3/kv/put").await).await;
        assert!(!is_limited(release).await, "{release}");
    }
}
