//! D-Bus client for systemd: the method calls and signals that this crate needs.

use std::time::Duration;

use tokio::time::timeout;
use tokio_stream::StreamExt as _;
use zbus::{
    Connection, DynamicType, Error, MatchRule, MessageStream, OwnedObjectPath, Variant,
    connection::Builder,
    fdo,
    message::{Body, Type},
};

use crate::{
    failure::Failure,
    state::{Mount, Outcome, Properties, UnitState, string_property},
};

const NAME: &str = "org.freedesktop.systemd1";
const PATH: &str = "/org/freedesktop/systemd1";
const MANAGER: &str = "org.freedesktop.systemd1.Manager";
const PROPERTIES: &str = "org.freedesktop.DBus.Properties";
/// The address of the system bus, unless `DBUS_SYSTEM_BUS_ADDRESS` overrides it.
const ADDRESS: &str = "unix:path=/var/run/dbus/system_bus_socket";
/// Timeout for the responses of the bus and of systemd.
pub(crate) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval of checks whether a job still exists. The signal of its end may be lost if systemd re-executes itself.
const JOB_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A connection to systemd.
pub(crate) struct Systemd {
    bus: Connection,
}

/// A unit that systemd has loaded.
pub(crate) struct Unit<'a> {
    systemd: &'a Systemd,
    name: &'a str,
    path: OwnedObjectPath,
}

/// The stream of jobs that have finished since its creation.
pub(crate) struct Jobs(MessageStream);

/// The stream of a unit's changes since its creation.
pub(crate) struct Changes(MessageStream);

impl Systemd {
    pub(crate) async fn connect() -> Result<Self, Failure> {
        let no_bus = |reason: String| {
            let address = std::env::var("DBUS_SYSTEM_BUS_ADDRESS").unwrap_or_else(|_| ADDRESS.to_owned());
            Failure::NoBus { address, reason }
        };
        match timeout(RESPONSE_TIMEOUT, Builder::system().method_timeout(RESPONSE_TIMEOUT).build()).await {
            Ok(Ok(bus)) => Ok(Self { bus }),
            // The message of `NoBus` already contains the address.
            Ok(Err(Error::Connection(reason, _))) => Err(no_bus(reason.to_string())),
            Ok(Err(reason)) => Err(no_bus(reason.to_string())),
            Err(_) => Err(no_bus("it does not answer".to_owned())),
        }
    }

    /// Returns the unit with this name, and loads it if necessary.
    pub(crate) async fn load<'a>(&'a self, name: &'a str) -> Result<Unit<'a>, Failure> {
        Ok(Unit { systemd: self, name, path: self.query(PATH, MANAGER, "LoadUnit", &name).await? })
    }

    /// Returns a unit, and then its parts and theirs.
    pub(crate) async fn with_parts(&self, name: &str) -> Result<Vec<String>, Failure> {
        let (mut names, mut done) = (vec![name.to_owned()], 0);
        while let Some(name) = names.get(done).cloned() {
            let unit = self.load(&name).await?;
            for part in unit.state().await?.parts.into_iter().chain(unit.connections().await?) {
                if !names.contains(&part) {
                    names.push(part);
                }
            }
            done += 1;
        }
        Ok(names)
    }

    /// Subscribes to systemd's signals about jobs and changes.
    pub(crate) async fn subscribe(&self) -> Result<(), Failure> {
        self.call(PATH, MANAGER, "Subscribe", &()).await.map(drop).map_err(refused("Subscribe"))
    }

    pub(crate) async fn jobs(&self) -> Result<Jobs, Failure> {
        self.signals(PATH, MANAGER, "JobRemoved").await.map(Jobs)
    }

    async fn signals(&self, path: &str, interface: &str, member: &str) -> Result<MessageStream, Failure> {
        let rule = async {
            let rule = MatchRule::builder().msg_type(Type::Signal).sender(NAME);
            let rule = rule.path(path).interface(interface).member(member).build()?;
            MessageStream::for_match_rule(rule, &self.bus, None).await
        };
        rule.await.map_err(refused("AddMatch"))
    }

    async fn call<B>(&self, path: &str, interface: &str, method: &str, body: &B) -> Result<Body, Error>
    where
        B: serde::Serialize + DynamicType,
    {
        Ok(self.bus.call_method(Some(NAME), path, Some(interface), method, body).await?.body())
    }

    /// Calls a method, and decodes its response.
    async fn query<B, T>(&self, path: &str, interface: &str, method: &'static str, body: &B) -> Result<T, Failure>
    where
        B: serde::Serialize + DynamicType,
        T: for<'a> zbus::wire::DynamicDeserialize<'a>,
    {
        self.call(path, interface, method, body).await.and_then(|body| body.deserialize()).map_err(refused(method))
    }

    async fn properties(&self, path: &str, interface: &str) -> Result<Properties, Failure> {
        self.query(path, PROPERTIES, "GetAll", &interface).await
    }
}

impl Unit<'_> {
    pub(crate) async fn state(&self) -> Result<UnitState, Failure> {
        let properties = self.systemd.properties(&self.path, "org.freedesktop.systemd1.Unit").await?;
        Ok(UnitState::of(&properties))
    }

    /// Returns the outcome of the unit's last run, as far as its type records that.
    pub(crate) async fn outcome(&self) -> Result<Outcome, Failure> {
        let kind = self.name.rsplit_once('.').map_or("", |(_, kind)| kind);
        let (first, rest) = kind.split_at(kind.len().min(1));
        let interface = format!("org.freedesktop.systemd1.{}{rest}", first.to_uppercase());
        Ok(Outcome::of(&self.systemd.properties(&self.path, &interface).await?))
    }

    pub(crate) async fn mount(&self) -> Result<Mount, Failure> {
        let properties = self.systemd.properties(&self.path, "org.freedesktop.systemd1.Mount").await?;
        Ok(Mount {
            device: string_property(&properties, "What"),
            kind: string_property(&properties, "Type"),
            folder: string_property(&properties, "Where").into(),
        })
    }

    /// Returns whether the unit has failed, and may have left something other than a process.
    pub(crate) async fn is_suspect(&self) -> Result<bool, Failure> {
        Ok(self.state().await?.active == "failed" && self.outcome().await?.is_suspect())
    }

    /// Returns the services of a socket with `Accept=yes`, and an unused one that stands for those to come. systemd forgets in a reload that
    /// the socket has triggered them.
    async fn connections(&self) -> Result<Vec<String>, Failure> {
        type Row = (String, String, String, String, String, String, OwnedObjectPath, u32, String, OwnedObjectPath);
        let Some(prefix) = self.name.strip_suffix(".socket").and_then(|stem| stem.split('@').next()) else {
            return Ok(Vec::new());
        };
        let socket = self.systemd.properties(&self.path, "org.freedesktop.systemd1.Socket").await?;
        if !matches!(socket.get("Accept").map(|value| &**value), Some(Variant::Bool(true))) {
            return Ok(Vec::new());
        }
        let filter = (Vec::<&str>::new(), vec![format!("{prefix}@*.service")]);
        let rows: Vec<Row> = self.systemd.query(PATH, MANAGER, "ListUnitsByPatterns", &filter).await?;
        Ok(rows.into_iter().map(|row| row.0).chain([format!("{prefix}@quorate.service")]).collect())
    }

    pub(crate) async fn changes(&self) -> Result<Changes, Failure> {
        self.systemd.signals(&self.path, PROPERTIES, "PropertiesChanged").await.map(Changes)
    }

    /// Resets the unit's failed state and its start counter.
    pub(crate) async fn reset_failed(&self) {
        // Not every unit has a state to reset.
        let _ = self.systemd.call(PATH, MANAGER, "ResetFailedUnit", &self.name).await;
    }

    /// Queues a start job, and returns its path.
    pub(crate) async fn start(&self) -> Result<OwnedObjectPath, Failure> {
        self.queue_job("StartUnit", "replace").await
    }

    /// Queues a stop job, and returns its path.
    pub(crate) async fn stop(&self) -> Result<OwnedObjectPath, Failure> {
        // A shutdown has queued this stop behind that of the agent, which waits for it.
        let mode = if self.state().await?.queued { "ignore-dependencies" } else { "replace" };
        self.queue_job("StopUnit", mode).await
    }

    /// Makes a shutdown stop the agent before this unit and the bus (U7). A transient unit between them needs no reload, and has
    /// no effect when only the agent stops.
    pub(crate) async fn order_before_agent(&self) -> Result<(), Failure> {
        let systemd = self.systemd;
        let path = systemd.query(PATH, MANAGER, "GetUnitByPID", &std::process::id()).await?;
        let agent = Unit { systemd, name: "", path }.state().await?.id;
        // systemd would break a cycle by dropping any of its jobs.
        let is_later = self.state().await?.after.iter().any(|unit| *unit == agent || unit == "multi-user.target");
        let after: Vec<_> =
            ["dbus.service", "dbus.socket"].into_iter().chain((!is_later).then_some(self.name)).collect();
        let properties = vec![
            ("Description", Variant::from(format!("Stop {agent} before {}", self.name))),
            ("RemainAfterExit", true.into()),
            ("ExecStart", vec![("/bin/true", vec!["true"], false)].into()),
            ("After", after.into()),
            ("Before", vec![agent.as_str()].into()),
        ];
        let name = format!("quorate-order-{}.service", self.name.replace('@', "_"));
        let body = (name, "replace", properties, Vec::<(&str, Vec<(&str, Variant<'_>)>)>::new());
        systemd.call(PATH, MANAGER, "StartTransientUnit", &body).await.map(drop).map_err(refused("StartTransientUnit"))
    }

    async fn queue_job(&self, method: &'static str, mode: &str) -> Result<OwnedObjectPath, Failure> {
        self.systemd.query(PATH, MANAGER, method, &(self.name, mode)).await
    }

    /// Kills all its processes.
    pub(crate) async fn kill(&self) {
        // Ignore the result: the remaining processes show whether this worked, and systemd returns an error if there is
        // no process.
        let _ = self.systemd.call(PATH, MANAGER, "KillUnit", &(self.name, "all", 9_i32)).await;
    }
}

impl Jobs {
    /// Waits until a job has finished, and returns its result, or `None` if no signal reported it.
    pub(crate) async fn wait_for(
        &mut self,
        systemd: &Systemd,
        job: &OwnedObjectPath,
    ) -> Result<Option<String>, Failure> {
        loop {
            match timeout(JOB_POLL_INTERVAL, self.0.next()).await {
                Ok(Some(Ok(message))) => {
                    let body = message.body();
                    let signal: Result<(u32, OwnedObjectPath, String, String), _> = body.deserialize();
                    if let Ok((_, finished_job, _, result)) = signal
                        && finished_job == *job
                    {
                        return Ok(Some(result));
                    }
                }
                Ok(Some(Err(_)) | None) => return Err(Failure::Disconnected),
                Err(_) => {
                    let body = &("org.freedesktop.systemd1.Job", "State");
                    if let Err(Error::FDO(error)) = systemd.call(job, PROPERTIES, "Get", body).await
                        && matches!(*error, fdo::Error::UnknownObject(_))
                    {
                        return Ok(None);
                    }
                }
            }
        }
    }
}

impl Changes {
    /// Waits for the next change.
    pub(crate) async fn next(&mut self) -> Result<(), Failure> {
        match self.0.next().await {
            Some(Ok(_)) => Ok(()),
            Some(Err(_)) | None => Err(Failure::Disconnected),
        }
    }
}

fn refused(method: &'static str) -> impl Fn(Error) -> Failure {
    move |error| Failure::Refused { method, error }
}
