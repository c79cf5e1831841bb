//! Protobuf conversions for the durable state of fencing and its changes, as the cluster database stores them.

use std::{sync::Arc, time::Duration};

use quorate_core::{
    database::{
        catalog::Usage,
        fencing::{Duty, DutyKind, FenceChange, FenceState, Proof, ProofRecord},
    },
    types::{
        DeviceName, NodeName, ServiceName, Slot, WallTime,
        fencing::{FenceConfig, Level},
        resource::{Fingerprint, Storage},
    },
};
use quorate_proto::store::v1::{self as pb, fence_change::Kind};

use super::{
    bounds::{WireError, name, required},
    primitives::{
        enum_conversions, identity, identity_to_pb, nanos, service_name, slot, slot_to_pb, token, token_to_pb,
    },
    safety::{device, device_to_pb, term, term_to_pb},
};

enum_conversions!(duty_kind_to_pb, duty_kind, DutyKind, pb::DutyKind, "duty.kind", { Timed, Manual, FailedStop, Fencing });

fn read_all<T, U, C: FromIterator<U>>(items: Vec<T>, read: impl Fn(T) -> Result<U, WireError>) -> Result<C, WireError> {
    items.into_iter().map(read).collect()
}

fn device_name(text: String) -> Result<DeviceName, WireError> {
    DeviceName::new(&text).map_err(|source| WireError::Name { field: "fencing.device", source })
}

fn level_to_pb(level: &Level) -> Vec<String> {
    level.iter().map(ToString::to_string).collect()
}

/// Converts the configuration of fencing to protobuf.
pub fn config_to_pb(config: &FenceConfig) -> pb::FenceConfig {
    let levels = config.levels.iter().flat_map(|(node, levels)| {
        levels.iter().map(|level| pb::FenceLevel { node: node.to_string(), devices: level_to_pb(level) })
    });
    pb::FenceConfig {
        devices: config.devices.values().map(device_to_pb).collect(),
        levels: levels.collect(),
        delay_nanos: nanos(config.delay),
    }
}

/// Reads and checks the configuration of fencing.
pub fn config(from: pb::FenceConfig) -> Result<Arc<FenceConfig>, WireError> {
    let devices = read_all(from.devices, |from| device(from).map(|device| (device.name.clone(), device)))?;
    let mut config = FenceConfig { devices, delay: Duration::from_nanos(from.delay_nanos), ..FenceConfig::default() };
    for level in from.levels {
        config.levels.entry(name("level.node", &level.node)?).or_default().push(read_all(level.devices, device_name)?);
    }
    Ok(Arc::new(config))
}

/// Converts the state of fencing to protobuf.
pub fn state_to_pb(state: &FenceState) -> pb::FenceState {
    let record = |record: &ProofRecord| pb::ProofRecord {
        holder: Some(identity_to_pb(&record.holder)),
        proof: Some(proof_to_pb(&record.proof)),
        unix_millis: record.time.0,
        last_off_unix_millis: record.last_off.map(|time| time.0),
        power_on: record.power_on,
    };
    let acquisition = |(name, &revision): (&ServiceName, &u64)| pb::Acquisition { service: name.to_string(), revision };
    pb::FenceState {
        acquisitions: state.resource_revisions.iter().map(acquisition).collect(),
        config: Some(config_to_pb(&state.config)),
        duties: state.duties.iter().map(|(slot, duty)| duty_to_pb(slot, duty)).collect(),
        proofs: state.proofs.values().map(record).collect(),
        distrusted: state.distrusted.iter().map(|(device, node)| device_node_to_pb(device, node)).collect(),
        outlets: state.power_offs.iter().map(|(device, node)| device_node_to_pb(device, node)).collect(),
        unprobed: state.unprobed.iter().map(ToString::to_string).collect(),
        former_nodes: state.former_nodes.iter().map(ToString::to_string).collect(),
        suspects: state.suspects.iter().map(suspect_to_pb).collect(),
        test_level: state.test_level,
        tests: state.test_targets.iter().map(identity_to_pb).collect(),
    }
}

/// Reads and checks the state of fencing.
pub fn state(from: pb::FenceState) -> Result<FenceState, WireError> {
    let record = |from: pb::ProofRecord| {
        let (holder, proof) = (identity("proof.holder", from.holder)?, proof(required("proof", from.proof)?)?);
        let (time, last_off) = (WallTime(from.unix_millis), from.last_off_unix_millis.map(WallTime));
        Ok((holder.name.clone(), ProofRecord { holder, proof, time, last_off, power_on: from.power_on }))
    };
    Ok(FenceState {
        resource_revisions: read_all(from.acquisitions, |entry| {
            Ok((service_name("acquisition.service", &entry.service)?, entry.revision))
        })?,
        config: config(from.config.unwrap_or_default())?,
        duties: read_all(from.duties, duty)?,
        proofs: read_all(from.proofs, record)?,
        distrusted: read_all(from.distrusted, device_node)?,
        power_offs: read_all(from.outlets, device_node)?,
        unprobed: read_all(from.unprobed, |service| service_name("fencing.unprobed", &service))?,
        former_nodes: read_all(from.former_nodes, |node| name("fencing.former_nodes", &node))?,
        suspects: read_all(from.suspects, suspect)?,
        test_level: from.test_level,
        test_targets: read_all(from.tests, |from| identity("fencing.tests", Some(from)))?,
    })
}

/// Converts a change of the state of fencing to protobuf.
pub fn change_to_pb(change: &FenceChange) -> pb::FenceChange {
    let kind = match change {
        FenceChange::Begin(slot, duty) => Kind::Begin(duty_to_pb(slot, duty)),
        FenceChange::Release { holder, slots, proof } => Kind::Release(pb::DutyRelease {
            holder: Some(identity_to_pb(holder)),
            duties: slots.iter().map(|(slot, serial)| duty_id_to_pb(slot, *serial)).collect(),
            proof: proof.as_ref().map(proof_to_pb),
        }),
        FenceChange::Trust(device, node, true) => Kind::Trust(device_node_to_pb(device, node)),
        FenceChange::Trust(device, node, false) => Kind::Distrust(device_node_to_pb(device, node)),
        FenceChange::PowerOff(device, node, true) => Kind::OutletOff(device_node_to_pb(device, node)),
        FenceChange::PowerOff(device, node, false) => Kind::OutletOn(device_node_to_pb(device, node)),
        FenceChange::BeginTest(target, 0) => Kind::BeginTest(identity_to_pb(target)),
        FenceChange::BeginTest(target, level) => {
            Kind::BeginLevelTest(pb::LevelTest { target: Some(identity_to_pb(target)), level: *level })
        }
        FenceChange::AbandonTest(target) => Kind::AbandonTest(identity_to_pb(target)),
        FenceChange::EndPowerOn(node) => Kind::EndPowerOn(node.to_string()),
        FenceChange::ClearFormerNode(node) => Kind::ClearFormerNode(node.to_string()),
        FenceChange::Suspect(pair, true) => Kind::Suspect(suspect_to_pb(pair)),
        FenceChange::Suspect(pair, false) => Kind::ClearSuspect(suspect_to_pb(pair)),
        FenceChange::Note(line) => Kind::Note(line.clone()),
    };
    pb::FenceChange { kind: Some(kind) }
}

/// Reads and checks a change of the state of fencing.
pub fn change(from: pb::FenceChange) -> Result<FenceChange, WireError> {
    match required("fencing.kind", from.kind)? {
        Kind::Begin(from) => duty(from).map(|(slot, duty)| FenceChange::Begin(slot, duty)),
        Kind::Release(from) => Ok(FenceChange::Release {
            holder: identity("release.holder", from.holder)?,
            slots: read_all(from.duties, duty_id)?,
            proof: from.proof.map(proof).transpose()?,
        }),
        Kind::Trust(from) => device_node(from).map(|(device, node)| FenceChange::Trust(device, node, true)),
        Kind::Distrust(from) => device_node(from).map(|(device, node)| FenceChange::Trust(device, node, false)),
        Kind::OutletOff(from) => device_node(from).map(|(device, node)| FenceChange::PowerOff(device, node, true)),
        Kind::OutletOn(from) => device_node(from).map(|(device, node)| FenceChange::PowerOff(device, node, false)),
        Kind::BeginTest(from) => Ok(FenceChange::BeginTest(identity("fencing.test", Some(from))?, 0)),
        Kind::BeginLevelTest(from) => Ok(FenceChange::BeginTest(identity("fencing.test", from.target)?, from.level)),
        Kind::AbandonTest(from) => Ok(FenceChange::AbandonTest(identity("fencing.test", Some(from))?)),
        Kind::EndPowerOn(node) => name("fencing.end_power_on", &node).map(FenceChange::EndPowerOn),
        Kind::ClearFormerNode(node) => name("fencing.clear_former_node", &node).map(FenceChange::ClearFormerNode),
        Kind::Suspect(from) => Ok(FenceChange::Suspect(suspect(from)?, true)),
        Kind::ClearSuspect(from) => Ok(FenceChange::Suspect(suspect(from)?, false)),
        Kind::Note(line) => Ok(FenceChange::Note(line)),
    }
}

fn device_node_to_pb(device: &DeviceName, node: &NodeName) -> pb::DeviceNode {
    pb::DeviceNode { device: device.to_string(), node: node.to_string() }
}

fn device_node(from: pb::DeviceNode) -> Result<(DeviceName, NodeName), WireError> {
    Ok((device_name(from.device)?, name("fencing.node", &from.node)?))
}

fn suspect_to_pb((service, node): &(ServiceName, NodeName)) -> pb::ServiceNode {
    pb::ServiceNode { service: service.to_string(), node: node.to_string() }
}

fn suspect(from: pb::ServiceNode) -> Result<(ServiceName, NodeName), WireError> {
    Ok((service_name("suspect.service", &from.service)?, name("suspect.node", &from.node)?))
}

fn duty_id_to_pb(slot: &Slot, serial: u64) -> pb::DutyId {
    pb::DutyId { slot: Some(slot_to_pb(slot)), serial }
}

fn duty_id(from: pb::DutyId) -> Result<(Slot, u64), WireError> {
    Ok((slot(required("duty.slot", from.slot)?)?, from.serial))
}

fn duty_to_pb(slot: &Slot, duty: &Duty) -> pb::Duty {
    let member = |(name, entry): &(ServiceName, Fingerprint)| pb::ServiceResource {
        service: name.to_string(),
        fingerprint: entry.0,
    };
    let storage = |entry: &Storage| pb::Storage { name: entry.name.clone(), part: entry.is_part };
    pb::Duty {
        id: Some(duty_id_to_pb(slot, duty.serial)),
        holder: Some(identity_to_pb(&duty.holder)),
        token: duty.token.map(token_to_pb),
        kind: duty_kind_to_pb(duty.kind),
        loss_nanos: nanos(duty.loss_time),
        watchdog: duty.watchdog.map(term_to_pb),
        removal: duty.removal,
        members: duty.usage.members.iter().map(member).collect(),
        storage: duty.usage.storage.iter().map(storage).collect(),
    }
}

fn duty(from: pb::Duty) -> Result<(Slot, Duty), WireError> {
    let kind = duty_kind(from.kind)?;
    let ((slot, serial), holder) = (duty_id(required("duty.id", from.id)?)?, identity("duty.holder", from.holder)?);
    let token = from.token.map(token);
    let (loss_time, watchdog) = (Duration::from_nanos(from.loss_nanos), from.watchdog.map(term));
    let usage = Usage {
        members: read_all(from.members, |entry| {
            Ok((service_name("duty.members", &entry.service)?, Fingerprint(entry.fingerprint)))
        })?,
        storage: from.storage.into_iter().map(|entry| Storage { name: entry.name, is_part: entry.part }).collect(),
    };
    Ok((slot, Duty { holder, serial, token, kind, loss_time, watchdog, usage, removal: from.removal }))
}

fn proof_to_pb(proof: &Proof) -> pb::Proof {
    let (kind, devices) = match proof {
        Proof::Devices(level) => (pb::ProofKind::Devices, level_to_pb(level)),
        Proof::Watchdog => (pb::ProofKind::Watchdog, Vec::new()),
        Proof::Node => (pb::ProofKind::Node, Vec::new()),
        Proof::Operator => (pb::ProofKind::Operator, Vec::new()),
    };
    pb::Proof { kind: kind.into(), devices }
}

fn proof(from: pb::Proof) -> Result<Proof, WireError> {
    match from.kind() {
        pb::ProofKind::Devices => read_all(from.devices, device_name).map(Proof::Devices),
        pb::ProofKind::Watchdog => Ok(Proof::Watchdog),
        pb::ProofKind::Node => Ok(Proof::Node),
        pb::ProofKind::Operator => Ok(Proof::Operator),
        pb::ProofKind::Unspecified => Err(WireError::Unknown { field: "proof.kind", value: from.kind.into() }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fence_state_survives_round_trip() {
        let pair = |device| (DeviceName::new(device).unwrap(), NodeName::new("n1").unwrap());
        let stored = FenceState {
            resource_revisions: [(service_name("service", "fs").unwrap(), 7)].into(),
            power_offs: [pair("a")].into(),
            distrusted: [pair("b")].into(),
            former_nodes: [name("node", "n9").unwrap()].into(),
            suspects: [(service_name("service", "fs").unwrap(), name("node", "n8").unwrap())].into(),
            unprobed: [service_name("service", "fs").unwrap()].into(),
            ..FenceState::default()
        };
        assert_eq!(state(state_to_pb(&stored)).unwrap(), stored);
    }
}
