//! Holds locks and other grants in a session, while a command runs or until Ctrl-C.

use std::ffi::OsString;
use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use quorate::{Client, Error, Loss, Reason, Session, SessionOptions, v1};
use rustix::process::Signal;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::app::App;
use crate::args::SessionArgs;
use crate::failure::Failure;
use crate::job::Job;
use crate::signals::Signals;
use crate::text::coordination::token;
use crate::{fences, json};

/// Timeout for closing the session at the end. After a timeout, the session expires through its TTL.
const CLOSING: Duration = Duration::from_secs(2);
/// Waiting time after which a hint appears on the terminal.
const HINT: Duration = Duration::from_millis(500);

/// Environment variable that passes the session id to a command.
pub const SESSION: &str = "QUORATE_SESSION_ID";

/// Timeout for an operation that must not wait for other sessions.
const AT_ONCE: Duration = Duration::from_secs(1);
/// Pause between attempts while no agent answers, or another session holds a name.
const AGAIN: Duration = Duration::from_millis(250);

/// The session of a command, and all that the session holds.
pub struct HeldSession {
    pub session: Session,
    signals: Signals,
    /// The last signal that this program received while its command ran.
    pub interruption: Option<Signal>,
    /// Deadline for the first grant, and the timeout from which the deadline was computed.
    until: Option<(Instant, Duration)>,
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
    let mut signals = Signals::take()?;
    // Even a free name takes a moment to acquire.
    let until = wait.map(|wait| (Instant::now() + if wait.is_zero() { AT_ONCE } else { wait }, wait));
    let session = tokio::select! {
        opened = open(&client, options, until) => opened?,
        signal = signals.next() => return Err(Failure::Interrupted(signal)),
    };
    let mut held = HeldSession { session, signals, interruption: None, until };
    let result = body(&mut held).await;
    held.close().await;
    result
}

/// Opens a session. Retries up to the deadline while no agent answers.
async fn open(client: &Client, options: SessionOptions, until: Option<(Instant, Duration)>) -> Result<Session, Error> {
    loop {
        match client.open_session(options.clone()).await {
            Err(Error::Unavailable { .. } | Error::Deadline { .. })
                if until.is_some_and(|(until, _)| Instant::now() + AGAIN < until) =>
            {
                sleep(AGAIN).await;
            }
            opened => return opened,
        }
    }
}

impl HeldSession {
    /// Binds a name. With a deadline, retries until no other session holds the name.
    pub async fn bind(&mut self, what: &str, request: v1::BindNameRequest) -> Result<v1::BindNameResponse, Failure> {
        let (session, waits) = (self.session.clone(), self.until.is_some());
        let bind = async {
            loop {
                match session.bind_name(request.clone()).await {
                    Err(error) if waits && is_taken(&error) => sleep(AGAIN).await,
                    bound => return bound,
                }
            }
        };
        self.wait_for(what, async { Some("another session holds the name".to_owned()) }, bind).await
    }

    /// Waits for a call that depends on other sessions. The deadline applies only to the first such wait. A long wait
    /// prints a hint on the terminal, with the reason from `why`.
    pub async fn wait_for<T>(
        &mut self,
        what: &str,
        why: impl Future<Output = Option<String>>,
        call: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Failure> {
        let mut call = std::pin::pin!(call);
        let why = async {
            sleep(HINT).await;
            why.await.map_or_else(String::new, |why| format!(": {why}"))
        };
        let mut why = std::pin::pin!(why);
        let until = self.until;
        let given_up = async {
            match until {
                Some((until, _)) => sleep_until(until).await,
                None => std::future::pending().await,
            }
        };
        let mut given_up = std::pin::pin!(given_up);
        let mut hinted = !io::stderr().is_terminal();
        loop {
            tokio::select! {
                biased;
                result = &mut call => {
                    self.until = None;
                    return Ok(result?);
                }
                signal = self.signals.next() => return Err(Failure::Interrupted(signal)),
                () = &mut given_up => {
                    let limit = humantime::format_duration(until.map(|(_, limit)| limit).unwrap_or_default());
                    return Err(Failure::NotGranted(format!("{what}: timed out after {limit}")));
                }
                why = &mut why, if !hinted => {
                    hint(&format!("waiting for {what}{why}; press Ctrl-C to give up"));
                    hinted = true;
                }
            }
        }
    }

    /// Runs the command under a grant. Without a command, prints the grant and waits until Ctrl-C.
    pub async fn keep(
        &mut self,
        app: &mut App,
        what: &str,
        grant: Grant<'_>,
        command: &[OsString],
    ) -> Result<(), Failure> {
        let Grant { event, variable, path, token: granted, header } = grant;
        let granted = granted.unwrap_or_default();
        let number = token(Some(&granted));
        if command.is_empty() {
            let told = json::Held { token: Some((&granted).into()), ..json::Held::new(event, path, &self.session) };
            app.report_line(&told, &format!("{event}: {what}, token {number}, until Ctrl-C"))?;
        }
        let env = [
            fences::extended(&app.client, path, Some(&granted), header.as_ref()).await,
            (variable, path.to_owned()),
            (SESSION, self.session.id().to_owned()),
            ("QUORATE_TOKEN", number),
            ("QUORATE_EPOCH", granted.epoch.to_string()),
            ("QUORATE_COUNTER", granted.counter.to_string()),
        ];
        if !command.is_empty() && !self.session.is_live() {
            return Err(Failure::Lost(format!("{what} was lost before its command was started")));
        }
        self.hold(what, command, &env).await
    }

    /// Runs the command while `what` is held. Without a command, waits until Ctrl-C.
    pub async fn hold(&mut self, what: &str, command: &[OsString], env: &[(&str, String)]) -> Result<(), Failure> {
        if command.is_empty() {
            tokio::select! {
                loss = self.session.lost(Duration::ZERO) => return Err(lost(what, &loss, "")),
                _ = self.signals.next() => return Ok(()),
            }
        }
        let mut job = Job::start(command, env, Some(&self.session))?;
        loop {
            tokio::select! {
                biased;
                // Signals come first, because a shutdown or Ctrl-C may have ended the command at the same moment.
                signal = self.signals.next() => {
                    self.interruption = Some(signal);
                    job.pass_on(signal);
                }
                ended = job.ended() => {
                    if job.has_expired(&ended) {
                        return Err(lost(what, &Loss::Silent, "; the command was stopped"));
                    }
                    return ended;
                }
                loss = self.session.lost(self.session.ttl() / 3) => {
                    if job.has_ended() {
                        continue;
                    }
                    self.stop(&mut job, &loss).await;
                    return Err(lost(what, &loss, "; the command was stopped"));
                }
            }
        }
    }

    /// Stops a command before another session can get the grant. Uses SIGTERM while there is time, then SIGKILL.
    async fn stop(&self, job: &mut Job, loss: &Loss) {
        if *loss == Loss::Silent {
            job.signal(Signal::TERM);
            tokio::select! {
                _ = job.ended() => {}
                _ = self.session.lost(Duration::ZERO) => {}
            }
        }
        job.signal(Signal::KILL);
        let _ = job.ended().await;
    }

    async fn close(self) {
        let left = humantime::format_duration(self.session.ttl());
        match timeout(CLOSING, self.session.close()).await {
            // A session that has already ended counts as closed.
            Ok(Ok(()) | Err(Error::Refused(_))) => {}
            Ok(Err(_)) | Err(_) => {
                hint(&format!("no agent answers: everything this session held is free after {left}"))
            }
        }
    }
}

/// Whether a call failed because another session holds the name, or the name is reserved.
pub fn is_taken(error: &Error) -> bool {
    matches!(error.reason(), Some(Reason::NameHeld | Reason::NameDelayed))
}

fn lost(what: &str, loss: &Loss, then: &str) -> Failure {
    Failure::Lost(format!("{what} was lost: {loss}{then}"))
}

/// Prints a hint on standard error, if that is a terminal.
fn hint(text: &str) {
    let mut stderr = io::stderr();
    if stderr.is_terminal() {
        let _ = writeln!(stderr, "{text}");
    }
}

/// A grant, and its presentation to the command and the user.
pub struct Grant<'a> {
    /// "held", "leading" or "bound".
    pub event: &'static str,
    /// Environment variable that receives the path.
    pub variable: &'static str,
    pub path: &'a str,
    pub token: Option<v1::Token>,
    pub header: Option<v1::ResponseHeader>,
}
