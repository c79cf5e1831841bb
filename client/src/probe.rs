//! Notices a frozen agent (M4). All watches and waiting calls of a connection share one probe, which runs only while they do.

use std::sync::PoisonError;
use std::time::Duration;

use quorate_proto::v1;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use crate::attempt::Attempt;
use crate::liveness::Liveness;

/// Pause before each probe.
const PROBE_INTERVAL: Duration = Duration::from_millis(500);
/// Time in which an agent must answer a probe.
const PROBE_TIMEOUT: Duration = Duration::from_millis(1250);
/// A timeout that comes later than this shows that the program itself was paused.
const MAX_LATENESS: Duration = Duration::from_millis(250);
/// Longest silence of an agent before it is noticed.
pub(crate) const MAX_SILENCE: Duration = PROBE_INTERVAL.saturating_add(PROBE_TIMEOUT);

impl Attempt {
    /// Follows the probes of this connection. Begins with a pause, so that a short call causes none.
    pub(crate) async fn follow_probes(&self) -> watch::Receiver<Liveness> {
        sleep(PROBE_INTERVAL).await;
        let mut shared = self.prober.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(sender) = shared.as_ref().filter(|sender| !sender.is_closed()) {
            return sender.subscribe();
        }
        let (sender, receiver) = watch::channel(Liveness::Current);
        *shared = Some(sender.clone());
        let attempt = Self { require_quorum: false, limit: None, ..self.clone() };
        tokio::spawn(async move {
            tokio::select! {
                () = sender.closed() => {}
                () = attempt.keep_probing(&sender) => {}
            }
        });
        receiver
    }

    /// Waits until the agent of this connection is silent.
    pub(crate) async fn until_silent(self) {
        // The connection keeps the sender.
        let _ = self.follow_probes().await.wait_for(|liveness| *liveness == Liveness::Silent).await;
    }

    /// Asks for the status of quorum, without a wait or a promise.
    pub(crate) async fn probe(&self) -> Option<v1::GetQuorumResponse> {
        let response = self.quorum().get_quorum(self.request(v1::GetQuorumRequest { probe: true })).await;
        response.ok().map(tonic::Response::into_inner)
    }

    async fn keep_probing(&self, results: &watch::Sender<Liveness>) {
        while *results.borrow() != Liveness::Silent {
            let start = Instant::now();
            let liveness = match timeout(PROBE_TIMEOUT, self.probe()).await {
                Ok(Some(v1::GetQuorumResponse { header: Some(header), .. })) if header.stale => Liveness::Stale,
                // A refusal is an answer, and a lost connection ends its calls by itself.
                Ok(_) => Liveness::Current,
                Err(_) if start.elapsed() > PROBE_TIMEOUT + MAX_LATENESS => continue,
                Err(_) => Liveness::Silent,
            };
            results.send_if_modified(|last| std::mem::replace(last, liveness) != liveness);
            sleep(PROBE_INTERVAL).await;
        }
    }
}
