//! Tests of the operator commands for tickets.

use quorate_tests::{
    shop::Shop,
    sites::{LEVEL, Sites},
};

use crate::support::{THREE, says};

#[tokio::test(flavor = "multi_thread")]
async fn a_ticket_needs_its_copy_and_is_explained_moved_held_and_freed() {
    let mut sites = Sites::form(&THREE).await;
    let shop = Shop::default();
    let copy = "[services.copy]\ncommand = [\"/bin/sleep\", \"600\"]\n";
    for (site, keys) in [("berlin", ""), ("paris", copy), ("rome", copy)] {
        shop.define(&sites, site, &shop.script(site), keys).await;
        sites.site(site).cli(&["n1"]).stdout(&["recovery", "--wait"]).await;
    }
    let cli = sites.site("berlin").cli(&["n1"]);
    let order = async |args: &[&str]| cli.stdout(&[&["--at", LEVEL], args].concat()).await;

    shop.allow(&cli, "sites = [\"berlin\", \"paris\", \"rome\"]\nneeds = [\"copy\"]\nstop_within = \"2s\"\n").await;
    shop.runs_in("paris").await;
    let refused = cli.run(&["--at", LEVEL, "service", "move", "shop", "berlin"]).await;
    assert!(refused.stderr.contains("copy is not ready"), "{refused:?}");
    says(&cli, &["--at", LEVEL, "recovery", "what-if", "--fail", "paris"], "rome").await;
    order(&["service", "move", "--wait", "shop", "rome"]).await;
    shop.runs_in("rome").await;

    // A ticket that is held stays with a lost site until an operator confirms that its services have stopped.
    order(&["maintenance", "on", "--service", "shop", "--reason", "held"]).await;
    sites.site_mut("rome").agent_mut("n1").kill_dash_nine();
    sites.quorum().await;
    order(&["maintenance", "off", "--service", "shop"]).await;
    says(&cli, &["--at", LEVEL, "service", "why", "shop"], "confirm-stopped").await;
    assert_eq!(shop.sites(), ["paris", "rome"]);
    order(&["maintenance", "confirm-stopped", "--yes", "rome"]).await;
    shop.runs_in("paris").await;
    shop.ran_one_at_a_time();
}
