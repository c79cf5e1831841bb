//! Tests of the operator commands for tickets.

use quorate_tests::{
    sites::{LEVEL, Sites},
    ticket_service::TicketService,
};

use crate::sites::support::THREE_SITES;

#[tokio::test(flavor = "multi_thread")]
async fn a_ticket_needs_its_copy_and_is_explained_moved_held_and_freed() {
    let mut sites = Sites::form(&THREE_SITES).await;
    let shop = TicketService::default();
    let copy = "[services.copy]\ncommand = [\"/bin/sleep\", \"600\"]\n";
    for (site, keys) in [("berlin", ""), ("paris", copy), ("rome", copy)] {
        shop.define(&sites, site, &shop.script(site), keys).await;
        sites.site(site).cli(&["n1"]).stdout(&["recovery", "--wait"]).await;
    }
    let cli = sites.site("berlin").cli(&["n1"]);
    let run_above = async |args: &[&str]| cli.stdout(&[&["--at", LEVEL], args].concat()).await;

    shop.define_ticket(&cli, "sites = [\"berlin\", \"paris\", \"rome\"]\nneeds = [\"copy\"]\nstop_within = \"2s\"\n")
        .await;
    shop.wait_for_run_in("paris").await;
    let refused = cli.run(&["--at", LEVEL, "service", "move", "shop", "berlin"]).await;
    assert!(refused.stderr.contains("copy is not ready"), "{refused:?}");
    cli.wait_for_output(&["--at", LEVEL, "recovery", "what-if", "--fail", "paris"], "rome").await;
    run_above(&["service", "move", "--wait", "shop", "rome"]).await;
    shop.wait_for_run_in("rome").await;

    // A ticket that is held stays with a lost site until an operator confirms that its services have stopped.
    run_above(&["maintenance", "on", "--service", "shop", "--reason", "held"]).await;
    sites.site_mut("rome").agent_mut("n1").sigkill();
    sites.quorum().await;
    run_above(&["maintenance", "off", "--service", "shop"]).await;
    cli.wait_for_output(&["--at", LEVEL, "service", "why", "shop"], "confirm-stopped").await;
    assert_eq!(shop.sites(), ["paris", "rome"]);
    run_above(&["maintenance", "confirm-stopped", "--yes", "rome"]).await;
    shop.wait_for_run_in("paris").await;
    shop.assert_no_overlap();
}
