//! Mock of systemd and its system bus, as far as agents use them. The units are real processes.

use std::{
    collections::{BTreeMap, HashMap},
    os::unix::process::ExitStatusExt as _,
    path::PathBuf,
    process::{ExitStatus, Stdio},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU32, Ordering},
    },
};

use quorate::v1::{self, service::Kind};
use rustix::process::{Pid, Signal, kill_process_group};
use tempfile::TempDir;
use tokio::{
    net::UnixListener,
    process::{Child, Command},
    time::{Duration, sleep},
};
use tokio_stream::StreamExt as _;
use zbus::{
    Connection, Guid, Message, OwnedObjectPath, OwnedVariant, Str, Structure, Variant,
    connection::Builder,
    message::{Body, Type},
};

use crate::process::kill_with_variable;

const MANAGER: (&str, &str) = ("/org/freedesktop/systemd1", "org.freedesktop.systemd1.Manager");
const UNIT_PATH_PREFIX: &str = "/org/freedesktop/systemd1/unit/";

/// Mock systemd of one machine.
#[derive(Debug)]
pub struct Systemd {
    folder: TempDir,
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    node: String,
    units: Mutex<BTreeMap<String, Unit>>,
    clients: Mutex<Vec<Connection>>,
    next_job_id: AtomicU32,
}

/// A unit file: the unit's program and its properties.
#[derive(Debug, Clone)]
pub struct UnitFile {
    program: v1::Program,
    load: &'static str,
    enabled: bool,
    ready_file: Option<PathBuf>,
    queued_until: Option<PathBuf>,
    unmet_path: Option<&'static str>,
}

#[derive(Debug)]
struct Unit {
    file: UnitFile,
    active: &'static str,
    sub: &'static str,
    result: &'static str,
    code: i32,
    status: i32,
    group: Option<Pid>,
    job: Option<(u32, OwnedObjectPath)>,
}

impl UnitFile {
    /// Creates a unit that runs the program of this service.
    ///
    /// # Panics
    /// When the service is not a program.
    #[must_use]
    pub fn running(service: &v1::Service) -> Self {
        let Some(Kind::Program(program)) = &service.kind else { panic!("{} is no program", service.name) };
        Self {
            program: program.clone(),
            load: "loaded",
            enabled: false,
            ready_file: None,
            queued_until: None,
            unmet_path: None,
        }
    }

    /// Marks the unit as enabled.
    #[must_use]
    pub fn enabled(self) -> Self {
        Self { enabled: true, ..self }
    }

    /// Marks the unit as masked.
    #[must_use]
    pub fn masked(self) -> Self {
        Self { load: "masked", ..self }
    }

    /// Keeps the unit's start queued, as if behind another unit, until this file exists.
    #[must_use]
    pub fn queued_until(self, file: String) -> Self {
        Self { queued_until: Some(file.into()), ..self }
    }

    /// Gives the unit an unmet condition on this path, so that the unit does not start.
    #[must_use]
    pub fn needing_path(self, path: &'static str) -> Self {
        Self { unmet_path: Some(path), ..self }
    }

    /// Makes the unit active as soon as this file exists.
    #[must_use]
    pub fn ready_with(self, file: String) -> Self {
        Self { ready_file: Some(file.into()), ..self }
    }
}

/// A service that is a unit of systemd.
#[must_use]
pub fn unit_service(name: &str, unit: &str) -> v1::Service {
    let kind = Kind::Systemd(v1::SystemdUnit { unit: unit.to_owned() });
    v1::Service { name: name.to_owned(), kind: Some(kind), ..v1::Service::default() }
}

impl Systemd {
    /// Starts the mock for this node.
    ///
    /// # Panics
    /// When no socket can be made.
    #[must_use]
    pub fn start(node: &str) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let listener = UnixListener::bind(folder.path().join("bus")).expect("a socket");
        let (units, clients) = (Mutex::default(), Mutex::default());
        let inner = Arc::new(Inner { node: node.to_owned(), units, clients, next_job_id: AtomicU32::new(1) });
        let server = inner.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let stream = stream.into_std().expect("a socket");
                tokio::spawn(server.clone().serve(stream));
            }
        });
        Self { folder, inner }
    }

    /// Returns the launcher that points an agent to this bus.
    #[must_use]
    pub fn launcher(&self) -> Vec<String> {
        vec!["env".to_owned(), self.variable()]
    }

    fn variable(&self) -> String {
        format!("DBUS_SYSTEM_BUS_ADDRESS=unix:path={}", self.folder.path().join("bus").display())
    }

    /// Adds a unit.
    #[must_use]
    pub fn with(self, name: &str, file: UnitFile) -> Self {
        let unit = Unit {
            file,
            active: "inactive",
            sub: "dead",
            result: "success",
            code: 0,
            status: 0,
            group: None,
            job: None,
        };
        self.inner.units().insert(name.to_owned(), unit);
        self
    }

    /// Returns the active state of a unit.
    #[must_use]
    pub fn active(&self, name: &str) -> &'static str {
        self.inner.units().get(name).map_or("", |unit| unit.active)
    }

    /// Whether a unit has a pending job.
    #[must_use]
    pub fn has_job(&self, name: &str) -> bool {
        self.inner.units().get(name).is_some_and(|unit| unit.job.is_some())
    }

    /// Sends a signal to all processes of a unit.
    pub fn signal(&self, name: &str, signal: Signal) {
        self.inner.signal(name, signal);
    }
}

impl Drop for Systemd {
    fn drop(&mut self) {
        // Otherwise runners would try to reach this bus forever.
        kill_with_variable(self.variable());
        let names: Vec<String> = self.inner.units().keys().cloned().collect();
        names.iter().for_each(|name| self.inner.signal(name, Signal::KILL));
    }
}

impl Inner {
    fn units(&self) -> MutexGuard<'_, BTreeMap<String, Unit>> {
        self.units.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn signal(&self, name: &str, signal: Signal) {
        if let Some(group) = self.units().get(name).and_then(|unit| unit.group) {
            // The process group may have ended.
            let _ = kill_process_group(group, signal);
        }
    }

    /// Serves one client, acting as the bus.
    async fn serve(self: Arc<Self>, stream: std::os::unix::net::UnixStream) {
        let client = Builder::unix_stream(stream).server(Guid::generate()).p2p().build_message_stream().await;
        let Ok(mut calls) = client else { return };
        let client = Connection::from(&calls);
        while let Some(Ok(call)) = calls.next().await {
            if call.message_type() == Type::MethodCall && self.handle_call(&client, &call).await.is_err() {
                return;
            }
        }
    }

    async fn handle_call(self: &Arc<Self>, client: &Connection, call: &Message) -> zbus::Result<()> {
        let (header, body) = (call.header(), call.body());
        let path = header.path().map(ToString::to_string).unwrap_or_default();
        let name = || body.deserialize::<&str>().map(str::to_owned);
        match header.member().map(|member| member.as_str()).unwrap_or_default() {
            "Hello" => {
                client.reply(&header, &":1.1").await?;
                self.clients.lock().unwrap_or_else(PoisonError::into_inner).push(client.clone());
                Ok(())
            }
            "LoadUnit" => client.reply(&header, &path_of(&name()?)).await,
            "GetAll" => client.reply(&header, &self.properties(&path, &name()?)).await,
            "ResetFailedUnit" => {
                if let Some(unit) = self.units().get_mut(&name()?).filter(|unit| unit.active == "failed") {
                    (unit.active, unit.sub) = ("inactive", "dead");
                }
                client.reply(&header, &()).await
            }
            method @ ("StartUnit" | "StopUnit") => {
                let (name, id) = (unit_name_of(&body)?, self.next_job_id.fetch_add(1, Ordering::Relaxed));
                let job = OwnedObjectPath::try_from(format!("/org/freedesktop/systemd1/job/{id}"))?;
                client.reply(&header, &job).await?;
                match method {
                    "StartUnit" => drop(tokio::spawn(self.clone().start(name, (id, job)))),
                    _ => self.stop(&name, (id, job)).await,
                }
                Ok(())
            }
            "KillUnit" => {
                let (name, _, _): (&str, &str, i32) = body.deserialize()?;
                self.signal(name, Signal::KILL);
                client.reply(&header, &()).await
            }
            "AddMatch" | "RemoveMatch" | "Subscribe" => client.reply(&header, &()).await,
            "Get" => client.reply_error(&header, "org.freedesktop.DBus.Error.UnknownObject", &"no such job").await,
            _ => client.reply_error(&header, "org.freedesktop.DBus.Error.UnknownMethod", &"not here").await,
        }
    }

    fn properties(&self, path: &str, interface: &str) -> HashMap<&'static str, OwnedVariant> {
        let units = self.units();
        let unit = units.iter().find(|(name, _)| path_of(name).as_str() == path).map(|(_, unit)| unit);
        let text = |text: &'static str| OwnedVariant::from(Str::from_static(text));
        let number = |number: i32| OwnedVariant::from(number);
        match unit {
            Some(unit) if interface == "org.freedesktop.systemd1.Unit" => HashMap::from([
                ("LoadState", text(unit.file.load)),
                ("LoadError", no_error()),
                ("UnitFileState", text(if unit.file.enabled { "enabled" } else { "disabled" })),
                ("ActiveState", text(unit.active)),
                ("SubState", text(unit.sub)),
                ("Job", job_property(unit.job.as_ref())),
                ("ConditionResult", OwnedVariant::from(unit.file.unmet_path.is_none())),
                ("Conditions", conditions(unit.file.unmet_path)),
            ]),
            Some(unit) => HashMap::from([
                ("Result", text(unit.result)),
                ("ExecMainCode", number(unit.code)),
                ("ExecMainStatus", number(unit.status)),
            ]),
            None => HashMap::from([("LoadState", text("not-found")), ("ActiveState", text("inactive"))]),
        }
    }

    async fn start(self: Arc<Self>, name: String, job: (u32, OwnedObjectPath)) {
        let name = name.as_str();
        let queued = {
            let mut units = self.units();
            let Some(unit) = units.get_mut(name) else { return };
            unit.job = Some(job.clone());
            unit.file.queued_until.clone()
        };
        wait_for_file(queued).await;
        let child = {
            let mut units = self.units();
            let Some(unit) = units.get_mut(name).filter(|unit| unit.job.as_ref() == Some(&job)) else { return };
            match unit.active {
                "active" => None,
                _ if unit.file.unmet_path.is_some() => None,
                _ => Some((unit.run(&self.node), unit.file.ready_file.clone())),
            }
        };
        self.notify_changed(name).await;
        match child {
            None => self.finish_job(name, "done").await,
            Some((child, ready)) => {
                tokio::spawn(self.clone().supervise(name.to_owned(), child, ready));
            }
        }
    }

    async fn stop(self: &Arc<Self>, name: &str, job: (u32, OwnedObjectPath)) {
        // This job cancels a waiting job.
        self.finish_job(name, "canceled").await;
        let group = {
            let mut units = self.units();
            let Some(unit) = units.get_mut(name) else { return };
            unit.job = Some(job);
            if unit.group.is_some() {
                (unit.active, unit.sub) = ("deactivating", "stop-sigterm");
            }
            unit.group
        };
        match group {
            Some(_) => {
                self.signal(name, Signal::TERM);
                self.notify_changed(name).await;
            }
            None => self.finish_job(name, "done").await,
        }
    }

    /// Updates a unit's state and job until its process has ended.
    async fn supervise(self: Arc<Self>, name: String, mut child: Child, ready: Option<PathBuf>) {
        let early_exit = tokio::select! {
            () = wait_for_file(ready) => None,
            end = child.wait() => Some(end),
        };
        let end = if let Some(end) = early_exit {
            end
        } else {
            if let Some(unit) = self.units().get_mut(&name).filter(|unit| unit.active == "activating") {
                (unit.active, unit.sub) = ("active", "running");
            }
            self.notify_changed(&name).await;
            self.finish_job(&name, "done").await;
            child.wait().await
        };
        let stop_requested = self.units().get_mut(&name).is_some_and(|unit| unit.record_exit(end.unwrap_or_default()));
        self.notify_changed(&name).await;
        self.finish_job(&name, if stop_requested { "done" } else { "failed" }).await;
    }

    async fn notify_changed(&self, name: &str) {
        let body = ("org.freedesktop.systemd1.Unit", HashMap::<&str, Variant<'_>>::new(), vec!["ActiveState"]);
        self.broadcast(&path_of(name), "org.freedesktop.DBus.Properties", "PropertiesChanged", &body).await;
    }

    /// Completes the job of a unit, if there is one.
    async fn finish_job(&self, name: &str, result: &str) {
        let job = self.units().get_mut(name).and_then(|unit| unit.job.take());
        if let Some((id, job)) = job {
            self.broadcast(MANAGER.0, MANAGER.1, "JobRemoved", &(id, job, name, result)).await;
        }
    }

    async fn broadcast<B>(&self, path: &str, interface: &str, member: &str, body: &B)
    where
        B: serde::Serialize + zbus::DynamicType,
    {
        let clients = self.clients.lock().unwrap_or_else(PoisonError::into_inner).clone();
        for client in clients {
            // Errors are ignored, because most clients are gone.
            let _ = client.emit_signal(None::<&str>, path, interface, member, body).await;
        }
    }
}

impl Unit {
    fn run(&mut self, node: &str) -> Child {
        let program = &self.file.program;
        let [name, arguments @ ..] = &program.command[..] else { panic!("a unit runs nothing") };
        let mut command = Command::new(name);
        command.args(arguments).envs(&program.environment).env("QUORATE_NODE", node).process_group(0);
        // Discard the output, which would go to the machine's journal.
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let child = command.kill_on_drop(true).spawn().expect("a program");
        self.group = child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?));
        (self.active, self.sub, self.result, self.code, self.status) = ("activating", "start", "success", 0, 0);
        child
    }

    /// Records the end of the unit's process. Returns whether a stop was requested.
    fn record_exit(&mut self, end: ExitStatus) -> bool {
        self.group = None;
        let stop_requested = self.active == "deactivating";
        (self.code, self.status) = match (end.code(), end.signal()) {
            (Some(code), _) => (1, code),
            (None, signal) => (2, signal.unwrap_or(0)),
        };
        self.result = match (self.code, self.status) {
            (1, 0) => "success",
            (1, _) => "exit-code",
            // SIGTERM.
            (_, 15) if stop_requested => "success",
            _ => "signal",
        };
        (self.active, self.sub) = if self.result == "success" { ("inactive", "dead") } else { ("failed", "failed") };
        stop_requested
    }
}

/// Waits until the file exists, if there is one to wait for.
async fn wait_for_file(file: Option<PathBuf>) {
    while file.as_ref().is_some_and(|file| !file.exists()) {
        sleep(Duration::from_millis(10)).await;
    }
}

fn unit_name_of(body: &Body) -> zbus::Result<String> {
    let (name, _): (&str, &str) = body.deserialize()?;
    Ok(name.to_owned())
}

fn job_property(job: Option<&(u32, OwnedObjectPath)>) -> OwnedVariant {
    let none = || (0, OwnedObjectPath::try_from("/").expect("a path"));
    let (id, path) = job.cloned().unwrap_or_else(none);
    OwnedVariant::try_from(Variant::Structure(Structure::from((id, path)))).expect("no descriptors in it")
}

fn conditions(unmet: Option<&'static str>) -> OwnedVariant {
    let conditions: Vec<_> = unmet.iter().map(|path| ("ConditionPathExists", false, false, *path, -1)).collect();
    OwnedVariant::try_from(Variant::from(conditions)).expect("no descriptors in it")
}

fn no_error() -> OwnedVariant {
    let error = Structure::from(("", ""));
    OwnedVariant::try_from(Variant::Structure(error)).expect("no descriptors in it")
}

fn path_of(name: &str) -> OwnedObjectPath {
    let escaped: String = name
        .bytes()
        .map(|byte| if byte.is_ascii_alphanumeric() { char::from(byte).to_string() } else { format!("_{byte:02x}") })
        .collect();
    OwnedObjectPath::try_from(format!("{UNIT_PATH_PREFIX}{escaped}")).expect("a path")
}
