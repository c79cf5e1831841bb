//! Text output for promoted roles, their switchovers, and attributes.

use quorate::v1;

use super::coordination::token;
use super::services::shift_lines;
use crate::formatting::{escape, or_dash};
use crate::output::{Paint, Tone, render_table};
use crate::service_status::RoleStatus;

/// Formats replicas with their roles, their scores and the tokens of their roles; empty without replicas.
pub fn replicas<'a>(
    replicas: impl IntoIterator<Item = (&'a v1::Replica, Option<&'a v1::Token>)>,
    paint: Paint,
) -> String {
    let mut table = paint.table(["REPLICA", "NODE", "ROLE", "SCORE", "TOKEN"]);
    for (replica, role_token) in replicas {
        table.add_row([
            paint.plain_cell(&replica.service),
            paint.plain_cell(&replica.node_name),
            match (replica.promoted, replica.out_of_sync) {
                (true, _) => paint.cell("promoted", Tone::Good),
                (false, true) => paint.cell("unpromoted, out of sync", Tone::Warning),
                (false, false) => paint.plain_cell("unpromoted"),
            },
            paint.plain_cell(score(replica)),
            paint.plain_cell(token(role_token)),
        ]);
    }
    if table.is_empty() { String::new() } else { format!("\n{}", render_table(&table)) }
}

/// Describes a role on one line: its nodes with their tokens, and all scores.
pub fn summary(role: &RoleStatus<'_>) -> String {
    let nodes: Vec<_> =
        role.holders().map(|entry| format!("{} (token {})", entry.node_name, token(entry.token.as_ref()))).collect();
    let nodes = if nodes.is_empty() { "no node".to_owned() } else { nodes.join(", ") };
    let scores: Vec<_> =
        role.replicas.iter().map(|(replica, _)| format!("{} {}", replica.node_name, score(replica))).collect();
    let scores = if scores.is_empty() { String::new() } else { format!("; scores: {}", scores.join(", ")) };
    escape(&format!("{} on {nodes}{scores}", role.service))
}

fn score(replica: &v1::Replica) -> String {
    replica.score.map_or_else(|| "none".to_owned(), |score| score.to_string())
}

/// Formats the plan of a switchover: what moves, what restarts, and the warnings.
pub fn plan(response: &v1::SwitchOverResponse, paint: Paint) -> String {
    let warning = |warning: &String| paint.text(format!("! {}", escape(warning)), Tone::Warning) + "\n";
    shift_lines(&response.shifts, &response.restarts) + &response.warnings.iter().map(warning).collect::<String>()
}

/// Formats attributes, one per row.
pub fn attributes(attributes: &[v1::Attribute], paint: Paint) -> String {
    if attributes.is_empty() {
        return "no attributes\n".to_owned();
    }
    let row = |entry: &v1::Attribute| {
        let lifetime = if entry.until_reboot { "until reboot" } else { "permanent" };
        [entry.name.as_str(), &entry.node_name, lifetime, &entry.value].map(or_dash)
    };
    paint.plain_table(["NAME", "NODE", "LIFETIME", "VALUE"], attributes.iter().map(row))
}
