//! Helpers for clusters with their own CA, whose nodes join by invitation.

use std::{path::Path, time::Duration};

use quorate_tests::{
    Agent, Cluster, MAX_WAIT, Output, Plan, metrics, quorated, services::LONG_TIMEOUTS, wait_for, wait_until,
};

pub const OWN_AUTHORITY: &str = "--peer-tls-authority=cluster";
pub const HOUR: Duration = Duration::from_secs(3600);

/// `n1` has formed a cluster alone. `n2` to `n4` do not run yet; `n4` never votes.
pub async fn start_first_node() -> Cluster {
    let mut plan = Plan::new(4).flags(&LONG_TIMEOUTS).flags(&[OWN_AUTHORITY, "--redial-max=1s"]);
    plan.specs()[0].flags.push("--bootstrap-expect=1".into());
    plan.specs()[3].flags.push("--vote=never".into());
    let cluster = plan.start_without(&["n2", "n3", "n4"]);
    cluster.quorum_all().await;
    cluster
}

/// `n1` to `n3` vote, and have the key of the CA.
pub async fn start_three_voters() -> Cluster {
    let mut cluster = start_first_node().await;
    for name in ["n2", "n3"] {
        admit(&mut cluster, "n1", name).await;
    }
    wait_for_key_holders(&cluster, &["n1", "n2", "n3"]).await;
    cluster.quorum_all().await;
    cluster
}

pub async fn invite(agent: &Agent, name: &str, ttl: Duration) -> String {
    wait_for("an invitation", MAX_WAIT, async || agent.client().invite_node(name, ttl).await).await.invitation
}

/// Runs `quorated join` for this data folder. The configuration is written beside it.
pub async fn join(invitation: &str, folder: &Path, extra_args: &[&str]) -> Output {
    let file = folder.with_extension("toml");
    let args = ["join", invitation, "--data-dir", folder.to_str().unwrap(), "--file", file.to_str().unwrap()];
    quorated(&[&args, extra_args].concat()).await
}

/// Invites a node, lets it join, and starts it.
pub async fn admit(cluster: &mut Cluster, inviter: &str, name: &str) {
    let invitation = invite(cluster.agent(inviter), name, HOUR).await;
    let joined = join(&invitation, &cluster.agent(name).spec().data, &[]).await;
    assert_eq!(joined.code, 0, "{}", joined.stderr);
    cluster.agent_mut(name).restart();
}

/// The file with the key of the CA, if the agent has one.
pub fn authority_key(agent: &Agent) -> Option<Vec<u8>> {
    std::fs::read(agent.spec().data.join("authority-key.quorate")).ok()
}

/// Waits until, of the running agents, exactly these have a key of a CA, all the same one.
pub async fn wait_for_key_holders(cluster: &Cluster, names: &[&str]) {
    wait_until(format!("{names:?} alone to have the key of the CA"), async || {
        let Some(key) = authority_key(cluster.agent(names[0])) else { return false };
        let mut running = cluster.agents().iter().filter(|agent| agent.is_running());
        running.all(|agent| authority_key(agent) == names.contains(&agent.name()).then(|| key.clone()))
    })
    .await;
}

/// Waits until the CA has this number.
pub async fn wait_for_generation(agent: &Agent, number: u64) {
    wait_until(format!("CA {number}"), async || {
        agent.client().admission().await.is_ok_and(|response| response.authority_generation == number)
    })
    .await;
}

/// Waits until the metric shows a certificate whose expiry fits, and returns it in seconds of Unix time.
pub async fn wait_for_expiry(agent: &Agent, condition: impl Fn(i64) -> bool) -> i64 {
    wait_for(format!("a new certificate of {}", agent.name()), MAX_WAIT, async || {
        let text = metrics(agent).await.unwrap_or_default();
        let line = text.lines().find(|line| line.starts_with("quorate_certificate_expiry_seconds{"));
        let expires_at = line.and_then(|line| line.rsplit(' ').next()?.parse().ok());
        expires_at.filter(|&expires_at| condition(expires_at)).ok_or(format!("{line:?}"))
    })
    .await
}
