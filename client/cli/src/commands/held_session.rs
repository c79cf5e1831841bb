//! Holds locks and other grants in a session, while a command runs or until Ctrl-C.

use std::ffi::OsString;
use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use quorate::{Client, Error, Loss, Reason, Session, SessionOptions, v1};
use rustix::process::Signal;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::retry::retry_while;
use crate::app::App;
use crate::args::SessionArgs;
use crate::failure::Failure;
use crate::job::Job;
use crate::signals::Signals;
use crate::text::coordination::token;
use crate::{fences, json};

/// Timeout for closing the session at the end. After a timeout, the session expires through its TTL.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
/// Waiting time after which a hint appears on the terminal.
const HINT_DELAY: Duration = Duration::from_millis(500);

/// Environment variable that passes the session id to a command.
pub const SESSION_ID_VARIABLE: &str = "QUORATE_SESSION_ID";

/// Timeout for an operation that must not wait for other sessions.
const NO_WAIT_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause between attempts while no agent answers, or another session holds a name.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// The session of a command, and all that the session holds.
pub struct HeldSession {
    pub session: Session,
    signals: Signals,
    /// The last signal that this program received while its command ran.
    pub interruption: Option<Signal>,
    /// Deadline for the first grant, and the timeout from which the deadline was computed.
    deadline: Option<(Instant, Duration)>,
}

/// Opens a session, runs `body`, and closes the session whatever the result. `wait` limits the total wait for agents,
/// and then for other sessions.
pub async fn with_session<T>(
    client: Client,
    args: &SessionArgs,
    group: &str,
    wait: Option<Duration>,
    body: impl AsyncFnOnce(&mut HeldSession) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let label = args.label.clone().unwrap_or_else(|| format!("quorate {}", std::process::id()));
    let process = if args.tied { std::process::id() } else { 0 };
    let options = SessionOptions::new().ttl(args.ttl).label(label).group(group).tied_to_process(process);
    let mut signals = Signals::install()?;
    // Even a free name takes a moment to acquire.
    let deadline = wait.map(|wait| (Instant::now() + if wait.is_zero() { NO_WAIT_TIMEOUT } else { wait }, wait));
    let session = tokio::select! {
        opened = open_session(&client, options, deadline) => opened?,
        signal = signals.next() => return Err(Failure::Interrupted(signal)),
    };
    let mut held = HeldSession { session, signals, interruption: None, deadline };
    let result = body(&mut held).await;
    held.close().await;
    result
}

/// Opens a session. Retries up to the deadline while no agent answers.
async fn open_session(
    client: &Client,
    options: SessionOptions,
    deadline: Option<(Instant, Duration)>,
) -> Result<Session, Error> {
    let has_time = || deadline.is_some_and(|(deadline, _)| Instant::now() + RETRY_INTERVAL < deadline);
    let can_retry = |error: &Error| matches!(error, Error::Unavailable { .. } | Error::Deadline { .. }) && has_time();
    retry_while(RETRY_INTERVAL, can_retry, async || client.open_session(options.clone()).await).await
}

impl HeldSession {
    /// Binds a name. With a deadline, retries until no other session holds the name.
    pub async fn bind(&mut self, subject: &str, request: v1::BindNameRequest) -> Result<v1::BindNameResponse, Failure> {
        let (session, has_deadline) = (self.session.clone(), self.deadline.is_some());
        let can_retry = |error: &Error| has_deadline && is_taken(error);
        let bind = retry_while(RETRY_INTERVAL, can_retry, async || session.bind_name(request.clone()).await);
        self.wait_for(subject, async { Some("another session holds the name".to_owned()) }, bind).await
    }

    /// Waits for a call that depends on other sessions. The deadline applies only to the first such wait. A long wait
    /// prints a hint on the terminal, with the reason from `reason`.
    pub async fn wait_for<T>(
        &mut self,
        subject: &str,
        reason: impl Future<Output = Option<String>>,
        call: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Failure> {
        let mut call = std::pin::pin!(call);
        let reason = async {
            sleep(HINT_DELAY).await;
            reason.await.map_or_else(String::new, |reason| format!(": {reason}"))
        };
        let mut reason = std::pin::pin!(reason);
        let deadline = self.deadline;
        let timed_out = async {
            match deadline {
                Some((deadline, _)) => sleep_until(deadline).await,
                None => std::future::pending().await,
            }
        };
        let mut timed_out = std::pin::pin!(timed_out);
        let mut has_hinted = !io::stderr().is_terminal();
        loop {
            tokio::select! {
                biased;
                result = &mut call => {
                    self.deadline = None;
                    return Ok(result?);
                }
                signal = self.signals.next() => return Err(Failure::Interrupted(signal)),
                () = &mut timed_out => {
                    let limit = humantime::format_duration(deadline.map(|(_, limit)| limit).unwrap_or_default());
                    return Err(Failure::NotGranted(format!("{subject}: timed out after {limit}")));
                }
                reason = &mut reason, if !has_hinted => {
                    print_hint(&format!("waiting for {subject}{reason}; press Ctrl-C to give up"));
                    has_hinted = true;
                }
            }
        }
    }

    /// Runs the command under a grant. Without a command, prints the grant and waits until Ctrl-C.
    pub async fn hold_grant(
        &mut self,
        app: &mut App,
        subject: &str,
        grant: NameGrant<'_>,
        command: &[OsString],
    ) -> Result<(), Failure> {
        let NameGrant { event, variable, path, token: fencing_token, header } = grant;
        let fencing_token = fencing_token.unwrap_or_default();
        let token_text = token(Some(&fencing_token));
        if command.is_empty() {
            let report = json::GrantOutput {
                token: Some((&fencing_token).into()),
                ..json::GrantOutput::new(event, path, &self.session)
            };
            app.report_line(&report, &format!("{event}: {subject}, token {token_text}, until Ctrl-C"))?;
        }
        let env = [
            fences::held_variable_with(&app.client, path, Some(&fencing_token), header.as_ref()).await,
            (variable, path.to_owned()),
            (SESSION_ID_VARIABLE, self.session.id().to_owned()),
            ("QUORATE_TOKEN", token_text),
            ("QUORATE_EPOCH", fencing_token.epoch.to_string()),
            ("QUORATE_COUNTER", fencing_token.counter.to_string()),
        ];
        if !command.is_empty() && !self.session.is_live() {
            return Err(Failure::Lost(format!("{subject} was lost before its command was started")));
        }
        self.hold(subject, command, &env).await
    }

    /// Runs the command while `subject` is held. Without a command, waits until Ctrl-C.
    pub async fn hold(&mut self, subject: &str, command: &[OsString], env: &[(&str, String)]) -> Result<(), Failure> {
        if command.is_empty() {
            tokio::select! {
                loss = self.session.lost(Duration::ZERO) => return Err(lost_failure(subject, &loss, "")),
                _ = self.signals.next() => return Ok(()),
            }
        }
        let session = self.session.clone();
        let mut job = Job::start(command, env, Box::new(move || session.left()))?;
        loop {
            tokio::select! {
                biased;
                // Signals come first, because a shutdown or Ctrl-C may have ended the command at the same moment.
                signal = self.signals.next() => {
                    self.interruption = Some(signal);
                    job.forward_signal(signal);
                }
                result = job.wait() => {
                    if job.has_expired(&result) {
                        return Err(lost_failure(subject, &Loss::Silent, "; the command was stopped"));
                    }
                    return result;
                }
                loss = self.session.lost(self.session.ttl() / 3) => {
                    if job.has_ended() {
                        continue;
                    }
                    self.stop(&mut job, &loss).await;
                    return Err(lost_failure(subject, &loss, "; the command was stopped"));
                }
            }
        }
    }

    /// Stops a command before another session can get the grant. Uses SIGTERM while there is time, then SIGKILL.
    async fn stop(&self, job: &mut Job, loss: &Loss) {
        if *loss == Loss::Silent {
            job.signal(Signal::TERM);
            tokio::select! {
                _ = job.wait() => {}
                _ = self.session.lost(Duration::ZERO) => {}
            }
        }
        job.signal(Signal::KILL);
        let _ = job.wait().await;
    }

    async fn close(self) {
        let ttl = humantime::format_duration(self.session.ttl());
        match timeout(CLOSE_TIMEOUT, self.session.close()).await {
            // A session that has already ended counts as closed.
            Ok(Ok(()) | Err(Error::Refused(_))) => {}
            Ok(Err(_)) | Err(_) => {
                print_hint(&format!("no agent answers: everything this session held is free after {ttl}"))
            }
        }
    }
}

/// Whether a call failed because another session holds the name, or the name is reserved.
pub fn is_taken(error: &Error) -> bool {
    matches!(error.reason(), Some(Reason::NameHeld | Reason::NameDelayed))
}

fn lost_failure(subject: &str, loss: &Loss, suffix: &str) -> Failure {
    Failure::Lost(format!("{subject} was lost: {loss}{suffix}"))
}

/// Prints a hint on standard error, if that is a terminal.
pub fn print_hint(text: &str) {
    let mut stderr = io::stderr();
    if stderr.is_terminal() {
        let _ = writeln!(stderr, "{text}");
    }
}

/// A grant, and its presentation to the command and the user.
pub struct NameGrant<'a> {
    /// "held", "leading" or "bound".
    pub event: &'static str,
    /// Environment variable that receives the path.
    pub variable: &'static str,
    pub path: &'a str,
    pub token: Option<v1::Token>,
    pub header: Option<v1::ResponseHeader>,
}
