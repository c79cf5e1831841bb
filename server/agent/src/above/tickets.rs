//! Tickets: what the cluster above takes for processes of this node are groups of services of the whole cluster.
//!
//! ```text
//!   seat  --Launch, Stop, rights-->  Desk  --binds _quorate/tickets/NAME-->  the cluster's own recovery starts the group
//!   seat  <--Ready, Gone-----------        <--how its services are---------  and stops it when the name is gone
//! ```
//!
//! The name says where the group is wanted. How long its services may run is a lease, which the seat passes down only from a
//! right of its own. So the group stops in time although this agent hangs, or no agent can have the seat.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use quorate_core::{
    recovery::{ENDING_TICKETS, ProcessFact, ProcessFactKind, ProcessOrder, RecoveryStatus, TICKETS, UnitStatus},
    types::{
        NodeName, Path, Secret, ServiceName, SessionId, Slot,
        service::{LossTimes, Service},
    },
    wire::{Act, Opening, Stage, UnitState},
};
use quorate_processes::{Moment, Right};
use quorate_proto::v1::service::Kind;
use tokio::{
    sync::{mpsc, watch},
    time::{MissedTickBehavior, interval},
};

use super::session::{self, SeatSession};
use crate::{
    definition,
    driver::{Access, Handle, HeldTicket, Reign},
    services::{Record, Rights, Ways, Work},
};

/// How often the groups are looked at, and their session is renewed.
const TICK: Duration = Duration::from_millis(250);
/// How long the cluster keeps the names when nobody renews them. It covers several changes of the seat in a row (H2).
const TTL: Duration = Duration::from_secs(5);
/// For how long the next seat renews the names of the last one, before it has a right of its own.
const INHERITED: Duration = Duration::from_secs(5);
/// How long before the end of its right a group is told to stop.
const MARGIN: Duration = Duration::from_millis(500);
/// Orders and facts that wait.
const QUEUE: usize = 1024;
/// Why a group has ended that was told to.
const STOPPED: &str = "stopped";

/// A group that an earlier seat has left, and why it was to end.
type Left = (Record, Option<ProcessFactKind>);

/// A group that runs here, or is about to end.
struct Group {
    run: u64,
    service: Arc<Service>,
    record: Record,
    /// For how long it may run.
    right: Right,
    /// Whether that is only a guess: an earlier seat has started the group, and this one has no right of its own yet.
    is_inherited: bool,
    /// Whether the cluster has its name.
    is_bound: bool,
    is_ready: bool,
    /// Why it ends, and what the seat is told then.
    ending: Option<ProcessFactKind>,
    /// Whether it may run no longer, so that its services have only their `loss_timeout`.
    has_lapsed: bool,
}

impl Group {
    /// Whether its right lasts beyond the next look.
    fn may_run_on(&self, now: Moment) -> bool {
        match self.right {
            Right::Until(moment) => moment >= now.after(MARGIN),
            Right::Forever => true,
        }
    }

    /// The right that the services of the group get, if this seat has one.
    fn held(&self, now: Moment) -> Option<HeldTicket> {
        let until = match self.right {
            _ if self.is_inherited || self.has_lapsed => return None,
            Right::Until(moment) => moment,
            Right::Forever => now.after(TTL),
        };
        Some(HeldTicket { name: self.service.name.clone(), until, stop_within: self.service.loss_timeout })
    }
}

/// The groups of a cluster, for one seat.
pub(super) struct Desk {
    below: Handle,
    session: SeatSession,
    groups: BTreeMap<Slot, Group>,
    work: mpsc::Receiver<Work>,
    rights: watch::Receiver<Rights>,
    facts: mpsc::Sender<ProcessFact>,
}

/// How a group stands in the cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Standing {
    /// Whether all of it is ready.
    is_ready: bool,
    /// Whether any of it may run.
    is_live: bool,
}

impl Desk {
    /// Takes over what an earlier seat has left, and tells the next one of it.
    pub(super) async fn open(below: Handle, me: NodeName, cluster: &str, secret: Secret) -> (Self, Ways) {
        let (work, waiting) = mpsc::channel(QUEUE);
        let (rights, allowed) = watch::channel(Rights::default());
        let (facts, told) = mpsc::channel(QUEUE);
        let mut committed = below.watch_committed();
        // Before that nobody knows what there is.
        let _ = committed.wait_for(|now| now.served).await;
        let found = below.look(move |access| left(&access, secret)).await.ok().flatten();
        let (known, records) = found.map_or((None, Vec::new()), |(session, records)| (Some(session), records));
        let opening = Opening {
            ttl: TTL,
            secret,
            label: format!("tickets of {cluster}").into(),
            group: "".into(),
            client: "seat".into(),
            node: me,
            member: None,
        };
        let mut desk = Self {
            session: SeatSession::new(below.clone(), opening, known),
            below,
            groups: BTreeMap::new(),
            work: waiting,
            rights: allowed,
            facts,
        };
        for (record, ending) in records {
            desk.adopt(record, ending);
        }
        let epoch = watch::Sender::default();
        (desk, Ways { work, rights, epoch, facts: told, ..Ways::closed() })
    }

    fn adopt(&mut self, record: Record, ending: Option<ProcessFactKind>) {
        let service = definition::stored(record.version, &record.definition()).ok().map(Arc::new);
        let (Some(slot), Some(service)) = (record.slot(), service) else { return };
        if self.groups.contains_key(&slot) {
            return;
        }
        let (run, generation, level) = (record.run, record.generation, record.level);
        let right = Right::Until(Moment::now().after(INHERITED));
        let adopted =
            ProcessFactKind::Adopted { service: service.clone(), generation, level, ready: true, kept: false };
        let is_bound = ending.is_none();
        let group = Group {
            run,
            service,
            record,
            right,
            is_inherited: true,
            is_bound,
            is_ready: true,
            ending,
            has_lapsed: false,
        };
        self.groups.insert(slot.clone(), group);
        self.tell(&slot, run, adopted);
    }

    /// Works until the seat ends. Like the seat, it does nothing while the agent has no right to lead.
    pub(super) async fn run(mut self, reign: Reign) {
        let mut ticks = interval(TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                work = self.work.recv() => match work {
                    Some(work) if reign.grant().await.is_some() => self.take(work).await,
                    _ => return,
                },
                _ = ticks.tick() => match reign.grant().await {
                    Some(_) => self.look().await,
                    None => return,
                },
            }
        }
    }

    async fn take(&mut self, Work { order, right, .. }: Work) {
        match order {
            ProcessOrder::Launch { slot, run, service, generation, level, .. } => {
                if let Some(why) = self.misses(&service).await {
                    return self.tell(&slot, run, ProcessFactKind::Unfit(why));
                }
                let record = Record::new(&slot, run, service.version, generation, level, &service.body);
                let group = Group {
                    run,
                    service,
                    record,
                    right,
                    is_inherited: false,
                    is_bound: false,
                    is_ready: false,
                    ending: None,
                    has_lapsed: false,
                };
                let may_begin = group.may_run_on(Moment::now());
                self.groups.insert(slot.clone(), group);
                self.pass_rights_down().await;
                // Otherwise it waits until the cluster above has renewed the ticket, or takes it back.
                if may_begin {
                    self.take_ticket(&slot).await;
                }
            }
            ProcessOrder::Stop { slot, run, .. } => {
                self.end(&slot, run, ProcessFactKind::Gone(STOPPED.to_owned())).await;
            }
            ProcessOrder::Define { slot, run, service } => {
                if let Some(group) = self.groups.get_mut(&slot).filter(|group| group.run == run) {
                    let Record { generation, level, .. } = group.record;
                    group.record = Record::new(&slot, run, service.version, generation, level, &service.body);
                    group.service = service;
                    if group.ending.is_none() {
                        self.take_ticket(&slot).await;
                    }
                }
            }
            ProcessOrder::Keep { slot, run, keep } => self.tell(&slot, run, ProcessFactKind::Kept(keep)),
            ProcessOrder::Freeze { .. }
            | ProcessOrder::Thaw { .. }
            | ProcessOrder::Signal { .. }
            | ProcessOrder::Probe { .. }
            | ProcessOrder::Clean { .. }
            | ProcessOrder::RequireFencing { .. }
            | ProcessOrder::StopTimeout { .. }
            | ProcessOrder::Dependents { .. } => {}
        }
    }

    /// Why the cluster cannot run a group now, if that is so.
    async fn misses(&self, service: &Service) -> Option<String> {
        let Some(Kind::SiteGroup(group)) = definition::message(service).kind else {
            return Some("a cluster of clusters runs only groups of services".to_owned());
        };
        if let Some(why) = self.misfit(service).await {
            return Some(why);
        }
        let status = self.status().await?;
        let is_ready = |name: &String| {
            let mut units = status.units.iter().filter(|unit| unit.slot.service.as_str() == name.as_str());
            units.any(|unit| unit.report.as_ref().is_some_and(|report| report.state == UnitState::Ready))
        };
        let missing = group.needs.iter().find(|name| !is_ready(name))?;
        Some(format!("{missing} is not ready in this cluster"))
    }

    /// Why the services under a ticket do not suit it: there is none, or one may run on for longer than the ticket allows
    /// after the site is cut off. The next site does not wait for that.
    async fn misfit(&self, ticket: &Service) -> Option<String> {
        let (name, allowed) = (ticket.name.clone(), ticket.loss_timeout);
        let found = self.below.look(move |access| {
            let services = access.recovery().catalog().services.values();
            let slowest = services.filter(|service| service.ticket.as_ref() == Some(&name));
            slowest.max_by_key(|service| service.loss_timeout).cloned()
        });
        let Some(slowest) = found.await.ok()? else { return Some("no service there has this ticket".to_owned()) };
        let (service, needed) = (&slowest.name, slowest.loss_timeout);
        (needed > allowed).then(|| {
            format!("{service} may need {needed:?} to stop (`loss_timeout`), but its ticket allows {allowed:?} (`stop_within`)")
        })
    }

    async fn status(&self) -> Option<RecoveryStatus> {
        self.below.look(|access| access.recovery().status(access.now().at)).await.ok().flatten()
    }

    /// A group is to end: the cluster stops it as soon as its name is gone. While it is an ending ticket, that may take
    /// as long as its services need.
    async fn end(&mut self, slot: &Slot, run: u64, then: ProcessFactKind) {
        let Some(group) = self.groups.get_mut(slot).filter(|group| group.run == run) else { return };
        group.has_lapsed |= matches!(then, ProcessFactKind::Lapsed);
        group.ending.get_or_insert(then);
        if group.has_lapsed {
            self.unbind(ENDING_TICKETS, slot).await;
        } else {
            self.bind(ENDING_TICKETS, slot).await;
        }
        self.unbind(TICKETS, slot).await;
    }

    /// Renews what may run on, ends what may not, and tells how the groups stand.
    async fn look(&mut self) {
        if self.groups.is_empty() {
            return;
        }
        let now = Moment::now();
        for (slot, run, right) in self.rights.borrow_and_update().iter() {
            if let Some(group) = self.groups.get_mut(slot).filter(|group| group.run == *run) {
                (group.right, group.is_inherited) = (*right, false);
            }
        }
        self.pass_rights_down().await;
        let runs = |group: &Group| !group.has_lapsed && (group.is_bound || group.ending.is_some());
        let over = self.groups.iter().filter(|(_, group)| runs(group) && !group.may_run_on(now));
        let over: Vec<_> = over.map(|(slot, group)| (slot.clone(), group.run)).collect();
        for (slot, run) in over {
            tracing::warn!(ticket = %slot.service, "the services of a ticket stop: the cluster above has not renewed it");
            self.end(&slot, run, ProcessFactKind::Lapsed).await;
        }
        if self.groups.values().any(|group| !group.has_lapsed) {
            self.ask(Act::Renew).await;
        }
        let waits = |group: &Group| group.ending.is_none() && !group.is_bound && group.may_run_on(now);
        let unbound = self.groups.iter().filter(|(_, group)| waits(group));
        for slot in unbound.map(|(slot, _)| slot.clone()).collect::<Vec<_>>() {
            self.take_ticket(&slot).await;
        }
        let slots: Vec<Slot> = self.groups.keys().cloned().collect();
        let looked = self.below.look(move |access| {
            let status = access.recovery().status(access.now().at)?;
            let of = |slot: Slot| Some((standing(&access, &status, &slot.service)?, slot));
            Some(slots.into_iter().filter_map(of).collect::<Vec<_>>())
        });
        for (standing, slot) in looked.await.ok().flatten().unwrap_or_default() {
            self.follow(&slot, standing).await;
        }
    }

    async fn pass_rights_down(&self) {
        let now = Moment::now();
        self.below.hold_tickets(self.groups.values().filter_map(|group| group.held(now)).collect()).await;
    }

    async fn follow(&mut self, slot: &Slot, standing: Standing) {
        let Some(group) = self.groups.get_mut(slot) else { return };
        let run = group.run;
        match (standing, group.ending.clone()) {
            (Standing { is_live: false, .. }, Some(then)) => {
                self.groups.remove(slot);
                self.pass_rights_down().await;
                self.unbind(ENDING_TICKETS, slot).await;
                self.tell(slot, run, then);
            }
            (Standing { is_ready: true, .. }, None) if !group.is_ready => {
                group.is_ready = true;
                self.tell(slot, run, ProcessFactKind::Ready);
            }
            _ => {}
        }
    }

    async fn unbind(&mut self, prefix: &str, slot: &Slot) {
        if let Some(path) = path(prefix, slot) {
            self.ask(Act::Unbind { path, expected: None }).await;
        }
    }

    /// Takes the name of a ticket, under which the cluster runs the group.
    async fn take_ticket(&mut self, slot: &Slot) {
        let is_bound = self.bind(TICKETS, slot).await;
        self.groups.entry(slot.clone()).and_modify(|group| group.is_bound = is_bound);
    }

    /// Binds a name to what the next seat needs to know of a group.
    async fn bind(&mut self, prefix: &str, slot: &Slot) -> bool {
        let value = self.groups.get(slot).and_then(|group| serde_json::to_vec(&group.record).ok());
        let (Some(path), Some(value)) = (path(prefix, slot), value) else { return false };
        self.ask(Act::Bind { path, value: value.into(), shared: false, expected: None }).await
    }

    /// Asks the cluster for something; whether it was done.
    async fn ask(&mut self, act: Act) -> bool {
        let done = self.session.ask(act).await;
        if !self.session.is_open() {
            self.groups.values_mut().for_each(|group| group.is_bound = false);
        }
        done
    }

    fn tell(&self, slot: &Slot, run: u64, kind: ProcessFactKind) {
        // The seat takes them all the time, or has ended.
        let _ = self.facts.try_send(ProcessFact { slot: slot.clone(), run, kind });
    }
}

fn path(prefix: &str, slot: &Slot) -> Option<Path> {
    Path::new(&format!("{prefix}{}", slot.service)).ok()
}

/// The session of an earlier seat, and the groups that it ran or was about to end.
fn left(access: &Access<'_>, secret: Secret) -> Option<(SessionId, Vec<Left>)> {
    let state = access.state()?;
    let session = session::left(state, secret)?;
    let value = |path: &Path| Some(state.name(path.as_str())?.binding(path, session.id)?.value);
    let records = |prefix: &'static str| {
        let names = session.names.iter().filter(move |path| path.as_str().starts_with(prefix));
        names.filter_map(value).filter_map(|value| serde_json::from_slice::<Record>(&value).ok())
    };
    let ending = || ProcessFactKind::Gone(STOPPED.to_owned());
    let held = records(TICKETS).map(|record| (record, None));
    Some((session.id, held.chain(records(ENDING_TICKETS).map(|record| (record, Some(ending())))).collect()))
}

fn units_of<'a>(status: &'a RecoveryStatus, service: &'a Service) -> impl Iterator<Item = &'a UnitStatus> {
    status.units.iter().filter(|unit| unit.slot.service == service.name)
}

/// How the services under a ticket stand; none while the cluster itself does not know.
fn standing(access: &Access<'_>, status: &RecoveryStatus, ticket: &ServiceName) -> Option<Standing> {
    // Before that not all members have said what they run.
    let state = access.state().filter(|_| status.stage != Stage::Prepare)?;
    let catalog = access.recovery().catalog();
    let group = || catalog.services.values().filter(|service| service.ticket.as_ref() == Some(ticket));
    let is_live = |service: &Arc<Service>| {
        // A node that is lost may run an instance for a while. The name of a single one is reserved for that time.
        let names = format!("_quorate/services/{}/", service.name);
        let held = state.names_from(&names).take_while(|(path, _)| path.as_str().starts_with(&names)).next().is_some();
        let may_be_elsewhere = !service.is_exclusive() && status.since < LossTimes::LOCAL.ttl;
        held || may_be_elsewhere
            || catalog.fencing.duties.keys().any(|slot| slot.service == service.name)
            || units_of(status, service).any(|unit| unit.report.as_ref().is_some_and(|report| report.state.is_live()))
    };
    let is_ready = |service: &Arc<Service>| {
        let wanted = units_of(status, service).filter(|unit| unit.wanted);
        let (mut count, mut ready) = (0, 0);
        for unit in wanted {
            count += 1;
            let is_ready = unit.report.as_ref().is_some_and(|report| report.state == UnitState::Ready);
            ready += usize::from(is_ready || catalog.is_finished(&unit.slot, &unit.node));
        }
        count > 0 && count == ready || !catalog.is_wanted(&service.name)
    };
    Some(Standing { is_ready: group().all(is_ready), is_live: group().any(is_live) })
}
