//! Converts the cluster database and its changes to and from protobuf.

use std::sync::Arc;

use prost::Message;
use quorate_agent_definition as definition;
use quorate_core::{
    database::{
        Applied, Change, ChangeKind, Database, History, Record, RecordKind, Rules,
        catalog::{Catalog, Edit, FinishedInstance, Intent, Scope, TicketOrigin},
    },
    integration::Evictions,
    types::{Duration, Epoch, Features, NodeId, NodeName, ServiceName, Slot, VoterPolicy, WallTime, service::Service},
    values::Outcome,
};
use quorate_proto::store::v1::{
    self as pb, applied::Kind as AppliedKind, catalog_edit::Kind as EditKind, change::Kind, record::Kind as StoredKind,
};

use super::{
    access,
    bounds::{self, WireError, names},
    fencing,
    payload::{evictions, evictions_to_pb},
    primitives::{identity, identity_to_pb, service_name, view, view_id, view_id_to_pb, view_to_pb},
    quorum::{grant, grant_to_pb},
    recovery::{self, service_to_pb},
    roles,
    values::{self, millis},
};

/// Error of reading a record.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RecordError {
    /// The bytes are not a valid message.
    #[error("{0}")]
    Bytes(#[from] prost::DecodeError),
    /// A field is missing or malformed.
    #[error("{0}")]
    Field(#[from] WireError),
    /// Access rules are malformed.
    #[error("access rules: {0}")]
    Access(String),
    /// The record is of a kind that this version does not know.
    #[error("it is of a kind that this version does not know")]
    Kind,
}

/// Encodes a change.
#[must_use]
pub fn change_to_pb(change: &Change) -> Vec<u8> {
    let kind = match &change.kind {
        ChangeKind::Grant { view, primary, views } => {
            let views = views.iter().map(|view| view_to_pb(view)).collect();
            Kind::Grant(pb::Grant { view: Some(view_id_to_pb(view)), holder: Some(identity_to_pb(primary)), views })
        }
        ChangeKind::Access(state) => Kind::Access(access::state_to_pb(state)),
        ChangeKind::Features(features) => Kind::Features(features.0),
        ChangeKind::Policy(policy) => Kind::Policy(policy_to_pb(policy)),
        ChangeKind::VoterGrace(grace) => Kind::VoterGrace(grace_to_pb(*grace)),
        ChangeKind::Evictions(entries) => Kind::Evictions(evictions_to_pb(entries.iter())),
        ChangeKind::Catalog { edits, expected } => Kind::Catalog(pb::CatalogChange {
            expected_revision: *expected,
            edits: edits.iter().map(edit_to_pb).collect(),
        }),
        ChangeKind::Finished { finished, version } => Kind::Finished(finished_to_pb(finished, *version)),
        ChangeKind::Unsupervised { unit, unsupervised: kept, origin } => {
            Kind::Kept(kept_to_pb(unit, *kept, origin.as_ref()))
        }
        ChangeKind::Fencing { epoch, changes } => Kind::Fencing(pb::FenceChanges {
            epoch: epoch.0,
            changes: changes.iter().map(fencing::change_to_pb).collect(),
        }),
        ChangeKind::Attribute { key, attribute } => Kind::Attribute(roles::attribute_to_pb(key, attribute.as_ref())),
        ChangeKind::LongestTtl { ttl, epoch } => {
            Kind::LongestTtl(pb::LongestTtl { millis: millis(*ttl), epoch: epoch.0 })
        }
    };
    pb::Change { unix_millis: change.wall.0, author: None, kind: Some(kind) }.encode_to_vec()
}

/// Reads a change.
///
/// # Errors
/// [`RecordError`] when the change is malformed, or from a later version.
pub fn change(message: pb::Change) -> Result<Change, RecordError> {
    let kind = match message.kind.ok_or(RecordError::Kind)? {
        Kind::Grant(from) => ChangeKind::Grant {
            view: view_id("grant.view", from.view)?,
            primary: identity("grant.holder", from.holder)?,
            views: from.views.into_iter().map(view).collect::<Result<_, _>>()?,
        },
        Kind::Features(bits) => ChangeKind::Features(Features(bits)),
        Kind::Policy(from) => ChangeKind::Policy(policy(from)?),
        Kind::VoterGrace(from) => ChangeKind::VoterGrace(grace(from)),
        Kind::Evictions(from) => ChangeKind::Evictions(evictions(from)?),
        Kind::Catalog(from) => {
            let edits = from.edits.into_iter().map(edit).collect::<Result<_, _>>()?;
            ChangeKind::Catalog { edits, expected: from.expected_revision }
        }
        Kind::Finished(from) => {
            let (finished, version) = finished(from)?;
            ChangeKind::Finished { finished, version }
        }
        Kind::Kept(from) => {
            ChangeKind::Unsupervised { unit: kept_unit(&from)?, unsupervised: from.kept, origin: origin(&from) }
        }
        Kind::Fencing(from) => ChangeKind::Fencing {
            epoch: Epoch(from.epoch),
            changes: from.changes.into_iter().map(fencing::change).collect::<Result<_, _>>()?,
        },
        Kind::Attribute(from) => {
            let (key, attribute) = roles::attribute(from)?;
            ChangeKind::Attribute { key, attribute }
        }
        Kind::LongestTtl(from) => {
            ChangeKind::LongestTtl { ttl: Duration::from_millis(from.millis), epoch: Epoch(from.epoch) }
        }
        Kind::Access(from) => ChangeKind::Access(Arc::new(access::state(from).map_err(RecordError::Access)?)),
        Kind::Restore(_)
        | Kind::Audit(_)
        | Kind::Values(_)
        | Kind::ValuesCleanup(_)
        | Kind::Etcd(_)
        | Kind::StagedValues(_)
        | Kind::Registry(_) => {
            return Err(RecordError::Kind);
        }
    };
    Ok(Change { wall: WallTime(message.unix_millis), kind })
}

/// Encodes the outcome of a change.
#[must_use]
pub fn applied_to_pb(applied: Applied) -> Vec<u8> {
    let kind = match applied {
        Applied::Granted { epoch } => AppliedKind::GrantedEpoch(epoch.0),
        Applied::Outdated(revision) => AppliedKind::Outdated(revision),
        Applied::Done => AppliedKind::Done(true),
        Applied::Stale { revision } => AppliedKind::StaleRevision(revision),
        Applied::Unknown => AppliedKind::Unknown(true),
    };
    pb::Applied { kind: Some(kind) }.encode_to_vec()
}

/// Decodes the outcome of a change.
///
/// # Errors
/// [`RecordError`] when the bytes are not an outcome.
pub fn applied(bytes: &[u8]) -> Result<Applied, RecordError> {
    Ok(match pb::Applied::decode(bytes)?.kind.ok_or(RecordError::Kind)? {
        AppliedKind::GrantedEpoch(epoch) => Applied::Granted { epoch: Epoch(epoch) },
        AppliedKind::Outdated(revision) => Applied::Outdated(revision),
        AppliedKind::Done(_) => Applied::Done,
        AppliedKind::StaleRevision(revision) => Applied::Stale { revision },
        AppliedKind::Unknown(_) => Applied::Unknown,
        AppliedKind::Values(_) | AppliedKind::Etcd(_) => return Err(RecordError::Kind),
    })
}

/// Encodes the outcome of a change of values.
#[must_use]
pub fn values_to_pb(outcome: &Outcome) -> Vec<u8> {
    pb::Applied { kind: Some(AppliedKind::Values(values::outcome_to_pb(outcome))) }.encode_to_vec()
}

/// Converts the whole database to protobuf.
#[must_use]
pub fn database_to_pb(database: &Database) -> pb::Database {
    let Database { grant, epoch, rules, history, refusals, revision } = database;
    let Rules { policy, voter_grace, evictions, least_epoch, longest_ttl, catalog, access, features } = rules;
    pb::Database {
        epoch: epoch.0,
        regime: grant.as_ref().map(grant_to_pb),
        policy: Some(policy_to_pb(policy)),
        voter_grace: Some(grace_to_pb(*voter_grace)),
        evictions: Some(evictions_to_pb(evictions.iter())),
        history: history.iter().map(record_to_pb).collect(),
        refusals: refusals.iter().map(record_to_pb).collect(),
        access: (access.revision > 0).then(|| access::state_to_pb(access)),
        next_record: history.next(),
        revision: *revision,
        least_epoch: least_epoch.0,
        restore: None,
        values_revision: 0,
        values_index: 0,
        registry: None,
        features: features.0,
        longest_ttl_millis: millis(*longest_ttl),
        catalog: Some(catalog_to_pb(catalog)),
    }
}

/// Reads the whole database.
///
/// # Errors
/// [`RecordError`] for the first part that cannot be read.
pub fn database(from: pb::Database) -> Result<Database, RecordError> {
    let records = from.history.into_iter().map(record).collect::<Result<Vec<_>, RecordError>>()?;
    let rules = Rules {
        policy: from.policy.map(policy).transpose()?.unwrap_or_default(),
        voter_grace: from.voter_grace.and_then(grace),
        evictions: Evictions::new(evictions(from.evictions.unwrap_or_default())?),
        access: Arc::new(from.access.map(access::state).transpose().map_err(RecordError::Access)?.unwrap_or_default()),
        features: Features(from.features),
        least_epoch: Epoch(from.least_epoch),
        longest_ttl: Duration::from_millis(from.longest_ttl_millis),
        catalog: Arc::new(catalog(from.catalog.unwrap_or_default())?),
    };
    Ok(Database {
        grant: from.regime.map(grant).transpose()?,
        epoch: Epoch(from.epoch),
        rules,
        history: History::restore(from.next_record, records),
        refusals: History::restore(0, from.refusals.into_iter().map(record).collect::<Result<_, _>>()?),
        revision: from.revision,
    })
}

fn record_to_pb(record: &Record) -> pb::Record {
    let kind = match &record.kind {
        RecordKind::View { id, members, joined: came, departed: went, causes } => StoredKind::View(pb::ViewSummary {
            id: Some(view_id_to_pb(id)),
            members: *members,
            came: came.iter().map(NodeName::to_string).collect(),
            went: went.iter().map(NodeName::to_string).collect(),
            causes: causes.clone(),
        }),
        RecordKind::Granted { view, primary } => {
            StoredKind::Granted(pb::GrantSummary { view: Some(view_id_to_pb(view)), holder: primary.to_string() })
        }
        RecordKind::Policy(policy) => StoredKind::Policy(policy_to_pb(policy)),
        RecordKind::VoterGrace(grace) => StoredKind::VoterGrace(grace_to_pb(*grace)),
        RecordKind::Evicted { name, reason } => {
            StoredKind::Evicted(pb::EvictedNode { name: name.to_string(), reason: reason.clone() })
        }
        RecordKind::Readmitted { name } => StoredKind::Readmitted(name.to_string()),
        RecordKind::Catalog(changes) => StoredKind::Catalog(pb::CatalogSummary { changes: changes.clone() }),
        RecordKind::Restored { made, epoch } => {
            StoredKind::Restored(pb::RestoredBackup { made_unix_millis: made.0, epoch: epoch.0 })
        }
        RecordKind::Action(text) => StoredKind::Audit(pb::AuditText { text: text.clone(), refused: 0 }),
        RecordKind::Refused { text, count } => StoredKind::Audit(pb::AuditText { text: text.clone(), refused: *count }),
        RecordKind::Forced { by } => StoredKind::Forced(by.to_string()),
    };
    pb::Record {
        number: record.number,
        unix_millis: record.time.0,
        epoch: record.epoch.0,
        author: record.author.as_ref().map(access::author_to_pb),
        kind: Some(kind),
    }
}

fn record(from: pb::Record) -> Result<Record, RecordError> {
    let kind = match from.kind.ok_or(RecordError::Kind)? {
        StoredKind::View(from) => RecordKind::View {
            id: view_id("record.view.id", from.id)?,
            members: from.members,
            joined: names("record.view.came", from.came)?,
            departed: names("record.view.went", from.went)?,
            causes: from.causes,
        },
        StoredKind::Granted(from) => RecordKind::Granted {
            view: view_id("record.granted.view", from.view)?,
            primary: bounds::name("record.granted.holder", &from.holder)?,
        },
        StoredKind::Policy(from) => RecordKind::Policy(policy(from)?),
        StoredKind::VoterGrace(from) => RecordKind::VoterGrace(grace(from)),
        StoredKind::Evicted(from) => {
            RecordKind::Evicted { name: bounds::name("record.evicted", &from.name)?, reason: from.reason }
        }
        StoredKind::Readmitted(name) => RecordKind::Readmitted { name: bounds::name("record.readmitted", &name)? },
        StoredKind::Catalog(from) => RecordKind::Catalog(from.changes),
        StoredKind::Restored(from) => {
            RecordKind::Restored { made: WallTime(from.made_unix_millis), epoch: Epoch(from.epoch) }
        }
        StoredKind::Audit(from) => access::audit_record(from),
        StoredKind::Forced(by) => RecordKind::Forced { by: bounds::name("record.forced", &by)? },
    };
    Ok(Record {
        number: from.number,
        time: WallTime(from.unix_millis),
        epoch: Epoch(from.epoch),
        kind,
        author: from.author.map(access::author),
    })
}

fn grace_to_pb(grace: Option<Duration>) -> pb::VoterGrace {
    pb::VoterGrace { millis: grace.map_or(0, millis) }
}

fn grace(from: pb::VoterGrace) -> Option<Duration> {
    (from.millis > 0).then(|| Duration::from_millis(from.millis))
}

fn policy_to_pb(policy: &VoterPolicy) -> pb::Policy {
    match policy {
        VoterPolicy::Auto { most } => pb::Policy { auto_most: *most, pinned: Vec::new() },
        VoterPolicy::Pinned { names } => {
            pb::Policy { auto_most: 0, pinned: names.iter().map(NodeName::to_string).collect() }
        }
    }
}

fn policy(from: pb::Policy) -> Result<VoterPolicy, WireError> {
    if from.auto_most > 0 {
        return Ok(VoterPolicy::Auto { most: from.auto_most });
    }
    Ok(VoterPolicy::Pinned { names: names("policy.pinned", from.pinned)?.into_iter().collect() })
}

/// Converts a change of the catalog to protobuf.
#[must_use]
pub fn edit_to_pb(edit: &Edit) -> pb::CatalogEdit {
    let kind = match edit {
        Edit::Put(service) => EditKind::Put(service.body.to_vec()),
        Edit::UpdateInPlace(service) => EditKind::Refine(service.body.to_vec()),
        Edit::KeepPrevious(service) => EditKind::Retain(service_to_pb(service)),
        Edit::Revert(service) => EditKind::Revert(service_to_pb(service)),
        Edit::Fencing(config) => EditKind::Fencing(fencing::config_to_pb(config)),
        Edit::Remove(name) => EditKind::Remove(name.to_string()),
        Edit::SetIntent(name, intent) => EditKind::Intend(intent_to_pb(name, intent.as_ref())),
        Edit::Drain(node, Some(reason)) => EditKind::Drain(drained_to_pb(node, reason)),
        Edit::Drain(node, None) => EditKind::Undrain(node.to_string()),
        Edit::Maintain(scope, Some(reason)) => EditKind::Maintain(maintenance_to_pb(scope, reason)),
        Edit::Maintain(scope, None) => EditKind::EndMaintenance(maintenance_to_pb(scope, "")),
        Edit::ConfirmStopped(node) => EditKind::Confirm(node.to_string()),
    };
    pb::CatalogEdit { kind: Some(kind) }
}

/// Reads a change of the catalog.
///
/// # Errors
/// [`RecordError`] when it cannot be read.
pub fn edit(from: pb::CatalogEdit) -> Result<Edit, RecordError> {
    Ok(match from.kind.ok_or(RecordError::Kind)? {
        EditKind::Put(bytes) => Edit::Put(edited_service(&bytes)?),
        EditKind::Refine(bytes) => Edit::UpdateInPlace(edited_service(&bytes)?),
        EditKind::Retain(from) => Edit::KeepPrevious(recovery::service(from)?),
        EditKind::Revert(from) => Edit::Revert(recovery::service(from)?),
        EditKind::Fencing(from) => Edit::Fencing(fencing::config(from)?),
        EditKind::Remove(name) => Edit::Remove(service_name("edit.remove", &name)?),
        EditKind::Intend(from) => {
            let (name, intent) = intent(from)?;
            Edit::SetIntent(name, intent)
        }
        EditKind::Drain(from) => Edit::Drain(bounds::name("edit.drain", &from.name)?, Some(from.reason)),
        EditKind::Undrain(name) => Edit::Drain(bounds::name("edit.undrain", &name)?, None),
        EditKind::Maintain(from) => Edit::Maintain(scope(&from)?, Some(from.reason)),
        EditKind::EndMaintenance(from) => Edit::Maintain(scope(&from)?, None),
        EditKind::Confirm(name) => Edit::ConfirmStopped(bounds::name("edit.confirm", &name)?),
    })
}

fn edited_service(bytes: &[u8]) -> Result<Arc<Service>, WireError> {
    definition::decode(0, bytes).map(Arc::new).map_err(|error| WireError::Service(error.to_string()))
}

fn finished_to_pb((slot, node): &FinishedInstance, version: u64) -> pb::FinishedTask {
    let node = node.as_ref().map(NodeName::to_string).unwrap_or_default();
    pb::FinishedTask { service: slot.service.to_string(), index: slot.index, node, version }
}

fn finished(from: pb::FinishedTask) -> Result<(FinishedInstance, u64), WireError> {
    let slot = Slot { service: service_name("finished.service", &from.service)?, index: from.index };
    let node = if from.node.is_empty() { None } else { Some(bounds::name("finished.node", &from.node)?) };
    Ok(((slot, node), from.version))
}

fn kept_to_pb((slot, node): &(Slot, NodeName), kept: bool, origin: Option<&TicketOrigin>) -> pb::KeptInstance {
    let (site_id, revision) = origin.map(|entry| (entry.site_id.0.to_vec(), entry.revision)).unwrap_or_default();
    let (service, node) = (slot.service.to_string(), node.to_string());
    pb::KeptInstance { service, index: slot.index, node, kept, site_id, revision }
}

fn kept_unit(from: &pb::KeptInstance) -> Result<(Slot, NodeName), WireError> {
    let slot = Slot { service: service_name("kept.service", &from.service)?, index: from.index };
    Ok((slot, bounds::name("kept.node", &from.node)?))
}

fn origin(from: &pb::KeptInstance) -> Option<TicketOrigin> {
    Some(TicketOrigin { site_id: NodeId(from.site_id[..].try_into().ok()?), revision: from.revision })
}

fn drained_to_pb(node: &NodeName, reason: &str) -> pb::DrainedNode {
    pb::DrainedNode { name: node.to_string(), reason: reason.to_owned() }
}

fn maintenance_to_pb(scope: &Scope, reason: &str) -> pb::Maintenance {
    let (node, service) = scope.names();
    pb::Maintenance { node, service, reason: reason.to_owned() }
}

fn scope(from: &pb::Maintenance) -> Result<Scope, WireError> {
    Ok(match (from.node.as_str(), from.service.as_str()) {
        ("", "") => Scope::Cluster,
        ("", service) => Scope::Service(service_name("maintenance.service", service)?),
        (node, _) => Scope::Node(bounds::name("maintenance.node", node)?),
    })
}

fn intent_to_pb(name: &ServiceName, intent: Option<&Intent>) -> pb::ServiceIntent {
    pb::ServiceIntent {
        service: name.to_string(),
        stopped: intent == Some(&Intent::Stopped),
        disabled: matches!(intent, Some(Intent::Disabled(_))),
        reason: if let Some(Intent::Disabled(reason)) = intent { reason.clone() } else { String::new() },
    }
}

fn intent(from: pb::ServiceIntent) -> Result<(ServiceName, Option<Intent>), WireError> {
    let name = service_name("intent.service", &from.service)?;
    let intent = match (from.stopped, from.disabled) {
        (_, true) => Some(Intent::Disabled(from.reason)),
        (true, false) => Some(Intent::Stopped),
        (false, false) => None,
    };
    Ok((name, intent))
}

fn catalog_to_pb(catalog: &Catalog) -> pb::Catalog {
    pb::Catalog {
        revision: catalog.revision,
        services: catalog.services.values().map(|service| service_to_pb(service)).collect(),
        intents: catalog.stop_intents.iter().map(|(name, intent)| intent_to_pb(name, Some(intent))).collect(),
        drained: catalog.drained.iter().map(|(node, reason)| drained_to_pb(node, reason)).collect(),
        finished: catalog.finished.iter().map(|(finished, version)| finished_to_pb(finished, *version)).collect(),
        maintained: catalog.in_maintenance.iter().map(|(scope, reason)| maintenance_to_pb(scope, reason)).collect(),
        kept: catalog
            .unsupervised
            .iter()
            .map(|unit| kept_to_pb(unit, true, catalog.ticket_origins.get(unit)))
            .collect(),
        previous: catalog.previous.values().map(|service| service_to_pb(service)).collect(),
        fencing: (catalog.fencing != <_>::default()).then(|| fencing::state_to_pb(&catalog.fencing)),
        attributes: catalog
            .attributes
            .iter()
            .map(|(key, content)| roles::attribute_to_pb(key, Some(content)))
            .collect(),
    }
}

fn catalog(from: pb::Catalog) -> Result<Catalog, WireError> {
    let mut catalog = Catalog { revision: from.revision, ..Catalog::default() };
    let by_name = |from| recovery::service(from).map(|service| (service.name.clone(), service));
    catalog.services = from.services.into_iter().map(by_name).collect::<Result<_, _>>()?;
    catalog.previous = from.previous.into_iter().map(by_name).collect::<Result<_, _>>()?;
    catalog.fencing = fencing::state(from.fencing.unwrap_or_default())?;
    catalog.index_groups();
    let attributes = from.attributes.into_iter().map(roles::attribute).collect::<Result<Vec<_>, _>>()?;
    catalog.attributes = attributes.into_iter().filter_map(|(key, content)| Some((key, content?))).collect();
    for stored_intent in from.intents {
        let (name, intent) = intent(stored_intent)?;
        catalog.stop_intents.extend(intent.map(|intent| (name, intent)));
    }
    for node in from.drained {
        catalog.drained.insert(bounds::name("catalog.drained", &node.name)?, node.reason);
    }
    catalog.finished = from.finished.into_iter().map(finished).collect::<Result<_, _>>()?;
    for entry in from.maintained {
        catalog.in_maintenance.insert(scope(&entry)?, entry.reason);
    }
    for entry in from.kept {
        catalog.set_unsupervised(kept_unit(&entry)?, true, origin(&entry));
    }
    Ok(catalog)
}
