//! Monitors the certificate files of peers and of the API: reloads new files soon after they appear, and warns weeks before a
//! certificate expires. `admission` renews the certificates of the cluster's own CA.

use std::{path::PathBuf, time::Duration};

use quorate_agent_host::{
    problems::{Problems, Subject},
    renewal::warning,
};
use quorate_agent_runtime::metrics::Metrics;
use quorate_agent_tls::{ApiTls, ChainExpiry, Expiry, KnownCertificates, PeerTls};
use quorate_tls::FileError;
use tokio::{task::spawn_blocking, time::sleep};
use tokio_util::sync::CancellationToken;

/// Time between two checks of the files.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Task that monitors the certificates of an agent.
#[derive(Clone, Debug)]
pub struct CertificateMonitor {
    /// For nodes.
    pub peer: Option<PeerTls>,
    /// For clients.
    pub api: Option<ApiTls>,
    /// The known certificates of other nodes, and the data folder that stores them.
    pub known: (KnownCertificates, PathBuf),
    /// Metrics that report the time of expiry.
    pub metrics: Metrics,
    /// List of problems, for warnings that need action.
    pub problems: Problems,
}

impl CertificateMonitor {
    /// Runs until it is cancelled.
    pub async fn run(self, cancel: CancellationToken) {
        if self.peer.is_none() && self.api.is_none() {
            return;
        }
        let work = async {
            loop {
                let monitor = self.clone();
                // The files may be on a disk that hangs.
                let _ = spawn_blocking(move || monitor.check_files()).await;
                sleep(CHECK_INTERVAL).await;
            }
        };
        cancel.run_until_cancelled(work).await;
    }

    fn check_files(&self) {
        if let Some((own, fault)) = self.peer.as_ref().and_then(PeerTls::reload) {
            self.report(&own, fault, "peer", "other nodes accept it only as long as they know it");
        }
        if let Some((own, fault)) = self.api.as_ref().and_then(ApiTls::reload) {
            self.report(&own, fault, "api", "clients refuse it");
        }
        // Without this file, a restart after the certificates have expired would be refused. The next check retries a
        // failed save.
        let _ = self.known.0.save(&self.known.1);
    }

    fn report(&self, own: &ChainExpiry, fault: Option<FileError>, end: &str, consequence: &str) {
        let set = |part: &str, text: Option<String>| {
            let problem_key = format!("{end} {} {part}", own.certificate.file.display());
            self.problems.set(Subject::Certificate, &problem_key, text);
        };
        let renewal_text =
            |error| format!("a renewed certificate cannot be used, and the one before it is still in use: {error}");
        set("renewal", fault.map(renewal_text));
        let ChainExpiry { certificate, intermediate, root } = own;
        self.metrics.set_certificate_expiry(
            &certificate.file,
            intermediate.iter().fold(certificate.validity.1, |end, next| end.min(next.validity.1)),
        );
        root.iter().for_each(|root| self.metrics.set_certificate_expiry(&root.file, root.validity.1));
        let parts = [
            ("the certificate", Some(certificate), consequence),
            ("a CA certificate in", intermediate.as_ref(), consequence),
            ("the root certificate in", root.as_ref(), "many TLS clients refuse it"),
        ];
        for (part, expiry, consequence) in parts {
            let warning = |Expiry { file, validity: valid }: &Expiry| {
                warning(&format!("{part} {}", file.display()), *valid, consequence)
            };
            set(part, expiry.and_then(warning));
        }
    }
}
