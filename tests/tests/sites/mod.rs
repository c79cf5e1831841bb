//! System tests of clusters of clusters, with real agents. Each cluster is one member, whichever of its agents
//! represents it.

mod addresses;
mod levels;
mod placement;
mod proofs;
mod seats;
mod status;
mod support;
mod tickets;

use std::fs;

use futures_util::StreamExt;
use quorate::{SessionOptions, v1};
use quorate_tests::{
    Cli, MAX_WAIT,
    sites::{LEVEL, Sites},
    ticket_service::TicketService,
    wait_for, wait_until,
};

use crate::sites::support::{THREE_SITES, force_new_cluster, wait_for_copy};

/// Holds a lock of the cluster of clusters, and checks whether it still does.
struct LockHolder {
    session: quorate::Session,
    token: v1::Token,
}

impl LockHolder {
    async fn acquire(sites: &Sites, site: &str) -> Self {
        let session = sites.client(site).open_session(SessionOptions::default()).await.unwrap();
        let claim = v1::LockClaim { path: "migration".into(), ..v1::LockClaim::default() };
        let token = session.acquire(claim).await.unwrap().token.unwrap();
        Self { session, token }
    }

    async fn holds(&self, sites: &Sites, site: &str) -> bool {
        let lock = sites.client(site).lock("migration").await.unwrap();
        lock.holders.iter().any(|holder| holder.token.as_ref() == Some(&self.token))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn h2_site_keeps_membership_and_locks_when_leader_is_killed() {
    let mut sites = Sites::form(&[("berlin", 3), ("paris", 1), ("rome", 1)]).await;
    let view = sites.quorum().await;
    let holder = LockHolder::acquire(&sites, "berlin").await;
    for round in 0..3 {
        let leader = sites.site("berlin").primary().await;
        sites.site_mut("berlin").agent_mut(&leader).sigkill();
        // Another agent takes over: a write through this site is visible to all sites.
        sites.client("berlin").put_value("round", round.to_string()).await.unwrap();
        let value = sites.client("rome").value("round").await.unwrap().unwrap();
        assert_eq!(value.value, round.to_string().into_bytes());
        sites.site_mut("berlin").agent_mut(&leader).restart();
        sites.site("berlin").quorum_all().await;
    }
    assert_eq!(sites.quorum().await, view, "no view was formed above");
    assert!(holder.holds(&sites, "paris").await);
    holder.session.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn h2_seat_stays_when_other_agents_restart() {
    let mut sites = Sites::form(&[("berlin", 3), ("paris", 1), ("rome", 1)]).await;
    sites.quorum().await;
    let leader = sites.site("berlin").primary().await;
    let other = sites.site("berlin").others(&leader)[0].to_owned();
    let seats = |sites: &Sites| sites.site("berlin").agent(&leader).log().matches("represents its cluster").count();
    let epoch = async |sites: &Sites| sites.client("rome").quorum().await.unwrap().quorum.unwrap().epoch;
    let before = (seats(&sites), epoch(&sites).await);
    for round in 0..2 {
        sites.site_mut("berlin").agent_mut(&other).sigkill();
        sites.site("berlin").quorum_of(&sites.site("berlin").others(&other)).await;
        sites.client("berlin").put_value("round", round.to_string()).await.unwrap();
        sites.site_mut("berlin").agent_mut(&other).restart();
        sites.site("berlin").quorum_all().await;
    }
    LockHolder::acquire(&sites, "berlin").await.session.close().await.unwrap();
    assert_eq!((seats(&sites), epoch(&sites).await), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn h1_resumed_leader_no_longer_represents_its_site() {
    let mut sites = Sites::form(&[("berlin", 3), ("paris", 1), ("rome", 1)]).await;
    let view = sites.quorum().await;
    let leader = sites.site("berlin").primary().await;
    let other = sites.site("berlin").others(&leader)[0];
    sites.site("berlin").agent(&leader).sigstop();
    sites.site("berlin").wait_for_new_primary(other, &leader).await;
    sites.client("paris").put_value("a", "1").await.unwrap();
    sites.site_mut("berlin").agent_mut(&leader).sigcont();
    sites.site("berlin").quorum_all().await;
    assert_eq!(sites.quorum().await, view, "no view was formed above");
    let log = sites.site("berlin").agent(&leader).log();
    assert_eq!(log.matches("this agent represents its cluster").count(), 1, "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn h9_state_survives_power_failure_of_all_sites() {
    let mut sites = Sites::form(&[("berlin", 2), ("paris", 1), ("rome", 1)]).await;
    let before = sites.quorum().await;
    sites.client("paris").put_value("a", "1").await.unwrap();
    let all = [("berlin", "n1"), ("berlin", "n2"), ("paris", "n1"), ("rome", "n1")];
    all.iter().for_each(|(site, name)| sites.site_mut(site).agent_mut(name).sigkill());
    all.iter().for_each(|(site, name)| sites.site_mut(site).agent_mut(name).restart());
    let after = sites.quorum().await;
    assert!(after >= before, "{after:?} after {before:?}");
    assert_eq!(sites.client("rome").value("a").await.unwrap().unwrap().value, b"1");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_site_that_is_lost_leaves_the_view_and_comes_back() {
    let mut sites = Sites::form(&THREE_SITES).await;
    let before = sites.quorum().await;
    sites.site_mut("rome").agent_mut("n1").sigkill();
    let view_without = sites.quorum().await;
    assert!(view_without > before);
    sites.client("berlin").put_value("a", "1").await.unwrap();
    // The site has a view of its own before it reaches the others.
    ["berlin", "paris"].iter().for_each(|name| sites.site(name).agent("n1").sigstop());
    sites.site_mut("rome").agent_mut("n1").restart();
    wait_for("a view of rome alone", MAX_WAIT, async || sites.client("rome").view().await).await;
    ["berlin", "paris"].iter().for_each(|name| sites.site(name).agent("n1").sigcont());
    sites.quorum().await;
    assert_eq!(sites.client("rome").value("a").await.unwrap().unwrap().value, b"1");
}

/// Runs a service under a ticket that berlin is to have. It writes a line again and again, and needs seconds to stop.
async fn run_shop(sites: &Sites, shop: &TicketService) -> Cli {
    let (log, stopping) = (shop.log(), shop.file("stopping"));
    for site in ["berlin", "paris", "rome"] {
        let script = format!(
            "trap 'left=60; touch {}' TERM; left=-1; while [ $left -ne 0 ]; do echo {site} $$ >> {}; left=$((left - 1)); sleep 0.05; done",
            stopping.display(),
            log.display()
        );
        shop.define(sites, site, &script, "stop_timeout = \"30s\"\n").await;
    }
    let above = Cli::new(["paris", "rome"].map(|site| sites.site(site).agent("n1").api().to_owned()));
    shop.define_ticket(&above, "sites = [\"berlin\", \"paris\"]\n").await;
    shop.wait_for_run_in("berlin").await;
    above
}

/// Moves the service of berlin away from the agent that represents the site. Returns the name of that agent.
async fn move_service_off_seat(sites: &Sites) -> String {
    let leader = sites.site("berlin").primary().await;
    let elsewhere = sites.site("berlin").others(&leader)[0].to_owned();
    sites.site("berlin").cli(&[&elsewhere]).stdout(&["service", "move", "--wait", "db", &elsewhere]).await;
    leader
}

#[tokio::test(flavor = "multi_thread")]
async fn h3_ticket_service_is_exclusive_and_survives_leader_loss() {
    let mut sites = Sites::form(&[("berlin", 3), ("paris", 1), ("rome", 1)]).await;
    let shop = TicketService::default();
    let above = run_shop(&sites, &shop).await;

    let standby = sites.site("paris").cli(&["n1"]).stdout(&["service", "list"]).await;
    assert!(standby.contains("standby"), "{standby}");

    // After the kill, another agent leads the site, and continues the run that the cluster above knows.
    let leader = move_service_off_seat(&sites).await;
    let process = shop.wait_for_run_in("berlin").await;
    let epoch = sites.client("rome").quorum().await.unwrap().quorum.unwrap().epoch;
    sites.site_mut("berlin").agent_mut(&leader).sigkill();
    wait_for("the next seat to take part in recovery", MAX_WAIT, async || {
        let quorum =
            sites.client("berlin").quorum().await.map_err(|error| error.to_string())?.quorum.unwrap_or_default();
        if quorum.holder != "berlin" || quorum.epoch > epoch { Ok(()) } else { Err(format!("{quorum:?}")) }
    })
    .await;
    above.stdout(&["--at", LEVEL, "recovery", "--wait"]).await;
    assert_eq!(shop.wait_for_run_in("berlin").await, process, "the service went on");

    for name in ["n1", "n2", "n3"].into_iter().filter(|name| *name != leader) {
        sites.site_mut("berlin").agent_mut(name).sigkill();
    }
    shop.wait_for_run_in("paris").await;
    assert_eq!(shop.sites(), ["berlin", "paris"], "it never ran in two sites");
}

#[tokio::test(flavor = "multi_thread")]
async fn h3_released_ticket_waits_for_services_despite_leader_loss() {
    let mut sites = Sites::form(&[("berlin", 3), ("paris", 1), ("rome", 1)]).await;
    let shop = TicketService::default();
    let stopping = shop.file("stopping");
    let above = run_shop(&sites, &shop).await;
    let leader = move_service_off_seat(&sites).await;
    if stopping.exists() {
        fs::remove_file(&stopping).unwrap();
    }
    let process = shop.wait_for_run_in("berlin").await;
    above.stdout(&["--at", LEVEL, "service", "move", "shop", "paris"]).await;
    wait_until("the service to begin to stop", async || stopping.exists()).await;
    sites.site_mut("berlin").agent_mut(&leader).sigkill();
    // The next primary above may not know of the move any more.
    wait_for("the service to run again", MAX_WAIT, async || match shop.lines().pop() {
        Some((_, last)) if last != process => Ok(()),
        last => Err(format!("{last:?}")),
    })
    .await;
    shop.assert_no_overlap();
}

#[tokio::test(flavor = "multi_thread")]
async fn h3_site_with_too_long_loss_timeout_gets_no_ticket() {
    let sites = Sites::form(&THREE_SITES).await;
    let shop = TicketService::default();
    for (site, limit) in [("berlin", "2s"), ("paris", "500ms")] {
        let keys = format!("loss_timeout = {limit:?}\n");
        shop.define(&sites, site, &shop.script(site), &keys).await;
    }
    let above = sites.site("rome").cli(&["n1"]);
    shop.define_ticket(&above, "sites = [\"berlin\", \"paris\"]\nstop_within = \"500ms\"\n").await;
    shop.wait_for_run_in("paris").await;
    assert_eq!(shop.sites(), ["paris"]);
    above.stdout(&["--at", LEVEL, "recovery", "--wait"]).await;
    let stderr = above.run(&["--at", LEVEL, "service", "move", "shop", "berlin"]).await.stderr;
    assert!(stderr.contains("db may need 2s to stop (`loss_timeout`)"), "{stderr}");
}

#[tokio::test(flavor = "multi_thread")]
async fn every_site_is_listed_with_its_report() {
    let mut sites = Sites::form(&[("berlin", 2), ("paris", 1), ("rome", 1)]).await;
    let mut watch = sites.client("rome").watch_sites();
    let listed = wait_for("a report of every site", MAX_WAIT, async || {
        let listed = sites.client("rome").sites().await.map_err(|error| error.to_string())?.sites;
        if listed.iter().all(|site| site.report.is_some()) { Ok(listed) } else { Err(format!("{listed:?}")) }
    })
    .await;
    let members = |site: &v1::Site| (site.site_name.clone(), site.is_self, site.report.clone().unwrap().member_count);
    let expected = [("berlin", false, 2), ("paris", false, 1), ("rome", true, 1)];
    let actual: Vec<_> = listed.iter().map(members).collect();
    assert_eq!(actual, expected.map(|(name, own, count)| (name.to_owned(), own, count)));

    // The agent that represents a site also has the metrics of the site's node above.
    let metrics = quorate_tests::metrics(sites.site("rome").agent("n1")).await.unwrap();
    for line in ["quorate_view_members 1", "quorate_above_view_members 3"] {
        assert!(metrics.lines().any(|other| other == line), "{line} is missing in {metrics}");
    }

    // The last report of a lost site stays for a while.
    sites.site_mut("paris").agent_mut("n1").sigkill();
    let lost = wait_for("the loss of paris", MAX_WAIT, async || {
        let message = watch.next().await.unwrap().map_err(|error| error.to_string())?.message;
        let Some(v1::watch_sites_response::Message::Sites(list)) = message else { return Err(String::new()) };
        let paris = list.sites.into_iter().find(|site| site.site_name == "paris").unwrap();
        if paris.state() == v1::NodeState::Member { Err(format!("{paris:?}")) } else { Ok(paris) }
    })
    .await;
    assert_eq!(lost.report.unwrap().agent_name, "n1");

    // Without a level, the command uses the next level up, and the API call is refused.
    let output = sites.site("rome").cli(&["n1"]).json(&["sites"]).await;
    assert_eq!(output["sites"][0]["site_name"], "berlin");
    let agent = sites.site("rome").agent("n1").client();
    assert_eq!(agent.levels().await.unwrap()[1..], [LEVEL]);
    let refusal = agent.sites().await.unwrap_err().to_string();
    assert!(refusal.contains("must name a cluster of clusters: eu"), "{refusal}");
}

#[tokio::test(flavor = "multi_thread")]
async fn operator_moves_ticket_after_loss_of_one_of_two_sites() {
    let mut sites = Sites::form(&[("berlin", 1), ("paris", 1)]).await;
    let shop = TicketService::default();
    shop.define_in_all(&sites, &["berlin", "paris"]).await;
    // The site to be lost is the only voter.
    let voter = sites.client("paris").voters().await.unwrap().voters[0].node_name.clone();
    let other = if voter == "berlin" { "paris" } else { "berlin" };
    let above = sites.site(other).cli(&["n1"]);
    let keys = format!("sites = [{voter:?}, {other:?}]\nfailover = \"manual\"\n");
    shop.define_ticket(&above, &keys).await;
    shop.wait_for_run_in(&voter).await;
    wait_for_copy(&sites, other).await;

    sites.site_mut(&voter).agent_mut("n1").sigkill();
    force_new_cluster(&sites, other, &above).await;
    above
        .wait_for_output(&["--at", LEVEL, "service", "why", "shop"], "quorate --at eu free _quorate/services/shop/0")
        .await;
    // The state of the lost site is lost, too.
    let reserved = above.run(&["--at", LEVEL, "free", "--yes", "_quorate/services/shop/0"]).await;
    assert!(reserved.stderr.contains("--all-reserved"), "{reserved:?}");
    above.stdout(&["--at", LEVEL, "free", "--all-reserved", "--yes", "--confirm-manual-failover"]).await;
    shop.wait_for_run_in(other).await;

    // The lost site returns as a new member, without its old state.
    sites.rejoin(&voter);
    sites.site_mut(&voter).agent_mut("n1").restart();
    sites.quorum().await;
    shop.wait_for_run_in(other).await;
    assert_eq!(shop.sites(), [voter.as_str(), other], "it never ran in two sites");
}

#[tokio::test(flavor = "multi_thread")]
async fn departed_site_stays_out_until_rejoin() {
    let mut sites = Sites::form(&THREE_SITES).await;
    let rome = sites.site("rome").cli(&["n1"]);
    rome.stdout(&["--at", LEVEL, "leave", "--yes"]).await;
    rome.wait_for_output(&["status"], "change above.rejoin").await;
    assert!(!sites.site("rome").agent("n1").log().contains("panicked"));
    sites.site_mut("rome").kill_and_restart(&["n1"]);
    rome.wait_for_output(&["status"], "change above.rejoin").await;
    let view = sites.client("berlin").view().await.unwrap().view.unwrap();
    let mut names = Vec::from_iter(view.members.into_iter().map(|member| member.node_name));
    names.sort();
    assert_eq!(names, ["berlin", "paris"]);
    sites.rejoin("rome");
    sites.site_mut("rome").kill_and_restart(&["n1"]);
    sites.quorum().await;
}
