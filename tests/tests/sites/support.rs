//! Helpers for the tests of tickets.

use quorate_tests::{
    Cli, LIMIT,
    shop::Shop,
    sites::{LEVEL, Sites},
    wait_for,
};

pub const THREE: [(&str, usize); 3] = [("berlin", 1), ("paris", 1), ("rome", 1)];
pub const TICKET: &str = "sites = ['berlin', 'paris']\nstop_within = '2s'\n";

pub fn cli(sites: &Sites, site: &str) -> Cli {
    Cli::new(sites.site(site).agents().iter().map(|agent| agent.socket()))
}

/// Runs the shop in berlin. `keys` are further lines of its ticket.
pub async fn open(sites: &Sites, keys: &str) -> Shop {
    let shop = Shop::default();
    shop.open(sites, &["berlin", "paris"]).await;
    shop.allow(&cli(sites, "paris"), &format!("{TICKET}{keys}")).await;
    shop.runs_in("berlin").await;
    shop
}

/// Waits until `site` has a copy of the database of the cluster of clusters, as the only non-voter.
pub async fn wait_for_copy(sites: &Sites, site: &str) {
    wait_for(format!("a copy of the database in {site}"), LIMIT, async || {
        let response = sites.client(site).voters().await.map_err(|why| why.to_string())?;
        if response.copy_names == [site] { Ok(()) } else { Err(format!("{response:?}")) }
    })
    .await;
}

/// Waits until `site` has lost quorum in the cluster of clusters, and forces a new cluster through `cli`.
pub async fn force_new_cluster(sites: &Sites, site: &str, cli: &Cli) {
    let uid = wait_for("the loss of quorum", LIMIT, async || {
        let quorum = sites.client(site).quorum().await.map_err(|why| why.to_string())?.quorum.unwrap_or_default();
        if quorum.granted { Err(format!("{quorum:?}")) } else { Ok(quorum.cluster_uid) }
    })
    .await;
    cli.stdout(&["--at", LEVEL, "force-new-cluster", "--cluster-uid", &uid]).await;
}

/// Waits until a command prints this text. Returns its output.
pub async fn says(cli: &Cli, args: &[&str], words: &str) -> String {
    wait_for(format!("{args:?} to say {words:?}"), LIMIT, async || {
        let output = cli.run(args).await;
        if output.stdout.contains(words) { Ok(output.stdout) } else { Err(format!("{output:?}")) }
    })
    .await
}

pub async fn is_healthy(cli: &Cli) {
    wait_for("a status without problems", LIMIT, async || {
        let output = cli.run(&["status", "--check"]).await;
        if output.code == 0 { Ok(()) } else { Err(output.stdout) }
    })
    .await;
}
