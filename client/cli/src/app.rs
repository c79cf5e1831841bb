//! Shared context of all commands: the SDK client and the output.

use std::time::Duration;

use quorate::{Client, ClientOptions, Error, Reason, TlsOptions, v1};
use serde::Serialize;

use crate::args::{Format, GlobalArgs};
use crate::failure::Failure;
use crate::hints;
use crate::output::{Output, Paint, warn};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(5);
const DEFAULT_LEAVE_TIMEOUT: Duration = Duration::from_secs(60);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Smallest connect timeout that the client accepts.
const MIN_CONNECT_TIMEOUT: Duration = Duration::from_millis(10);
/// Rounds of attempts over all endpoints. A user is waiting, and a second round is enough to outlast a restart.
const CONNECT_ROUNDS: u32 = 2;

/// [`App::new`] or [`App::without_warnings`].
type Constructor = fn(&GlobalArgs) -> Result<App, Failure>;

/// The client and the output.
pub struct App {
    pub client: Client,
    pub out: Output,
}

impl App {
    /// Returns an app that warns on standard error when an agent gives stale data.
    pub fn new(global: &GlobalArgs) -> Result<Self, Failure> {
        let format = global.output;
        Self::with_options(global, |options| options.on_stale(move |endpoint| warn_of_stale_data(format, endpoint)))
    }

    /// Returns an app for a command whose own output shows whether each agent has quorum.
    pub fn without_warnings(global: &GlobalArgs) -> Result<Self, Failure> {
        Self::with_options(global, |options| options)
    }

    fn with_options(global: &GlobalArgs, adjust: impl FnOnce(ClientOptions) -> ClientOptions) -> Result<Self, Failure> {
        let timeout = global.timeout.unwrap_or(DEFAULT_TIMEOUT);
        let mut options = ClientOptions::new(&global.endpoints)
            .call_timeout(timeout)
            .connect_timeout(timeout.clamp(MIN_CONNECT_TIMEOUT, CONNECT_TIMEOUT))
            .leave_timeout(global.timeout.unwrap_or(DEFAULT_LEAVE_TIMEOUT))
            .rounds(CONNECT_ROUNDS);
        if let Some(at) = &global.at {
            options = options.at(at);
        }
        if let Some(file) = &global.key_file {
            options = options.key_file(file);
        }
        if let Some(tls) = tls_options(global)? {
            options = options.tls(tls);
        }
        Ok(Self { client: Client::new(adjust(options))?, out: Output::new(global.output, global.color) })
    }

    /// Returns the name of the next level above the agents' cluster, and the app that `new` creates for it. Fails with
    /// [`Failure::Usage`] if there is no such level.
    pub async fn connect_above(&self, global: GlobalArgs, new: Constructor) -> Result<(String, Self), Failure> {
        let mut levels = self.client.levels().await?.into_iter();
        let own = levels.next().unwrap_or_default();
        let Some(level) = levels.next() else {
            return Err(Failure::Usage(format!(
                "cluster {own} belongs to no cluster of clusters: to join one, add [above] to the agents' configuration"
            )));
        };
        Ok((level.clone(), new(&GlobalArgs { at: Some(level), ..global })?))
    }

    /// Returns the current state of recovery.
    pub async fn recovery(&self) -> Result<v1::Recovery, Error> {
        Ok(self.client.recovery().await?.recovery.unwrap_or_default())
    }

    /// Prints the result of a command: one line of text, or one JSON document over several lines.
    pub fn report(&mut self, json: &impl Serialize, text: &str) -> Result<(), Failure> {
        self.report_with(json, |_| format!("{text}\n"))
    }

    /// Like [`Self::report`], for a text that has its own line breaks.
    pub fn report_with(&mut self, json: &impl Serialize, text: impl FnOnce(Paint) -> String) -> Result<(), Failure> {
        self.out.show(json, text).map_err(Failure::ResultNotWritten)
    }

    /// Prints one of several results of a command as one line of text or JSON.
    pub fn report_line(&mut self, json: &impl Serialize, text: &str) -> Result<(), Failure> {
        self.out.show_line(json, |_| format!("{text}\n")).map_err(Failure::ResultNotWritten)
    }

    /// Returns whether the command is about a cluster of clusters. `--at` may also name the site itself.
    pub async fn is_cluster_of_clusters(&self) -> bool {
        let is_site = |error: Error| error.reason() == Some(&Reason::BadRequest);
        hints::has_level() && !self.client.sites().await.is_err_and(is_site)
    }

    /// Notes on standard error that a list may be incomplete.
    pub fn note_filtered(&self, header: Option<&v1::ResponseHeader>) {
        if !self.out.is_json() && header.is_some_and(|header| header.filtered) {
            eprintln!("note: the access rules hide some paths from you");
        }
    }

    /// Fails unless exactly one endpoint is given, as a command for a single agent requires.
    pub fn require_one_endpoint(&self, action: &str) -> Result<(), Failure> {
        match self.client.endpoints().count() {
            1 => Ok(()),
            count => {
                let text =
                    format!("{action} acts on one agent, but there are {count} endpoints: give exactly one --endpoint");
                Err(Failure::Usage(text))
            }
        }
    }
}

fn warn_of_stale_data(format: Format, endpoint: &str) {
    let message = format!("the agent at {endpoint} is cut off, lags or has not joined, so its data may be stale");
    warn(format, &message, serde_json::json!({"kind": "stale", "endpoint": endpoint}));
}

/// Returns the TLS options from the flags and environment variables.
fn tls_options(global: &GlobalArgs) -> Result<Option<TlsOptions>, Failure> {
    let GlobalArgs { tls_ca, tls_certificate, tls_key, tls_server_name, .. } = global;
    let Some(ca) = tls_ca else {
        let needs_ca = tls_certificate.is_some() || tls_key.is_some() || tls_server_name.is_some();
        return if needs_ca { Err(Failure::Usage("TLS needs --tls-ca (QUORATE_TLS_CA)".to_owned())) } else { Ok(None) };
    };
    let mut tls = TlsOptions::new(ca);
    match (tls_certificate, tls_key) {
        (Some(certificate), Some(key)) => tls = tls.certificate(certificate, key),
        (None, None) => {}
        _ => return Err(Failure::Usage("--tls-certificate and --tls-key must be given together".to_owned())),
    }
    if let Some(name) = tls_server_name {
        tls = tls.server_name(name);
    }
    Ok(Some(tls))
}
