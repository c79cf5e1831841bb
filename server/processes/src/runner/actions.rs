//! Executes the actions that clients request, and compares the role of the instance with the result of the last one.

use std::{
    collections::VecDeque,
    fs::{self, Permissions},
    io::{self, BufReader, PipeReader, Read as _, Write as _},
    os::unix::{
        fs::PermissionsExt as _,
        net::{UnixListener, UnixStream},
    },
    sync::mpsc::SyncSender,
    time::Duration,
};

use rustix::net::{RecvFlags, recv};

use super::{
    input::Input,
    machine::Machine,
    state::{Phase, Role},
    thread::thread,
};
use crate::{
    action::{Action, ActionCommand, FoundRole},
    action_client::{ActionRequest, ActionResult},
    event::{Event, Health},
    exit::Exit,
    folder::Folder,
    moment::Moment,
    wire::{self, MAX_LINE_BYTES},
};

/// The variable that is set for all actions from a promotion to its demotion.
const ROLE_VARIABLE: &str = "QUORATE_HAS_ROLE";
/// Maximum number of bytes that are read of a score.
const MAX_OUTPUT_BYTES: u64 = 256;
/// Shortest pause before a monitor command: after a step of a promotion, and after the last one if a daemon exits.
const MIN_MONITOR_PAUSE: Duration = Duration::from_secs(1);

/// The actions of an instance, and its role.
#[derive(Default)]
pub(super) struct Actions {
    queue: VecDeque<Client>,
    running: Option<Running>,
    role: ExpectedRole,
    /// Whether a promotion was killed. Its request may still take effect, so no demotion counts.
    has_aborted_promotion: bool,
    /// The reason why the last change of the role has failed, if that leads to a kill.
    change_failure: Option<String>,
    /// The end of the last monitor command.
    monitored_at: Option<Moment>,
}

/// A client that waits for the result of its action.
pub(super) struct Client {
    request: ActionRequest,
    stream: UnixStream,
}

/// An action whose command runs.
struct Running {
    client: Client,
    pid: i32,
    deadline: Moment,
    /// The standard output of `Score`.
    output: Option<PipeReader>,
}

/// The role that the actions have left the instance in.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum ExpectedRole {
    #[default]
    Unpromoted,
    /// A promotion or a demotion has begun, and has not succeeded.
    Changing,
    Promoted,
}

/// Accepts clients. Each gets a thread that reads its request, and wakes the loop when it disconnects.
pub(super) fn listen(folder: &Folder, inputs: SyncSender<Input>) -> io::Result<()> {
    let path = folder.action_socket();
    let listener = UnixListener::bind(&path)?;
    fs::set_permissions(&path, Permissions::from_mode(0o600))?;
    thread("actions", move || {
        for stream in listener.incoming().flatten() {
            let inputs = inputs.clone();
            let _ = thread("client", move || drop(serve(stream, &inputs)));
        }
    })
}

fn serve(stream: UnixStream, inputs: &SyncSender<Input>) -> io::Result<()> {
    let mut reader = BufReader::new(stream.try_clone()?);
    let request = wire::decode(&wire::read_line(&mut reader, MAX_LINE_BYTES)?.unwrap_or_default())?;
    let _ = inputs.send(Input::Action(Client { request, stream }));
    let _ = reader.read(&mut [0]);
    let _ = inputs.send(Input::Timer);
    Ok(())
}

impl Client {
    fn is_connected(&self) -> bool {
        recv(&self.stream, &mut [0; 1], RecvFlags::PEEK | RecvFlags::DONTWAIT) == Err(rustix::io::Errno::AGAIN)
    }

    /// Sends the result, which fits into the buffer of the socket.
    fn respond(mut self, result: &ActionResult) {
        let _ = wire::encode(result).and_then(|line| self.stream.write_all(&line));
    }
}

impl Actions {
    pub(super) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    pub(super) fn deadline(&self) -> Option<Moment> {
        self.running.as_ref().map(|running| running.deadline)
    }

    fn kill_reason(&self) -> String {
        format!("it was killed, since {}", self.change_failure.as_deref().unwrap_or("its role had to end at once"))
    }

    /// Returns the cause of an exit, if the role has killed the process.
    pub(super) fn kill_by_role(&self, exit: Exit) -> Option<String> {
        (matches!(exit, Exit::Signal(_)) && self.change_failure.is_some()).then(|| self.kill_reason())
    }
}

impl Machine {
    pub(super) fn on_action_request(&mut self, client: Client) {
        if client.request.action == Action::Release {
            self.emit(Event::RoleKilled(self.actions.kill_reason()));
            // A monitor command that has begun since the kill may hang on what is left, and the release would wait for it.
            if let Some(job) = self.job.as_ref().filter(|job| job.role == Role::Monitor) {
                self.kill_job(job.pid);
            }
        }
        self.actions.queue.push_back(client);
    }

    /// Kills an action that nobody waits for, or that is late, and starts the next one.
    pub(super) fn advance_actions(&mut self, now: Moment) {
        let is_void = |running: &mut Running| running.deadline <= now || !running.client.is_connected();
        if let Some(running) = self.actions.running.take_if(is_void) {
            self.actions.has_aborted_promotion |= running.client.request.action == Action::Promote;
            match running.client.request.action {
                Action::Promote => self.actions.change_failure = Some("its promotion did not end in time".into()),
                Action::Demote => self.actions.change_failure = Some("its demotion did not end in time".into()),
                _ => {}
            }
            self.abort_action(running, "it took too long");
        }
        self.actions.queue.retain(Client::is_connected);
        while self.actions.running.is_none()
            && let Some(index) = self.actions.queue.iter().position(|client| !self.must_wait(client.request.action))
            && let Some(client) = self.actions.queue.remove(index)
        {
            self.begin_action(client);
        }
    }

    /// Kills the action that runs, because the instance stops.
    pub(super) fn cancel_action(&mut self) {
        if let Some(running) = self.actions.running.take() {
            self.abort_action(running, "its instance is stopping");
        }
    }

    fn abort_action(&self, running: Running, reason: &str) {
        self.kill_job(running.pid);
        running.client.respond(&Err(reason.to_owned()));
    }

    fn must_wait(&self, action: Action) -> bool {
        match self.phase {
            Phase::Starting | Phase::Cleanup(_) => true,
            Phase::Up => self.job.as_ref().is_some_and(|job| job.role == Role::Monitor),
            // The end of the instance is its demotion.
            Phase::Stopping(_) => action == Action::Demote,
            Phase::Gone(..) | Phase::Done => false,
        }
    }

    fn begin_action(&mut self, client: Client) {
        let (action, role) = (client.request.action, self.actions.role);
        let command =
            self.launch.program.actions.get(if action == Action::Correct { &Action::Demote } else { &action });
        let command = match (&self.phase, action) {
            (Phase::Gone(..) | Phase::Done, Action::Demote | Action::Release) => None,
            (Phase::Up, Action::Correct) if role != ExpectedRole::Unpromoted => None,
            (Phase::Up, _) | (Phase::Stopping(_), Action::Release) => command.cloned(),
            _ => return client.respond(&Err("its instance is stopping".to_owned())),
        };
        if matches!(action, Action::Promote | Action::Demote | Action::Release) {
            self.actions.role = ExpectedRole::Changing;
        }
        match command.map(|command| self.spawn_action(&client.request, &command)) {
            None => self.end_action(client, Ok(String::new())),
            Some(Err(reason)) => self.end_action(client, Err(reason)),
            Some(Ok((pid, deadline, output))) => self.actions.running = Some(Running { client, pid, deadline, output }),
        }
    }

    fn spawn_action(
        &self,
        request: &ActionRequest,
        command: &ActionCommand,
    ) -> Result<(i32, Moment, Option<PipeReader>), String> {
        let log = self.log.as_ref().ok_or("the log is closed")?;
        let ((mut stdout, stderr), mut output) = (log.writers().map_err(|error| error.to_string())?, None);
        if request.action == Action::Score {
            let (reader, writer) = io::pipe().map_err(|error| error.to_string())?;
            rustix::io::ioctl_fionbio(&reader, true).map_err(|error| error.to_string())?;
            (stdout, output) = (writer, Some(reader));
        }
        log.take_reasons();
        let mut launch = self.launch.clone();
        launch.program.environment.variables.remove(crate::PROMOTED_VARIABLE);
        launch.program.environment.variables.extend(request.variables.clone());
        if matches!(request.action, Action::Promote | Action::Demote) || self.actions.role == ExpectedRole::Promoted {
            launch.program.environment.variables.insert(ROLE_VARIABLE.to_owned(), "1".to_owned());
        }
        let pid = self.spawner.spawn(&launch, &command.argv, (stdout, stderr)).map_err(|error| error.to_string())?;
        self.children.watch();
        Ok((pid, Moment::now().after(command.timeout), output))
    }

    /// Handles the exit of a child that is no job: an action, or a detached process.
    pub(super) fn on_other_exit(&mut self, pid: i32, exit: Exit) {
        let Some(Running { client, output, .. }) = self.actions.running.take_if(|running| running.pid == pid) else {
            if self.in_maintenance {
                let variables = &mut self.launch.program.environment.variables;
                variables.insert(crate::FOREIGN_PROCESSES_VARIABLE.to_owned(), "1".to_owned());
            }
            return self.monitor_soon();
        };
        let mut text = Vec::new();
        // The read ends with an error if a child of the command keeps the pipe open.
        output.into_iter().for_each(|pipe| drop(pipe.take(MAX_OUTPUT_BYTES).read_to_end(&mut text)));
        let result = match (client.request.action, exit) {
            (Action::CheckRole, Exit::Code(code @ (0 | 1))) => {
                self.check_role(if code == 0 { FoundRole::Promoted } else { FoundRole::Unpromoted });
                Ok(String::new())
            }
            (Action::Demote, _) if self.actions.has_aborted_promotion => {
                Err("its unfinished promotion may still take effect".to_owned())
            }
            (_, Exit::Code(0)) => Ok(String::from_utf8_lossy(&text).into_owned()),
            _ => Err(self.exit_reasons().last.unwrap_or_else(|| format!("it {exit}"))),
        };
        self.end_action(client, result);
    }

    fn end_action(&mut self, client: Client, result: ActionResult) {
        match (client.request.action, &result) {
            (Action::Promote, Ok(_)) => self.actions.role = ExpectedRole::Promoted,
            (Action::Demote | Action::Release, Ok(_)) => {
                (self.actions.role, self.actions.change_failure) = (ExpectedRole::Unpromoted, None);
            }
            (Action::Demote, Err(reason)) => {
                self.actions.change_failure.get_or_insert_with(|| format!("its demotion failed: {reason}"));
            }
            _ => {}
        }
        // The next action of a promotion follows at once, and must not wait for a monitor command.
        if matches!(client.request.action, Action::Promote | Action::Notify) && result.is_ok() {
            self.monitor_at = self.monitor_at.map(|due| due.max(Moment::now().after(MIN_MONITOR_PAUSE)));
        }
        client.respond(&result);
    }

    /// Brings the next monitor command forward. The process that has exited may be the daemon of a replica, and a
    /// failover must not wait for the interval.
    fn monitor_soon(&mut self) {
        if !self.launch.program.actions.is_empty() {
            let earliest = self.actions.monitored_at.map_or_else(Moment::now, |end| end.after(MIN_MONITOR_PAUSE));
            self.monitor_at = self.monitor_at.map(|due| due.min(earliest));
        }
    }

    /// Returns the health for a monitor command's exit, and reports a wrong role. A failure in the promoted role is one of
    /// the role: its demotion may repair the instance.
    pub(super) fn health_in_role(&mut self, exit: Exit, health: Health) -> Health {
        self.actions.monitored_at = Some(Moment::now());
        let found = match exit {
            _ if self.launch.program.actions.is_empty() => return health,
            Exit::Code(0 | 190) => FoundRole::Unpromoted,
            Exit::Code(8 | 191) => FoundRole::Promoted,
            Exit::Code(9) if self.actions.role != ExpectedRole::Unpromoted => FoundRole::Failed,
            _ => return self.actions.kill_by_role(exit).map_or(health, Health::Failed),
        };
        self.check_role(found);
        Health::Good
    }

    fn check_role(&mut self, found: FoundRole) {
        let is_wrong = match self.actions.role {
            ExpectedRole::Unpromoted => found != FoundRole::Unpromoted,
            ExpectedRole::Promoted => found != FoundRole::Promoted,
            ExpectedRole::Changing => false,
        };
        if is_wrong {
            self.emit(Event::WrongRole(found));
        }
    }
}
