//! Promoted roles in definitions: their checks, the role as a service of its own, and the actions of its replicas.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use quorate_agent_host::own_program::OWN_PROGRAM;
use quorate_core::types::{
    NodeName, ServiceName,
    service::{MAX_LIST_LEN, Promotion, Replication, RoleRules, Service, TIMEOUT_RANGE},
};
use quorate_processes::{Action, ActionCommand, Kind as RunKind};
use quorate_proto::v1::{self, placement::Count, service::Kind};

use super::{
    context::InstanceContext,
    field_error::{FieldError, duration_or, refuse_first},
    ocf,
};

/// Subcommand by which the runner of a role has the runner of its replica promote or demote it.
pub const ROLE_COMMAND: &str = "role";
/// Default timeout of the commands that promote, demote and follow.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);
/// Default timeout of the commands that read the score and the role.
const DEFAULT_CHECK_TIMEOUT: Duration = Duration::from_secs(10);
/// Default time between two runs of those commands.
const DEFAULT_INTERVAL: Duration = Duration::from_secs(2);
/// Upper limit of `max_lag`.
const MAX_LAG: Duration = Duration::from_secs(24 * 3600);
/// Interval of the role's own monitor command, which has nothing to do: the runner of the replica checks the role.
const IDLE_INTERVAL: Duration = Duration::from_secs(24 * 3600);

/// Returns whether a definition is that of a role, which no operator has written.
pub(super) fn is_role(from: &v1::Service) -> bool {
    ServiceName::or_role(&from.name).is_ok_and(|name| name.is_role())
}

/// Returns the part that a service has in a promotion. `convert` reads the definition of its role.
pub(super) fn promotion(
    from: &v1::Service,
    convert: impl Fn(&v1::Service) -> Result<Service, FieldError>,
) -> Result<Promotion, FieldError> {
    let Some(promoted) = &from.promoted else { return Ok(Promotion::None) };
    if is_role(from) {
        let (min_ready, has_score_command) = (promoted.min_ready.max(1), !promoted.score.is_empty());
        let replication = match promoted.replication() {
            v1::Replication::Unspecified => Replication::Unknown,
            v1::Replication::Asynchronous => Replication::Asynchronous,
            v1::Replication::Synchronous => Replication::Synchronous,
        };
        return Ok(Promotion::Role(RoleRules {
            min_ready,
            has_score_command,
            max_lag: max_lag(promoted)?,
            replication,
        }));
    }
    check(from, promoted)?;
    Ok(Promotion::Replicas(Arc::new(convert(&role_definition(from, promoted)?)?)))
}

/// Returns `min_ready`, or its default. The ready instances must include one of several holders, which nobody records, or
/// the one replica that has confirmed a synchronous write.
pub(super) fn min_ready(from: &v1::Service, promoted: &v1::Promotion) -> u32 {
    match from.placement.as_ref().and_then(|placement| placement.count) {
        _ if promoted.min_ready > 0 => promoted.min_ready,
        Some(Count::Instances(all)) if promoted.replication() == v1::Replication::Synchronous => all.saturating_sub(1),
        Some(Count::Instances(all)) if promoted.count > 1 && !promoted.score.is_empty() => {
            all.saturating_sub(promoted.count) + 1
        }
        _ => 0,
    }
}

/// Returns the variables by which the commands of a role can check the database against its definition.
pub(super) fn environment(from: &v1::Service, promoted: &v1::Promotion) -> [(String, String); 2] {
    let replication = match promoted.replication() {
        v1::Replication::Unspecified => "",
        v1::Replication::Asynchronous => "asynchronous",
        v1::Replication::Synchronous => "synchronous",
    };
    let min_ready = min_ready(from, promoted).max(1).to_string();
    [("QUORATE_REPLICATION".into(), replication.into()), ("QUORATE_MIN_READY".into(), min_ready)]
}

/// Returns `max_lag`, or its default. Scores are read at different times, so it must span several intervals.
pub(super) fn max_lag(promoted: &v1::Promotion) -> Result<Duration, FieldError> {
    let least = duration_or("promoted.interval", promoted.interval.as_ref(), DEFAULT_INTERVAL)?
        .saturating_mul(RoleRules::MIN_LAG_INTERVALS);
    let lag = duration_or("promoted.max_lag", promoted.max_lag.as_ref(), RoleRules::DEFAULT_MAX_LAG.max(least))?;
    refuse_first(&[
        ("promoted.max_lag", promoted.score.is_empty() && promoted.max_lag.is_some(), "it needs `score`"),
        ("promoted.max_lag", !(least..=MAX_LAG).contains(&lag), "three times promoted.interval to 24 h are allowed"),
    ])?;
    Ok(lag)
}

fn check(from: &v1::Service, promoted: &v1::Promotion) -> Result<(), FieldError> {
    let (is_program, is_ocf) = (matches!(from.kind, Some(Kind::Program(_))), matches!(from.kind, Some(Kind::Ocf(_))));
    let instances = match from.placement.as_ref().and_then(|placement| placement.count) {
        None => 1,
        Some(Count::Instances(count)) => count,
        Some(Count::EveryMember(_)) => quorate_core::types::service::MAX_INSTANCES,
    };
    let has_action = "a resource agent has its own action for this";
    let (is_needed, too_many) = ("a command needs promote, demote and score", "the service has fewer instances");
    let must_stop = !matches!(from.without_quorum(), v1::WithoutQuorum::Unspecified | v1::WithoutQuorum::Stop);
    refuse_first(&[
        ("promoted", !is_program && !is_ocf, "only commands and resource agents have roles"),
        ("promoted.replication", v1::Replication::try_from(promoted.replication).is_err(), "the value is unknown"),
        ("promoted.count", promoted.count > instances, too_many),
        ("promoted.min_ready", promoted.min_ready > instances, too_many),
        ("promoted.preferred", promoted.preferred.len() > MAX_LIST_LEN, "64 names are allowed"),
        ("promoted.promote", is_program && promoted.promote.is_empty(), is_needed),
        ("promoted.demote", is_program && promoted.demote.is_empty(), is_needed),
        ("promoted.score", is_program && promoted.score.is_empty(), is_needed),
        ("promoted.promote", is_ocf && !promoted.promote.is_empty(), has_action),
        ("promoted.demote", is_ocf && !promoted.demote.is_empty(), has_action),
        ("promoted.follow", is_ocf && !promoted.follow.is_empty(), has_action),
        ("promoted.is_promoted", is_ocf && !promoted.is_promoted.is_empty(), has_action),
        (
            "promoted.interval",
            promoted.score.is_empty() && promoted.interval.is_some(),
            "it needs `score`; health.interval sets the time between two `monitor` actions",
        ),
        ("promoted.pre_start", is_program && !promoted.pre_start.is_empty(), "make it part of the command"),
        ("without_quorum", must_stop, "a service with a promoted role must stop, since another node is promoted"),
        (
            "in_transition",
            from.in_transition() == v1::InTransition::Restart,
            "a service with a promoted role cannot restart in transitions: use keep or signal",
        ),
    ])?;
    for (field, time) in [
        ("promoted.promote_timeout", promoted.promote_timeout),
        ("promoted.demote_timeout", promoted.demote_timeout),
        ("promoted.interval", promoted.interval),
    ] {
        if !TIMEOUT_RANGE.contains(&duration_or(field, time.as_ref(), DEFAULT_TIMEOUT)?) {
            return Err((field, "100 ms to 1 h are allowed".to_owned()));
        }
    }
    let mut names = promoted.preferred.iter().map(|name| NodeName::new(name));
    names.try_for_each(|name| name.map(drop).map_err(|error| ("promoted.preferred", error.to_string())))
}

/// Returns the definition of a service's role. It has only what concerns the role, so that other changes leave it alone.
fn role_definition(from: &v1::Service, promoted: &v1::Promotion) -> Result<v1::Service, FieldError> {
    let name = ServiceName::new(&from.name).map_err(|error| ("name", error.to_string()))?.role();
    // A resource agent's own timeouts are known only on its node, so the role gets their upper limit.
    let default = if matches!(from.kind, Some(Kind::Ocf(_))) { ocf::MAX_ADVISED_TIME } else { DEFAULT_TIMEOUT };
    let placement = v1::Placement {
        count: Some(Count::Instances(promoted.count.max(1))),
        preferred: promoted.preferred.clone(),
        with: from.name.clone(),
        ..<_>::default()
    };
    Ok(v1::Service {
        name: name.to_string(),
        requires: vec![from.name.clone()],
        placement: Some(placement),
        grace: from.grace,
        loss_timeout: from.loss_timeout,
        failover: from.failover,
        ticket: from.ticket.clone(),
        restart: from.restart,
        start_timeout: promoted.promote_timeout.or(default.try_into().ok()),
        stop_timeout: promoted.demote_timeout.or(default.try_into().ok()),
        promoted: Some(v1::Promotion {
            min_ready: min_ready(from, promoted),
            score: promoted.score.clone(),
            interval: promoted.interval,
            max_lag: promoted.max_lag,
            replication: promoted.replication,
            ..<_>::default()
        }),
        ..<_>::default()
    })
}

/// Returns the commands of a role. If the demotion fails or is late, the last one kills the processes of the replica.
pub(super) fn role_commands(context: &InstanceContext, start_timeout: Duration, stop_timeout: Duration) -> RunKind {
    let command = |verb: &str| [OWN_PROGRAM, ROLE_COMMAND, verb, &context.replica_folder].map(str::to_owned).to_vec();
    RunKind::Commands {
        start: command("promote"),
        says_begun: false,
        monitor: vec!["true".to_owned()],
        stop: command("demote"),
        kill: Some(command("kill")),
        interval: IDLE_INTERVAL,
        timeout: stop_timeout,
        start_timeout: Some(start_timeout),
        monitor_timeout: None,
    }
}

/// Returns the actions that a definition gives as commands. `check_timeout` is its `monitor_timeout`.
pub(super) fn command_actions(
    promoted: &v1::Promotion,
    check_timeout: Option<Duration>,
) -> Result<BTreeMap<Action, ActionCommand>, FieldError> {
    let promote = duration_or("promoted.promote_timeout", promoted.promote_timeout.as_ref(), DEFAULT_TIMEOUT)?;
    let demote = duration_or("promoted.demote_timeout", promoted.demote_timeout.as_ref(), DEFAULT_TIMEOUT)?;
    let check = check_timeout.unwrap_or(DEFAULT_CHECK_TIMEOUT);
    let all = [
        (Action::Promote, &promoted.promote, promote),
        (Action::Demote, &promoted.demote, demote),
        (Action::Notify, &promoted.follow, check),
        (Action::Score, &promoted.score, check),
        (Action::CheckRole, &promoted.is_promoted, check),
    ];
    let given = all.into_iter().filter(|(_, argv, _)| !argv.is_empty());
    Ok(given.map(|(action, argv, timeout)| (action, ActionCommand { argv: argv.clone(), timeout })).collect())
}

/// Returns the time between two runs of the commands for the score and the role; none without a score command.
#[must_use]
pub fn check_interval(from: &v1::Service) -> Option<Duration> {
    let promoted = from.promoted.as_ref().filter(|promoted| !promoted.score.is_empty())?;
    duration_or("promoted.interval", promoted.interval.as_ref(), DEFAULT_INTERVAL).ok()
}

/// Adds the dependencies that follow from a placement beside a role, or apart from it. A service beside the role must end
/// before the demotion (P3). One apart from it is placed later, so that it never keeps the best replica from the role.
pub(super) fn add_implied_dependencies(service: &mut Service) {
    let with = service.placement.with.iter().filter(|name| name.is_role() && !service.requires.contains(name));
    service.requires.extend(with.cloned().collect::<Vec<_>>());
    let is_new = |name: &&ServiceName| name.is_role() && service.dependencies().all(|known| known != *name);
    service.after.extend(service.placement.apart.iter().filter(is_new).cloned().collect::<Vec<_>>());
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{can_keep_running, decode, parse};

    fn database(change: impl FnOnce(&mut v1::Service, &mut v1::Promotion)) -> v1::Service {
        let command = |name: &str| vec![name.to_owned()];
        let mut promoted = v1::Promotion {
            promote: command("up"),
            demote: command("down"),
            score: command("score"),
            ..<_>::default()
        };
        let kind = Some(Kind::Program(v1::Program { command: command("db"), ..<_>::default() }));
        let placement = Some(v1::Placement { count: Some(Count::Instances(3)), ..<_>::default() });
        let mut service = v1::Service { name: "db".into(), kind, placement, ..<_>::default() };
        change(&mut service, &mut promoted);
        v1::Service { promoted: Some(promoted), ..service }
    }

    #[test]
    fn several_holders_need_one_of_them_among_the_ready_instances() {
        for (count, given, expected) in [(1, 0, 1), (2, 0, 4), (5, 0, 1), (2, 1, 1)] {
            let mut service = database(|_, promoted| (promoted.count, promoted.min_ready) = (count, given));
            service.placement.get_or_insert_default().count = Some(Count::Instances(5));
            assert_eq!(parse(7, &service).unwrap().role().unwrap().as_role().unwrap().1.min_ready, expected);
        }
    }

    #[test]
    fn f9_role_needs_proof_unless_its_replication_is_synchronous() {
        use v1::Replication::{Asynchronous, Synchronous, Unspecified};
        let of = |replication| parse(7, &database(|_, promoted| promoted.set_replication(replication))).unwrap();
        let all = [Unspecified, Asynchronous, Synchronous].map(of);
        assert_eq!(all.each_ref().map(|service| service.safeguards.fences_role), [true, true, false]);
        assert_eq!(all[2].role().unwrap().as_role().unwrap().1.min_ready, 2);
    }

    #[test]
    fn role_is_a_single_service_that_survives_its_encoding() {
        let parsed = parse(7, &database(|_, promoted| promoted.min_ready = 2)).unwrap();
        let role = parsed.role().unwrap();
        assert_eq!((role.name.as_str(), role.is_single()), ("db:promoted", true));
        assert_eq!(
            role.as_role(),
            Some((&parsed.name, RoleRules { replication: Replication::Unknown, ..RoleRules::new(2, true) }))
        );
        assert_eq!(decode(0, &role.body).as_ref(), Ok(&**role));
    }

    #[test]
    fn u1_new_preference_restarts_nothing_and_a_new_command_does() {
        let keeps_running = |change: fn(&mut v1::Service, &mut v1::Promotion)| {
            can_keep_running(&parse(7, &database(|_, _| ())).unwrap(), &parse(8, &database(change)).unwrap())
        };
        assert!(keeps_running(|_, promoted| promoted.preferred = vec!["n2".into()]));
        assert!(keeps_running(|_, promoted| promoted.max_lag = MAX_LAG.try_into().ok()));
        assert!(keeps_running(|_, promoted| promoted.min_ready = 2));
        assert!(!keeps_running(|_, promoted| promoted.set_replication(v1::Replication::Synchronous)));
        assert!(!keeps_running(|_, promoted| promoted.demote = vec!["other".into()]));
    }

    #[test]
    fn error_names_the_key_that_does_not_suit_a_role() {
        let field = |change: fn(&mut v1::Service, &mut v1::Promotion)| parse(1, &database(change)).unwrap_err().field;
        assert_eq!(field(|_, promoted| promoted.score.clear()), "promoted.score");
        assert_eq!(field(|_, promoted| promoted.max_lag = DEFAULT_INTERVAL.try_into().ok()), "promoted.max_lag");
        assert_eq!(field(|_, promoted| promoted.count = 4), "promoted.count");
        assert_eq!(field(|_, promoted| promoted.preferred = vec!["N1".into()]), "promoted.preferred");
        assert_eq!(field(|service, _| service.set_without_quorum(v1::WithoutQuorum::Freeze)), "without_quorum");
        let agent = |service: &mut v1::Service, _: &mut v1::Promotion| {
            service.kind = Some(Kind::Ocf(v1::OcfAgent { agent: "heartbeat:redis".into(), ..<_>::default() }));
        };
        assert_eq!(field(agent), "promoted.promote");
    }

    #[test]
    fn p3_service_beside_a_role_requires_it() {
        let placement =
            v1::Placement { with: "db:promoted".into(), apart: vec!["x:promoted".into()], ..<_>::default() };
        let address =
            v1::Service { name: "vip".into(), placement: Some(placement), promoted: None, ..database(|_, _| ()) };
        let parsed = parse(1, &address).unwrap();
        assert_eq!((parsed.requires[0].as_str(), parsed.after[0].as_str()), ("db:promoted", "x:promoted"));
    }
}
