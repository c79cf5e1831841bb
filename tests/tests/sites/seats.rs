//! Tests that agents take over the representation of their site (H2).

use std::{
    fs,
    time::{Duration, SystemTime},
};

use quorate_tests::{
    Cli,
    sites::{LEVEL, Sites},
    ticket_service::TicketService,
    tls::{Certificates, node},
    wait_until,
};

use quorate_tls::Subject;

use crate::sites::support::{THREE_SITES, TICKET, cli, force_new_cluster, wait_for_copy};

#[tokio::test(flavor = "multi_thread")]
async fn h3_former_voter_steps_down_on_meeting_its_successor() {
    let (mut sites, shop) = (Sites::form(&THREE_SITES[..2]).await, TicketService::default());
    let paris = cli(&sites, "paris");
    paris.stdout(&["--at", LEVEL, "voters", "pin", "berlin"]).await;
    shop.define_in_all(&sites, &["berlin", "paris"]).await;
    shop.define_ticket(&paris, &format!("{TICKET}failover = 'manual'\n")).await;
    shop.wait_for_run_in("berlin").await;
    wait_for_copy(&sites, "paris").await;
    wait_until("paris to know the ticket", async || {
        sites.client("paris").services().await.is_ok_and(|response| !response.services.is_empty())
    })
    .await;

    sites.site_mut("berlin").agent_mut("n1").sigkill();
    force_new_cluster(&sites, "paris", &paris).await;
    paris.wait_for_output(&["--at", LEVEL, "service", "why", "shop"], " free ").await;
    paris.stdout(&["--at", LEVEL, "free", "--all-reserved", "--yes", "--confirm-manual-failover"]).await;
    shop.wait_for_run_in("paris").await;

    sites.site_mut("berlin").agent_mut("n1").restart();
    cli(&sites, "berlin").wait_for_output(&["status"], "rejoin").await;
    paris.wait_for_output(&["status"], "change above.rejoin on the agents of berlin").await;
    shop.wait_for_run_in("paris").await;
    assert_eq!(shop.sites(), ["berlin", "paris"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_agent_that_can_represent_its_site_gets_the_seat_back() {
    let mut sites = Sites::form(&[("berlin", 3), ("paris", 1), ("rome", 1)]).await;
    for name in ["n2", "n3"] {
        let agent = sites.site_mut("berlin").agent_mut(name);
        fs::write(agent.spec().data.with_extension("toml"), "").unwrap();
        agent.sigkill();
        agent.restart();
        sites.site("berlin").wait_until_ready().await;
    }
    sites.site_mut("berlin").agent_mut("n1").sigkill();
    sites.site("berlin").wait_for_new_primary("n2", "n1").await;
    sites.site_mut("berlin").agent_mut("n1").restart();
    sites.site("berlin").quorum_all().await;
    wait_until("n1 to lead again", async || sites.site("berlin").primary().await == "n1").await;
    sites.quorum().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn standby_with_bad_certificate_files_is_reported_and_does_not_get_the_seat() {
    let authority = Certificates::new("sites");
    let mut sites = Sites::form_with_tls(&[("berlin", 3), ("paris", 1), ("rome", 1)], &authority).await;
    let berlin = cli(&sites, "berlin");
    berlin.wait_until_healthy().await;
    let leader = sites.site("berlin").primary().await;
    let bad = sites.site("berlin").others(&leader)[0].to_owned();
    let file = sites.site("berlin").agent(&bad).spec().data.with_extension("toml");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("berlin.pem", "missing.pem")).unwrap();
    let plan = berlin.run(&["upgrade", "--run", "--all", "--yes", &bad]).await;
    plan.assert_exit(5, "missing.pem");

    sites.site_mut("berlin").kill_and_restart(&[&bad]);
    sites.site("berlin").wait_until_ready().await;
    Cli::new([sites.site("berlin").agent(&leader).socket()])
        .wait_for_output(&["status"], &format!("{bad} cannot represent"))
        .await;
    sites.site_mut("berlin").agent_mut(&leader).sigkill();
    sites.site("berlin").wait_for_new_primary(&bad, &leader).await;
    wait_until("the third agent to lead", async || sites.site("berlin").quorum(&bad).await.holder != bad).await;
    sites.quorum().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn next_seat_accepts_the_expired_certificate_that_its_site_knew() {
    let authority = Certificates::new("sites");
    let mut sites = Sites::form_with_tls(&[("berlin", 3), ("paris", 1)], &authority).await;
    let path = format!("_quorate/above/{LEVEL}/known-certificates");
    let known = async |sites: &Sites| {
        let text = cli(sites, "berlin").wait_for_output(&["value", "get", &path], " paris").await;
        text.lines().find(|line| line.contains(" paris")).map(str::to_owned)
    };
    let first = known(&sites).await;
    let until = SystemTime::now() + Duration::from_secs(30);
    let _ = authority.issue(&Subject { until, ..node("paris") });
    sites.site_mut("paris").kill_and_restart(&["n1"]);
    wait_until("berlin to know the new certificate", async || known(&sites).await != first).await;
    wait_until("it to expire", async || SystemTime::now() > until + Duration::from_secs(1)).await;

    let leader = sites.site("berlin").primary().await;
    let other = sites.site("berlin").others(&leader)[0].to_owned();
    sites.site_mut("berlin").agent_mut(&leader).sigkill();
    sites.site("berlin").wait_for_new_primary(&other, &leader).await;
    // The write needs both sites.
    sites.quorum().await;
    sites.client("berlin").put_value("a", "1").await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn h2_ticket_keeps_running_when_only_voting_site_changes_seat() {
    let (mut sites, shop) = (Sites::form(&[("berlin", 3), ("paris", 1)]).await, TicketService::default());
    let paris = cli(&sites, "paris");
    paris.stdout(&["--at", LEVEL, "voters", "pin", "berlin"]).await;
    let quorum = async |sites: &Sites| sites.client("paris").quorum().await.unwrap().quorum.unwrap();
    wait_until("berlin to lead", async || quorum(&sites).await.holder == "berlin").await;
    shop.define_in_all(&sites, &["paris"]).await;
    shop.define_ticket(&paris, "sites = ['paris']\n").await;
    let (process, epoch) = (shop.wait_for_run_in("paris").await, quorum(&sites).await.epoch);

    let leader = sites.site("berlin").primary().await;
    sites.site_mut("berlin").agent_mut(&leader).terminate().await;
    wait_until("the grant of the next seat", async || quorum(&sites).await.epoch > epoch).await;
    assert_eq!(shop.wait_for_run_in("paris").await, process);
}

#[tokio::test(flavor = "multi_thread")]
async fn standby_with_files_of_another_ca_reports_mismatch() {
    let (authority, other) = (Certificates::new("sites"), Certificates::new("other"));
    let mut sites = Sites::form_with_tls(&[("berlin", 3), ("paris", 1), ("rome", 1)], &authority).await;
    let leader = sites.site("berlin").primary().await;
    let name = sites.site("berlin").others(&leader)[0].to_owned();
    let agent = sites.site_mut("berlin").agent_mut(&name);
    let [ours, theirs] =
        [authority.ca(), other.node("berlin").key].map(|file| file.parent().unwrap().display().to_string());
    let file = agent.spec().data.with_extension("toml");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace(&ours, &theirs)).unwrap();
    agent.sigkill();
    agent.restart();
    Cli::new([agent.socket()]).wait_for_output(&["status"], "[above.tls] of this agent does not fit").await;
}
