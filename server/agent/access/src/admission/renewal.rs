//! Keeps the certificate of this node and its copy of the registry up to date.

use std::{sync::Arc, time::Duration};

use quorate_agent_config::PeerMode;
use quorate_agent_host::{clock::wall, problems::Subject};
use quorate_agent_tls::{
    registry, trust,
    x509::{Claims, DAY_SECS},
};
use quorate_proto::store::v1::{AdmissionRefusal as Refusal, RenewRequest, admission_request::Kind};
use quorate_tls::validity;
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep},
};

use super::{Context, Issuer, api_certificate, ask, refusal};

/// Longest time between two requests to the leader.
const MAX_INTERVAL: Duration = Duration::from_secs(300);
/// First and longest pause after a failure.
const RETRY_PAUSES: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(2));
/// Time for which requests must fail before a problem is reported. They also fail just after the start, and during an
/// election.
const PROBLEM_DELAY: Duration = Duration::from_secs(3);
/// Jitter per member. Requests are spread over this time multiplied by the number of members.
const JITTER_PER_MEMBER: Duration = Duration::from_millis(5);
/// Seconds before expiry from which a failed renewal is reported. By then, renewal has failed for a day.
const WARN_AHEAD_SECS: u64 = 19 * DAY_SECS;
/// Keys of the reported problems.
const RENEWAL_PROBLEM: &str = "issued";
const SAVE_PROBLEM: &str = "issued file";

/// Asks the leader after each change of quorum, evictions or the registry, and when the certificate is due.
pub(super) async fn run(issuer: &Issuer, context: &Context, api_hosts: Option<&[String]>) {
    let (mut quorum, mut log_registry) = (context.handle.watch_quorum(), issuer.log_registry.clone());
    let mut evicted = issuer.credentials.watch_evicted();
    let (mut retry, mut failing_since) = (RETRY_PAUSES.0, None);
    loop {
        issuer.credentials.update_registry(issuer.registry());
        let result = match (renew(issuer, context).await, api_hosts) {
            (Ok(due), Some(hosts)) => api_certificate::renew(issuer, &context.handle, hosts).await.map(|()| due),
            (result, _) => result,
        };
        let is_saved = save(issuer, context).await;
        failing_since = result.is_err().then(|| failing_since.unwrap_or_else(Instant::now));
        let is_lasting = failing_since.is_some_and(|since| since.elapsed() >= PROBLEM_DELAY);
        report(issuer, context, result.err().filter(|_| is_lasting));
        let pause;
        (pause, retry) = match result {
            Ok(due) if is_saved => (due.min(MAX_INTERVAL), RETRY_PAUSES.0),
            _ => (retry, RETRY_PAUSES.1.min(retry * 2)),
        };
        tokio::select! {
            () = sleep(pause) => {}
            Ok(()) = quorum.changed() => {}
            Ok(()) = log_registry.changed() => issuer.credentials.update_registry(issuer.registry()),
            Ok(()) = evicted.changed() => {}
        }
        let members = context.handle.view().view.map_or(0, |view| view.members.len());
        sleep(JITTER_PER_MEMBER.mul_f64(fastrand::f64() * members as f64)).await;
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
        secret_id: credentials.secret_id().unwrap_or_default(),
    };
    let answer = ask(&context.handle, None, Kind::Renew(request), None).await?;
    if let Some(registry) = answer.registry {
        credentials.update_registry(Arc::new(registry));
    }
    if !answer.chain.is_empty() {
        credentials.install(answer.chain).map_err(|_| Refusal::BadRequest)?;
        tracing::info!(authority = credentials.registry().generation, "this node has a new certificate");
    }
    // Evictions spread faster than the log records them.
    let (copy, evicted) = (credentials.registry(), credentials.evicted());
    if registry::mentions(&copy, |node| evicted.contains(node)) || trust::trusted_authority(&copy, &evicted).is_none() {
        return Err(Refusal::NotReady);
    }
    Ok(Duration::from_millis(answer.renew_after_millis))
}

async fn save(issuer: &Issuer, context: &Context) -> bool {
    let credentials = issuer.credentials.clone();
    let error = spawn_blocking(move || credentials.save()).await.ok().and_then(Result::err);
    let text = error.as_ref().map(|error| format!("the certificate cannot be saved: {error}"));
    context.problems.set(Subject::Certificate, SAVE_PROBLEM, text);
    error.is_none()
}

/// Sets the metric, and the problem if an operator has to act.
fn report(issuer: &Issuer, context: &Context, failure: Option<Refusal>) {
    let certificate = issuer.credentials.certificate();
    let until = certificate.and_then(|certificate| Claims::parse(&certificate)).map(|claims| claims.not_after);
    let api_validity = issuer.credentials.api_certified().and_then(|certificate| validity(certificate.cert.first()?));
    let until = until.map(|until| api_validity.map_or(until, |valid| until.min(valid.end().cast_unsigned())));
    if let Some(until) = until {
        context.metrics.set_certificate_expiry(&issuer.credentials.path(), until.try_into().unwrap_or(i64::MAX));
    }
    let describe = |refusal| refusal::text(refusal, issuer.me.as_str());
    let text = match (failure, until) {
        // While a cluster moves to TLS, the CA waits for the last node. `quorate upgrade` would stop at a problem.
        (Some(failure), None) if issuer.mode != PeerMode::Require && refusal::is_transient(failure) => {
            return context.problems.end(Subject::Certificate, RENEWAL_PROBLEM);
        }
        (Some(Refusal::Unavailable), None) if issuer.credentials.secret_id().is_some() => {
            "this node has no certificate yet, and gets one when it has quorum. If members refuse it, they have no quorum or \
             another secret, or an eviction has ended this one"
                .to_owned()
        }
        // The node reaches no leader because it has no certificate.
        (Some(Refusal::Unavailable), None) if issuer.mode == PeerMode::Require => {
            format!("this node has no certificate: {}", describe(Refusal::UnknownKey))
        }
        (Some(failure), None) => format!("this node has no certificate: {}", describe(failure)),
        (Some(failure), Some(until))
            if !refusal::is_transient(failure) || until < wall().0 / 1000 + WARN_AHEAD_SECS =>
        {
            format!("the certificate of this node cannot be renewed: {}", describe(failure))
        }
        _ => return context.problems.end(Subject::Certificate, RENEWAL_PROBLEM),
    };
    context.problems.begin(Subject::Certificate, RENEWAL_PROBLEM, text);
}
