//! Tests that tickets follow the state of their services and sites, and that their tokens rise (H10, D4).

use std::fs;

use quorate_tests::{
    shop::Shop,
    sites::{LEVEL, Sites},
    wait_until,
};

use crate::support::{THREE, TICKET, cli, is_healthy, open, says};

#[tokio::test(flavor = "multi_thread")]
async fn h3_token_of_a_service_rises_across_sites() {
    let (mut sites, shop) = (Sites::form(&THREE).await, Shop::default());
    for site in ["berlin", "paris"] {
        shop.define(&sites, site, &shop.script(site).replace("$$", "$QUORATE_TOKEN"), "").await;
    }
    // The site's own tokens get ahead of those of the other site.
    for _ in 0..5 {
        cli(&sites, "berlin").stdout(&["lock", "job", "--", "true"]).await;
    }
    shop.allow(&cli(&sites, "paris"), TICKET).await;
    let numbers = |token: String| Vec::from_iter(token.split('.').map(|number| number.parse::<u64>().unwrap()));
    let before = numbers(shop.runs_in("berlin").await);
    sites.site_mut("berlin").agent_mut("n1").kill_dash_nine();
    let after = numbers(shop.runs_in("paris").await);
    assert!(after > before, "{after:?} after {before:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn h10_ticket_leaves_a_site_whose_service_keeps_failing_and_is_degraded_when_all_fail() {
    let (sites, shop) = (Sites::form(&THREE).await, Shop::default());
    for site in ["berlin", "paris"] {
        let script = shop.script(site).replace("while :", &format!("while [ ! -e {} ]", shop.file(site).display()));
        shop.define(&sites, site, &format!("{script}; exit 3"), "").await;
    }
    let rome = cli(&sites, "rome");
    shop.allow(&rome, TICKET).await;
    shop.runs_in("berlin").await;
    fs::write(shop.file("berlin"), "").unwrap();
    shop.runs_in("paris").await;
    says(&rome, &["status"], "berlin: db keeps failing").await;

    fs::write(shop.file("paris"), "").unwrap();
    says(&rome, &["status"], "shop: degraded").await;
    assert_ne!(rome.run(&["status", "--check"]).await.code, 0);
    assert_eq!(shop.sites(), ["berlin", "paris"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn h10_neither_a_move_nor_a_failback_stops_anything_for_a_site_that_lacks_a_need() {
    let (sites, shop) = (Sites::form(&THREE).await, Shop::default());
    for site in ["berlin", "paris"] {
        let check = format!("{{ command = ['test', '-e', {:?}], interval = '200ms' }}", shop.file(site));
        let copy = format!("[services.copy]\ncommand = ['sleep', '600']\nstart_timeout = '1h'\nreadiness = {check}\n");
        shop.define(&sites, site, &shop.script(site), &copy).await;
    }
    fs::write(shop.file("paris"), "").unwrap();
    let rome = cli(&sites, "rome");
    shop.allow(&rome, &format!("{TICKET}needs = ['copy']\nfailback = true\n")).await;
    let process = shop.runs_in("paris").await;

    let status =
        says(&rome, &["status"], "no other site can take the ticket shop over: berlin: copy is not ready").await;
    assert!(status.contains("next: quorate --at eu recovery what-if --drain paris"), "{status}");
    let moved = rome.run(&["--at", LEVEL, "service", "move", "shop", "berlin"]).await;
    assert!(moved.code != 0 && moved.stderr.contains("copy is not ready"), "{moved:?}");
    assert_eq!(shop.runs_in("paris").await, process);

    fs::write(shop.file("berlin"), "").unwrap();
    shop.runs_in("berlin").await;
    assert_eq!(shop.sites(), ["paris", "berlin"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn service_of_an_isolated_site_has_the_time_of_its_ticket_to_stop() {
    let (mut sites, shop) = (Sites::form(&THREE).await, Shop::default());
    let done = shop.file("done");
    let script = format!("trap 'sleep 3; touch {}; exit' TERM; {}", done.display(), shop.script("berlin"));
    shop.define(&sites, "berlin", &script, "stop_timeout = '60s'\n").await;
    shop.allow(&cli(&sites, "berlin"), "stop_within = '15s'\n").await;
    shop.runs_in("berlin").await;
    ["paris", "rome"].into_iter().for_each(|site| sites.site_mut(site).agent_mut("n1").kill_dash_nine());
    wait_until("the orderly end of the service", async || done.exists()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn site_whose_services_are_disabled_or_whose_nodes_are_drained_is_no_standby() {
    let sites = Sites::form(&THREE).await;
    let (_shop, berlin, paris) = (open(&sites, "").await, cli(&sites, "berlin"), cli(&sites, "paris"));
    for (change, undo, words) in [
        (&["service", "disable", "db", "--reason=test"][..], &["service", "enable", "db"][..], "disabled there"),
        (&["service", "stop", "db"], &["service", "start", "db"], "stopped or disabled there"),
        (&["drain", "n1", "--reason=test"], &["undrain", "n1"], "db can run on no node"),
    ] {
        paris.stdout(change).await;
        let status = says(&berlin, &["status"], words).await;
        assert!(status.contains("no other site can take the ticket shop over"), "{status}");
        assert_ne!(berlin.run(&["--at", LEVEL, "service", "move", "shop", "paris"]).await.code, 0);
        paris.stdout(undo).await;
        is_healthy(&berlin).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn site_does_not_leave_while_its_ticket_is_in_maintenance() {
    let sites = Sites::form(&THREE).await;
    let (shop, berlin) = (open(&sites, "").await, cli(&sites, "berlin"));
    berlin.stdout(&["--at", LEVEL, "maintenance", "on", "--service", "shop", "--reason=test"]).await;
    let refused = berlin.run(&["--at", LEVEL, "leave", "--yes"]).await;
    assert!(refused.stderr.contains("end the maintenance first"), "{refused:?}");
    shop.runs_in("berlin").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn site_whose_services_are_disabled_gets_no_ticket_and_the_last_site_warns_when_it_leaves() {
    let sites = Sites::form(&THREE).await;
    let (_shop, berlin, paris) = (open(&sites, "").await, cli(&sites, "berlin"), cli(&sites, "paris"));
    paris.stdout(&["service", "disable", "db", "--reason=test"]).await;
    says(&berlin, &["status"], "disabled there").await;
    let left = berlin.run(&["--at", LEVEL, "leave", "--yes"]).await;
    assert!(left.stderr.contains("the ticket shop will run nowhere"), "{left:?}");
    says(&paris, &["--at", LEVEL, "service", "why", "shop"], "paris: its services are stopped or disabled there").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn d4_ticket_starts_with_a_new_epoch_after_a_restore_and_a_maintenance_refuses_that() {
    let (sites, shop) = (Sites::form(&THREE).await, Shop::default());
    shop.define(&sites, "berlin", &shop.script("berlin").replace("$$", "$QUORATE_TOKEN"), "").await;
    let (berlin, backup) = (cli(&sites, "berlin"), shop.file("backup"));
    let above = async |args: &[&str]| berlin.stdout(&[&["--at", LEVEL], args].concat()).await;
    let restore = ["--at", LEVEL, "restore", "--yes", backup.to_str().unwrap()];
    shop.allow(&berlin, TICKET).await;
    shop.runs_in("berlin").await;
    above(&["backup", backup.to_str().unwrap()]).await;
    above(&["maintenance", "on", "--service", "shop", "--reason=test"]).await;
    assert!(berlin.run(&restore).await.stderr.contains("end the maintenance first"));
    above(&["maintenance", "off", "--service", "shop", "--yes"]).await;
    above(&["service", "stop", "shop", "--wait"]).await;
    let before = sites.client("berlin").quorum().await.unwrap().quorum.unwrap().epoch;
    berlin.stdout(&restore).await;
    let token = shop.runs_in("berlin").await;
    assert!(token.split('.').next().unwrap().parse::<u64>().unwrap() >> 32 > before, "{token} after epoch {before}");
}

#[tokio::test(flavor = "multi_thread")]
async fn manual_ticket_neither_moves_in_a_shutdown_nor_prevents_it() {
    let mut sites = Sites::form(&THREE).await;
    let (shop, berlin) = (open(&sites, "failover = 'manual'\n").await, cli(&sites, "berlin"));
    is_healthy(&berlin).await;
    let output = berlin.run(&["shutdown", "--yes"]).await;
    assert!(output.code == 0 && output.stderr.contains("the ticket shop is manual"), "{output:?}");
    sites.site_mut("berlin").agent_mut("n1").exit().await;
    says(&cli(&sites, "paris"), &["--at", LEVEL, "service", "why", "shop"], " free ").await;
    assert_eq!(shop.sites(), ["berlin"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn d4_restores_without_a_voter_leave_room_for_tokens_on_both_levels() {
    let (mut sites, shop) = (Sites::form(&[("berlin", 3), ("paris", 1), ("rome", 1)]).await, Shop::default());
    shop.open(&sites, &["berlin"]).await;
    let (berlin, backup) = (cli(&sites, "berlin"), shop.file("backup"));
    is_healthy(&berlin).await;
    let leader = sites.site("berlin").holder().await;
    let other = sites.site("berlin").others(&leader)[0].to_owned();
    sites.site_mut("berlin").agent_mut(&other).kill_dash_nine();
    sites.site_mut("rome").agent_mut("n1").kill_dash_nine();
    says(&berlin, &["status"], "missing sites: rome").await;
    for level in [&["--at", LEVEL][..], &[]] {
        berlin.stdout(&[level, &["backup", backup.to_str().unwrap()]].concat()).await;
        for _ in 0..5 {
            berlin.stdout(&[level, &["restore", "--yes", backup.to_str().unwrap()]].concat()).await;
        }
        // A token has 32 bits for the epoch.
        let quorum = berlin.json(&[level, &["quorum"]].concat()).await;
        assert!(quorum["quorum"]["epoch"].as_u64().unwrap() < 1 << 32, "{quorum}");
        fs::remove_file(&backup).unwrap();
    }
}
