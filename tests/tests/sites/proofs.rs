//! Tests that a ticket stays in its site until its processes have certainly ended (H3, H10).

use std::{fs, os::unix::fs::PermissionsExt, path::PathBuf};

use quorate_tests::{
    Cli,
    sites::{LEVEL, Sites},
    ticket_service::TicketService,
};

use crate::sites::support::{THREE_SITES, TICKET, cli};

const ACCEPT: &str = "\naccept_risks = ['runs-twice']";

#[tokio::test(flavor = "multi_thread")]
async fn h10_ticket_waits_for_the_process_of_a_removed_service() {
    let (sites, shop) = (Sites::form(&THREE_SITES).await, TicketService::default());
    let slow = format!(
        "trap left=100 TERM; left=-1; while [ $left -ne 0 ]; do echo berlin $$ >> {}; left=$((left - 1)); sleep 0.05; done",
        shop.log().display()
    );
    shop.define(&sites, "berlin", &slow, "stop_timeout = '60s'\n").await;
    shop.define_in_all(&sites, &["paris"]).await;
    let berlin = cli(&sites, "berlin");
    shop.define_ticket(&berlin, TICKET).await;
    shop.wait_for_run_in("berlin").await;
    berlin.wait_until_healthy().await;

    let renamed = shop.file("renamed.toml");
    fs::write(&renamed, "services.new = { command = ['sleep', '600'], ticket = 'shop' }").unwrap();
    berlin.stdout(&["service", "apply", "--prune", "--yes", renamed.to_str().unwrap()]).await;
    berlin.stdout(&["--at", LEVEL, "service", "move", "shop", "paris"]).await;
    shop.wait_for_run_in("paris").await;
    berlin.stdout(&["recovery", "--wait"]).await;
    assert_eq!(shop.sites(), ["berlin", "paris"]);
}

/// Runs the shop in berlin with a resource that fails to stop. Returns the file that stands for the active resource.
async fn open_with_failing_stop(sites: &mut Sites, shop: &TicketService) -> PathBuf {
    let file = shop.file("ocf/resource.d/test/Disk");
    fs::create_dir_all(file.parent().unwrap()).unwrap();
    let script =
        "#!/bin/sh\ncase $1 in start) touch $0.on;; stop) test ! -e $0.on;; monitor) test -e $0.on || exit 7;; esac\n";
    fs::write(&file, script).unwrap();
    fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).unwrap();
    let agent = sites.site_mut("berlin").agent_mut("n1");
    agent.sigkill();
    agent.spec_mut().launcher = vec!["env".to_owned(), shop.ocf_variable()];
    agent.restart();
    sites.quorum().await;
    let resource = "[services.disk]\nticket = 'shop'\nocf.agent = 'test:Disk'\n";
    shop.define(sites, "berlin", &shop.script("berlin"), resource).await;
    shop.define_in_all(sites, &["paris"]).await;
    let paris = cli(sites, "paris");
    shop.define_ticket(&paris, TICKET).await;
    shop.wait_for_run_in("berlin").await;
    paris.wait_until_healthy().await;
    file.with_extension("on")
}

#[tokio::test(flavor = "multi_thread")]
async fn h10_failed_stop_in_a_restart_holds_the_ticket_after_the_loss_of_its_site() {
    let (mut sites, shop) = (Sites::form(&THREE_SITES).await, TicketService::default());
    open_with_failing_stop(&mut sites, &shop).await;
    let paris = cli(&sites, "paris");
    cli(&sites, "berlin").stdout(&["service", "restart", "disk"]).await;
    paris.wait_for_output(&["status"], "shop: degraded").await;
    paris.wait_for_output(&["--at", LEVEL, "fence", "list"], "shop/0").await;
    sites.site_mut("berlin").agent_mut("n1").sigkill();
    paris.wait_for_output(&["--at", LEVEL, "service", "why", "shop"], "confirm-stopped").await;
    assert_eq!(shop.sites(), ["berlin"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn h10_failed_stop_holds_the_ticket_through_a_restart_of_the_only_agent() {
    let (mut sites, shop) = (Sites::form(&THREE_SITES).await, TicketService::default());
    let resource = open_with_failing_stop(&mut sites, &shop).await;
    let paris = cli(&sites, "paris");
    shop.define_ticket(&paris, &TICKET.replace("'berlin', ", "")).await;
    paris.wait_for_output(&["--at", LEVEL, "fence", "list"], "shop/0").await;
    sites.site_mut("berlin").agent_mut("n1").sigkill();
    paris.wait_for_output(&["--at", LEVEL, "service", "why", "shop"], "confirm-stopped").await;
    sites.site_mut("berlin").agent_mut("n1").restart();
    paris.wait_for_output(&["--at", LEVEL, "service", "why", "shop"], "in berlin, where disk has failed to stop").await;
    assert_eq!(shop.sites(), ["berlin"]);
    fs::remove_file(resource).unwrap();
    shop.wait_for_run_in("paris").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn h3_ticket_with_required_fencing_leaves_a_lost_site_only_after_a_proof() {
    let (mut sites, shop) = (Sites::form(&THREE_SITES).await, TicketService::default());
    let rome = open_with_fencing(&sites, &shop, "rome").await;
    rome.stdout(&["--at", LEVEL, "service", "move", "shop", "paris", "--wait"]).await;
    shop.wait_for_run_in("paris").await;
    rome.wait_until_healthy().await;
    sites.site_mut("paris").agent_mut("n1").sigkill();
    rome.wait_for_output(&["--at", LEVEL, "service", "why", "shop"], "no device can fence a site").await;
    assert_eq!(shop.sites(), ["berlin", "paris"]);
    rome.stdout(&["--at", LEVEL, "fence", "confirm", "paris", "--yes"]).await;
    shop.wait_for_run_in("berlin").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ticket_with_required_fencing_moves_when_its_site_leaves() {
    let (sites, shop) = (Sites::form(&THREE_SITES).await, TicketService::default());
    shop.define(&sites, "berlin", &shop.script("berlin"), "fencing = 'required'\n").await;
    shop.define_in_all(&sites, &["paris"]).await;
    let berlin = cli(&sites, "berlin");
    shop.define_ticket(&berlin, TICKET).await;
    shop.wait_for_run_in("berlin").await;
    berlin.stdout(&["--at", LEVEL, "leave", "--yes"]).await;
    shop.wait_for_run_in("paris").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn h10_failed_stop_is_reported_and_holds_ticket_after_site_loss() {
    let (mut sites, shop) = (Sites::form(&THREE_SITES).await, TicketService::default());
    let resource = open_with_failing_stop(&mut sites, &shop).await;
    let paris = cli(&sites, "paris");
    paris.stdout(&["--at", LEVEL, "service", "move", "shop", "paris"]).await;
    paris.wait_for_output(&["status"], "site berlin: service disk has failed to stop").await;
    paris.wait_for_output(&["status"], "next: quorate --at eu fence list").await;
    // The primary records the failed stop within a heartbeat.
    paris.wait_for_output(&["--at", LEVEL, "recovery", "what-if", "--fail", "berlin"], "may still run there").await;
    sites.site_mut("berlin").agent_mut("n1").sigkill();
    sites.quorum().await;
    paris.wait_for_output(&["--at", LEVEL, "service", "why", "shop"], "confirm-stopped").await;
    assert_eq!(shop.sites(), ["berlin"]);
    fs::remove_file(resource).unwrap();
    paris.stdout(&["--at", LEVEL, "maintenance", "confirm-stopped", "berlin", "--yes"]).await;
    shop.wait_for_run_in("paris").await;
}

/// Runs a shop that requires fencing in berlin. Defines its ticket with the CLI of the site `through`, and returns it.
async fn open_with_fencing(sites: &Sites, shop: &TicketService, through: &str) -> Cli {
    for site in ["berlin", "paris"] {
        shop.define(sites, site, &shop.script(site), "fencing = 'required'\n").await;
    }
    let cli = cli(sites, through);
    shop.define_ticket(&cli, TICKET).await;
    shop.wait_for_run_in("berlin").await;
    cli
}

/// Runs a shop that requires fencing in berlin, and waits until paris has lost that site.
async fn lose_site_with_fencing(sites: &mut Sites, shop: &TicketService) -> Cli {
    let paris = open_with_fencing(sites, shop, "paris").await;
    sites.site_mut("berlin").agent_mut("n1").sigkill();
    paris.wait_for_output(&["--at", LEVEL, "fence", "list"], "berlin may still run shop/0").await;
    paris
}

#[tokio::test(flavor = "multi_thread")]
async fn h3_rebuilt_site_gives_no_proof() {
    let (mut sites, shop) = (Sites::form(&THREE_SITES).await, TicketService::default());
    let paris = lose_site_with_fencing(&mut sites, &shop).await;
    let agent = sites.site_mut("berlin").agent_mut("n1");
    // The runner of the service may still write into the folder.
    fs::rename(&agent.spec().data, agent.spec().data.with_extension("lost")).unwrap();
    agent.restart();
    paris
        .wait_for_output(&["--at", LEVEL, "service", "why", "shop"], "in berlin, which has joined as a new member")
        .await;
    assert_eq!(shop.sites(), ["berlin"]);
    paris.stdout(&["--at", LEVEL, "fence", "confirm", "berlin", "--yes"]).await;
    shop.wait_for_run_in("paris").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn h3_renamed_ticket_waits_for_the_proof_of_its_earlier_name() {
    let (mut sites, shop) = (Sites::form(&THREE_SITES).await, TicketService::default());
    let (paris, file) = (lose_site_with_fencing(&mut sites, &shop).await, shop.file("new.toml"));
    let apply = ["service", "apply", "--prune", "--yes", file.to_str().unwrap()];
    let service = format!("[services.db]\ncommand = ['sh', '-c', {:?}]\nticket = 'new'", shop.script("paris"));
    fs::write(&file, service + ACCEPT).unwrap();
    paris.stdout(&apply).await;
    fs::write(&file, format!("[tickets.new]\n{TICKET}")).unwrap();
    paris.stdout(&[&["--at", LEVEL], &apply[..]].concat()).await;
    let expected = "shop may still run in berlin, which is lost (see `quorate --at eu fence confirm berlin`)";
    paris.wait_for_output(&["--at", LEVEL, "service", "why", "new"], expected).await;
    assert_eq!(shop.sites(), ["berlin"]);
    paris.stdout(&["--at", LEVEL, "fence", "confirm", "berlin", "--yes"]).await;
    shop.wait_for_run_in("paris").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn h10_new_ticket_of_a_service_waits_for_its_failed_stop() {
    let (mut sites, shop) = (Sites::form(&THREE_SITES).await, TicketService::default());
    let resource = open_with_failing_stop(&mut sites, &shop).await;
    let (paris, file) = (cli(&sites, "paris"), shop.file("new.toml"));
    let apply = ["service", "apply", "--yes", file.to_str().unwrap()];
    for (site, kind) in [("berlin", "ocf.agent = 'test:Disk'"), ("paris", "command = ['sleep', '600']")] {
        fs::write(&file, format!("[services.disk]\nticket = 'new'\n{kind}{ACCEPT}")).unwrap();
        cli(&sites, site).stdout(&apply).await;
    }
    paris.wait_for_output(&["status"], "disk has failed to stop").await;
    fs::write(&file, "[tickets.new]\nsites = ['paris']").unwrap();
    paris.stdout(&[&["--at", LEVEL], &apply[..]].concat()).await;
    paris.wait_for_output(&["--at", LEVEL, "service", "why", "new"], "in berlin, where disk has failed to stop").await;
    fs::remove_file(resource).unwrap();
    paris.wait_for_output(&["service", "why", "disk"], "disk runs: 1 of 1").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn h10_ticket_waits_for_a_later_member_of_its_group() {
    let (mut sites, shop) = (Sites::form(&THREE_SITES).await, TicketService::default());
    let resource = open_with_failing_stop(&mut sites, &shop).await;
    let (berlin, file) = (cli(&sites, "berlin"), shop.file("group.toml"));
    let flag = resource.with_file_name("Late");
    fs::copy(resource.with_extension(""), &flag).unwrap();
    let late = "[services.late]\nocf.agent = 'test:Late'\nplacement.with = 'db'\nfencing = 'required'";
    fs::write(&file, late).unwrap();
    let apply = ["service", "apply", "--yes", "--wait", file.to_str().unwrap()];
    berlin.run(&apply).await.assert_exit(2, "give it ticket = \"shop\" too");
    fs::write(&file, format!("{late}{ACCEPT}")).unwrap();
    berlin.stdout(&apply).await;
    berlin.wait_for_output(&["--at", LEVEL, "fence", "list"], "shop/0").await;
    berlin.stdout(&["--at", LEVEL, "service", "move", "shop", "paris"]).await;
    cli(&sites, "paris").wait_for_output(&["status"], "service late has failed to stop").await;
    fs::remove_file(resource).unwrap();
    berlin.wait_for_output(&["--at", LEVEL, "service", "why", "shop"], "late has failed to stop").await;
    assert_eq!(shop.sites(), ["berlin"]);
    fs::remove_file(flag.with_extension("on")).unwrap();
    shop.wait_for_run_in("paris").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn shutdown_of_a_site_is_a_proof() {
    let (sites, shop) = (Sites::form(&[("berlin", 3), ("paris", 1), ("rome", 1)]).await, TicketService::default());
    let berlin = open_with_fencing(&sites, &shop, "berlin").await;
    berlin.wait_until_healthy().await;
    let output = berlin.run(&["shutdown", "--yes"]).await;
    output.assert_exit(0, "the ticket shop will move");
    shop.wait_for_run_in("paris").await;
    assert_eq!(shop.sites(), ["berlin", "paris"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn site_that_leaves_with_a_failed_stop_names_the_proof() {
    let (mut sites, shop) = (Sites::form(&THREE_SITES).await, TicketService::default());
    open_with_failing_stop(&mut sites, &shop).await;
    let output = cli(&sites, "berlin").run(&["--at", LEVEL, "leave", "--yes"]).await;
    assert!(output.code != 0 && output.stderr.contains("quorate --at eu fence confirm berlin"), "{output:?}");
    assert_eq!(shop.sites(), ["berlin"]);
}
