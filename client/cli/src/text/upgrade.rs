//! Text output for the plan of an upgrade.

use std::collections::BTreeSet;

use crate::output::{Paint, Tone};
use crate::upgrade::{Feature, Plan, Role, Step};
use crate::words::{clean, names};

/// The members, the features, and the obstacles.
pub fn plan(plan: &Plan, paint: Paint) -> String {
    let nodes = plan.nodes.iter().map(|step| {
        let role = match step.role {
            Role::NonVoter => "non-voter",
            Role::Voter => "voter",
            Role::Leader => "leader",
        };
        let [runs, installed] = [&step.version, &step.installed_version].map(|known| known.as_deref().unwrap_or("-"));
        [step.node_name.as_str(), role, runs, installed, &action(step)].map(str::to_owned)
    });
    let nodes = paint.plain_table(["NODE", "ROLE", "RUNS", "INSTALLED", "PLAN"], nodes);
    let features = plan.features.iter().map(|feature| [feature.name.clone(), state(feature)]);
    let features = paint.plain_table(["FEATURE", "STATE"], features);
    let obstacles =
        plan.obstacles.iter().map(|text| format!("{} {}\n", paint.text("Obstacle:", Tone::Bad), clean(text)));
    let obstacles: String = obstacles.collect();
    let gap = if obstacles.is_empty() { "" } else { "\n" };
    format!("{nodes}\n{features}{gap}{obstacles}")
}

fn listed<'a>(all: impl IntoIterator<Item = &'a String>) -> String {
    names(&all.into_iter().map(String::as_str).collect::<Vec<_>>())
}

fn action(step: &Step) -> String {
    let part = |what: &str, services: &BTreeSet<String>| {
        if services.is_empty() { String::new() } else { format!("; {what} {}", listed(services)) }
    };
    let (kept, moved) = (part("keep", &step.kept_services), part("move", &step.moved_services));
    if step.restarts { format!("restart{kept}{moved}{}", part("stop", &step.stopped_services)) } else { "-".to_owned() }
}

fn state(feature: &Feature) -> String {
    match feature {
        Feature { in_use: true, .. } => "in use: agents without it cannot join".to_owned(),
        Feature { lacking_nodes, .. } if lacking_nodes.is_empty() => "available, not in use".to_owned(),
        Feature { lacking_nodes, .. } => format!("not supported by {}", listed(lacking_nodes)),
    }
}
