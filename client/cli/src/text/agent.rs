//! Text output for the properties of one agent.

use quorate::v1;

use crate::formatting::{duration_or_dash, escape_lines, or_dash, time_or_dash};
use crate::output::{Paint, Tone, render_table};
use crate::text::nodes::addresses;

/// Formats one row per property, then the effective configuration.
pub fn agent(agent: &v1::Agent, paint: Paint) -> String {
    let rows = [
        ("version", agent.version.clone()),
        ("node", agent.node_name.clone()),
        ("node id", agent.node_id.clone()),
        ("boot id", agent.boot_id.clone()),
        ("boots", agent.boot_count.to_string()),
        ("pid", agent.pid.to_string()),
        ("started", time_or_dash(agent.start_time.as_ref())),
        ("uptime", duration_or_dash(agent.uptime)),
        ("api", or_dash(&agent.api_address)),
        ("http", if agent.http_address.is_empty() { "off".to_owned() } else { agent.http_address.clone() }),
        ("peers at", addresses(&agent.peer_listen_addresses)),
        ("advertised", addresses(&agent.peer_advertise_addresses)),
        ("protocol", format!("{} to {}", agent.min_protocol_version, agent.max_protocol_version)),
        ("self-distrust", format!("{} of 8", agent.self_distrust)),
    ];
    let mut table = paint.table(["AGENT", &agent.node_name]);
    table.add_rows(rows.map(|(name, value)| [paint.plain_cell(name), paint.plain_cell(value)]));
    for problem in &agent.problems {
        table.add_row([paint.cell("problem", Tone::Bad), paint.plain_cell(&problem.text)]);
    }
    format!("{}\n{}\n{}", render_table(&table), paint.bold("Configuration in force"), config(agent))
}

/// Returns the agent's configuration, with a final line break.
pub fn config(agent: &v1::Agent) -> String {
    if agent.config_toml.is_empty() { "\n".to_owned() } else { escape_lines(&agent.config_toml) }
}
