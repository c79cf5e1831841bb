//! Tests of services that report their own readiness.

use std::{fs, os::unix::fs::PermissionsExt, path::Path};

use quorate::v1::{self, check, readiness, service::Kind};
use quorate_tests::{MAX_WAIT, Plan, services::*, wait_for};

use super::{command_check, ready_at, remove_services};

/// Tests that run a service as another user.
mod as_root {
    use super::*;

    /// Only its owner can access the data folder, but the service can still reach the socket.
    #[tokio::test]
    async fn service_of_another_user_can_notify_readiness() {
        let fixture = ServiceFixture::default();
        let mut plan = Plan::new(1);
        for spec in plan.specs().iter() {
            for parent in spec.data.ancestors().skip(1).take_while(|folder| *folder != std::env::temp_dir()) {
                fs::set_permissions(parent, fs::Permissions::from_mode(0o711)).unwrap();
            }
        }
        let cluster = plan.form_quorate().await;
        let script = r#"import os, socket, time
socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"READY=1", os.environ["NOTIFY_SOCKET"])
time.sleep(100000)"#;
        let mut service = fixture.script("told", "");
        if let Some(Kind::Program(program)) = &mut service.kind {
            program.command = ["/usr/bin/python3", "-S", "-c", script].map(str::to_owned).into();
            program.user = "nobody".to_owned();
        }
        service.readiness =
            Some(v1::Readiness { kind: Some(readiness::Kind::Notify(<_>::default())), ..<_>::default() });
        apply(cluster.agent("n1"), vec![service]).await.unwrap();
        cluster.recovered(&["n1"], ready_at("told", "n1")).await;
        let data = &cluster.agent("n1").spec().data;
        assert_eq!(fs::metadata(data).unwrap().permissions().mode() & 0o777, 0o711);
        assert_eq!(fs::metadata(data.join("services/told.0/unit.json")).unwrap().permissions().mode() & 0o777, 0o600);
        apply(cluster.agent("n1"), Vec::new()).await.unwrap();
    }

    /// A check command must not have more rights than its service.
    #[tokio::test]
    async fn check_commands_run_as_service_user() {
        let fixture = ServiceFixture::default();
        let log = fixture.file("seen");
        fs::write(&log, "").unwrap();
        fs::set_permissions(&log, fs::Permissions::from_mode(0o666)).unwrap();
        fs::set_permissions(Path::new(&log).parent().unwrap(), fs::Permissions::from_mode(0o711)).unwrap();
        let cluster = Plan::new(1).form_quorate().await;
        let check = |kind_name: &str| command_check(&format!("echo {kind_name} $(id -un) $ROLE >> {log}"));
        let mut service = fixture.script("own", "exec sleep 100000");
        if let Some(Kind::Program(program)) = &mut service.kind {
            program.user = "nobody".to_owned();
            program.environment.insert("ROLE".to_owned(), "store".to_owned());
        }
        let ready = Some(readiness::Kind::Check(check("readiness")));
        service.readiness = Some(v1::Readiness { kind: ready, interval: millis(100) });
        service.health = Some(v1::HealthCheck { check: Some(check("health")), interval: millis(100), failures: 1 });
        apply(cluster.agent("n1"), vec![service]).await.unwrap();
        wait_for("both checks", MAX_WAIT, async || {
            let lines = fs::read_to_string(&log).unwrap();
            let has = |line: &str| lines.lines().any(|other| other == line);
            if has("readiness nobody store") && has("health nobody store") { Ok(()) } else { Err(lines) }
        })
        .await;
        remove_services(&fixture, &cluster).await;
    }

    /// A service that can never be ready is refused where it is defined, or reports the reason.
    #[tokio::test]
    async fn impossible_readiness_is_refused_or_reported() {
        let fixture = ServiceFixture::default();
        let mut plan = Plan::new(1);
        let parent = plan.specs()[0].data.parent().unwrap().to_owned();
        let cluster = plan.form_quorate().await;
        let n1 = cluster.agent("n1");
        let mut web = fixture.script("web", "exec sleep 100000");
        let https = v1::Check { kind: Some(check::Kind::Http("https://127.0.0.1/".to_owned())), ..<_>::default() };
        web.readiness = Some(v1::Readiness { kind: Some(readiness::Kind::Check(https)), ..<_>::default() });
        let refusal = apply(n1, vec![web.clone()]).await.unwrap_err();
        assert!(refusal.message().contains("do not speak TLS: use a command"), "{refusal}");

        if let Some(Kind::Program(program)) = &mut web.kind {
            program.user = "nobody".to_owned();
        }
        web.readiness = Some(v1::Readiness { kind: Some(readiness::Kind::Notify(<_>::default())), ..<_>::default() });
        fs::set_permissions(&parent, fs::Permissions::from_mode(0o700)).unwrap();
        apply(n1, vec![web]).await.unwrap();
        let expected = format!("user nobody cannot pass through {}", parent.display());
        let has_reason = |status: &v1::Recovery| {
            let reasons: Vec<_> = status.instances.iter().map(|instance| instance.reason.clone()).collect();
            if reasons.iter().any(|reason| reason.starts_with(&expected)) {
                Ok(())
            } else {
                Err(format!("{reasons:?}"))
            }
        };
        wait_for("the reason", MAX_WAIT, async || has_reason(&recovery(n1).await.unwrap_or_default())).await;
        remove_services(&fixture, &cluster).await;
    }
}
