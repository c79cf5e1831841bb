//! Text output for services: the list, details, plans, and the reasons why a service does not run.

use std::collections::BTreeMap;

use quorate::v1::{self, ChangeKind, InstanceState, OutputStream, ServiceIntent};

use super::recovery::add_instance;
use crate::output::{Paint, Tone, lines};
use crate::standing::{Services, Standing, Why};
use crate::words::{clean, count, duration_or_dash, or_dash, short, time_or_dash, word};

/// The fields of a definition with their values, keyed by path.
pub type Fields = BTreeMap<String, String>;

/// Formats all services, one per row.
pub fn list(all: &Services, paint: Paint) -> String {
    let standings = all.standings();
    let mut table = paint.table(["NAME", "LEVEL", "READY", "STATE", "NODES", "INTENT", "NOTE"]);
    for one in &standings {
        let state = one.state();
        let nodes = one.nodes().join(", ");
        let blocked = one.blocked_by.join(", ");
        let kept = one.instances.iter().find(|one| one.unattended && !one.wanted);
        let note = match one.defined.intent() {
            _ if let Some(kept) = kept => format!("still runs on {} until its maintenance ends", kept.node_name),
            ServiceIntent::Disabled => one.defined.reason.clone(),
            _ if one.is_standby => "another site has its ticket, or none".to_owned(),
            _ if let Some(stuck) = one.failed_stops.first() => format!("it fails to stop on {}", stuck.node_name),
            _ if let Some(stuck) = one.other_failed_stops.first() => {
                format!("still runs on {}, where {} fails to stop", stuck.node_name, stuck.service)
            }
            _ if let Some(lost) = one.unfenced.first() => {
                format!("may run on {}, and waits for a proof: see `quorate fence list`", lost.node_name)
            }
            _ if let Some(rollout) = one.rollout => crate::standing::rollout(rollout),
            _ if let Some(old) = one.instances.iter().find(|one| is_leaving(one)) => {
                format!("still runs on {}", old.node_name)
            }
            _ if !blocked.is_empty() => format!("requires {blocked}"),
            _ if !one.unplaced.is_empty() => format!("{} can run nowhere", count(one.unplaced.len(), "instance")),
            _ => String::new(),
        };
        table.add_row([
            paint.plain_cell(one.name()),
            paint.plain_cell(one.defined.level),
            paint.plain_cell(format!("{}/{}", one.ready, one.wanted)),
            paint.state_cell(state),
            paint.plain_cell(or_dash(&nodes)),
            paint.plain_cell(word::<ServiceIntent>(one.defined.intent)),
            paint.plain_cell(note),
        ]);
    }
    let mut text = if standings.is_empty() {
        "no services are defined: `quorate service apply FILE.toml` defines some\n".to_owned()
    } else {
        lines(&table)
    };
    for node in &all.defined.drained {
        text += &format!("{} is drained: {}\n", clean(&node.node_name), clean(&node.reason));
    }
    for one in &all.defined.maintenance {
        text += &format!("{} is in maintenance: {}\n", scope(&one.node_name, &one.service), clean(&one.reason));
    }
    text
}

/// Returns whether an instance has yet to end on a node that it leaves.
fn is_leaving(one: &v1::ServiceInstance) -> bool {
    !one.wanted && matches!(one.state(), InstanceState::Ready | InstanceState::Stopping)
}

/// Describes the scope of a maintenance.
pub fn scope(node: &str, service: &str) -> String {
    match (node, service) {
        ("", "") => "the cluster".to_owned(),
        ("", name) | (name, _) => clean(name),
    }
}

/// One service: its state, its instances, its definition, and why it does not run.
pub fn one(standing: &Standing<'_>, answer: &Why, paint: Paint) -> String {
    let state = standing.state();
    let intent = word::<ServiceIntent>(standing.defined.intent);
    let reason = match standing.defined.reason.as_str() {
        "" => String::new(),
        reason => format!(": {}", clean(reason)),
    };
    let mut text = format!("Service  {}\n", paint.bold(clean(standing.name())));
    text +=
        &format!("State    {}, {} of {} ready\n", paint.text(state, Tone::of(state)), standing.ready, standing.wanted);
    text += &format!("Intent   {intent}{reason}\n");
    text += &format!("Level    {}\n", standing.defined.level);
    text += &format!("Version  {}\n", standing.defined.version);
    if !standing.instances.is_empty() {
        let mut table = paint.table(["INSTANCE", "NODE", "STATE", "TOKEN", "NOTE"]);
        for instance in &standing.instances {
            add_instance(&mut table, instance, "", paint);
        }
        text += &format!("\n{}", lines(&table));
    }
    if !answer.runs {
        text += &format!("\n{}", causes(answer));
    }
    text
}

/// Formats the reasons why a service does not run.
pub fn why(standing: &Standing<'_>, answer: &Why, paint: Paint) -> String {
    let name = clean(standing.name());
    let some = format!("{} of {}", standing.ready, count(standing.wanted, "instance"));
    let head = match (answer.runs, standing.ready) {
        (true, _) => paint.text(format!("{name} runs: {some} ready, on {}", standing.nodes().join(", ")), Tone::Good),
        _ if standing.state() == "stopping" && !standing.is_standby => {
            paint.text(format!("{name} is to stop, and may still run"), Tone::Middling)
        }
        (false, 0) if let Some(lost) = standing.unfenced.first() => {
            paint.text(format!("{name} runs on no member, and may run on {}", clean(&lost.node_name)), Tone::Bad)
        }
        (false, 0) => paint.text(format!("{name} does not run"), Tone::Bad),
        (false, ready) if ready >= standing.wanted => {
            paint.text(format!("{name} runs, but not as defined: {some} ready"), Tone::Middling)
        }
        (false, _) => paint.text(format!("{name} runs in part: {some} ready"), Tone::Middling),
    };
    format!("{head}\n{}", causes(answer))
}

/// Formats the last lines of output, shown below the reasons why a service does not run.
pub fn printed(lines: &[v1::OutputLine]) -> String {
    let lines: String = lines.iter().map(|one| format!("  {}", line(one))).collect();
    if lines.is_empty() { lines } else { format!("It printed last:\n{lines}") }
}

/// Formats a line of a service's output. Control characters other than tabs are escaped.
pub fn line(line: &v1::OutputLine) -> String {
    let when = time_or_dash(line.time.as_ref());
    let text: Vec<String> = line.text.split('\t').map(clean).collect();
    let note = if line.stream() == OutputStream::Agent { "-- " } else { "" };
    format!("{when}  {}/{}  {note}{}\n", clean(&line.node_name), line.instance, text.join("\t"))
}

fn causes(answer: &Why) -> String {
    let mut text: String = answer.causes.iter().map(|cause| format!("- {}\n", clean(&cause.text))).collect();
    for advice in &answer.advice {
        text += &format!("What helps: {}\n", clean(advice));
    }
    text
}

/// Formats the names of resource agents, one per line.
pub fn agents(agents: &[v1::ServiceAgent]) -> String {
    let names: String = agents.iter().map(|agent| format!("{}\n", clean(&agent.name))).collect();
    if names.is_empty() { "no resource agents are installed on this node\n".to_owned() } else { names }
}

/// Formats the description that a resource agent gives of itself.
pub fn agent(agent: &v1::ServiceAgent, paint: Paint) -> String {
    let mut text = format!("{}  {}\n", paint.bold(clean(&agent.name)), clean(&agent.summary));
    if !agent.description.is_empty() {
        let lines = agent.description.lines().map(|line| format!("{}\n", clean(line.trim())));
        text += &format!("\n{}", lines.collect::<String>());
    }
    if agent.parameters.is_empty() && agent.actions.is_empty() {
        return text + "the agent does not describe its parameters\n";
    }
    let parameters = agent.parameters.iter().map(|one| {
        let default = if one.required && one.default_value.is_empty() { "required" } else { &one.default_value };
        [one.name.as_str(), &one.r#type, default, &one.summary].map(or_dash)
    });
    text += &format!("\n{}\n", paint.plain_table(["PARAMETER", "TYPE", "DEFAULT", "DESCRIPTION"], parameters));
    let row = |action: &v1::AgentAction| {
        [action.name.clone(), duration_or_dash(action.timeout), duration_or_dash(action.interval)]
    };
    text + &paint.plain_table(["ACTION", "TIMEOUT", "INTERVAL"], agent.actions.iter().map(row))
}

/// Formats the planned changes, with the old and new values where they are known.
pub fn plan(
    answer: &v1::ApplyServicesResponse,
    known: &BTreeMap<String, Fields>,
    given: &BTreeMap<String, Fields>,
    paint: Paint,
) -> String {
    if answer.changes.is_empty() {
        return format!("no changes: the definitions already match revision {}\n", answer.revision);
    }
    let mut text = String::new();
    for change in &answer.changes {
        let name = clean(&change.name);
        match change.kind() {
            ChangeKind::Added => text += &(paint.text(format!("+ {name} is added"), Tone::Good) + "\n"),
            ChangeKind::Removed => text += &(paint.text(format!("- {name} is removed"), Tone::Bad) + "\n"),
            ChangeKind::Changed => {
                let then = if change.goes_on { "and keeps running" } else { "and restarted" };
                text += &(paint.text(format!("~ {name} is changed, {then}"), Tone::Middling) + "\n");
                text += &differences(change, known.get(&change.name), given.get(&change.name));
            }
            ChangeKind::Unspecified => text += &format!("? {name}: {}\n", word::<ChangeKind>(change.kind)),
        }
    }
    for shift in &answer.shifts {
        text += &format!("  {}\n", shift_line(shift));
    }
    for v1::Shift { service, instance, to_node, reason, .. } in &answer.restarts {
        text += &format!("  {}\n", clean(&format!("{service}/{instance} on {to_node}: {reason}")));
    }
    let mut by_time: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for one in &answer.failover_times {
        by_time.entry(one.time.as_ref().map(short).unwrap_or_default()).or_default().push(&one.service);
    }
    for (time, services) in by_time {
        let services = clean(&services.join(", "));
        text += &format!("  failover of {services}: at most {time} after a lost node's detection and lease\n");
    }
    for warning in &answer.warnings {
        text += &(paint.text(format!("! {}", clean(warning)), Tone::Middling) + "\n");
    }
    text
}

/// Formats the fields that differ, with their values. If the values are unknown, lists the field names from the agent.
fn differences(change: &v1::ServiceChange, known: Option<&Fields>, given: Option<&Fields>) -> String {
    let (Some(known), Some(given)) = (known, given) else {
        return format!("    {}\n", clean(&change.fields.join(", ")));
    };
    let value = |fields: &Fields, path: &str| fields.get(path).map_or_else(|| "unset".to_owned(), |text| clean(text));
    let paths: std::collections::BTreeSet<&String> = known.keys().chain(given.keys()).collect();
    let mut text = String::new();
    for path in paths {
        let (from, to) = (value(known, path), value(given, path));
        if from != to {
            text += &format!("    {path}: {from} -> {to}\n");
        }
    }
    match (text.is_empty(), change.fields.is_empty()) {
        (false, _) => text,
        (true, false) => format!("    {}\n", clean(&change.fields.join(", "))),
        (true, true) => "    the fields are the same in another notation\n".to_owned(),
    }
}

fn shift_line(shift: &v1::Shift) -> String {
    let (from, to) = (clean(&shift.from_node), clean(&shift.to_node));
    let reason = if shift.reason.is_empty() { String::new() } else { format!(": {}", clean(&shift.reason)) };
    let instance = format!("{}/{}", clean(&shift.service), shift.instance);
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
    fn a_plan_has_the_values_that_differ() {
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
        let answer = v1::ApplyServicesResponse {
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
        let known =
            BTreeMap::from([("web".to_owned(), fields(&[("placement.instances", "1"), ("description", "\"a\"")]))]);
        let given = fields(&[("placement.instances", "2"), ("description", "\"a\""), ("level", "3")]);
        let text = plan(&answer, &known, &BTreeMap::from([("web".to_owned(), given)]), Paint::NONE);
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
        let nothing = plan(&v1::ApplyServicesResponse::default(), &known, &known, Paint::NONE);
        assert!(nothing.starts_with("no changes"), "{nothing}");
    }
}
