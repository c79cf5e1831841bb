//! Converts between the TOML tables of a service and protobuf messages.

use quorate::v1::{self, check, placement, readiness, service::Kind};

use super::form::{
    Definition, Grpc, Health, Log, Ocf, Placement, Program, Promotion, Readiness, Restart, SiteGroup, Systemd,
};
use super::table::{Convert, span, unknown_value};
use super::value::{Bytes, FlagOr, FlagOrSpan, Span, TextOr};

/// Error text for an inconsistent definition, without the name of the service.
type ConversionError = String;

pub(super) fn service(name: &str, mut from: Definition) -> Result<v1::Service, ConversionError> {
    let kind = kind(&mut from)?;
    // Without another check, `health.timeout` of a resource agent is short for `monitor_timeout`.
    if let (Kind::Ocf(_), Some(Health { tcp: None, http: None, grpc: None, command: None, timeout, .. })) =
        (&kind, &mut from.health)
    {
        from.monitor_timeout = from.monitor_timeout.or_else(|| timeout.take());
    }
    let rest = v1::Service {
        name: name.to_owned(),
        health: from.health.take().map(|from| health(from, &kind)).transpose()?,
        kind: Some(kind),
        placement: from.placement.take().map(placement).transpose()?,
        promoted: match from.promoted.take() {
            None | Some(FlagOr::Flag(false)) => None,
            Some(FlagOr::Flag(true)) => Some(v1::Promotion::default()),
            Some(FlagOr::Table(from)) => Some(promotion(from)?),
        },
        readiness: from.readiness.take().map(|TextOr(from)| readiness(from)).transpose()?,
        restart: from.restart.take().map(|from| from.into_message(<_>::default())).transpose()?,
        log: from
            .log
            .take()
            .map(|from| v1::LogLimits { bytes: from.bytes.map_or(0, |bytes| bytes.0), files: from.files }),
        ..<_>::default()
    };
    from.into_message(rest)
}

/// Returns the kind of a service. The definition must give exactly one kind.
fn kind(from: &mut Definition) -> Result<Kind, ConversionError> {
    let short = from.command.take().map(|command| Program {
        command,
        user: std::mem::take(&mut from.user),
        group: std::mem::take(&mut from.group),
        folder: std::mem::take(&mut from.folder),
        environment: std::mem::take(&mut from.environment),
    });
    let task = from.task.take();
    let is_task = task == Some(FlagOr::Flag(true));
    let mut kinds: Vec<(&str, Kind)> = Vec::new();
    if is_task && short.is_none() {
        return Err("task = true needs a command".to_owned());
    }
    if let Some(program) = short {
        kinds.push((
            "command",
            if is_task { Kind::Task(program_message(program)) } else { Kind::Program(program_message(program)) },
        ));
    } else if !(from.user.is_empty() && from.group.is_empty() && from.folder.is_empty() && from.environment.is_empty())
    {
        return Err(
            "user, group, folder and environment need a command: set command, or move them into program".to_owned()
        );
    }
    if let Some(FlagOr::Table(program)) = task {
        kinds.push(("task", Kind::Task(program_message(program))));
    }
    kinds.extend(from.program.take().map(|program| ("program", Kind::Program(program_message(program)))));
    kinds.extend(
        from.systemd.take().map(|TextOr(Systemd { unit })| ("systemd", Kind::Systemd(v1::SystemdUnit { unit }))),
    );
    kinds.extend(from.ocf.take().map(|Ocf { agent, parameters }| {
        ("ocf", Kind::Ocf(v1::OcfAgent { agent, parameters: parameters.into_iter().collect() }))
    }));
    kinds.extend(
        from.site_group.take().map(|SiteGroup { needs }| ("site_group", Kind::SiteGroup(v1::ServiceGroup { needs }))),
    );
    match kinds.len() {
        0 => Err("nothing to run: set command, systemd or ocf".to_owned()),
        1 => Ok(kinds.remove(0).1),
        _ => Err(format!("only one of {} may be given", join_keys(&kinds))),
    }
}

fn join_keys<T>(kinds: &[(&str, T)]) -> String {
    kinds.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(" and ")
}

fn program_message(from: Program) -> v1::Program {
    let Program { command, user, group, folder, environment } = from;
    v1::Program { command, user, group, folder, environment: environment.into_iter().collect() }
}

fn placement(from: Placement) -> Result<v1::Placement, ConversionError> {
    let count = match (from.instances, from.every_member) {
        (Some(_), true) => return Err("placement: only one of instances and every_member may be given".to_owned()),
        (Some(instances), false) => Some(placement::Count::Instances(instances)),
        (None, true) => Some(placement::Count::EveryMember(v1::EveryMember {})),
        (None, false) => None,
    };
    from.into_message(v1::Placement { count, ..<_>::default() })
}

fn promotion(from: Promotion) -> Result<v1::Promotion, ConversionError> {
    // The message reads 0 as the default, which promotes one instance.
    if from.count == Some(0) {
        return Err("promoted.count: at least 1 is needed; stop the service to have no primary".to_owned());
    }
    let count = from.count.unwrap_or_default();
    from.into_message(v1::Promotion { count, ..<_>::default() })
}

fn readiness(from: Readiness) -> Result<v1::Readiness, ConversionError> {
    let Readiness { notify, tcp, http, command, timeout, interval, grpc } = from;
    let check = check("readiness", tcp, http, grpc, command, timeout)?;
    let kind = match (notify, check) {
        (true, Some(_)) => return Err("readiness: only one of notify and a check may be given".to_owned()),
        (true, None) => readiness::Kind::Notify(v1::NotifyReadiness {}),
        (false, Some(check)) => readiness::Kind::Check(check),
        (false, None) => return Err("readiness: give \"notify\", or one of tcp, http, grpc and command".to_owned()),
    };
    Ok(v1::Readiness { kind: Some(kind), interval: interval.into_field()? })
}

/// Converts `health`. Resource agents and systemd units have a check of their own.
fn health(from: Health, kind: &Kind) -> Result<v1::HealthCheck, ConversionError> {
    let Health { watchdog, tcp, http, command, timeout, interval, failures, grpc } = from;
    let check = check("health", tcp, http, grpc, command, timeout)?;
    let interval = match (watchdog, interval, &check) {
        (None, interval, None) if matches!(kind, Kind::Ocf(_) | Kind::Systemd(_)) => interval,
        (Some(FlagOrSpan::Flag(false)) | None, _, None) => {
            return Err("health: give watchdog, or one of tcp, http, grpc and command".to_owned());
        }
        (Some(FlagOrSpan::Flag(false)) | None, interval, Some(_)) => interval,
        (Some(_), _, Some(_)) => return Err("health: only one of watchdog and a check may be given".to_owned()),
        (Some(FlagOrSpan::Span(_)), Some(_), None) => {
            return Err("health: set the interval of a watchdog only once, as in watchdog = \"5s\"".to_owned());
        }
        (Some(FlagOrSpan::Span(span)), None, None) => Some(span),
        (Some(FlagOrSpan::Flag(true)), interval, None) => interval,
    };
    Ok(v1::HealthCheck { check, interval: interval.into_field()?, failures })
}

/// Returns the check that these keys define, if any.
fn check(
    table: &str,
    tcp: Option<String>,
    http: Option<String>,
    grpc: Option<TextOr<Grpc>>,
    command: Option<Vec<String>>,
    timeout: Option<Span>,
) -> Result<Option<v1::Check>, ConversionError> {
    let grpc = grpc.map(|TextOr(Grpc { address, service })| v1::GrpcCheck { address, service });
    let mut kinds = [
        ("tcp", tcp.map(check::Kind::Tcp)),
        ("http", http.map(check::Kind::Http)),
        ("grpc", grpc.map(check::Kind::Grpc)),
        ("command", command.map(|command| check::Kind::Command(v1::CommandCheck { command }))),
    ]
    .into_iter()
    .filter_map(|(name, kind)| Some((name, kind?)))
    .collect::<Vec<_>>();
    match kinds.len() {
        0 if timeout.is_some() => Err(format!("{table}: timeout needs a check: set tcp, http, grpc or command")),
        0 => Ok(None),
        1 => Ok(Some(v1::Check { kind: Some(kinds.remove(0).1), timeout: timeout.into_field()? })),
        _ => Err(format!("{table}: only one of {} may be given", join_keys(&kinds))),
    }
}

pub(super) fn definition(from: &v1::Service) -> Result<Definition, ConversionError> {
    let mut to = Definition {
        placement: from.placement.as_ref().map(placement_table).transpose()?,
        promoted: from.promoted.as_ref().map(promotion_table).transpose()?,
        readiness: from.readiness.as_ref().map(|from| readiness_table(from).map(TextOr)).transpose()?,
        health: from.health.as_ref().map(health_table).transpose()?,
        restart: from.restart.as_ref().map(Restart::from_message).transpose()?,
        log: from.log.map(|from| Log { bytes: (from.bytes != 0).then_some(Bytes(from.bytes)), files: from.files }),
        ..Definition::from_message(from)?
    };
    match from.kind.clone().ok_or_else(|| unknown_value("kind"))? {
        Kind::Program(program) => set_program(&mut to, program),
        Kind::Task(program) => {
            set_program(&mut to, program);
            to.task = Some(FlagOr::Flag(true));
        }
        Kind::Systemd(v1::SystemdUnit { unit }) => to.systemd = Some(TextOr(Systemd { unit })),
        Kind::Ocf(v1::OcfAgent { agent, parameters }) => {
            to.ocf = Some(Ocf { agent, parameters: parameters.into_iter().collect() });
        }
        Kind::SiteGroup(v1::ServiceGroup { needs }) => to.site_group = Some(SiteGroup { needs }),
    }
    Ok(to)
}

fn set_program(to: &mut Definition, from: v1::Program) {
    to.command = Some(from.command);
    to.environment = from.environment.into_iter().collect();
    (to.user, to.group, to.folder) = (from.user, from.group, from.folder);
}

fn placement_table(from: &v1::Placement) -> Result<Placement, ConversionError> {
    let (instances, every_member) = match from.count {
        None => (None, false),
        Some(placement::Count::Instances(instances)) => (Some(instances), false),
        Some(placement::Count::EveryMember(v1::EveryMember {})) => (None, true),
    };
    Ok(Placement { instances, every_member, ..Placement::from_message(from)? })
}

fn promotion_table(from: &v1::Promotion) -> Result<FlagOr<Promotion>, ConversionError> {
    let table = Promotion { count: Some(from.count).filter(|count| *count > 0), ..Promotion::from_message(from)? };
    Ok(if table == Promotion::default() { FlagOr::Flag(true) } else { FlagOr::Table(table) })
}

fn readiness_table(from: &v1::Readiness) -> Result<Readiness, ConversionError> {
    let interval = span(from.interval)?;
    match from.kind.as_ref().ok_or_else(|| unknown_value("readiness"))? {
        readiness::Kind::Notify(v1::NotifyReadiness {}) => Ok(Readiness { notify: true, interval, ..<_>::default() }),
        readiness::Kind::Check(check) => {
            let Health { tcp, http, grpc, command, timeout, .. } = check_keys("readiness", check)?;
            Ok(Readiness { notify: false, tcp, http, command, timeout, interval, grpc })
        }
    }
}

fn health_table(from: &v1::HealthCheck) -> Result<Health, ConversionError> {
    let (interval, failures) = (span(from.interval)?, from.failures);
    let Some(check) = &from.check else {
        let watchdog = Some(interval.map_or(FlagOrSpan::Flag(true), FlagOrSpan::Span));
        return Ok(Health { watchdog, failures, ..Health::default() });
    };
    Ok(Health { interval, failures, ..check_keys("health", check)? })
}

/// Returns the keys of a check, which `health` and `readiness` have in common.
fn check_keys(table: &str, from: &v1::Check) -> Result<Health, ConversionError> {
    let mut to = Health { timeout: span(from.timeout)?, ..Health::default() };
    match from.kind.clone().ok_or_else(|| unknown_value(table))? {
        check::Kind::Tcp(address) => to.tcp = Some(address),
        check::Kind::Http(url) => to.http = Some(url),
        check::Kind::Grpc(v1::GrpcCheck { address, service }) => to.grpc = Some(TextOr(Grpc { address, service })),
        check::Kind::Command(check) => to.command = Some(check.command),
    }
    Ok(to)
}
