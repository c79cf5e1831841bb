//! Refuses definitions that may do harm in this cluster, unless they accept that risk by name (U10).

use std::collections::BTreeMap;

use quorate_agent_definition::{self as definition, Hazard};
use quorate_core::{
    database::catalog::Catalog,
    types::{
        ServiceName,
        service::{Count, Failover, Replication, Service, WithoutQuorum},
    },
};
use quorate_proto::v1::{self, Risk};

use super::ApiError;

/// Hazards, each with its service.
pub(crate) type Hazards = Vec<(ServiceName, Hazard)>;

/// Refuses the hazards that their services do not accept.
pub(crate) fn check(catalog: &Catalog, hazards: Hazards) -> Result<(), ApiError> {
    let refusal = |(name, (risk, text)): (ServiceName, Hazard)| {
        let service = catalog.services.get(name.without_role())?;
        let word = risk.as_str_name().trim_start_matches("RISK_").to_lowercase().replace('_', "-");
        (!definition::accepts(&definition::message(service), risk))
            .then(|| format!("service {name}: {text}; or add \"{word}\" to its accept_risks"))
    };
    let refusals: Vec<_> = hazards.into_iter().filter_map(refusal).collect();
    if refusals.is_empty() { Ok(()) } else { Err(ApiError::ServiceInvalid(refusals.join("; "))) }
}

/// Returns the hazards of these services, in themselves and through this change of the catalog.
pub(super) fn of_change<'a>(before: &Catalog, after: &Catalog, services: impl Iterator<Item = &'a Service>) -> Hazards {
    let twins = twins(after);
    let of_service = |service: &'a Service| {
        let in_cluster = [
            node_reset(after, service),
            early_failover(after, service),
            missing_ticket(after, service),
            twins.get(&service.name).map(|other| second_name(other)),
        ];
        let through_change = before.services.get(&service.name).into_iter().flat_map(|old| {
            [
                before.ticket_of(old).and_then(|ticket| left_ticket(ticket, after, service)),
                falling_tokens(old, service),
                growth(old, service),
                lost_role(old, service),
                full_restart(before, old, service),
                left_storage(before, old, after, service),
            ]
        });
        let mut all = definition::hazards(&definition::message(service));
        all.extend(in_cluster.into_iter().chain(through_change).flatten());
        all.into_iter().map(|hazard| (service.name.clone(), hazard))
    };
    services.flat_map(of_service).collect()
}

/// Returns the hazard of a frozen instance beside a watchdog.
pub(crate) fn node_reset(catalog: &Catalog, service: &Service) -> Option<Hazard> {
    const TEXT: &str = "a frozen instance has not ended, so each loss of quorum makes the watchdog reset its node: set without_quorum = \"stop\"";
    let has_watchdog = catalog.fencing.config.devices.values().any(|device| device.is_watchdog);
    (has_watchdog && service.without_quorum == WithoutQuorum::Freeze && catalog.requires_fencing(service))
        .then(|| (Risk::NodeReset, TEXT.into()))
}

fn early_failover(catalog: &Catalog, service: &Service) -> Option<Hazard> {
    let first = &catalog.first_member(service).filter(|first| first.failover == Failover::Auto)?.name;
    (service.failover == Failover::Manual && !catalog.requires_fencing(service)).then(|| {
        let text = format!(
            "its manual failover does not hold {first} back, which starts elsewhere while it may still run: give {first} that key too"
        );
        (Risk::RunsTwice, text)
    })
}

fn missing_ticket(catalog: &Catalog, service: &Service) -> Option<Hazard> {
    let ticket = catalog.ticket_of(service).filter(|_| service.ticket.is_none())?;
    let text =
        format!("it may outlast the ticket of its group in a site that is cut off: give it ticket = \"{ticket}\" too");
    Some((Risk::RunsTwice, text))
}

fn left_ticket(ticket: &ServiceName, after: &Catalog, service: &Service) -> Option<Hazard> {
    (after.ticket_of(service) != Some(ticket) && after.is_wanted(&service.name)).then(|| {
        let text = format!(
            "it may start here while another site still runs it under the ticket {ticket}: stop it in all sites first"
        );
        (Risk::RunsTwice, text)
    })
}

/// Returns the hazard of a service that loses its ticket. Its token then lacks the ticket's part (D4).
fn falling_tokens(old: &Service, new: &Service) -> Option<Hazard> {
    let ticket = old.ticket.as_ref().filter(|_| new.ticket.is_none())?;
    Some((Risk::FallingTokens, format!("its fencing tokens fall without the ticket {ticket}: keep the ticket")))
}

/// Returns the hazard of a synchronous role with more instances, whose `min_ready` does not grow by as many.
fn growth(old: &Service, new: &Service) -> Option<Hazard> {
    let size = |service: &Service| match (service.placement.count, service.role()?.as_role()?) {
        (Count::Exactly(count), (_, rules)) if rules.replication == Replication::Synchronous => {
            Some((count, rules.min_ready))
        }
        _ => None,
    };
    let ((old_count, old_min), (count, min_ready)) = size(old).zip(size(new))?;
    let needed = (old_min + count.saturating_sub(old_count)).min(count - 1);
    (count > old_count && min_ready < needed).then(|| {
        let text = format!(
            "with more instances, a failover can promote one that lacks writes: set promoted.min_ready = {needed}"
        );
        (Risk::LostWrites, text)
    })
}

/// Returns the hazard of a database whose copies are no longer compared.
fn lost_role(old: &Service, new: &Service) -> Option<Hazard> {
    const TEXT: &str = "without promoted.score, it may run on a copy that lacks writes: keep that key";
    (old.has_score() && !new.has_score()).then(|| (Risk::LostWrites, TEXT.into()))
}

/// Returns the hazard of a change that ends all instances of a database at once. No new one then catches up with an old one.
fn full_restart(catalog: &Catalog, old: &Service, new: &Service) -> Option<Hazard> {
    const TEXT: &str =
        "all its instances would restart at once, so none could catch up with its primary: stop it first";
    (old.has_score() && old.is_exclusive() != new.is_exclusive() && catalog.is_wanted(&old.name))
        .then(|| (Risk::LostWrites, TEXT.into()))
}

/// Returns, for each database, another service that runs the same one on the same nodes.
fn twins(catalog: &Catalog) -> BTreeMap<&ServiceName, &ServiceName> {
    let mut by_identity = BTreeMap::<_, Vec<_>>::new();
    for service in catalog.definitions().filter(|service| service.has_score()) {
        let (v1::Service { kind, secrets, promoted, .. }, placement) =
            (definition::message(service), &service.placement);
        let program = definition::encode(&v1::Service { kind, secrets, ..<_>::default() });
        let nodes = (&placement.selector, placement.only_preferred.then_some(&placement.preferred));
        by_identity.entry((program, promoted.map(|promoted| promoted.score), nodes)).or_default().push(&service.name);
    }
    let shared = by_identity.values().filter(|names| names.len() > 1);
    shared.flat_map(|names| names.iter().copied().zip(names.iter().copied().cycle().skip(1))).collect()
}

/// Returns the hazard of a database that another service runs too, as after a rename that has left the old name.
fn second_name(other: &ServiceName) -> Hazard {
    (Risk::RunsTwice, format!("{other} runs the same database on the same nodes: to rename it, remove {other} first"))
}

/// Returns the hazard of a service that leaves a group with storage, as when it is applied without the list of the group.
fn left_storage(before: &Catalog, old: &Service, after: &Catalog, service: &Service) -> Option<Hazard> {
    let is_left = |member: &&Service| {
        member.is_storage()
            && after.services.contains_key(&member.name)
            && after.group_chain(service).all(|other| other.name != member.name)
    };
    let storage = &before.group_chain(old).find(is_left)?.name;
    let text = format!(
        "it leaves the group of {storage}, and may then run without that storage: apply it with its list in [groups]"
    );
    Some((Risk::MissingStorage, text))
}
