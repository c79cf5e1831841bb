//! Converts the payloads of links to and from protobuf.

use std::sync::Arc;

use quorate_core::{
    types::{Duration, Features, Incarnation, NodeName, Profile},
    wire::{Eviction, Payload, Proposal, ProposalDiff, Report, Stamp, Unreached},
};
use quorate_proto::peer::v1::{self as pb, payload::Kind};

use super::{
    bounds::{WireError, list, name, names, required, text, truncate},
    coordination,
    primitives::{
        endpoints, endpoints_to_pb, identity, identity_to_pb, loss, loss_to_pb, maybe_view_id, members, members_to_pb,
        nanos, read_view_id, reject, reject_to_pb, view, view_id, view_id_to_pb, view_to_pb,
    },
    quorum, recovery,
};

pub(super) fn encode(payload: &Payload) -> pb::Payload {
    let kind = match payload {
        Payload::Summary { view, stamps, wants_reply: ask } => Kind::Summary(pb::Summary {
            view: view.as_ref().map(view_id_to_pb),
            stamps: stamps.iter().map(stamp_to_pb).collect(),
            ask: *ask,
        }),
        Payload::Reports(reports) => {
            Kind::Reports(pb::Reports { reports: reports.iter().map(|report| report_to_pb(report)).collect() })
        }
        Payload::Views(views) => Kind::Views(pb::Views { views: views.iter().map(|view| view_to_pb(view)).collect() }),
        Payload::Evictions(evictions) => Kind::Evictions(evictions_to_pb(evictions.iter())),
        Payload::Prepare(proposal) => Kind::Prepare(pb::Prepare {
            id: Some(view_id_to_pb(&proposal.id)),
            members: members_to_pb(&proposal.members),
        }),
        Payload::PrepareDiff(diff) => Kind::PrepareDiff(pb::PrepareDiff {
            id: Some(view_id_to_pb(&diff.id)),
            base: Some(view_id_to_pb(&diff.base)),
            added: members_to_pb(&diff.added),
            positions: diff.positions.clone(),
        }),
        Payload::Promise { id, head } => {
            Kind::Promise(pb::Promise { id: Some(view_id_to_pb(id)), head: head.as_ref().map(view_id_to_pb) })
        }
        Payload::Reject { id, reason, promised } => Kind::Reject(pb::Reject {
            id: Some(view_id_to_pb(id)),
            reason: reject_to_pb(*reason),
            promised_incarnation: promised.0,
        }),
        Payload::FetchHistory { id, known } => Kind::FetchHistory(pb::FetchHistory {
            id: Some(view_id_to_pb(id)),
            known: known.iter().map(view_id_to_pb).collect(),
        }),
        Payload::History { id, views, last } => Kind::History(pb::History {
            id: Some(view_id_to_pb(id)),
            views: views.iter().map(|view| view_to_pb(view)).collect(),
            last: *last,
        }),
        Payload::Commit(view) => Kind::Commit(pb::Commit { view: Some(view_to_pb(view)) }),
        Payload::Installed { id } => Kind::Installed(pb::Installed { id: Some(view_id_to_pb(id)) }),
        Payload::Stable { id, install } => {
            Kind::Stable(pb::Stable { id: Some(view_id_to_pb(id)), install_nanos: nanos(*install) })
        }
        Payload::Farewell { id } => Kind::Farewell(pb::Farewell { id: Some(view_id_to_pb(id)) }),
        Payload::Quorum(quorum_message) => Kind::Quorum(quorum::message_to_pb(quorum_message)),
        Payload::Coordination(inner) => Kind::Coordination(coordination::message_to_pb(inner)),
        Payload::Recovery(inner) => Kind::Recovery(recovery::message_to_pb(inner)),
        Payload::Consensus(message) => Kind::Consensus(message.clone()),
        Payload::Request { number, body } => Kind::Request(pb::Request { number: *number, body: body.clone() }),
        Payload::Answer { number, body } => Kind::Answer(pb::Answer { number: *number, body: body.clone() }),
    };
    pb::Payload { kind: Some(kind) }
}

pub(super) fn decode(payload: pb::Payload) -> Result<Payload, WireError> {
    Ok(match required("payload.kind", payload.kind)? {
        Kind::Summary(from) => Payload::Summary {
            view: maybe_view_id("summary.view", from.view)?,
            stamps: list("summary.stamps", from.stamps, stamp)?,
            wants_reply: from.ask,
        },
        Kind::Reports(from) => Payload::Reports(list("reports", from.reports, report)?),
        Kind::Views(from) => Payload::Views(list("views", from.views, view)?),
        Kind::Evictions(from) => Payload::Evictions(evictions(from)?),
        Kind::Prepare(from) => Payload::Prepare(Arc::new(Proposal {
            id: view_id("prepare.id", from.id)?,
            members: members(from.members)?,
        })),
        Kind::PrepareDiff(from) => Payload::PrepareDiff(Arc::new(ProposalDiff {
            id: view_id("prepare_diff.id", from.id)?,
            base: view_id("prepare_diff.base", from.base)?,
            added: members(from.added)?.to_vec(),
            positions: list("prepare_diff.positions", from.positions, Ok)?,
        })),
        Kind::Promise(from) => {
            Payload::Promise { id: view_id("promise.id", from.id)?, head: maybe_view_id("promise.head", from.head)? }
        }
        Kind::Reject(from) => Payload::Reject {
            id: view_id("reject.id", from.id)?,
            reason: reject(from.reason)?,
            promised: Incarnation(from.promised_incarnation),
        },
        Kind::FetchHistory(from) => Payload::FetchHistory {
            id: view_id("fetch_history.id", from.id)?,
            known: list("fetch_history.known", from.known, |from| read_view_id("fetch_history.known", from))?,
        },
        Kind::History(from) => Payload::History {
            id: view_id("history.id", from.id)?,
            views: list("history.views", from.views, view)?,
            last: from.last,
        },
        Kind::Commit(from) => Payload::Commit(view(required("commit.view", from.view)?)?),
        Kind::Installed(from) => Payload::Installed { id: view_id("installed.id", from.id)? },
        Kind::Stable(from) => {
            Payload::Stable { id: view_id("stable.id", from.id)?, install: Duration::from_nanos(from.install_nanos) }
        }
        Kind::Farewell(from) => Payload::Farewell { id: view_id("farewell.id", from.id)? },
        Kind::Quorum(from) => Payload::Quorum(quorum::message(from)?),
        Kind::Coordination(from) => Payload::Coordination(coordination::message(from)?),
        Kind::Recovery(from) => Payload::Recovery(recovery::message(from)?),
        Kind::Consensus(message) => Payload::Consensus(message),
        Kind::Request(from) => Payload::Request { number: from.number, body: from.body },
        Kind::Answer(from) => Payload::Answer { number: from.number, body: from.body },
    })
}

fn stamp_to_pb(stamp: &Stamp) -> pb::Stamp {
    pb::Stamp { origin: stamp.origin.as_str().to_owned(), boot_count: stamp.boot, number: stamp.number }
}

fn stamp(from: pb::Stamp) -> Result<Stamp, WireError> {
    Ok(Stamp { origin: name("stamp.origin", &from.origin)?, boot: from.boot_count, number: from.number })
}

fn report_to_pb(report: &Report) -> pb::Report {
    let unreached = |unreached: &Unreached| pb::Unreached {
        name: unreached.name.to_string(),
        losses: unreached.losses.iter().map(|(network, loss)| loss_to_pb(network.as_ref(), *loss)).collect(),
        held: unreached.is_damped,
        relayed: unreached.relayed,
    };
    pb::Report {
        origin: Some(identity_to_pb(&report.origin)),
        number: report.number,
        view: report.view.as_ref().map(view_id_to_pb),
        unsettled: report.unsettled,
        since_incarnation: report.since.map_or(0, |since| since.0),
        leaving: report.leaving,
        endpoints: endpoints_to_pb(&report.endpoints),
        reached: report.reached.iter().map(|name| name.as_str().to_owned()).collect(),
        unreached: report.unreached.iter().map(unreached).collect(),
        unresponsive: report.unresponsive.iter().map(NodeName::to_string).collect(),
        cluster_uid: quorum::maybe_uid_to_pb(report.cluster),
        suffrage: quorum::suffrage_to_pb(report.suffrage),
        candidacy: quorum::candidacy_to_pb(report.profile.candidacy),
        bootstrap_expect: report.profile.bootstrap_expect,
        labels: quorum::labels_to_pb(&report.profile.labels),
        features: report.profile.features.0,
        seat_ability: quorum::seat_to_pb(report.profile.seat).0,
        seat_identity: quorum::seat_to_pb(report.profile.seat).1,
        etcd_url: report.profile.etcd_url.clone(),
        http_address: report.profile.http_address.clone(),
        api_address: report.profile.api_address.clone(),
        features_used: report.features_used.0,
        disk_fault: report.has_disk_fault,
    }
}

fn report(from: pb::Report) -> Result<Arc<Report>, WireError> {
    Ok(Arc::new(Report {
        origin: identity("report.origin", from.origin)?,
        number: from.number,
        view: maybe_view_id("report.view", from.view)?,
        unsettled: from.unsettled,
        since: (from.since_incarnation > 0).then_some(Incarnation(from.since_incarnation)),
        leaving: from.leaving,
        endpoints: endpoints(from.endpoints)?,
        reached: names("report.reached", from.reached)?,
        unreached: list("report.unreached", from.unreached, |from| {
            let losses = list("unreached.losses", from.losses, |from| loss(&from))?;
            Ok(Unreached {
                name: name("unreached.name", &from.name)?,
                losses,
                is_damped: from.held,
                relayed: from.relayed,
            })
        })?,
        unresponsive: names("report.unresponsive", from.unresponsive)?,
        cluster: quorum::maybe_uid("report.cluster_uid", &from.cluster_uid)?,
        suffrage: quorum::suffrage(from.suffrage)?,
        profile: Arc::new(Profile {
            candidacy: quorum::candidacy(from.candidacy)?,
            bootstrap_expect: from.bootstrap_expect,
            labels: quorum::labels(from.labels)?,
            features: Features(from.features),
            seat: quorum::seat(from.seat_ability, from.seat_identity),
            etcd_url: text("report.etcd_url", from.etcd_url)?,
            http_address: text("report.http_address", from.http_address)?,
            api_address: text("report.api_address", from.api_address)?,
        }),
        features_used: Features(from.features_used),
        has_disk_fault: from.disk_fault,
    }))
}

/// Converts a list of evictions to protobuf.
pub fn evictions_to_pb<'a>(evictions: impl Iterator<Item = &'a Eviction>) -> pb::Evictions {
    pb::Evictions { evictions: evictions.map(eviction_to_pb).collect() }
}

/// Reads and checks a list of evictions.
pub fn evictions(from: pb::Evictions) -> Result<Vec<Eviction>, WireError> {
    list("evictions", from.evictions, eviction)
}

fn eviction_to_pb(eviction: &Eviction) -> pb::Eviction {
    pb::Eviction {
        name: eviction.name.to_string(),
        stamp: eviction.stamp,
        evicted: eviction.evicted,
        reason: truncate(&eviction.reason),
    }
}

fn eviction(from: pb::Eviction) -> Result<Eviction, WireError> {
    Ok(Eviction {
        name: name("eviction.name", &from.name)?,
        stamp: from.stamp,
        evicted: from.evicted,
        reason: text("eviction.reason", from.reason)?,
    })
}
