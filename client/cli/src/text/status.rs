//! Text output of `quorate status`: the state of a cluster on one screen.

use quorate::v1::Maintenance;

use super::event::phases;
use super::services::scope;
use crate::formatting::{escape, plural, rfc3339, view_id};
use crate::health::{AgentView, EndpointReport, Health, short_error};
use crate::output::{Paint, Tone, render_table};

/// Formats the summary, then the problems, then one row per endpoint.
pub fn status(health: &Health, paint: Paint) -> String {
    let mut text = summary(health, paint);
    for problem in &health.problems {
        text += &format!("\n{} {}\n", paint.text("!", Tone::Bad), escape(&problem.text));
        text += &format!("  next: {}\n", escape(&problem.command));
    }
    let mut table = paint.table(["ENDPOINT", "NODE", "VIEW", "STATE", "QUORUM", "REACHES", "NOTE"]);
    table.add_rows(health.reports.iter().map(|report| row(report, paint)));
    text + "\n" + &render_table(&table)
}

fn summary(health: &Health, paint: Paint) -> String {
    let best = health.best();
    let state = best.state();
    let mut rows = vec![
        ("Cluster", escape(best.cluster_id())),
        ("Quorum", quorum(health, paint)),
        ("State", paint.text(&state, Tone::of_state(&state))),
        ("View", view_id(best.view().and_then(|view| view.id.as_ref()))),
    ];
    if let Some(view) = best.view() {
        let reached = best.reachable_members().len();
        let note = format!("{}, {reached} of them reached from {}", plural(view.members.len(), "member"), best.node());
        rows.push(("Members", note));
        rows.extend(view.commit_time.as_ref().and_then(rfc3339).map(|time| ("Committed", time)));
        rows.extend(view.transition.as_ref().map(|transition| ("Last change", last_change(transition))));
    }
    rows.extend(health.roles().iter().map(|role| ("Promoted", super::roles::summary(role))));
    let with_reason = |subject: String, reason: &str| {
        if reason.is_empty() { subject } else { format!("{subject}: {}", escape(reason)) }
    };
    let drained =
        health.drained().iter().map(|entry| ("Drained", with_reason(escape(&entry.node_name), &entry.reason)));
    let scoped = |entry: &Maintenance| with_reason(scope(&entry.node_name, &entry.service), &entry.reason);
    rows.extend(drained.chain(health.maintenance().iter().map(|entry| ("Maintenance", scoped(entry)))));
    // Each cluster of clusters above this one, with its tickets.
    for level in &health.levels {
        rows.push(("Above", escape(&level.text())));
        for ticket in &level.tickets {
            let site = ticket.site_name.as_ref().map(|site| format!(" in {site}")).unwrap_or_default();
            let standby = ticket.standby.as_ref().map(|site| format!("; standby {site}")).unwrap_or_default();
            rows.push(("Ticket", escape(&format!("{}: {}{site}{standby}", ticket.name, ticket.state))));
        }
    }
    rows.iter().map(|(name, value)| format!("{}{value}\n", paint.bold(format!("{name:<13}")))).collect()
}

/// Formats whether there is quorum, its epoch, and the nodes without quorum.
fn quorum(health: &Health, paint: Paint) -> String {
    let Some(quorum) = health.best().quorum() else { return paint.text("unknown", Tone::Warning) };
    if !quorum.granted {
        return paint.text("no", Tone::Bad);
    }
    let yes = format!("{}, epoch {}", paint.text("yes", Tone::Good), quorum.epoch);
    match health.nodes_without_quorum() {
        lacking if lacking.is_empty() => yes,
        lacking => format!("{yes}; not at {}", escape(&lacking.join(", "))),
    }
}

fn last_change(transition: &quorate::v1::Transition) -> String {
    format!("{} ({})", escape(&transition.summary), phases(transition, &[]))
}

fn row(report: &EndpointReport, paint: Paint) -> [comfy_table::Cell; 7] {
    let endpoint = paint.plain_cell(&report.endpoint);
    match &report.result {
        Ok(agent) => [
            endpoint,
            paint.plain_cell(agent.node()),
            paint.plain_cell(view_id(agent.view().and_then(|view| view.id.as_ref()))),
            paint.state_cell(&agent.state()),
            paint.state_cell(agent.quorum().map_or("unknown", |quorum| if quorum.granted { "yes" } else { "no" })),
            paint.plain_cell(reach_text(agent)),
            paint.plain_cell(""),
        ],
        // The agent may still run: perhaps only the route to it is broken.
        Err(error) => {
            let note = paint.cell(format!("no answer: {}", short_error(error)), Tone::Bad);
            let (dash, unknown) = (|| paint.plain_cell("-"), || paint.state_cell("unknown"));
            [endpoint, dash(), dash(), unknown(), unknown(), dash(), note]
        }
    }
}

fn reach_text(agent: &AgentView) -> String {
    let total = agent.view().map(|view| view.members.len());
    total.map_or_else(|| "-".to_owned(), |total| format!("{} of {total}", agent.reachable_members().len()))
}
