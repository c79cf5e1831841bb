//! Derives from a service definition the program that its runner executes, and its readiness and health checks.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use quorate_agent_host::own_program::OWN_PROGRAM;
use quorate_core::types::{ServiceName, Slot, service::WithoutQuorum};
use quorate_processes::{
    Environment, Kind as RunKind, LapsePolicy, LogLimits, OrphanPolicy, Program, SignalName,
    check::{Check, RunAs},
};
use quorate_proto::v1::{self, check, placement::Count, readiness, service::Kind};
use quorate_systemd::Verb;

use super::{
    context::InstanceContext,
    field_error::{FieldError, duration_or, refuse_first},
    ocf, ocf_roles, roles,
};

/// Subcommand by which this program operates a systemd unit.
pub const UNIT_COMMAND: &str = "unit";
/// The environment variable with the address of the system bus.
pub const BUS_VARIABLE: &str = "DBUS_SYSTEM_BUS_ADDRESS";
/// Default monitoring interval, for a service without a health interval of its own.
const DEFAULT_MONITOR_INTERVAL: Duration = Duration::from_secs(10);
/// Pause between two `monitor` commands of a systemd unit.
const UNIT_MONITOR_PAUSE: Duration = Duration::from_millis(100);
/// Maximum number of arguments of a program, its name included.
const MAX_ARGUMENTS: usize = 256;
/// Default limits for the stored output of a service.
const DEFAULT_LOG_LIMITS: LogLimits = LogLimits { bytes: 1024 * 1024, files: 2 };

/// Readiness and health checks of a service.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ServiceChecks {
    /// The condition for readiness.
    pub readiness: ReadyCondition,
    /// The health check: check, timeout, interval, and the number of failures in a row that count as unhealthy.
    pub health: Option<(Check, Duration, Duration, u32)>,
    /// The interval of `health` without a check, in which the program or `monitor` reports.
    pub report_interval: Option<Duration>,
    /// The number of failed `monitor` actions in a row that count as a failure.
    pub monitor_failures: u32,
}

/// The condition under which a service is ready.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ReadyCondition {
    /// As soon as it runs.
    Started,
    /// When its runner reports it: the service has sent a notification, or its command has succeeded.
    Reported,
    /// When a check succeeds. Holds the check, its timeout and its interval.
    Check(Check, Duration, Duration),
}

/// Returns the default start timeout. A resource agent's own timeout is known only on its node, so it gets the upper
/// limit.
#[must_use]
pub(crate) fn default_start_timeout(from: &v1::Service) -> Duration {
    if matches!(from.kind, Some(Kind::Ocf(_) | Kind::SiteGroup(_))) {
        ocf::MAX_ADVISED_TIME
    } else {
        Duration::from_secs(30)
    }
}

/// Returns the default stop timeout.
#[must_use]
pub(crate) fn default_stop_timeout(from: &v1::Service) -> Duration {
    if matches!(from.kind, Some(Kind::Ocf(_) | Kind::SiteGroup(_))) {
        ocf::MAX_ADVISED_TIME
    } else {
        Duration::from_secs(10)
    }
}

/// Returns the default stop timeout after the loss of the right to run. A whole group takes longer than a process.
#[must_use]
pub(crate) fn default_loss_timeout(from: &v1::Service) -> Duration {
    if matches!(from.kind, Some(Kind::SiteGroup(_))) { Duration::from_secs(5) } else { Duration::from_millis(500) }
}

/// Checks all parts of a definition that concern how the service is run.
///
/// # Errors
/// The field at fault, and what is wrong.
pub fn check(from: &v1::Service) -> Result<(), FieldError> {
    if matches!(from.kind, Some(Kind::SiteGroup(_))) {
        return check_site_group(from);
    }
    template(from, ocf::ActionTimes::default())?;
    checks(from)?;
    transition_signal(from)?;
    Ok(())
}

/// Returns the program of a service, apart from where and when it is started. `advice` is as for [`program`].
///
/// # Errors
/// The field at fault, and what is wrong.
pub fn template(from: &v1::Service, advice: ocf::ActionTimes) -> Result<Program, FieldError> {
    let slot = Slot { service: ServiceName::new("x").map_err(|error| ("name", error.to_string()))?, index: 0 };
    program(from, &InstanceContext::of(slot), advice)
}

/// Builds the program for a service's runner. `advice` has the times that a resource agent advises, used where the
/// definition gives none.
///
/// # Errors
/// The field at fault, and what is wrong.
pub fn program(from: &v1::Service, context: &InstanceContext, advice: ocf::ActionTimes) -> Result<Program, FieldError> {
    let health = from.health.as_ref();
    let interval =
        duration_or("health.interval", health.and_then(|health| health.interval.as_ref()), DEFAULT_MONITOR_INTERVAL)?;
    let start_timeout = duration_or("start_timeout", from.start_timeout.as_ref(), default_start_timeout(from))?;
    let stop_timeout = duration_or("stop_timeout", from.stop_timeout.as_ref(), default_stop_timeout(from))?;
    let monitor = monitor_timeout(from)?;
    let mut variables = environment(context);
    let mut actions = BTreeMap::new();
    let (kind, run_as) = match &from.kind {
        None if roles::is_role(from) => (roles::role_commands(context, start_timeout, stop_timeout), None),
        None => return Err(("kind", "is missing".to_owned())),
        Some(Kind::Program(program)) => {
            if let Some(promoted) = &from.promoted {
                actions = roles::command_actions(promoted, monitor)?;
            }
            (RunKind::Daemon { argv: argv("program.command", &program.command)? }, Some(program))
        }
        Some(Kind::Task(program)) => (RunKind::Task { argv: argv("task.command", &program.command)? }, Some(program)),
        Some(Kind::Ocf(agent)) => {
            variables.extend(ocf::environment(agent, from, context)?);
            variables.extend(ocf_roles::environment(from, context));
            refuse_freeze(from)?;
            let given = |given: Option<&prost_types::Duration>, time: Duration| given.is_some().then_some(time);
            let configured = ocf::ActionTimes {
                start: given(from.start_timeout.as_ref(), start_timeout),
                stop: given(from.stop_timeout.as_ref(), stop_timeout),
                monitor,
                interval: given(health.and_then(|health| health.interval.as_ref()), interval),
                ..ocf::ActionTimes::default()
            };
            let kind;
            (kind, actions) = match &from.promoted {
                Some(promoted) => ocf_roles::commands(agent, promoted, configured.or(advice), monitor)?,
                None => (ocf::commands(agent, configured.or(advice))?, actions),
            };
            (kind, None)
        }
        Some(Kind::SiteGroup(_)) => return Err(("site_group", "only sites run groups".to_owned())),
        Some(Kind::Systemd(unit)) => {
            refuse_freeze(from)?;
            check_systemd_unit(from)?;
            variables.extend(context.bus.clone().map(|address| (BUS_VARIABLE.to_owned(), address)));
            let needs_proof = context.requires_fencing || from.fencing() == v1::Fencing::Required;
            (unit_commands(unit, interval, start_timeout.max(stop_timeout), needs_proof)?, None)
        }
    };
    if !actions.is_empty() {
        variables.insert(quorate_processes::PROMOTED_VARIABLE.to_owned(), context.promoted_nodes.clone());
        variables.extend(from.promoted.iter().flat_map(|promoted| roles::environment(from, promoted)));
    }
    let mut program = Program { actions, ..Program::new(kind) };
    if let Some(run_as) = run_as {
        variables.extend(run_as.environment.clone());
        program.user = non_empty(&run_as.user);
        program.group = non_empty(&run_as.group);
        program.folder = non_empty(&run_as.folder).map(Into::into);
    }
    program.environment = Environment { base: true, variables };
    program.stop_signal = signal("stop_signal", &from.stop_signal, "SIGTERM")?;
    program.stop_main_only = from.stop_main_only && run_as.is_some();
    program.strict_stop = context.requires_fencing;
    program.stop_timeout = stop_timeout;
    program.loss_timeout = duration_or("loss_timeout", from.loss_timeout.as_ref(), Duration::from_millis(500))?;
    let without_quorum = v1::WithoutQuorum::try_from(from.without_quorum).unwrap_or_default();
    program.lapse = match without_quorum {
        v1::WithoutQuorum::Freeze => LapsePolicy::Freeze,
        v1::WithoutQuorum::CarryOn => LapsePolicy::CarryOn,
        v1::WithoutQuorum::Unspecified | v1::WithoutQuorum::Stop => LapsePolicy::Stop,
    };
    let outlive = duration_or("outlive_agent", from.outlive_agent.as_ref(), Duration::ZERO)?;
    if !outlive.is_zero() {
        if without_quorum != v1::WithoutQuorum::CarryOn {
            return Err(("outlive_agent", "allowed only with without_quorum = carry-on".to_owned()));
        }
        (program.orphan, program.orphan_timeout) = (OrphanPolicy::CarryOn, outlive);
    }
    if let Some(health) = health.filter(|health| health.check.is_none())
        && matches!(program.kind, RunKind::Daemon { .. })
    {
        program.watchdog = Some(duration_or("health.interval", health.interval.as_ref(), Duration::from_secs(5))?);
    }
    program.log = log_limits(from.log.as_ref());
    program.validate().map_err(|error| ("program", error.to_string()))?;
    Ok(program)
}

/// Returns the readiness and health checks of a service.
///
/// # Errors
/// The field at fault, and what is wrong.
pub fn checks(from: &v1::Service) -> Result<ServiceChecks, FieldError> {
    let is_reported = matches!(from.kind, None | Some(Kind::Task(_) | Kind::Ocf(_) | Kind::Systemd(_)));
    let readiness = match from.readiness.as_ref() {
        _ if is_reported => ReadyCondition::Reported,
        None => ReadyCondition::Started,
        Some(readiness) => {
            let period = duration_or("readiness.interval", readiness.interval.as_ref(), Duration::from_millis(100))?;
            check_range("readiness.interval", period, Duration::from_secs(60))?;
            match readiness.kind.as_ref().ok_or(("readiness", "is missing".to_owned()))? {
                readiness::Kind::Notify(v1::NotifyReadiness {}) => ReadyCondition::Reported,
                readiness::Kind::Check(check) => {
                    let (check, timeout) = parse_check("readiness.check", check, check_environment(from))?;
                    ReadyCondition::Check(check, timeout, period)
                }
            }
        }
    };
    let checked = from.health.as_ref().and_then(|health| Some((health, health.check.as_ref()?)));
    let health = checked.map(|(health, check)| {
        let period = duration_or("health.interval", health.interval.as_ref(), Duration::from_secs(5))?;
        check_range("health.interval", period, Duration::from_secs(3600))?;
        let (check, timeout) = parse_check("health.check", check, check_environment(from))?;
        Ok::<_, FieldError>((check, timeout, period, if health.failures == 0 { 3 } else { health.failures }))
    });
    let monitor_failures = monitor_settings(from).map_or(1, |health| health.failures.max(1));
    let reports = matches!(from.kind, Some(Kind::Program(_) | Kind::Ocf(_)));
    let unchecked = from.health.as_ref().filter(|health| health.check.is_none() && reports);
    let interval =
        unchecked.map(|health| duration_or("health.interval", health.interval.as_ref(), Duration::from_secs(5)));
    Ok(ServiceChecks {
        readiness,
        health: health.transpose()?,
        report_interval: interval.transpose()?,
        monitor_failures,
    })
}

/// Returns `health`, if it is about the `monitor` action of a resource agent.
fn monitor_settings(from: &v1::Service) -> Option<&v1::HealthCheck> {
    from.health.as_ref().filter(|health| health.check.is_none() && matches!(from.kind, Some(Kind::Ocf(_))))
}

fn monitor_timeout(from: &v1::Service) -> Result<Option<Duration>, FieldError> {
    let field = "monitor_timeout";
    let Some(given) = from.monitor_timeout else { return Ok(None) };
    let timeout = duration_or(field, Some(&given), Duration::ZERO)?;
    check_range(field, timeout, Duration::from_secs(3600)).map(|()| Some(timeout))
}

/// Returns the signal that notifies a service of a transition.
///
/// # Errors
/// The field at fault, and what is wrong.
pub fn transition_signal(from: &v1::Service) -> Result<SignalName, FieldError> {
    signal("transition_signal", &from.transition_signal, "SIGHUP")
}

fn check_range(field: &'static str, time: Duration, max: Duration) -> Result<(), FieldError> {
    let min = Duration::from_millis(10);
    if (min..=max).contains(&time) { Ok(()) } else { Err((field, format!("10 ms to {max:?} are allowed"))) }
}

/// Checks that this node allows the user of a service. A service that runs as the agent, or with a group of its
/// choice or secrets, counts as root.
///
/// # Errors
/// The reason why the service may not run here.
pub fn check_user(from: &v1::Service, allowed: Option<&[String]>) -> Result<(), String> {
    let user = unprivileged_user(from).unwrap_or("root");
    match allowed {
        // A role runs nothing of its own: its commands run in its replica.
        Some(allowed) if !roles::is_role(from) && !allowed.iter().any(|name| name == user) => {
            Err(format!("this node runs no services as {user} (access.service_users)"))
        }
        _ => Ok(()),
    }
}

/// Returns the user of a service, if the service has only this user's privileges. A group can give as much privilege as
/// a user, and resource agents and systemd units run as the agent. Secrets give access to any file that the agent can
/// read.
pub fn unprivileged_user(from: &v1::Service) -> Option<&str> {
    let Some(Kind::Program(program) | Kind::Task(program)) = &from.kind else { return None };
    (!program.user.is_empty() && program.group.is_empty() && from.secrets.is_empty()).then_some(&program.user)
}

/// Returns the account and variables for a service's check commands: those of the service itself. With a role, the checks of a
/// resource agent get its parameters, like the other commands of that role.
fn check_environment(from: &v1::Service) -> Option<RunAs> {
    if let (Some(Kind::Ocf(agent)), Some(_)) = (&from.kind, &from.promoted) {
        return Some(RunAs { variables: ocf::parameter_variables(agent).collect(), ..RunAs::default() });
    }
    let Some(Kind::Program(program) | Kind::Task(program)) = &from.kind else { return None };
    let (user, group) = (non_empty(&program.user), non_empty(&program.group));
    let is_set = user.is_some() || group.is_some() || !program.environment.is_empty();
    is_set.then(|| RunAs { user, group, variables: program.environment.clone().into_iter().collect() })
}

fn non_empty(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

fn parse_check(field: &'static str, from: &v1::Check, run_as: Option<RunAs>) -> Result<(Check, Duration), FieldError> {
    let timeout = duration_or(field, from.timeout.as_ref(), Duration::from_secs(1))?;
    check_range(field, timeout, Duration::from_secs(60))?;
    let address = |text: &str| {
        text.parse::<SocketAddr>().map_err(|_| (field, format!("{text:?} is not an address, as in \"127.0.0.1:80\"")))
    };
    let check = match from.kind.as_ref().ok_or((field, "is missing".to_owned()))? {
        check::Kind::Tcp(text) => Check::Tcp { address: address(text)? },
        check::Kind::Http(url) => Check::Http { url: url.clone(), expect: 200..=399 },
        check::Kind::Grpc(grpc) => Check::Grpc { address: address(&grpc.address)?, service: grpc.service.clone() },
        check::Kind::Command(command) => Check::Command { argv: argv(field, &command.command)?, run_as },
    };
    Ok((check, timeout))
}

fn argv(field: &'static str, command: &[String]) -> Result<Vec<String>, FieldError> {
    match command.len() {
        0 => Err((field, "name a program".to_owned())),
        count if count > MAX_ARGUMENTS => Err((field, format!("at most {MAX_ARGUMENTS} arguments are allowed"))),
        _ => Ok(command.to_vec()),
    }
}

fn signal(field: &'static str, text: &str, default: &str) -> Result<SignalName, FieldError> {
    let text = if text.is_empty() { default } else { text };
    text.parse().map_err(|error: quorate_processes::UnknownSignal| (field, error.to_string()))
}

fn log_limits(from: Option<&v1::LogLimits>) -> LogLimits {
    let given = from.copied().unwrap_or_default();
    LogLimits {
        bytes: if given.bytes == 0 { DEFAULT_LOG_LIMITS.bytes } else { given.bytes },
        files: if given.files == 0 { DEFAULT_LOG_LIMITS.files } else { given.files },
    }
}

fn environment(context: &InstanceContext) -> BTreeMap<String, String> {
    let variables = [
        ("QUORATE_SERVICE", context.slot.service.to_string()),
        ("QUORATE_INSTANCE", context.slot.index.to_string()),
        ("QUORATE_NODE", context.node.clone()),
        ("QUORATE_EPOCH", context.epoch.to_string()),
        ("QUORATE_TOKEN", context.token.clone().unwrap_or_default()),
        ("QUORATE_ENDPOINTS", context.endpoint.clone()),
    ];
    variables.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

/// Refuses fields that do not apply to a site group. Each site manages its own services, and their ticket has no say in
/// that.
fn check_site_group(from: &v1::Service) -> Result<(), FieldError> {
    let count = from.placement.as_ref().and_then(|placement| placement.count);
    refuse_first(&[
        (
            "placement.instances",
            !matches!(count, None | Some(Count::Instances(1))),
            "a group runs in one site at a time",
        ),
        ("without_quorum", from.without_quorum() != v1::WithoutQuorum::Unspecified, "a group always stops"),
        ("in_transition", from.in_transition() != v1::InTransition::Unspecified, "a group is not told of transitions"),
        ("readiness", from.readiness.is_some(), "a group is ready when its services are"),
        ("health", from.health.is_some(), "the sites look after the services of a group"),
        ("fencing", from.fencing != 0, "sites are not fenced: use manual failover"),
        ("ticket", !from.ticket.is_empty(), "a group is a ticket itself"),
    ])
}

/// Refuses to freeze a resource agent or a systemd unit. Other programs run their processes, which a freeze would not
/// reach.
fn refuse_freeze(from: &v1::Service) -> Result<(), FieldError> {
    let reason = "only commands and tasks can be frozen: use stop or carry-on";
    refuse_first(&[("without_quorum", from.without_quorum() == v1::WithoutQuorum::Freeze, reason)])
}

/// Refuses fields that systemd handles itself, or cannot support.
fn check_systemd_unit(from: &v1::Service) -> Result<(), FieldError> {
    let no_signals = "a systemd unit gets no signals: use keep or restart";
    refuse_first(&[
        (
            "readiness",
            from.readiness.is_some(),
            "a systemd unit is ready when it is active: set Type= in the unit instead",
        ),
        (
            "stop_signal",
            !from.stop_signal.is_empty(),
            "not allowed for a systemd unit: set KillSignal= in the unit instead",
        ),
        ("log", from.log.is_some(), "not allowed for a systemd unit: its output is in the journal"),
        ("in_transition", from.in_transition() == v1::InTransition::Signal, no_signals),
        ("transition_signal", !from.transition_signal.is_empty(), no_signals),
    ])
}

/// Builds the commands for a systemd unit, all of which run this program. Each `monitor` watches until the next one, so
/// that the unit's end is noticed at once.
fn unit_commands(
    unit: &v1::SystemdUnit,
    interval: Duration,
    timeout: Duration,
    needs_proof: bool,
) -> Result<RunKind, FieldError> {
    quorate_systemd::check_name(&unit.unit).map_err(|error| ("systemd.unit", error))?;
    check_range("health.interval", interval, Duration::from_secs(3600))?;
    let command = |verb: Verb| unit_command(unit, verb);
    let (start, stop, kill) = if needs_proof {
        (Verb::Acquire, Verb::Release, Verb::ReleaseOrKill)
    } else {
        (Verb::Start, Verb::Stop, Verb::Kill)
    };
    Ok(RunKind::Commands {
        start: command(start),
        says_begun: true,
        monitor: command(Verb::Watch(interval.min(timeout / 2))),
        stop: command(stop),
        kill: Some(command(kill)),
        interval: UNIT_MONITOR_PAUSE,
        timeout,
        start_timeout: None,
        monitor_timeout: None,
    })
}

/// Returns the command that probes for a resource, with its timeout. The command exits with 0 if the resource runs.
pub fn probe(from: &v1::Service, program: &Program, is_strict: bool) -> Option<(Vec<String>, Duration)> {
    let RunKind::Commands { monitor, timeout, monitor_timeout, .. } = &program.kind else { return None };
    // Resource agents recognise a probe by the interval 0.
    let interval = "OCF_RESKEY_CRM_meta_interval=";
    let argv = match &from.kind {
        Some(Kind::Systemd(unit)) => unit_command(unit, if is_strict { Verb::StrictProbe } else { Verb::Probe }),
        _ => monitor
            .iter()
            .map(|argument| if argument.starts_with(interval) { format!("{interval}0") } else { argument.clone() })
            .collect(),
    };
    Some((argv, monitor_timeout.unwrap_or(*timeout)))
}

fn unit_command(unit: &v1::SystemdUnit, verb: Verb) -> Vec<String> {
    [OWN_PROGRAM, UNIT_COMMAND].map(str::to_owned).into_iter().chain(verb.arguments(&unit.unit)).collect()
}

/// Whether an instance may be taken over by the next start of the agent.
#[must_use]
pub fn may_outlive(without_quorum: WithoutQuorum) -> bool {
    without_quorum == WithoutQuorum::CarryOn
}
