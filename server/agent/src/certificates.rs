//! Certificates while the agent runs: new files are read soon after they are there, and whoever has to renew them is told weeks
//! before they expire.

use std::{path::PathBuf, time::Duration};

use quorate_tls::FileError;
use tokio::{task::spawn_blocking, time::sleep};
use tokio_util::sync::CancellationToken;

use crate::{
    clock::wall,
    metrics::Metrics,
    problems::{Problems, Subject},
    tls::{ApiTls, Known, Own, PeerTls},
};

/// How often the files are looked at.
const EVERY: Duration = Duration::from_secs(5);
const HOUR: i64 = 3600;
const DAY: i64 = 24 * HOUR;
/// How long before it expires a certificate should have been renewed; for one that is valid for a short time, a fifth of it.
const AHEAD: i64 = 21 * DAY;

/// Looks after the certificates of an agent.
#[derive(Clone, Debug)]
pub struct Caretaker {
    /// For nodes.
    pub peer: Option<PeerTls>,
    /// For clients.
    pub api: Option<ApiTls>,
    /// What is known of other nodes' certificates, and the data folder that keeps it.
    pub known: (Known, PathBuf),
    /// Where the time of expiry is told.
    pub metrics: Metrics,
    /// Where it is told that something must be done.
    pub problems: Problems,
}

impl Caretaker {
    /// Works until it is cancelled.
    pub async fn run(self, cancel: CancellationToken) {
        if self.peer.is_none() && self.api.is_none() {
            return;
        }
        let work = async {
            loop {
                let caretaker = self.clone();
                // The files may be on a disk that hangs.
                let _ = spawn_blocking(move || caretaker.look()).await;
                sleep(EVERY).await;
            }
        };
        cancel.run_until_cancelled(work).await;
    }

    fn look(&self) {
        let now = i64::try_from(wall().0 / 1000).unwrap_or(i64::MAX);
        if let Some((own, fault)) = self.peer.as_ref().and_then(PeerTls::look) {
            self.tell(now, &own, fault, "peer", "other nodes accept it only as long as they know it");
        }
        if let Some(api) = &self.api {
            let (own, fault) = api.look();
            self.tell(now, &own, fault, "api", "clients refuse it");
        }
        // Without it a restart after they expired would be refused; it is tried again.
        let _ = self.known.0.save(&self.known.1);
    }

    fn tell(&self, now: i64, own: &Own, fault: Option<FileError>, whose: &str, then: &str) {
        let (file, (from, until)) = (own.file.display(), own.valid);
        self.metrics.expires(&own.file, until);
        let renewal = format!("{whose} renewal");
        match fault {
            Some(why) => {
                let text =
                    format!("a renewed certificate cannot be used, and the one before it is still in use: {why}");
                self.problems.begin(Subject::Certificate, &renewal, text);
            }
            None => self.problems.end(Subject::Certificate, &renewal),
        }
        if until - now > AHEAD.min((until - from) / 5) {
            return self.problems.end(Subject::Certificate, whose);
        }
        let text = match until - now {
            ..0 => format!("the certificate {file} has expired, and {then}: renew it"),
            left @ 0..DAY => format!("the certificate {file} expires in less than {} h: renew it", left / HOUR + 1),
            left => format!("the certificate {file} expires in {} days: renew it", left / DAY),
        };
        self.problems.begin(Subject::Certificate, whose, text);
    }
}
