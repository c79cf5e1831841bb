//! `quorate once --retry`: the machines take turns until one of them succeeds.
//!
//! The first machine of a period writes the *claim*, `once/NAME`, together with the *marker*, `once/NAME/.pending`. All machines that
//! see the marker queue for the lock of the same path. The holder runs the job if the marker is still that of its period, and
//! deletes the marker after a success. A failure needs no write, so the death of a machine is handled like any other.

use std::ops::RangeInclusive;
use std::pin::pin;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quorate::{Cause, Client, Error, Reason, new_period, retry_at_limit, v1};
use tokio::time::{Instant, timeout};

use super::record::{LIMIT_TIMEOUT, PAUSE, change, repeat_while};
use super::{MARKER, VARIABLE};
use crate::args::values::OnceArgs;
use crate::commands::held::{HeldSession, with_session};
use crate::edits::{changed_at, delete, put};
use crate::failure::Failure;
use crate::signals::Signals;
use crate::words::{clean, system_time};
use crate::{fences, guard};

/// Prefix of a marker's content. The claim of a job named `NAME/.pending` has the same path, but lacks this prefix.
const DUE: &str = "due since ";
/// Time for which a machine still tries to record its success after a signal.
const LAST_ATTEMPT: Duration = Duration::from_secs(2);
/// Time for which a waiting machine tries to get a new session.
const MAX_OUTAGE: Duration = Duration::from_secs(60);
/// Times to live that every agent accepts for a session.
const SESSION_TTL: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_secs(3600);

/// This machine as a candidate for running a job.
struct Candidate<'a> {
    client: &'a Client,
    args: &'a OnceArgs,
    who: &'a str,
    claim_path: &'a str,
    marker_path: String,
}

/// The values of a period in which the job has not succeeded yet.
struct Pending {
    claim: v1::Value,
    marker: v1::Value,
}

/// Returns whether this machine ran the job.
pub async fn run(client: &Client, args: &OnceArgs, claim_path: &str, who: &str) -> Result<bool, Failure> {
    let candidate = Candidate { client, args, who, claim_path, marker_path: format!("{claim_path}{MARKER}") };
    // An account that may not read must fail before it claims the period.
    let marker = match candidate.read(&candidate.marker_path).await {
        Err(error) if has_reached_agent(&error) => outlast(async || candidate.read(&candidate.marker_path).await).await,
        marker => marker,
    };
    if marker?.is_some_and(|marker| !marker.value.starts_with(DUE.as_bytes())) {
        let path = clean(&candidate.marker_path);
        return Err(Failure::Usage(format!(
            "--retry needs the value '{path}', which another job uses: rename one of them"
        )));
    }
    // Session options that the agent may refuse must also fail before the claim.
    if args.session.tied || args.session.label.is_some() || !SESSION_TTL.contains(&args.session.ttl) {
        match with_session(client.clone(), &args.session, "", None, async |_| Ok(())).await {
            Err(Failure::Call(error)) if is_outage(&error) || error.reason() == Some(&Reason::LimitReached) => {}
            checked => checked?,
        }
    }
    // The content distinguishes the markers of two periods.
    let due = format!("{DUE}{}", humantime::format_rfc3339_nanos(SystemTime::now()));
    candidate.claim(new_period(claim_path, args.every), due.as_bytes()).await?;
    let Some(period) = outlast(async || candidate.pending().await).await? else { return Ok(false) };
    // A machine that loses its session in the queue joins the queue again. Once the command has started, no failure is
    // a `Failure::Call`.
    let mut last_served = Instant::now();
    loop {
        let mut had_session = false;
        let turn = async |held: &mut HeldSession| {
            let result = candidate.take_turn(held, &period).await;
            (had_session, last_served) = (true, Instant::now());
            result
        };
        match with_session(client.clone(), &args.session, "", None, turn).await {
            Err(Failure::Call(error))
                if (is_outage(&error) || !had_session && error.reason() == Some(&Reason::LimitReached))
                    && last_served.elapsed() < MAX_OUTAGE => {}
            result => return result,
        }
        let mut signals = Signals::take()?;
        if let Ok(signal) = timeout(PAUSE, signals.next()).await {
            return Err(Failure::Interrupted(signal));
        }
    }
}

/// Repeats a read during an outage.
async fn outlast<T>(read: impl AsyncFn() -> Result<T, Error>) -> Result<T, Error> {
    let end = Instant::now() + MAX_OUTAGE;
    repeat_while(|error| is_unanswered(error) && Instant::now() < end, read).await
}

/// Whether a response was lost. A wrong endpoint must fail at once.
fn has_reached_agent(error: &Error) -> bool {
    let (Error::Unavailable { tried } | Error::Deadline { tried, .. }) = error else { return false };
    tried.iter().any(|one| matches!(one.cause, Cause::Lost(_) | Cause::Silent(_) | Cause::Ended))
}

fn is_outage(error: &Error) -> bool {
    is_unanswered(error) || matches!(error.reason(), Some(Reason::SessionLost | Reason::SessionEnded))
}

/// Whether a call found no agent. The machine that died may have been the leader.
fn is_unanswered(error: &Error) -> bool {
    matches!(error, Error::Unavailable { .. } | Error::Deadline { .. })
        || error.reason() == Some(&Reason::OutcomeUnknown)
}

impl Candidate<'_> {
    async fn take_turn(&self, held: &mut HeldSession, period: &Pending) -> Result<bool, Failure> {
        let (what, session) = (format!("job '{}'", clean(&self.args.name)), held.session.clone());
        let lock = v1::LockClaim {
            path: self.marker_path.clone(),
            mode: v1::NameMode::Exclusive.into(),
            value: self.who.into(),
            ..<_>::default()
        };
        let turn = async {
            let grant = retry_at_limit(LIMIT_TIMEOUT, || session.acquire(lock.clone())).await?;
            let may_repeat = |error: &Error| is_unanswered(error) && session.is_live();
            Ok((grant, repeat_while(may_repeat, async || self.begin(&period.marker.value).await).await?))
        };
        let why = async { Some("another machine runs it".to_owned()) };
        let (grant, Some(revision)) = held.wait_for(&what, why, turn).await? else {
            return match self.read(self.claim_path).await? {
                // After a deletion, the new record may be that of a run that has not succeeded.
                Some(claim)
                    if claim.modified_revision >= period.claim.modified_revision
                        && (claim.created_revision == period.claim.created_revision
                            || self.pending().await?.is_none()) =>
                {
                    Ok(false)
                }
                _ => {
                    Err(Failure::Lost(format!("the outcome of {what} is unknown: its record was deleted or restored")))
                }
            };
        };
        let fence = fences::extended(self.client, &self.marker_path, grant.token.as_ref(), grant.header.as_ref()).await;
        if !session.is_live() {
            return Err(Failure::Lost(format!("{what} was lost before its command was started")));
        }
        let unrelated = guard::running_children();
        let ended = held.hold(&what, &self.args.command, &[(VARIABLE, self.args.name.clone()), fence]).await;
        // Many programs exit with 0 when a signal asks them to stop.
        if let Some(failure) = ended.err().or(held.interruption.map(Failure::Interrupted)) {
            // The next machine must not run beside the children of this run.
            guard::kill_all_except(&unrelated);
            return Err(failure);
        }
        // The record needs no session. This machine must try for longer than the others wait.
        let end = Instant::now() + session.ttl() + 2 * MAX_OUTAGE;
        let finish = async || self.finish(revision, &period.marker.value).await;
        let why = async { Some("its success is not recorded yet".to_owned()) };
        let may_repeat = |error: &Error| Instant::now() < end || is_unanswered(error) && session.is_live();
        let mut record = pin!(repeat_while(may_repeat, finish));
        match held.wait_for(&what, why, &mut record).await {
            Err(Failure::Interrupted(signal)) => match timeout(LAST_ATTEMPT, record).await {
                Ok(Ok(())) => Ok(true),
                _ => Err(Failure::Unrecorded { job: what, signal }),
            },
            Err(Failure::Call(error)) => Err(Failure::Partial {
                done: format!("{what} succeeded, but another machine may repeat it").into(),
                error,
            }),
            finished => finished.map(|()| true),
        }
    }

    /// Returns the revision of the marker if the job is still due. A later period is left to the machines that started
    /// in that period.
    async fn begin(&self, due: &[u8]) -> Result<Option<u64>, Error> {
        let pending = self.pending().await?.filter(|pending| pending.marker.value == due);
        let Some(Pending { claim, marker }) = pending else { return Ok(None) };
        let claimed = claim.modified_time.as_ref().and_then(system_time).unwrap_or(UNIX_EPOCH);
        if claim.value != self.who.as_bytes() && can_rewrite_claim(claimed, SystemTime::now(), self.args.every) {
            // The claim tells operators which machine ran the job.
            return self.claim(self.if_marker_at(marker.modified_revision), due).await;
        }
        Ok(Some(marker.modified_revision))
    }

    /// Deletes the marker of this period. A takeover or a restore may have changed its revision.
    async fn finish(&self, mut revision: u64, due: &[u8]) -> Result<(), Error> {
        while change(self.client, self.if_marker_at(revision), vec![delete(&self.marker_path)]).await?.is_none()
            && let Some(marker) = self.read(&self.marker_path).await?.filter(|marker| marker.value == due)
        {
            revision = marker.modified_revision;
        }
        Ok(())
    }

    async fn read(&self, path: &str) -> Result<Option<v1::Value>, Error> {
        retry_at_limit(LIMIT_TIMEOUT, || self.client.value(path)).await
    }

    async fn pending(&self) -> Result<Option<Pending>, Error> {
        let claim = self.read(self.claim_path).await?;
        let marker = self.read(&self.marker_path).await?.filter(|marker| marker.value.starts_with(DUE.as_bytes()));
        let pending = claim.zip(marker).map(|(claim, marker)| Pending { claim, marker });
        // A machine without --retry writes only the claim, and may leave the marker of an earlier period.
        // A restore may give the claim or the marker a new revision, but keeps their times.
        Ok(pending.filter(|Pending { claim, marker }| {
            marker.modified_revision >= claim.modified_revision || marker.modified_time == claim.modified_time
        }))
    }

    fn if_marker_at(&self, revision: u64) -> v1::ChangeValuesRequest {
        v1::ChangeValuesRequest { conditions: vec![changed_at(&self.marker_path, revision)], ..<_>::default() }
    }

    async fn claim(&self, request: v1::ChangeValuesRequest, due: &[u8]) -> Result<Option<u64>, Error> {
        change(self.client, request, vec![put(self.claim_path, self.who), put(&self.marker_path, due)]).await
    }
}

/// Whether the period of a claim is far from its end. A later write to the claim would cancel the next period.
fn can_rewrite_claim(claimed: SystemTime, now: SystemTime, period: Duration) -> bool {
    let number = |time: SystemTime| {
        time.duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos().checked_div(period.as_nanos())
    };
    let early = (period / 10).min(Duration::from_secs(30));
    number(claimed + early) == number(now + 5 * early)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claim_is_not_rewritten_near_or_in_next_period() {
        let at = |seconds| UNIX_EPOCH + Duration::from_secs(seconds);
        for (claimed, now, expected) in
            [(3600, 5000, true), (3590, 3595, true), (3600, 7100, false), (3600, 7300, false)]
        {
            assert_eq!(can_rewrite_claim(at(claimed), at(now), Duration::from_secs(3600)), expected, "{now}");
        }
    }
}
