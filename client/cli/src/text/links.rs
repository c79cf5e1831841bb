//! The channels to all peers as a table.

use quorate::v1;

use crate::formatting::{duration_or_dash, duration_text, enum_name, or_dash};
use crate::output::{Paint, render_table};

const COLUMNS: [&str; 11] =
    ["PEER", "LINK", "NETWORK", "RELAYED BY", "CHANNEL", "ACTIVE", "RTT", "LOSS", "STABLE", "FAILURES", "LAST FAILURE"];

/// Formats one row per channel. A link without channels gets a single row.
pub fn links<'a>(nodes: impl IntoIterator<Item = &'a v1::Node>, paint: Paint) -> String {
    let mut table = paint.table(COLUMNS);
    for node in nodes {
        let Some(link) = &node.link else { continue };
        let state = enum_name::<v1::LinkState>(link.state);
        let no_channel = link.channels.is_empty().then(|| std::array::from_fn(|_| "-".to_owned()));
        for row in link.channels.iter().map(channel_cells).chain(no_channel) {
            let head = [paint.plain_cell(&node.node_name), paint.state_cell(&state)];
            table.add_row(head.into_iter().chain(row.map(|text| paint.state_cell(&text))));
        }
    }
    if table.is_empty() { "no links\n".to_owned() } else { render_table(&table) }
}

fn channel_cells(channel: &v1::Channel) -> [String; 9] {
    // The hold time of a channel starts only when the channel is up again.
    let is_held = !channel.trusted && channel.state() == v1::ChannelState::Up;
    let hold = channel.hold.as_ref().filter(|_| is_held).map(|hold| format!("in {}", duration_text(hold)));
    let trusted = match hold {
        _ if channel.trusted => "yes".to_owned(),
        // A relayed channel is used only while there is no other channel.
        _ if !channel.relayed_by.is_empty() => "-".to_owned(),
        hold => hold.unwrap_or_else(|| "no".to_owned()),
    };
    [
        or_dash(&channel.network),
        or_dash(&channel.relayed_by),
        enum_name::<v1::ChannelState>(channel.state),
        if channel.active { "active" } else { "-" }.to_owned(),
        duration_or_dash(channel.round_trip_time),
        format!("{:.1}%", channel.loss * 100.0),
        trusted,
        channel.failures.to_string(),
        or_dash(&channel.last_failure),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_channel_and_each_empty_link_has_a_row() {
        let channel = v1::Channel {
            network: "lan".to_owned(),
            state: v1::ChannelState::Up.into(),
            round_trip_time: Some(prost_types::Duration { seconds: 0, nanos: 420_000 }),
            loss: 0.125,
            hold: Some(prost_types::Duration { seconds: 4, nanos: 0 }),
            ..v1::Channel::default()
        };
        let up = v1::Link { state: v1::LinkState::Up.into(), channels: vec![channel.clone()], ..v1::Link::default() };
        let held = v1::Channel { state: v1::ChannelState::Down.into(), hold: Some(<_>::default()), ..channel };
        assert_eq!(channel_cells(&held)[6], "no");
        let down = v1::Link { state: v1::LinkState::Down.into(), ..v1::Link::default() };
        let node = |name: &str, link| v1::Node { node_name: name.to_owned(), link, ..v1::Node::default() };
        let nodes = [node("n1", None), node("n2", Some(up)), node("n3", Some(down))];
        let text = links(&nodes, Paint::NONE);
        let rows: Vec<Vec<&str>> = text.lines().map(|line| line.split_whitespace().collect()).collect();
        assert_eq!(rows.len(), 3, "{text}");
        assert_eq!(rows[1], ["n2", "up", "lan", "-", "up", "-", "420", "us", "12.5%", "in", "4.0", "s", "0", "-"]);
        assert_eq!(rows[2][..2], ["n3", "down"]);
        assert_eq!(links(&nodes[..1], Paint::NONE), "no links\n");
    }
}
