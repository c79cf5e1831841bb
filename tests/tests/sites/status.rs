//! Tests that each site reports the status of the cluster of clusters, and that its hints work as printed.

use std::fs;

use quorate_tests::{
    Cli,
    sites::{LEVEL, Sites},
    ticket_service::TicketService,
    wait_until,
};

use crate::sites::support::{THREE_SITES, TICKET, cli, open_shop};

/// Runs the first command that a text suggests after this label, as it is printed.
async fn follow_hint(cli: &Cli, text: &str, label: &str, extra_args: &[&str]) {
    let hint = text.lines().find_map(|line| line.trim().strip_prefix(label)?.strip_prefix(" quorate ")).unwrap();
    cli.stdout(&[&Vec::from_iter(hint.split(' ')), extra_args].concat()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn isolated_site_reports_no_quorum_and_lists_no_ticket() {
    let mut sites = Sites::form(&THREE_SITES).await;
    let (_shop, berlin) = (open_shop(&sites, "").await, cli(&sites, "berlin"));
    berlin.wait_until_healthy().await;
    let ticket = &berlin.json(&["status"]).await["above"][0]["tickets"][0];
    assert_eq!((&ticket["site_name"], &ticket["standby"]), (&"berlin".into(), &"paris".into()), "{ticket}");
    berlin.wait_for_output(&["sites"], "shop").await;

    ["paris", "rome"].into_iter().for_each(|site| sites.site_mut(site).agent_mut("n1").sigkill());
    berlin.wait_for_output(&["status"], "eu: no quorum, so tickets stop here unless they are in maintenance").await;
    assert_ne!(berlin.run(&["status", "--check"]).await.code, 0);
    let listed = berlin.stdout(&["sites"]).await;
    assert!(!listed.contains("shop"), "{listed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn hints_for_a_manual_ticket_work_as_printed() {
    let mut sites = Sites::form(&THREE_SITES).await;
    let (shop, paris) = (open_shop(&sites, "failover = 'manual'\n").await, cli(&sites, "paris"));
    sites.site_mut("berlin").agent_mut("n1").sigkill();
    let explanation = paris.wait_for_output(&["--at", LEVEL, "service", "why", "shop"], " free ").await;
    follow_hint(&paris, &paris.stdout(&["status"]).await, "next:", &[]).await;
    follow_hint(&paris, &explanation, "What helps:", &["--yes"]).await;
    shop.wait_for_run_in("paris").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn upgrade_plan_of_single_agent_site_lists_stopped_services() {
    let sites = Sites::form(&THREE_SITES).await;
    let (_shop, berlin) = (open_shop(&sites, "").await, cli(&sites, "berlin"));
    berlin.wait_until_healthy().await;
    let step = &berlin.json(&["upgrade", "--all", "--end-quorum"]).await["nodes"][0];
    assert_eq!((&step["stopped_services"][0], step["moved_services"].get(0)), (&"db".into(), None), "{step}");
}

#[tokio::test(flavor = "multi_thread")]
async fn ticket_output_uses_its_keys_and_keeps_its_description() {
    let sites = Sites::form(&THREE_SITES).await;
    let description = "see `quorate status`";
    let (shop, berlin) = (open_shop(&sites, &format!("description = '{description}'\n")).await, cli(&sites, "berlin"));
    for format in [&[][..], &["--toml"], &["-o", "json"]] {
        let output = berlin.stdout(&[&["--at", LEVEL, "service", "show", "shop"], format].concat()).await;
        assert!(output.contains(description), "{output}");
    }
    let file = shop.file("changed.toml");
    let plan = async |keys: &str| {
        fs::write(&file, format!("[tickets.shop]\n{keys}")).unwrap();
        berlin.run(&["--at", LEVEL, "service", "apply", "--dry-run", file.to_str().unwrap()]).await
    };
    let changed = plan("stop_within = '3s'").await.stdout;
    assert!(["stop_within:", "sites:", description].iter().all(|expected| changed.contains(expected)), "{changed}");
    let refused = plan("stop_within = '1m'").await.stderr;
    assert!(refused.contains("ticket shop: stop_within"), "{refused}");
}

#[tokio::test(flavor = "multi_thread")]
async fn status_reports_missing_site_after_others_restart() {
    let mut sites = Sites::form(&THREE_SITES).await;
    let (_shop, berlin) = (open_shop(&sites, "").await, cli(&sites, "berlin"));
    berlin.wait_until_healthy().await;
    ["rome", "berlin", "paris"].into_iter().for_each(|site| sites.site_mut(site).agent_mut("n1").sigkill());
    for site in ["berlin", "paris"] {
        sites.site_mut(site).agent_mut("n1").restart();
    }
    berlin.wait_for_output(&["status"], "missing sites: rome").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn output_at_own_site_level_is_not_about_tickets() {
    let sites = Sites::form(&THREE_SITES).await;
    let berlin = cli(&sites, "berlin");
    let own = sites.site("berlin").agent("n1").client().levels().await.unwrap().remove(0);
    berlin.wait_for_output(&["--at", &own, "fence", "list"], "no fence devices are defined").await;
    berlin.wait_for_output(&["--at", LEVEL, "fence", "list"], "no ticket needs a proof").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_site_never_lists_empty_tickets() {
    let mut sites = Sites::form(&THREE_SITES).await;
    let (_shop, paris) = (open_shop(&sites, "").await, cli(&sites, "paris"));
    sites.site_mut("paris").kill_and_restart(&["n1"]);
    wait_until("the list of tickets", async || {
        let output = paris.run(&["--at", LEVEL, "service", "list"]).await;
        assert!(output.code != 0 || output.stdout.contains("shop"), "{output:?}");
        output.code == 0
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn plan_warns_of_late_fencing_and_refuses_a_service_that_leaves_its_ticket() {
    let sites = Sites::form(&THREE_SITES).await;
    let shop = open_shop(&sites, "").await;
    let file = shop.file("db.toml");
    for (site, keys, expected) in [
        ("berlin", "ticket = 'shop'\nfencing = 'required'", "`quorate --at eu fence list` shows it"),
        (
            "berlin",
            "ticket = 'shop'\n[services.ip]\nticket = 'shop'\nocf.agent = 'test:Address'",
            "ip waits for the return of a lost site",
        ),
    ] {
        fs::write(&file, format!("[services.db]\ncommand = ['sleep', '600']\n{keys}")).unwrap();
        cli(&sites, site).wait_for_output(&["service", "apply", "--dry-run", file.to_str().unwrap()], expected).await;
    }
    fs::write(&file, "[services.db]\ncommand = ['sleep', '600']").unwrap();
    let plan = cli(&sites, "paris").run(&["service", "apply", "--dry-run", file.to_str().unwrap()]).await;
    plan.assert_exit(2, "another site still runs it under the ticket shop");
}

#[tokio::test(flavor = "multi_thread")]
async fn move_interrupted_by_maintenance_reports_stopped_ticket() {
    let (sites, shop) = (Sites::form(&THREE_SITES).await, TicketService::default());
    let gate = shop.file("gate");
    let script =
        format!("trap 'until [ -e {} ]; do sleep 0.1; done; exit' TERM; {}", gate.display(), shop.script("berlin"));
    shop.define(&sites, "berlin", &script, "stop_timeout = '60s'\n").await;
    shop.define_in_all(&sites, &["paris"]).await;
    let berlin = cli(&sites, "berlin");
    shop.define_ticket(&berlin, TICKET).await;
    berlin.wait_until_healthy().await;
    let interrupt = async {
        berlin.wait_for_output(&["service", "list"], "stopping").await;
        let release = async {
            wait_until("the maintenance", async || {
                sites.client("berlin").services().await.is_ok_and(|response| !response.maintenance.is_empty())
            })
            .await;
            fs::write(&gate, "").unwrap();
        };
        tokio::join!(berlin.run(&["--at", LEVEL, "maintenance", "on", "--service", "shop", "--reason=test"]), release).0
    };
    let (moved, held) =
        tokio::join!(berlin.run(&["--at", LEVEL, "service", "move", "shop", "paris", "--wait"]), interrupt);
    assert!(held.stderr.contains("shop runs nowhere"), "{held:?}");
    assert_eq!(moved.code, 10, "{moved:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn shutdown_warns_of_a_maintenance_and_of_the_loss_of_quorum_above() {
    let mut sites = Sites::form(&THREE_SITES).await;
    let (_shop, berlin) = (open_shop(&sites, "").await, cli(&sites, "berlin"));
    berlin.wait_until_healthy().await;
    berlin.stdout(&["--at", LEVEL, "maintenance", "on", "--service", "shop", "--reason=test"]).await;
    // Without --yes the command ends after its warnings.
    let wait_for_warning = async |expected: &str| {
        wait_until(expected, async || berlin.run(&["shutdown"]).await.stderr.contains(expected)).await;
    };
    wait_for_warning("maintenance confirm-stopped berlin").await;
    sites.site_mut("rome").agent_mut("n1").sigkill();
    wait_for_warning("eu will lose quorum").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn check_never_passes_without_the_tickets() {
    let mut sites = Sites::form(&THREE_SITES).await;
    let (_shop, rome) = (open_shop(&sites, "").await, cli(&sites, "rome"));
    rome.wait_until_healthy().await;
    sites.site_mut("berlin").agent_mut("n1").sigkill();
    wait_until("a failed check", async || {
        let output = rome.run(&["--timeout=1s", "status", "--check"]).await;
        assert!(output.code != 0 || output.stdout.contains("Ticket"), "{output:?}");
        output.code != 0
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn check_fails_while_a_ticket_has_not_started() {
    let (sites, shop) = (Sites::form(&THREE_SITES).await, TicketService::default());
    let keys = "start_timeout = '1h'\nreadiness = { command = ['false'] }\n";
    for site in ["berlin", "paris"] {
        shop.define(&sites, site, &shop.script(site), keys).await;
    }
    let rome = cli(&sites, "rome");
    shop.define_ticket(&rome, TICKET).await;
    rome.wait_for_output(&["status"], "next: quorate --at eu service why shop").await;
}
