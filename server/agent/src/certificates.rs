//! Monitors certificate files while the agent runs: reloads new files soon after they appear, and warns weeks before a
//! certificate expires.

use std::{path::PathBuf, time::Duration};

use quorate_tls::FileError;
use tokio::{task::spawn_blocking, time::sleep};
use tokio_util::sync::CancellationToken;

use crate::{
    expiry::warning,
    metrics::Metrics,
    problems::{Problems, Subject},
    tls::{ApiTls, Expiry, Known, Own, PeerTls},
};

/// Time between two checks of the files.
const EVERY: Duration = Duration::from_secs(5);

/// Task that monitors the certificates of an agent.
#[derive(Clone, Debug)]
pub struct Caretaker {
    /// For nodes.
    pub peer: Option<PeerTls>,
    /// For clients.
    pub api: Option<ApiTls>,
    /// The known certificates of other nodes, and the data folder that stores them.
    pub known: (Known, PathBuf),
    /// Metrics that report the time of expiry.
    pub metrics: Metrics,
    /// List of problems, for warnings that need action.
    pub problems: Problems,
}

impl Caretaker {
    /// Runs until it is cancelled.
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
        if let Some((own, fault)) = self.peer.as_ref().and_then(PeerTls::look) {
            self.tell(&own, fault, "peer", "other nodes accept it only as long as they know it");
        }
        if let Some((own, fault)) = self.api.as_ref().and_then(ApiTls::look) {
            self.tell(&own, fault, "api", "clients refuse it");
        }
        // Without this file, a restart after the certificates have expired would be refused. The next check retries a
        // failed save.
        let _ = self.known.0.save(&self.known.1);
    }

    fn tell(&self, own: &Own, fault: Option<FileError>, end: &str, then: &str) {
        let set = |part: &str, text: Option<String>| {
            let which = format!("{end} {} {part}", own.certificate.file.display());
            match text {
                Some(text) => self.problems.begin(Subject::Certificate, &which, text),
                None => self.problems.end(Subject::Certificate, &which),
            }
        };
        let kept = |why| format!("a renewed certificate cannot be used, and the one before it is still in use: {why}");
        set("renewal", fault.map(kept));
        let Own { certificate, intermediate, root } = own;
        self.metrics
            .expires(&certificate.file, intermediate.iter().fold(certificate.valid.1, |end, one| end.min(one.valid.1)));
        root.iter().for_each(|root| self.metrics.expires(&root.file, root.valid.1));
        let parts = [
            ("the certificate", Some(certificate), then),
            ("a CA certificate in", intermediate.as_ref(), then),
            ("the root certificate in", root.as_ref(), "many TLS clients refuse it"),
        ];
        for (part, expiry, then) in parts {
            let warning =
                |Expiry { file, valid }: &Expiry| warning(&format!("{part} {}", file.display()), *valid, then);
            set(part, expiry.and_then(warning));
        }
    }
}
