//! Text output for the status of fencing.

use quorate::v1::{self, FenceCheckResult, FenceStage};

use crate::formatting::{duration_text, enum_name, escape, or_dash, rfc3339};
use crate::output::{Paint, Tone, render_table};
use crate::service_status::without_role;

/// Returns the table of all nodes, with notes on pending fencing and problems.
pub fn list(recovery: &v1::Recovery, is_above: bool, paint: Paint) -> String {
    let mut table = paint.table(["NODE", "STATE", "DEVICES", "WATCHDOG", "INSTANCES", "LAST PROOF"]);
    let mut notes = String::new();
    for node in &recovery.fencing {
        let proof = node
            .last_proof
            .as_ref()
            .map(|proof| format!("{} {}", proof.time.as_ref().and_then(rfc3339).unwrap_or_default(), proof.text));
        let cells = [device_levels(node), watchdog_state(node), node.instances.join(", "), proof.unwrap_or_default()];
        let first = [paint.plain_cell(&node.node_name), paint.cell(enum_name::<FenceStage>(node.stage), tone(node))];
        table.add_row(first.into_iter().chain(cells.map(|text| paint.plain_cell(or_dash(&text)))));
        notes += &node_notes(node);
    }
    let empty_text = match is_above {
        true => "no ticket needs a proof\n",
        false => "no fence devices are defined: `quorate fence apply FILE.toml` defines some\n",
    };
    (if recovery.fencing.is_empty() { empty_text.to_owned() } else { render_table(&table) }) + &notes
}

/// Returns the check results of all devices.
pub fn checks(nodes: &[v1::NodeFencing], paint: Paint) -> String {
    let mut rows = Vec::new();
    for node in nodes {
        let name = &node.node_name;
        for check in &node.checks {
            let result = if check.reason.is_empty() {
                enum_name::<FenceCheckResult>(check.result)
            } else {
                check.reason.clone()
            };
            rows.push([name, &check.device, &check.executor, &result].map(|text| or_dash(text)));
        }
        if let Some(status) = &node.watchdog {
            rows.push([name, &status.device, name, &watchdog_state(node)].map(|text| or_dash(text)));
        }
    }
    paint.plain_table(["NODE", "DEVICE", "ASKED BY", "ANSWER"], rows.into_iter())
}

/// Returns the steps by which a node would be fenced. `manual` names the services with manual failover.
pub fn plan(node: &v1::NodeFencing, manual: &[&str]) -> String {
    let (name, delay) = (&node.node_name, node.delay.as_ref().map(duration_text).unwrap_or_default());
    let mut steps = vec![match node.instances.as_slice() {
        [] => format!("no instance on {name} needs a proof now, so its loss would not have it fenced"),
        instances => format!("instances that wait for a proof if {name} is lost: {}", instances.join(", ")),
    }];
    let is_manual =
        |instance: &&String| instance.split('/').next().is_some_and(|name| manual.contains(&without_role(name)));
    let (by_hand, others): (Vec<_>, Vec<_>) = node.instances.iter().partition(is_manual);
    if others.is_empty() && !by_hand.is_empty() {
        steps.push(format!("no device would fence {name}, since failover is manual"));
    } else if node.executor.is_empty() && node.watchdog.is_none() {
        steps
            .push(format!("no device can fence it: only its return or `quorate fence confirm {name}` gives the proof"));
    } else {
        steps.extend(
            (!node.executor.is_empty()).then(|| {
                format!("devices: {}; called by {}, {delay} after the loss", device_levels(node), node.executor)
            }),
        );
        steps.extend(node.watchdog.as_ref().map(|_| format!("watchdog: {}", watchdog_state(node))));
    }
    steps.extend(by_hand.iter().map(|entry| {
        format!(
            "{entry} has manual failover: it may need `quorate free _quorate/services/{entry}` even after the node's return"
        )
    }));
    steps.iter().map(|step| escape(step) + "\n").collect::<String>() + &node_notes(node)
}

/// Returns the state of a node in one line.
pub fn status_line(node: &v1::NodeFencing) -> String {
    let (name, reason) = (&node.node_name, &node.reason);
    escape(&match node.stage() {
        FenceStage::Blocked if !node.instances.is_empty() && node.last_proof.is_some() => {
            format!("{name} keeps {} waiting: {reason}", node.instances.join(", "))
        }
        FenceStage::Pending | FenceStage::Blocked if !node.instances.is_empty() => {
            format!("{name} may still run {}: {reason}", node.instances.join(", "))
        }
        _ if !reason.is_empty() => format!("{name}: {reason}"),
        FenceStage::Absent if let Some(proof) = &node.last_proof => {
            format!("{name}: absent; last proof: {}", proof.text)
        }
        _ if let Some(problem) = node.problems.first() => format!("{name}: {problem}"),
        _ => format!("{name}: {}", enum_name::<FenceStage>(node.stage)),
    })
}

pub fn tone(node: &v1::NodeFencing) -> Tone {
    match node.stage() {
        FenceStage::Blocked => Tone::Bad,
        FenceStage::Member if node.problems.is_empty() => Tone::Good,
        _ => Tone::Warning,
    }
}

fn node_notes(node: &v1::NodeFencing) -> String {
    let name = &node.node_name;
    let is_off = |proof: &v1::FenceProof| proof.kind() == v1::FenceProofKind::Device && !proof.powering_on;
    let advice = match node.stage() {
        FenceStage::Blocked => Some(format!("When you are sure that {name} is off: quorate fence confirm {name}")),
        FenceStage::Absent if node.last_proof.as_ref().is_some_and(is_off) => Some(format!(
            "If {name} is not booting, switch it on by hand. A node that is fenced twice in 10 minutes stays off."
        )),
        _ => None,
    };
    let state = (!node.reason.is_empty()).then(|| status_line(node));
    let problems = node.problems.iter().map(|problem| format!("! {name}: {problem}"));
    state.into_iter().chain(advice).chain(problems).map(|text| escape(&text) + "\n").collect()
}

fn device_levels(node: &v1::NodeFencing) -> String {
    node.levels.iter().map(|level| level.devices.join(" + ")).collect::<Vec<_>>().join(", then ")
}

fn watchdog_state(node: &v1::NodeFencing) -> String {
    match &node.watchdog {
        None => String::new(),
        Some(v1::WatchdogStatus { timeout: Some(timeout), weak, .. }) => {
            format!("armed, {}{}", duration_text(timeout), if *weak { ", weak proof" } else { "" })
        }
        Some(_) if node.stage() == FenceStage::Member => "not armed".into(),
        Some(_) => "unknown".into(),
    }
}
