//! Follows the steps of the changelog, from the defaults of the previous release to today's.

use std::fs;

use quorate::{Client, ClientOptions, Reason, SessionOptions, v1};
use quorate_tests::{Cli, Cluster, MAX_WAIT, agent_program, services::ServiceFixture, wait_until};

use crate::upgrade::{load::Load, support::*};

const OWN_AUTHORITY: &str = "tls.peer.authority = 'cluster'\n";

fn configure(cluster: &Cluster, text: &str) {
    for agent in cluster.agents() {
        fs::write(agent.spec().data.with_extension("toml"), text).unwrap();
    }
}

async fn write_as_nobody(cluster: &Cluster) -> Result<(), quorate::Error> {
    let options = ClientOptions::new([cluster.agent("n1").api()]).call_timeout(MAX_WAIT);
    let thread = std::thread::spawn(move || {
        rustix::thread::set_thread_uid(rustix::process::Uid::from_raw(65534)).unwrap();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async { Client::new(options)?.put_value("app", "1").await.map(drop) })
    });
    tokio::task::spawn_blocking(|| thread.join().unwrap()).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn g1_plan_names_each_step_to_the_secure_defaults_and_a_lock_outlasts_them() {
    let (mut plan, fixture) = (PreviousRelease::find().plan(3), ServiceFixture::default());
    for spec in plan.specs() {
        // As `quorated init` of that release has it: plain text outside loopback, and the mode `guarded`.
        let (_, address) = &mut spec.peers[0];
        spec.flags.push(format!("--peer-advertise={address}"));
        *address = address.replace("127.0.0.1", "0.0.0.0");
        spec.configure("access.mode = 'guarded'");
    }
    let mut cluster = plan.form_quorate().await;
    let (cli, client) = (Cli::new(cluster.agents().iter().map(|agent| agent.socket())), client(&cluster));
    let services = vec![fixture.single("web")];
    client.apply_services(v1::ApplyServicesRequest { services, ..<_>::default() }).await.unwrap();
    let started = fixture.wait_for_lines(1).await;
    write_as_nobody(&cluster).await.unwrap();
    let holder = client.open_session(SessionOptions::new().ttl(MAX_WAIT)).await.unwrap();
    let token = holder.acquire(v1::LockClaim { path: "held".into(), ..<_>::default() }).await.unwrap().token;
    let mut load = Load::start(&client).await;
    for node in ["n1", "n2", "n3"] {
        cluster.agent_mut(node).spec_mut().install(agent_program());
    }

    let blocked = cli.run(&UPGRADE_ARGS).await;
    for step in ["n3 cannot restart", "this mode has ended", "access grant os:nobody use`", "web would keep only"] {
        blocked.assert_exit(5, step);
    }
    assert!(!blocked.stderr.contains("os:root"), "{blocked:?}");
    configure(&cluster, "");
    cli.run(&UPGRADE_ARGS).await.assert_exit(5, "insecure_plain_text");
    configure(&cluster, &format!("{OWN_AUTHORITY}tls.peer.mode = 'prefer'\ntls.peer.insecure_plain_text = 'on'"));
    cli.stdout(&["access", "grant", "os:nobody", "use"]).await;
    cli.stdout(&["access", "grant", "service:web", "see", "use"]).await;
    cli.stdout(&UPGRADE_ARGS).await;
    write_as_nobody(&cluster).await.unwrap();

    wait_until("all nodes have keys", async || client.admission().await.is_ok_and(|now| now.keys.len() == 3)).await;
    configure(&cluster, &format!("{OWN_AUTHORITY}tls.api.authority = 'cluster'"));
    cli.stdout(&[&UPGRADE_ARGS[..], &["--all"]].concat()).await;
    load.wait_for_progress().await;
    assert_eq!(client.lock("held").await.unwrap().holders[0].token, token, "S1: the lock was held throughout");
    assert_eq!((holder.is_live(), fixture.lines()), (true, started));
    cli.stdout(&["access", "revoke", "os:nobody", "use"]).await;
    assert_eq!(write_as_nobody(&cluster).await.unwrap_err().reason(), Some(&Reason::AccessDenied));
}
