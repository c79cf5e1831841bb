//! The runner's event loop: handles one input at a time, and expired deadlines before each input.

use std::{
    fs::File,
    io,
    sync::mpsc::{Receiver, SyncSender},
    time::Duration,
};

use super::{
    children::{Children, Next},
    complain::complain,
    input::{Input, QUEUE},
    log::Log,
    notify::Notices,
    state::{Agent, Frozen, Job, Phase},
    timer::Timer,
    writer::write_later,
};
use crate::{
    end::Why,
    event::{Event, Health, Notice},
    exit::Exit,
    facts::Facts,
    folder::Folder,
    launch::Launch,
    moment::{Moment, Right},
    process::{ProcessId, Stat, below},
    program::Lapse,
    refusal::Refusal,
    snapshot::Snapshot,
    spawn::Spawner,
    wire::{Order, Report, VERSION},
};

/// Timeout for writing the last reports to the agent.
const LAST_WORDS: Duration = Duration::from_secs(1);
/// Maximum time that a start waits until its process is recorded in the run record.
const FIRST_FACTS: Duration = Duration::from_secs(1);

/// The state machine of the runner.
pub(super) struct Machine {
    pub(super) launch: Launch,
    pub(super) spawner: Spawner,
    pub(super) log: Option<Log>,
    pub(super) children: Children,
    notices: Notices,
    timer: Timer,
    _lock: File,
    pub(super) sender: SyncSender<Input>,
    inputs: Receiver<Input>,
    pub(super) facts: Facts,
    pub(super) phase: Phase,
    pub(super) job: Option<Job>,
    pub(super) agent: Agent,
    pub(super) right: Right,
    pub(super) lapsed: bool,
    /// Whether the instance is in maintenance: it runs without monitoring, regardless of its right and of the agent.
    pub(super) kept: bool,
    pub(super) frozen: Option<Frozen>,
    pub(super) ready: bool,
    /// Whether the service has reported a failure that no agent has received yet.
    untold_failure: bool,
    pub(super) exit: Option<Exit>,
    /// Whether the stop command has something to undo.
    pub(super) undo: bool,
    /// The time of the next run of the monitor command.
    pub(super) look_at: Option<Moment>,
    /// The deadline for the next watchdog notification.
    pub(super) silent_at: Option<Moment>,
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
        notices: Notices,
        sender: SyncSender<Input>,
        inputs: Receiver<Input>,
    ) -> io::Result<Self> {
        let says_begun = matches!(launch.program.kind, crate::Kind::Commands { says_begun: true, .. });
        Ok(Self {
            log: Some(Log::start(spawner.folder(), launch.program.log)?),
            children: Children::start(sender.clone())?,
            timer: Timer::start(sender.clone())?,
            facts: Facts::new(&launch)?,
            right: launch.right,
            launch,
            spawner,
            notices,
            _lock: lock,
            sender,
            inputs,
            phase: Phase::Starting,
            job: None,
            agent: Agent::expected(),
            lapsed: false,
            kept: false,
            frozen: None,
            ready: false,
            untold_failure: false,
            exit: None,
            undo: !says_begun,
            look_at: None,
            silent_at: None,
            status: None,
            dependents: Vec::new(),
            awaits_dependents: false,
        })
    }

    /// Records the runner in the run record, starts the program, and records its process too.
    pub(super) fn start(mut self) -> Result<Self, Refusal> {
        let system = |why: io::Error| Refusal::System(why.to_string());
        self.spawner.folder().write_facts(&self.facts).map_err(system)?;
        // The launcher may have been delayed or suspended.
        if self.right.is_over(Moment::now()) {
            return Err(Refusal::RightOver);
        }
        self.start_program()?;
        self.facts.service = self.job.as_ref().and_then(|job| ProcessId::of(job.pid));
        let limit = self.right.end().map_or(FIRST_FACTS, |end| end.until(Moment::now()).min(FIRST_FACTS));
        let _ = self.update_facts().recv_timeout(limit);
        Ok(self)
    }

    /// Rewrites the run record in the background. If that fails, the processes of the instance are still found by their
    /// environment.
    pub(super) fn update_facts(&self) -> Receiver<()> {
        let (folder, facts) = (self.spawner.folder().clone(), self.facts.clone());
        write_later(move || {
            if folder.is_working_folder() {
                if let Err(why) = folder.write_facts(&facts) {
                    complain(format_args!("the facts cannot be written: {why}"));
                }
                folder.keep_room();
            }
        })
    }

    /// Runs the event loop until the runner's work is done.
    pub(super) fn run(mut self) {
        while !matches!(self.phase, Phase::Left) {
            if let Err(why) = self.timer.set(self.next()) {
                complain(format_args!("the timer cannot be set: {why}"));
            }
            let Ok(input) = self.inputs.recv() else { break };
            self.take(input);
            // An order that came before the end of a process may be its reason.
            for _ in 0..QUEUE {
                let Ok(input) = self.inputs.try_recv() else { break };
                self.take(input);
            }
            self.due(Moment::now());
            self.reap();
        }
        if let Some(folder) = self.own_folder() {
            folder.close();
        }
        if let Some(connection) = self.agent.connection.take() {
            connection.finish(LAST_WORDS);
        }
    }

    /// Returns the folder, unless it was removed during this run: a new folder at that path may belong to another
    /// runner.
    pub(super) fn own_folder(&self) -> Option<&Folder> {
        Some(self.spawner.folder()).filter(|folder| folder.is_working_folder())
    }

    fn take(&mut self, input: Input) {
        // Deadlines come first: a right that expired while this process was suspended has lapsed, even if a renewal
        // came since.
        self.due(Moment::now());
        match input {
            // Both only wake the loop, which checks deadlines and exited children after every input.
            Input::Child | Input::Timer => {}
            Input::Connected(stream) => self.on_connected(stream),
            Input::Disconnected(number) => self.on_disconnected(number),
            Input::Order(number, order) if self.agent.is(number) => self.on_order(order),
            Input::Order(..) => {}
            Input::Notices => {
                self.read_notices();
                self.notices.watch();
            }
            Input::DependentsEnded => self.end(Why::Orphaned, self.launch.program.loss_timeout),
            Input::Terminate => self.end(Why::Terminated, self.launch.program.stop_timeout),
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
            Order::ExtendStop { timeout, command } => self.extend_stop(timeout, command),
            // A restarted agent does not know the sequence in which the instances must end.
            Order::Stop { timeout: None } if self.awaits_dependents => {}
            Order::Stop { timeout } => self.end(Why::Stopped, timeout.unwrap_or(self.launch.program.stop_timeout)),
            Order::Freeze => self.begin_freezing(|frozen| frozen.by_agent = true),
            Order::Thaw => self.thaw_if(|frozen| frozen.by_agent = false),
            Order::Signal(signal) => self.send(signal),
            Order::Keep(keep) => self.on_keep(keep),
            Order::Bye => {
                self.agent.bye = true;
                if matches!(self.phase, Phase::Gone(..)) {
                    self.phase = Phase::Left;
                }
            }
        }
    }

    fn read_notices(&mut self) {
        self.notices.read().into_iter().for_each(|notice| self.on_notice(notice));
    }

    fn on_notice(&mut self, notice: Notice) {
        match notice {
            Notice::Unwell => {
                self.untold_failure = true;
                return self.tell_failure();
            }
            Notice::WatchdogEvery(every) => self.launch.program.watchdog = Some(every).filter(|every| !every.is_zero()),
            Notice::MainPid(pid) => return self.on_main_process(pid),
            Notice::Extend(more) => self.extend_end(more),
            Notice::Begun => return self.on_begun(),
            _ => {}
        }
        if matches!(notice, Notice::Ready | Notice::Watchdog | Notice::WatchdogEvery(_)) {
            self.silent_at = self.launch.program.watchdog.map(|interval| Moment::now().after(interval));
        }
        if let Notice::Status(status) = &notice {
            self.status = Some(status.clone());
            if let Some(job) = &mut self.job {
                job.said = Some(status.clone());
            }
        }
        // `READY=1` from a process that a command starts does not count: the command itself reports when the service is
        // ready.
        let is_daemon = matches!(self.launch.program.kind, crate::Kind::Daemon { .. });
        let is_first = notice == Notice::Ready && !self.ready && is_daemon;
        self.tell(Event::Notify(notice));
        if is_first {
            self.on_ready();
        }
    }

    /// A service reports its failure only once, so the report waits for an agent.
    pub(super) fn tell_failure(&mut self) {
        if let Some(connection) = self.agent.connection.as_ref().filter(|_| self.untold_failure) {
            let why = "the service reported a failure (WATCHDOG=trigger)".to_owned();
            self.untold_failure = !connection.say(&Report::Event(Event::Monitor(Health::Failed(why))));
        }
    }

    /// Handles the deadlines that have expired.
    fn due(&mut self, now: Moment) {
        let is_over = |moment: Option<Moment>| moment.is_some_and(|moment| moment <= now);
        if !self.kept && !self.lapsed && self.right.is_over(now) {
            self.on_lapsed();
        }
        if is_over(self.agent.missed_at) {
            self.on_missed();
        }
        if self.frozen.is_none() && !self.kept {
            if is_over(self.job.as_ref().and_then(|job| job.deadline)) {
                self.on_late_job();
            }
            if is_over(self.look_at) {
                self.look_at = None;
                self.look();
            }
            if let Some(silent) = self.launch.program.watchdog.filter(|_| is_over(self.silent_at)) {
                // Repeat until the service notifies again, so that an agent that connects later gets the event too.
                self.silent_at = Some(now.after(silent));
                self.tell(Event::Unhealthy { silent });
            }
        }
        if self.frozen.as_ref().is_some_and(|frozen| frozen.again_at <= now) {
            self.freeze();
        }
        match &self.phase {
            Phase::Clearing(at) if *at <= now => self.clear(),
            Phase::Ending(ending) if is_over(ending.next()) => self.go_on_ending(now),
            Phase::Gone(_, at) if *at <= now => self.phase = Phase::Left,
            _ => {}
        }
    }

    /// Returns the next deadline.
    fn next(&self) -> Option<Moment> {
        let phase = match &self.phase {
            Phase::Clearing(at) | Phase::Gone(_, at) => Some(*at),
            Phase::Ending(ending) => ending.next(),
            Phase::Left => Some(Moment(0)),
            Phase::Starting | Phase::Up => None,
        };
        let right = self.right.end().filter(|_| !self.kept && !self.lapsed && !matches!(self.phase, Phase::Gone(..)));
        let work = match &self.frozen {
            None if self.kept => [None; 3],
            Some(frozen) => [Some(frozen.again_at), None, None],
            None => [self.job.as_ref().and_then(|job| job.deadline), self.look_at, self.silent_at],
        };
        [phase, right, self.agent.missed_at].into_iter().chain(work).flatten().min()
    }

    /// Reaps all children that have exited, and notices when none is left.
    pub(super) fn reap(&mut self) {
        loop {
            match self.children.next() {
                Next::Ended(pid, exit) => {
                    // Its last datagram may give the reason, or name the process that takes its place.
                    self.read_notices();
                    self.on_exit(pid, exit);
                }
                Next::Running => return self.children.watch(),
                Next::None => return self.on_nothing_left(),
            }
        }
    }

    /// Returns all processes of the instance, or none if `/proc` cannot be read. The read is retried later.
    pub(super) fn processes(&self) -> Vec<Stat> {
        below(self.facts.runner.pid).unwrap_or_else(|why| {
            complain(format_args!("/proc cannot be read: {why}"));
            Vec::new()
        })
    }

    /// Sends an event to the agent, if one is connected.
    pub(super) fn tell(&mut self, event: Event) {
        let lossy = event.is_lossy();
        let Some(connection) = self.agent.connection.as_ref() else { return };
        if !connection.say(&Report::Event(event)) && !lossy {
            // The agent would miss an essential event. When it reconnects, it gets a snapshot of the instance.
            let number = connection.number;
            self.on_disconnected(number);
        }
    }

    pub(super) fn snapshot(&self) -> Snapshot {
        let (stopping, end) = match &self.phase {
            Phase::Ending(ending) => (Some(ending.why.clone()), None),
            Phase::Gone(end, _) => (Some(end.why.clone()), Some((**end).clone())),
            _ => (None, None),
        };
        Snapshot {
            version: VERSION,
            run: self.launch.run,
            runner: self.facts.runner,
            service: self.facts.service,
            ready: self.ready,
            status: self.status.clone(),
            frozen: self.frozen.as_ref().is_some_and(|frozen| frozen.told),
            lapsed: self.lapsed,
            kept: self.kept,
            stopping,
            exit: self.exit,
            end,
        }
    }

    fn on_lapsed(&mut self) {
        self.lapsed = true;
        if matches!(self.phase, Phase::Gone(..) | Phase::Left) {
            return;
        }
        self.tell(Event::Lapsed);
        let ending = matches!(self.phase, Phase::Ending(_));
        match self.launch.program.lapse {
            Lapse::CarryOn => {}
            // An instance that is ending cannot be frozen as well, so it ends sooner instead.
            Lapse::Freeze if !ending => self.begin_freezing(|frozen| frozen.by_lapse = true),
            Lapse::Freeze | Lapse::Stop => self.end(Why::Lapsed, self.launch.program.loss_timeout),
        }
    }

    /// Turns maintenance on or off. After maintenance, the right lasts until the agent sends another one, and
    /// monitoring restarts: deadlines that passed meanwhile are ignored.
    fn on_keep(&mut self, keep: bool) {
        if std::mem::replace(&mut self.kept, keep) == keep {
            return;
        }
        if keep {
            return self.on_renewed(Right::Forever);
        }
        let now = Moment::now();
        self.silent_at = self.silent_at.and(self.launch.program.watchdog).map(|interval| now.after(interval));
        self.look_at = self.look_at.map(|_| now);
    }

    fn on_renewed(&mut self, right: Right) {
        self.right = right;
        if !right.is_over(Moment::now()) && self.lapsed {
            self.lapsed = false;
            self.thaw_if(|frozen| frozen.by_lapse = false);
        }
    }
}
