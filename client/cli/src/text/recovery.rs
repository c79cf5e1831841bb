//! The state of recovery as a tree, and its changes as lines.

use std::collections::{BTreeMap, BTreeSet};

use quorate::v1::{self, InstanceState, RecoveryStage, recovery_change::Change};

use super::coordination::token;
use super::{fencing, roles};
use crate::formatting::{duration_text, enum_name, escape, or_dash, plural, times};
use crate::output::{Paint, Tone, render_table};
use crate::service_status::{
    describe_obstacles, describe_stage, describe_wait, missing_proofs, role_token, stage_name,
};

/// Maximum number of listed items that recovery waits for.
const MAX_WAITS: usize = 5;

/// Formats the whole state: stage, levels with services and instances, services that cannot run, participants, drained
/// nodes and waits.
pub fn recovery(recovery: &v1::Recovery, paint: Paint) -> String {
    let mut text = summary(recovery, paint);
    if !recovery.instances.is_empty() || !recovery.unplaced.is_empty() {
        text += &format!("\n{}", tree(recovery, paint));
    }
    text += &roles::replicas(recovery.replicas.iter().map(|replica| (replica, role_token(replica, recovery))), paint);
    for service in &recovery.blocked {
        text += &format!("{}\n", paint.text(blocked_line(service), Tone::Bad));
    }
    text + &participants_and_drains(recovery, paint)
}

fn summary(recovery: &v1::Recovery, paint: Paint) -> String {
    let stage_text = describe_stage(recovery);
    let has_proofs = missing_proofs(recovery).next().is_none();
    let tone = if has_proofs { stage_tone(recovery.stage()) } else { Tone::Warning };
    let mut text = format!("Recovery     {}\n", paint.text(&stage_text, tone));
    // These times refer to the epoch. Services may have failed or moved since then, and recovered again.
    let since = recovery.since.as_ref().map(|since| format!(", for {}", duration_text(since))).unwrap_or_default();
    let took = recovery.took.as_ref().map(|took| format!("; first recovered after {}", duration_text(took)));
    let took = took.filter(|_| has_proofs).unwrap_or_default();
    text += &format!("Epoch        {}, led by {}{since}{took}\n", recovery.epoch, or_dash(&recovery.leader));
    text += &format!("Definitions  revision {}\n", recovery.revision);
    for (index, item) in waits(recovery).iter().enumerate() {
        text += &format!("{}{item}\n", if index == 0 { "Waits for    " } else { "             " });
    }
    text
}

/// Lists the first few items that recovery waits for, and the number of the others.
fn waits(recovery: &v1::Recovery) -> Vec<String> {
    let more = recovery.waits.len().saturating_sub(MAX_WAITS);
    let first = recovery.waits.iter().take(MAX_WAITS).map(describe_wait);
    let proofs =
        missing_proofs(recovery).take(MAX_WAITS).map(|node| format!("a proof for {}", escape(&node.node_name)));
    first.chain((more > 0).then(|| format!("{more} more"))).chain(proofs).collect()
}

/// Formats the tree of levels, services and instances.
fn tree(recovery: &v1::Recovery, paint: Paint) -> String {
    let mut levels: BTreeMap<u32, BTreeMap<&str, Vec<&v1::ServiceInstance>>> = BTreeMap::new();
    for entry in &recovery.instances {
        levels.entry(entry.level).or_default().entry(&entry.service).or_default().push(entry);
    }
    let mut table = paint.table(["SERVICES", "NODE", "STATE", "TOKEN", "NOTE"]);
    for (level, services) in levels {
        table.add_row([paint.plain_cell(format!("level {level}"))]);
        for (service, instances) in services {
            let ready = instances.iter().filter(|entry| entry.wanted && entry.state() == InstanceState::Ready).count();
            let unplaced = recovery.unplaced.iter().filter(|entry| entry.service == service).count();
            let total = instances.iter().filter(|entry| entry.wanted).count() + unplaced;
            let summary =
                paint.cell(format!("{ready} of {total}"), if ready == total { Tone::Good } else { Tone::Warning });
            table.add_row([paint.plain_cell(format!("  {service}")), paint.plain_cell(""), summary]);
            for entry in instances {
                add_instance_row(&mut table, entry, "    ", paint);
            }
        }
    }
    for entry in &recovery.unplaced {
        table.add_row([
            paint.plain_cell(format!("{}/{}", entry.service, entry.instance)),
            paint.plain_cell("-"),
            paint.cell("nowhere", Tone::Bad),
            paint.plain_cell("-"),
            paint.plain_cell(describe_obstacles(entry)),
        ]);
    }
    render_table(&table)
}

/// Formats the state of an instance.
fn instance_state(state: i32) -> String {
    match InstanceState::try_from(state) {
        Ok(InstanceState::Claiming) => "waiting for lock".to_owned(),
        _ => enum_name::<InstanceState>(state),
    }
}

/// Adds a row for an instance.
pub fn add_instance_row(table: &mut comfy_table::Table, instance: &v1::ServiceInstance, indent: &str, paint: Paint) {
    let state = instance_state(instance.state);
    let mut notes = Vec::new();
    if !instance.wanted && instance.state() != InstanceState::Failed {
        notes.push("should not run here".to_owned());
    }
    if instance.tries > 0 {
        notes.push(format!("failed {}", times(instance.tries)));
    }
    if !instance.reason.is_empty() {
        notes.push(instance.reason.clone());
    } else if instance.state() == InstanceState::Claiming {
        notes.push("another instance may still be running".to_owned());
    }
    table.add_row([
        paint.plain_cell(format!("{indent}{}/{}", instance.service, instance.instance)),
        paint.plain_cell(&instance.node_name),
        paint.state_cell(&state),
        paint.plain_cell(token(instance.token.as_ref())),
        paint.plain_cell(notes.join(", ")),
    ]);
}

/// Formats the participants and the drained nodes.
fn participants_and_drains(recovery: &v1::Recovery, paint: Paint) -> String {
    let mut table = paint.table(["PROGRAM", "NODE", "LEVEL", "PHASE", "NOTE"]);
    for (node, program) in
        recovery.nodes.iter().flat_map(|node| node.participants.iter().map(move |entry| (node, entry)))
    {
        let (note, tone) = match (program.isolated, program.done) {
            (true, _) => ("late: recovery goes on without it", Tone::Bad),
            (false, true) => ("done", Tone::Good),
            (false, false) => ("not done", Tone::Warning),
        };
        table.add_row([
            paint.plain_cell(&program.name),
            paint.plain_cell(&node.node_name),
            paint.plain_cell(program.level),
            paint.plain_cell(enum_name::<v1::Phase>(program.phase)),
            paint.cell(note, tone),
        ]);
    }
    let mut text = if table.is_empty() { String::new() } else { format!("\n{}", render_table(&table)) };
    for node in recovery.nodes.iter().filter(|node| node.drained) {
        text += &format!("{} is drained: {}\n", escape(&node.node_name), escape(&node.reason));
    }
    text
}

/// Identity of an instance: service, index and node.
type InstanceKey<'a> = (&'a str, u32, &'a str);

/// Returns one line per change. Without a previous state, returns the progress of recovery.
pub fn changes(previous: Option<&v1::Recovery>, current: &v1::Recovery) -> Vec<String> {
    let mut output = Vec::new();
    if previous.is_none_or(|previous| previous.epoch != current.epoch) {
        let nodes = plural(current.nodes.len(), "member");
        output.push(format!("epoch {}: {} leads the recovery of {nodes}", current.epoch, or_dash(&current.leader)));
    }
    let old_states: BTreeMap<InstanceKey<'_>, i32> =
        previous.map(|previous| previous.instances.iter().map(key_and_state).collect()).unwrap_or_default();
    let new_states: BTreeMap<InstanceKey<'_>, i32> = current.instances.iter().map(key_and_state).collect();
    for entry in current.instances.iter().filter(|_| previous.is_some()) {
        let (key, state) = key_and_state(entry);
        let old_state = old_states.get(&key);
        if old_state != Some(&state) {
            output.push(instance_line(entry, old_state.copied()));
        }
    }
    // A new primary knows no instances of a member until the member has reported.
    let is_silent = |node: &str| current.waits.iter().any(|wait| wait.what.is_empty() && wait.node_name == node);
    let gone = old_states.keys().filter(|key| !new_states.contains_key(*key) && !is_silent(key.2));
    output.extend(gone.map(gone_line));
    let unplaced = |recovery: &v1::Recovery| -> BTreeSet<(String, u32)> {
        recovery.unplaced.iter().map(|entry| (entry.service.clone(), entry.instance)).collect()
    };
    for (service, index) in unplaced(current).difference(&previous.map(unplaced).unwrap_or_default()) {
        output.push(format!("{}/{index} can run nowhere", escape(service)));
    }
    let lost = |recovery: &v1::Recovery| -> BTreeSet<String> {
        recovery
            .fencing
            .iter()
            .filter(|node| node.stage() != v1::FenceStage::Member)
            .map(fencing::status_line)
            .collect()
    };
    output.extend(lost(current).difference(&previous.map(lost).unwrap_or_default()).cloned());
    let progress = |recovery: &v1::Recovery| {
        (recovery.epoch, recovery.stage, recovery.level, recovery.waits.clone(), waits(recovery))
    };
    if previous.map(progress) != Some(progress(current)) {
        let is_first = previous.is_some_and(|previous| previous.epoch != current.epoch || previous.took.is_none());
        output.push(stage_line(current, is_first));
    }
    output
}

fn key_and_state(instance: &v1::ServiceInstance) -> (InstanceKey<'_>, i32) {
    ((&instance.service, instance.instance, &instance.node_name), instance.state)
}

fn gone_line((service, index, node): &InstanceKey<'_>) -> String {
    format!("{}/{index} on {}: gone", escape(service), escape(node))
}

fn blocked_line(blocked: &v1::BlockedService) -> String {
    let (service, requires) = (escape(&blocked.service), escape(&blocked.requires));
    format!("{service} cannot run: it requires {requires}, which does not run")
}

fn stage_tone(stage: RecoveryStage) -> Tone {
    if stage == RecoveryStage::Recovered { Tone::Good } else { Tone::Warning }
}

/// Formats an event about a service, or about recovery.
pub fn change(change: &v1::RecoveryChange, paint: Paint) -> String {
    let titled = |title: &str, tone, text: String| format!("{}  {text}", paint.text(title, tone));
    match &change.change {
        Some(Change::Step(step)) => {
            let stage = stage_name(step.stage, step.level);
            let since =
                step.since.as_ref().map(|since| format!(", after {}", duration_text(since))).unwrap_or_default();
            let text = format!("epoch {}, led by {}: {stage}{since}", change.epoch, or_dash(&step.leader));
            titled("recovery", stage_tone(step.stage()), text)
        }
        Some(Change::Instance(entry)) => {
            titled("service", Tone::of_state(&instance_state(entry.state)), instance_line(entry, None))
        }
        Some(Change::Gone(entry)) => titled("service", Tone::Plain, gone_line(&key_and_state(entry).0)),
        Some(Change::Unplaced(entry)) => {
            let (service, reason) = (escape(&entry.service), escape(&describe_obstacles(entry)));
            titled("service", Tone::Bad, format!("{service}/{} can run nowhere ({reason})", entry.instance))
        }
        Some(Change::Blocked(entry)) => titled("service", Tone::Bad, blocked_line(entry)),
        Some(Change::Fencing(node)) => titled("fencing", fencing::tone(node), fencing::status_line(node)),
        Some(Change::NoRecovery(_)) => titled("recovery", Tone::Bad, "no leader".to_owned()),
        None => "a change of recovery of a kind this version does not know".to_owned(),
    }
}

/// Formats the state of an instance, and its previous state.
pub fn instance_line(instance: &v1::ServiceInstance, previous: Option<i32>) -> String {
    let previous = previous.map(|previous| format!("{} -> ", instance_state(previous))).unwrap_or_default();
    let reason = if instance.reason.is_empty() { String::new() } else { format!(" ({})", escape(&instance.reason)) };
    let (service, node) = (escape(&instance.service), escape(&instance.node_name));
    format!("{service}/{} on {node}: {previous}{}{reason}", instance.instance, instance_state(instance.state))
}

/// Formats the stage. The duration appears only when everything is recovered for the first time.
fn stage_line(recovery: &v1::Recovery, is_first: bool) -> String {
    let waits = waits(recovery);
    match (recovery.stage(), &recovery.took) {
        (RecoveryStage::Recovered, Some(took)) if is_first && waits.is_empty() => {
            format!("recovered after {}", duration_text(took))
        }
        _ if waits.is_empty() => describe_stage(recovery),
        _ => format!("{}: waits for {}", describe_stage(recovery), waits.join(", ")),
    }
}

/// Formats the instances that would move to other nodes.
pub fn shifts(shifts: &[v1::Shift], paint: Paint) -> String {
    if shifts.is_empty() {
        return "nothing would run elsewhere\n".to_owned();
    }
    let mut table = paint.table(["INSTANCE", "FROM", "TO", "NOTE"]);
    for shift in shifts {
        let to =
            if shift.to_node.is_empty() { paint.cell("nowhere", Tone::Bad) } else { paint.plain_cell(&shift.to_node) };
        table.add_row([
            paint.plain_cell(format!("{}/{}", shift.service, shift.instance)),
            paint.plain_cell(or_dash(&shift.from_node)),
            to,
            paint.plain_cell(&shift.reason),
        ]);
    }
    render_table(&table)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_change_of_an_event_takes_one_line() {
        let line = |kind| change(&v1::RecoveryChange { epoch: 9, change: Some(kind) }, Paint::NONE);
        let stage = RecoveryStage::Level.into();
        let step = v1::RecoveryStep { stage, level: 2, leader: "n1".to_owned(), since: None };
        assert_eq!(line(Change::Step(step)), "recovery  epoch 9, led by n1: level 2");
        let failed = v1::ServiceInstance { reason: "exit code 3".to_owned(), ..instance(0, InstanceState::Failed) };
        assert_eq!(line(Change::Instance(failed.clone())), "service  web/0 on n1: failed (exit code 3)");
        assert_eq!(line(Change::Gone(failed)), "service  web/0 on n1: gone");
        let obstacle = v1::PlacementObstacle { node_name: "n1".to_owned(), reason: "drained".to_owned() };
        let unplaced = v1::UnplacedInstance { service: "web".to_owned(), instance: 0, obstacles: vec![obstacle] };
        assert_eq!(line(Change::Unplaced(unplaced)), "service  web/0 can run nowhere (n1: drained)");
        assert_eq!(line(Change::NoRecovery(v1::NoRecovery {})), "recovery  no leader");
    }

    fn instance(index: u32, state: InstanceState) -> v1::ServiceInstance {
        v1::ServiceInstance {
            service: "web".to_owned(),
            instance: index,
            node_name: "n1".to_owned(),
            wanted: true,
            state: state.into(),
            level: 1,
            ..v1::ServiceInstance::default()
        }
    }

    fn at_level(instances: Vec<v1::ServiceInstance>) -> v1::Recovery {
        let reason = "starts".to_owned();
        v1::Recovery {
            epoch: 9,
            stage: RecoveryStage::Level.into(),
            level: 1,
            leader: "n1".to_owned(),
            waits: vec![v1::RecoveryWait { node_name: "n1".to_owned(), what: "web/0".to_owned(), reason }],
            instances,
            ..v1::Recovery::default()
        }
    }

    #[test]
    fn the_tree_has_levels_services_and_instances() {
        let mut current = at_level(vec![instance(0, InstanceState::Starting), instance(1, InstanceState::Ready)]);
        let obstacles = vec![v1::PlacementObstacle { node_name: "n2".to_owned(), reason: "is drained".to_owned() }];
        current.unplaced = vec![v1::UnplacedInstance { service: "web".to_owned(), instance: 2, obstacles }];
        current.blocked = vec![v1::BlockedService { service: "api".to_owned(), requires: "web".to_owned() }];
        let program = v1::ParticipantStatus { name: "store".to_owned(), isolated: true, ..<_>::default() };
        let node = v1::RecoveryNode { node_name: "n2".to_owned(), participants: vec![program], ..<_>::default() };
        current.nodes = vec![v1::RecoveryNode { drained: true, reason: "new disk".to_owned(), ..node }];
        let text = recovery(&current, Paint::NONE);
        let rows: Vec<&str> = text.lines().map(str::trim_end).collect();
        let expected = [
            "Recovery     level 1",
            "Epoch        9, led by n1",
            "Definitions  revision 0",
            "Waits for    web/0 on n1 (starts)",
            "",
            "SERVICES   NODE  STATE     TOKEN  NOTE",
            "level 1",
            "  web            1 of 3",
            "    web/0  n1    starting  -",
            "    web/1  n1    ready     -",
            "web/2      -     nowhere   -      n2: is drained",
            "api cannot run: it requires web, which does not run",
            "",
            "PROGRAM  NODE  LEVEL  PHASE        NOTE",
            "store    n2    0      unspecified  late: recovery goes on without it",
            "n2 is drained: new disk",
        ];
        assert_eq!(rows, expected, "{text}");
    }

    #[test]
    fn epoch_line_shows_age_and_recovery_time() {
        let seconds = |seconds| Some(prost_types::Duration { seconds, nanos: 0 });
        let moving = v1::Recovery { since: seconds(300), took: seconds(2), ..at_level(vec![]) };
        let text = recovery(&moving, Paint::NONE);
        assert!(text.contains("Epoch        9, led by n1, for 5m; first recovered after 2.0 s\n"), "{text}");
    }

    #[test]
    fn u4_recovery_is_incomplete_without_a_proof() {
        let took = Some(prost_types::Duration { seconds: 2, nanos: 0 });
        let done = v1::Recovery { stage: RecoveryStage::Recovered.into(), took, ..<_>::default() };
        let lost = v1::NodeFencing {
            node_name: "n1".into(),
            stage: v1::FenceStage::Pending.into(),
            instances: vec!["web/0".into()],
            ..<_>::default()
        };
        let unplaced = vec![v1::UnplacedInstance { service: "web".into(), ..<_>::default() }];
        let waiting = v1::Recovery { fencing: vec![lost], unplaced, ..done.clone() };
        let last = |before: &v1::Recovery, now| changes(Some(before), now).pop().unwrap_or_default();
        assert_eq!(last(&at_level(vec![]), &waiting), "incomplete: waits for a proof for n1");
        assert_eq!(last(&waiting, &done), "recovered");
        assert!(!recovery(&waiting, Paint::NONE).contains("recovered"));
    }

    #[test]
    fn a_claiming_instance_waits_for_its_lock() {
        let line = instance_line(&instance(0, InstanceState::Claiming), Some(InstanceState::Waiting.into()));
        assert_eq!(line, "web/0 on n1: waiting -> waiting for lock");
    }

    #[test]
    fn each_difference_between_states_is_one_line() {
        let first = at_level(vec![instance(0, InstanceState::Starting)]);
        let initial = changes(None, &first);
        assert_eq!(initial, ["epoch 9: n1 leads the recovery of 0 members", "level 1: waits for web/0 on n1 (starts)"]);
        assert!(changes(Some(&first), &first).is_empty());
        let many = v1::Recovery { waits: vec![first.waits[0].clone(); 1000], ..first.clone() };
        let line = changes(None, &many).pop().expect("a line");
        assert!(line.len() < 300 && line.ends_with(", 995 more"), "{line}");
        let mut last = at_level(vec![instance(0, InstanceState::Ready), instance(1, InstanceState::Waiting)]);
        last.stage = RecoveryStage::Recovered.into();
        last.took = Some(prost_types::Duration { seconds: 2, nanos: 0 });
        last.waits.clear();
        let expected = ["web/0 on n1: starting -> ready", "web/1 on n1: waiting", "recovered after 2.0 s"];
        assert_eq!(changes(Some(&first), &last), expected);
        assert_eq!(changes(None, &last)[1..], ["recovered"]);
        assert_eq!(changes(Some(&last), &first)[..2], ["web/0 on n1: ready -> starting", "web/1 on n1: gone"]);
    }
}
