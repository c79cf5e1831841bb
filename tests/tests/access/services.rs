//! Tests of the rights to define and control services, and of the rights of services.

use std::{fs, os::unix::fs::MetadataExt};

use prost::Message;
use quorate::{
    Reason,
    v1::{self, service::Kind},
};
use quorate_tests::{MAX_WAIT, Plan, services::ServiceFixture, wait_for, wait_until, web::grpc_web};

use crate::access::support::*;

fn service(fixture: &ServiceFixture, name: &str, user: &str, group: &str) -> v1::Service {
    let mut service =
        fixture.script(name, "echo $(id -un) $(cat $QUORATE_KEY_FILE) $QUORATE_KEY_FILE; exec sleep 1000");
    if let Some(Kind::Program(program)) = &mut service.kind {
        (program.user, program.group) = (user.into(), group.into());
    }
    service
}

#[tokio::test]
async fn a12_a13_define_is_bound_to_user_and_service_has_own_account() {
    let fixture = ServiceFixture::default();
    let rules = "accounts.dev = { may = ['see', 'use', 'define:nobody', 'operate:web'], groups = ['web'] }
        spaces.web = { owner = 'service:web', group = 'web' }
        spaces.db.owner = 'service:db'";
    let cluster = enforced_cluster(1, rules).await;
    let n1 = cluster.agent("n1");
    let (dev, web) = (client(n1, "dev").await, service(&fixture, "web", "nobody", ""));
    define(&root(n1), service(&fixture, "system", "", ""), false).await.unwrap();
    for (name, user, group) in [
        ("web", "", ""),
        ("web", "root", ""),
        ("web", "daemon", ""),
        ("web", "nobody", "root"),
        ("system", "nobody", ""),
        ("db", "nobody", ""),
    ] {
        denied(define(&dev, service(&fixture, name, user, group), false).await);
    }
    let ocf = Kind::Ocf(v1::OcfAgent { agent: "heartbeat:Dummy".into(), ..<_>::default() });
    for kind in [ocf, Kind::Systemd(v1::SystemdUnit { unit: "web.service".into() })] {
        denied(define(&dev, v1::Service { kind: Some(kind), ..web.clone() }, false).await);
    }
    denied(define(&dev, v1::Service { fencing: v1::Fencing::Required.into(), ..web.clone() }, false).await);
    let storage = v1::Service { fencing: v1::Fencing::Required.into(), ..service(&fixture, "storage", "", "") };
    define(&root(n1), storage, false).await.unwrap();
    let dependent = v1::Service { requires: vec!["storage".into()], ..web.clone() };
    assert!(denied(define(&dev, dependent, false).await).contains("operate:storage"));
    denied(define(&dev, web.clone(), true).await);
    // The service of dev could read the key of another service of its user.
    define(&root(n1), service(&fixture, "db", "nobody", ""), false).await.unwrap();
    denied(define(&dev, web.clone(), false).await);
    define(&root(n1), service(&fixture, "db", "daemon", ""), false).await.unwrap();
    define(&dev, web, false).await.unwrap();

    let line = wait_for("the service prints its key", MAX_WAIT, async || {
        let output = dev.service_output(v1::ReadServiceOutputRequest { service: "web".into(), ..<_>::default() }).await;
        let mut lines = output.unwrap_or_default().lines.into_iter();
        lines.find(|line| line.stream() == v1::OutputStream::Stdout).ok_or("nothing")
    });
    let line = line.await.text;
    let ["nobody", key, file] = line.split(' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
    assert_eq!(fs::metadata(file).unwrap().mode() & 0o777, 0o400);
    let web_client = with_key(n1, key);
    web_client.put_value("web/a", "1").await.unwrap();
    assert!(denied(web_client.put_value("db/a", "1").await).contains("service:web"));
    web_client.put_value("services/web/a", "1").await.unwrap();
    root(n1).put_value("common", "1").await.unwrap();
    assert!(denied(web_client.value("common").await).contains("grant service:web see use"));
    let on_socket = quorate::Client::new(options(&n1.socket()).key(key)).unwrap();
    denied(on_socket.value("common").await);
    assert!(!format!("{:?}", web_client.values("").await.unwrap()).contains("common"));
    denied(web_client.service_output(v1::ReadServiceOutputRequest { service: "db".into(), ..<_>::default() }).await);

    let grant = quorate_tests::Cli::new([n1.socket()]).run(&["access", "grant", "service:web", "operate"]).await;
    grant.assert_exit(2, "add the rights see and use");
    denied(dev.stop_service("system").await);
    denied(dev.drain_node("n1", "").await);
    denied(dev.maintain(<_>::default()).await);
    dev.stop_service("web").await.unwrap();
    wait_until("the key ends with the service", async || {
        web_client.caller().await.unwrap().caller.unwrap().account != "service:web"
    })
    .await;
}

#[tokio::test]
async fn a15_environment_is_redacted_for_all_but_authors() {
    let fixture = ServiceFixture::default();
    let cluster = enforced_cluster(1, "accounts.dev.may = ['see', 'use', 'define:nobody']").await;
    let n1 = cluster.agent("n1");
    let (root, dev) = (root(n1), client(n1, "dev").await);
    for (name, user) in [("db", "daemon"), ("web", "nobody")] {
        let mut service = service(&fixture, name, user, "");
        if let Some(Kind::Program(program)) = &mut service.kind {
            program.environment.insert("PASSWORD".into(), format!("password-of-{name}"));
        }
        define(&root, service, false).await.unwrap();
    }
    let listed = dev.services().await.unwrap().services;
    let text = format!("{listed:?}");
    assert!(text.contains("password-of-web") && !text.contains("password-of-db"), "{text}");

    let db = listed[0].service.clone().unwrap();
    let changed = v1::Service { description: "changed".into(), ..db.clone() };
    assert!(
        assert_fails(define(&root, changed, false).await, Reason::ServiceInvalid).contains("hidden by access rules")
    );
    define(&dev, db, true).await.unwrap();
    let text = format!("{:?}", root.services().await.unwrap().services);
    assert!(text.contains("password-of-db") && !text.contains("password-of-web"), "{text}");
}

#[tokio::test]
async fn a15_definition_needs_operate_on_each_service_it_affects() {
    let rules = "accounts.keeper.may = ['see', 'operate:own']\n\
                 accounts.team.may = ['see', 'use', 'define:nobody']\n\
                 accounts.trusted.may = ['see', 'use', 'define:nobody', 'operate:db']";
    let (cluster, fixture) = (enforced_cluster(1, rules).await, ServiceFixture::default());
    let (n1, db) = (cluster.agent("n1"), || vec!["db".to_owned()]);
    define(&root(n1), v1::Service { ticket: "shop".into(), ..fixture.single("db") }, false).await.unwrap();
    let accept_risks = vec![v1::Risk::RunsTwice.into(), v1::Risk::FallingTokens.into()];
    let own = v1::Service { accept_risks, ..service(&fixture, "own", "nobody", "") };
    let placed = |placement| v1::Service { placement: Some(placement), ..own.clone() };
    let (team, trusted) = (client(n1, "team").await, client(n1, "trusted").await);
    for service in [
        v1::Service { requires: db(), ..own.clone() },
        v1::Service { after: db(), ..own.clone() },
        v1::Service { ticket: "shop".into(), ..own.clone() },
        placed(v1::Placement { with: "db".into(), ..<_>::default() }),
        placed(v1::Placement { apart: db(), ..<_>::default() }),
    ] {
        assert!(denied(define(&team, service.clone(), false).await).contains("operate:db"));
        define(&trusted, service, false).await.unwrap();
    }
    define(&root(n1), placed(v1::Placement { with: "db".into(), ..<_>::default() }), false).await.unwrap();
    let file = key_file(n1, "keeper").await;
    let maintain = ["--key-file", &file, "maintenance", "on", "--service=own", "--reason=test"];
    let output = cluster.cli(&["n1"]).run(&maintain).await;
    assert!(output.stderr.contains("operate:db"), "{output:?}");
    define(&team, own, false).await.unwrap();
    let dependent = v1::Service { requires: vec!["own".into()], ..service(&fixture, "second", "nobody", "") };
    define(&team, dependent, false).await.unwrap();
}

#[tokio::test]
async fn a15_participant_needs_operate_to_make_recovery_wait() {
    let cluster = enforced_cluster(1, "accounts.app.may = ['use']\naccounts.ops.may = ['use', 'operate']").await;
    let n1 = cluster.agent("n1");
    let status = async |account, late: v1::LatePolicy, seconds| {
        let deadline = Some(prost_types::Duration { seconds, nanos: 0 });
        let participant = v1::Participant { name: "app".into(), late: late.into(), deadline, ..<_>::default() };
        let message = Some(v1::participate_request::Message::Participant(participant));
        let headers = [("Host", "localhost"), ("Authorization", &format!("Bearer {}", new_key(n1, account).await))];
        let request = v1::ParticipateRequest { message }.encode_to_vec();
        grpc_web(n1.api(), "quorate.v1.RecoveryService/Participate", &headers, &request).await.status()
    };
    let denied = Some(tonic::Code::PermissionDenied as u32);
    assert_eq!(status("app", v1::LatePolicy::Wait, 1).await, denied);
    assert_eq!(status("app", v1::LatePolicy::Isolate, 31).await, denied);
    assert_eq!(status("app", v1::LatePolicy::Isolate, 30).await, Some(0));
    assert_eq!(status("ops", v1::LatePolicy::Wait, 3600).await, Some(0));
}

#[tokio::test]
async fn a12_node_setting_restricts_service_users() {
    let fixture = ServiceFixture::default();
    let cluster = form(Plan::new(1).with_quorum().flags(&["--service-user=nobody"])).await;
    let root = root(cluster.agent("n1"));
    define(&root, fixture.single("system"), false).await.unwrap();
    define(&root, service(&fixture, "web", "nobody", ""), false).await.unwrap();
    wait_for("only web runs", MAX_WAIT, async || {
        let text = format!("{:?}", root.recovery().await);
        if text.contains("access.service_users") && text.contains("state: Ready") { Ok(()) } else { Err(text) }
    })
    .await;
    assert_eq!(fixture.lines(), [""; 0]);
}

#[tokio::test]
async fn web_page_needs_rights_for_changes_even_in_open_mode() {
    let cluster = form(Plan::new(1).with_quorum()).await;
    let n1 = cluster.agent("n1");
    apply(n1, RULES).await;
    let action =
        Some(v1::control_service_request::Action::Drain(v1::DrainNode { node_name: "n1".into(), ..<_>::default() }));
    let drain = v1::ControlServiceRequest { action }.encode_to_vec();
    for (key, status) in
        [("x".to_owned(), 16), ("qs.x".to_owned(), 7), (new_key(n1, "bob").await, 7), (new_key(n1, "admin").await, 0)]
    {
        let headers = [("Host", "localhost"), ("Authorization", &format!("Bearer {key}"))];
        let response = grpc_web(n1.http(), "quorate.v1.RecoveryService/ControlService", &headers, &drain).await;
        assert_eq!(response.status(), Some(status));
    }
}
