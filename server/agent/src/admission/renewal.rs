//! Keeps the certificate of this node and its copy of the registry up to date.

use std::{sync::Arc, time::Duration};

use quorate_proto::store::v1::{AdmissionRefusal as Refusal, RenewRequest, admission_request::Kind};
use quorate_tls::validity;
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep},
};

use super::{
    Issuer, api_certificate, ask, refusal, registry, trust,
    x509::{Claims, DAY},
};
use crate::{api::Context, clock::wall, config::PeerMode, problems::Subject};

/// Longest time between two requests to the leader.
const EVERY: Duration = Duration::from_secs(300);
/// First and longest pause after a failure.
const RETRY: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(2));
/// Time for which requests must fail before a problem is reported. They also fail just after the start, and during an
/// election.
const QUIET: Duration = Duration::from_secs(3);
/// Jitter per member. Requests are spread over this time multiplied by the number of members.
const SPREAD: Duration = Duration::from_millis(5);
/// Seconds before expiry from which a failed renewal is reported. By then, renewal has failed for a day.
const WARN_AHEAD: u64 = 19 * DAY;
/// Keys of the reported problems.
const RENEWAL: &str = "issued";
const SAVING: &str = "issued file";

/// Asks the leader after each change of quorum, evictions or the registry, and when the certificate is due.
pub(super) async fn run(issuer: &Issuer, context: &Context, api_hosts: Option<&[String]>) {
    let (mut quorum, mut logged) = (context.handle.watch_quorum(), issuer.logged.clone());
    let mut evicted = issuer.credentials.watch_evicted();
    let (mut retry, mut failing) = (RETRY.0, None);
    loop {
        issuer.credentials.learn(issuer.registry());
        let renewed = match (renew(issuer, context).await, api_hosts) {
            (Ok(due), Some(hosts)) => api_certificate::renew(issuer, &context.handle, hosts).await.map(|()| due),
            (renewed, _) => renewed,
        };
        let saved = save(issuer, context).await;
        failing = renewed.is_err().then(|| failing.unwrap_or_else(Instant::now));
        report(issuer, context, renewed.err().filter(|_| failing.is_some_and(|since| since.elapsed() >= QUIET)));
        let pause;
        (pause, retry) = match renewed {
            Ok(due) if saved => (due.min(EVERY), RETRY.0),
            _ => (retry, RETRY.1.min(retry * 2)),
        };
        tokio::select! {
            () = sleep(pause) => {}
            Ok(()) = quorum.changed() => {}
            Ok(()) = logged.changed() => issuer.credentials.learn(issuer.registry()),
            Ok(()) = evicted.changed() => {}
        }
        let members = context.handle.view().view.map_or(0, |view| view.members.len());
        sleep(SPREAD.mul_f64(fastrand::f64() * members as f64)).await;
    }
}

/// Sends one renewal request, and returns the time until the certificate is due.
async fn renew(issuer: &Issuer, context: &Context) -> Result<Duration, Refusal> {
    let credentials = &issuer.credentials;
    let request = RenewRequest {
        node: issuer.me.to_string(),
        signing_request: credentials.signing_request().map_err(|_| Refusal::UnknownKey)?,
        certificate: credentials.certificate().unwrap_or_default(),
        revision: credentials.registry().revision,
    };
    let answer = ask(&context.handle, None, Kind::Renew(request), None).await?;
    if let Some(registry) = answer.registry {
        credentials.learn(Arc::new(registry));
    }
    if !answer.chain.is_empty() {
        credentials.install(answer.chain).map_err(|_| Refusal::BadRequest)?;
        tracing::info!(authority = credentials.registry().generation, "this node has a new certificate");
    }
    // Evictions spread faster than the log records them.
    let (copy, evicted) = (credentials.registry(), credentials.evicted());
    if registry::mentions(&copy, |node| evicted.contains(node)) || trust::authority(&copy, &evicted).is_none() {
        return Err(Refusal::NotReady);
    }
    Ok(Duration::from_millis(answer.renew_after_millis))
}

async fn save(issuer: &Issuer, context: &Context) -> bool {
    let credentials = issuer.credentials.clone();
    if let Ok(Err(why)) = spawn_blocking(move || credentials.save()).await {
        context.problems.begin(Subject::Certificate, SAVING, format!("the certificate cannot be saved: {why}"));
        return false;
    }
    context.problems.end(Subject::Certificate, SAVING);
    true
}

/// Sets the metric, and the problem if an operator has to act.
fn report(issuer: &Issuer, context: &Context, failure: Option<Refusal>) {
    let until = issuer.credentials.certificate().and_then(|own| Claims::of(&own)).map(|claims| claims.until);
    let of_api = issuer.credentials.api_certified().and_then(|own| validity(own.cert.first()?));
    let until = until.map(|until| of_api.map_or(until, |valid| until.min(valid.end().cast_unsigned())));
    if let Some(until) = until {
        context.metrics().expires(&issuer.credentials.path(), until.try_into().unwrap_or(i64::MAX));
    }
    let why = |refusal| refusal::text(refusal, issuer.me.as_str());
    let text = match (failure, until) {
        // The node reaches no leader because it has no certificate.
        (Some(Refusal::Unavailable), None) if issuer.mode == PeerMode::Require => {
            format!("this node has no certificate: {}", why(Refusal::UnknownKey))
        }
        (Some(failure), None) => format!("this node has no certificate: {}", why(failure)),
        (Some(failure), Some(until)) if !refusal::may_pass(failure) || until < wall().0 / 1000 + WARN_AHEAD => {
            format!("the certificate of this node cannot be renewed: {}", why(failure))
        }
        _ => return context.problems.end(Subject::Certificate, RENEWAL),
    };
    context.problems.begin(Subject::Certificate, RENEWAL, text);
}
