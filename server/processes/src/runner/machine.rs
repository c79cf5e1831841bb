//! The runner's event loop: handles one input at a time, and expired deadlines before each input.

use std::{
    fs::File,
    io,
    sync::mpsc::{Receiver, SyncSender},
    time::Duration,
};

use super::{
    actions::Actions,
    children::{Children, ReapResult},
    error_log::log_error,
    input::{INPUT_CAPACITY, Input},
    log::Log,
    notify::NotifySocket,
    state::{AgentState, FreezeState, Job, Phase},
    timer::Timer,
    writer::write_later,
};
use crate::{
    end::StopReason,
    event::{Event, Health, Notification},
    exit::Exit,
    folder::Folder,
    launch::Launch,
    moment::{Moment, RightToRun},
    process::{ProcessId, Stat, descendants},
    program::LapsePolicy,
    refusal::Refusal,
    run_record::RunRecord,
    snapshot::Snapshot,
    spawn::Spawner,
    wire::{Order, Report, VERSION},
};

/// Timeout for writing the last reports to the agent.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum time that a start waits until its process is recorded in the run record.
const RECORD_TIMEOUT: Duration = Duration::from_secs(1);

/// The state machine of the runner.
pub(super) struct Machine {
    pub(super) launch: Launch,
    pub(super) spawner: Spawner,
    pub(super) log: Option<Log>,
    pub(super) children: Children,
    notify_socket: NotifySocket,
    timer: Timer,
    _lock: File,
    pub(super) sender: SyncSender<Input>,
    inputs: Receiver<Input>,
    pub(super) record: RunRecord,
    pub(super) phase: Phase,
    pub(super) job: Option<Job>,
    pub(super) actions: Actions,
    pub(super) agent: AgentState,
    pub(super) right: RightToRun,
    pub(super) lapsed: bool,
    /// Whether the instance is in maintenance: it runs without monitoring, regardless of its right and of the agent.
    pub(super) in_maintenance: bool,
    pub(super) frozen: Option<FreezeState>,
    pub(super) ready: bool,
    /// Whether the service has reported a failure.
    has_reported_failure: bool,
    pub(super) exit: Option<Exit>,
    /// Whether the stop command has something to undo.
    pub(super) needs_undo: bool,
    /// The time of the next run of the monitor command.
    pub(super) monitor_at: Option<Moment>,
    /// The deadline for the next watchdog notification.
    pub(super) watchdog_at: Option<Moment>,
    status: Option<String>,
    /// The folders of the instances that end first when the agent is gone.
    pub(super) dependents: Vec<Folder>,
    /// Whether the runner waits for the dependents to end.
    pub(super) awaits_dependents: bool,
}

impl Machine {
    /// Starts the threads of the log, the children and the timer.
    pub(super) fn new(
        launch: Launch,
        spawner: Spawner,
        lock: File,
        notify_socket: NotifySocket,
        sender: SyncSender<Input>,
        inputs: Receiver<Input>,
    ) -> io::Result<Self> {
        let says_begun = matches!(launch.program.kind, crate::Kind::Commands { says_begun: true, .. });
        Ok(Self {
            log: Some(Log::start(spawner.folder(), launch.program.log)?),
            children: Children::start(sender.clone())?,
            timer: Timer::start(sender.clone())?,
            record: RunRecord::new(&launch)?,
            right: launch.right,
            launch,
            spawner,
            notify_socket,
            _lock: lock,
            sender,
            inputs,
            phase: Phase::Starting,
            job: None,
            actions: Actions::default(),
            agent: AgentState::awaiting_first(),
            lapsed: false,
            in_maintenance: false,
            frozen: None,
            ready: false,
            has_reported_failure: false,
            exit: None,
            needs_undo: !says_begun,
            monitor_at: None,
            watchdog_at: None,
            status: None,
            dependents: Vec::new(),
            awaits_dependents: false,
        })
    }

    /// Records the runner in the run record, starts the program, and records its process too.
    pub(super) fn start(mut self) -> Result<Self, Refusal> {
        let system = |error: io::Error| Refusal::System(error.to_string());
        self.spawner.folder().write_run_record(&self.record).map_err(system)?;
        // The launcher may have been delayed or suspended.
        if self.right.is_expired(Moment::now()) {
            return Err(Refusal::RightOver);
        }
        self.start_program()?;
        self.record.service = self.job.as_ref().and_then(|job| ProcessId::of(job.pid));
        let limit = self.right.expiry().map_or(RECORD_TIMEOUT, |end| end.until(Moment::now()).min(RECORD_TIMEOUT));
        let _ = self.update_record().recv_timeout(limit);
        Ok(self)
    }

    /// Rewrites the run record in the background. If that fails, the processes of the instance are still found by their
    /// environment.
    pub(super) fn update_record(&self) -> Receiver<()> {
        let (folder, record) = (self.spawner.folder().clone(), self.record.clone());
        write_later(move || {
            if folder.is_working_folder() {
                if let Err(error) = folder.write_run_record(&record) {
                    log_error(format_args!("the facts cannot be written: {error}"));
                }
                folder.reserve_space();
            }
        })
    }

    /// Runs the event loop until the runner's work is done.
    pub(super) fn run(mut self) {
        while !matches!(self.phase, Phase::Done) {
            if let Err(error) = self.timer.set(self.next_deadline()) {
                log_error(format_args!("the timer cannot be set: {error}"));
            }
            let Ok(input) = self.inputs.recv() else { break };
            self.handle(input);
            // An order that came before the end of a process may be its reason.
            for _ in 0..INPUT_CAPACITY {
                let Ok(input) = self.inputs.try_recv() else { break };
                self.handle(input);
            }
            self.handle_deadlines(Moment::now());
            self.reap();
            self.advance_actions(Moment::now());
        }
        if let Some(folder) = self.own_folder() {
            folder.remove_sockets();
        }
        if let Some(connection) = self.agent.connection.take() {
            connection.finish(FLUSH_TIMEOUT);
        }
    }

    /// Returns the folder, unless it was removed during this run: a new folder at that path may belong to another
    /// runner.
    pub(super) fn own_folder(&self) -> Option<&Folder> {
        Some(self.spawner.folder()).filter(|folder| folder.is_working_folder())
    }

    fn handle(&mut self, input: Input) {
        // Deadlines come first: a right that expired while this process was suspended has lapsed, even if a renewal
        // came since.
        self.handle_deadlines(Moment::now());
        match input {
            // Both only wake the loop, which checks deadlines and exited children after every input.
            Input::ChildExited | Input::Timer => {}
            Input::Connected(stream) => self.on_connected(stream),
            Input::Disconnected(number) => self.on_disconnected(number),
            Input::Order(number, order) if self.agent.is_current(number) => self.on_order(order),
            Input::Order(..) => {}
            Input::Action(client) => self.on_action_request(client),
            Input::Notifications => {
                self.read_notifications();
                self.notify_socket.watch();
            }
            Input::DependentsEnded => self.begin_stop(StopReason::Orphaned, self.launch.program.loss_timeout),
            Input::Terminate => self.begin_stop(StopReason::Terminated, self.launch.program.stop_timeout),
        }
    }

    fn on_order(&mut self, order: Order) {
        match order {
            Order::Renew(right) => self.on_renewed(right),
            Order::Dependents(names) => {
                self.dependents =
                    names.iter().map(|name| Folder::new(&self.spawner.folder().path().with_file_name(name))).collect();
            }
            Order::Monitor { command, interval, timeout } => self.set_monitor(command, interval, timeout),
            Order::ExtendStop { timeout, command } => self.raise_stop_timeout(timeout, command),
            // A restarted agent does not know the sequence in which the instances must end.
            Order::Stop { timeout: None } if self.awaits_dependents => {}
            Order::Stop { timeout } => {
                self.begin_stop(StopReason::Stopped, timeout.unwrap_or(self.launch.program.stop_timeout))
            }
            Order::Freeze => self.begin_freezing(|frozen| frozen.by_agent = true),
            Order::Thaw => self.try_thaw(|frozen| frozen.by_agent = false),
            Order::Signal(signal) => self.signal_program(signal),
            Order::Keep(enabled) => self.set_maintenance(enabled),
            Order::Bye => {
                self.agent.released = true;
                if matches!(self.phase, Phase::Gone(..)) {
                    self.phase = Phase::Done;
                }
            }
        }
    }

    fn read_notifications(&mut self) {
        self.notify_socket.read().into_iter().for_each(|notification| self.on_notification(notification));
    }

    fn on_notification(&mut self, notification: Notification) {
        match notification {
            Notification::Unwell => {
                self.has_reported_failure = true;
                return self.report_failure();
            }
            Notification::WatchdogEvery(period) => {
                self.launch.program.watchdog = Some(period).filter(|period| !period.is_zero())
            }
            Notification::MainPid(pid) => return self.on_main_process(pid),
            Notification::Extend(extension) => self.extend_kill_deadline(extension),
            Notification::Begun => return self.on_begun(),
            _ => {}
        }
        if matches!(notification, Notification::Ready | Notification::Watchdog | Notification::WatchdogEvery(_)) {
            self.watchdog_at = self.launch.program.watchdog.map(|interval| Moment::now().after(interval));
        }
        if let Notification::Status(status) = &notification {
            self.status = Some(status.clone());
            if let Some(job) = &mut self.job {
                job.status = Some(status.clone());
            }
        }
        // `READY=1` from a process that a command starts does not count: the command itself reports when the service is
        // ready.
        let is_daemon = matches!(self.launch.program.kind, crate::Kind::Daemon { .. });
        let is_first = notification == Notification::Ready && !self.ready && is_daemon;
        self.emit(Event::Notify(notification));
        if is_first {
            self.on_ready();
        }
    }

    /// Reports the service's own failure, which it sends only once. Each agent gets it: the last one may have died unnoticed.
    pub(super) fn report_failure(&self) {
        if let Some(connection) = self.agent.connection.as_ref().filter(|_| self.has_reported_failure) {
            let reason = "the service reported a failure (WATCHDOG=trigger)".to_owned();
            connection.send(&Report::Event(Event::Monitor(Health::Failed(reason))));
        }
    }

    /// Handles the deadlines that have expired.
    fn handle_deadlines(&mut self, now: Moment) {
        let is_expired = |moment: Option<Moment>| moment.is_some_and(|moment| moment <= now);
        if !self.in_maintenance && !self.lapsed && self.right.is_expired(now) {
            self.on_lapsed();
        }
        if is_expired(self.agent.deadline) {
            self.on_agent_timeout();
        }
        if self.frozen.is_none() && !self.in_maintenance {
            if is_expired(self.job.as_ref().and_then(|job| job.deadline)) {
                self.on_job_timeout();
            }
            if is_expired(self.next_monitor()) {
                self.monitor_at = None;
                self.run_monitor();
            }
            if let Some(silent) = self.launch.program.watchdog.filter(|_| is_expired(self.watchdog_at)) {
                // Repeat until the service notifies again, so that an agent that connects later gets the event too.
                self.watchdog_at = Some(now.after(silent));
                self.emit(Event::Unhealthy { silent });
            }
        }
        if self.frozen.as_ref().is_some_and(|frozen| frozen.recheck_at <= now) {
            self.freeze();
        }
        match &self.phase {
            Phase::Cleanup(deadline) if *deadline <= now => self.kill_leftovers(),
            Phase::Stopping(stopping) if is_expired(stopping.next_deadline()) => self.continue_stop(now),
            Phase::Gone(_, deadline) if *deadline <= now => self.phase = Phase::Done,
            _ => {}
        }
    }

    /// Returns the next deadline.
    fn next_deadline(&self) -> Option<Moment> {
        let phase = match &self.phase {
            Phase::Cleanup(deadline) | Phase::Gone(_, deadline) => Some(*deadline),
            Phase::Stopping(stopping) => stopping.next_deadline(),
            Phase::Done => Some(Moment(0)),
            Phase::Starting | Phase::Up => None,
        };
        let right = self
            .right
            .expiry()
            .filter(|_| !self.in_maintenance && !self.lapsed && !matches!(self.phase, Phase::Gone(..)));
        let work = match &self.frozen {
            None if self.in_maintenance => [None; 3],
            Some(frozen) => [Some(frozen.recheck_at), None, None],
            None => [self.job.as_ref().and_then(|job| job.deadline), self.next_monitor(), self.watchdog_at],
        };
        [phase, right, self.agent.deadline, self.actions.deadline()].into_iter().chain(work).flatten().min()
    }

    /// Returns the time of the next monitor command. It waits for an action.
    fn next_monitor(&self) -> Option<Moment> {
        self.monitor_at.filter(|_| !self.actions.is_running())
    }

    /// Reaps all children that have exited, and notices when none is left.
    pub(super) fn reap(&mut self) {
        loop {
            match self.children.try_reap() {
                ReapResult::Exited(pid, exit) => {
                    // Its last datagram may give the reason, or name the process that takes its place.
                    self.read_notifications();
                    self.on_exit(pid, exit);
                }
                ReapResult::Running => return self.children.watch(),
                ReapResult::NoChildren => return self.on_no_children(),
            }
        }
    }

    /// Returns all processes of the instance, or none if `/proc` cannot be read. The read is retried later.
    pub(super) fn processes(&self) -> Vec<Stat> {
        descendants(self.record.runner.pid).unwrap_or_else(|error| {
            log_error(format_args!("/proc cannot be read: {error}"));
            Vec::new()
        })
    }

    /// Sends an event to the agent, if one is connected.
    pub(super) fn emit(&mut self, event: Event) {
        let lossy = event.is_lossy();
        let Some(connection) = self.agent.connection.as_ref() else { return };
        if !connection.send(&Report::Event(event)) && !lossy {
            // The agent would miss an essential event. When it reconnects, it gets a snapshot of the instance.
            let number = connection.number;
            self.on_disconnected(number);
        }
    }

    pub(super) fn snapshot(&self) -> Snapshot {
        let (stopping, end) = match &self.phase {
            Phase::Stopping(stop) => (Some(stop.reason.clone()), None),
            Phase::Gone(end, _) => (Some(end.why.clone()), Some((**end).clone())),
            _ => (None, None),
        };
        Snapshot {
            version: VERSION,
            run: self.launch.run,
            runner: self.record.runner,
            service: self.record.service,
            ready: self.ready,
            status: self.status.clone(),
            frozen: self.frozen.as_ref().is_some_and(|frozen| frozen.reported),
            lapsed: self.lapsed,
            kept: self.in_maintenance,
            stopping,
            exit: self.exit,
            end,
        }
    }

    fn on_lapsed(&mut self) {
        self.lapsed = true;
        if matches!(self.phase, Phase::Gone(..) | Phase::Done) {
            return;
        }
        self.emit(Event::Lapsed);
        let is_stopping = matches!(self.phase, Phase::Stopping(_));
        match self.launch.program.lapse {
            LapsePolicy::CarryOn => {}
            // An instance that is ending cannot be frozen as well, so it ends sooner instead.
            LapsePolicy::Freeze if !is_stopping => self.begin_freezing(|frozen| frozen.by_lapse = true),
            LapsePolicy::Freeze | LapsePolicy::Stop => {
                self.begin_stop(StopReason::Lapsed, self.launch.program.loss_timeout)
            }
        }
    }

    /// Turns maintenance on or off. After maintenance, the right lasts until the agent sends another one, and
    /// monitoring restarts: deadlines that passed meanwhile are ignored.
    fn set_maintenance(&mut self, enabled: bool) {
        if std::mem::replace(&mut self.in_maintenance, enabled) == enabled {
            return;
        }
        if enabled {
            return self.on_renewed(RightToRun::Forever);
        }
        let now = Moment::now();
        self.watchdog_at = self.watchdog_at.and(self.launch.program.watchdog).map(|interval| now.after(interval));
        self.monitor_at = self.monitor_at.map(|_| now);
    }

    fn on_renewed(&mut self, right: RightToRun) {
        self.right = right;
        if !right.is_expired(Moment::now()) && self.lapsed {
            self.lapsed = false;
            self.try_thaw(|frozen| frozen.by_lapse = false);
        }
    }
}
