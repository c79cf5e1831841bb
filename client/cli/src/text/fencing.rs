//! Text output for the status of fencing.

use quorate::v1::{self, FenceCheckResult, FenceStage};

use crate::output::{Paint, Tone, lines};
use crate::words::{clean, or_dash, short, time, word};

/// Returns the table of all nodes, with notes on pending fencing and problems.
pub fn list(now: &v1::Recovery, is_above: bool, paint: Paint) -> String {
    let mut table = paint.table(["NODE", "STATE", "DEVICES", "WATCHDOG", "INSTANCES", "LAST PROOF"]);
    let mut notes = String::new();
    for node in &now.fencing {
        let proof = node
            .last_proof
            .as_ref()
            .map(|proof| format!("{} {}", proof.time.as_ref().and_then(time).unwrap_or_default(), proof.text));
        let cells = [levels(node), watchdog(node), node.instances.join(", "), proof.unwrap_or_default()];
        let first = [paint.cell(&node.node_name, Tone::Plain), paint.cell(word::<FenceStage>(node.stage), tone(node))];
        table.add_row(first.into_iter().chain(cells.map(|text| paint.cell(or_dash(&text), Tone::Plain))));
        notes += &details(node);
    }
    notes.extend(now.warnings.iter().map(|warning| format!("! {}\n", clean(warning))));
    let none = match is_above {
        true => "no ticket needs a proof\n",
        false => "no fence devices are defined: `quorate fence apply FILE.toml` defines some\n",
    };
    (if now.fencing.is_empty() { none.to_owned() } else { lines(&table) }) + &notes
}

/// Returns the answers of all devices.
pub fn checks(nodes: &[v1::NodeFencing], paint: Paint) -> String {
    let mut table = paint.table(["NODE", "DEVICE", "ASKED BY", "ANSWER"]);
    for node in nodes {
        let answers = node.checks.iter().map(|check| {
            let answer =
                if check.reason.is_empty() { word::<FenceCheckResult>(check.result) } else { check.reason.clone() };
            (&check.device, &check.executor, answer)
        });
        for (device, executor, answer) in
            answers.chain(node.watchdog.as_ref().map(|one| (&one.device, &node.node_name, watchdog(node))))
        {
            table.add_row(
                [&node.node_name, device, executor, &answer].map(|text| paint.cell(or_dash(text), Tone::Plain)),
            );
        }
    }
    lines(&table)
}

/// Returns the steps by which a node would be fenced. `manual` names the services with manual failover.
pub fn plan(node: &v1::NodeFencing, manual: &[&str]) -> String {
    let (name, delay) = (&node.node_name, node.delay.as_ref().map(short).unwrap_or_default());
    let mut steps = vec![match node.instances.as_slice() {
        [] => format!("no instance on {name} needs a proof now, so its loss would not have it fenced"),
        instances => format!("instances that wait for a proof if {name} is lost: {}", instances.join(", ")),
    }];
    let is_manual = |instance: &&String| instance.split('/').next().is_some_and(|name| manual.contains(&name));
    let (by_hand, others): (Vec<_>, Vec<_>) = node.instances.iter().partition(is_manual);
    if others.is_empty() && !by_hand.is_empty() {
        steps.push(format!("no device would fence {name}, since failover is manual"));
    } else if node.executor.is_empty() && node.watchdog.is_none() {
        steps
            .push(format!("no device can fence it: only its return or `quorate fence confirm {name}` gives the proof"));
    } else {
        steps.extend(
            (!node.executor.is_empty())
                .then(|| format!("devices: {}; called by {}, {delay} after the loss", levels(node), node.executor)),
        );
        steps.extend(node.watchdog.as_ref().map(|_| format!("watchdog: {}", watchdog(node))));
    }
    steps.extend(by_hand.iter().map(|one| {
        format!(
            "{one} has manual failover: it may need `quorate free _quorate/services/{one}` even after the node's return"
        )
    }));
    steps.iter().map(|step| clean(step) + "\n").collect::<String>() + &details(node)
}

/// Returns the state of a node in one line.
pub fn line(node: &v1::NodeFencing) -> String {
    let (name, reason) = (&node.node_name, &node.reason);
    let proof = node
        .last_proof
        .as_ref()
        .filter(|_| node.stage() == FenceStage::Absent)
        .map(|proof| format!("absent; last proof: {}", proof.text));
    clean(&match node.stage() {
        FenceStage::Blocked if !node.instances.is_empty() && node.last_proof.is_some() => {
            format!("{name} keeps {} waiting: {reason}", node.instances.join(", "))
        }
        FenceStage::Pending | FenceStage::Blocked if !node.instances.is_empty() => {
            format!("{name} may still run {}: {reason}", node.instances.join(", "))
        }
        _ if !reason.is_empty() => format!("{name}: {reason}"),
        _ => format!(
            "{name}: {}",
            proof.or(node.problems.first().cloned()).unwrap_or_else(|| word::<FenceStage>(node.stage))
        ),
    })
}

pub fn tone(node: &v1::NodeFencing) -> Tone {
    match node.stage() {
        FenceStage::Blocked => Tone::Bad,
        FenceStage::Member if node.problems.is_empty() => Tone::Good,
        _ => Tone::Middling,
    }
}

fn details(node: &v1::NodeFencing) -> String {
    let name = &node.node_name;
    let advice = (node.stage() == FenceStage::Blocked)
        .then(|| format!("When you are sure that {name} is off: quorate fence confirm {name}"));
    let is_off = |proof: &v1::FenceProof| proof.kind() == v1::FenceProofKind::Device && !proof.powering_on;
    let advice = advice.or_else(|| {
        (node.stage() == FenceStage::Absent && node.last_proof.as_ref().is_some_and(is_off)).then(|| {
            format!(
                "If {name} is not booting, switch it on by hand. A node that is fenced twice in 10 minutes stays off."
            )
        })
    });
    let problems = node.problems.iter().map(|problem| format!("! {name}: {problem}"));
    (!node.reason.is_empty())
        .then(|| line(node))
        .into_iter()
        .chain(advice)
        .chain(problems)
        .map(|text| clean(&text) + "\n")
        .collect()
}

fn levels(node: &v1::NodeFencing) -> String {
    node.levels.iter().map(|level| level.devices.join(" + ")).collect::<Vec<_>>().join(", then ")
}

fn watchdog(node: &v1::NodeFencing) -> String {
    match &node.watchdog {
        None => String::new(),
        Some(v1::WatchdogStatus { timeout: Some(timeout), weak, .. }) => {
            format!("armed, {}{}", short(timeout), if *weak { ", weak proof" } else { "" })
        }
        Some(_) if node.stage() == FenceStage::Member => "not armed".into(),
        Some(_) => "unknown".into(),
    }
}
