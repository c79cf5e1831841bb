//! Text output for the plan of an upgrade.

use std::collections::BTreeSet;

use crate::formatting::{escape, join_names};
use crate::output::{Paint, Tone};
use crate::upgrade::{Feature, Plan, Role, UpgradeStep};

/// The members, the features, the notices and the obstacles.
pub fn plan(plan: &Plan, paint: Paint) -> String {
    let nodes = plan.nodes.iter().map(|step| {
        let role = match step.role {
            Role::NonVoter => "non-voter",
            Role::Voter => "voter",
            Role::Leader => "leader",
        };
        let [running, installed] =
            [&step.version, &step.installed_version].map(|version| version.as_deref().unwrap_or("-"));
        [step.node_name.as_str(), role, running, installed, &action(step)].map(str::to_owned)
    });
    let nodes = paint.plain_table(["NODE", "ROLE", "RUNS", "INSTALLED", "PLAN"], nodes);
    let features = plan.features.iter().map(|feature| [feature.name.clone(), state(feature)]);
    let features = paint.plain_table(["FEATURE", "STATE"], features);
    let obstacles =
        plan.obstacles.iter().map(|text| format!("{} {}\n", paint.text("Obstacle:", Tone::Bad), escape(text)));
    let notices = plan
        .notices
        .iter()
        .map(|notice| format!("{} {}\n", paint.text("Change:", Tone::Warning), escape(&notice.text)));
    let remarks: String = notices.chain(obstacles).collect();
    let gap = if remarks.is_empty() { "" } else { "\n" };
    format!("{nodes}\n{features}{gap}{remarks}")
}

fn join_all<'a>(items: impl IntoIterator<Item = &'a String>) -> String {
    join_names(&items.into_iter().map(String::as_str).collect::<Vec<_>>())
}

fn action(step: &UpgradeStep) -> String {
    let part = |verb: &str, services: &BTreeSet<String>| {
        if services.is_empty() { String::new() } else { format!("; {verb} {}", join_all(services)) }
    };
    let (staying, moved) = (part("keep", &step.kept_services), part("move", &step.moved_services));
    if step.restarts {
        format!("restart{staying}{moved}{}", part("stop", &step.stopped_services))
    } else {
        "-".to_owned()
    }
}

fn state(feature: &Feature) -> String {
    match feature {
        Feature { in_use: true, .. } => "in use: agents without it cannot join".to_owned(),
        Feature { lacking_nodes, .. } if lacking_nodes.is_empty() => "available, not in use".to_owned(),
        Feature { lacking_nodes, .. } => format!("not supported by {}", join_all(lacking_nodes)),
    }
}
