//! Text output for services: the list, details, plans, and the reasons why a service does not run.

use std::collections::BTreeMap;

use quorate::v1::{self, ChangeKind, InstanceState, OutputStream, ServiceIntent};

use super::recovery::add_instance_row;
use super::roles;
use crate::formatting::{duration_or_dash, duration_text, enum_name, escape, or_dash, plural, time_or_dash};
use crate::output::{Paint, Tone, render_table};
use crate::service_status::{Diagnosis, ServiceStatus, Services, is_role};

/// The fields of a definition with their values, keyed by path.
pub type Fields = BTreeMap<String, String>;

/// Formats all services, one per row.
pub fn list(services: &Services, paint: Paint) -> String {
    let statuses = services.statuses();
    let mut table = paint.table(["NAME", "LEVEL", "READY", "STATE", "NODES", "INTENT", "NOTE"]);
    for entry in &statuses {
        let state = entry.state();
        let promoted = entry.promoted_nodes();
        let mark = |node: &str| if promoted.contains(&node) { format!("{node} (promoted)") } else { node.to_owned() };
        let nodes = entry.nodes().into_iter().map(mark).collect::<Vec<_>>().join(", ");
        let blocked = entry.blocked_by.join(", ");
        let unattended = entry.instances.iter().find(|entry| entry.unattended && !entry.wanted);
        let note = match entry.defined.intent() {
            _ if let Some(unattended) = unattended => {
                format!("still runs on {} until its maintenance ends", unattended.node_name)
            }
            ServiceIntent::Disabled => entry.defined.reason.clone(),
            _ if entry.is_standby => "another site has its ticket, or none".to_owned(),
            _ if let Some(stuck) = entry.failed_stops.first() => format!("it fails to stop on {}", stuck.node_name),
            _ if let Some(stuck) = entry.other_failed_stops.first() => {
                format!("still runs on {}, where {} fails to stop", stuck.node_name, stuck.service)
            }
            _ if let Some(lost) = entry.unfenced.first().filter(|_| entry.has_manual_failover()) => {
                format!(
                    "may run on {}, and fails over by hand: see `quorate service why {}`",
                    lost.node_name,
                    entry.name()
                )
            }
            _ if let Some(lost) = entry.unfenced.first() => {
                format!("may run on {}, and waits for a proof: see `quorate fence list`", lost.node_name)
            }
            _ if let Some(rollout) = entry.rollout => crate::service_status::describe_rollout(rollout),
            _ if let Some(old) = entry.instances.iter().find(|entry| is_leaving(entry)) => {
                format!("still runs on {}", old.node_name)
            }
            _ if !blocked.is_empty() => format!("requires {blocked}"),
            _ if !entry.unplaced.is_empty() => format!("{} can run nowhere", plural(entry.unplaced.len(), "instance")),
            _ if entry.role.is_some() && entry.ready > 0 && promoted.is_empty() => "no instance is promoted".to_owned(),
            _ if entry.has_all_instances() && !entry.is_running() => "too few instances are promoted".to_owned(),
            _ => String::new(),
        };
        table.add_row([
            paint.plain_cell(entry.name()),
            paint.plain_cell(entry.defined.level),
            paint.plain_cell(format!("{}/{}", entry.ready, entry.wanted)),
            paint.state_cell(state),
            paint.plain_cell(or_dash(&nodes)),
            paint.plain_cell(enum_name::<ServiceIntent>(entry.defined.intent)),
            paint.plain_cell(note),
        ]);
    }
    let mut text = if statuses.is_empty() {
        "no services are defined: `quorate service apply FILE.toml` defines some\n".to_owned()
    } else {
        render_table(&table)
    };
    for node in &services.defined.drained {
        text += &format!("{} is drained: {}\n", escape(&node.node_name), escape(&node.reason));
    }
    for entry in &services.defined.maintenance {
        text += &format!("{} is in maintenance: {}\n", scope(&entry.node_name, &entry.service), escape(&entry.reason));
    }
    text
}

/// Returns whether an instance has yet to end on a node that it leaves.
fn is_leaving(instance: &v1::ServiceInstance) -> bool {
    !instance.wanted && matches!(instance.state(), InstanceState::Ready | InstanceState::Stopping)
}

/// Describes the scope of a maintenance.
pub fn scope(node: &str, service: &str) -> String {
    match (node, service) {
        ("", "") => "the cluster".to_owned(),
        ("", name) | (name, _) => escape(name),
    }
}

/// One service: its state, its instances, its definition, and why it does not run.
pub fn details(status: &ServiceStatus<'_>, diagnosis: &Diagnosis, paint: Paint) -> String {
    let state = status.state();
    let intent = enum_name::<ServiceIntent>(status.defined.intent);
    let reason = match status.defined.reason.as_str() {
        "" => String::new(),
        reason => format!(": {}", escape(reason)),
    };
    let mut text = format!("Service  {}\n", paint.bold(escape(status.name())));
    text += &format!(
        "State    {}, {} of {} ready\n",
        paint.text(state, Tone::of_state(state)),
        status.ready,
        status.wanted
    );
    text += &format!("Intent   {intent}{reason}\n");
    text += &format!("Level    {}\n", status.defined.level);
    text += &format!("Version  {}\n", status.defined.version);
    if !status.instances.is_empty() {
        let mut table = paint.table(["INSTANCE", "NODE", "STATE", "TOKEN", "NOTE"]);
        for instance in status.instances.iter().chain(status.role.iter().flat_map(|role| &role.instances)) {
            add_instance_row(&mut table, instance, "", paint);
        }
        text += &format!("\n{}", render_table(&table));
    }
    if let Some(role) = &status.role {
        text += &roles::replicas(role.replicas.iter().copied(), paint);
    }
    if !diagnosis.is_running {
        text += &format!("\n{}", causes(diagnosis));
    }
    text
}

/// Formats the reasons why a service does not run.
pub fn diagnosis_text(status: &ServiceStatus<'_>, diagnosis: &Diagnosis, paint: Paint) -> String {
    let name = escape(status.name());
    let counts = format!("{} of {}", status.ready, plural(status.wanted, "instance"));
    let head = match (diagnosis.is_running, status.ready) {
        (true, _) => paint.text(format!("{name} runs: {counts} ready, on {}", status.nodes().join(", ")), Tone::Good),
        _ if status.state() == "stopping" && !status.is_standby => {
            paint.text(format!("{name} is to stop, and may still run"), Tone::Warning)
        }
        (false, 0) if let Some(lost) = status.unfenced.first() => {
            paint.text(format!("{name} runs on no member, and may run on {}", escape(&lost.node_name)), Tone::Bad)
        }
        (false, 0) => paint.text(format!("{name} does not run"), Tone::Bad),
        (false, _) if status.has_all_instances() && status.promoted_nodes().is_empty() => {
            paint.text(format!("{name} runs, but no instance is promoted: {counts} ready"), Tone::Bad)
        }
        (false, ready) if ready >= status.wanted => {
            paint.text(format!("{name} runs, but not as defined: {counts} ready"), Tone::Warning)
        }
        (false, _) => paint.text(format!("{name} runs in part: {counts} ready"), Tone::Warning),
    };
    let role = status.role.as_ref().filter(|role| !role.replicas.is_empty());
    let role = role.map(|role| format!("Promoted: {}\n", roles::summary(role))).unwrap_or_default();
    format!("{head}\n{role}{}", causes(diagnosis))
}

/// Formats the last lines of output, shown below the reasons why a service does not run.
pub fn last_output(lines: &[v1::OutputLine]) -> String {
    let lines: String = lines.iter().map(|entry| format!("  {}", output_line(entry))).collect();
    if lines.is_empty() { lines } else { format!("It printed last:\n{lines}") }
}

/// Formats a line of a service's output. Control characters other than tabs are escaped.
pub fn output_line(line: &v1::OutputLine) -> String {
    let timestamp = time_or_dash(line.time.as_ref());
    let text: Vec<String> = line.text.split('\t').map(escape).collect();
    let note = if line.stream() == OutputStream::Agent { "-- " } else { "" };
    format!("{timestamp}  {}/{}  {note}{}\n", escape(&line.node_name), line.instance, text.join("\t"))
}

fn causes(diagnosis: &Diagnosis) -> String {
    let mut text: String = diagnosis.causes.iter().map(|cause| format!("- {}\n", escape(&cause.text))).collect();
    for advice in &diagnosis.advice {
        text += &format!("What helps: {}\n", escape(advice));
    }
    text
}

/// Formats the names of resource agents, one per line.
pub fn agents(agents: &[v1::ServiceAgent]) -> String {
    let names: String = agents.iter().map(|agent| format!("{}\n", escape(&agent.name))).collect();
    if names.is_empty() { "no resource agents are installed on this node\n".to_owned() } else { names }
}

/// Formats the description that a resource agent gives of itself.
pub fn agent(agent: &v1::ServiceAgent, paint: Paint) -> String {
    let mut text = format!("{}  {}\n", paint.bold(escape(&agent.name)), escape(&agent.summary));
    if !agent.description.is_empty() {
        let lines = agent.description.lines().map(|line| format!("{}\n", escape(line.trim())));
        text += &format!("\n{}", lines.collect::<String>());
    }
    if agent.parameters.is_empty() && agent.actions.is_empty() {
        return text + "the agent does not describe its parameters\n";
    }
    let parameters = agent.parameters.iter().map(|param| {
        let default = if param.required && param.default_value.is_empty() { "required" } else { &param.default_value };
        [param.name.as_str(), &param.r#type, default, &param.summary].map(or_dash)
    });
    text += &format!("\n{}\n", paint.plain_table(["PARAMETER", "TYPE", "DEFAULT", "DESCRIPTION"], parameters));
    let row = |action: &v1::AgentAction| {
        [action.name.clone(), duration_or_dash(action.timeout), duration_or_dash(action.interval)]
    };
    text + &paint.plain_table(["ACTION", "TIMEOUT", "INTERVAL"], agent.actions.iter().map(row))
}

/// Formats the planned changes, with the old and new values where they are known.
pub fn plan(
    response: &v1::ApplyServicesResponse,
    current: &BTreeMap<String, Fields>,
    desired: &BTreeMap<String, Fields>,
    paint: Paint,
) -> String {
    if response.changes.is_empty() {
        return format!("no changes: the definitions already match revision {}\n", response.revision);
    }
    let mut text = String::new();
    for change in &response.changes {
        let name = escape(&change.name);
        match change.kind() {
            ChangeKind::Added => text += &(paint.text(format!("+ {name} is added"), Tone::Good) + "\n"),
            ChangeKind::Removed => text += &(paint.text(format!("- {name} is removed"), Tone::Bad) + "\n"),
            ChangeKind::Changed => {
                let effect = if change.goes_on { "and keeps running" } else { "and restarted" };
                text += &(paint.text(format!("~ {name} is changed, {effect}"), Tone::Warning) + "\n");
                text += &differences(change, current.get(&change.name), desired.get(&change.name));
            }
            ChangeKind::Unspecified => text += &format!("? {name}: {}\n", enum_name::<ChangeKind>(change.kind)),
        }
    }
    let mut shifts = response.shifts.clone();
    let is_guess = |shift: &&mut v1::Shift| {
        is_role(&shift.service) && shift.from_node.is_empty() && !shift.to_node.is_empty() && shift.reason.is_empty()
    };
    for shift in shifts.iter_mut().filter(is_guess) {
        shift.reason = "only if that instance has the highest score".to_owned();
    }
    text += &shift_lines(&shifts, &response.restarts);
    let mut by_time: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for failover in &response.failover_times {
        by_time
            .entry(failover.time.as_ref().map(duration_text).unwrap_or_default())
            .or_default()
            .push(&failover.service);
    }
    for (time, services) in by_time {
        let services = escape(&services.join(", "));
        text += &format!("  failover of {services}: at most {time} after a lost node's detection and lease\n");
    }
    let mut by_reason: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for wait in &response.failover_waits {
        by_reason.entry(&wait.reason).or_default().push(&wait.service);
    }
    for (reason, services) in by_reason {
        text += &format!("  failover of {} waits for {}\n", escape(&services.join(", ")), escape(reason));
    }
    for warning in &response.warnings {
        text += &(paint.text(format!("! {}", escape(warning)), Tone::Warning) + "\n");
    }
    text
}

/// Formats the fields that differ, with their values. If the values are unknown, lists the field names from the agent.
fn differences(change: &v1::ServiceChange, current: Option<&Fields>, desired: Option<&Fields>) -> String {
    let (Some(current), Some(desired)) = (current, desired) else {
        return format!("    {}\n", escape(&change.fields.join(", ")));
    };
    let value = |fields: &Fields, path: &str| fields.get(path).map_or_else(|| "unset".to_owned(), |text| escape(text));
    let paths: std::collections::BTreeSet<&String> = current.keys().chain(desired.keys()).collect();
    let mut text = String::new();
    for path in paths {
        let (from, to) = (value(current, path), value(desired, path));
        if from != to {
            text += &format!("    {path}: {from} -> {to}\n");
        }
    }
    match (text.is_empty(), change.fields.is_empty()) {
        (false, _) => text,
        (true, false) => format!("    {}\n", escape(&change.fields.join(", "))),
        (true, true) => "    the fields are the same in another notation\n".to_owned(),
    }
}

/// Formats the instances that move and those that restart, as indented lines.
pub fn shift_lines(shifts: &[v1::Shift], restarts: &[v1::Shift]) -> String {
    let mut text = String::new();
    for shift in shifts {
        text += &format!("  {}\n", shift_line(shift));
    }
    for v1::Shift { service, instance, to_node, reason, .. } in restarts {
        text += &format!("  {}\n", escape(&format!("{service}/{instance} on {to_node}: {reason}")));
    }
    text
}

fn shift_line(shift: &v1::Shift) -> String {
    let (from, to) = (escape(&shift.from_node), escape(&shift.to_node));
    let reason = if shift.reason.is_empty() { String::new() } else { format!(": {}", escape(&shift.reason)) };
    let instance = format!("{}/{}", escape(&shift.service), shift.instance);
    match (from.is_empty(), to.is_empty()) {
        (true, true) => format!("{instance} runs nowhere{reason}"),
        (true, false) => format!("{instance} runs on {to}{reason}"),
        (false, true) => format!("{instance} stops on {from}{reason}"),
        (false, false) => format!("{instance} moves from {from} to {to}{reason}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plan_names_each_wait_of_a_failover_once() {
        let wait =
            |(service, reason): (&str, &str)| v1::FailoverWait { service: service.into(), reason: reason.into() };
        let response = v1::ApplyServicesResponse {
            changes: vec![v1::ServiceChange { name: "db".into(), kind: ChangeKind::Added.into(), ..<_>::default() }],
            failover_waits: [("db", "a proof"), ("db", "its data"), ("vip", "a proof")].map(wait).into(),
            ..<_>::default()
        };
        assert_eq!(
            plan(&response, &BTreeMap::new(), &BTreeMap::new(), Paint::NONE),
            "+ db is added\n  failover of db, vip waits for a proof\n  failover of db waits for its data\n"
        );
    }

    #[test]
    fn plan_shows_changed_values_and_moves() {
        let change = |name: &str, kind: ChangeKind, fields: &[&str]| v1::ServiceChange {
            name: name.to_owned(),
            kind: kind.into(),
            fields: fields.iter().map(|&field| field.to_owned()).collect(),
            goes_on: name == "web",
        };
        let shift = |instance, from: &str, to: &str, reason: &str| v1::Shift {
            service: "web".to_owned(),
            instance,
            from_node: from.to_owned(),
            to_node: to.to_owned(),
            reason: reason.to_owned(),
        };
        let response = v1::ApplyServicesResponse {
            changes: vec![
                change("api", ChangeKind::Added, &[]),
                change("db", ChangeKind::Changed, &["kind"]),
                change("old", ChangeKind::Removed, &[]),
                change("web", ChangeKind::Changed, &["placement.count", "level"]),
            ],
            shifts: vec![
                shift(0, "n1", "n2", ""),
                shift(1, "", "n3", ""),
                shift(2, "", "", "n4: is drained"),
                shift(3, "n1", "", "fewer instances are needed"),
            ],
            ..v1::ApplyServicesResponse::default()
        };
        let fields = |pairs: &[(&str, &str)]| -> Fields {
            pairs.iter().map(|&(path, value)| (path.to_owned(), value.to_owned())).collect()
        };
        let current =
            BTreeMap::from([("web".to_owned(), fields(&[("placement.instances", "1"), ("description", "\"a\"")]))]);
        let desired = fields(&[("placement.instances", "2"), ("description", "\"a\""), ("level", "3")]);
        let text = plan(&response, &current, &BTreeMap::from([("web".to_owned(), desired)]), Paint::NONE);
        let expected = "\
+ api is added
~ db is changed, and restarted
    kind
- old is removed
~ web is changed, and keeps running
    level: unset -> 3
    placement.instances: 1 -> 2
  web/0 moves from n1 to n2
  web/1 runs on n3
  web/2 runs nowhere: n4: is drained
  web/3 stops on n1: fewer instances are needed
";
        assert_eq!(text, expected);
        let nothing = plan(&v1::ApplyServicesResponse::default(), &current, &current, Paint::NONE);
        assert!(nothing.starts_with("no changes"), "{nothing}");
    }
}
