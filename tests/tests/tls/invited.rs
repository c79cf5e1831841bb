//! Helpers for clusters with their own CA, whose nodes join by invitation.

use std::{path::Path, time::Duration};

use quorate_tests::{Agent, Cluster, LIMIT, Output, Plan, metrics, quorated, services::PATIENT, wait_for, wait_until};

pub const OWN_AUTHORITY: &str = "--peer-tls-authority=cluster";
pub const HOUR: Duration = Duration::from_secs(3600);

/// `n1` has formed a cluster alone. `n2` to `n4` do not run yet; `n4` never votes.
pub async fn founded() -> Cluster {
    let mut plan = Plan::new(4).flags(&PATIENT).flags(&[OWN_AUTHORITY, "--redial-max=1s"]);
    plan.specs()[0].flags.push("--bootstrap-expect=1".into());
    plan.specs()[3].flags.push("--vote=never".into());
    let cluster = plan.start_without(&["n2", "n3", "n4"]);
    cluster.quorum_all().await;
    cluster
}

/// `n1` to `n3` vote, and have the key of the CA.
pub async fn of_three() -> Cluster {
    let mut cluster = founded().await;
    for name in ["n2", "n3"] {
        admit(&mut cluster, "n1", name).await;
    }
    holders_are(&cluster, &["n1", "n2", "n3"]).await;
    cluster.quorum_all().await;
    cluster
}

pub async fn invite(agent: &Agent, name: &str, ttl: Duration) -> String {
    wait_for("an invitation", LIMIT, async || agent.client().invite_node(name, ttl).await).await.invitation
}

/// Runs `quorated join` for this data folder. The configuration is written beside it.
pub async fn join(invitation: &str, folder: &Path, more: &[&str]) -> Output {
    let file = folder.with_extension("toml");
    let args = ["join", invitation, "--data-dir", folder.to_str().unwrap(), "--file", file.to_str().unwrap()];
    quorated(&[&args, more].concat()).await
}

/// Invites a node, lets it join, and starts it.
pub async fn admit(cluster: &mut Cluster, by: &str, name: &str) {
    let invitation = invite(cluster.agent(by), name, HOUR).await;
    let joined = join(&invitation, &cluster.agent(name).spec().data, &[]).await;
    assert_eq!(joined.code, 0, "{}", joined.stderr);
    cluster.agent_mut(name).restart();
}

/// The file with the key of the CA, if the agent has one.
pub fn authority_key(agent: &Agent) -> Option<Vec<u8>> {
    std::fs::read(agent.spec().data.join("authority-key.quorate")).ok()
}

/// Waits until, of the running agents, exactly these have a key of a CA, all the same one.
pub async fn holders_are(cluster: &Cluster, names: &[&str]) {
    wait_until(format!("{names:?} alone to have the key of the CA"), async || {
        let Some(key) = authority_key(cluster.agent(names[0])) else { return false };
        let mut running = cluster.agents().iter().filter(|agent| agent.is_running());
        running.all(|agent| authority_key(agent) == names.contains(&agent.name()).then(|| key.clone()))
    })
    .await;
}

/// Waits until the CA has this number.
pub async fn generation_is(agent: &Agent, number: u64) {
    wait_until(format!("CA {number}"), async || {
        agent.client().admission().await.is_ok_and(|answer| answer.authority_generation == number)
    })
    .await;
}

/// Waits until the metric shows a certificate whose expiry fits, and returns it in seconds of Unix time.
pub async fn expiry(agent: &Agent, fits: impl Fn(i64) -> bool) -> i64 {
    wait_for(format!("a new certificate of {}", agent.name()), LIMIT, async || {
        let text = metrics(agent).await.unwrap_or_default();
        let line = text.lines().find(|line| line.starts_with("quorate_certificate_expiry_seconds{"));
        let at = line.and_then(|line| line.rsplit(' ').next()?.parse().ok());
        at.filter(|&at| fits(at)).ok_or(format!("{line:?}"))
    })
    .await
}
