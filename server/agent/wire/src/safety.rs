//! Protobuf conversions for the parts of reports and orders that serve fencing, probes and ordered stops.

use std::{sync::Arc, time::Duration};

use quorate_agent_definition as definition;
use quorate_core::{
    types::{
        NodeId,
        fencing::{Device, WatchdogTerm},
    },
    wire::{FenceAction, FenceJob, FenceResult, Guard, NodeOrders, NodeSafety, UnitSafety, Watchdog},
};
use quorate_proto::peer::v1 as pb;

use super::{
    bounds::{WireError, id, list, name, required, text, truncate},
    primitives::{enum_conversions, identity, identity_to_pb, nanos, service_name, service_names, slot, slot_to_pb},
    roles, site,
};

enum_conversions!(action_to_pb, action, FenceAction, pb::FenceAction, "job.action", { Off, Status, On });

pub(super) fn term_to_pb(term: WatchdogTerm) -> pb::WatchdogTerm {
    pb::WatchdogTerm { revision: term.revision, timeout_nanos: nanos(term.timeout) }
}

pub(super) fn term(from: pb::WatchdogTerm) -> WatchdogTerm {
    WatchdogTerm { revision: from.revision, timeout: Duration::from_nanos(from.timeout_nanos) }
}

pub(super) fn device_to_pb(device: &Arc<Device>) -> pb::VersionedDevice {
    pb::VersionedDevice { revision: device.revision, definition: device.body.to_vec() }
}

pub(super) fn device(from: pb::VersionedDevice) -> Result<Arc<Device>, WireError> {
    definition::device::stored(from.revision, &from.definition).map_err(WireError::Service)
}

pub(super) fn unit_to_pb(from: UnitSafety) -> pb::UnitSafety {
    pb::UnitSafety {
        serial: from.serial,
        loss_nanos: nanos(from.loss_time),
        is_stuck: from.is_stuck,
        stops_after_failure: from.stops_after_failure,
        is_stray: from.is_stray,
        is_from_probe: from.is_from_probe,
        asks_for_fencing: from.asks_for_fencing,
        precedes_failed_stop: from.precedes_failed_stop,
        is_recent: from.is_recent,
        failed_change: from.failed_change,
        watchdog: from.watchdog.map(term_to_pb),
    }
}

pub(super) fn unit(from: pb::UnitSafety) -> UnitSafety {
    UnitSafety {
        serial: from.serial,
        loss_time: Duration::from_nanos(from.loss_nanos),
        is_stuck: from.is_stuck,
        stops_after_failure: from.stops_after_failure,
        is_stray: from.is_stray,
        is_from_probe: from.is_from_probe,
        asks_for_fencing: from.asks_for_fencing,
        precedes_failed_stop: from.precedes_failed_stop,
        is_recent: from.is_recent,
        failed_change: from.failed_change,
        watchdog: from.watchdog.map(term),
    }
}

pub(super) fn guard_to_pb(Guard { needs_duty, duty, failed_change, stop_delay, watchdog }: Guard) -> pb::Guard {
    pb::Guard { needs_duty, duty, failed_change, stop_delay_nanos: nanos(stop_delay), watchdog }
}

pub(super) fn guard(pb::Guard { needs_duty, duty, failed_change, stop_delay_nanos, watchdog }: pb::Guard) -> Guard {
    Guard { needs_duty, duty, failed_change, stop_delay: Duration::from_nanos(stop_delay_nanos), watchdog }
}

pub(super) fn node_to_pb(from: &NodeSafety) -> pb::NodeSafety {
    let result = |(id, result): (&u64, &FenceResult)| pb::FenceResult {
        id: *id,
        is_off: *result == FenceResult::Off,
        failure: if let FenceResult::Failed(reason) = result { Some(truncate(reason)) } else { None },
    };
    let armed = from.watchdog.clone().and_then(Result::ok);
    pb::NodeSafety {
        identity: Some(identity_to_pb(&from.identity)),
        machine: from.machine,
        former_ids: from.former_ids.iter().map(|id| id.0.to_vec()).collect(),
        probes: from
            .probes
            .iter()
            .map(|(name, version)| pb::ProbeResult { service: name.to_string(), version: *version })
            .collect(),
        is_new: from.is_new,
        failed_probes: from.failed_probes.keys().map(ToString::to_string).collect(),
        probe_failures: from.failed_probes.iter().map(|(name, reason)| (name.to_string(), truncate(reason))).collect(),
        not_installed: from.not_installed.iter().map(ToString::to_string).collect(),
        results: from.results.iter().map(result).collect(),
        watchdog: armed.map(|watchdog| term_to_pb(watchdog.term)),
        watchdog_is_weak: armed.is_some_and(|watchdog| watchdog.is_weak),
        watchdog_failure: from.watchdog.clone().and_then(Result::err).as_deref().map(truncate),
        shuts_down: from.shuts_down,
        maintenance_revision: from.maintenance_revision,
        site: from.site.as_deref().map(site::state_to_pb),
        replicas: from.replicas.iter().map(roles::replica_to_pb).collect(),
    }
}

pub(super) fn node(from: pb::NodeSafety) -> Result<NodeSafety, WireError> {
    let result = |from: pb::FenceResult| match from.failure {
        Some(reason) => Ok((from.id, FenceResult::Failed(text("result.failure", reason)?))),
        None => Ok((from.id, if from.is_off { FenceResult::Off } else { FenceResult::On })),
    };
    let probe = |from: pb::ProbeResult| Ok((service_name("probe.service", &from.service)?, from.version));
    let failed_probe = |name: String| {
        let reason = text("safety.probe_failures", from.probe_failures.get(&name).cloned().unwrap_or_default())?;
        Ok((service_name("safety.failed_probes", &name)?, reason))
    };
    let failure = from.watchdog_failure.map(|reason| text("safety.watchdog_failure", reason)).transpose()?;
    Ok(NodeSafety {
        identity: identity("safety.identity", from.identity)?,
        machine: from.machine,
        former_ids: list("safety.former_ids", from.former_ids, |bytes| id("safety.former_ids", &bytes).map(NodeId))?,
        probes: list("safety.probes", from.probes, probe)?.into_iter().collect(),
        is_new: from.is_new,
        failed_probes: list("safety.failed_probes", from.failed_probes, failed_probe)?.into_iter().collect(),
        not_installed: service_names("safety.not_installed", from.not_installed)?,
        results: list("safety.results", from.results, result)?.into_iter().collect(),
        watchdog: from
            .watchdog
            .map(|from_term| Ok(Watchdog { term: term(from_term), is_weak: from.watchdog_is_weak }))
            .or(failure.map(Err)),
        shuts_down: from.shuts_down,
        maintenance_revision: from.maintenance_revision,
        site: from.site.map(site::state).transpose()?.map(Arc::new),
        replicas: roles::replicas(from.replicas)?,
    })
}

pub(super) fn orders_to_pb(from: &NodeOrders) -> pb::NodeOrders {
    let job = |job: &FenceJob| pb::FenceJob {
        id: job.id,
        device: Some(device_to_pb(&job.device)),
        target: job.target.to_string(),
        action: action_to_pb(job.action),
    };
    pb::NodeOrders {
        roles: from.roles.iter().map(roles::orders_to_pb).collect(),
        probes: from.probes.iter().map(ToString::to_string).collect(),
        strays: from.strays.iter().map(slot_to_pb).collect(),
        jobs: from.jobs.iter().map(job).collect(),
        watchdog: from.watchdog.as_ref().map(device_to_pb),
        stop_nanos: nanos(from.stop_time),
        in_maintenance: from.in_maintenance,
        shuts_down: from.shuts_down,
        maintenance_revision: from.maintenance_revision,
        fenced_resources: from.fenced_resources.iter().map(ToString::to_string).collect(),
        stop_timeout_nanos: from.stop_timeouts.iter().map(|(name, time)| (name.to_string(), nanos(*time))).collect(),
    }
}

pub(super) fn orders(from: pb::NodeOrders) -> Result<NodeOrders, WireError> {
    let job = |from: pb::FenceJob| {
        let action = action(from.action)?;
        Ok(FenceJob {
            id: from.id,
            device: device(required("job.device", from.device)?)?,
            target: name("job.target", &from.target)?,
            action,
        })
    };
    let field = "orders.stop_timeout_nanos";
    let stop_timeout = |(name, time): (String, u64)| Ok((service_name(field, &name)?, Duration::from_nanos(time)));
    let stop_timeouts: Vec<_> = list(field, Vec::from_iter(from.stop_timeout_nanos), stop_timeout)?;
    Ok(NodeOrders {
        roles: roles::orders(from.roles)?,
        fenced_resources: service_names("orders.fenced_resources", from.fenced_resources)?.into_iter().collect(),
        stop_timeouts: stop_timeouts.into_iter().collect(),
        probes: service_names("orders.probes", from.probes)?,
        strays: list("orders.strays", from.strays, slot)?,
        jobs: list("orders.jobs", from.jobs, job)?,
        watchdog: from.watchdog.map(device).transpose()?,
        stop_time: Duration::from_nanos(from.stop_nanos),
        in_maintenance: from.in_maintenance,
        shuts_down: from.shuts_down,
        maintenance_revision: from.maintenance_revision,
    })
}
