//! Predicates on the links that agents report, and functions that wait for them.

use quorate::v1::{Channel, ChannelState, Link, LinkState};

use crate::{
    cluster::Cluster,
    wait::{MAX_WAIT, wait_for},
};

/// Waits until `condition` is true of the link from one agent to another.
pub async fn wait_for_link(
    cluster: &Cluster,
    description: &str,
    from: &str,
    to: &str,
    condition: impl Fn(&Link) -> bool,
) {
    wait_for(format!("the link from {from} to {to}: {description}"), MAX_WAIT, async || {
        let response = cluster.agent(from).client().node(to).await.map_err(|error| error.to_string())?;
        let link = response.node.and_then(|node| node.link).ok_or("there is none")?;
        if condition(&link) { Ok(()) } else { Err(format!("{link:?}")) }
    })
    .await;
}

/// Like `wait_for_link`, in both directions.
pub async fn both_directions(cluster: &Cluster, description: &str, pair: [&str; 2], condition: impl Fn(&Link) -> bool) {
    wait_for_link(cluster, description, pair[0], pair[1], &condition).await;
    wait_for_link(cluster, description, pair[1], pair[0], &condition).await;
}

/// Like `wait_for_link`, for every pair of these nodes, in both directions.
pub async fn every_pair(cluster: &Cluster, description: &str, names: &[&str], condition: impl Fn(&Link) -> bool) {
    for from in names {
        for to in names.iter().filter(|to| *to != from) {
            wait_for_link(cluster, description, from, to, &condition).await;
        }
    }
}

/// Whether heartbeats on this channel are answered.
#[must_use]
pub fn is_up(channel: &Channel) -> bool {
    channel.state() == ChannelState::Up
}

/// Whether messages flow over this network.
#[must_use]
pub fn is_active_on(link: &Link, network: &str) -> bool {
    let carries = |channel: &Channel| channel.active && is_up(channel) && channel.network == network;
    link.state() == LinkState::Up && link.channels.iter().any(carries)
}

/// Whether no channel on this network is up.
#[must_use]
pub fn is_dead(link: &Link, network: &str) -> bool {
    !link.channels.iter().any(|channel| channel.network == network && is_up(channel))
}

/// Whether at least `count` direct channels are up and trusted.
#[must_use]
pub fn has_trusted(link: &Link, count: usize) -> bool {
    let good = |channel: &&Channel| is_up(channel) && channel.trusted && channel.relayed_by.is_empty();
    link.channels.iter().filter(good).count() >= count
}

/// Whether a third node carries the messages, because no direct channel is up.
#[must_use]
pub fn is_relayed(link: &Link) -> bool {
    let carries = |channel: &Channel| channel.active && is_up(channel) && !channel.relayed_by.is_empty();
    let direct = |channel: &Channel| is_up(channel) && channel.relayed_by.is_empty();
    link.state() == LinkState::Up && link.channels.iter().any(carries) && !link.channels.iter().any(direct)
}
