//! Tests that each site reports the status of the cluster of clusters, and that its hints work as printed.

use std::fs;

use quorate_tests::{
    Cli,
    shop::Shop,
    sites::{LEVEL, Sites},
    wait_until,
};

use crate::support::{THREE, TICKET, cli, is_healthy, open, says};

/// Runs the first command that a text suggests after this label, as it is printed.
async fn follow_hint(cli: &Cli, text: &str, label: &str, more: &[&str]) {
    let hint = text.lines().find_map(|line| line.trim().strip_prefix(label)?.strip_prefix(" quorate ")).unwrap();
    cli.stdout(&[&Vec::from_iter(hint.split(' ')), more].concat()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn isolated_site_says_so_and_lists_no_ticket() {
    let mut sites = Sites::form(&THREE).await;
    let (_shop, berlin) = (open(&sites, "").await, cli(&sites, "berlin"));
    is_healthy(&berlin).await;
    let ticket = &berlin.json(&["status"]).await["above"][0]["tickets"][0];
    assert_eq!((&ticket["site_name"], &ticket["standby"]), (&"berlin".into(), &"paris".into()), "{ticket}");
    says(&berlin, &["sites"], "shop").await;

    ["paris", "rome"].into_iter().for_each(|site| sites.site_mut(site).agent_mut("n1").kill_dash_nine());
    says(&berlin, &["status"], "eu: no quorum, so tickets stop here unless they are in maintenance").await;
    assert_ne!(berlin.run(&["status", "--check"]).await.code, 0);
    let listed = berlin.stdout(&["sites"]).await;
    assert!(!listed.contains("shop"), "{listed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn hints_for_a_manual_ticket_work_as_printed() {
    let mut sites = Sites::form(&THREE).await;
    let (shop, paris) = (open(&sites, "failover = 'manual'\n").await, cli(&sites, "paris"));
    sites.site_mut("berlin").agent_mut("n1").kill_dash_nine();
    let why = says(&paris, &["--at", LEVEL, "service", "why", "shop"], " free ").await;
    follow_hint(&paris, &paris.stdout(&["status"]).await, "next:", &[]).await;
    follow_hint(&paris, &why, "What helps:", &["--yes"]).await;
    shop.runs_in("paris").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn upgrade_plan_of_a_site_with_one_agent_says_that_its_services_stop() {
    let sites = Sites::form(&THREE).await;
    let (_shop, berlin) = (open(&sites, "").await, cli(&sites, "berlin"));
    is_healthy(&berlin).await;
    let step = &berlin.json(&["upgrade", "--all", "--end-quorum"]).await["nodes"][0];
    assert_eq!((&step["stopped_services"][0], step["moved_services"].get(0)), (&"db".into(), None), "{step}");
}

#[tokio::test(flavor = "multi_thread")]
async fn output_about_a_ticket_has_its_keys_and_the_unchanged_text_of_its_author() {
    let sites = Sites::form(&THREE).await;
    let description = "see `quorate status`";
    let (shop, berlin) = (open(&sites, &format!("description = '{description}'\n")).await, cli(&sites, "berlin"));
    for format in [&[][..], &["--toml"], &["-o", "json"]] {
        let shown = berlin.stdout(&[&["--at", LEVEL, "service", "show", "shop"], format].concat()).await;
        assert!(shown.contains(description), "{shown}");
    }
    let file = shop.file("changed.toml");
    let plan = async |keys: &str| {
        fs::write(&file, format!("[tickets.shop]\n{keys}")).unwrap();
        berlin.run(&["--at", LEVEL, "service", "apply", "--dry-run", file.to_str().unwrap()]).await
    };
    let changed = plan("stop_within = '3s'").await.stdout;
    assert!(["stop_within:", "sites:", description].iter().all(|words| changed.contains(words)), "{changed}");
    let refused = plan("stop_within = '1m'").await.stderr;
    assert!(refused.contains("ticket shop: stop_within"), "{refused}");
}

#[tokio::test(flavor = "multi_thread")]
async fn status_reports_a_missing_arbitrator_also_after_a_restart_of_the_other_sites() {
    let mut sites = Sites::form(&THREE).await;
    let (_shop, berlin) = (open(&sites, "").await, cli(&sites, "berlin"));
    is_healthy(&berlin).await;
    ["rome", "berlin", "paris"].into_iter().for_each(|site| sites.site_mut(site).agent_mut("n1").kill_dash_nine());
    for site in ["berlin", "paris"] {
        sites.site_mut(site).agent_mut("n1").restart();
    }
    says(&berlin, &["status"], "missing sites: rome").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn output_for_the_name_of_the_own_site_is_not_about_tickets() {
    let sites = Sites::form(&THREE).await;
    let berlin = cli(&sites, "berlin");
    let own = sites.site("berlin").agent("n1").client().levels().await.unwrap().remove(0);
    says(&berlin, &["--at", &own, "fence", "list"], "no fence devices are defined").await;
    says(&berlin, &["--at", LEVEL, "fence", "list"], "no ticket needs a proof").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn site_that_has_just_restarted_never_says_that_there_are_no_tickets() {
    let mut sites = Sites::form(&THREE).await;
    let (_shop, paris) = (open(&sites, "").await, cli(&sites, "paris"));
    sites.site_mut("paris").agent_mut("n1").kill_dash_nine();
    sites.site_mut("paris").agent_mut("n1").restart();
    wait_until("the list of tickets", async || {
        let output = paris.run(&["--at", LEVEL, "service", "list"]).await;
        assert!(output.code != 0 || output.stdout.contains("shop"), "{output:?}");
        output.code == 0
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn plan_warns_of_late_fencing_and_of_a_service_that_leaves_its_ticket() {
    let sites = Sites::form(&THREE).await;
    let shop = open(&sites, "").await;
    let file = shop.file("db.toml");
    for (site, keys, words) in [
        ("berlin", "ticket = 'shop'\nfencing = 'required'", "`quorate --at eu fence list` shows it"),
        (
            "berlin",
            "ticket = 'shop'\n[services.ip]\nticket = 'shop'\nocf.agent = 'test:Address'",
            "another site starts it too",
        ),
        ("paris", "", "another site still runs it under the ticket shop"),
    ] {
        fs::write(&file, format!("[services.db]\ncommand = ['sleep', '600']\n{keys}")).unwrap();
        says(&cli(&sites, site), &["service", "apply", "--dry-run", file.to_str().unwrap()], words).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn move_that_a_maintenance_interrupts_says_that_the_ticket_runs_nowhere() {
    let (sites, shop) = (Sites::form(&THREE).await, Shop::default());
    let gate = shop.file("gate");
    let script =
        format!("trap 'until [ -e {} ]; do sleep 0.1; done; exit' TERM; {}", gate.display(), shop.script("berlin"));
    shop.define(&sites, "berlin", &script, "stop_timeout = '60s'\n").await;
    shop.open(&sites, &["paris"]).await;
    let berlin = cli(&sites, "berlin");
    shop.allow(&berlin, TICKET).await;
    is_healthy(&berlin).await;
    let interrupt = async {
        says(&berlin, &["service", "list"], "stopping").await;
        let release = async {
            wait_until("the maintenance", async || {
                sites.client("berlin").services().await.is_ok_and(|answer| !answer.maintenance.is_empty())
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
async fn plan_refuses_a_program_that_lacks_a_feature_of_the_cluster_of_clusters() {
    let sites = Sites::form(&THREE).await;
    let paris = cli(&sites, "paris");
    is_healthy(&paris).await;
    paris.stdout(&["--at", LEVEL, "value", "put", "key", "value"]).await;
    let file = sites.site("paris").agent("n1").spec().data.with_extension("toml");
    fs::write(&file, format!("disabled_features = ['value-history']\n{}", fs::read_to_string(&file).unwrap())).unwrap();
    says(&paris, &["upgrade", "--all", "--end-quorum"], "the cluster of clusters uses value-history").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn shutdown_warns_of_a_maintenance_and_of_the_loss_of_quorum_above() {
    let mut sites = Sites::form(&THREE).await;
    let (_shop, berlin) = (open(&sites, "").await, cli(&sites, "berlin"));
    is_healthy(&berlin).await;
    berlin.stdout(&["--at", LEVEL, "maintenance", "on", "--service", "shop", "--reason=test"]).await;
    // Without --yes the command ends after its warnings.
    let warns = async |words: &str| {
        wait_until(words, async || berlin.run(&["shutdown"]).await.stderr.contains(words)).await;
    };
    warns("maintenance confirm-stopped berlin").await;
    sites.site_mut("rome").agent_mut("n1").kill_dash_nine();
    warns("eu will lose quorum").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn check_never_passes_without_the_tickets() {
    let mut sites = Sites::form(&THREE).await;
    let (_shop, rome) = (open(&sites, "").await, cli(&sites, "rome"));
    is_healthy(&rome).await;
    sites.site_mut("berlin").agent_mut("n1").kill_dash_nine();
    wait_until("a failed check", async || {
        let output = rome.run(&["--timeout=1s", "status", "--check"]).await;
        assert!(output.code != 0 || output.stdout.contains("Ticket"), "{output:?}");
        output.code != 0
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn check_fails_while_a_ticket_has_not_started() {
    let (sites, shop) = (Sites::form(&THREE).await, Shop::default());
    let keys = "start_timeout = '1h'\nreadiness = { command = ['false'] }\n";
    for site in ["berlin", "paris"] {
        shop.define(&sites, site, &shop.script(site), keys).await;
    }
    let rome = cli(&sites, "rome");
    shop.allow(&rome, TICKET).await;
    says(&rome, &["status"], "next: quorate --at eu service why shop").await;
}
