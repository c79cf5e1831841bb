//! Tests of services that report their own readiness.

use std::{fs, os::unix::fs::PermissionsExt, path::Path};

use quorate::v1::{self, check, readiness, service::Kind};
use quorate_tests::{LIMIT, Plan, services::*, wait_for};

use super::{command_check, ready_at, remove_services};

/// Only its owner can access the data folder, but the service can still reach the socket.
#[tokio::test]
async fn a_service_of_another_user_says_that_it_is_ready() {
    let stage = Stage::default();
    let mut plan = Plan::new(1);
    for spec in plan.specs().iter() {
        for above in spec.data.ancestors().skip(1).take_while(|folder| *folder != std::env::temp_dir()) {
            fs::set_permissions(above, fs::Permissions::from_mode(0o711)).unwrap();
        }
    }
    let cluster = plan.form_quorate().await;
    let tell = r#"import os, socket, time
socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"READY=1", os.environ["NOTIFY_SOCKET"])
time.sleep(100000)"#;
    let mut told = stage.script("told", "");
    if let Some(Kind::Program(program)) = &mut told.kind {
        program.command = ["/usr/bin/python3", "-S", "-c", tell].map(str::to_owned).into();
        program.user = "nobody".to_owned();
    }
    told.readiness = Some(v1::Readiness { kind: Some(readiness::Kind::Notify(<_>::default())), ..<_>::default() });
    apply(cluster.agent("n1"), vec![told]).await.unwrap();
    cluster.recovered(&["n1"], ready_at("told", "n1")).await;
    let data = &cluster.agent("n1").spec().data;
    assert_eq!(fs::metadata(data).unwrap().permissions().mode() & 0o777, 0o711);
    assert_eq!(fs::metadata(data.join("services/told.0/unit.json")).unwrap().permissions().mode() & 0o777, 0o600);
    apply(cluster.agent("n1"), Vec::new()).await.unwrap();
}

/// A check command must not have more rights than its service.
#[tokio::test]
async fn the_commands_that_look_at_a_service_run_as_its_user() {
    let stage = Stage::default();
    let seen = stage.file("seen");
    fs::write(&seen, "").unwrap();
    fs::set_permissions(&seen, fs::Permissions::from_mode(0o666)).unwrap();
    fs::set_permissions(Path::new(&seen).parent().unwrap(), fs::Permissions::from_mode(0o711)).unwrap();
    let cluster = Plan::new(1).form_quorate().await;
    let check = |what: &str| command_check(&format!("echo {what} $(id -un) $ROLE >> {seen}"));
    let mut service = stage.script("own", "exec sleep 100000");
    if let Some(Kind::Program(program)) = &mut service.kind {
        program.user = "nobody".to_owned();
        program.environment.insert("ROLE".to_owned(), "store".to_owned());
    }
    let ready = Some(readiness::Kind::Check(check("readiness")));
    service.readiness = Some(v1::Readiness { kind: ready, interval: millis(100) });
    service.health = Some(v1::HealthCheck { check: Some(check("health")), interval: millis(100), failures: 1 });
    apply(cluster.agent("n1"), vec![service]).await.unwrap();
    wait_for("both checks", LIMIT, async || {
        let lines = fs::read_to_string(&seen).unwrap();
        let has = |line: &str| lines.lines().any(|one| one == line);
        if has("readiness nobody store") && has("health nobody store") { Ok(()) } else { Err(lines) }
    })
    .await;
    remove_services(&stage, &cluster).await;
}

/// Tests that run a service as another user.
mod as_root {
    use super::*;

    /// A service that can never be ready is refused where it is defined, or reports the reason.
    #[tokio::test]
    async fn what_cannot_be_ready_is_told() {
        let stage = Stage::default();
        let mut plan = Plan::new(1);
        let above = plan.specs()[0].data.parent().unwrap().to_owned();
        let cluster = plan.form_quorate().await;
        let n1 = cluster.agent("n1");
        let mut web = stage.script("web", "exec sleep 100000");
        let https = v1::Check { kind: Some(check::Kind::Http("https://127.0.0.1/".to_owned())), ..<_>::default() };
        web.readiness = Some(v1::Readiness { kind: Some(readiness::Kind::Check(https)), ..<_>::default() });
        let refused = apply(n1, vec![web.clone()]).await.unwrap_err();
        assert!(refused.message().contains("do not speak TLS: use a command"), "{refused}");

        if let Some(Kind::Program(program)) = &mut web.kind {
            program.user = "nobody".to_owned();
        }
        web.readiness = Some(v1::Readiness { kind: Some(readiness::Kind::Notify(<_>::default())), ..<_>::default() });
        fs::set_permissions(&above, fs::Permissions::from_mode(0o700)).unwrap();
        apply(n1, vec![web]).await.unwrap();
        let wanted = format!("user nobody cannot pass through {}", above.display());
        let says = |now: &v1::Recovery| {
            let whys: Vec<_> = now.instances.iter().map(|one| one.reason.clone()).collect();
            if whys.iter().any(|why| why.starts_with(&wanted)) { Ok(()) } else { Err(format!("{whys:?}")) }
        };
        wait_for("the reason", LIMIT, async || says(&recovery(n1).await.unwrap_or_default())).await;
        remove_services(&stage, &cluster).await;
    }
}
