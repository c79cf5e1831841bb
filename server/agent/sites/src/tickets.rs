//! Connects the [`TicketHolder`] of a seat to the seat's driver and to its site. The holder makes all decisions.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use quorate_agent_definition as definition;
use quorate_agent_runtime::driver::{Handle, Leadership, NodeReader};
use quorate_agent_services::{Record, Rights, SupervisorChannels, SupervisorOrder};
use quorate_core::{
    recovery::{
        ENDING_TICKETS_PREFIX, ProcessEvent, SiteSurvey, TICKET_TOKENS_PREFIX, TICKETS_PREFIX, TicketHolder,
        TicketName, TicketRun,
    },
    types::{Epoch, Instant, NodeName, Path, Secret, SessionId, Slot, Token},
    wire::{Act, Opening, SiteState},
};
use quorate_processes::{Moment, RightToRun};
use tokio::{
    sync::{mpsc, watch},
    time::{MissedTickBehavior, interval, sleep},
};

use super::session::{self, SeatSession};

/// Period in which rights are checked, and the session is renewed.
const TICK_INTERVAL: Duration = Duration::from_millis(250);
/// Minimum time between two surveys triggered by changes in the site.
const SURVEY_PAUSE: Duration = Duration::from_millis(20);
/// Time for which the site keeps the names without a renewal. It covers several changes of the seat in a row (H2).
const SESSION_TTL: Duration = Duration::from_secs(5);
/// Capacity of the queues of orders and facts.
const QUEUE_CAPACITY: usize = 1024;

/// Names with their values.
type Names = BTreeMap<Path, Arc<[u8]>>;

/// The task that runs the tickets of one seat.
pub(super) struct TicketTask {
    holder: TicketHolder,
    site: Handle,
    secret: Secret,
    session: SeatSession,
    work: mpsc::Receiver<SupervisorOrder>,
    rights: watch::Receiver<Rights>,
    facts: mpsc::Sender<ProcessEvent>,
    /// The last survey of the site.
    survey: Option<SiteSurvey>,
    /// The last state that the seat was given.
    state: SiteState,
}

impl TicketTask {
    /// Takes over the tickets of an earlier seat. Returns the task, and its channels for the seat's driver.
    pub(super) async fn open(site: Handle, me: NodeName, cluster: &str, secret: Secret) -> (Self, SupervisorChannels) {
        let (work, orders) = mpsc::channel(QUEUE_CAPACITY);
        let (rights, renewals) = watch::channel(Rights::default());
        let (facts, reports) = mpsc::channel(QUEUE_CAPACITY);
        // The names of the site are unknown until its coordination state is served.
        let _ = site.watch_committed().wait_for(|now| now.is_serving).await;
        let (id, names) = site.inspect(move |node| bound_names(&node, secret)).await.ok().flatten().unzip();
        let (label, group, client) = (format!("tickets of {cluster}").into(), "".into(), "seat".into());
        let opening = Opening { ttl: SESSION_TTL, secret, label, group, client, node: me, member: None };
        let mut tickets = Self {
            holder: TicketHolder::default(),
            session: SeatSession::new(site.clone(), opening, id),
            site,
            secret,
            work: orders,
            rights: renewals,
            facts,
            survey: None,
            state: SiteState::default(),
        };
        let names = names.unwrap_or_default();
        for (prefix, is_ending) in [(TICKETS_PREFIX, false), (ENDING_TICKETS_PREFIX, true)] {
            let values = names.iter().filter(|(path, _)| path.as_str().starts_with(prefix));
            for (slot, run) in values.filter_map(|(_, value)| decode_run(value, &names)) {
                tickets.holder.adopt(now(), slot, run, is_ending);
            }
        }
        tickets.survey_site().await;
        tickets.state = tickets.holder.site_state(now());
        tickets.send_facts();
        (tickets, SupervisorChannels { orders: work, rights, events: reports, ..SupervisorChannels::closed() })
    }

    /// Returns the state of the site for the first report of the seat.
    pub(super) fn site_state(&self) -> SiteState {
        self.state.clone()
    }

    /// Runs until the seat ends. Like the seat, this task pauses while the agent has no right to lead.
    pub(super) async fn run(mut self, seat: Handle, leadership: Leadership) {
        let mut ticks = interval(TICK_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut recovery, mut is_stale) = (self.site.watch_recovery(), true);
        loop {
            let (work, is_tick) = tokio::select! {
                work = self.work.recv() => match work {
                    Some(work) => (Some(work), false),
                    None => return,
                },
                _ = ticks.tick() => (None, true),
                Ok(()) = recovery.changed() => {
                    sleep(SURVEY_PAUSE).await;
                    is_stale = true;
                    (None, false)
                }
            };
            if leadership.grant().await.is_none() {
                return;
            }
            if is_stale || work.is_some() || self.holder.awaits_end() {
                recovery.mark_unchanged();
                is_stale = !self.survey_site().await;
            } else if let Some(survey) = self.survey.clone().filter(|_| !self.holder.is_idle()) {
                self.holder.on_survey(now(), survey);
            }
            if let Some(SupervisorOrder { order, right, .. }) = work {
                self.holder.on_order(now(), order, expiry_of(right));
            }
            self.update_site(is_tick).await;
            self.send_facts();
            let state = self.holder.site_state(now());
            if state != self.state {
                self.state.clone_from(&state);
                seat.report_site(state).await;
            }
        }
    }

    /// Gives the holder a new survey. Returns whether the site had one.
    async fn survey_site(&mut self) -> bool {
        self.survey = self.site.inspect(|node| node.ticket_survey()).await.ok().flatten();
        if let Some(survey) = self.survey.clone() {
            self.holder.on_survey(now(), survey);
        }
        self.survey.is_some()
    }

    /// Gives the site the rights and the names that the holder asks for.
    async fn update_site(&mut self, should_renew: bool) {
        for (slot, run, right) in self.rights.borrow_and_update().iter() {
            self.holder.on_right(slot, *run, expiry_of(*right));
        }
        for ticket in self.holder.check_rights(now()) {
            tracing::warn!(%ticket, "the services of a ticket stop: the cluster above has not renewed it");
        }
        let is_idle = self.holder.is_idle();
        if is_idle && !self.session.is_open() {
            return;
        }
        self.site.hold_tickets(self.holder.rights(now())).await;
        let desired: Vec<_> = self.holder.names().into_iter().filter_map(encode_name).collect();
        let secret = self.secret;
        let Ok(current) = self.site.inspect(move |node| bound_names(&node, secret)).await else { return };
        let (id, mut bound) = current.map_or((None, Names::new()), |(id, names)| (Some(id), names));
        if id.is_some() || is_idle {
            self.session.set_id(id);
        }
        if should_renew && !desired.is_empty() {
            self.session.execute(Act::Renew).await;
        }
        for (path, value) in desired {
            if bound.remove(&path).as_ref() != Some(&value) {
                self.session.execute(Act::Bind { path, value, shared: false, expected: None }).await;
            }
        }
        for path in bound.into_keys() {
            self.session.execute(Act::Unbind { path, expected: None }).await;
        }
    }

    fn send_facts(&mut self) {
        for fact in self.holder.take_events() {
            // The seat reads this queue continuously, unless it has ended.
            let _ = self.facts.try_send(fact);
        }
    }
}

fn now() -> Instant {
    Instant::from_nanos(Moment::now().0)
}

fn expiry_of(right: RightToRun) -> Option<Instant> {
    match right {
        RightToRun::Until(moment) => Some(Instant::from_nanos(moment.0)),
        RightToRun::Forever => None,
    }
}

/// Returns the session of the seat in its site, and its names.
fn bound_names(node: &NodeReader<'_>, secret: Secret) -> Option<(SessionId, Names)> {
    let state = node.state()?;
    let session = session::find_previous(state, secret)?;
    let value = |path: &Path| Some((path.clone(), state.name(path.as_str())?.binding(path, session.id)?.value));
    Some((session.id, session.names.iter().filter_map(value).collect()))
}

/// Returns the path and the value of a name. A seat refuses a record with unknown fields, so the token has its own name.
fn encode_name(name: TicketName<'_>) -> Option<(Path, Arc<[u8]>)> {
    let (path, value) = match name {
        TicketName::Run(path, slot, TicketRun { run, service, generation, level, .. }) => {
            (path, serde_json::to_vec(&Record::new(slot, *run, service.version, *generation, *level, &service.body)))
        }
        TicketName::Token(path, run, token) => (path, serde_json::to_vec(&[run, token.epoch.0, token.counter])),
    };
    Some((path, value.ok()?.into()))
}

fn decode_run(value: &[u8], names: &Names) -> Option<(Slot, TicketRun)> {
    let record: Record = serde_json::from_slice(value).ok()?;
    let (slot, service) = (record.slot()?, definition::decode(record.version, &record.definition()).ok()?);
    let token = Path::new(&format!("{TICKET_TOKENS_PREFIX}{}", slot.service)).ok().and_then(|path| {
        let [run, epoch, counter] = serde_json::from_slice::<[u64; 3]>(names.get(&path)?).ok()?;
        (run == record.run).then_some(Token { epoch: Epoch(epoch), counter })
    });
    let Record { run, generation, level, .. } = record;
    Some((slot, TicketRun { run, service: Arc::new(service), generation, level, token }))
}
