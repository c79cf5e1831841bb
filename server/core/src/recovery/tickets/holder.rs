//! The tickets of one seat. A *ticket* is the right to run a set of services in one site. The *seat*, the site's node
//! in the cluster above, runs each ticket like a process. The holder turns its orders into *names* (entries in the
//! site's coordination layer) and *rights* (deadlines), and the *survey* of the site's services into process events.

use alloc::{collections::BTreeMap, format, string::String, sync::Arc, vec::Vec};

use super::{
    ENDING_TICKETS_PREFIX, SiteSurvey, TICKET_TOKENS_PREFIX, TICKETS_PREFIX, TicketRight, TicketRights, TicketSurvey,
};
use crate::{
    recovery::{ProcessEvent, ProcessEventKind, ProcessOrder},
    types::{Duration, Instant, Path, ServiceName, Slot, Token, service::Service},
    wire::{SiteProblem, SiteState, SiteTicket},
};

/// Time for which a new seat keeps the names of the last seat, until it has a right of its own.
const INHERITED_RIGHT_TIME: Duration = Duration::from_secs(5);
/// Time before the end of its right at which a ticket lapses.
const LAPSE_MARGIN: Duration = Duration::from_millis(500);
/// Length of the lease of a ticket whose right has no end.
const ENDLESS_LEASE: Duration = Duration::from_secs(5);
/// Time for which a service may be without a node before its ticket may leave. It covers the restart of an agent.
const PLACEMENT_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for which the services of a ticket must be ready before their earlier failure is forgotten.
const FAILURE_RESET_TIME: Duration = Duration::from_secs(10);
/// Initial and maximum pause before a ticket returns to a site that it has left after a failure. It doubles each time.
const RETURN_PAUSE: (Duration, Duration) = (Duration::from_secs(60), Duration::from_secs(600));

/// One grant of a ticket to this site. The next seat continues with it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TicketRun {
    /// Number of the run.
    pub run: u64,
    /// The ticket.
    pub service: Arc<Service>,
    /// Number of restarts that operators had requested.
    pub generation: u64,
    /// Level of the ticket.
    pub level: u32,
    /// Fencing token of the ticket; none if an earlier seat has left no name with it.
    pub token: Option<Token>,
}

/// A name that the site must have.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TicketName<'a> {
    /// A name whose value is the run.
    Run(Path, &'a Slot, &'a TicketRun),
    /// A name whose value is the number of a run and its token.
    Token(Path, u64, Token),
}

/// The tickets of one seat.
#[derive(Clone, Debug, Default)]
pub struct TicketHolder {
    tickets: BTreeMap<Slot, Ticket>,
    survey: Option<SiteSurvey>,
    /// The tickets that have left this site after a failure, and have not been ready here since.
    failures: BTreeMap<ServiceName, Failure>,
    events: Vec<ProcessEvent>,
}

#[derive(Clone, Debug)]
struct Ticket {
    run: TicketRun,
    stage: Stage,
    /// The end of the ticket's right; none if the right has no end.
    until: Option<Instant>,
    /// Whether that end is a guess, because an earlier seat has started the run.
    is_inherited: bool,
    /// The last event that was sent to the seat, so that it is not repeated.
    last_event: Option<ProcessEventKind>,
    /// The time since which one of the ticket's services has had no node.
    unplaced_since: Option<Instant>,
    /// The time since which all the ticket's services have been ready.
    ready_since: Option<Instant>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    /// The ticket's right is too short to begin. The cluster above renews the right or takes the ticket back.
    Waiting,
    /// The ticket's services run.
    Held,
    /// The ticket's services stop within their `stop_timeout`.
    Ending,
    /// The ticket's services stop within the rest of its `stop_within`.
    Lapsed,
}

#[derive(Clone, Debug)]
struct Failure {
    reason: String,
    count: u32,
    pause_end: Instant,
    /// The [`TicketSurvey::generation`] that has failed.
    generation: u64,
}

impl Ticket {
    fn new(run: TicketRun, stage: Stage, until: Option<Instant>) -> Self {
        Self { run, stage, until, is_inherited: false, last_event: None, unplaced_since: None, ready_since: None }
    }

    /// Returns the reason why the ticket's services do not work in this site.
    fn trouble(&self, now: Instant, survey: &SiteSurvey) -> Option<(SiteProblem, String)> {
        let services = survey.tickets.get(&self.run.service.name)?;
        let has_waited = self.unplaced_since.is_some_and(|since| now.since(since) >= PLACEMENT_TIMEOUT);
        let obstacle = services.obstacle.clone().filter(|_| has_waited).map(|reason| (SiteProblem::NoNode, reason));
        shutdown_problem(survey).or(services.failure.clone().map(|reason| (SiteProblem::Failure, reason))).or(obstacle)
    }
}

/// Returns the problem of all tickets in a site that shuts down. They move while the site can still report their end.
fn shutdown_problem(survey: &SiteSurvey) -> Option<(SiteProblem, String)> {
    survey.shuts_down.then(|| (SiteProblem::NoNode, String::from("the site shuts down")))
}

impl TicketHolder {
    /// Continues with a run of an earlier seat.
    pub fn adopt(&mut self, now: Instant, slot: Slot, run: TicketRun, is_ending: bool) {
        let TicketRun { run: number, ref service, generation, level, .. } = run;
        let (service, ready) = (service.clone(), !is_ending);
        let kind = ProcessEventKind::Adopted { service, generation, level, ready, in_maintenance: false };
        let ticket =
            Ticket::new(run, if is_ending { Stage::Ending } else { Stage::Held }, Some(now + INHERITED_RIGHT_TIME));
        let ticket = Ticket { is_inherited: true, last_event: ready.then_some(ProcessEventKind::Ready), ..ticket };
        if self.tickets.insert(slot.clone(), ticket).is_none() {
            self.events.push(ProcessEvent { slot, run: number, kind });
        }
    }

    /// Executes an order of the seat. `until` is the end of the right that comes with a launch.
    pub fn on_order(&mut self, now: Instant, order: ProcessOrder, until: Option<Instant>) {
        match order {
            ProcessOrder::Launch { slot, run, service, generation, level, token, .. } => {
                if let Some(reason) = self.survey.as_ref().and_then(|_| self.site_state(now).obstacle(&service)) {
                    return self.events.push(ProcessEvent { slot, run, kind: ProcessEventKind::CannotRun(reason) });
                }
                let run = TicketRun { run, service, generation, level, token };
                self.tickets.insert(slot, Ticket::new(run, Stage::Waiting, until));
            }
            ProcessOrder::Stop { slot, run, .. } => self.stop(now, &slot, run),
            ProcessOrder::Redefine { slot, run, service } => {
                if let Some(ticket) = self.ticket_mut(&slot, run) {
                    ticket.run.service = service;
                }
            }
            ProcessOrder::Keep { slot, run, keep } => {
                self.events.push(ProcessEvent { slot, run, kind: ProcessEventKind::KeepAcknowledged(keep) });
            }
            ProcessOrder::Freeze { .. }
            | ProcessOrder::Thaw { .. }
            | ProcessOrder::Signal { .. }
            | ProcessOrder::Notify { .. }
            | ProcessOrder::Demote { .. }
            | ProcessOrder::CancelNotification { .. }
            | ProcessOrder::Probe { .. }
            | ProcessOrder::StopStray { .. }
            | ProcessOrder::RequireFencing { .. }
            | ProcessOrder::StopTimeout { .. }
            | ProcessOrder::Dependents { .. } => {}
        }
    }

    fn ticket_mut(&mut self, slot: &Slot, run: u64) -> Option<&mut Ticket> {
        self.tickets.get_mut(slot).filter(|ticket| ticket.run.run == run)
    }

    fn stop(&mut self, now: Instant, slot: &Slot, run: u64) {
        let is_up =
            |ticket: &&mut Ticket| ticket.run.run == run && matches!(ticket.stage, Stage::Waiting | Stage::Held);
        let Some(ticket) = self.tickets.get_mut(slot).filter(is_up) else { return };
        ticket.stage = Stage::Ending;
        let services = self.survey.as_ref().and_then(|survey| survey.tickets.get(&slot.service));
        if let Some((reason, generation)) =
            services.and_then(|ticket_survey| Some((ticket_survey.failure.clone()?, ticket_survey.generation)))
        {
            let count = self.failures.get(&slot.service).map_or(0, |failure| failure.count + 1);
            let pause_end = now + RETURN_PAUSE.0.saturating_mul(1 << count.min(8)).min(RETURN_PAUSE.1);
            self.failures.insert(slot.service.clone(), Failure { reason, count, pause_end, generation });
        }
    }

    /// Notes the end of a run's right, as the seat has it now.
    pub fn on_right(&mut self, slot: &Slot, run: u64, until: Option<Instant>) {
        if let Some(ticket) = self.ticket_mut(slot, run) {
            (ticket.until, ticket.is_inherited) = (until, false);
        }
    }

    /// Activates the waiting tickets whose right lasts, and ends those whose right expires. Returns the tickets that
    /// have lapsed.
    pub fn check_rights(&mut self, now: Instant) -> Vec<ServiceName> {
        let mut lapsed = Vec::new();
        for (slot, ticket) in &mut self.tickets {
            match (ticket.stage, ticket.until.is_none_or(|until| until >= now + LAPSE_MARGIN)) {
                (Stage::Waiting, true) => ticket.stage = Stage::Held,
                (Stage::Held | Stage::Ending, false) => {
                    ticket.stage = Stage::Lapsed;
                    lapsed.push(slot.service.clone());
                }
                _ => {}
            }
        }
        lapsed
    }

    /// Handles a new survey of the site, and reports the health and the end of its tickets to the seat.
    pub fn on_survey(&mut self, now: Instant, survey: SiteSurvey) {
        self.failures.retain(|name, failure| {
            survey.tickets.get(name).is_some_and(|services| services.generation == failure.generation)
        });
        for (slot, mut ticket) in core::mem::take(&mut self.tickets) {
            let services = survey.tickets.get(&slot.service);
            let is_unplaced = services.is_some_and(|services| services.obstacle.is_some());
            ticket.unplaced_since = ticket.unplaced_since.or(Some(now)).filter(|_| is_unplaced);
            let is_free = survey.is_free(&slot.service);
            let failed_stop = survey.failed_stops.get(&slot.service).map(|name| format!("{name} has failed to stop"));
            let event = match (ticket.stage, ticket.trouble(now, &survey)) {
                (Stage::Ending, _) if is_free => Some(ProcessEventKind::Exited(String::from("stopped"))),
                (Stage::Lapsed, _) if is_free => Some(ProcessEventKind::RightExpired),
                (Stage::Ending | Stage::Lapsed, _) if failed_stop.is_some() => failed_stop.map(ProcessEventKind::Stuck),
                (Stage::Held, _) if failed_stop.is_some() => failed_stop.map(ProcessEventKind::Degraded),
                // The next primary of the cluster above may not know that the ticket ends, so it must not look ready.
                (Stage::Ending, _) => {
                    Some(ProcessEventKind::Degraded(String::from("its services have not stopped yet")))
                }
                (Stage::Held, Some((_, reason))) => Some(ProcessEventKind::Degraded(reason)),
                (Stage::Held, None)
                    if let Some(reason) = services.and_then(|ticket_survey| ticket_survey.wait_reason.clone()) =>
                {
                    Some(ProcessEventKind::Degraded(reason))
                }
                (Stage::Held, None) if services.is_none_or(|services| services.is_ready) => {
                    Some(ProcessEventKind::Ready)
                }
                _ => None,
            };
            let has_ended = matches!(event, Some(ProcessEventKind::Exited(_) | ProcessEventKind::RightExpired));
            if let Some(kind) = event.filter(|event| ticket.last_event.as_ref() != Some(event)) {
                ticket.last_event = Some(kind.clone());
                self.events.push(ProcessEvent { slot: slot.clone(), run: ticket.run.run, kind });
            }
            // A service without a readiness check is ready for a moment at each start, so failures clear after a delay.
            let is_ready = ticket.stage == Stage::Held && services.is_some_and(|services| services.is_ready);
            ticket.ready_since = ticket.ready_since.or(Some(now)).filter(|_| is_ready);
            if ticket.ready_since.is_some_and(|since| now.since(since) >= FAILURE_RESET_TIME) {
                self.failures.remove(&slot.service);
            }
            if !has_ended {
                self.tickets.insert(slot, ticket);
            }
        }
        self.survey = Some(survey);
    }

    /// Returns the events for the seat since the last call.
    pub fn take_events(&mut self) -> Vec<ProcessEvent> {
        core::mem::take(&mut self.events)
    }

    /// Returns whether the site has no ticket, not even one that is ending.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.tickets.is_empty()
    }

    /// Returns whether processes are to end. Only a survey that is made after this call may show that end.
    #[must_use]
    pub fn awaits_end(&self) -> bool {
        let is_leftover = |name: &ServiceName| self.tickets.keys().all(|slot| slot.service != *name);
        self.tickets.values().any(|ticket| matches!(ticket.stage, Stage::Ending | Stage::Lapsed))
            || self
                .survey
                .as_ref()
                .is_some_and(|survey| survey.has_unknown_process || survey.in_use.iter().any(is_leftover))
    }

    /// Returns the rights for the leases of the site's members. A right that this seat has only inherited does not
    /// count.
    #[must_use]
    pub fn rights(&self, now: Instant) -> TicketRights {
        let right = |ticket: &Ticket| TicketRight {
            until: ticket.until.unwrap_or(now + ENDLESS_LEASE),
            stop_within: ticket.run.service.loss_timeout,
            token: ticket.run.token,
        };
        let own = self.tickets.iter().filter(|(_, ticket)| !ticket.is_inherited && ticket.stage != Stage::Lapsed);
        own.map(|(slot, ticket)| (slot.service.clone(), right(ticket))).collect()
    }

    /// Returns the names that the site must have. The caller binds them in this order, and then unbinds all others.
    #[must_use]
    pub fn names(&self) -> Vec<TicketName<'_>> {
        let mut names = Vec::new();
        for (slot, Ticket { run, stage, .. }) in &self.tickets {
            let path = |prefix: &str| Path::new(&format!("{prefix}{}", slot.service)).ok();
            let prefix = match stage {
                Stage::Held => TICKETS_PREFIX,
                Stage::Ending => ENDING_TICKETS_PREFIX,
                Stage::Waiting | Stage::Lapsed => continue,
            };
            names.extend(
                path(TICKET_TOKENS_PREFIX).zip(run.token).map(|(path, token)| TicketName::Token(path, run.run, token)),
            );
            names.extend(path(prefix).map(|path| TicketName::Run(path, slot, run)));
        }
        names
    }

    /// Returns the state of the site for the placement of tickets. Before the first survey the site suits no ticket.
    #[must_use]
    pub fn site_state(&self, now: Instant) -> SiteState {
        let Some(survey) = &self.survey else { return SiteState::default() };
        let mut state = SiteState {
            ready: survey.ready.clone(),
            tickets: BTreeMap::new(),
            in_use: (!survey.has_unknown_process).then(|| survey.in_use.clone()),
            failed_stops: survey.failed_stops.clone(),
        };
        for (name, services) in &survey.tickets {
            let ticket = self.tickets.get(&Slot { service: name.clone(), index: 0 });
            let failure = self.failures.get(name).map(|Failure { reason, pause_end, .. }| {
                (if now < *pause_end { SiteProblem::Failure } else { SiteProblem::EarlierFailure }, reason.clone())
            });
            let problem = match ticket.filter(|ticket| matches!(ticket.stage, Stage::Waiting | Stage::Held)) {
                Some(ticket) => ticket.trouble(now, survey),
                None => shutdown_problem(survey)
                    .or(services.obstacle.clone().map(|reason| (SiteProblem::NoNode, reason)))
                    .or(failure),
            };
            let TicketSurvey { slowest, requires_fencing, is_disabled, .. } = services.clone();
            state.tickets.insert(name.clone(), SiteTicket { slowest, problem, requires_fencing, is_disabled });
        }
        state
    }
}
