//! Tests that tickets follow the state of their services and sites, and that their tokens rise (H10, D4).

use std::fs;

use quorate_tests::{
    sites::{LEVEL, Sites},
    ticket_service::TicketService,
    wait_until,
};

use crate::sites::support::{THREE_SITES, TICKET, cli, open_shop};

#[tokio::test(flavor = "multi_thread")]
async fn h3_token_of_a_service_rises_across_sites() {
    let (mut sites, shop) = (Sites::form(&THREE_SITES).await, TicketService::default());
    for site in ["berlin", "paris"] {
        shop.define(&sites, site, &shop.script(site).replace("$$", "$QUORATE_TOKEN"), "").await;
    }
    // The site's own tokens get ahead of those of the other site.
    for _ in 0..5 {
        cli(&sites, "berlin").stdout(&["lock", "job", "--", "true"]).await;
    }
    shop.define_ticket(&cli(&sites, "paris"), TICKET).await;
    let numbers = |token: String| Vec::from_iter(token.split('.').map(|number| number.parse::<u64>().unwrap()));
    let before = numbers(shop.wait_for_run_in("berlin").await);
    sites.site_mut("berlin").agent_mut("n1").sigkill();
    let after = numbers(shop.wait_for_run_in("paris").await);
    assert!(after > before, "{after:?} after {before:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn h10_ticket_leaves_failing_site_and_degrades_when_all_fail() {
    let (sites, shop) = (Sites::form(&THREE_SITES).await, TicketService::default());
    for site in ["berlin", "paris"] {
        let script = shop.script(site).replace("while :", &format!("while [ ! -e {} ]", shop.file(site).display()));
        shop.define(&sites, site, &format!("{script}; exit 3"), "").await;
    }
    let rome = cli(&sites, "rome");
    shop.define_ticket(&rome, TICKET).await;
    shop.wait_for_run_in("berlin").await;
    fs::write(shop.file("berlin"), "").unwrap();
    shop.wait_for_run_in("paris").await;
    rome.wait_for_output(&["status"], "berlin: db keeps failing").await;

    fs::write(shop.file("paris"), "").unwrap();
    rome.wait_for_output(&["status"], "shop: degraded").await;
    assert_ne!(rome.run(&["status", "--check"]).await.code, 0);
    assert_eq!(shop.sites(), ["berlin", "paris"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn h10_move_and_failback_skip_site_with_unmet_need() {
    let (sites, shop) = (Sites::form(&THREE_SITES).await, TicketService::default());
    for site in ["berlin", "paris"] {
        let check = format!("{{ command = ['test', '-e', {:?}], interval = '200ms' }}", shop.file(site));
        let copy = format!("[services.copy]\ncommand = ['sleep', '600']\nstart_timeout = '1h'\nreadiness = {check}\n");
        shop.define(&sites, site, &shop.script(site), &copy).await;
    }
    fs::write(shop.file("paris"), "").unwrap();
    let rome = cli(&sites, "rome");
    shop.define_ticket(&rome, &format!("{TICKET}needs = ['copy']\nfailback = true\n")).await;
    let process = shop.wait_for_run_in("paris").await;

    let status = rome
        .wait_for_output(&["status"], "no other site can take the ticket shop over: berlin: copy is not ready")
        .await;
    assert!(status.contains("next: quorate --at eu recovery what-if --drain paris"), "{status}");
    let moved = rome.run(&["--at", LEVEL, "service", "move", "shop", "berlin"]).await;
    assert!(moved.code != 0 && moved.stderr.contains("copy is not ready"), "{moved:?}");
    assert_eq!(shop.wait_for_run_in("paris").await, process);

    fs::write(shop.file("berlin"), "").unwrap();
    shop.wait_for_run_in("berlin").await;
    assert_eq!(shop.sites(), ["paris", "berlin"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn service_of_isolated_site_gets_stop_within_to_stop() {
    let (mut sites, shop) = (Sites::form(&THREE_SITES).await, TicketService::default());
    let done = shop.file("done");
    let script = format!("trap 'sleep 3; touch {}; exit' TERM; {}", done.display(), shop.script("berlin"));
    shop.define(&sites, "berlin", &script, "stop_timeout = '60s'\n").await;
    shop.define_ticket(&cli(&sites, "berlin"), "stop_within = '15s'\n").await;
    shop.wait_for_run_in("berlin").await;
    ["paris", "rome"].into_iter().for_each(|site| sites.site_mut(site).agent_mut("n1").sigkill());
    wait_until("the orderly end of the service", async || done.exists()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn disabled_or_drained_site_is_no_standby() {
    let sites = Sites::form(&THREE_SITES).await;
    let (_shop, berlin, paris) = (open_shop(&sites, "").await, cli(&sites, "berlin"), cli(&sites, "paris"));
    for (change, undo, expected) in [
        (&["service", "disable", "db", "--reason=test"][..], &["service", "enable", "db"][..], "disabled there"),
        (&["service", "stop", "db"], &["service", "start", "db"], "stopped or disabled there"),
        (&["drain", "n1", "--reason=test"], &["undrain", "n1"], "db can run on no node"),
    ] {
        paris.stdout(change).await;
        let status = berlin.wait_for_output(&["status"], expected).await;
        assert!(status.contains("no other site can take the ticket shop over"), "{status}");
        assert_ne!(berlin.run(&["--at", LEVEL, "service", "move", "shop", "paris"]).await.code, 0);
        paris.stdout(undo).await;
        berlin.wait_until_healthy().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn site_whose_other_services_require_a_disabled_one_is_no_standby() {
    let sites = Sites::form(&THREE_SITES).await;
    let (shop, berlin, paris) = (open_shop(&sites, "").await, cli(&sites, "berlin"), cli(&sites, "paris"));
    let address = "[services.vip]\nticket = 'shop'\ncommand = ['sleep', '600']\nrequires = ['db']\n";
    shop.define(&sites, "paris", &shop.script("paris"), address).await;
    paris.stdout(&["service", "disable", "db", "--reason=test"]).await;
    berlin.wait_for_output(&["status"], "disabled there").await;
    assert_ne!(berlin.run(&["--at", LEVEL, "service", "move", "shop", "paris"]).await.code, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn site_does_not_leave_while_its_ticket_is_in_maintenance() {
    let sites = Sites::form(&THREE_SITES).await;
    let (shop, berlin) = (open_shop(&sites, "").await, cli(&sites, "berlin"));
    berlin.stdout(&["--at", LEVEL, "maintenance", "on", "--service", "shop", "--reason=test"]).await;
    let refused = berlin.run(&["--at", LEVEL, "leave", "--yes"]).await;
    assert!(refused.stderr.contains("end the maintenance first"), "{refused:?}");
    shop.wait_for_run_in("berlin").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn disabled_site_gets_no_ticket_and_last_site_warns_on_leave() {
    let sites = Sites::form(&THREE_SITES).await;
    let (_shop, berlin, paris) = (open_shop(&sites, "").await, cli(&sites, "berlin"), cli(&sites, "paris"));
    paris.stdout(&["service", "disable", "db", "--reason=test"]).await;
    berlin.wait_for_output(&["status"], "disabled there").await;
    let output = berlin.run(&["--at", LEVEL, "leave", "--yes"]).await;
    assert!(output.stderr.contains("the ticket shop will run nowhere"), "{output:?}");
    paris
        .wait_for_output(
            &["--at", LEVEL, "service", "why", "shop"],
            "paris: its services are stopped or disabled there",
        )
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn d4_restore_gives_ticket_new_epoch_and_is_refused_in_maintenance() {
    let (sites, shop) = (Sites::form(&THREE_SITES).await, TicketService::default());
    shop.define(&sites, "berlin", &shop.script("berlin").replace("$$", "$QUORATE_TOKEN"), "").await;
    let (berlin, backup) = (cli(&sites, "berlin"), shop.file("backup"));
    let above = async |args: &[&str]| berlin.stdout(&[&["--at", LEVEL], args].concat()).await;
    let restore = ["--at", LEVEL, "restore", "--yes", backup.to_str().unwrap()];
    shop.define_ticket(&berlin, TICKET).await;
    shop.wait_for_run_in("berlin").await;
    above(&["backup", backup.to_str().unwrap()]).await;
    above(&["maintenance", "on", "--service", "shop", "--reason=test"]).await;
    assert!(berlin.run(&restore).await.stderr.contains("end the maintenance first"));
    above(&["maintenance", "off", "--service", "shop", "--yes"]).await;
    above(&["service", "stop", "shop", "--wait"]).await;
    let before = sites.client("berlin").quorum().await.unwrap().quorum.unwrap().epoch;
    berlin.stdout(&restore).await;
    let token = shop.wait_for_run_in("berlin").await;
    assert!(token.split('.').next().unwrap().parse::<u64>().unwrap() >> 32 > before, "{token} after epoch {before}");
}

#[tokio::test(flavor = "multi_thread")]
async fn manual_ticket_neither_moves_in_a_shutdown_nor_prevents_it() {
    let mut sites = Sites::form(&THREE_SITES).await;
    let (shop, berlin) = (open_shop(&sites, "failover = 'manual'\n").await, cli(&sites, "berlin"));
    berlin.wait_until_healthy().await;
    let output = berlin.run(&["shutdown", "--yes"]).await;
    output.assert_exit(0, "the ticket shop is manual");
    sites.site_mut("berlin").agent_mut("n1").exit().await;
    cli(&sites, "paris").wait_for_output(&["--at", LEVEL, "service", "why", "shop"], " free ").await;
    assert_eq!(shop.sites(), ["berlin"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn d4_restores_without_a_voter_leave_room_for_tokens_on_both_levels() {
    let (mut sites, shop) = (Sites::form(&[("berlin", 3), ("paris", 1), ("rome", 1)]).await, TicketService::default());
    shop.define_in_all(&sites, &["berlin"]).await;
    let (berlin, backup) = (cli(&sites, "berlin"), shop.file("backup"));
    berlin.wait_until_healthy().await;
    let leader = sites.site("berlin").primary().await;
    let other = sites.site("berlin").others(&leader)[0].to_owned();
    sites.site_mut("berlin").agent_mut(&other).sigkill();
    sites.site_mut("rome").agent_mut("n1").sigkill();
    berlin.wait_for_output(&["status"], "missing sites: rome").await;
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
