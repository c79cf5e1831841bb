//! Protobuf conversions for the state of a site in the report of its seat.

use std::time::Duration;

use quorate_core::{
    types::ServiceName,
    wire::{SiteProblem, SiteState, SiteTicket},
};
use quorate_proto::peer::v1 as pb;

use super::{
    bounds::{WireError, list, text, truncate},
    primitives::{nanos, service_name, service_names},
};

pub(super) fn state_to_pb(SiteState { ready, tickets, in_use, failed_stops }: &SiteState) -> pb::SiteState {
    pb::SiteState {
        ready: ready.iter().map(ToString::to_string).collect(),
        tickets: tickets.iter().map(ticket_to_pb).collect(),
        tickets_in_use: in_use.iter().flatten().map(ToString::to_string).collect(),
        has_unknown_process: in_use.is_none(),
        failed_stops: failed_stops.iter().map(|(ticket, service)| (ticket.to_string(), service.to_string())).collect(),
    }
}

pub(super) fn state(from: pb::SiteState) -> Result<SiteState, WireError> {
    let in_use = service_names("site.tickets_in_use", from.tickets_in_use)?;
    let failed_stop = |(ticket, service): (String, String)| {
        Ok((service_name("site.failed_stops", &ticket)?, service_name("site.failed_stops", &service)?))
    };
    let failed_stops = list("site.failed_stops", from.failed_stops.into_iter().collect(), failed_stop)?;
    Ok(SiteState {
        in_use: (!from.has_unknown_process).then(|| in_use.into_iter().collect()),
        failed_stops: failed_stops.into_iter().collect(),
        ready: service_names("site.ready", from.ready)?.into_iter().collect(),
        tickets: list("site.tickets", from.tickets, ticket)?.into_iter().collect(),
    })
}

fn ticket_to_pb(
    (name, SiteTicket { slowest, problem: trouble, requires_fencing, is_disabled }): (&ServiceName, &SiteTicket),
) -> pb::SiteTicket {
    let kind = match trouble {
        None => pb::Trouble::Unspecified,
        Some((SiteProblem::EarlierFailure, _)) => pb::Trouble::EarlierFailure,
        Some((SiteProblem::Failure, _)) => pb::Trouble::Failure,
        Some((SiteProblem::NoNode, _)) => pb::Trouble::NoNode,
    };
    pb::SiteTicket {
        ticket: name.to_string(),
        slowest_service: slowest.0.to_string(),
        loss_timeout_nanos: nanos(slowest.1),
        trouble: kind.into(),
        why: trouble.as_ref().map(|(_, reason)| truncate(reason)).unwrap_or_default(),
        requires_fencing: *requires_fencing,
        is_disabled: *is_disabled,
    }
}

fn ticket(from: pb::SiteTicket) -> Result<(ServiceName, SiteTicket), WireError> {
    let kind = match from.trouble() {
        pb::Trouble::Unspecified => None,
        pb::Trouble::EarlierFailure => Some(SiteProblem::EarlierFailure),
        pb::Trouble::Failure => Some(SiteProblem::Failure),
        pb::Trouble::NoNode => Some(SiteProblem::NoNode),
    };
    let slowest = service_name("site.slowest_service", &from.slowest_service)?;
    let ticket = SiteTicket {
        slowest: (slowest, Duration::from_nanos(from.loss_timeout_nanos)),
        problem: kind.zip(Some(text("site.why", from.why)?)),
        requires_fencing: from.requires_fencing,
        is_disabled: from.is_disabled,
    };
    Ok((service_name("site.ticket", &from.ticket)?, ticket))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn state_survives_the_wire() {
        let name = |text: &str| ServiceName::new(text).unwrap();
        for kind in [None, Some(SiteProblem::EarlierFailure), Some(SiteProblem::Failure), Some(SiteProblem::NoNode)] {
            let trouble = kind.map(|kind| (kind, "db keeps failing".to_owned()));
            let ticket = SiteTicket {
                slowest: (name("db"), Duration::from_secs(2)),
                problem: trouble,
                requires_fencing: kind.is_some(),
                is_disabled: kind.is_none(),
            };
            let site = SiteState {
                ready: [name("copy")].into(),
                tickets: [(name("shop"), ticket)].into(),
                in_use: kind.map(|_| [name("shop")].into()),
                failed_stops: [(name("shop"), name("db"))].into(),
            };
            assert_eq!(state(state_to_pb(&site)), Ok(site));
        }
    }
}
