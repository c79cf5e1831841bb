//! Tests of promoted roles with plain commands: the choice by score, the order of dependents, failovers and switchovers.

use std::fs;

use quorate::v1::{self, placement::Count, role_service_client::RoleServiceClient};
use quorate_tests::{Cluster, services::*, wait_until};

use super::{plan, remove_services};

const ALL: [&str; 3] = ["n1", "n2", "n3"];

/// A cluster with the replicated service `db`, and the service `vip`, which follows its role.
///
/// A replica is promoted while the file `promoted-NODE` exists and its main process holds the lock on `alive-NODE`.
struct Database {
    fixture: ServiceFixture,
    cluster: Cluster,
}

impl Database {
    /// Starts the services, with these scores for n1, n2 and n3, and waits until `first` is promoted.
    async fn start(scores: [i64; 3], first: &str) -> Self {
        let database = Self { fixture: ServiceFixture::default(), cluster: plan(3).form_quorate().await };
        ALL.into_iter().zip(scores).for_each(|(node, score)| database.set_score(node, score));
        apply(database.cluster.agent("n1"), database.definitions()).await.unwrap();
        database.wait_for_role(&ALL, first).await;
        database
    }

    fn definitions(&self) -> Vec<v1::Service> {
        let folder = self.fixture.file("");
        let script = |text: &str| format!("cd {folder}; N=$QUORATE_NODE; {text}");
        let command = |text: &str| ["/bin/sh", "-c", &script(text)].map(str::to_owned).to_vec();
        let promoted = v1::Promotion {
            replication: v1::Replication::Synchronous.into(),
            promote: command(
                "[ -e refuse-$N ] && echo refuse $N >> log && exit 1
                 for other in n1 n2 n3; do
                     [ $other != $N ] && [ -e promoted-$other ] && ! flock -n alive-$other true && echo TWICE >> log
                 done
                 touch promoted-$N; echo promote $N $QUORATE_TOKEN >> log",
            ),
            demote: command("[ -e hang-$N ] && sleep 1000; rm -f promoted-$N; echo demote $N >> log"),
            score: command("cat score-$N"),
            follow: command("echo $QUORATE_PROMOTED_NODES > follows-$N"),
            is_promoted: command("test -e promoted-$N"),
            interval: millis(300),
            max_lag: millis(3_600_000),
            demote_timeout: millis(5000),
            ..<_>::default()
        };
        let replica = script("rm -f promoted-$N; echo $$ > pid-$N; exec 9> alive-$N; flock 9; exec sleep 100000");
        let placement = Some(v1::Placement { count: Some(Count::Instances(3)), ..<_>::default() });
        let db = v1::Service { promoted: Some(promoted), placement, ..self.fixture.script("db", &replica) };
        let placement = Some(v1::Placement { with: "db:promoted".to_owned(), ..<_>::default() });
        vec![db, v1::Service { placement, ..self.fixture.single("vip") }]
    }

    /// Gets the replicas in sync. Both reach a score of n1, which then returns to 9.
    async fn allow_failover(&self) {
        self.set_score("n1", 0);
        let is_in_sync = |now: &v1::Recovery| {
            now.replicas.iter().all(|replica| !replica.out_of_sync).then_some(()).ok_or(format!("{:?}", now.replicas))
        };
        self.cluster.recovered(&ALL, is_in_sync).await;
        self.set_score("n1", 9);
    }

    /// Sets a score. A command that runs meanwhile must not read an empty file.
    fn set_score(&self, node: &str, score: i64) {
        fs::write(self.fixture.file("next-score"), score.to_string()).unwrap();
        fs::rename(self.fixture.file("next-score"), self.fixture.file(&format!("score-{node}"))).unwrap();
    }

    fn create(&self, file: &str) {
        fs::write(self.fixture.file(file), "").unwrap();
    }

    fn read(&self, file: &str) -> Option<String> {
        fs::read_to_string(self.fixture.file(file)).ok().map(|text| text.trim().to_owned())
    }

    /// Waits until `node` has the role and runs `vip`, and the other members follow it.
    async fn wait_for_role(&self, members: &[&str], node: &str) -> v1::Recovery {
        let has_role = |now: &v1::Recovery| {
            let ready = ready(now);
            let is_there = |service: &str| ready.get(service).is_some_and(|nodes| *nodes == [node]);
            let has_replicas = ready.get("db").is_some_and(|nodes| nodes.len() == members.len());
            (is_there("db:promoted") && is_there("vip") && has_replicas).then_some(()).ok_or(format!("{now:?}"))
        };
        let recovery = self.cluster.recovered(members, has_role).await;
        for other in members.iter().filter(|other| **other != node) {
            let follows = async || self.read(&format!("follows-{other}")).as_deref() == Some(node);
            wait_until(format!("{other} to follow {node}"), follows).await;
        }
        let start = format!("start vip {node}");
        wait_until("vip to log its start", async || {
            self.steps().iter().rfind(|step| step.contains("vip")) == Some(&start)
        })
        .await;
        recovery
    }

    /// Returns the log without tokens. Checks that no two replicas were promoted (P1), and that tokens rise (P2).
    fn steps(&self) -> Vec<String> {
        let lines = self.fixture.lines();
        assert!(!lines.iter().any(|line| line.starts_with("TWICE")), "{lines:?}");
        let token = |word: &str| {
            Some((word.split_once('.')?.0.parse::<u64>().ok()?, word.split_once('.')?.1.parse::<u64>().ok()?))
        };
        let promotions = lines.iter().filter(|line| line.starts_with("promote "));
        let tokens = Vec::from_iter(promotions.map(|line| line.split(' ').find_map(token).unwrap()));
        assert!(tokens.is_sorted_by(|earlier, later| earlier < later), "{lines:?}");
        let words = |line: &String| Vec::from_iter(line.split(' ').filter(|word| token(word).is_none())).join(" ");
        lines.iter().map(words).collect()
    }

    async fn switch_over(&self, to_node: &str, dry_run: bool) -> Result<v1::SwitchOverResponse, tonic::Status> {
        let request =
            v1::SwitchOverRequest { service: "db".into(), to_node: to_node.into(), dry_run, ..<_>::default() };
        Ok(RoleServiceClient::new(self.cluster.agent("n3").channel()).switch_over(request).await?.into_inner())
    }
}

#[tokio::test]
async fn p3_switchover_ends_dependents_before_the_demotion() {
    let database = Database::start([5, 9, 7], "n2").await;
    assert_eq!(database.steps(), ["promote n2", "start vip n2"]);

    // A higher score moves nothing (P5).
    database.set_score("n1", 20);
    let has_score = |now: &v1::Recovery| {
        let replicas = Vec::from_iter(now.replicas.iter().map(|replica| (replica.promoted, replica.score)));
        (replicas == [(false, Some(20)), (true, Some(9)), (false, Some(7))])
            .then_some(())
            .ok_or(format!("{replicas:?}"))
    };
    database.cluster.recovered(&ALL, has_score).await;
    let plan = database.switch_over("", true).await.unwrap();
    assert_eq!((plan.from_node.as_str(), plan.to_node.as_str(), plan.shifts.len()), ("n2", "n1", 2), "{plan:?}");
    assert_eq!(database.steps().len(), 2);

    database.switch_over("n1", false).await.unwrap();
    database.wait_for_role(&ALL, "n1").await;
    assert_eq!(database.steps()[2..], ["end vip n2", "demote n2", "promote n1", "start vip n1"]);

    let stop = v1::control_service_request::Action::Stop("db:promoted".to_owned());
    let refusal = control(database.cluster.agent("n1"), stop).await.unwrap_err();
    assert!(refusal.message().contains("db:promoted is a role"), "{refusal}");

    database.fixture.clear_log();
    remove_services(&database.fixture, &database.cluster).await;
    assert_eq!(database.steps(), ["end vip n1", "demote n1"]);
}

#[tokio::test]
async fn p4_replica_with_most_data_wins_after_the_loss_of_an_agent() {
    let mut database = Database::start([9, 8, 7], "n1").await;
    database.allow_failover().await;
    database.set_score("n3", 9);
    database.cluster.agent_mut("n1").sigkill();
    database.wait_for_role(&["n2", "n3"], "n3").await;

    // The former holder returns as a replica, whatever its score.
    database.set_score("n1", 99);
    database.cluster.restart_and_agree("n1").await;
    database.wait_for_role(&ALL, "n3").await;
    assert!(!database.steps().contains(&"promote n2".to_owned()), "{:?}", database.steps());
}

#[tokio::test]
async fn p1_frozen_agent_loses_the_role_before_the_next_promotion() {
    let database = Database::start([9, 8, 7], "n1").await;
    database.allow_failover().await;
    // The demotion never ends, so only the death of the replica ends its role.
    database.create("hang-n1");
    database.cluster.agent("n1").sigstop();
    database.wait_for_role(&["n2", "n3"], "n2").await;
    database.cluster.agent("n1").sigcont();
    database.wait_for_role(&ALL, "n2").await;
}

#[tokio::test]
async fn p2_failed_promotion_leads_to_a_new_choice() {
    let database = Database::start([9, 8, 7], "n1").await;
    database.allow_failover().await;
    database.create("refuse-n2");
    database.set_score("n1", -1);
    wait_until("n2 to refuse", async || database.steps().contains(&"refuse n2".to_owned())).await;
    // A replica with less data must not win only because the better one has failed.
    database.set_score("n3", 8);
    database.wait_for_role(&ALL, "n3").await;
}

#[tokio::test]
async fn p2_demotion_that_hangs_ends_with_the_death_of_the_replica() {
    let database = Database::start([9, 8, 7], "n1").await;
    database.allow_failover().await;
    database.set_score("n2", 9);
    database.create("hang-n1");
    let before = database.read("pid-n1");
    database.switch_over("n2", false).await.unwrap();
    database.wait_for_role(&ALL, "n2").await;
    assert_ne!(database.read("pid-n1"), before);
}

#[tokio::test]
async fn p6_replica_that_promotes_itself_is_demoted() {
    let database = Database::start([9, 8, 7], "n1").await;
    database.create("promoted-n3");
    wait_until("n3 to be demoted", async || database.read("promoted-n3").is_none()).await;
    database.wait_for_role(&ALL, "n1").await;
    assert!(!database.steps().contains(&"demote n1".to_owned()), "{:?}", database.steps());
}

#[tokio::test]
async fn p4_attribute_is_read_as_written_from_every_node_and_survives_restarts() {
    let mut cluster = plan(3).form_quorate().await;
    let attribute = |value: &str| v1::Attribute {
        name: "lsn".into(),
        node_name: "n2".into(),
        until_reboot: false,
        value: value.into(),
    };
    let list = async |cluster: &Cluster, node: &str| {
        let mut client = RoleServiceClient::new(cluster.agent(node).channel());
        client.list_attributes(v1::ListAttributesRequest::default()).await.unwrap().into_inner().attributes
    };
    let set = async |cluster: &Cluster, node: &str, value: &str, delete: bool| {
        let request = v1::SetAttributeRequest { attribute: Some(attribute(value)), delete };
        RoleServiceClient::new(cluster.agent(node).channel()).set_attribute(request).await.unwrap();
    };
    for writer in ALL {
        set(&cluster, writer, writer, false).await;
        for reader in ALL {
            assert_eq!(list(&cluster, reader).await, [attribute(writer)]);
        }
    }
    cluster.kill_and_restart(&ALL);
    cluster.quorum_all().await;
    assert_eq!(list(&cluster, "n1").await, [attribute("n3")]);
    set(&cluster, "n1", "", true).await;
    assert_eq!(list(&cluster, "n2").await, []);
    let record = v1::Attribute { name: "quorate-primary-db".into(), ..v1::Attribute::default() };
    let request = v1::SetAttributeRequest { attribute: Some(record), delete: false };
    let error = RoleServiceClient::new(cluster.agent("n1").channel()).set_attribute(request).await.unwrap_err();
    assert!(error.message().contains("only the cluster"), "{error}");
}
