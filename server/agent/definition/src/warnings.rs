//! Warnings about keys that are valid, but have no effect in their definition, and about keys that it lacks.

use quorate_proto::v1::{self, placement::Count, readiness, service::Kind};

use super::{ocf, roles::max_lag};

/// Returns a warning for each key without effect, and for a role that may stay down. What does harm is a [hazard](super::hazards).
#[must_use]
pub fn warnings(from: &v1::Service) -> Vec<String> {
    let placement = from.placement.clone().unwrap_or_default();
    let is_everywhere = matches!(placement.count, Some(Count::EveryMember(_)));
    let has_several = matches!(placement.count, Some(Count::Instances(2..)));
    let (is_task, is_ocf) = (matches!(from.kind, Some(Kind::Task(_))), matches!(from.kind, Some(Kind::Ocf(_))));
    let is_command = is_task || matches!(from.kind, Some(Kind::Program(_)));
    let unchecked = from.health.as_ref().filter(|health| health.check.is_none());
    let notify = from.readiness.as_ref().filter(|section| matches!(section.kind, Some(readiness::Kind::Notify(_))));
    let has_preference = !is_everywhere && (!placement.preferred.is_empty() || !placement.spread.is_empty());
    let is_signalled = from.in_transition() == v1::InTransition::Signal;
    let keys = [
        (from.readiness.is_some() && (is_task || is_ocf), "readiness", "on a task or a resource agent"),
        (notify.is_some_and(|section| section.interval.is_some()), "readiness.interval", "with notify"),
        (unchecked.is_some() && is_task, "health", "on a task without a check"),
        (unchecked.is_some_and(|section| section.failures > 0) && !is_ocf, "health.failures", "without a check"),
        (
            !from.transition_signal.is_empty() && !is_signalled,
            "transition_signal",
            "without in_transition = \"signal\"",
        ),
        (from.grace.is_some() && from.without_quorum() == v1::WithoutQuorum::CarryOn, "grace", "with carry-on"),
        (
            from.monitor_timeout.is_some() && !is_ocf && from.promoted.is_none(),
            "monitor_timeout",
            "without a resource agent",
        ),
        (from.pacemaker_commands && !is_ocf, "pacemaker_commands", "without a resource agent"),
        (from.probe.is_some() && (is_command || is_everywhere), "probe", "on a command or with every_member"),
        (from.stop_main_only && !is_command, "stop_main_only", "without a command"),
        (placement.failback && !has_preference, "placement.failback", "without a choice by preferred or spread"),
        (!placement.spread.is_empty() && !has_several, "placement.spread", "unless instances is 2 or more"),
        (
            !placement.preferred.is_empty() && is_everywhere && !placement.only_preferred,
            "placement.preferred",
            "with every_member",
        ),
    ];
    let unused = keys.into_iter().filter(|(is_unused, ..)| *is_unused);
    let unused = unused.map(|(_, key, condition)| format!("{key} has no effect {condition}"));
    unused
        .chain(stall_warning(from))
        .chain(min_ready_warning(from))
        .chain(postgres_warning(from))
        .chain(single_node_warning(from))
        .chain(grace_warning(from))
        .map(|text| format!("service {}: {text}", from.name))
        .collect()
}

/// Returns a warning if a primary may write alone for longer than `max_lag`. Without quorum, nobody can record that.
fn grace_warning(from: &v1::Service) -> Option<String> {
    let promoted = from
        .promoted
        .as_ref()
        .filter(|promoted| !promoted.score.is_empty() && promoted.replication() == v1::Replication::Asynchronous)?;
    let grace = std::time::Duration::try_from(from.grace?).ok()?;
    (grace > max_lag(promoted).ok()?).then(|| {
        format!("a failover can lose the writes of its grace of {grace:?}, which is more than promoted.max_lag")
    })
}

fn single_node_warning(from: &v1::Service) -> Option<String> {
    let placement = from.placement.as_ref().filter(|placement| placement.only_preferred && from.promoted.is_some())?;
    let [node] = placement.preferred.as_slice() else { return None };
    Some(format!("it cannot fail over, since placement.only_preferred allows only {node}"))
}

/// Returns a warning if `pgsqlms` lacks the commands that bring a copy back, or runs them too rarely.
fn postgres_warning(from: &v1::Service) -> Option<String> {
    const MAX_INTERVAL_SECONDS: i64 = 5;
    let promoted = from.promoted.as_ref().filter(|_| is_postgres(from))?;
    let text = match from.health.as_ref().filter(|health| health.check.is_some()) {
        _ if promoted.pre_start.is_empty() => {
            "a primary that is killed, as after a short loss of quorum, does not start again: set promoted.pre_start"
        }
        None => "a copy that pg-rewind starts without a primary never replicates: set the health check",
        Some(health) if health.interval.is_some_and(|interval| interval.seconds > MAX_INTERVAL_SECONDS) => {
            "commits can wait for the next health check of a replica: set health.interval"
        }
        Some(_) => return None,
    };
    Some(format!("{text} as in the guide to PostgreSQL"))
}

fn is_postgres(from: &v1::Service) -> bool {
    matches!(&from.kind, Some(Kind::Ocf(of)) if matches!(ocf::name(&of.agent), Ok((_, "pgsqlms"))))
}

fn min_ready_warning(from: &v1::Service) -> Option<String> {
    let promoted = from.promoted.as_ref().filter(|promoted| promoted.count <= 1)?;
    let Count::Instances(count @ 2..) = from.placement.as_ref()?.count? else { return None };
    (promoted.min_ready == count)
        .then(|| format!("it cannot fail over from a lost node, since promoted.min_ready needs all {count} instances"))
}

fn stall_warning(from: &v1::Service) -> Option<String> {
    let Some(Kind::Ocf(agent)) = from.kind.as_ref().filter(|_| from.promoted.is_some()) else { return None };
    (matches!(ocf::name(&agent.agent), Ok((_, "pgsql"))) && agent.parameters.contains_key("master_ip")).then(|| {
        format!(
            "{} replicates through master_ip, which ends before a demotion, so each switchover stalls: use pgsqlms",
            agent.agent
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replication_through_the_address_is_reported() {
        let warning = |parameter: &str| {
            let parameters = [(parameter.to_owned(), "10.0.0.100".to_owned())].into();
            let kind = Some(Kind::Ocf(v1::OcfAgent { agent: "heartbeat:pgsql".into(), parameters }));
            warnings(&v1::Service { kind, promoted: Some(<_>::default()), ..<_>::default() }).concat()
        };
        assert!(warning("master_ip").contains("each switchover stalls"));
        assert_eq!(warning("pghost"), "");
    }

    #[test]
    fn role_on_a_single_node_is_reported() {
        let warning = |nodes: &[&str], only_preferred| {
            let preferred = nodes.iter().map(|&node| node.to_owned()).collect();
            let placement = Some(v1::Placement { preferred, only_preferred, ..<_>::default() });
            warnings(&v1::Service { placement, promoted: Some(<_>::default()), ..<_>::default() }).concat()
        };
        assert!(warning(&["n1"], true).contains("allows only n1"));
        assert_eq!([warning(&["n1"], false), warning(&["n1", "n2"], true)].concat(), "");
    }

    #[test]
    fn postgres_without_its_repair_commands_is_reported() {
        let warning = |pre_start: &[&str], interval: Option<u64>| {
            let health = interval.map(|seconds| v1::HealthCheck {
                check: Some(<_>::default()),
                interval: std::time::Duration::from_secs(seconds).try_into().ok(),
                ..<_>::default()
            });
            let pre_start = pre_start.iter().map(|&word| word.to_owned()).collect();
            let kind = Some(Kind::Ocf(v1::OcfAgent { agent: "heartbeat:pgsqlms".into(), ..<_>::default() }));
            let promoted = Some(v1::Promotion { pre_start, score: vec!["score".into()], ..<_>::default() });
            warnings(&v1::Service { kind, health, promoted, ..<_>::default() }).concat()
        };
        assert!(warning(&[], Some(2)).contains("set promoted.pre_start"));
        assert!(warning(&["pg-rewind"], None).contains("set the health check"));
        assert!(warning(&["pg-rewind"], Some(15)).contains("set health.interval"));
        assert_eq!(warning(&["pg-rewind"], Some(2)), "");
    }

    #[test]
    fn min_ready_that_is_too_high_is_reported() {
        let warning = |instances, min_ready| {
            let agent = v1::OcfAgent { agent: "heartbeat:pgsqlms".into(), ..<_>::default() };
            let service = v1::Service {
                kind: Some(Kind::Ocf(agent)),
                placement: Some(v1::Placement { count: Some(Count::Instances(instances)), ..<_>::default() }),
                health: Some(v1::HealthCheck { check: Some(<_>::default()), ..<_>::default() }),
                promoted: Some(v1::Promotion {
                    min_ready,
                    score: vec!["score".into()],
                    pre_start: vec!["pg-rewind".into()],
                    ..<_>::default()
                }),
                ..<_>::default()
            };
            warnings(&service).concat()
        };
        assert!(warning(2, 2).contains("cannot fail over"));
        assert_eq!([warning(1, 1), warning(2, 0), warning(3, 1), warning(3, 2)].concat(), "");
    }
}
