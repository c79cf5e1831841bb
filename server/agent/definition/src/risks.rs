//! The harms that a definition may do. It is refused unless its `accept_risks` names them.

use quorate_proto::v1::{self, Risk, placement::Count, service::Kind};

use super::{ocf, roles};

/// A way in which a service may do harm, with what avoids it.
pub type Hazard = (Risk, String);

/// Returns whether a definition accepts a risk.
#[must_use]
pub fn accepts(from: &v1::Service, risk: Risk) -> bool {
    from.accept_risks().any(|accepted| accepted == risk)
}

/// Returns whether a definition has a key of the feature `named-risks`.
#[must_use]
pub fn uses_named_risks(from: &v1::Service) -> bool {
    let has_replication = from.promoted.as_ref().is_some_and(|promoted| promoted.replication != 0);
    has_replication || !from.accept_risks.is_empty() || !from.resource_name.is_empty()
}

/// Returns the hazards that follow from a definition alone.
#[must_use]
pub fn hazards(from: &v1::Service) -> Vec<Hazard> {
    let mut hazards = Vec::from_iter(delegated_work(from).map(|text| (Risk::RunsTwice, text)));
    let Some(promoted) = &from.promoted else { return hazards };
    hazards.extend(low_min_ready(from, promoted).map(|text| (Risk::LostWrites, text)));
    if promoted.count > 1 && !promoted.score.is_empty() {
        let text =
            "each promoted instance confirms writes of its own, which the others may never get: remove promoted.count";
        hazards.push((Risk::SeveralPrimaries, text.into()));
    }
    if !from.ticket.is_empty() && !promoted.score.is_empty() && promoted.replication() != v1::Replication::Asynchronous
    {
        let text = "its ticket can move to a site that lacks writes: set promoted.replication = \"asynchronous\"";
        hazards.push((Risk::LostWrites, text.into()));
    }
    if let Some(Kind::Ocf(agent)) = &from.kind
        && let Ok((_, kind)) = ocf::name(&agent.agent)
    {
        let name = &agent.agent;
        hazards.extend(data_loss(kind, promoted).map(|text| (Risk::LostWrites, format!("{name} {text}"))));
        if kind == "redis" && promoted.pre_start.is_empty() {
            hazards.push((
                Risk::SeveralPrimaries,
                format!("{name} starts each instance writable: set promoted.pre_start"),
            ));
        }
    }
    hazards
}

/// Returns a text if a command has a daemon run its work. That work outlives the command's processes.
fn delegated_work(from: &v1::Service) -> Option<String> {
    let Some(Kind::Program(program)) = &from.kind else { return None };
    if let Some(Count::EveryMember(_)) = from.placement.as_ref().and_then(|placement| placement.count) {
        return None;
    }
    let words = program.command.iter().flat_map(|argument| argument.split_whitespace());
    let words: Vec<_> = words.filter_map(|word| word.rsplit('/').next()).collect();
    let (client, remedy) = words.array_windows().find_map(|pair| match pair {
        [client @ ("docker" | "nerdctl"), "run" | "start" | "compose" | "container"]
        | [client @ "docker-compose", _] => Some((client, "the resource agent heartbeat:docker, or a systemd unit")),
        [client @ "systemd-run", _] => Some((client, "a systemd unit")),
        _ => None,
    })?;
    Some(format!("what {client} starts runs on when Quorate kills the command: use {remedy}"))
}

fn data_loss(kind: &str, promoted: &v1::Promotion) -> Option<&'static str> {
    Some(match kind {
        "mysql" => "makes a replica skip the writes that it lacks at a promotion: use the role script for MariaDB",
        "pgsql" | "mariadb" | "galera" | "drbd" => "is not tested with promoted roles",
        // This one has no data.
        "Stateful" => return None,
        _ if !promoted.score.is_empty() => return None,
        "pgsqlms" | "redis" => "can promote a replica that lacks writes: set promoted.score",
        _ if promoted.replication() == v1::Replication::Unspecified => {
            "does not tell which replica has all writes: set promoted.score, or promoted.replication"
        }
        _ => return None,
    })
}

/// Returns a text if the instances that a promotion needs may all lack a confirmed write.
fn low_min_ready(from: &v1::Service, promoted: &v1::Promotion) -> Option<String> {
    let is_synchronous = promoted.replication() == v1::Replication::Synchronous;
    let needed = match from.placement.as_ref()?.count? {
        // Fewer are enough only if most replicas confirm each write.
        Count::Instances(all @ 3..) if is_synchronous => all / 2 + 1,
        Count::Instances(all) if promoted.count > 1 && !promoted.score.is_empty() => {
            all.saturating_sub(promoted.count) + 1
        }
        Count::EveryMember(_) if is_synchronous => 2,
        _ => return None,
    };
    (roles::min_ready(from, promoted) < needed).then(|| {
        format!(
            "a failover can lose writes that only absent instances have: set promoted.min_ready to at least {needed}"
        )
    })
}

#[cfg(test)]
mod tests {
    use v1::Replication::{Asynchronous, Synchronous, Unspecified};

    use super::*;

    fn risks(agent: &str, instances: u32, change: impl FnOnce(&mut v1::Promotion)) -> Vec<Risk> {
        let mut promoted = v1::Promotion::default();
        change(&mut promoted);
        let kind = Some(Kind::Ocf(v1::OcfAgent { agent: agent.into(), ..<_>::default() }));
        let placement = Some(v1::Placement { count: Some(Count::Instances(instances)), ..<_>::default() });
        let service = v1::Service { kind, placement, promoted: Some(promoted), ..<_>::default() };
        hazards(&service).into_iter().map(|(risk, _)| risk).collect()
    }

    #[test]
    fn agent_that_can_lose_writes_is_a_hazard() {
        let with = |agent, replication| risks(agent, 3, |promoted| promoted.set_replication(replication));
        assert_eq!(with("heartbeat:mysql", Asynchronous), [Risk::LostWrites]);
        assert_eq!(with("heartbeat:redis", Asynchronous), [Risk::LostWrites, Risk::SeveralPrimaries]);
        assert_eq!(with("own:db", Unspecified), [Risk::LostWrites]);
        assert_eq!([with("own:db", Asynchronous), with("pacemaker:Stateful", Unspecified)].concat(), []);
    }

    #[test]
    fn command_whose_work_runs_in_a_daemon_is_a_hazard() {
        let count = |command: &[&str]| {
            let program = v1::Program { command: command.iter().map(ToString::to_string).collect(), ..<_>::default() };
            hazards(&v1::Service { kind: Some(Kind::Program(program)), ..<_>::default() }).len()
        };
        assert_eq!(count(&["/usr/bin/docker", "run", "db"]), 1);
        assert_eq!(count(&["sh", "-c", "exec systemd-run --wait db"]), 1);
        assert_eq!(count(&["agent", "--runtime", "docker", "--verbose"]), 0);
    }

    #[test]
    fn role_under_a_ticket_cannot_promise_all_writes() {
        let count = |replication: v1::Replication| {
            let promoted =
                v1::Promotion { score: vec!["score".into()], replication: replication.into(), ..<_>::default() };
            hazards(&v1::Service { ticket: "shop".into(), promoted: Some(promoted), ..<_>::default() }).len()
        };
        assert_eq!([Unspecified, Synchronous, Asynchronous].map(count), [1, 1, 0]);
    }

    #[test]
    fn several_holders_of_data_are_a_hazard() {
        let change = |promoted: &mut v1::Promotion| (promoted.count, promoted.score) = (2, vec!["score".into()]);
        assert_eq!(risks("own:db", 3, change), [Risk::SeveralPrimaries]);
    }

    #[test]
    fn synchronous_role_needs_enough_ready_instances() {
        let with = |instances, min_ready| {
            risks("own:db", instances, |promoted| {
                (promoted.min_ready, promoted.replication) = (min_ready, Synchronous.into())
            })
        };
        assert_eq!([with(3, 1), with(5, 2)].concat(), [Risk::LostWrites; 2]);
        assert_eq!([with(2, 1), with(3, 0), with(3, 2), with(5, 3)].concat(), []);
    }
}
