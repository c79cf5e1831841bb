//! `quorate links`: shows the links to peers, once or continuously.

use std::collections::BTreeMap;

use futures_util::StreamExt;
use quorate::v1::{self, watch_membership_response::Message};
use quorate::{MembershipWatchOptions, WatchStatus};
use tokio::time::MissedTickBehavior;

use super::disconnected_note;
use crate::app::App;
use crate::args::LinksArgs;
use crate::failure::Failure;
use crate::formatting::{escape, view_id};
use crate::output::Output;
use crate::signals::until_interrupted;
use crate::{json, text};

pub async fn run(mut app: App, args: LinksArgs) -> Result<(), Failure> {
    let response = app.client.nodes().await?;
    if args.watch {
        return until_interrupted(watch(app, args)).await;
    }
    Ok(app.out.show(&json::Links::new(response.header.as_ref(), &response.nodes), |paint| {
        text::links::links(&response.nodes, paint)
    })?)
}

/// The nodes as the answering agent sees them now.
#[derive(Default)]
struct NodeTable {
    header: Option<v1::ResponseHeader>,
    nodes: BTreeMap<String, v1::Node>,
}

impl NodeTable {
    fn apply(&mut self, message: v1::WatchMembershipResponse) {
        self.header = message.header.or(self.header.take());
        match message.message {
            Some(Message::Snapshot(snapshot)) => {
                let by_name = |node: v1::Node| (node.node_name.clone(), node);
                self.nodes = snapshot.nodes.into_iter().map(by_name).collect();
            }
            Some(Message::Node(node)) => {
                self.nodes.insert(node.node_name.clone(), node);
            }
            Some(Message::NodeForgotten(forgotten)) => {
                self.nodes.remove(&forgotten.node_name);
            }
            _ => {}
        }
    }
}

async fn watch(mut app: App, args: LinksArgs) -> Result<(), Failure> {
    let options = MembershipWatchOptions::new().figures_interval(args.interval);
    let mut watch = app.client.watch_membership(options)?;
    let mut state = NodeTable::default();
    let mut ticks = tokio::time::interval(args.interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut is_first = true;
    loop {
        tokio::select! {
            message = watch.next() => match message {
                Some(message) => state.apply(message?),
                None => return Ok(()),
            },
            _ = ticks.tick() => if state.header.is_some() {
                show(&mut app.out, &state, &watch.status(), is_first)?;
                is_first = false;
            },
        }
    }
}

/// Shows the links. JSON is written only while the data is up to date; text output marks outdated data.
fn show(out: &mut Output, state: &NodeTable, status: &WatchStatus, is_first: bool) -> Result<(), Failure> {
    let is_connected = matches!(status, WatchStatus::Connected { .. });
    if out.is_json() {
        if is_connected {
            out.json_line(&json::Links::new(state.header.as_ref(), state.nodes.values()))?;
        }
        return Ok(());
    }
    let table = text::links::links(state.nodes.values(), out.paint());
    let now = humantime::format_rfc3339_seconds(std::time::SystemTime::now());
    let (node, id) = state.header.as_ref().map_or(("", None), |h| (h.node_name.as_str(), h.view_id.as_ref()));
    let note = disconnected_note(status, out.paint());
    Ok(out.redraw(&format!("{now}  links of {} in view {}\n{note}{table}", escape(node), view_id(id)), is_first)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str) -> v1::Node {
        v1::Node { node_name: name.to_owned(), ..v1::Node::default() }
    }

    fn message(message: Message) -> v1::WatchMembershipResponse {
        v1::WatchMembershipResponse { message: Some(message), ..v1::WatchMembershipResponse::default() }
    }

    #[test]
    fn node_table_applies_watch_messages() {
        let mut state = NodeTable::default();
        let snapshot =
            v1::MembershipSnapshot { nodes: vec![node("n1"), node("n2")], ..v1::MembershipSnapshot::default() };
        state.apply(message(Message::Snapshot(snapshot)));
        state.apply(message(Message::Node(node("n3"))));
        state.apply(message(Message::NodeForgotten(v1::NodeForgotten { node_name: "n1".to_owned() })));
        assert_eq!(state.nodes.keys().collect::<Vec<_>>(), ["n2", "n3"]);
        state.apply(message(Message::Snapshot(v1::MembershipSnapshot::default())));
        assert!(state.nodes.is_empty());
    }
}
