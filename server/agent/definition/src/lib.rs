//! Parses and validates service definitions: converts the API message to the type that recovery uses.

pub mod context;
pub mod device;
mod diff;
mod encoding;
mod field_error;
pub mod ocf;
pub mod ocf_roles;
pub mod program;
mod risks;
pub mod roles;
pub mod secrets;
mod storage;
mod warnings;

use std::{path::PathBuf, sync::Arc, time::Duration};

use prost::Message;
use quorate_core::types::{
    Network, NodeName, ServiceName,
    service::{
        Count, DEFAULT_GRACE, Failover, Fencing, InTransition, Placement, Restart, Safeguards, Service, WithoutQuorum,
    },
};
use quorate_processes::check::url_error;
use quorate_proto::{
    store::v1::{StorageList, StorageUse},
    v1::{self, check, placement, readiness, service::Kind},
};

use self::field_error::{FieldError, duration_or};
pub use self::{
    diff::changed_fields,
    encoding::encode,
    ocf::{UNMOUNT, name as agent_name},
    program::{BUS_VARIABLE, UNIT_COMMAND},
    risks::{Hazard, accepts, hazards, uses_named_risks},
    storage::{device_path, resolve_links},
    warnings::warnings,
};

/// Error for an invalid service definition.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("service {service:?}: {field}: {reason}")]
pub struct DefinitionError {
    /// The service.
    pub service: String,
    /// The field that is at fault.
    pub field: &'static str,
    /// The reason why the field is invalid.
    pub reason: String,
}

/// Maximum bytes of a description.
const MAX_DESCRIPTION_BYTES: usize = 256;

/// Reads a definition.
///
/// # Errors
/// [`DefinitionError`] for the first invalid field.
pub fn parse(version: u64, from: &v1::Service) -> Result<Service, DefinitionError> {
    let fail = |(field, reason): FieldError| DefinitionError { service: from.name.clone(), field, reason };
    convert(version, from).map_err(fail)
}

/// Reads a definition from its stored and transmitted form.
///
/// # Errors
/// [`DefinitionError`], also when the bytes are not a definition.
pub fn decode(version: u64, definition: &[u8]) -> Result<Service, DefinitionError> {
    let decode_error = |error: prost::DecodeError| DefinitionError {
        service: String::new(),
        field: "definition",
        reason: error.to_string(),
    };
    parse(version, &v1::Service::decode(definition).map_err(decode_error)?)
}

/// Whether instances can keep running under a new definition, because it runs them in the same way.
#[must_use]
pub fn can_keep_running(old: &Service, new: &Service) -> bool {
    let run_settings = |service: &Service| {
        let mut message = message(service);
        // A wrong health check would end all instances at once (U8).
        let rolls = old.has_rolling_changes() && new.has_rolling_changes();
        // The commands of a role check `min_ready` only against synchronous replication.
        if let Some(promoted) = message.promoted.as_mut().filter(|p| p.replication() != v1::Replication::Synchronous) {
            promoted.min_ready = 0;
        }
        let health = program::checks(&message).ok().and_then(|checks| checks.health).filter(|_| rolls);
        if service.safeguards.is_resource && !rolls {
            (message.health, message.monitor_timeout) = (None, None);
            (message.start_timeout, message.stop_timeout) = (None, None);
        }
        (
            program::template(&message, ocf::ActionTimes::default()).ok(),
            message.secrets,
            health.map(|(check, ..)| check),
        )
    };
    old.can_update_in_place(new) && run_settings(old) == run_settings(new)
}

/// Returns the storage that each definition must not share between nodes, by the links and the mount units of this node. Blocks.
#[must_use]
pub fn storage_list(definitions: &[Vec<u8>]) -> StorageList {
    let services: Vec<_> = definitions.iter().filter_map(|bytes| v1::Service::decode(bytes.as_slice()).ok()).collect();
    let units: Vec<_> = services.iter().filter_map(|from| storage::mount_unit(from).cloned()).collect();
    let mounts = quorate_systemd::mounts(&units);
    let mut uses = Vec::new();
    for from in &services {
        let devices =
            storage::mount_unit(from).and_then(|unit| mounts.get(unit)).into_iter().flat_map(storage::mounted_by);
        let storages = storage::exclusive(from, resolve_links).into_iter().chain(devices);
        uses.extend(storages.map(|exclusive| StorageUse {
            service: from.name.clone(),
            storage: exclusive.name,
            is_part: exclusive.is_part,
        }));
    }
    StorageList { uses }
}

/// Returns whether secrets hide the name of a service's storage.
#[must_use]
pub fn has_secret_storage(service: &Service) -> bool {
    service.is_storage() && storage::is_secret(&message(service))
}

/// Returns the folder on which a service mounts a file system.
#[must_use]
pub fn mount_point(service: &Service) -> Option<PathBuf> {
    service.resource.probe_target.and_then(|_| storage::mount_point(&message(service)).map(PathBuf::from))
}

/// Returns the device of a `Filesystem` or a mount unit that two nodes must not use at once. Blocks.
#[must_use]
pub fn mounted_device(service: &Service) -> Option<String> {
    let from = service.is_exclusive_storage().then(|| message(service))?;
    match &from.kind {
        Some(Kind::Ocf(agent)) if ocf::is_file_system(agent) => {
            agent.parameters.get("device").map(|name| resolve_links(&device_path(name)))
        }
        _ => quorate_systemd::mounts(&[storage::mount_unit(&from)?.clone()]).pop_first().map(|(_, mount)| mount.device),
    }
}

/// Returns errors for checks that can never succeed. Only new definitions are refused for this, since stored
/// definitions must stay readable.
#[must_use]
pub fn impossible_checks(service: &Service) -> Vec<DefinitionError> {
    let from = message(service);
    let readiness = match from.readiness.and_then(|readiness| readiness.kind) {
        Some(readiness::Kind::Check(check)) => Some(("readiness", check)),
        _ => None,
    };
    let health = from.health.and_then(|health| health.check).map(|check| ("health", check));
    let check_error = |(field, check): (&'static str, v1::Check)| match check.kind {
        Some(check::Kind::Http(url)) => url_error(&url).map(|reason| (field, format!("{url}: {reason}"))),
        _ => None,
    };
    let errors = [readiness, health].into_iter().flatten().filter_map(check_error);
    errors.map(|(field, reason)| DefinitionError { service: from.name.clone(), field, reason }).collect()
}

/// Returns the definition that a service was read from.
#[must_use]
pub fn message(service: &Service) -> v1::Service {
    v1::Service::decode(&*service.body).unwrap_or_default()
}

fn convert(version: u64, from: &v1::Service) -> Result<Service, FieldError> {
    if from.description.len() > MAX_DESCRIPTION_BYTES {
        return Err(("description", "at most 256 bytes are allowed".to_owned()));
    }
    program::check(from)?;
    secrets::check(from)?;
    ocf::check_resource_name(from)?;
    let mut service = Service {
        name: name("name", &from.name)?,
        version,
        revision: version,
        task: matches!(from.kind, Some(Kind::Task(_))),
        after: names("after", &from.after)?,
        requires: names("requires", &from.requires)?,
        level: from.level,
        ticket: if from.ticket.is_empty() { None } else { Some(name("ticket", &from.ticket)?) },
        site_needs: if let Some(Kind::SiteGroup(group)) = &from.kind { group.needs.clone() } else { Vec::new() },
        placement: placement(from.placement.as_ref())?,
        without_quorum: without_quorum(from)?,
        grace: duration_or("grace", from.grace.as_ref(), DEFAULT_GRACE)?,
        loss_timeout: duration_or("loss_timeout", from.loss_timeout.as_ref(), program::default_loss_timeout(from))?,
        failover: failover(from)?,
        safeguards: safeguards(from)?,
        resource: storage::resource(from),
        in_transition: in_transition(from)?,
        start_timeout: duration_or("start_timeout", from.start_timeout.as_ref(), program::default_start_timeout(from))?,
        stop_timeout: duration_or("stop_timeout", from.stop_timeout.as_ref(), program::default_stop_timeout(from))?,
        restart: restart(from.restart.as_ref())?,
        promotion: roles::promotion(from, |role| convert(0, role))?,
        body: Arc::from(encode(from)),
    };
    roles::add_implied_dependencies(&mut service);
    Ok(service)
}

fn name(field: &'static str, text: &str) -> Result<ServiceName, FieldError> {
    let parse = if field == "ticket" { ServiceName::new } else { ServiceName::or_role };
    parse(text).map_err(|error| (field, error.to_string()))
}

fn names(field: &'static str, texts: &[String]) -> Result<Vec<ServiceName>, FieldError> {
    texts.iter().map(|text| name(field, text)).collect()
}

fn placement(from: Option<&v1::Placement>) -> Result<Placement, FieldError> {
    let default = v1::Placement::default();
    let from = from.unwrap_or(&default);
    let node = |text: &String| NodeName::new(text).map_err(|error| ("placement.preferred", error.to_string()));
    let mut selector: Vec<(String, String)> = from.selector.clone().into_iter().collect();
    selector.sort();
    Ok(Placement {
        count: match &from.count {
            None => Count::Exactly(1),
            Some(placement::Count::Instances(count)) => Count::Exactly(*count),
            Some(placement::Count::EveryMember(v1::EveryMember {})) => Count::Every,
        },
        selector,
        preferred: from.preferred.iter().map(node).collect::<Result<_, _>>()?,
        only_preferred: from.only_preferred,
        network: match from.network.as_str() {
            "" => None,
            text => Some(Network::new(text).map_err(|error| ("placement.network", error.to_string()))?),
        },
        spread: (!from.spread.is_empty()).then(|| from.spread.clone()),
        keep: !from.failback,
        with: if from.with.is_empty() { None } else { Some(name("placement.with", &from.with)?) },
        apart: names("placement.apart", &from.apart)?,
    })
}

fn without_quorum(from: &v1::Service) -> Result<WithoutQuorum, FieldError> {
    match v1::WithoutQuorum::try_from(from.without_quorum) {
        Ok(v1::WithoutQuorum::Unspecified | v1::WithoutQuorum::Stop) => Ok(WithoutQuorum::Stop),
        Ok(v1::WithoutQuorum::Freeze) => Ok(WithoutQuorum::Freeze),
        Ok(v1::WithoutQuorum::CarryOn) if !from.ticket.is_empty() => Err((
            "without_quorum",
            "a service with a ticket cannot carry on, since another site may start it".to_owned(),
        )),
        Ok(v1::WithoutQuorum::CarryOn) => Ok(WithoutQuorum::CarryOn),
        Err(_) => Err(unknown_value("without_quorum", from.without_quorum)),
    }
}

fn failover(from: &v1::Service) -> Result<Failover, FieldError> {
    match v1::Failover::try_from(from.failover) {
        Ok(v1::Failover::Unspecified | v1::Failover::Auto) => Ok(Failover::Auto),
        Ok(v1::Failover::Manual) => Ok(Failover::Manual),
        Err(_) => Err(unknown_value("failover", from.failover)),
    }
}

fn safeguards(from: &v1::Service) -> Result<Safeguards, FieldError> {
    let is_counted = !matches!(
        from.placement.as_ref().and_then(|placement| placement.count),
        Some(placement::Count::EveryMember(_))
    );
    let is_storage = match &from.kind {
        Some(Kind::Ocf(agent)) => storage::is_storage(agent),
        _ => storage::mount_unit(from).is_some(),
    };
    let is_resource = matches!(from.kind, Some(Kind::Ocf(_) | Kind::Systemd(_)));
    let key = v1::Fencing::try_from(from.fencing).map_err(|_| unknown_value("fencing", from.fencing))?;
    // A manual failover waits for an operator anyway. A primary without its synchronous replicas confirms nothing.
    let has_default = key == v1::Fencing::Unspecified && from.failover() != v1::Failover::Manual;
    let replication = from.promoted.as_ref().map(v1::Promotion::replication);
    let may_do_harm = has_default && replication != Some(v1::Replication::Synchronous);
    let fencing = if key == v1::Fencing::Required || has_default && is_storage && is_counted {
        Fencing::Required
    } else if may_do_harm && is_resource && is_counted {
        Fencing::Implied
    } else {
        Fencing::None
    };
    Ok(Safeguards {
        fencing,
        fences_role: may_do_harm && replication.is_some() && fencing == Fencing::None && !roles::is_role(from),
        fence_on_stop_failure: from.fence_on_stop_failure,
        is_resource,
        probe: is_counted && is_resource && from.probe != Some(false),
    })
}

fn in_transition(from: &v1::Service) -> Result<InTransition, FieldError> {
    match v1::InTransition::try_from(from.in_transition) {
        Ok(v1::InTransition::Unspecified | v1::InTransition::Keep) => Ok(InTransition::Keep),
        Ok(v1::InTransition::Signal) => Ok(InTransition::Signal),
        Ok(v1::InTransition::Restart) => Ok(InTransition::Restart),
        Err(_) => Err(unknown_value("in_transition", from.in_transition)),
    }
}

fn unknown_value(field: &'static str, value: i32) -> FieldError {
    (field, format!("this version does not know the value {value}"))
}

fn restart(from: Option<&v1::RestartPolicy>) -> Result<Restart, FieldError> {
    let default = v1::RestartPolicy::default();
    let from = from.unwrap_or(&default);
    Ok(Restart {
        tries: from.tries.unwrap_or(3),
        window: duration_or("restart.window", from.window.as_ref(), Duration::from_secs(60))?,
        pause: duration_or("restart.pause", from.pause.as_ref(), Duration::from_millis(100))?,
        pause_max: duration_or("restart.pause_max", from.pause_max.as_ref(), Duration::from_secs(10))?,
    })
}

#[cfg(test)]
mod tests {
    use quorate_core::types::service::{Count, Failover, WithoutQuorum};
    use quorate_proto::v1::{self, service::Kind};

    use super::{can_keep_running, decode, message, parse};

    fn web() -> v1::Service {
        let program = v1::Program { command: vec!["/bin/web".to_owned()], ..v1::Program::default() };
        v1::Service { name: "web".to_owned(), kind: Some(Kind::Program(program)), ..v1::Service::default() }
    }

    #[test]
    fn unset_fields_get_defaults() {
        let parsed = parse(7, &web()).unwrap();
        assert_eq!((parsed.version, parsed.placement.count), (7, Count::Exactly(1)));
        assert_eq!((parsed.restart.tries, parsed.stop_timeout.as_secs()), (3, 10));
        assert_eq!(parsed.without_quorum, WithoutQuorum::Stop);
        assert_eq!(parsed.failover, Failover::Auto);
        assert!(parsed.placement.keep);
        assert_eq!(decode(7, &parsed.body), Ok(parsed.clone()));
        assert_eq!(message(&parsed), web());
    }

    #[test]
    fn u1_change_that_does_not_affect_the_run_keeps_instances() {
        let keeps_running = |change: fn(&mut v1::Service)| {
            let mut new = web();
            change(&mut new);
            can_keep_running(&parse(7, &web()).unwrap(), &parse(8, &new).unwrap())
        };
        assert!(keeps_running(|new| new.description = "the shop".to_owned()));
        assert!(keeps_running(|new| new.requires = vec!["db".to_owned()]));
        assert!(keeps_running(|new| new.restart = Some(v1::RestartPolicy { tries: Some(9), ..<_>::default() })));
        let check = v1::Check { kind: Some(v1::check::Kind::Tcp("127.0.0.1:80".to_owned())), ..<_>::default() };
        let mut with_check = web();
        with_check.health = Some(v1::HealthCheck { check: Some(check), ..<_>::default() });
        assert!(can_keep_running(&parse(7, &web()).unwrap(), &parse(8, &with_check).unwrap()));
        assert!(!keeps_running(|new| new.set_failover(v1::Failover::Manual)));
        assert!(!keeps_running(|new| new.secrets = [("KEY".into(), "/key".into())].into()));
        assert!(!keeps_running(|new| new.stop_signal = "SIGINT".to_owned()));
        assert!(!keeps_running(|new| new.grace = Some(prost_types::Duration { seconds: 1, nanos: 0 })));
        assert!(!keeps_running(|new| {
            let program = v1::Program { command: vec!["/bin/shop".to_owned()], ..v1::Program::default() };
            new.kind = Some(Kind::Program(program));
        }));
    }

    #[test]
    fn f9_what_outlives_its_processes_needs_proof_by_default() {
        use quorate_core::types::service::Fencing::{Implied, None as ByTime, Required};
        let ocf = |agent: &str| Kind::Ocf(v1::OcfAgent { agent: format!("heartbeat:{agent}"), ..<_>::default() });
        let unit = |unit: &str| Kind::Systemd(v1::SystemdUnit { unit: unit.into() });
        let of = |kind: Kind, change: fn(&mut v1::Service)| {
            let mut service = v1::Service { kind: Some(kind), ..web() };
            change(&mut service);
            parse(1, &service).unwrap().safeguards.fencing
        };
        let kinds = || [web().kind.unwrap(), ocf("IPaddr2"), unit("a.service"), ocf("Filesystem"), unit("a.mount")];
        assert_eq!(kinds().map(|kind| of(kind, |_| ())), [ByTime, Implied, Implied, Required, Required]);
        assert_eq!(kinds().map(|kind| of(kind, |service| service.set_fencing(v1::Fencing::None))), [ByTime; 5]);
        let synchronous = |service: &mut v1::Service| {
            service.promoted.get_or_insert_default().set_replication(v1::Replication::Synchronous);
        };
        assert_eq!([of(ocf("pgsqlms"), synchronous), of(ocf("drbd"), synchronous)], [ByTime, Required]);
    }

    #[test]
    fn error_names_the_invalid_field() {
        let invalid_field = |change: fn(&mut v1::Service)| {
            let mut from = web();
            change(&mut from);
            parse(1, &from).unwrap_err().field
        };
        assert_eq!(invalid_field(|from| from.name = "Web".to_owned()), "name");
        assert_eq!(invalid_field(|from| from.requires = vec!["a b".to_owned()]), "requires");
        assert_eq!(invalid_field(|from| from.without_quorum = 99), "without_quorum");
        assert_eq!(invalid_field(|from| from.failover = 99), "failover");
        let carries_on = |from: &mut v1::Service| {
            from.ticket = "shop".to_owned();
            from.set_without_quorum(v1::WithoutQuorum::CarryOn);
        };
        assert_eq!(invalid_field(carries_on), "without_quorum");
        assert_eq!(invalid_field(|from| from.grace = Some(prost_types::Duration { seconds: -1, nanos: 0 })), "grace");
        assert_eq!(invalid_field(|from| from.kind = None), "kind");
        assert_eq!(invalid_field(|from| from.stop_signal = "SIGNOTHING".to_owned()), "stop_signal");
        let agent = || v1::OcfAgent { agent: "heartbeat:IPaddr2".to_owned(), ..<_>::default() };
        let mut ocf = v1::Service { kind: Some(Kind::Ocf(agent())), ..web() };
        assert!(parse(1, &ocf).is_ok());
        ocf.set_without_quorum(v1::WithoutQuorum::Freeze);
        assert_eq!(parse(1, &ocf).unwrap_err().field, "without_quorum");
    }

    #[test]
    fn systemd_unit_refuses_unsupported_fields() {
        let unit = |name: &str, change: fn(&mut v1::Service)| {
            let unit = v1::SystemdUnit { unit: name.to_owned() };
            let mut from = v1::Service { kind: Some(Kind::Systemd(unit)), ..web() };
            change(&mut from);
            parse(1, &from).map_err(|error| error.field)
        };
        assert!(unit("web.service", |_| {}).is_ok());
        assert_eq!(unit("web", |_| {}).unwrap_err(), "systemd.unit");
        let invalid_field = |change| unit("web.service", change).unwrap_err();
        assert_eq!(invalid_field(|from| from.set_without_quorum(v1::WithoutQuorum::Freeze)), "without_quorum");
        assert_eq!(invalid_field(|from| from.set_in_transition(v1::InTransition::Signal)), "in_transition");
        assert_eq!(invalid_field(|from| from.transition_signal = "SIGHUP".to_owned()), "transition_signal");
        assert_eq!(invalid_field(|from| from.stop_signal = "SIGINT".to_owned()), "stop_signal");
        assert_eq!(invalid_field(|from| from.readiness = Some(v1::Readiness::default())), "readiness");
        assert_eq!(invalid_field(|from| from.log = Some(v1::LogLimits::default())), "log");
    }
}
