//! Helpers for the tests of tickets.

use quorate_tests::{
    Cli, MAX_WAIT,
    sites::{LEVEL, Sites},
    ticket_service::TicketService,
    wait_for,
};

pub const THREE_SITES: [(&str, usize); 3] = [("berlin", 1), ("paris", 1), ("rome", 1)];
pub const TICKET: &str = "sites = ['berlin', 'paris']\nstop_within = '2s'\n";

pub fn cli(sites: &Sites, site: &str) -> Cli {
    Cli::new(sites.site(site).agents().iter().map(|agent| agent.socket()))
}

/// Runs the shop in berlin. `keys` are further lines of its ticket.
pub async fn open_shop(sites: &Sites, keys: &str) -> TicketService {
    let shop = TicketService::default();
    shop.define_in_all(sites, &["berlin", "paris"]).await;
    shop.define_ticket(&cli(sites, "paris"), &format!("{TICKET}{keys}")).await;
    shop.wait_for_run_in("berlin").await;
    shop
}

/// Waits until `site` has a copy of the database of the cluster of clusters, as the only non-voter.
pub async fn wait_for_copy(sites: &Sites, site: &str) {
    wait_for(format!("a copy of the database in {site}"), MAX_WAIT, async || {
        let response = sites.client(site).voters().await.map_err(|error| error.to_string())?;
        if response.copy_names == [site] { Ok(()) } else { Err(format!("{response:?}")) }
    })
    .await;
}

/// Waits until `site` has lost quorum in the cluster of clusters, and forces a new cluster through `cli`.
pub async fn force_new_cluster(sites: &Sites, site: &str, cli: &Cli) {
    let uid = wait_for("the loss of quorum", MAX_WAIT, async || {
        let quorum = sites.client(site).quorum().await.map_err(|error| error.to_string())?.quorum.unwrap_or_default();
        if quorum.granted { Err(format!("{quorum:?}")) } else { Ok(quorum.cluster_uid) }
    })
    .await;
    cli.stdout(&["--at", LEVEL, "force-new-cluster", "--cluster-uid", &uid]).await;
}
