//! Retries and failover of one call over several endpoints. Decides which failures end the call, and which only end the
//! attempt.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Response, Status};
use tracing::Instrument;

use crate::attempt::Attempt;
use crate::clock::BootInstant;
use crate::error::{Cause, Error, Refusal, Tried, TriedList};
use crate::liveness::Liveness;
use crate::observe;
use crate::pool::Pool;
use crate::probe::MAX_SILENCE;
use crate::reason::Reason;
use crate::rotation::Step;
use crate::staleness::{QuorumRequirement, SEARCH_TIMEOUT};
use crate::uncertainty;
use crate::watch::HEALTHY_STREAM_AGE;

/// Whether a call may be carried out more than once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Safety {
    /// The schema says that a retry is safe: the call is tried elsewhere after any lost connection, silence or
    /// `UNAVAILABLE`.
    Idempotent,
    /// The call must reach an agent at most once. It is tried elsewhere only if there was no connection to send it on.
    AtMostOnce,
}

/// The time limits of a call, in total and per endpoint.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    /// The total timeout, for messages, and the time at which it expires.
    pub(crate) deadline: Option<(Duration, Instant)>,
    /// Timeout at one endpoint.
    pub(crate) attempt_timeout: Option<Duration>,
    /// Number of attempts at each endpoint.
    pub(crate) rounds: usize,
    /// Whether to probe the agent while the call waits. The agent must answer probes at once.
    pub(crate) sends_probes: bool,
    /// Whether the call changes nothing, whatever the name of its method says.
    pub(crate) is_read_only: bool,
    /// Whether an attempt that may have taken effect ends the call. Unlike [`Safety::AtMostOnce`], this repeats refused attempts.
    pub(crate) ends_when_uncertain: bool,
}

impl Limits {
    /// No time limits. Probes check that the agent is still alive.
    pub(crate) const NONE: Self = Self {
        deadline: None,
        attempt_timeout: None,
        rounds: usize::MAX,
        sends_probes: true,
        is_read_only: false,
        ends_when_uncertain: false,
    };

    fn is_unlimited(&self) -> bool {
        self.deadline.is_none() && self.rounds == Self::NONE.rounds
    }

    fn remaining(&self) -> Option<Duration> {
        self.deadline.map(|(_, end)| end.saturating_duration_since(Instant::now()))
    }

    /// Returns the total timeout.
    fn total(&self) -> Duration {
        self.deadline.map_or(Duration::MAX, |(total, _)| total)
    }
}

/// The outcome of a call.
pub(crate) struct Outcome<T> {
    pub(crate) result: Result<T, Error>,
    /// The endpoint asked last.
    pub(crate) index: usize,
    /// The reason that an agent gave after an attempt that may have taken effect. `result` may have a different reason.
    pub(crate) retry_refusal: Option<Reason>,
}

/// The state of one call.
struct Call<'a> {
    pool: &'a Pool,
    safety: Safety,
    limits: Limits,
    tried: TriedList,
    /// The first attempt that may have been carried out, and its start.
    first_uncertain: Option<(Tried, BootInstant)>,
    requirement: QuorumRequirement,
}

/// The reason why an attempt has no response.
enum Failure {
    Failed(Cause),
    /// The attempt waited at a stale agent, and this endpoint is current.
    Redirect(usize),
}

/// The metadata of a response from stale data.
const STALE_HEADER: &str = "quorate-stale";
/// Minimum remaining time for another attempt at an endpoint that has refused the call.
const MIN_RETRY_TIME: Duration = Duration::from_millis(300);

impl Pool {
    /// Returns the limits of a call that starts now.
    pub(crate) fn limits(&self, total: Duration) -> Limits {
        let options = self.options();
        let attempt_timeout = Some(options.timeout_per_endpoint(total, self.len()));
        let deadline = Some((total, Instant::now() + total));
        Limits { deadline, attempt_timeout, rounds: options.rounds as usize, sends_probes: false, ..Limits::NONE }
    }

    /// Makes a call, at one endpoint after the other until one answers or the time is up.
    pub(crate) async fn call<T, F, Fut>(&self, safety: Safety, limits: Limits, mut call: F) -> Outcome<T>
    where
        F: FnMut(Attempt) -> Fut,
        Fut: Future<Output = Result<Response<T>, Status>>,
    {
        let requirement = QuorumRequirement::new(self);
        let mut state =
            Call { pool: self, safety, limits, tried: TriedList::default(), first_uncertain: None, requirement };
        let (mut rotation, mut redirect) = (self.rotation(), None);
        loop {
            let step = redirect.take().map_or_else(|| rotation.step(), Step::redirect);
            let index = step.index;
            if !state.wait_for(&step).await {
                return state.out_of_attempts(index);
            }
            let require_quorum = state.requirement.is_required();
            let started = BootInstant::now();
            let age = state.first_uncertain.as_ref().map(|(_, since)| since.elapsed());
            let attempt = Attempt { require_quorum, age, ..self.attempt(index, state.attempt_limit()) };
            let (attempt_start, span) = (Instant::now(), observe::span::<T>(self.name(index)));
            let result = match state.try_once(index, attempt, &mut call).instrument(span.clone()).await {
                Ok(response) => Ok(response),
                Err(Failure::Failed(cause)) => Err(cause),
                Err(Failure::Redirect(current)) => {
                    state.record_if_uncertain(index, &Cause::Silent(attempt_start.elapsed()), started);
                    (redirect, state.requirement) = (Some(current), requirement);
                    continue;
                }
            };
            let observer = self.options().observer.as_ref();
            observe::report_attempt::<T>(
                observer,
                &span,
                self.name(index),
                attempt_start.elapsed(),
                result.as_ref().err(),
            );
            let cause = match result {
                Ok(response) => {
                    self.prefer(index);
                    return Outcome { result: Ok(response), index, retry_refusal: None };
                }
                Err(cause) => cause,
            };
            state.record_if_uncertain(index, &cause, started);
            // A call without a limit restarts its rounds after each long attempt, such as an attempt that a proxy has
            // cut.
            if limits.is_unlimited() && attempt_start.elapsed() >= HEALTHY_STREAM_AGE {
                rotation.reset();
                state.requirement = requirement;
            }
            redirect = Box::pin(state.search_current_agent(index, &cause)).await;
            if redirect.is_some() {
                state.tried.record(self.tried(index, cause));
            } else if let Some(error) = state.record_failure(index, cause) {
                return state.into_failure(index, error);
            }
        }
    }
}

impl Call<'_> {
    /// Waits for the pause before a step. Returns false if the rounds are used up or too little time is left.
    async fn wait_for(&self, step: &Step) -> bool {
        let is_exhausted = step.rounds_done >= self.limits.rounds;
        // An endpoint that has refused is not asked again if too little time is left: a timeout would hide the reason
        // of the refusal.
        let needed = if !step.is_redirect && self.tried.has_refused(self.pool.name(step.index)) {
            MIN_RETRY_TIME
        } else {
            Duration::ZERO
        };
        if is_exhausted || self.limits.remaining().is_some_and(|remaining| remaining <= step.pause + needed) {
            return false;
        }
        if !step.pause.is_zero() {
            sleep(step.pause).await;
        }
        true
    }

    /// Searches for a current agent after a refusal by a stale one, for at most half of the time that is left.
    async fn search_current_agent(&mut self, index: usize, cause: &Cause) -> Option<usize> {
        let limit = self.limits.remaining().map_or(SEARCH_TIMEOUT, |remaining| SEARCH_TIMEOUT.min(remaining / 2));
        self.requirement.on_failure(self.pool, index, cause, limit).await
    }

    fn attempt_limit(&self) -> Option<Duration> {
        let remaining = self.limits.remaining();
        match self.safety {
            Safety::Idempotent => remaining.into_iter().chain(self.limits.attempt_timeout).min(),
            Safety::AtMostOnce => remaining,
        }
    }

    async fn try_once<T, F, Fut>(&self, index: usize, attempt: Attempt, call: &mut F) -> Result<T, Failure>
    where
        F: FnMut(Attempt) -> Fut,
        Fut: Future<Output = Result<Response<T>, Status>>,
    {
        let limit = attempt.limit.unwrap_or(Duration::MAX);
        let generation = attempt.generation;
        let probe_attempt = attempt.clone();
        let silence = tokio::select! {
            biased;
            response = timeout(limit, call(attempt)) => match response {
                Ok(Ok(response)) => {
                    // These two methods report on the agent itself.
                    if !matches!(observe::method::<T>(), "GetQuorum" | "GetAgent") {
                        self.pool.record_staleness(index, response.metadata().contains_key(STALE_HEADER));
                    }
                    return Ok(response.into_inner());
                }
                Ok(Err(status)) => {
                    if status.metadata().contains_key(STALE_HEADER) && status.code() == Code::NotFound {
                        self.pool.record_staleness(index, true);
                    }
                    return Err(Failure::Failed(self.pool.cause(index, generation, &status)));
                }
                Err(_) => limit,
            },
            redirect = self.probe(index, &probe_attempt), if self.limits.sends_probes => match redirect {
                Some(current) => return Err(Failure::Redirect(current)),
                None => MAX_SILENCE,
            },
        };
        self.pool.reset_connection(index, generation);
        Err(Failure::Failed(Cause::Silent(silence)))
    }

    /// Follows the probes of an agent. Returns none if the agent does not answer. Returns a current endpoint if the call has
    /// fallen back to this agent and the agent is still stale.
    async fn probe(&self, index: usize, attempt: &Attempt) -> Option<usize> {
        let mut probes = attempt.follow_probes().await;
        let may_move = self.requirement == QuorumRequirement::Waived;
        loop {
            let is_relevant = |last: &Liveness| *last == Liveness::Silent || may_move && *last == Liveness::Stale;
            if *probes.wait_for(is_relevant).await.ok()? == Liveness::Silent {
                return None;
            }
            let pause = sleep(SEARCH_TIMEOUT);
            if let Some(current) = self.pool.find_current(index, SEARCH_TIMEOUT).await {
                return Some(current);
            }
            pause.await;
        }
    }

    /// Records a failed attempt. Returns the error if it ends the call.
    fn record_failure(&mut self, index: usize, cause: Cause) -> Option<Error> {
        let tried = self.pool.tried(index, cause);
        let is_last = self.limits.ends_when_uncertain && uncertainty::is_uncertain(&tried.cause);
        match (&tried.cause, if is_last { Safety::AtMostOnce } else { self.safety }) {
            (Cause::Refused(refusal), _) if refusal.reason == Some(Reason::Stale) => {}
            (Cause::Refused(refusal), Safety::Idempotent) if is_retryable(refusal) => {}
            (Cause::Refused(refusal), _) => return Some(Error::Refused(refusal.clone())),
            (Cause::Silent(_), Safety::AtMostOnce) => {
                return Some(Error::Deadline { limit: self.limits.total(), tried: vec![tried] });
            }
            (cause, Safety::AtMostOnce) if uncertainty::is_uncertain(cause) => return Some(Error::Lost(tried)),
            _ => {}
        }
        self.tried.record(tried);
        self.tried.exposed_key_refusal(self.pool.len()).map(Error::Refused)
    }

    fn out_of_attempts<T>(mut self, index: usize) -> Outcome<T> {
        let tried = std::mem::take(&mut self.tried);
        let error = match self.limits.deadline {
            Some((limit, _)) if tried.has_timeout() => Error::Deadline { limit, tried: tried.into_vec() },
            _ => Error::Unavailable { tried: tried.into_vec() },
        };
        self.into_failure(index, error)
    }

    fn record_if_uncertain(&mut self, index: usize, cause: &Cause, started: BootInstant) {
        if self.first_uncertain.is_none() && uncertainty::is_uncertain(cause) {
            self.first_uncertain = Some((self.pool.tried(index, cause.clone()), started));
        }
    }

    fn into_failure<T>(self, index: usize, error: Error) -> Outcome<T> {
        let is_read_only = self.limits.is_read_only || uncertainty::is_read_only(observe::method::<T>());
        let (retry_refused, error) = match self.first_uncertain {
            Some((first, _)) if !is_read_only => {
                (error.reason().cloned(), uncertainty::mark_outcome_unknown(error, first))
            }
            _ => (None, error),
        };
        Outcome { result: Err(error), index, retry_refusal: retry_refused }
    }
}

/// Whether a proxy has cut the call, or could not pass it on. Agents give a reason with each error.
fn is_from_proxy(refusal: &Refusal) -> bool {
    use Code::{Cancelled, DeadlineExceeded, Internal, Unavailable, Unknown};
    refusal.reason.is_none() && matches!(refusal.code, Unavailable | Cancelled | Internal | Unknown | DeadlineExceeded)
}

/// Whether another agent, or the same agent a little later, may accept the call.
pub(crate) fn is_retryable(refusal: &Refusal) -> bool {
    refusal.code == Code::Unavailable || is_from_proxy(refusal)
}
