//! The machines of a job take turns under a lock, so that no run starts beside another.
//!
//! The first machine of a period writes the *claim*, `once/NAME`, together with the *marker*, `once/NAME/.pending`. All machines that
//! see the marker queue for the lock of the same path. The holder runs the job if the marker is still that of its period, and
//! deletes the marker after a success. A failure needs no write, so the death of a machine is handled like any other.
//!
//! Without `--retry`, the holder adds its name to the marker before it starts the command, and starts none if a name is there.

use std::ops::RangeInclusive;
use std::pin::pin;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quorate::{Cause, Client, Error, Reason, new_period, retry_at_limit, v1};
use tokio::time::{Instant, timeout};

use super::MARKER_SUFFIX;
use super::record::{LIMIT_TIMEOUT, RETRY_INTERVAL, apply_change};
use crate::args::values::OnceArgs;
use crate::commands::held_session::{HeldSession, with_session};
use crate::commands::retry::retry_while;
use crate::edits::{changed_at, delete, put};
use crate::failure::Failure;
use crate::fences;
use crate::formatting::{escape, system_time};
use crate::signals::Signals;

/// Environment variable that passes the job's name to the command.
const JOB_NAME_VARIABLE: &str = "QUORATE_ONCE";
/// Prefix of a marker's content. The claim of a job named `NAME/.pending` has the same path, but lacks this prefix.
const MARKER_PREFIX: &str = "due since ";
/// Separates the period in a marker's content from the machine that has started the job.
const STARTED_BY: &str = "; started by ";
/// Time for which a machine still tries to record its success after a signal.
const RECORD_GRACE: Duration = Duration::from_secs(2);
/// Time for which a waiting machine tries to get a new session.
const MAX_OUTAGE: Duration = Duration::from_secs(60);
/// Times to live that every agent accepts for a session.
const SESSION_TTL_RANGE: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_secs(3600);

/// This machine as a candidate for running a job.
struct Candidate<'a> {
    client: &'a Client,
    args: &'a OnceArgs,
    owner: &'a str,
    claim_path: &'a str,
    marker_path: String,
}

/// The values of a period in which the job has not succeeded yet.
struct PendingPeriod {
    claim: v1::Value,
    marker_revision: u64,
    /// The first part of the marker's content, which distinguishes the markers of two periods.
    id: String,
    /// The machine that has started the job without `--retry`.
    starter: Option<String>,
}

/// What the holder of the lock has to do.
enum Turn {
    /// Run the job. The marker has this revision.
    Run(u64),
    /// Nothing: the marker of the period is gone.
    Over,
    /// Report the failed run of this machine.
    Failed(String),
}

/// Returns whether this machine ran the job.
pub async fn run(client: &Client, args: &OnceArgs, claim_path: &str, owner: &str) -> Result<bool, Failure> {
    let candidate = Candidate { client, args, owner, claim_path, marker_path: format!("{claim_path}{MARKER_SUFFIX}") };
    // An account that may not read must fail before it claims the period.
    let marker = match candidate.read(&candidate.marker_path).await {
        Err(error) if was_response_lost(&error) => {
            retry_during_outage(async || candidate.read(&candidate.marker_path).await).await
        }
        marker => marker,
    };
    if marker?.is_some_and(|marker| !marker.value.starts_with(MARKER_PREFIX.as_bytes())) {
        let path = escape(&candidate.marker_path);
        return Err(Failure::Usage(format!(
            "this job needs the value '{path}', which another job uses: rename one of them"
        )));
    }
    // Session options that the agent may refuse must also fail before the claim.
    if args.session.tied || args.session.label.is_some() || !SESSION_TTL_RANGE.contains(&args.session.ttl) {
        match with_session(client.clone(), &args.session, "", None, async |_| Ok(())).await {
            Err(Failure::Call(error)) if is_outage(&error) || error.reason() == Some(&Reason::LimitReached) => {}
            probe => probe?,
        }
    }
    let id = format!("{MARKER_PREFIX}{}", humantime::format_rfc3339_nanos(SystemTime::now()));
    let edits = vec![put(claim_path, owner), put(&candidate.marker_path, id)];
    apply_change(client, new_period(claim_path, args.every), edits).await?;
    let Some(period) = retry_during_outage(async || candidate.pending_period().await).await? else { return Ok(false) };
    // A machine that loses its session in the queue joins the queue again. Once the command has started, no failure is
    // a `Failure::Call`.
    let mut last_session_at = Instant::now();
    loop {
        let mut had_session = false;
        let attempt = async |held: &mut HeldSession| {
            let result = candidate.run_under_lock(held, &period).await;
            (had_session, last_session_at) = (true, Instant::now());
            result
        };
        match with_session(client.clone(), &args.session, "", None, attempt).await {
            Err(Failure::Call(error))
                if (is_outage(&error) || !had_session && error.reason() == Some(&Reason::LimitReached))
                    && last_session_at.elapsed() < MAX_OUTAGE => {}
            result => return result,
        }
        let mut signals = Signals::install()?;
        if let Ok(signal) = timeout(RETRY_INTERVAL, signals.next()).await {
            return Err(Failure::Interrupted(signal));
        }
    }
}

/// Repeats a read during an outage.
async fn retry_during_outage<T>(read: impl AsyncFn() -> Result<T, Error>) -> Result<T, Error> {
    let deadline = Instant::now() + MAX_OUTAGE;
    retry_while(RETRY_INTERVAL, |error| is_no_response(error) && Instant::now() < deadline, read).await
}

/// Whether an attempt reached an agent, but got no response. Only then is the first read retried, so a wrong endpoint
/// fails at once.
fn was_response_lost(error: &Error) -> bool {
    let (Error::Unavailable { tried } | Error::Deadline { tried, .. }) = error else { return false };
    tried.iter().any(|attempt| matches!(attempt.cause, Cause::Lost(_) | Cause::Silent(_) | Cause::Ended))
}

fn is_outage(error: &Error) -> bool {
    is_no_response(error) || matches!(error.reason(), Some(Reason::SessionLost | Reason::SessionEnded))
}

/// Whether a call has no definite result, as when the leader dies: no agent, a timeout, or an unknown outcome.
fn is_no_response(error: &Error) -> bool {
    matches!(error, Error::Unavailable { .. } | Error::Deadline { .. })
        || error.reason() == Some(&Reason::OutcomeUnknown)
}

impl Candidate<'_> {
    async fn run_under_lock(&self, held: &mut HeldSession, period: &PendingPeriod) -> Result<bool, Failure> {
        let (subject, session) = (format!("job '{}'", escape(&self.args.name)), held.session.clone());
        let lock = v1::LockClaim {
            path: self.marker_path.clone(),
            mode: v1::NameMode::Exclusive.into(),
            value: self.owner.into(),
            ..<_>::default()
        };
        let acquire = async {
            let grant = retry_at_limit(LIMIT_TIMEOUT, || session.acquire(lock.clone())).await?;
            let can_retry = |error: &Error| is_no_response(error) && session.is_live();
            Ok((grant, retry_while(RETRY_INTERVAL, can_retry, async || self.begin(&period.id).await).await?))
        };
        let wait_reason = async { Some("another machine runs it".to_owned()) };
        let (grant, turn) = held.wait_for(&subject, wait_reason, acquire).await?;
        let revision = match turn {
            Turn::Run(revision) => revision,
            Turn::Over => return self.check_outcome(&subject, period).await.map(|()| false),
            Turn::Failed(starter) => {
                return Err(Failure::JobFailed(format!(
                    "{subject} was started in this period by {}, and has reported no success; if it is safe to repeat, add --retry",
                    escape(&starter)
                )));
            }
        };
        let fence =
            fences::held_variable_with(self.client, &self.marker_path, grant.token.as_ref(), grant.header.as_ref())
                .await;
        if !session.is_live() {
            return Err(Failure::Lost(format!("{subject} was lost before its command was started")));
        }
        let exit = held.hold(&subject, &self.args.command, &[(JOB_NAME_VARIABLE, self.args.name.clone()), fence]).await;
        // Many programs exit with 0 when a signal asks them to stop.
        if let Some(failure) = exit.err().or(held.interruption.map(Failure::Interrupted)) {
            return Err(failure);
        }
        // Deleting the marker needs no session. This machine must try for longer than the others wait.
        let deadline = Instant::now() + session.ttl() + 2 * MAX_OUTAGE;
        let finish = async || self.finish(revision, &period.id).await;
        let wait_reason = async { Some("its success is not recorded yet".to_owned()) };
        let can_retry = |error: &Error| Instant::now() < deadline || is_no_response(error) && session.is_live();
        let mut deletion = pin!(retry_while(RETRY_INTERVAL, can_retry, finish));
        match held.wait_for(&subject, wait_reason, &mut deletion).await {
            Err(Failure::Interrupted(signal)) => match timeout(RECORD_GRACE, deletion).await {
                Ok(Ok(())) => Ok(true),
                _ => Err(Failure::JobNotRecorded { job: subject, signal }),
            },
            Err(Failure::Call(error)) => Err(Failure::Partial {
                done: format!("{subject} succeeded, but other machines take it for failed").into(),
                error,
            }),
            result => result.map(|()| true),
        }
    }

    /// Fails unless the marker of a period has gone through a success, or through the claim of a later period.
    async fn check_outcome(&self, subject: &str, period: &PendingPeriod) -> Result<(), Failure> {
        match self.read(self.claim_path).await? {
            // A claim that was deleted and made again may belong to a run that has not succeeded.
            Some(claim)
                if claim.modified_revision >= period.claim.modified_revision
                    && (claim.created_revision == period.claim.created_revision
                        || self.pending_period().await?.is_none()) =>
            {
                Ok(())
            }
            _ => Err(Failure::Lost(format!("the outcome of {subject} is unknown: its record was deleted or restored"))),
        }
    }

    /// Decides whether this machine runs the job, and records that. A later period is left to the machines that started
    /// in that period.
    async fn begin(&self, id: &str) -> Result<Turn, Error> {
        loop {
            let Some(pending) = self.pending_period().await?.filter(|pending| pending.id == id) else {
                return Ok(Turn::Over);
            };
            let content = match (pending.starter, self.args.retry) {
                (Some(starter), false) => return Ok(Turn::Failed(starter)),
                (None, true) => id.to_owned(),
                _ => format!("{id}{STARTED_BY}{}", self.owner),
            };
            let claimed_at = pending.claim.modified_time.as_ref().and_then(system_time).unwrap_or(UNIX_EPOCH);
            // The claim tells operators which machine ran the job.
            let rewrites_claim = pending.claim.value != self.owner.as_bytes()
                && can_rewrite_claim(claimed_at, SystemTime::now(), self.args.every);
            if content == id && !rewrites_claim {
                return Ok(Turn::Run(pending.marker_revision));
            }
            let mut edits = vec![put(&self.marker_path, content)];
            edits.extend(rewrites_claim.then(|| put(self.claim_path, self.owner)));
            if let Some(revision) = apply_change(self.client, self.if_marker_at(pending.marker_revision), edits).await?
            {
                return Ok(Turn::Run(revision));
            }
        }
    }

    /// Deletes the marker of this period. A takeover or a restore may have changed its revision.
    async fn finish(&self, mut revision: u64, id: &str) -> Result<(), Error> {
        let is_own = |marker: &v1::Value| marker.value.starts_with(id.as_bytes());
        while apply_change(self.client, self.if_marker_at(revision), vec![delete(&self.marker_path)]).await?.is_none()
            && let Some(marker) = self.read(&self.marker_path).await?.filter(is_own)
        {
            revision = marker.modified_revision;
        }
        Ok(())
    }

    async fn read(&self, path: &str) -> Result<Option<v1::Value>, Error> {
        retry_at_limit(LIMIT_TIMEOUT, || self.client.value(path)).await
    }

    async fn pending_period(&self) -> Result<Option<PendingPeriod>, Error> {
        let claim = self.read(self.claim_path).await?;
        let marker =
            self.read(&self.marker_path).await?.filter(|marker| marker.value.starts_with(MARKER_PREFIX.as_bytes()));
        // A claim without a marker of its own, as from an import, may leave the marker of an earlier period.
        // A restore may give the claim or the marker a new revision, but keeps their times.
        let time = |value: &v1::Value| value.modified_time.as_ref().and_then(system_time);
        let pending = claim.zip(marker).filter(|(claim, marker)| {
            marker.modified_revision >= claim.modified_revision || time(marker) >= time(claim)
        });
        Ok(pending.map(|(claim, marker)| {
            let content = String::from_utf8_lossy(&marker.value);
            let (id, starter) = content
                .split_once(STARTED_BY)
                .map_or((&*content, None), |(id, starter)| (id, Some(starter.to_owned())));
            PendingPeriod { claim, marker_revision: marker.modified_revision, id: id.to_owned(), starter }
        }))
    }

    fn if_marker_at(&self, revision: u64) -> v1::ChangeValuesRequest {
        v1::ChangeValuesRequest { conditions: vec![changed_at(&self.marker_path, revision)], ..<_>::default() }
    }
}

/// Whether the period of a claim is far from its end. A later write could count as the claim of the next period, and
/// skip that run.
fn can_rewrite_claim(claimed_at: SystemTime, now: SystemTime, period: Duration) -> bool {
    let period_index = |time: SystemTime| {
        time.duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos().checked_div(period.as_nanos())
    };
    let margin = (period / 10).min(Duration::from_secs(30));
    period_index(claimed_at + margin) == period_index(now + 5 * margin)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claim_is_not_rewritten_near_or_in_next_period() {
        let at = |seconds| UNIX_EPOCH + Duration::from_secs(seconds);
        for (claimed_at, now, expected) in
            [(3600, 5000, true), (3590, 3595, true), (3600, 7100, false), (3600, 7300, false)]
        {
            assert_eq!(can_rewrite_claim(at(claimed_at), at(now), Duration::from_secs(3600)), expected, "{now}");
        }
    }
}
