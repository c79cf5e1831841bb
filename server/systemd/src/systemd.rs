//! systemd over the system bus: the few calls that are needed, and what it tells.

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
    state::{Mount, Outcome, Properties, State, text},
};

const NAME: &str = "org.freedesktop.systemd1";
const PATH: &str = "/org/freedesktop/systemd1";
const MANAGER: &str = "org.freedesktop.systemd1.Manager";
const PROPERTIES: &str = "org.freedesktop.DBus.Properties";
/// Where the system bus is, unless `DBUS_SYSTEM_BUS_ADDRESS` says something else.
const ADDRESS: &str = "unix:path=/var/run/dbus/system_bus_socket";
/// How long bus and systemd may take to answer.
pub(crate) const ANSWER: Duration = Duration::from_secs(5);
/// How often it is looked whether a job is still there, in case its end was not told: systemd may have executed itself anew.
const LOOK: Duration = Duration::from_secs(1);

/// systemd.
pub(crate) struct Systemd {
    bus: Connection,
}

/// A unit that systemd has loaded.
pub(crate) struct Unit<'a> {
    systemd: &'a Systemd,
    name: &'a str,
    path: OwnedObjectPath,
}

/// Jobs that are over, from when this was made on.
pub(crate) struct Jobs(MessageStream);

/// Changes of a unit, from when this was made on.
pub(crate) struct Changes(MessageStream);

impl Systemd {
    pub(crate) async fn connect() -> Result<Self, Failure> {
        let no_bus = |why: String| {
            let address = std::env::var("DBUS_SYSTEM_BUS_ADDRESS").unwrap_or_else(|_| ADDRESS.to_owned());
            Failure::NoBus { address, why }
        };
        match timeout(ANSWER, Builder::system().method_timeout(ANSWER).build()).await {
            Ok(Ok(bus)) => Ok(Self { bus }),
            // The address is there already.
            Ok(Err(Error::Connection(why, _))) => Err(no_bus(why.to_string())),
            Ok(Err(why)) => Err(no_bus(why.to_string())),
            Err(_) => Err(no_bus("it does not answer".to_owned())),
        }
    }

    /// The unit of this name, loaded if need be.
    pub(crate) async fn load<'a>(&'a self, name: &'a str) -> Result<Unit<'a>, Failure> {
        let answer = self.call(PATH, MANAGER, "LoadUnit", &name).await.map_err(refused("LoadUnit"))?;
        Ok(Unit { systemd: self, name, path: read(&answer, "LoadUnit")? })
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

    /// Has systemd tell of jobs and changes.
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

    async fn properties(&self, path: &str, interface: &str) -> Result<Properties, Failure> {
        let answer = self.call(path, PROPERTIES, "GetAll", &interface).await.map_err(refused("GetAll"))?;
        read(&answer, "GetAll")
    }
}

impl Unit<'_> {
    pub(crate) async fn state(&self) -> Result<State, Failure> {
        let properties = self.systemd.properties(&self.path, "org.freedesktop.systemd1.Unit").await?;
        Ok(State::of(&properties))
    }

    /// How its last run ended, as far as its type knows that.
    pub(crate) async fn outcome(&self) -> Result<Outcome, Failure> {
        let kind = self.name.rsplit_once('.').map_or("", |(_, kind)| kind);
        let (first, rest) = kind.split_at(kind.len().min(1));
        let interface = format!("org.freedesktop.systemd1.{}{rest}", first.to_uppercase());
        Ok(Outcome::of(&self.systemd.properties(&self.path, &interface).await?))
    }

    pub(crate) async fn mount(&self) -> Result<Mount, Failure> {
        let properties = self.systemd.properties(&self.path, "org.freedesktop.systemd1.Mount").await?;
        Ok(Mount {
            device: text(&properties, "What"),
            kind: text(&properties, "Type"),
            folder: text(&properties, "Where").into(),
        })
    }

    /// Returns whether it has failed, and may have left something that is no process.
    pub(crate) async fn is_suspect(&self) -> Result<bool, Failure> {
        Ok(self.state().await?.active == "failed" && self.outcome().await?.is_suspect())
    }

    /// Returns the services of a socket with `Accept=yes`, and an unused one that stands for those to come. systemd forgets in a reload that
    /// the socket has triggered them.
    async fn connections(&self) -> Result<Vec<String>, Failure> {
        const METHOD: &str = "ListUnitsByPatterns";
        type Row = (String, String, String, String, String, String, OwnedObjectPath, u32, String, OwnedObjectPath);
        let Some(prefix) = self.name.strip_suffix(".socket").and_then(|stem| stem.split('@').next()) else {
            return Ok(Vec::new());
        };
        let socket = self.systemd.properties(&self.path, "org.freedesktop.systemd1.Socket").await?;
        if !matches!(socket.get("Accept").map(|value| &**value), Some(Variant::Bool(true))) {
            return Ok(Vec::new());
        }
        let filter = (Vec::<&str>::new(), vec![format!("{prefix}@*.service")]);
        let answer = self.systemd.call(PATH, MANAGER, METHOD, &filter).await.map_err(refused(METHOD))?;
        let names = read::<Vec<Row>>(&answer, METHOD)?.into_iter().map(|row| row.0);
        Ok(names.chain([format!("{prefix}@quorate.service")]).collect())
    }

    pub(crate) async fn changes(&self) -> Result<Changes, Failure> {
        self.systemd.signals(&self.path, PROPERTIES, "PropertiesChanged").await.map(Changes)
    }

    /// Forgets that it failed, and how often it was started.
    pub(crate) async fn reset_failed(&self) {
        // Not every unit has something to be forgotten.
        let _ = self.systemd.call(PATH, MANAGER, "ResetFailedUnit", &self.name).await;
    }

    /// Begins to start it.
    pub(crate) async fn start(&self) -> Result<OwnedObjectPath, Failure> {
        self.job("StartUnit", "replace").await
    }

    /// Begins to stop it.
    pub(crate) async fn stop(&self) -> Result<OwnedObjectPath, Failure> {
        // A shutdown has queued this stop behind that of the agent, which waits for it.
        let mode = if self.state().await?.queued { "ignore-dependencies" } else { "replace" };
        self.job("StopUnit", mode).await
    }

    /// Makes a shutdown stop the agent before this unit and the bus (U7). A transient unit between them needs no reload, and has
    /// no effect when only the agent stops.
    pub(crate) async fn order_before_agent(&self) -> Result<(), Failure> {
        let systemd = self.systemd;
        let answer =
            systemd.call(PATH, MANAGER, "GetUnitByPID", &std::process::id()).await.map_err(refused("GetUnitByPID"))?;
        let agent = Unit { systemd, name: "", path: read(&answer, "GetUnitByPID")? }.state().await?.id;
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

    async fn job(&self, method: &'static str, mode: &str) -> Result<OwnedObjectPath, Failure> {
        let answer = self.systemd.call(PATH, MANAGER, method, &(self.name, mode)).await;
        read(&answer.map_err(refused(method))?, method)
    }

    /// Kills all its processes.
    pub(crate) async fn kill(&self) {
        // Whether it had an effect is seen by what is left; that there is no process is an error to systemd.
        let _ = self.systemd.call(PATH, MANAGER, "KillUnit", &(self.name, "all", 9_i32)).await;
    }
}

impl Jobs {
    /// Waits until a job is over, and returns how it ended; nothing when that was not told.
    pub(crate) async fn end_of(&mut self, systemd: &Systemd, job: &OwnedObjectPath) -> Result<Option<String>, Failure> {
        loop {
            match timeout(LOOK, self.0.next()).await {
                Ok(Some(Ok(message))) => {
                    let body = message.body();
                    let read: Result<(u32, OwnedObjectPath, String, String), _> = body.deserialize();
                    if let Ok((_, over, _, result)) = read
                        && over == *job
                    {
                        return Ok(Some(result));
                    }
                }
                Ok(Some(Err(_)) | None) => return Err(Failure::Lost),
                Err(_) => {
                    let body = &("org.freedesktop.systemd1.Job", "State");
                    if let Err(Error::FDO(why)) = systemd.call(job, PROPERTIES, "Get", body).await
                        && matches!(*why, fdo::Error::UnknownObject(_))
                    {
                        return Ok(None);
                    }
                }
            }
        }
    }
}

impl Changes {
    /// Waits for the next one.
    pub(crate) async fn next(&mut self) -> Result<(), Failure> {
        match self.0.next().await {
            Some(Ok(_)) => Ok(()),
            Some(Err(_)) | None => Err(Failure::Lost),
        }
    }
}

fn refused(what: &'static str) -> impl Fn(Error) -> Failure {
    move |why| Failure::Refused { what, why }
}

fn read<T>(body: &Body, what: &'static str) -> Result<T, Failure>
where
    T: for<'a> zbus::wire::DynamicDeserialize<'a>,
{
    body.deserialize().map_err(refused(what))
}
