//! Tests of clusters whose nodes admit each other by one secret, and of forming them once.

use std::{
    fs,
    os::unix::fs::{MetadataExt, PermissionsExt},
};

use quorate_tests::{Agent, Cluster, MAX_WAIT, Plan, Spec, quorated, services::LONG_TIMEOUTS, wait_for, wait_until};

use crate::tls::support::{OWN_AUTHORITY, wait_for_key_holders};

const NODES: [&str; 3] = ["n1", "n2", "n3"];

/// Gives an agent the secret that repeats this letter.
fn set_secret(spec: &mut Spec, letter: &str) {
    let file = spec.data.with_extension("secret");
    fs::write(&file, letter.repeat(32)).unwrap();
    fs::set_permissions(&file, PermissionsExt::from_mode(0o600)).unwrap();
    spec.flags.retain(|flag| !flag.starts_with("--peer-tls-secret-file"));
    spec.flags.push(format!("--peer-tls-secret-file={}", file.display()));
}

fn plan() -> Plan {
    let mut plan = Plan::new(3).with_quorum().flags(&LONG_TIMEOUTS).flags(&[OWN_AUTHORITY, "--redial-max=1s"]);
    plan.specs().iter_mut().for_each(|spec| set_secret(spec, "a"));
    plan
}

fn add_node(cluster: &mut Cluster, name: &str, letter: &str) -> Agent {
    cluster.add(name, |spec| {
        set_secret(spec, letter);
        spec.flags.push("--vote=never".into());
    })
}

/// Waits until a node has a recorded key other than `old`, and returns it.
async fn wait_for_key(cluster: &Cluster, node: &str, old: &str) -> String {
    wait_for(format!("a key of {node}"), MAX_WAIT, async || {
        let keys = cluster.agent("n1").client().admission().await.unwrap_or_default().keys;
        let key = keys.into_iter().find(|key| key.node_name == node && key.fingerprint != old);
        key.map(|key| key.fingerprint).ok_or("none")
    })
    .await
}

#[tokio::test]
async fn a20_a11_the_secret_admits_nodes_until_an_eviction_and_a_new_one_does_again() {
    let mut cluster = plan().start_with_quorum().await;
    wait_for_key_holders(&cluster, &NODES).await;
    let stranger = add_node(&mut cluster, "stranger", "b");
    stranger.wait_for_log(&["given up", "not signed by the cluster's CA"]).await;
    drop(stranger);

    let mut n4 = add_node(&mut cluster, "n4", "a");
    let lost = wait_for_key(&cluster, "n4", "").await;
    n4.sigkill();
    fs::remove_dir_all(&n4.spec().data).unwrap();
    n4.restart();
    wait_for_key(&cluster, "n4", &lost).await;

    cluster.cli(&["n1"]).wait_for_success(&["evict", "n4", "--reason=test", "--yes"]).await;
    drop(n4);
    let mut renamed = add_node(&mut cluster, "renamed", "a");
    renamed.wait_for_log(&["given up", "revoked"]).await;
    cluster.agree(&NODES).await;

    // Without its data folder, a member does not trust the ended secret either.
    let n3 = cluster.agent_mut("n3");
    wait_until("n3 notes the end", async || n3.spec().data.with_extension("secret.ended").exists()).await;
    let mut twin = n3.spec().clone();
    (twin.data, twin.log) = (twin.data.with_extension("new"), twin.log.with_extension("new-log"));
    n3.terminate().await;
    Agent::start(twin).wait_for_log(&["this node has no certificate", "quorate node invite n3"]).await;
    n3.restart();
    cluster.quorum_all().await;

    for name in NODES {
        let agent = cluster.agent_mut(name);
        agent.terminate().await;
        set_secret(agent.spec_mut(), "c");
        agent.restart();
        cluster.quorum_all().await;
    }
    renamed.sigkill();
    set_secret(renamed.spec_mut(), "c");
    renamed.restart();
    wait_for_key(&cluster, "renamed", "").await;
}

#[tokio::test]
async fn clients_keep_their_ca_when_a_voter_loses_its_disk_or_the_only_voter_restarts() {
    let mut cluster = plan().start_with_quorum().await;
    wait_for_key_holders(&cluster, &NODES).await;
    let lost = wait_for_key(&cluster, "n3", "").await;
    cluster.agent_mut("n3").sigkill();
    fs::remove_dir_all(&cluster.agent("n3").spec().data).unwrap();
    cluster.agent_mut("n3").restart();
    wait_for_key(&cluster, "n3", &lost).await;
    cluster.cli(&["n1"]).wait_for_success(&["voters", "pin", "n2"]).await;
    wait_for_key_holders(&cluster, &["n2"]).await;

    // n1 cannot store the key, so n2 leaves with the only copy.
    let obstacle = cluster.agent("n1").spec().data.join("authority-key.quorate");
    fs::create_dir(&obstacle).unwrap();
    cluster.cli(&["n1"]).wait_for_success(&["voters", "pin", "n1"]).await;
    cluster.wait_for_new_primary("n1", "n2").await;
    cluster.stop(&["n2"]).await;
    assert!(cluster.agent("n2").spec().data.join("authority-key.quorate").exists(), "n2 has deleted the only copy");
    fs::remove_dir(obstacle).unwrap();
    cluster.agent("n1").wait_for_log(&["lacks the key of the cluster's CA, and waits for n2"]).await;
    cluster.agent_mut("n2").restart();
    wait_for_key_holders(&cluster, &["n1"]).await;
    assert_eq!(cluster.agent("n1").client().admission().await.unwrap().authority_generation, 1);
}

#[tokio::test]
async fn q8_nodes_that_have_lost_their_disks_wait_for_an_operator_to_form_a_cluster() {
    let mut plan = plan();
    for spec in plan.specs() {
        let (_, address) = &mut spec.peers[0];
        spec.flags.push(format!("--peer-advertise={address}"));
        *address = address.replace("127.0.0.1", "0.0.0.0");
        // As `quorated init` leaves it.
        fs::create_dir(&spec.data).unwrap();
        fs::write(spec.data.join("new-cluster"), "").unwrap();
    }
    let mut cluster = plan.start_with_quorum().await;
    let is_spent = |agent: &Agent| !agent.spec().data.join("new-cluster").exists();
    wait_until("the permissions are spent", async || cluster.agents().iter().all(is_spent)).await;
    assert_eq!(cluster.cli(&["n1"]).json(&["form"]).await["existed"], true);

    cluster.kill_all();
    cluster.agents().iter().for_each(|agent| fs::remove_dir_all(&agent.spec().data).unwrap());
    cluster.restart(&NODES);
    let view = cluster.agree_all().await;
    for name in NODES {
        cluster.cli(&[name]).wait_for_output(&["quorum"], "run `quorate form` once").await;
    }
    let last = &view.members[2].node_name;
    assert_eq!(cluster.cli(&[last]).json(&["form"]).await["existed"], false);
    cluster.quorum_all().await;
}

#[tokio::test]
async fn init_makes_a_private_secret_keeps_it_and_refuses_a_weak_one() {
    let folder = tempfile::tempdir().unwrap();
    let [file, secret, given] = ["quorated.toml", "secret", "given"].map(|name| folder.path().join(name));
    let init = async |more: &[&str]| {
        quorated(&[&["init", "--name=n1", "--force", "127.0.0.1", "--file", file.to_str().unwrap()], more].concat())
            .await
    };
    init(&[]).await.assert_exit(0, "");
    let made = fs::read_to_string(&secret).unwrap();
    assert_eq!(secret.metadata().unwrap().mode() & 0o777, 0o600);
    fs::write(&given, "changeme").unwrap();
    init(&["--secret-file", given.to_str().unwrap()]).await.assert_exit(2, "at least 32 characters");
    init(&[]).await.assert_exit(0, "");
    assert_eq!(fs::read_to_string(&secret).unwrap(), made);
}

/// Tests on machines of their own.
mod as_root {
    use quorate_tests::{Lab, agent_program};

    #[test]
    fn q8_init_lets_a_single_machine_form_a_cluster_only_with_a_new_secret() {
        let (lab, folder) = (Lab::new(1, 1), tempfile::tempdir().unwrap());
        let may_form = |name: &str, more: &[&str]| {
            let (own, mut command) = (folder.path().join(name), lab.command(1, agent_program()));
            command.args(["init", "--name=n", &lab.address(0, 1)]).args(more);
            assert!(
                command
                    .arg("--file")
                    .arg(own.join("q.toml"))
                    .arg("--data-dir")
                    .arg(&own)
                    .output()
                    .unwrap()
                    .status
                    .success()
            );
            own.join("new-cluster").exists()
        };
        assert!(may_form("first", &[]));
        assert!(!may_form(
            "again",
            &["--force", "--secret-file", folder.path().join("first/secret").to_str().unwrap()]
        ));
    }

    #[test]
    fn init_without_the_secret_explains_on_all_but_the_first_machine() {
        let (lab, folder) = (Lab::new(2, 1), tempfile::tempdir().unwrap());
        let init = |node: usize, more: &[&str]| {
            let own = folder.path().join(node.to_string());
            let mut command = lab.command(node, agent_program());
            command.args(["init", "--name=n", &lab.address(0, 1), &lab.address(0, 2)]).args(more);
            let output =
                command.arg("--file").arg(own.join("q.toml")).arg("--data-dir").arg(own.join("data")).output().unwrap();
            (
                String::from_utf8(output.stderr).unwrap(),
                ["q.toml", "data/new-cluster"].map(|name| own.join(name).exists()),
            )
        };
        let (error, written) = init(2, &[]);
        assert!(error.contains("needs the cluster's secret") && written == [false; 2], "{error}");
        assert_eq!(init(1, &[]).1, [true; 2]);
        assert_eq!(init(2, &["--secret-file", folder.path().join("1/secret").to_str().unwrap()]).1, [true; 2]);
        let [first, second] = ["1/secret", "2/secret"].map(|name| std::fs::read(folder.path().join(name)).unwrap());
        assert_eq!(first, second);
    }
}
