//! Converts the messages between recovery layers to and from protobuf.

use std::{sync::Arc, time::Duration};

use quorate_agent_definition as definition;
use quorate_core::{
    types::{Epoch, Instant, Network, Networks, Reach, ServiceName, Token, service::Service},
    wire::{
        Orders, ParticipantReport, Phase, RecoveryMessage, Stage, StatusReport, TicketLease, UnitOrder, UnitReport,
        UnitState,
    },
};
use quorate_proto::peer::v1::{self as pb, recovery_talk::Talk};

use super::{
    bounds::{WireError, list, required, text, truncate},
    primitives::{enum_conversions, service_name, service_names, slot, slot_to_pb, view_id, view_id_to_pb},
    safety,
    values::millis,
};

enum_conversions!(unit_state_to_pb, unit_state, UnitState, pb::UnitState, "unit.state", {
    Waiting, Claiming, Starting, Ready, Backoff, Stopping, Frozen, Failed
});

enum_conversions!(reach_to_pb, reach, Reach, pb::Reach, "standing.networks", { Down, Alone, Linked });

enum_conversions!(phase_to_pb, phase, Phase, pb::ParticipantPhase, "participant.phase", { Prepare, Recover, Resume });

pub(super) fn message_to_pb(message: &RecoveryMessage) -> pb::RecoveryTalk {
    let (epoch, message) = match message {
        RecoveryMessage::StatusRequest { epoch, view } => {
            (epoch, Talk::Muster(pb::Muster { view: Some(view_id_to_pb(view)) }))
        }
        RecoveryMessage::StatusReport(StatusReport { epoch, leaving, networks, units, participants, safety }) => {
            let participants = participants.iter().map(participant_to_pb).collect();
            let units = units.iter().map(unit_to_pb).collect();
            let networks = networks.iter().map(network_to_pb).collect();
            let safety = Some(safety::node_to_pb(safety));
            (epoch, Talk::Standing(pb::Standing { leaving: *leaving, units, participants, networks, safety }))
        }
        RecoveryMessage::Definitions { epoch, services } => {
            let services = services.iter().map(|service| service_to_pb(service)).collect();
            (epoch, Talk::Definitions(pb::Definitions { services }))
        }
        RecoveryMessage::Orders(orders) => (&orders.epoch, Talk::Orders(orders_to_pb(orders))),
        RecoveryMessage::TicketRequest { epoch, sent_at: requested_at } => {
            (epoch, Talk::TicketRequest(pb::TicketRequest { asked: requested_at.as_nanos() }))
        }
        RecoveryMessage::TicketLeases { epoch, sent_at: requested_at, leases } => {
            let leases = leases.iter().map(lease_to_pb).collect();
            (epoch, Talk::TicketLeases(pb::TicketLeases { asked: requested_at.as_nanos(), leases }))
        }
    };
    pb::RecoveryTalk { epoch: epoch.0, talk: Some(message) }
}

pub(super) fn message(from: pb::RecoveryTalk) -> Result<RecoveryMessage, WireError> {
    let epoch = Epoch(from.epoch);
    Ok(match required("recovery.talk", from.talk)? {
        Talk::Muster(pb::Muster { view }) => {
            RecoveryMessage::StatusRequest { epoch, view: view_id("muster.view", view)? }
        }
        Talk::Standing(from) => RecoveryMessage::StatusReport(StatusReport {
            epoch,
            leaving: from.leaving,
            networks: list("standing.networks", from.networks, network)?.into_iter().collect::<Networks>(),
            units: list("standing.units", from.units, unit)?,
            participants: list("standing.participants", from.participants, participant)?,
            safety: Box::new(safety::node(required("standing.safety", from.safety)?)?),
        }),
        Talk::Definitions(from) => {
            RecoveryMessage::Definitions { epoch, services: list("definitions", from.services, service)? }
        }
        Talk::Orders(from) => RecoveryMessage::Orders(Orders {
            epoch,
            stage: stage(from.stage, from.level)?,
            units: list("orders.units", from.units, order)?,
            node: Box::new(safety::orders(required("orders.node", from.node)?)?),
            reset_failures: list("orders.forget", from.forget, slot)?,
            participants: list("orders.participants", from.participants, |from| Ok((from.id, phase(from.phase)?)))?,
            lost_tickets: service_names("orders.lost_tickets", from.lost_tickets)?,
        }),
        Talk::TicketRequest(from) => RecoveryMessage::TicketRequest { epoch, sent_at: Instant::from_nanos(from.asked) },
        Talk::TicketLeases(from) => RecoveryMessage::TicketLeases {
            epoch,
            sent_at: Instant::from_nanos(from.asked),
            leases: list("ticket_leases", from.leases, lease)?,
        },
    })
}

fn lease_to_pb(lease: &TicketLease) -> pb::TicketLease {
    pb::TicketLease {
        ticket: lease.ticket.to_string(),
        left_millis: millis(lease.left),
        stop_within_millis: millis(lease.stop_within),
        token_epoch: lease.token.map_or(0, |token| token.epoch.0),
        token_counter: lease.token.map_or(0, |token| token.counter),
    }
}

fn lease(from: pb::TicketLease) -> Result<TicketLease, WireError> {
    Ok(TicketLease {
        ticket: service_name("ticket_leases.ticket", &from.ticket)?,
        left: Duration::from_millis(from.left_millis),
        stop_within: Duration::from_millis(from.stop_within_millis),
        token: token(from.token_epoch, from.token_counter),
    })
}

fn token(epoch: u64, counter: u64) -> Option<Token> {
    (epoch > 0).then_some(Token { epoch: Epoch(epoch), counter })
}

/// Converts a service and its version to protobuf.
pub fn service_to_pb(service: &Service) -> pb::VersionedService {
    pb::VersionedService { version: service.version, definition: service.body.to_vec(), revision: service.revision }
}

/// Reads a service.
pub fn service(from: pb::VersionedService) -> Result<Arc<Service>, WireError> {
    let result = definition::decode(from.version, &from.definition);
    let mut service = result.map_err(|error| WireError::Service(error.to_string()))?;
    service.revision = from.revision.max(from.version);
    Ok(Arc::new(service))
}

fn unit_to_pb(unit: &UnitReport) -> pb::UnitReport {
    pb::UnitReport {
        slot: Some(slot_to_pb(&unit.slot)),
        version: unit.version,
        generation: unit.generation,
        level: unit.level,
        state: unit_state_to_pb(unit.state),
        tries: unit.tries,
        token_epoch: unit.token.map_or(0, |token| token.epoch.0),
        token_counter: unit.token.map_or(0, |token| token.counter),
        ticket: unit.ticket.as_ref().map(ToString::to_string),
        why: truncate(&unit.reason),
        late: unit.late,
        kept: unit.in_maintenance,
        unattended: unit.unattended,
        safety: Some(safety::unit_to_pb(unit.safety)),
    }
}

fn unit(from: pb::UnitReport) -> Result<UnitReport, WireError> {
    let state = unit_state(from.state)?;
    Ok(UnitReport {
        slot: slot(required("unit.slot", from.slot)?)?,
        version: from.version,
        generation: from.generation,
        level: from.level,
        state,
        tries: from.tries,
        token: token(from.token_epoch, from.token_counter),
        ticket: from.ticket.map(|name| service_name("unit.ticket", &name)).transpose()?,
        reason: text("unit.why", from.why)?,
        late: from.late,
        in_maintenance: from.kept,
        unattended: from.unattended,
        safety: safety::unit(required("unit.safety", from.safety)?),
    })
}

fn network_to_pb((network, reach): (&Network, &Reach)) -> pb::NetworkReach {
    pb::NetworkReach { network: network.to_string(), reach: reach_to_pb(*reach) }
}

fn network(from: pb::NetworkReach) -> Result<(Network, Reach), WireError> {
    let (field, reach) = ("standing.networks", reach(from.reach)?);
    Ok((Network::new(&from.network).map_err(|source| WireError::Name { field, source })?, reach))
}

fn participant_to_pb(report: &ParticipantReport) -> pb::ParticipantReport {
    pb::ParticipantReport {
        id: report.id,
        name: report.name.to_string(),
        level: report.level,
        requires: report.requires.iter().map(ServiceName::to_string).collect(),
        phase: phase_to_pb(report.phase),
        done: report.done,
        isolated: report.isolated,
    }
}

fn participant(from: pb::ParticipantReport) -> Result<ParticipantReport, WireError> {
    Ok(ParticipantReport {
        id: from.id,
        name: text("participant.name", from.name)?.into(),
        level: from.level,
        requires: service_names("participant.requires", from.requires)?,
        phase: phase(from.phase)?,
        done: from.done,
        isolated: from.isolated,
    })
}

fn orders_to_pb(orders: &Orders) -> pb::Orders {
    let (stage, level) = match orders.stage {
        Stage::Prepare => (pb::Stage::Prepare, 0),
        Stage::Level(level) => (pb::Stage::Level, level),
        Stage::Resume => (pb::Stage::Resume, 0),
        Stage::Recovered => (pb::Stage::Recovered, 0),
    };
    let participant = |(id, phase): &(u64, Phase)| pb::ParticipantOrder { id: *id, phase: phase_to_pb(*phase) };
    pb::Orders {
        stage: stage.into(),
        level,
        units: orders.units.iter().map(order_to_pb).collect(),
        forget: orders.reset_failures.iter().map(slot_to_pb).collect(),
        participants: orders.participants.iter().map(participant).collect(),
        node: Some(safety::orders_to_pb(&orders.node)),
        lost_tickets: orders.lost_tickets.iter().map(ToString::to_string).collect(),
    }
}

fn stage(from: i32, level: u32) -> Result<Stage, WireError> {
    match pb::Stage::try_from(from) {
        Ok(pb::Stage::Prepare) => Ok(Stage::Prepare),
        Ok(pb::Stage::Level) => Ok(Stage::Level(level)),
        Ok(pb::Stage::Resume) => Ok(Stage::Resume),
        Ok(pb::Stage::Recovered) => Ok(Stage::Recovered),
        Ok(pb::Stage::Unspecified) | Err(_) => Err(WireError::Unknown { field: "orders.stage", value: from.into() }),
    }
}

fn order_to_pb(order: &UnitOrder) -> pb::UnitOrder {
    pb::UnitOrder {
        slot: Some(slot_to_pb(&order.slot)),
        level: order.level,
        version: order.version,
        generation: order.generation,
        start: order.start,
        revision: order.revision,
        keep: order.keep,
        failback: order.failback,
        guard: Some(safety::guard_to_pb(order.guard)),
    }
}

fn order(from: pb::UnitOrder) -> Result<UnitOrder, WireError> {
    Ok(UnitOrder {
        slot: slot(required("order.slot", from.slot)?)?,
        level: from.level,
        version: from.version,
        revision: from.revision,
        generation: from.generation,
        start: from.start,
        keep: from.keep,
        failback: from.failback,
        guard: safety::guard(required("order.guard", from.guard)?),
    })
}

#[cfg(test)]
mod tests {
    use std::{sync::Arc, time::Duration};

    use quorate_core::{
        types::{Epoch, Incarnation, Instant, Network, NodeName, Reach, ServiceName, Slot, Token, ViewId},
        wire::{
            Orders, ParticipantReport, Phase, RecoveryMessage, Stage, StatusReport, TicketLease, UnitOrder, UnitReport,
            UnitState,
        },
    };
    use quorate_proto::v1::{self, service::Kind};

    use super::{definition, message, message_to_pb, pb, safety};

    fn slot(index: u32) -> Slot {
        Slot { service: ServiceName::new("web").unwrap(), index }
    }

    fn unit(state: UnitState, token: Option<Token>) -> UnitReport {
        let reason = String::from("exited with 3");
        UnitReport {
            safety: <_>::default(),
            slot: slot(2),
            version: 7,
            generation: 1,
            level: 3,
            state,
            tries: 2,
            token,
            ticket: ServiceName::new("shop").ok(),
            reason,
            late: true,
            in_maintenance: true,
            unattended: true,
        }
    }

    fn messages() -> Vec<RecoveryMessage> {
        let epoch = Epoch(9);
        let view = ViewId { incarnation: Incarnation(8), controller: NodeName::new("n1").unwrap() };
        let states = [
            UnitState::Waiting,
            UnitState::Claiming,
            UnitState::Starting,
            UnitState::Ready,
            UnitState::Backoff,
            UnitState::Stopping,
            UnitState::Frozen,
            UnitState::Failed,
        ];
        let mut units: Vec<UnitReport> = states.into_iter().map(|state| unit(state, None)).collect();
        units.push(unit(UnitState::Ready, Some(Token { epoch, counter: 12 })));
        let participant = |phase| ParticipantReport {
            id: 4,
            name: Arc::from("app"),
            level: 2,
            requires: vec![slot(0).service],
            phase,
            done: true,
            isolated: false,
        };
        let participants = [Phase::Prepare, Phase::Recover, Phase::Resume].map(participant).into();
        let report = v1::Program { command: vec!["/bin/web".into()], ..<_>::default() };
        let service = v1::Service { name: "web".into(), kind: Some(Kind::Program(report)), ..<_>::default() };
        let services = vec![Arc::new(definition::parse(7, &service).unwrap())];
        let (start, keep) = (true, true);
        let order = UnitOrder {
            guard: <_>::default(),
            slot: slot(1),
            level: 3,
            version: 7,
            revision: 8,
            generation: 1,
            start,
            keep,
            failback: true,
        };
        let orders = |stage| {
            RecoveryMessage::Orders(Orders {
                node: <_>::default(),
                epoch,
                stage,
                units: vec![order.clone()],
                reset_failures: vec![slot(0)],
                participants: vec![(4, Phase::Recover)],
                lost_tickets: vec![ServiceName::new("shop").unwrap()],
            })
        };
        let reaches = [("a", Reach::Down), ("b", Reach::Alone), ("c", Reach::Linked)];
        let networks = reaches.into_iter().map(|(name, reach)| (Network::new(name).unwrap(), reach)).collect();
        let (asked, left, stop_within) = (Instant::from_nanos(7), Duration::from_millis(4200), Duration::from_secs(5));
        let leases = vec![TicketLease {
            ticket: ServiceName::new("shop").unwrap(),
            left,
            stop_within,
            token: Some(Token { epoch, counter: 3 }),
        }];
        let (node_id, boot_id) = (vec![1; 16], vec![2; 16]);
        let identity = Some(pb::Identity { name: "n1".into(), node_id, boot_count: 1, boot_id });
        let mut all = vec![
            RecoveryMessage::TicketRequest { epoch, sent_at: asked },
            RecoveryMessage::TicketLeases { epoch, sent_at: asked, leases },
            RecoveryMessage::StatusRequest { epoch, view },
            RecoveryMessage::StatusReport(StatusReport {
                safety: Box::new(safety::node(pb::NodeSafety { identity, ..<_>::default() }).unwrap()),
                epoch,
                leaving: true,
                networks,
                units,
                participants,
            }),
            RecoveryMessage::Definitions { epoch, services },
        ];
        all.extend([Stage::Prepare, Stage::Level(4), Stage::Resume, Stage::Recovered].map(orders));
        all
    }

    #[test]
    fn every_message_survives_the_wire() {
        for sample in messages() {
            assert_eq!(message(message_to_pb(&sample)), Ok(sample));
        }
    }

    #[test]
    fn malformed_message_is_an_error() {
        assert!(message(pb::RecoveryTalk { epoch: 1, talk: None }).is_err());
        let services = vec![pb::VersionedService { version: 1, definition: vec![255], revision: 1 }];
        let definitions = pb::recovery_talk::Talk::Definitions(pb::Definitions { services });
        assert!(message(pb::RecoveryTalk { epoch: 1, talk: Some(definitions) }).is_err());
        assert!(
            message(pb::RecoveryTalk { epoch: 1, talk: Some(pb::recovery_talk::Talk::Standing(<_>::default())) })
                .is_err()
        );
        let orders = pb::recovery_talk::Talk::Orders(pb::Orders { stage: 99, ..<_>::default() });
        assert!(message(pb::RecoveryTalk { epoch: 1, talk: Some(orders) }).is_err());
    }
}
