//! Tickets follow the state of their services (H3, H10), and each site reports the state of the whole.

use std::{fs, os::unix::fs::PermissionsExt, path::PathBuf};

use quorate_tests::{
    Cli, LIMIT,
    shop::Shop,
    sites::{LEVEL, Sites},
    tls::Certificates,
    wait_for, wait_until,
};

const THREE: [(&str, usize); 3] = [("berlin", 1), ("paris", 1), ("rome", 1)];
const TICKET: &str = "sites = ['berlin', 'paris']\nstop_within = '2s'\n";

fn cli(sites: &Sites, site: &str) -> Cli {
    Cli::new(sites.site(site).agents().iter().map(|agent| agent.socket()))
}

/// Runs the shop in berlin. `keys` are further lines of its ticket.
async fn open(sites: &Sites, keys: &str) -> Shop {
    let shop = Shop::default();
    shop.open(sites, &["berlin", "paris"]).await;
    shop.allow(&cli(sites, "paris"), &format!("{TICKET}{keys}")).await;
    shop.runs_in("berlin").await;
    shop
}

/// Waits until a command prints these words. Returns its output.
async fn says(cli: &Cli, args: &[&str], words: &str) -> String {
    wait_for(format!("{args:?} to say {words:?}"), LIMIT, async || {
        let output = cli.run(args).await;
        if output.stdout.contains(words) { Ok(output.stdout) } else { Err(format!("{output:?}")) }
    })
    .await
}

async fn is_healthy(cli: &Cli) {
    wait_for("a status without problems", LIMIT, async || {
        let output = cli.run(&["status", "--check"]).await;
        if output.code == 0 { Ok(()) } else { Err(output.stdout) }
    })
    .await;
}

/// Runs the first command that a text suggests after this label, as it is printed.
async fn follow_hint(cli: &Cli, text: &str, label: &str, more: &[&str]) {
    let hint = text.lines().find_map(|line| line.trim().strip_prefix(label)?.strip_prefix(" quorate ")).unwrap();
    cli.stdout(&[&Vec::from_iter(hint.split(' ')), more].concat()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn h10_ticket_waits_for_the_process_of_a_removed_service() {
    let (sites, shop) = (Sites::form(&THREE).await, Shop::default());
    let slow = format!(
        "trap left=100 TERM; left=-1; while [ $left -ne 0 ]; do echo berlin $$ >> {}; left=$((left - 1)); sleep 0.05; done",
        shop.log().display()
    );
    shop.define(&sites, "berlin", &slow, "stop_timeout = '60s'\n").await;
    shop.open(&sites, &["paris"]).await;
    let berlin = cli(&sites, "berlin");
    shop.allow(&berlin, TICKET).await;
    shop.runs_in("berlin").await;
    is_healthy(&berlin).await;

    let renamed = shop.file("renamed.toml");
    fs::write(&renamed, "services.new = { command = ['sleep', '600'], ticket = 'shop' }").unwrap();
    berlin.stdout(&["service", "apply", "--prune", "--yes", renamed.to_str().unwrap()]).await;
    berlin.stdout(&["--at", LEVEL, "service", "move", "shop", "paris"]).await;
    shop.runs_in("paris").await;
    berlin.stdout(&["recovery", "--wait"]).await;
    assert_eq!(shop.sites(), ["berlin", "paris"]);
}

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
async fn h3_former_voter_stands_down_when_it_meets_its_successor() {
    let (mut sites, shop) = (Sites::form(&THREE[..2]).await, Shop::default());
    let paris = cli(&sites, "paris");
    paris.stdout(&["--at", LEVEL, "voters", "pin", "berlin"]).await;
    shop.open(&sites, &["berlin", "paris"]).await;
    shop.allow(&paris, &format!("{TICKET}failover = 'manual'\n")).await;
    shop.runs_in("berlin").await;
    wait_until("a copy of the database in paris", async || {
        sites.client("paris").voters().await.is_ok_and(|answer| answer.copy_names == ["paris"])
    })
    .await;
    wait_until("paris to know the ticket", async || {
        sites.client("paris").services().await.is_ok_and(|answer| !answer.services.is_empty())
    })
    .await;

    sites.site_mut("berlin").agent_mut("n1").kill_dash_nine();
    let uid = wait_for("the loss of quorum", LIMIT, async || {
        let quorum = sites.client("paris").quorum().await.map_err(|why| why.to_string())?.quorum.unwrap_or_default();
        if quorum.granted { Err(format!("{quorum:?}")) } else { Ok(quorum.cluster_uid) }
    })
    .await;
    paris.stdout(&["--at", LEVEL, "force-new-cluster", "--cluster-uid", &uid]).await;
    says(&paris, &["--at", LEVEL, "service", "why", "shop"], " free ").await;
    paris.stdout(&["--at", LEVEL, "free", "--all-reserved", "--yes"]).await;
    shop.runs_in("paris").await;

    sites.site_mut("berlin").agent_mut("n1").restart();
    says(&cli(&sites, "berlin"), &["status"], "rejoin").await;
    says(&paris, &["status"], "change above.rejoin on the agents of berlin").await;
    shop.runs_in("paris").await;
    assert_eq!(shop.sites(), ["berlin", "paris"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_agent_that_can_represent_its_site_gets_the_seat_back() {
    let mut sites = Sites::form(&[("berlin", 3), ("paris", 1), ("rome", 1)]).await;
    for name in ["n2", "n3"] {
        let agent = sites.site_mut("berlin").agent_mut(name);
        fs::write(agent.spec().data.with_extension("toml"), "").unwrap();
        agent.kill_dash_nine();
        agent.restart();
        sites.site("berlin").quorum_all().await;
    }
    sites.site_mut("berlin").agent_mut("n1").kill_dash_nine();
    sites.site("berlin").held_by_another("n2", "n1").await;
    sites.site_mut("berlin").agent_mut("n1").restart();
    sites.site("berlin").quorum_all().await;
    wait_until("n1 to lead again", async || sites.site("berlin").holder().await == "n1").await;
    sites.quorum().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn standby_with_bad_certificate_files_is_reported_and_does_not_get_the_seat() {
    let authority = Certificates::new("sites");
    let mut sites = Sites::form_with_tls(&[("berlin", 3), ("paris", 1), ("rome", 1)], &authority).await;
    let berlin = cli(&sites, "berlin");
    is_healthy(&berlin).await;
    let leader = sites.site("berlin").holder().await;
    let bad = sites.site("berlin").others(&leader)[0].to_owned();
    let file = sites.site("berlin").agent(&bad).spec().data.with_extension("toml");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("berlin.pem", "missing.pem")).unwrap();
    let plan = berlin.run(&["upgrade", "--run", "--all", "--yes", &bad]).await;
    assert!(plan.code == 5 && plan.stderr.contains("missing.pem"), "{plan:?}");

    sites.site_mut("berlin").agent_mut(&bad).kill_dash_nine();
    sites.site_mut("berlin").agent_mut(&bad).restart();
    sites.site("berlin").quorum_all().await;
    says(&Cli::new([sites.site("berlin").agent(&leader).socket()]), &["status"], &format!("{bad} cannot represent"))
        .await;
    sites.site_mut("berlin").agent_mut(&leader).kill_dash_nine();
    sites.site("berlin").held_by_another(&bad, &leader).await;
    wait_until("the third agent to lead", async || sites.site("berlin").quorum(&bad).await.holder != bad).await;
    sites.quorum().await;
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
async fn h2_ticket_goes_on_when_the_only_voting_site_changes_its_seat() {
    let (mut sites, shop) = (Sites::form(&[("berlin", 3), ("paris", 1)]).await, Shop::default());
    let paris = cli(&sites, "paris");
    paris.stdout(&["--at", LEVEL, "voters", "pin", "berlin"]).await;
    let quorum = async |sites: &Sites| sites.client("paris").quorum().await.unwrap().quorum.unwrap();
    wait_until("berlin to lead", async || quorum(&sites).await.holder == "berlin").await;
    shop.open(&sites, &["paris"]).await;
    shop.allow(&paris, "sites = ['paris']\n").await;
    let (process, epoch) = (shop.runs_in("paris").await, quorum(&sites).await.epoch);

    let leader = sites.site("berlin").holder().await;
    sites.site("berlin").agent(&leader).sigterm();
    sites.site_mut("berlin").agent_mut(&leader).exit().await;
    wait_until("the grant of the next seat", async || quorum(&sites).await.epoch > epoch).await;
    assert_eq!(shop.runs_in("paris").await, process);
}

/// Runs the shop in berlin with a resource that fails to stop. Returns the file that stands for the active resource.
async fn open_with_failing_stop(sites: &mut Sites, shop: &Shop) -> PathBuf {
    let (root, file) = (shop.file("ocf"), shop.file("ocf/resource.d/test/Disk"));
    fs::create_dir_all(file.parent().unwrap()).unwrap();
    fs::write(
        &file,
        "#!/bin/sh\ncase $1 in start) touch $0.on;; stop) test ! -e $0.on;; monitor) test -e $0.on || exit 7;; esac\n",
    )
    .unwrap();
    fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).unwrap();
    let agent = sites.site_mut("berlin").agent_mut("n1");
    agent.kill_dash_nine();
    agent.spec_mut().launcher = vec!["env".to_owned(), format!("OCF_ROOT={}", root.display())];
    agent.restart();
    sites.quorum().await;
    let resource = "[services.disk]\nticket = 'shop'\nocf.agent = 'test:Disk'\n";
    shop.define(sites, "berlin", &shop.script("berlin"), resource).await;
    shop.open(sites, &["paris"]).await;
    let paris = cli(sites, "paris");
    shop.allow(&paris, TICKET).await;
    shop.runs_in("berlin").await;
    is_healthy(&paris).await;
    file.with_extension("on")
}

#[tokio::test(flavor = "multi_thread")]
async fn h10_failed_stop_in_a_restart_holds_the_ticket_after_the_loss_of_its_site() {
    let (mut sites, shop) = (Sites::form(&THREE).await, Shop::default());
    open_with_failing_stop(&mut sites, &shop).await;
    let paris = cli(&sites, "paris");
    cli(&sites, "berlin").stdout(&["service", "restart", "disk"]).await;
    says(&paris, &["status"], "shop: degraded").await;
    says(&paris, &["--at", LEVEL, "fence", "list"], "shop/0").await;
    sites.site_mut("berlin").agent_mut("n1").kill_dash_nine();
    says(&paris, &["--at", LEVEL, "service", "why", "shop"], "confirm-stopped").await;
    assert_eq!(shop.sites(), ["berlin"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn h10_failed_stop_holds_the_ticket_through_a_restart_of_the_only_agent() {
    let (mut sites, shop) = (Sites::form(&THREE).await, Shop::default());
    let resource = open_with_failing_stop(&mut sites, &shop).await;
    let paris = cli(&sites, "paris");
    shop.allow(&paris, &TICKET.replace("'berlin', ", "")).await;
    says(&paris, &["--at", LEVEL, "fence", "list"], "shop/0").await;
    sites.site_mut("berlin").agent_mut("n1").kill_dash_nine();
    says(&paris, &["--at", LEVEL, "service", "why", "shop"], "confirm-stopped").await;
    sites.site_mut("berlin").agent_mut("n1").restart();
    says(&paris, &["--at", LEVEL, "service", "why", "shop"], "in berlin, where disk has failed to stop").await;
    assert_eq!(shop.sites(), ["berlin"]);
    fs::remove_file(resource).unwrap();
    shop.runs_in("paris").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn h3_ticket_with_required_fencing_leaves_a_lost_site_only_after_a_proof() {
    let (mut sites, shop) = (Sites::form(&THREE).await, Shop::default());
    for site in ["berlin", "paris"] {
        shop.define(&sites, site, &shop.script(site), "fencing = 'required'\n").await;
    }
    let rome = cli(&sites, "rome");
    shop.allow(&rome, TICKET).await;
    shop.runs_in("berlin").await;
    rome.stdout(&["--at", LEVEL, "service", "move", "shop", "paris", "--wait"]).await;
    shop.runs_in("paris").await;
    is_healthy(&rome).await;
    sites.site_mut("paris").agent_mut("n1").kill_dash_nine();
    says(&rome, &["--at", LEVEL, "service", "why", "shop"], "no device can fence a site").await;
    assert_eq!(shop.sites(), ["berlin", "paris"]);
    rome.stdout(&["--at", LEVEL, "fence", "confirm", "paris", "--yes"]).await;
    shop.runs_in("berlin").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ticket_with_required_fencing_moves_when_its_site_leaves() {
    let (sites, shop) = (Sites::form(&THREE).await, Shop::default());
    shop.define(&sites, "berlin", &shop.script("berlin"), "fencing = 'required'\n").await;
    shop.open(&sites, &["paris"]).await;
    let berlin = cli(&sites, "berlin");
    shop.allow(&berlin, TICKET).await;
    shop.runs_in("berlin").await;
    berlin.stdout(&["--at", LEVEL, "leave", "--yes"]).await;
    shop.runs_in("paris").await;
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
async fn h10_failed_stop_is_reported_in_every_site_and_holds_the_ticket_also_after_the_loss_of_its_site() {
    let (mut sites, shop) = (Sites::form(&THREE).await, Shop::default());
    let resource = open_with_failing_stop(&mut sites, &shop).await;
    let paris = cli(&sites, "paris");
    paris.stdout(&["--at", LEVEL, "service", "move", "shop", "paris"]).await;
    says(&paris, &["status"], "site berlin: service disk has failed to stop").await;
    says(&paris, &["status"], "next: quorate --at eu fence list").await;
    // The primary records the failed stop within a heartbeat.
    says(&paris, &["--at", LEVEL, "recovery", "what-if", "--fail", "berlin"], "may still run there").await;
    sites.site_mut("berlin").agent_mut("n1").kill_dash_nine();
    sites.quorum().await;
    says(&paris, &["--at", LEVEL, "service", "why", "shop"], "confirm-stopped").await;
    assert_eq!(shop.sites(), ["berlin"]);
    fs::remove_file(resource).unwrap();
    paris.stdout(&["--at", LEVEL, "maintenance", "confirm-stopped", "berlin", "--yes"]).await;
    shop.runs_in("paris").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn site_whose_services_are_disabled_or_whose_nodes_are_drained_is_no_standby() {
    let sites = Sites::form(&THREE).await;
    let (_shop, berlin, paris) = (open(&sites, "").await, cli(&sites, "berlin"), cli(&sites, "paris"));
    for (change, undo, words) in [
        (&["service", "disable", "db", "--reason=test"][..], &["service", "enable", "db"][..], "disabled there"),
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
async fn standby_with_the_files_of_another_ca_says_so() {
    let (authority, other) = (Certificates::new("sites"), Certificates::new("other"));
    let mut sites = Sites::form_with_tls(&[("berlin", 3), ("paris", 1), ("rome", 1)], &authority).await;
    let leader = sites.site("berlin").holder().await;
    let name = sites.site("berlin").others(&leader)[0].to_owned();
    let agent = sites.site_mut("berlin").agent_mut(&name);
    let [ours, theirs] =
        [authority.ca(), other.node("berlin").key].map(|file| file.parent().unwrap().display().to_string());
    let file = agent.spec().data.with_extension("toml");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace(&ours, &theirs)).unwrap();
    agent.kill_dash_nine();
    agent.restart();
    says(&Cli::new([agent.socket()]), &["status"], "[above.tls] of this agent does not fit").await;
}

/// Runs a shop that requires fencing in berlin, and waits until paris has lost that site.
async fn lose_site_with_fencing(sites: &mut Sites, shop: &Shop) -> Cli {
    for site in ["berlin", "paris"] {
        shop.define(sites, site, &shop.script(site), "fencing = 'required'\n").await;
    }
    let paris = cli(sites, "paris");
    shop.allow(&paris, TICKET).await;
    shop.runs_in("berlin").await;
    sites.site_mut("berlin").agent_mut("n1").kill_dash_nine();
    says(&paris, &["--at", LEVEL, "fence", "list"], "berlin may still run shop/0").await;
    paris
}

#[tokio::test(flavor = "multi_thread")]
async fn h3_rebuilt_site_gives_no_proof() {
    let (mut sites, shop) = (Sites::form(&THREE).await, Shop::default());
    let paris = lose_site_with_fencing(&mut sites, &shop).await;
    let agent = sites.site_mut("berlin").agent_mut("n1");
    // The runner of the service may still write into the folder.
    fs::rename(&agent.spec().data, agent.spec().data.with_extension("lost")).unwrap();
    agent.restart();
    says(&paris, &["--at", LEVEL, "service", "why", "shop"], "in berlin, which has joined as a new member").await;
    assert_eq!(shop.sites(), ["berlin"]);
    paris.stdout(&["--at", LEVEL, "fence", "confirm", "berlin", "--yes"]).await;
    shop.runs_in("paris").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn h3_renamed_ticket_waits_for_the_proof_of_its_earlier_name() {
    let (mut sites, shop) = (Sites::form(&THREE).await, Shop::default());
    let (paris, file) = (lose_site_with_fencing(&mut sites, &shop).await, shop.file("new.toml"));
    let apply = ["service", "apply", "--prune", "--yes", file.to_str().unwrap()];
    fs::write(&file, format!("[services.db]\ncommand = ['sh', '-c', {:?}]\nticket = 'new'", shop.script("paris")))
        .unwrap();
    paris.stdout(&apply).await;
    fs::write(&file, format!("[tickets.new]\n{TICKET}")).unwrap();
    paris.stdout(&[&["--at", LEVEL], &apply[..]].concat()).await;
    let words = "shop may still run in berlin, which is lost (see `quorate --at eu fence confirm berlin`)";
    says(&paris, &["--at", LEVEL, "service", "why", "new"], words).await;
    assert_eq!(shop.sites(), ["berlin"]);
    paris.stdout(&["--at", LEVEL, "fence", "confirm", "berlin", "--yes"]).await;
    shop.runs_in("paris").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn h10_new_ticket_of_a_service_waits_for_its_failed_stop() {
    let (mut sites, shop) = (Sites::form(&THREE).await, Shop::default());
    let resource = open_with_failing_stop(&mut sites, &shop).await;
    let (paris, file) = (cli(&sites, "paris"), shop.file("new.toml"));
    let apply = ["service", "apply", "--yes", file.to_str().unwrap()];
    for (site, kind) in [("berlin", "ocf.agent = 'test:Disk'"), ("paris", "command = ['sleep', '600']")] {
        fs::write(&file, format!("[services.disk]\nticket = 'new'\n{kind}")).unwrap();
        cli(&sites, site).stdout(&apply).await;
    }
    says(&paris, &["status"], "disk has failed to stop").await;
    fs::write(&file, "[tickets.new]\nsites = ['paris']").unwrap();
    paris.stdout(&[&["--at", LEVEL], &apply[..]].concat()).await;
    says(&paris, &["--at", LEVEL, "service", "why", "new"], "in berlin, where disk has failed to stop").await;
    fs::remove_file(resource).unwrap();
    says(&paris, &["service", "why", "disk"], "disk runs: 1 of 1").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn site_whose_services_are_disabled_gets_no_ticket_and_the_last_site_warns_when_it_leaves() {
    let sites = Sites::form(&THREE).await;
    let (_shop, berlin, paris) = (open(&sites, "").await, cli(&sites, "berlin"), cli(&sites, "paris"));
    paris.stdout(&["service", "disable", "db", "--reason=test"]).await;
    says(&berlin, &["status"], "disabled there").await;
    let left = berlin.run(&["--at", LEVEL, "leave", "--yes"]).await;
    assert!(left.stderr.contains("the ticket shop will run nowhere"), "{left:?}");
    says(&paris, &["--at", LEVEL, "service", "why", "shop"], "paris: its services are disabled there").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn fencing_under_a_ticket_is_refused_while_another_site_would_ignore_it() {
    let (mut sites, shop) = (Sites::form(&THREE).await, Shop::default());
    let agent = sites.site_mut("rome").agent_mut("n1");
    agent.kill_dash_nine();
    agent.spec_mut().flags.push("--disable-feature=fencing".into());
    agent.restart();
    let file = shop.file("db.toml");
    fs::write(&file, "services.db = { command = ['sleep', '600'], ticket = 'shop', fencing = 'required' }").unwrap();
    wait_until("the refusal", async || {
        let plan = cli(&sites, "berlin").run(&["service", "apply", "--dry-run", file.to_str().unwrap()]).await;
        plan.stderr.contains("'rome' does not support fencing")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn h10_ticket_waits_for_a_later_member_of_its_group() {
    let (mut sites, shop) = (Sites::form(&THREE).await, Shop::default());
    let resource = open_with_failing_stop(&mut sites, &shop).await;
    let (berlin, file) = (cli(&sites, "berlin"), shop.file("group.toml"));
    let flag = resource.with_file_name("Late");
    fs::copy(resource.with_extension(""), &flag).unwrap();
    let late = "[services.late]\nocf.agent = 'test:Late'\nplacement.with = 'db'\nfencing = 'required'";
    fs::write(&file, late).unwrap();
    let plan = berlin.stdout(&["service", "apply", "--yes", "--wait", file.to_str().unwrap()]).await;
    assert!(plan.contains("give it ticket = \"shop\" too"), "{plan}");
    says(&berlin, &["--at", LEVEL, "fence", "list"], "shop/0").await;
    berlin.stdout(&["--at", LEVEL, "service", "move", "shop", "paris"]).await;
    says(&cli(&sites, "paris"), &["status"], "service late has failed to stop").await;
    fs::remove_file(resource).unwrap();
    says(&berlin, &["--at", LEVEL, "service", "why", "shop"], "late has failed to stop").await;
    assert_eq!(shop.sites(), ["berlin"]);
    fs::remove_file(flag.with_extension("on")).unwrap();
    shop.runs_in("paris").await;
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
async fn shutdown_of_a_site_warns_of_its_ticket() {
    let sites = Sites::form(&THREE).await;
    let _shop = open(&sites, "").await;
    let output = cli(&sites, "berlin").run(&["shutdown", "--yes"]).await;
    assert!(output.stderr.contains("the ticket shop waits for an operator"), "{output:?}");
}
