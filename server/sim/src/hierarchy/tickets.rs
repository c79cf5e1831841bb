//! Connects the [`TicketHolder`] of each seat to both worlds, as `server/agent/sites/src/tickets.rs` does.

use std::{collections::BTreeMap, sync::Arc};

use quorate_core::{
    Command, Event, Node,
    coordination::WaitUntil,
    recovery::{ENDING_TICKETS_PREFIX, ProcessOrder, TicketHolder, TicketName, TicketRun},
    types::{Duration, Instant, Path, Secret, SessionId, Slot},
    wire::{Act, Opening, Request},
};

use crate::world::World;

const SECRET: Secret = Secret([0x71; 16]);
const TTL: Duration = Duration::from_secs(5);

/// The holders of all sites.
#[derive(Clone, Debug)]
pub(super) struct Tickets {
    holders: Vec<TicketHolder>,
    /// The runs that were ever bound to a name. The value of a name is an index here.
    runs: Vec<(Slot, TicketRun)>,
    /// Number of the last request; far above the numbers of clients.
    request: u64,
}

impl Tickets {
    pub(super) fn new(sites: usize) -> Self {
        Self { holders: vec![TicketHolder::default(); sites], runs: Vec::new(), request: 1 << 61 }
    }

    /// Gives a new seat a holder, which takes over the names of the last one.
    pub(super) fn open(&mut self, above: &mut World, site: usize, world: &World, machine: usize) {
        above.ticket_orders.iter_mut().for_each(|orders| orders.retain(|(host, _)| *host != site));
        let Some(node) = &world.hosts[machine].node else { return };
        let (mut holder, now) = (TicketHolder::default(), world.hosts[machine].now(world.time));
        for (path, index) in bound_names(node).1 {
            let (slot, run) = self.runs[index].clone();
            holder.adopt(now.at, slot, run, path.as_str().starts_with(ENDING_TICKETS_PREFIX));
        }
        self.holders[site] = holder;
        self.notify_seat(above, site, now.at);
    }

    /// Carries orders, rights and facts between a seat and its site, unless the machine is frozen.
    pub(super) fn step(&mut self, above: &mut World, site: usize, world: &mut World, machine: usize) {
        let (host, seat_host) = (&world.hosts[machine], &above.hosts[site]);
        let (Some(node), Some(seat), None, None) = (&host.node, &seat_host.node, &host.paused, &seat_host.paused)
        else {
            return;
        };
        let (holder, now, seat_now) = (&mut self.holders[site], host.now(world.time), seat_host.now(above.time).at);
        if let Some(survey) = node.ticket_survey(now) {
            holder.on_survey(now.at, survey);
        }
        let orders = above.ticket_orders.iter_mut().flat_map(|orders| orders.extract_if(.., |(host, _)| *host == site));
        for (_, order) in orders {
            let right = matches!(order, ProcessOrder::Launch { .. }).then_some(now.at);
            holder.on_order(now.at, order, right);
        }
        for (slot, run, until) in seat.recovery_layer().rights() {
            holder.on_right(slot, run, until.map(|until| now.at + until.since(seat_now)));
        }
        holder.check_rights(now.at);
        let rights = Command::Tickets(holder.rights(now.at));
        let requests = self.requests(site, node);
        world.handle(machine, Event::Command(rights));
        for request in requests {
            self.request += 1;
            let command = Command::Coordinate { caller_id: self.request, request, wait_for: WaitUntil::Answer };
            world.handle(machine, Event::Command(command));
        }
        self.notify_seat(above, site, now.at);
    }

    /// Returns the requests that give a site the names of its holder.
    fn requests(&mut self, site: usize, node: &Node) -> Vec<Request> {
        let ((session, mut bound), holder) = (bound_names(node), &self.holders[site]);
        let request = |act| Request { session: session.map(|id| (id, SECRET)), id: None, act, permission: None };
        let names = holder.names();
        if session.is_none() {
            let (label, group, client, name) = ("tickets".into(), "".into(), "seat".into(), node.name().clone());
            let opening = Opening { ttl: TTL, secret: SECRET, label, group, client, node: name, member: None };
            return Vec::from_iter((node.is_serving() && !names.is_empty()).then(|| request(Act::Open(opening))));
        }
        let mut acts = Vec::from_iter((!names.is_empty()).then_some(Act::Renew));
        for name in names {
            let TicketName::Run(path, slot, run) = name else { continue };
            if bound.remove(&path).is_none_or(|index| self.runs[index].1 != *run) {
                let value = Arc::from(self.runs.len().to_be_bytes());
                self.runs.push((slot.clone(), run.clone()));
                acts.push(Act::Bind { path, value, shared: false, expected: None });
            }
        }
        acts.extend(bound.into_keys().map(|path| Act::Unbind { path, expected: None }));
        acts.into_iter().map(request).collect()
    }

    fn notify_seat(&mut self, above: &mut World, site: usize, now: Instant) {
        let holder = &mut self.holders[site];
        holder.take_events().into_iter().for_each(|fact| above.handle(site, Event::Process(fact)));
        above.handle(site, Event::Command(Command::Site(holder.site_state(now))));
    }
}

/// Returns the session of the seat in its site, and its names.
fn bound_names(node: &Node) -> (Option<SessionId>, BTreeMap<Path, usize>) {
    let names = node.coordination_state().and_then(|(state, _)| {
        let session = state.sessions().find(|session| session.secret == SECRET)?;
        let index = |path: &Path| {
            let value = state.name(path.as_str())?.binding(path, session.id)?.value;
            Some((path.clone(), usize::from_be_bytes(*value.first_chunk()?)))
        };
        Some((Some(session.id), session.names.iter().filter_map(index).collect()))
    });
    names.unwrap_or_default()
}
